package call

import (
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/node/call/legid"
	"tandem/sip"
)

// A forwarded call consists of two calls on the same service address (see package calls). The first call sends
// an ordinary INVITE to that address, which starts the second call. Ringing, early media, hold and fax therefore pass
// through both calls like through any other call.

// Forwarded reports whether an INVITE is one that this listener sent to itself to forward a phone's call. The Call-ID
// of such an INVITE is a keyed hash that never leaves the switch.
func (l *Listener) Forwarded(req *sip.Request) (legid.Name, bool) {
	if req.Source != l.self() {
		return legid.Name{}, false
	}
	return l.control.names.Parse(req.CallID)
}

func (l *Listener) self() sip.Peer { return l.endpoint.Load().Self(l.ip) }

// forward asks the state machine to forward a call that a phone has not answered. It returns false if forwarding does
// not apply. The argument callee is the number in the phone's 302, if there was one.
func (h *hunt) forward(now time.Time, why directory.ForwardReason, callee string) bool {
	last := len(h.plan.Candidates) - 1
	if h.phase != hunting || h.forwarded || h.barred || !h.forks() || callee == "" && !h.plan.Candidates[last].Forwards {
		return false
	}
	h.forwarded = true
	h.journal.commit(now, cluster.PriorityExtend, &calls.DivertCall{
		Call: h.id, Epoch: h.epoch, Candidate: uint8(last), Callee: callee, Why: why,
	})
	return true
}

// notSelected cancels the call to a forwarding target, because another target answered first or the caller hung up.
func (h *hunt) notSelected(now time.Time) {
	h.count(Canceled)
	h.teardown.explain("another forwarding target has answered first, or the caller has hung up")
	h.teardown.failBy(now, core.ByCaller, core.EndCanceled, 487, 26) // non-selected user clearing
}

// checkCaller cancels a forwarded call if, after a node failover, the original call is no longer waiting for it.
func (h *hunt) checkCaller(now time.Time, rec *calls.Call) {
	if h.phase == hunting && rec.Forwarded != (core.CallID{}) {
		if from, ok := h.kit.cfg.Records.Call(rec.Forwarded); !ok || !from.Awaits(rec.Target) {
			h.notSelected(now)
		}
	}
}

// followForwarding reconnects the original call and the forwarded call after a node failover has moved both to a new
// service address. Only the original call sends a re-INVITE on the leg between them. If both sent one, the two
// re-INVITEs would keep colliding.
func (l *party) followForwarding() {
	from := l.takeover.displaced.from
	if own, ok := l.kit.cfg.Host.StandIn(from); !ok || own != l.listener.ip || l.Dialog().Peer.Addr() != from {
		return
	}
	l.SetPeer(l.listener.self().Addr)
	if l.side == media.A {
		l.moved = true
		l.SetContact(l.setup.contactA(), l.listener.ip)
	}
}
