package calls

import (
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
)

// HangUpJob is the name of the scheduled job [State.ContinueHangUps].
const HangUpJob = "hang-up"

// Limits on the work for hang-ups in one log entry. The unit is the work of examining one call.
const (
	hangUpBudget = 512
	endCost      = 8  // ending a call
	idsPerUnit   = 16 // the number of call IDs that are scanned for one unit
)

// hangUp is an order to end the calls of an account or of a device. There can be too many of these calls for one log
// entry, so the order is stored until it has visited them all, in the order of their IDs (RULES.md, rule 9).
type hangUp struct {
	Incident fraud.WatchKey // the fraud rule and the account; zero for a device
	Capped   bool           // see [fraud.Breach]
	Others   bool           // also end the calls that the rule does not count

	Phone  string // see deviceLeg
	Device core.Addr
	Leg    Legs

	End  EndCall // the reason; End.Call is the last call that was visited
	Node core.NodeID
	At   core.Time // calls that start later are not affected
}

// Fields implements [core.Encodable].
func (h *hangUp) Fields(c *wire.Codec) {
	h.Incident.Fields(c)
	c.Bool(&h.Capped)
	c.Bool(&h.Others)
	cdrs.WireSide(c, &h.Phone)
	h.Device.Fields(c)
	wire.Enum(c, &h.Leg, bothLegs)
	h.End.Fields(c)
	core.WireNode(c, &h.Node)
	wire.Int(c, &h.At)
	c.Extra().End()
}

// key is the same for two orders if the later order includes the earlier order.
func (h *hangUp) key() string {
	return fmt.Sprint(h.Incident, h.Capped, h.Others, h.Phone, "/", h.Device, h.Leg)
}

func (h *hangUp) covers(c *Call) bool {
	switch {
	case c == nil || c.Emergency() || c.Unsettled != nil || c.Owners[0].Since > h.At:
		return false
	case h.Phone != "":
		return h.Leg == LegA || c.State == CallAnswered
	case h.Incident.Outside && !c.outside():
		return false
	case slices.Contains(c.FraudRules, h.Incident.Rule):
		return !h.Capped || h.Incident.Outside != c.outside()
	}
	return h.Others
}

// entryWork is the work that has been done in the log entry with the given index.
type entryWork struct {
	index uint64
	done  int
}

// callsFor returns the calls that an order has to visit.
func (s *State) callsFor(h *hangUp) map[core.CallID]struct{} {
	if h.Phone != "" {
		return s.ix.devices[deviceLeg{h.Phone, h.Device, h.Leg}]
	}
	return s.ix.paidBy[h.Incident.Account]
}

// orderHangUp ends the first calls of an order at once, and leaves the rest to the following log entries.
func (s *State) orderHangUp(tx *core.Tx, h hangUp) {
	if len(s.callsFor(&h)) > 0 {
		h.At, h.End.How, h.End.By = s.env.Now, EndDecision, core.ByServer
		s.hangUps.Put(h.key(), h)
		s.ContinueHangUps(tx)
	}
}

// HangingUp reports whether calls are waiting to be ended by the next log entries.
func (s *State) HangingUp() bool { return s.hangUps.Len() > 0 && !s.env.Suspended(HangUpJob) }

// ContinueHangUps ends more of the calls that a fraud rule or the replacement of a device has ordered to end.
func (s *State) ContinueHangUps(tx *core.Tx) {
	if s.hangUpWork.index != s.env.Index {
		s.hangUpWork = entryWork{index: s.env.Index}
	}
	for s.HangingUp() && s.hangUpWork.done < hangUpBudget {
		h := s.hangUps.Page(nil, 1, nil)[0]
		next := lowestIDs(s.callsFor(&h), h.End.Call, hangUpBudget)
		last := len(next) < hangUpBudget
		for ; len(next) > 0 && s.hangUpWork.done < hangUpBudget; next = next[1:] {
			h.End.Call = next[0]
			s.hangUpWork.done += s.hangUpCall(tx, &h)
		}
		s.hangUpWork.done += 1 + len(s.callsFor(&h))/idsPerUnit
		if last && len(next) == 0 {
			s.hangUps.Remove(h.key())
		} else {
			s.hangUps.Put(h.key(), h)
		}
	}
}

// hangUpCall ends the call h.End.Call if the order covers it, and returns the work done.
func (s *State) hangUpCall(tx *core.Tx, h *hangUp) int {
	c := s.live.Get(h.End.Call)
	if !h.covers(c) {
		return 1
	}
	cmd, end := &core.Command{Origin: core.Origin{Node: h.Node}}, h.End
	end.Epoch = c.Epoch
	if !s.env.Optional(SettlementJob, c.ID.Subject(), func() { s.EndCall(tx, cmd, &end) }) {
		s.DeferSettlement(tx, cmd, &end)
	}
	s.fraud.CountHangUp(tx, h.Incident)
	return endCost
}

// lowestIDs returns the n lowest IDs of a set that are above the given ID, sorted. It avoids sorting the whole set.
func lowestIDs(set map[core.CallID]struct{}, above core.CallID, n int) (ids []core.CallID) {
	for id := range set {
		if id.Compare(above) > 0 && (len(ids) < n || id.Compare(ids[n-1]) < 0) {
			at, _ := slices.BinarySearchFunc(ids, id, core.CallID.Compare)
			ids = slices.Insert(ids[:min(len(ids), n-1)], at, id)
		}
	}
	return ids
}
