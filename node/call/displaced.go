package call

import (
	"log/slog"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/fsm"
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
	// redialAfter gives a callee the time to end the cancelled call, or he would be busy.
	redialAfter = 200 * time.Millisecond
	// Each owner of a displaced call numbers its attempts in a range of its own, so that a
	// gateway cannot take them for retransmissions. The ranges fill a byte.
	numbersPerOwner, ownerRanges = 64, 3
)

// displacement is what a displaced call keeps of the address that it has lost.
type displacement struct {
	from  netip.Addr
	media []byte // the state of its streams; empty: they did not pass the relay
}

// restartSetup takes over a displaced call that has no answer. The callee would answer to the
// lost address, so he is cancelled and called again from here. The caller's transaction
// goes on, since a response is matched by its Via and not by its source (RFC 3261 section 17.1.3).
func (c *Call) restartSetup(now time.Time) {
	c.phase = hunting
	c.cancelPlan(now)
	c.attempts = nil // they are no attempts of the CDR: most of them were never made
	if early := &c.legs[media.B].dialog; early.CallID != "" {
		// Unlike the CANCEL, this also ends a call that he has answered meanwhile.
		c.asks++
		c.do(ask{leg: media.B, to: forBye, req: early.Request(sip.BYE)})
	}
	// The caller may have one SDP more than was committed. The next callee will know no other address.
	c.legs = [2]leg{media.A: {version: c.legs[media.A].version + 2}, media.B: {moved: true}}
	c.displaced.media = nil
	if c.settled18x { // of the caller's answer only the copy with the lost address is left
		c.count(Failed)
		c.fail(now, fsm.EndInternal, 503, 41)
		return
	}
	c.reserve()
	c.timers.set(timerMove, c.listener.control.invites.next(now).Add(redialAfter))
}

// firstNumber is the number of the attempt to a candidate's first address.
func (c *Call) firstNumber() int {
	if c.displaced == nil {
		return 0
	}
	return numbersPerOwner * (1 + int(c.epoch%ownerRanges))
}

// formerHost is the host that the Via of the former owner had. A CANCEL has to repeat it
// (RFC 3261 section 17.2.3).
func (c *Call) formerHost() string {
	if public := c.kit.cfg.PublicHost; public != nil {
		return public(c.displaced.from)
	}
	return c.displaced.from.String()
}

// moveDue invites both legs to this node, or dials again if nobody had answered.
func (c *Call) moveDue(now time.Time) {
	switch {
	case c.displaced == nil:
	case c.phase == hunting:
		c.hunt(now)
	case c.phase != talking:
	case !c.openHere(), c.update != nil, !c.legs[media.B].acked: // no ports, or an offer is open
		c.timers.set(timerMove, now.Add(moveRetry))
	default:
		c.inviteHere(media.A)
		c.inviteHere(media.B)
	}
}

// openHere opens the call's media on the new address, pointed at where both sides were. It
// reports whether the media is ready.
func (c *Call) openHere() bool {
	if len(c.displaced.media) == 0 {
		return true
	}
	states, err := media.ReadStreams(c.displaced.media)
	if err == nil {
		err = c.restoreStreams(states, c.listener.relay.Relocate)
	}
	if err != nil {
		c.note(slog.LevelError, "no media session", "err", err)
		return false
	}
	c.displaced.media, c.relayed = nil, true
	c.setTones()
	return true
}

// inviteHere sends a re-INVITE with our new Contact and media.
func (c *Call) inviteHere(side media.Side) {
	l := &c.legs[side]
	if l.closed || l.moved || l.moving {
		return
	}
	user := c.kit.names.contactA(c.id)
	if side == media.B {
		nm, _ := c.kit.names.parse(l.dialog.LocalTag)
		user = c.kit.names.legB(c.id, nm.candidate, nm.attempt).contact
	}
	l.dialog.Contact = c.listener.contact(c.profile(side).OurName, user, l.dialog.Transport)
	l.dialog.LocalAddr = netip.AddrPortFrom(c.listener.ip, 0)
	req := l.dialog.Request(sip.INVITE)
	if l.sent != nil {
		body, err := c.rewrite(side, l.sent)
		if err != nil {
			c.note(slog.LevelWarn, "media cannot be offered anew", "leg", side, "err", err)
			return
		}
		req.SetBody(sdpType, body)
	}
	l.moving = true
	l.moves++
	c.asks++
	c.count(Displaced)
	c.do(ask{leg: side, to: forMove, req: req})
}

// moveReply takes a leg's answer to our re-INVITE.
func (c *Call) moveReply(now time.Time, ev reply) {
	l := &c.legs[ev.leg]
	l.moving = false
	status := ev.status()
	switch {
	case status/100 == 2:
		first := !l.moved
		c.answeredBy(ev.leg, ev.res)
		c.do(send{l.ackTo(ev.res)})
		if !first {
			return // repeated: our ACK was lost
		}
		l.moved = true
		if isSDP(ev.res.Headers, ev.res.Body) {
			if err := c.point(ev.leg, ev.res.Body, ev.res.Source.Addr.Addr(), l.source); err != nil {
				c.note(slog.LevelWarn, "answer is unusable", "leg", ev.leg, "err", err)
			}
		}
		c.arrivedHere(now)
	case status == 481, status == 408:
		c.gone(now, ev.leg)
	default:
		if l.moves < maxMoves {
			c.timers.set(timerMove, now.Add(moveRetry))
		}
		if status != 491 && (l.moves == 1 || l.moves == maxMoves) {
			c.note(slog.LevelWarn, "leg does not follow to the new address", "leg", ev.leg, "status", status, "tries", l.moves)
		}
	}
}

// arrivedHere commits where the call is now, once both legs have followed.
func (c *Call) arrivedHere(now time.Time) {
	if c.phase != talking || !c.legs[media.A].moved || !c.legs[media.B].moved {
		return
	}
	c.displaced = nil
	body := &fsm.UpdateLegs{Call: c.id, Epoch: c.epoch, ServiceAddr: c.listener.ip.String()}
	body.DialogA, body.DialogB, body.Media = c.record(nil)
	c.changed()
	c.propose(cluster.PriorityExtend, body, now, now.Add(c.kit.cfg.CommitWait))
}
