package replay

import (
	"cmp"
	"maps"
	"slices"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/client"
)

// Limits of a preview of routes.
const (
	maxSample = 20_000
	maxMoves  = 50
)

// Sample collects the calls that sought a carrier. If there are too many, it keeps an even part of them. The zero value is
// ready for use.
type Sample struct {
	Total int // the number of calls that the sample stands for

	kept     []calls.PastCall
	halvings int
}

// Add offers a CDR to the sample.
func (s *Sample) Add(_ *fsm.State, r *calls.CDR) {
	if !calls.SoughtCarrier(r) {
		return
	}
	if s.Total++; !s.takes(r.Seq) {
		return
	}
	if s.kept = append(s.kept, calls.PastCallOf(r)); len(s.kept) > maxSample {
		s.halvings++
		s.kept = slices.DeleteFunc(s.kept, func(c calls.PastCall) bool { return !s.takes(c.Seq) })
	}
}

// takes chooses CDRs by a hash, because every second or fourth CDR could follow a pattern of the traffic.
func (s *Sample) takes(seq uint64) bool {
	h := seq * 0xbf58476d1ce4e5b9
	h = (h ^ h>>31) * 0x94d049bb133111eb
	return h>>32&(1<<s.halvings-1) == 0
}

// Calls returns the calls of the sample in the order of their starts.
func (s *Sample) Calls() []calls.PastCall {
	slices.SortFunc(s.kept, func(a, b calls.PastCall) int {
		return cmp.Or(cmp.Compare(a.Started, b.Started), cmp.Compare(a.Seq, b.Seq))
	})
	return s.kept
}

// Routes holds the first route of each call, or "" for a call that would be rejected.
type Routes struct {
	now   []string
	later []string // when the gateways that are down are back
	down  []string
}

// Route routes calls as the given node would.
func Route(s *fsm.State, past []calls.PastCall, node core.NodeID, yield func()) Routes {
	r := Routes{now: s.Calls.Reroute(past, node, yield)}
	r.later = r.now
	if m := s.Members.FindMember(node); m != nil && len(m.Unreachable) > 0 {
		r.down, r.later = slices.Clone(m.Unreachable), s.Calls.Reroute(past, "", yield)
	}
	return r
}

// Moves compares the first routes that past calls take before and after a change.
func Moves(past []calls.PastCall, before, after Routes) client.RoutePreview {
	out, moves := client.RoutePreview{Replayed: len(past), Down: after.down}, map[[2]string]client.RouteMove{}
	for i := range past {
		k := [2]string{before.now[i], after.now[i]}
		if k[0] == k[1] { // a gateway that is down can hide a move
			k = [2]string{before.later[i], after.later[i]}
		}
		if k[0] != k[1] {
			m := moves[k]
			moves[k] = client.RouteMove{From: k[0], To: k[1], Calls: m.Calls + 1, Talk: m.Talk + client.Seconds(past[i].Talk), Callee: past[i].Callee}
			out.Moved++
		}
	}
	out.Moves = slices.AppendSeq([]client.RouteMove{}, maps.Values(moves))
	slices.SortFunc(out.Moves, func(a, b client.RouteMove) int {
		return cmp.Or(b.Calls-a.Calls, cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	out.Moves = out.Moves[:min(len(out.Moves), maxMoves)]
	return out
}
