package call

import (
	"net/netip"
	"time"

	"tandem/fsm/calls"
	"tandem/media"
	"tandem/node/call/carry"
	"tandem/node/call/internal/saved"
	"tandem/node/call/verdict"
)

// endOrphan tells the legs of a call that it has ended. It is needed when the call's owner died after committing the
// end but before sending its BYEs (RULES.md, rule 1).
func (tk *takeover) endOrphan(now time.Time, ev orphaned) {
	if tk.phase != created {
		return
	}
	o := &ev.orphan
	tk.enter(over)
	tk.setup.final = true
	for i := range tk.legs {
		if l := &tk.legs[i]; o.Notified&l.bit() != 0 {
			l.End()
		}
	}
	if ev.record.State == calls.CallAnswered {
		callee := &tk.plan.Candidates[ev.record.Candidate] // the BYE must find the callee's current registration
		tk.hunt.restore([]calls.Attempt{{Gateway: callee.Gateway}})
		tk.repeatAnswer(now)
		tk.legs[media.B].confirm()
		tk.teardown.byeBoth(verdict.ReasonHeader(o.Reason))
		tk.setup.forget()
	} else {
		tk.refuseOrphan(now, o)
	}
	tk.asks++ // keep the call in memory, so that a repeated event does not notify the legs again
	tk.teardown.linger(now)
}

// MayMissBye reports whether a party of an ended call is a registered device on a connection, and has not hung up itself.
// The former owner may still have been waiting for the device to reconnect.
func MayMissBye(o *calls.Orphan) bool {
	c := o.Call()
	misses := func(side calls.Legs, record []byte) bool {
		l, err := saved.ReadLeg(record)
		return o.Notified&side == 0 && err == nil && l.Device != "" && (l.Dialog.Transport.Stream() || l.Dialog.Routes != "")
	}
	return c.State == calls.CallAnswered && (misses(calls.LegA, c.DialogA) || misses(calls.LegB, c.DialogB))
}

// refuseOrphan ends an unanswered call: it cancels any callee that may be ringing and sends the caller its response.
func (tk *takeover) refuseOrphan(now time.Time, o *calls.Orphan) {
	if o.Notified&calls.LegB == 0 {
		tk.cancelPlan(now)
		tk.setup.late, tk.setup.settled18x = false, false // unknown: an orphan's record keeps no offer
		for _, t := range tk.hunt.attempts {
			t.offerless = false
		}
	}
	if o.Notified&calls.LegA == 0 && tk.setup.tx != nil && o.Status >= 300 {
		res := verdict.Response(&tk.setup.invite, int(o.Status), o.Q850, 0)
		verdict.MarkBlocked(res, tk.params(), o.Reason, tk.id)
		tk.do(respond{tk.setup.tx, carry.Repeat(res, o.Relayed)})
	}
}

// cancelPlan sends a CANCEL to every gateway address that the call's previous node may have sent an INVITE to.
func (tk *takeover) cancelPlan(now time.Time) {
	for i := range tk.plan.Candidates {
		for n, addr := range tk.hunt.addresses(&tk.plan.Candidates[i]) {
			tk.cancelAll(now, uint8(i), uint8(n), addr)
		}
	}
}

// cancelAll cancels the INVITE sent to one address of a gateway, and any retries of that INVITE with credentials.
func (tk *takeover) cancelAll(now time.Time, candidate, number uint8, addr netip.AddrPort) {
	turns := uint32(1)
	if _, proves := tk.kit.cfg.Gateways.Login(tk.plan.Candidates[candidate].Gateway); proves {
		turns = maxTurns
	}
	tk.hunt.cancelTurns(now, candidate, number, addr, turns)
}

// mayBeRejected reports whether the caller of an unanswered call may have received a rejection that was never committed.
// Such a call must not be dialled. A node rejects a call without a commit after it has waited for CommitWait. A call that
// has never moved was given up by this very node.
func (tk *takeover) mayBeRejected(rec *calls.Call) bool {
	if tk.legs[media.A].vacant() { // the switch has originated the call
		return false
	}
	// Heartbeats have priority over StartCall, so they do not prove that the result of a slow StartCall arrived in time.
	if rec.Ringing == 0 && rec.Owners[0].Since.Sub(rec.Started) >= tk.kit.cfg.CommitWait*3/4 {
		return true
	}
	// Only the silence of the last owner is known. An earlier owner had time to reject the call if it kept it long enough.
	if n := len(rec.Owners); n > 2 && rec.Owners[n-2].Since.Sub(rec.Started) >= tk.kit.cfg.CommitWait {
		return true
	}
	return rec.Epoch == firstEpoch || rec.Owners[len(rec.Owners)-1].Since.Sub(max(rec.Started, rec.Alive)) >= tk.kit.cfg.CommitWait
}
