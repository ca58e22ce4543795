package call

import (
	"log/slog"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/call/internal/negotiate"
	"tandem/node/call/leg"
	"tandem/sip"
)

// A call is "displaced" if its service address cannot move to the new owner. The call continues on one of the new
// owner's addresses, and both legs get a re-INVITE that points there (RULES.md, rule 16).

const (
	// movesPerSecond limits how many calls per second a node moves to its own address after a takeover. Each move sends
	// two re-INVITEs to trunks that carry other calls too. At this rate, 1,000 calls have their audio back in 5 s.
	movesPerSecond = 200
	// redialAfter is the pause between cancelling a call and redialling, so that the callee is not still busy.
	redialAfter = 200 * time.Millisecond
	// A node that takes over a call at a new address numbers its route attempts from its own range, so that a gateway
	// cannot mistake the new INVITEs for retransmissions. The highest attempt number must fit in a byte.
	numbersPerOwner, ownerRanges = 64, 3
)

// displacement holds what a call must remember about its old service address after it has moved to a new address.
type displacement struct {
	from   netip.Addr
	media  []byte        // encoded state of the call's streams; empty if they were not relayed
	ended  sip.DialogKey // the early dialog from the call's record, already ended with a BYE
	answer *sip.ServerTx // resends the former owner's 200, whose ACK goes to the old address; may be nil
	early  bool          // the record already names the new service address, as after an attended transfer
}

// restartSetup takes over an unanswered call whose service address could not be moved to this node. The callee still
// responds to that unreachable address, so we cancel the callee's leg and dial again. The caller's INVITE transaction
// continues, because the caller matches responses by Via, not by source address (RFC 3261 section 17.1.3).
func (tk *takeover) restartSetup(now time.Time) {
	tk.cancelPlan(now)
	tk.hunt.attempts = nil // keep these attempts out of the CDR, since most were never dialled
	if early := tk.legs[media.B].Dialog(); early.CallID != "" {
		// End the early dialog with BYE rather than CANCEL, because BYE also works if the callee has just answered.
		tk.sendRequest(ask{leg: media.B, to: forBye, req: early.Request(sip.BYE)})
		tk.displaced.ended = early.Key()
	}
	// Skip one SDP version number. The failed node may have sent it to the caller without committing it.
	a, b := &tk.legs[media.A], &tk.legs[media.B]
	version := a.Version() + 2
	a.reset(now)
	a.UseVersion(version)
	b.reset(now)
	b.moved = true
	tk.displaced.media = nil
	// End the call if the caller has already accepted our SDP, because that SDP contains the failed node's address.
	// Also end it if it is the internal leg of a forwarded call, because the original call will dial again.
	if tk.setup.settled18x || tk.setup.invite.Source.Addr.Addr() == tk.displaced.from && !tk.legs[media.A].vacant() {
		tk.teardown.abandon(now, core.EndInternal, 503, 41)
		return
	}
	tk.media.reserve()
	tk.moveAt.set(tk.listener.control.invites.Next(now).Add(redialAfter))
}

// endLostDialog sends ACK and BYE to a callee whose 200 OK may have been lost with the failed node. Such a callee would
// otherwise wait 32 s for the ACK. The dialog's To tag is taken from the 200 response to our CANCEL (RFC 3261 section
// 9.2). A callee that had not answered responds to the BYE with 481.
func (tk *takeover) endLostDialog(ev cancelAccepted) {
	d, err := sip.NewClientDialog(ev.invite, ev.res)
	if err != nil || ev.res.ToTag == "" || tk.displaced != nil && tk.displaced.ended == d.Key() {
		return
	}
	d.Jump(maxJumps)
	d.NAT = true // send to the source of the 200, not to its Contact
	tk.do(send{d.Ack()})
	tk.sendRequest(ask{leg: media.B, to: forBye, req: d.Request(sip.BYE), answerer: ev.res.Source.Addr})
}

// firstNumber returns the number from which this node counts its INVITE attempts to a route's IP addresses.
func (tk *takeover) firstNumber() int {
	if tk.displaced == nil {
		return 0
	}
	return numbersPerOwner * (1 + int(tk.epoch%ownerRanges))
}

// moveDue sends both legs a re-INVITE that moves the call to this node's address. An unanswered call is dialled again.
func (tk *takeover) moveDue(now time.Time) {
	switch {
	case tk.displaced == nil:
	case tk.phase == hunting:
		tk.hunt.proceed(now)
	case tk.phase != talking:
	case !tk.openHere(), tk.offers.pending != nil, !tk.legs[media.B].Acked(): // no ports, or an offer is pending
		tk.moveAt.set(now.Add(leg.MoveRetry))
	default:
		if tk.steering.follow(now); tk.phase != talking { // bridging and playback were waiting for the ports
			return
		}
		tk.inviteHere(now, media.A)
		tk.inviteHere(now, media.B)
		if tk.legs[media.A].vacant() && tk.legs[media.B].vacant() { // a voice agent needs no re-INVITE
			tk.arrivedHere(now)
		}
	}
}

// followsCaller moves a forwarded call at once if the original call has sent its re-INVITE first. It reports whether
// that re-INVITE must wait until the callee has moved. A 491 would prolong the silence.
func (tk *takeover) followsCaller(now time.Time, l *party) bool {
	if tk.displaced == nil || tk.phase != talking || l.side != media.A || l.Dialog().Peer != tk.listener.self().Addr {
		return false
	}
	tk.moveDue(now)
	return l.other().Busy()
}

// openHere opens the call's media ports on the new service address, keeping the remote addresses of both sides. It
// reports whether the media is ready.
func (tk *takeover) openHere() bool {
	if len(tk.displaced.media) == 0 {
		return true
	}
	states, err := media.ReadStreams(tk.displaced.media)
	for i := range states {
		for side := range tk.legs {
			if remote := &states[i].Remote[side]; remote.RTP.IsValid() {
				remote.Local = tk.legs[side].otherLocal()
			}
		}
	}
	if err == nil {
		err = tk.media.restore(states, tk.listener.relay.Relocate)
	}
	if err != nil {
		tk.note(slog.LevelError, "cannot open a media session", "err", err)
		return false
	}
	tk.displaced.media, tk.media.relayed = nil, true
	tk.media.setTones()
	return true
}

// inviteHere sends a re-INVITE with our new Contact and media.
func (tk *takeover) inviteHere(now time.Time, side media.Side) {
	l := &tk.legs[side]
	if l.Ended() || l.moved || l.immovable {
		return
	}
	if l.Busy() {
		tk.moveAt.set(now.Add(leg.MoveRetry))
		return
	}
	user := tk.kit.names.ContactA(tk.id)
	if side == media.B {
		nm, _ := tk.kit.names.Parse(l.Key().LocalTag)
		user = tk.kit.names.LegB(tk.id, nm.Candidate, nm.Attempt).Contact
	}
	d := l.Dialog()
	l.SetContact(l.facing(d.Peer).contact(l.profile().OurName, user, sip.Peer{Transport: d.Transport, Addr: d.Peer}, d.Conn), tk.listener.ip)
	var offer []byte
	if l.Sent() != nil {
		var err error
		if offer, err = l.offer(negotiate.Repeat); err != nil {
			tk.note(slog.LevelWarn, "cannot send a new media offer", "leg", side, "err", err)
			return
		}
	}
	if l.begin(leg.Move, sip.INVITE, offer) {
		tk.count(Displaced)
	}
}

// moveFinished handles the outcome of a re-INVITE that moves a call leg to this node's address after a node failover.
func (tk *takeover) moveFinished(now time.Time, ev reply, o leg.Outcome) {
	switch l := &tk.legs[ev.leg]; o.Result {
	case leg.Agreed:
		l.moved = true
		if d := tk.displaced; ev.leg == media.A && d != nil && d.answer != nil {
			tk.do(confirm{d.answer}) // a caller that accepts a re-INVITE has received the 200
			l.confirm()
		}
		l.takeAnswer(ev.res)
		tk.arrivedHere(now)
	case leg.Retry:
		tk.moveAt.set(o.RetryAt)
	default:
		l.immovable = true
		tk.note(slog.LevelWarn, "leg did not move to the new address", "leg", ev.leg, "status", ev.status(), "tries", leg.MaxTries)
	}
}

// arrivedHere commits the call's new service address once both legs have accepted their re-INVITEs.
func (tk *takeover) arrivedHere(now time.Time) {
	if tk.phase != talking || !tk.legs[media.A].moved || !tk.legs[media.B].moved {
		return
	}
	tk.displaced = nil
	body := &calls.UpdateLegs{Call: tk.id, Epoch: tk.epoch, ServiceAddr: tk.listener.ip.String()}
	body.DialogA, body.DialogB, body.Media = tk.journal.record(nil)
	tk.journal.changed()
	tk.journal.commit(now, cluster.PriorityExtend, body)
}
