package call

import (
	"log/slog"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// A displaced call is one whose service address cannot move to its new owner: it
// goes on from an address of the owner's own, and both legs are invited to it
// (RULES.md, rule 16).

const (
	// movesPerSecond paces the displaced calls of a node: two re-INVITEs each, to
	// trunks that carry other calls as well. A thousand calls have their voice back in 5 s.
	movesPerSecond = 200
	// moveRetry is the pause after a leg refused the re-INVITE because of another
	// one (RFC 3261 section 14.1, without its dice: the other side is the one that
	// owns the Call-ID and waits longer or shorter).
	moveRetry = 1500 * time.Millisecond
	// maxMoves bounds the re-INVITEs to a leg that refuses them: a trunk that is busy, or
	// that counts them as new calls, takes a later one.
	maxMoves = 20
	// redialAfter gives a callee the time to end the cancelled call, or it would be busy.
	redialAfter = 200 * time.Millisecond
	// Each owner of a displaced call numbers its attempts in a range of its own, so that a
	// gateway cannot take them for retransmissions. The ranges fill a byte.
	numbersPerOwner, ownerRanges = 64, 3
)

// displacement is what a displaced call keeps of the address that it has lost.
type displacement struct {
	from  netip.Addr
	media []byte        // the state of its streams; empty: they did not pass the relay
	ended sip.DialogKey // the early dialog that the record had, which has got its BYE
}

// restartSetup takes over a displaced call that has no answer. The callee would answer to the
// lost address, so it is cancelled and called again from here. The caller's transaction goes
// on, since a response is matched by its Via and not by its source (RFC 3261 section 17.1.3).
func (tk *takeover) restartSetup(now time.Time) {
	tk.phase = hunting
	tk.cancelPlan(now)
	tk.hunt.attempts = nil // they are no attempts of the CDR: most of them were never made
	if early := &tk.legs[media.B].dialog; early.CallID != "" {
		// Unlike the CANCEL, this also ends a call that it has answered meanwhile.
		tk.sendRequest(ask{leg: media.B, to: forBye, req: early.Request(sip.BYE)})
		tk.displaced.ended = early.Key()
	}
	// The caller may have one SDP more than was committed. The next callee will know no other address.
	tk.legs[media.A].reset(leg{version: tk.legs[media.A].version + 2})
	tk.legs[media.B].reset(leg{moved: true})
	tk.displaced.media = nil
	if tk.setup.settled18x { // of the caller's answer only the copy with the lost address is left
		tk.teardown.abandon(now, core.EndInternal, 503, 41)
		return
	}
	tk.media.reserve()
	tk.moveAt.set(tk.listener.control.invites.next(now).Add(redialAfter))
}

// endLostDialog hangs up on a callee who may have answered to the lost address, and would wait
// 32 s for the ACK. All that we can learn of that dialog is its tag, which the 200 to our CANCEL
// repeats (RFC 3261 section 9.2). A callee who had not answered says 481.
func (tk *takeover) endLostDialog(ev cancelAccepted) {
	d, err := sip.NewClientDialog(ev.invite, ev.res)
	if err != nil || ev.res.ToTag == "" || tk.displaced != nil && tk.displaced.ended == d.Key() {
		return
	}
	d.Jump(maxJumps)
	d.NAT = true // to where the 200 came from, whatever it names
	tk.do(send{d.Ack()})
	tk.sendRequest(ask{leg: media.B, to: forBye, req: d.Request(sip.BYE)})
}

// firstNumber is the number of the attempt to a candidate's first address.
func (tk *takeover) firstNumber() int {
	if tk.displaced == nil {
		return 0
	}
	return numbersPerOwner * (1 + int(tk.epoch%ownerRanges))
}

// formerHost is the host that the Via of the former owner had. A CANCEL has to repeat it
// (RFC 3261 section 17.2.3).
func (tk *takeover) formerHost() string {
	return tk.kit.cfg.Host.PublicHost(tk.displaced.from)
}

// moveDue invites both legs to this node, or dials again if nobody had answered.
func (tk *takeover) moveDue(now time.Time) {
	switch {
	case tk.displaced == nil:
	case tk.phase == hunting:
		tk.hunt.proceed(now)
	case tk.phase != talking:
	case !tk.openHere(), tk.offers.pending != nil, !tk.legs[media.B].acked: // no ports, or an offer is open
		tk.moveAt.set(now.Add(moveRetry))
	default:
		if tk.steering.follow(now); tk.phase != talking { // bridge and playback have waited for the ports
			return
		}
		tk.inviteHere(media.A)
		tk.inviteHere(media.B)
	}
}

// openHere opens the call's media on the new address, pointed at where both sides were. It
// reports whether the media is ready.
func (tk *takeover) openHere() bool {
	if len(tk.displaced.media) == 0 {
		return true
	}
	states, err := media.ReadStreams(tk.displaced.media)
	if err == nil {
		err = tk.media.restoreStreams(states, tk.listener.relay.Relocate)
	}
	if err != nil {
		tk.note(slog.LevelError, "no media session", "err", err)
		return false
	}
	tk.displaced.media, tk.media.relayed = nil, true
	tk.media.setTones()
	return true
}

// inviteHere sends a re-INVITE with our new Contact and media.
func (tk *takeover) inviteHere(side media.Side) {
	l := &tk.legs[side]
	if l.closed || l.moved || l.moving {
		return
	}
	user := tk.kit.names.contactA(tk.id)
	if side == media.B {
		nm, _ := tk.kit.names.parse(l.dialog.LocalTag)
		user = tk.kit.names.legB(tk.id, nm.candidate, nm.attempt).contact
	}
	l.dialog.Contact = tk.listener.contact(l.profile().OurName, user, l.dialog.Transport)
	l.dialog.LocalAddr = netip.AddrPortFrom(tk.listener.ip, 0)
	req := l.dialog.Request(sip.INVITE)
	if l.sent != nil {
		body, err := l.ownOffer()
		if err != nil {
			tk.note(slog.LevelWarn, "media cannot be offered anew", "leg", side, "err", err)
			return
		}
		req.SetBody(sdpType, body)
	}
	l.moving = true
	l.moves++
	tk.count(Displaced)
	tk.sendRequest(ask{leg: side, to: forMove, req: req})
}

// moveReply takes a leg's answer to our re-INVITE.
func (tk *takeover) moveReply(now time.Time, ev reply) {
	l := &tk.legs[ev.leg]
	l.moving = false
	status := ev.status()
	switch {
	case status/100 == 2:
		first := !l.moved
		l.answeredBy(ev.res)
		tk.do(send{l.ackTo(ev.res)})
		if !first {
			return // repeated: our ACK was lost
		}
		l.moved = true
		if isSDP(ev.res.Headers, ev.res.Body) {
			if err := tk.media.point(ev.leg, ev.res.Body, ev.res.Source.Addr.Addr(), l.source); err != nil {
				tk.note(slog.LevelWarn, "answer is unusable", "leg", ev.leg, "err", err)
			}
		}
		tk.arrivedHere(now)
	case status == 481, status == 408:
		tk.teardown.gone(now, ev.leg)
	default:
		if l.moves < maxMoves {
			tk.moveAt.set(now.Add(moveRetry))
		}
		if status != 491 && (l.moves == 1 || l.moves == maxMoves) {
			tk.note(slog.LevelWarn, "leg does not follow to the new address", "leg", ev.leg, "status", status, "tries", l.moves)
		}
	}
}

// arrivedHere commits where the call is now, once both legs have followed.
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
