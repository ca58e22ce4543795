package call

import (
	"net/netip"
	"strings"
	"time"

	"tandem/fsm/calls"
	"tandem/sip"
)

// lateAnswer is an action that books the cost of a leg whose callee answered after we had given it up.
type lateAnswer struct {
	callID string
	from   netip.AddrPort
}

// maxLate is the number of late answers that a shard remembers, so that their retransmissions do not fill the outbox.
// The state machine ignores any duplicates that remain.
const maxLate = 1024

// endUnknownLeg hangs up and reports an answer to a call that is no longer in memory.
func (s *shard) endUnknownLeg(l *Listener, res *sip.Response) {
	if l.byeOnly(res); res.CSeqMethod == sip.INVITE {
		s.reportLateAnswer(lateAnswer{res.CallID, res.Source.Addr})
	}
}

// reportLateAnswer sends a late answer to the state machine through the outbox.
func (s *shard) reportLateAnswer(a lateAnswer) {
	name, ours := s.kit.names.Parse(a.callID)
	// Parse also accepts our tags, and ignores case. Each such spelling would be booked as another leg.
	if !ours || a.callID != s.kit.names.LegB(name.Call, name.Candidate, name.Attempt).CallID || s.late[a.callID] {
		return
	}
	if s.late == nil || len(s.late) >= maxLate {
		s.late = map[string]bool{}
	}
	s.late[strings.Clone(a.callID)] = true
	end := &calls.EndCall{
		Call: name.Call, How: calls.EndLeg, Candidate: name.Candidate,
		Attempts: []calls.Attempt{{CallID: a.callID, Address: fsmAddr(a.from), Status: 200}},
	}
	s.control.writer.put(store{body: end, since: time.Now()}, func(err error) {
		if err != nil {
			s.control.log.Warn("a late answer could not be stored, so its cost is not booked", "call", idText(end.Call), "err", err)
		}
	})
}
