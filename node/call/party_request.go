package call

import (
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/call/carry"
	"tandem/node/call/internal/presence"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// request handles an in-dialog request from the party.
func (l *party) request(now time.Time, ev request) {
	d, early := l.Dialog(), l.forkOf(ev)
	if early != nil {
		d = early.dialog
	}
	switch foreign := d.CallID == "" || d.Key() != ev.req.DialogKey(); {
	case foreign && ev.tx == nil: // an ACK in another dialog, or for a failure response
		return
	case foreign:
		if ev.req.Method == sip.BYE && l.side == media.B { // it may have overtaken the 2xx that creates its dialog
			l.hunt.noteEnded(ev.req.DialogKey())
		}
		l.count(Denied)
		l.do(rejectOnce{ev.req, ev.tx, 481})
		return
	case ev.checked && ev.subscriber == l.subscriber() && l.accepts(ev.req.Credential): // the device has changed its network
		if d.Accepts(ev.req.CSeq) {
			l.moveTo(now, ev.req.Source.Addr.Addr().Unmap())
		}
	case !l.fromPeer(&d, ev):
		l.fromUnknownSource(ev)
		return
	}
	if l.carry.ReceiveRequest(ev.req); l.vacant() {
		l.requestOfReleased(ev)
		return
	}
	l.presence.Note(now, l.side, requestEvent(ev.req.Method))
	if l.side == media.A {
		l.media.proven()
	}
	if ev.req.Method == sip.ACK {
		l.takeAck(now, ev)
	}
	if l.side == media.A {
		l.teardown.resumeBye(now)
	}
	if ev.req.Method == sip.ACK {
		return
	}
	if err := l.receive(early, ev.req); err != nil {
		l.deny(ev, 500) // RFC 3261 section 12.2.2
		return
	}
	l.dispatch(now, ev)
}

// receive updates the dialog of a request: the given early dialog or, if that is nil, the leg's own.
func (l *party) receive(early *fork, req *sip.Request) error {
	if early == nil {
		defer l.retarget(l.Dialog().RemoteTarget)
		return l.Receive(req)
	}
	if err := early.dialog.Receive(req); err != nil {
		return err
	}
	l.aim(&early.dialog)
	if early.dialog.RemoteTag == l.Key().RemoteTag {
		l.Open(early.dialog)
	}
	return nil
}

// dispatch passes a request that belongs to the leg's dialog to the part that handles its method.
func (l *party) dispatch(now time.Time, ev request) {
	switch ev.req.Method {
	case sip.PRACK:
		l.setup.prack(now, ev)
	case sip.BYE:
		if !l.steering.leaves(now, ev) {
			l.teardown.bye(now, ev)
		}
	case sip.REFER:
		l.steering.refer(now, ev)
	case sip.INVITE:
		// A peer sends a re-INVITE only after it has received our 200, so the re-INVITE can replace a lost or late ACK
		// (RFC 5407 section 3.1.4). This does not apply if the ACK has to carry the SDP answer to our offer.
		if l.phase == talking && !l.Acked() && !l.setup.late && l.setup.answer == nil {
			l.acknowledged(now)
		}
		l.offers.receiveReinvite(now, ev)
	case sip.UPDATE:
		l.offers.receive(now, ev)
	case sip.INFO:
		l.info(now, ev)
	case sip.OPTIONS:
		res := ev.req.Response(200, "")
		res.Headers.Add("Allow", sip.Allow)
		res.Headers.Add("Accept", sipbody.AcceptedTypes)
		l.do(respond{ev.tx, res})
	default:
		l.deny(ev, 405, sip.Header{Name: "Allow", Value: sip.Allow})
	}
}

// forkOf returns the early dialog with a callee that a request belongs to, or nil.
func (l *party) forkOf(ev request) *fork {
	if f := l.hunt.earlyFork(ev.req.FromTag); f != nil && l.side == media.B && f.dialog.Key() == ev.req.DialogKey() {
		return f
	}
	return nil
}

// fromPeer reports whether a request comes from the dialog's peer: from its last source address, its Contact, the first
// Route, or another address of its gateway. Tags alone prove nothing, because anyone on the path can read them and
// could then end or divert the call from anywhere.
func (l *party) fromPeer(d *sip.Dialog, ev request) bool {
	src := ev.req.Source.Addr.Addr().Unmap()
	if src == d.Peer.Addr().Unmap() || src == d.Resolved.Addr() || isHost(d.RemoteTarget, src) {
		return true
	}
	if route, _, _ := strings.Cut(d.Routes, ","); route != "" {
		if a, err := sip.ParseAddress(route); err == nil && isHost(a.URI.String(), src) {
			return true
		}
	}
	return l.provenAt(src)
}

// isHost reports whether the host of uri is the IP literal ip.
func isHost(uri string, ip netip.Addr) bool {
	at, ok := sip.LiteralHost(uri)
	return ok && at.Addr() == ip
}

// takeAck handles the ACK for our 2xx. If that 2xx forwarded an SDP offer, the ACK carries the SDP answer. The answer
// is then forwarded to the other leg in our own ACK.
func (l *party) takeAck(now time.Time, ev request) {
	if !l.Expects(ev.req) {
		return // the ACK belongs to another INVITE
	}
	first := l.side == media.A && !l.Acked() && l.setup.late
	again := l.other().vacant() && sipbody.IsSDP(ev.req.Headers, ev.req.Body)
	if u := l.offers.pending; u != nil && u.from == l.side && u.stage == awaitingAnswer {
		l.offers.pending, again = nil, true
	}
	l.confirm()
	if l.phase == talking && (first || again) {
		l.answerInAck(now, ev.req, first)
	}
	l.acknowledged(now)
}

// answerInAck handles an ACK that must carry an SDP answer. If the call's first answer is unusable, the call ends (RFC
// 3261 section 13.2.1).
func (l *party) answerInAck(now time.Time, ack *sip.Request, first bool) {
	other := l.other()
	owed, err := l.lateAnswer(ack)
	if owed != nil {
		other.AnswerInAck()
	}
	if !other.vacant() && (err == nil || !first) { // otherwise the ACK declines the offer, and precedes our BYE
		l.do(send{other.Ack()})
	}
	switch {
	case err != nil && first:
		l.teardown.explain("%s", sipbody.Detail("caller", err))
		l.teardown.decide(now, core.EndMalformed)
	case err != nil:
		l.note(slog.LevelWarn, "the SDP answer in the ACK cannot be used", "leg", l.side, "err", err)
	case l.steering.orders != nil:
		l.media.closeRefused()
		l.journal.afterCommit(now) // sounds wait for this commit
	default:
		l.media.closeRefused()
		l.journal.save(now) // no earlier commit contains this leg's media address
		l.steering.follow(now)
	}
}

// acknowledged handles the peer's ACK for our 2xx, and sends any re-INVITE or BYE that was waiting for it.
func (l *party) acknowledged(now time.Time) {
	l.confirm()
	if l.Acked() {
		l.presence.Note(now, l.side, presence.Acknowledged)
	}
	l.offers.resume(now)
	if l.takeover.displaced != nil && l.phase == talking && l.other().moved && l.takeover.moveAt.IsZero() {
		l.takeover.moveDue(now) // the caller still uses the SDP of a 18x, which may name the lost address
	}
}

// info forwards an INFO to the other leg. The response of that leg is passed back later.
func (l *party) info(now time.Time, ev request) {
	other := l.other()
	if other.vacant() {
		if !l.pressInfo(now, ev) { // other content does not cross a bridge
			l.do(respond{ev.tx, ev.req.Response(200, "")})
		}
		return
	}
	// Before the call is answered, the caller may send digits to a voice menu that plays as early media.
	early := l.phase == hunting && l.hunt.earlyFork(l.legs[media.B].Key().RemoteTag) != nil && other.Key().CallID != ""
	if l.phase != talking && !early || other.Ended() {
		l.deny(ev, 491)
		return
	}
	if carry.HasISUP(ev.req) { // an acceptable ISUP part has already been taken out of the body
		l.deny(ev, 415, sipbody.Readable()...)
		return
	}
	if l.pressInfo(now, ev) {
		return
	}
	req := other.Request(sip.INFO)
	other.syncFork()
	l.carry.Request(req, ev.req)
	if len(ev.req.Body) > 0 {
		req.SetBody(ev.req.Headers.Get("Content-Type"), ev.req.Body)
	}
	l.sendRequest(ask{leg: l.side.Other(), to: forInfo, req: req, peer: &peer{tx: ev.tx, req: ev.req}})
}

// reply handles the response or error for an in-dialog request that we sent.
func (l *party) reply(now time.Time, ev reply) {
	if ev.res != nil && ev.res.Status < 200 {
		return
	}
	if errors.Is(ev.err, sip.ErrTimeout) && !l.presentFor(now.Sub(ev.sent)) {
		ev.err = errAbsent
	}
	l.carry.ReceiveResponse(ev.res)
	if l.authenticate(now, ev) {
		return
	}
	if ev.first {
		l.asks = max(l.asks-1, 0)
	}
	status := ev.status()
	if status/100 == 2 {
		l.presence.Note(now, l.side, presence.Success)
	} else if ev.res != nil && status != 481 {
		l.presence.Note(now, l.side, presence.Failure)
	}
	if l.vacant() && ev.to != forInfo && ev.to != forBye && ev.to != forNotify {
		return // ignore replies from a party that a transfer has released
	}
	switch ev.to {
	case forExchange:
		l.finish(now, ev)
	case forInfo:
		l.do(respond{ev.peer.tx, l.carry.Response(ev.peer.req.Response(status, ""), ev.res)})
		if status == 481 || status == 408 {
			l.teardown.gone(now, l.side)
		}
	case forProbe:
		l.followPresence(now, l.presence.Replied(new(l.presenceView(now)), l.side, ev.probe, status))
	case forBye:
		l.teardown.byeLost(now, ev)
	case forDigit:
		l.keys = l.keys[min(1, len(l.keys)):]
		l.sendKey()
	case forNotify:
		l.steering.notifyReply(ev)
	case forPrack: // ignored: a failure means that the leg or its provisional response is gone
	}
}

// status returns the status code of the reply. A timeout counts as 408. A request that could not be sent counts as 503
// (RFC 3261 section 8.1.3.1), which says nothing about the peer.
func (r *reply) status() int {
	switch {
	case r.res != nil:
		return r.res.Status
	case errors.Is(r.err, sip.ErrTimeout):
		return 408
	}
	return 503
}
