package call

import (
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// request takes a later request of a leg.
func (l *leg) request(now time.Time, ev request) {
	if ev.req.Method != sip.INFO { // whose bodies go on as they are
		unpack(&ev.req.Headers, &ev.req.Body)
	}
	d := l.dialogOf(ev)
	switch {
	case d == nil && ev.tx == nil: // an ACK of another dialog, or to a refusal
		return
	case d == nil:
		l.count(Denied)
		l.do(rebuff{ev.req, ev.tx, 481})
		return
	case !l.fromPeer(d, ev):
		if ev.tx != nil { // else it is an ACK, maybe that to our refusal
			l.count(WrongSource)
			l.do(rebuff{ev.req, ev.tx, 403})
		}
		return
	case l.vacant():
		l.requestOfReleased(ev)
		return
	}
	l.seen = now
	if l.side == media.A {
		l.media.proven()
		l.teardown.resumeBye(now)
	}
	if ev.req.Method == sip.ACK {
		l.takeAck(now, ev)
		return
	}
	before := d.RemoteTarget
	if err := d.Receive(ev.req); err != nil {
		l.deny(ev, 500) // RFC 3261 section 12.2.2
		return
	}
	if d.RemoteTarget != before {
		l.changed = true // a survivor has to find the peer there
		l.aim(d)
	}
	if d.RemoteTag == l.dialog.RemoteTag {
		l.dialog = *d
	}
	switch ev.req.Method {
	case sip.PRACK:
		l.setup.prack(now, ev)
	case sip.BYE:
		l.teardown.bye(now, ev)
	case sip.INVITE:
		// A peer sends a re-INVITE only after it has received our 200, so the re-INVITE stands in for an ACK that is
		// lost or late (RFC 5407 section 3.1.4). It cannot replace an ACK that has to carry the answer to our offer.
		if l.phase == talking && !l.acked && !l.setup.late && l.setup.answer == nil {
			l.acknowledged(now)
		}
		l.offers.receive(now, ev)
	case sip.UPDATE:
		l.offers.receive(now, ev)
	case sip.INFO:
		l.info(ev)
	case sip.OPTIONS:
		res := ev.req.Response(200, "")
		res.Headers.Add("Allow", sip.Allow)
		res.Headers.Add("Accept", acceptedTypes)
		l.do(respond{ev.tx, res})
	default:
		l.deny(ev, 405, sip.Header{Name: "Allow", Value: sip.Allow})
	}
}

// dialogOf finds the dialog of a request: one leg's, or while the callee's side
// rings that of one of its forks. It returns nil when there is none.
func (l *leg) dialogOf(ev request) *sip.Dialog {
	if l.side == media.B && l.phase == hunting {
		if f := l.hunt.earlyFork(ev.req.FromTag); f != nil && f.dialog.Key() == ev.req.DialogKey() {
			return &f.dialog
		}
	}
	if d := &l.dialog; d.CallID != "" && d.Key() == ev.req.DialogKey() {
		return d
	}
	return nil
}

// fromPeer reports that a request comes from where its dialog's peer is: its last
// source, its Contact, the first of its route, or another address of its gateway.
// Tags are no secret to everybody on the way, and whoever has them could end or
// divert the call from anywhere.
func (l *leg) fromPeer(d *sip.Dialog, ev request) bool {
	src := ev.req.Source.Addr.Addr().Unmap()
	if src == d.Peer.Addr().Unmap() || src == d.Resolved.Addr() || isHost(d.RemoteTarget, src) || l.registeredAt(src) {
		return true
	}
	if route, _, _ := strings.Cut(d.Routes, ","); route != "" {
		if a, err := sip.ParseAddress(route); err == nil && isHost(a.URI.String(), src) {
			return true
		}
	}
	belongs := l.kit.cfg.Gateways.Belongs
	if l.side == media.A {
		return belongs(l.plan.Ingress, true, src)
	}
	return len(l.hunt.attempts) > 0 && belongs(l.hunt.egress(), false, src)
}

// isHost reports that a URI names an address by its number.
func isHost(uri string, ip netip.Addr) bool {
	at, ok := literal(uri)
	return ok && at.Addr() == ip
}

// takeAck takes the ACK of our 2xx. Its SDP is the answer to an offer that we passed on in
// that 2xx, and the ACK that the other leg waits for carries it on.
func (l *leg) takeAck(now time.Time, ev request) {
	other := l.other()
	if l.answered != 0 && ev.req.CSeq != l.answered {
		return // to another INVITE
	}
	late := l.side == media.A && l.phase == talking && !l.acked && l.setup.late
	silent := late // until the caller's answer has come
	l.acked = true
	if u := l.offers.pending; u != nil && u.from == l.side && u.lateOffer && u.answered {
		l.offers.pending = nil
		late = true
	}
	if other.vacant() {
		late, silent = false, false
		l.answerInAck(now, ev.req)
	}
	if late {
		ack := other.dialog.Ack()
		if isSDP(ev.req.Headers, ev.req.Body) {
			body, err := l.media.carry(l.side, ev.req.Body, ev.req.Source.Addr.Addr(), l.source)
			if err != nil {
				l.note(slog.LevelWarn, "answer in ack is unusable", "leg", l.side, "err", err)
			} else {
				ack.SetBody(sdpType, body)
				other.inAck, silent = ack.CSeq, false
				l.media.closeRefused()
				l.journal.save(now) // no earlier commit says where this leg's media is
			}
		}
		other.acked = true
		l.do(send{ack})
	}
	if silent && !l.hangup { // RFC 3261 section 13.2.1: nobody shall pay for a call without media
		l.teardown.decide(now, core.EndMalformed)
	}
	l.acknowledged(now)
}

// acknowledged resumes everything that had to wait until the peer had received our 2xx.
func (l *leg) acknowledged(now time.Time) {
	l.acked = true
	l.offers.ackCame(now)
	if l.takeover.displaced != nil && l.phase == talking && l.other().moved && l.moves == 0 {
		l.takeover.moveDue(now) // a caller keeps to the SDP of an 18x, which may name the lost address
	}
	if l.hangup {
		l.sendBye(l.reason)
	}
}

// info passes an INFO through; its answer is the other leg's.
func (l *leg) info(ev request) {
	other := l.other()
	if other.vacant() {
		l.infoHere(ev)
		return
	}
	// Before the answer, digits go to a menu that the callee's side plays as early media.
	early := l.phase == hunting && l.hunt.earlyFork(l.legs[media.B].dialog.RemoteTag) != nil && other.dialog.CallID != ""
	if l.phase != talking && !early || other.closed {
		l.deny(ev, 491)
		return
	}
	if l.media.pressInfo(ev) {
		return
	}
	req := l.other().requestTo(sip.INFO)
	req.Headers = append(req.Headers, sip.PassedHeaders(ev.req.Headers)...)
	if len(ev.req.Body) > 0 {
		req.SetBody(ev.req.Headers.Get("Content-Type"), ev.req.Body)
	}
	l.sendRequest(ask{leg: l.side.Other(), to: forInfo, req: req, peer: &peer{tx: ev.tx, req: ev.req}})
}

// reply takes what a request of ours brought.
func (l *leg) reply(now time.Time, ev reply) {
	if ev.res != nil && ev.res.Status < 200 {
		return
	}
	if ev.res != nil {
		unpack(&ev.res.Headers, &ev.res.Body)
	}
	if l.hunt.authenticateInDialog(ev) {
		return
	}
	if ev.to == forUpdate {
		l.offers.reply(now, ev)
		return
	}
	l.asks = max(l.asks-1, 0)
	status := ev.status()
	if ev.res != nil && status != 481 {
		l.seen = now
	}
	if l.vacant() && ev.to != forInfo && ev.to != forBye {
		return // what a released party says of the call means nothing
	}
	switch ev.to {
	case forMove:
		l.takeover.moveReply(now, ev)
	case forRefresh:
		l.refreshed(now, ev)
	case forInfo:
		l.do(respond{ev.peer.tx, ev.peer.req.Response(status, "")})
		if status == 481 || status == 408 {
			l.teardown.gone(now, l.side)
		}
	case forLiveness:
		if status == 481 {
			l.liveness.vanished(now, l.side)
		}
	case forProbe:
		l.liveness.probed(now, l.side, status)
	case forBye:
		l.teardown.byeLost(now, ev)
	case forPrack, forDigit: // whatever it says, the leg is gone, or the response was
	}
}

// status is that of the answer. No answer counts as 408, and a request that could
// not be sent as 503 (RFC 3261 section 8.1.3.1): that says nothing about the peer.
func (r *reply) status() int {
	switch {
	case r.res != nil:
		return r.res.Status
	case errors.Is(r.err, sip.ErrTimeout):
		return 408
	}
	return 503
}
