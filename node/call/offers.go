package call

import (
	"log/slog"
	"time"

	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/codecs"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// offerExchange passes a re-INVITE or UPDATE from one leg to the other.
type offerExchange struct {
	*Call
	pending *update // the update being forwarded, or nil
}

// update is a re-INVITE or UPDATE with SDP that is being forwarded from one leg to the other. A call has at most one at
// a time (RFC 3261 section 14.1, RFC 3311 section 5.2).
type update struct {
	from       media.Side
	peer       peer
	lateOffer  bool          // the SDP offer is in the other leg's 2xx, and the answer is in the ACK
	answered   bool          // the 2xx was forwarded; a late offer still waits for the ACK
	committing bool          // the confirmations to both sides wait for the commit
	waits      bool          // not forwarded until the caller's first ACK arrives
	before     []byte        // previous SDP sent to the other leg, restored on rejection
	sent       *sip.Request  // the request to the other leg
	tx         *sip.ClientTx // transaction towards the other leg, set by the shard
}

// peer holds a request from one leg whose response must wait until the other leg has responded.
type peer struct {
	tx  *sip.ServerTx
	req *sip.Request
}

// receive handles a re-INVITE or UPDATE. It is answered locally if it changes nothing, and otherwise forwarded.
func (ex *offerExchange) receive(now time.Time, ev request) {
	l, other := &ex.legs[ev.leg], &ex.legs[ev.leg.Other()]
	hasSDP := sipbody.IsSDP(ev.req.Headers, ev.req.Body)
	if ev.req.Headers.Get("Allow") != "" {
		l.update = ev.req.Headers.HasTag("Allow", "UPDATE")
	}
	switch {
	case hasSDP && ev.req.Source.Transport == sip.H323 && ex.pending == nil && ex.repoint(l, ev.req.Body):
		l.answerRefresh(now, ev, l.sent)
	case ex.phase == ending || ex.phase == over:
		ex.deny(ev, 481)
	case ex.kit.tooSmall(ev.req.Headers, ex.legs[ev.leg].profile()):
		ex.deny(ev, 422, sip.Header{Name: "Min-SE", Value: seconds(ex.params().MinSE)})
	case !hasSDP && len(ev.req.Body) > 0:
		ex.deny(ev, 415, sipbody.Readable()...)
	case ev.req.Method == sip.UPDATE && !hasSDP:
		ex.legs[ev.leg].answerRefresh(now, ev, nil) // affects only this leg: Contact or session timer
	case ex.phase == hunting && ev.req.Method == sip.INVITE:
		ex.glare(ev, 500) // RFC 3261 section 14.2: the initial INVITE has not been answered yet
	case ex.pending != nil && ex.pending.from == ev.leg:
		ex.glare(ev, 500) // RFC 3261 section 14.2: an earlier offer is still pending
	case ex.pending != nil || ex.takeover.displaced != nil && len(ex.takeover.displaced.media) > 0 || l.offering() || other.offering():
		ex.glare(ev, 491)
	case ex.phase == hunting:
		ex.earlyUpdate(now, ev)
	case ex.phase != talking || !l.acked || other.closed && !other.vacant():
		ex.glare(ev, 491)
	case hasSDP && l.unchanged(ev.req.Body) && !ex.carry.Locates(ev.req):
		ex.legs[ev.leg].answerRefresh(now, ev, l.sent)
	case other.vacant():
		l.negotiateHere(now, ev)
	case !other.acked: // RFC 3261 section 14.1: the caller has not acknowledged our 200 yet
		ex.pending = &update{from: ev.leg, peer: peer{tx: ev.tx, req: ev.req}, waits: true}
	default:
		ex.pass(now, ev, hasSDP)
	}
}

// repoint applies an offer that changes only the RTP address of a relayed leg, and returns false for any other offer.
// An H.323 caller with slow start reveals its address in this way, even during early media or an announcement.
func (ex *offerExchange) repoint(l *leg, offer []byte) bool {
	mp := &ex.media
	remote, ok := codecs.Moved(mp.remote[l.side], l.events, offer, l.sent)
	if ok = ok && mp.relayed && mp.session != nil && mp.session.SetRemote(l.side, remote) == nil; ok {
		mp.remote[l.side], mp.rtp[l.side], l.changed = remote, remote.RTP, true
	}
	return ok
}

// ackCame resumes the re-INVITE or UPDATE that was waiting for the caller's first ACK.
func (ex *offerExchange) ackCame(now time.Time) {
	if u := ex.pending; u != nil && u.waits {
		ex.pending = nil
		ex.receive(now, request{leg: u.from, req: u.peer.req, tx: u.peer.tx})
	}
}

// earlyUpdate handles an UPDATE with SDP before the call is answered (RFC 3311 section 5.1). It is forwarded only if
// the other side has completed its offer/answer exchange too.
func (ex *offerExchange) earlyUpdate(now time.Time, ev request) {
	f := ex.hunt.earlyFork(ex.legs[media.B].dialog.RemoteTag)
	callerSettled := ex.setup.progress.on && ex.setup.progress.seq > 0 && ex.setup.progress.out == nil
	switch {
	case f == nil || !f.agreed || ev.leg == media.B && ev.req.FromTag != f.dialog.RemoteTag:
		ex.glare(ev, 491)
	case ex.legs[ev.leg].unchanged(ev.req.Body):
		ex.legs[ev.leg].answerRefresh(now, ev, ex.legs[ev.leg].sent)
	case !callerSettled || !ex.legs[ev.leg.Other()].update:
		ex.acceptHere(now, ev)
	default:
		ex.pass(now, ev, true)
	}
}

// acceptHere answers an SDP offer from the callee without forwarding it, because we cannot send an offer to the caller
// while the caller's INVITE is unanswered. Our answer is based on the caller's original SDP. The RTP relay switches to
// the callee's new media address, so the caller notices no change.
func (ex *offerExchange) acceptHere(now time.Time, ev request) {
	if ev.leg == media.A || !ex.media.relayed || ex.setup.offer == nil {
		ex.deny(ev, 488) // the session stays as it is
		return
	}
	l := &ex.legs[media.B]
	known := ex.setup.offer
	if ex.media.transcodes() { // the callee keeps its codec; if that fails, known is nil and Accept fails too
		known, _ = sdp.WithFormats(known, sdp.Formats{ex.media.session.Format(media.B)})
	}
	body, err := sdp.Accept(ev.req.Body, known)
	if err == nil {
		err = ex.media.point(media.B, ev.req.Body, ev.req.Source.Addr.Addr(), l.source)
	}
	if err == nil {
		body, err = ex.media.rewrite(media.B, body)
	}
	if err != nil {
		ex.deny(ev, sipbody.Status(err))
		return
	}
	ex.legs[ev.leg].answerRefresh(now, ev, body)
}

func (ex *offerExchange) glare(ev request, status int) {
	ex.count(Glares)
	res := ev.req.Response(status, "")
	if status == 500 {
		res.Headers.Add("Retry-After", "1")
	}
	ex.do(respond{ev.tx, res})
}

// pass forwards the update to the other leg. The relay switches to the new addresses only after that leg accepts.
func (ex *offerExchange) pass(now time.Time, ev request, hasSDP bool) {
	side := ev.leg.Other()
	other := &ex.legs[side]
	u := &update{from: ev.leg, peer: peer{tx: ev.tx, req: ev.req}, lateOffer: !hasSDP, before: other.sent}
	method := ev.req.Method
	if method == sip.UPDATE && !other.update {
		method = sip.INVITE
	}
	req := other.requestTo(method)
	ex.carry.Request(req, ev.req)
	if hasSDP {
		if _, err := ex.media.checkOffer(ev.leg, ev.req.Body); err != nil {
			ex.deny(ev, sipbody.Status(err))
			return
		}
		ex.media.addSecondary(ev.leg, ev.req.Body)
		body, err := ex.media.reoffer(side, ev.req.Body)
		if err != nil {
			ex.media.closeRefused()
			ex.deny(ev, sipbody.Status(err))
			return
		}
		req.SetBody(sipbody.SDP, body)
	}
	if ev.req.Method == sip.INVITE && ev.req.Source.Transport != sip.UDP {
		// Over UDP, the SIP endpoint sends 100 Trying later. Until then the peer keeps retransmitting the re-INVITE, so
		// the request is not lost if this node fails.
		ex.do(respond{ev.tx, ev.req.Response(100, "")})
	}
	if ex.phase == talking {
		other.askSession(req)
	}
	if ev.req.Source.Transport == sip.H323 { // the device has changed its channels already, and will not repeat that
		ex.journal.save(now)
	}
	ex.pending, u.sent = u, req
	ex.sendRequest(ask{leg: side, to: forUpdate, req: req, update: u})
}

// withdraw forwards the CANCEL of a re-INVITE to the other leg. That leg's response decides the outcome, because it may
// have accepted already (RFC 3261 section 9.1).
func (ex *offerExchange) withdraw(ev withdrawn) {
	u := ex.pending
	switch {
	case u == nil || u.from != ev.leg || u.answered || u.peer.req.CSeq != ev.cancel.CSeq:
	case u.waits:
		ex.pending = nil
		ex.do(respond{u.peer.tx, u.peer.req.Response(487, "")})
	default:
		ex.do(withdraw{update: u, headers: ev.cancel.Headers})
	}
}

// reply handles the other leg's response to a forwarded update.
func (ex *offerExchange) reply(now time.Time, ev reply) {
	l := &ex.legs[ev.leg]
	u := ex.pending
	if u == nil || u.from == ev.leg || u.answered {
		if ev.res != nil && ev.res.Status < 300 && ev.req.Method == sip.INVITE && !l.closed && (u == nil || !u.lateOffer && !u.committing) {
			ex.do(send{l.ackTo(ev.res)}) // a retransmission: our ACK was lost
		}
		return
	}
	ex.asks = max(ex.asks-1, 0)
	if ev.err != nil || ev.res.Status >= 300 {
		ex.refuse(now, ev)
		return
	}
	l.answeredBy(ev.res)
	if !u.lateOffer && !answers(l.sent, ev.res) {
		if ev.req.Method == sip.INVITE {
			ex.do(send{l.ackTo(ev.res)})
		}
		ex.refuse(now, ev)
		return
	}
	if ex.phase == talking {
		l.keepSession(now, ev.res)
	}
	res := ex.carry.Response(u.peer.req.Response(ev.res.Status, ""), ev.res)
	res.Headers.Add("Contact", "<"+ex.legs[u.from].dialog.Contact+">")
	res.Headers.Add("Allow", sip.Allow)
	ex.legs[u.from].accept2xx(now, u.peer.req, res)
	if body := ex.agreed(u, ev); body != nil {
		res.SetBody(sipbody.SDP, body)
	}
	ex.legs[u.from].changed, l.changed = true, true
	u.answered = true
	if u.lateOffer && ev.req.Method == sip.INVITE {
		ex.do(respond{u.peer.tx, res}) // our ACK waits for the SDP answer in the requester's ACK
		return
	}
	u.committing = true
	ex.media.closeRefused()
	about := []action{respond{u.peer.tx, res}}
	if ev.req.Method == sip.INVITE {
		about = append(about, send{l.ackTo(ev.res)})
	}
	ex.journal.afterCommit(now, about...)
	ex.steering.follow(now) // starts or stops music on hold
}

// answers reports whether a 2xx carries an SDP answer that matches the offer and has a usable audio stream.
func answers(offer []byte, res *sip.Response) bool {
	body, err := sdp.Match(offer, res.Body)
	if err == nil {
		_, _, err = parseAudio(body)
	}
	return err == nil
}

// agreed applies a completed offer/answer exchange to the relay, and returns the SDP for the requesting side.
func (ex *offerExchange) agreed(u *update, ev reply) []byte {
	if !u.lateOffer {
		rule := ex.legs[u.from].source
		if err := ex.media.pointOffer(u.from, u.peer.req.Body, u.peer.req.Source.Addr.Addr(), rule); err != nil {
			ex.note(slog.LevelWarn, "the SDP offer cannot be used", "leg", u.from, "err", err)
		}
	}
	if !sipbody.IsSDP(ev.res.Headers, ev.res.Body) {
		return nil
	}
	body, err := ex.media.carrySDP(u.lateOffer, ev.leg, ev.res.Body, ev.res.Source.Addr.Addr(), ex.legs[ev.leg].source)
	if err != nil {
		ex.note(slog.LevelWarn, "the SDP answer cannot be used", "leg", ev.leg, "err", err)
		return nil
	}
	return body
}

// refuse passes on the rejection of a re-INVITE or UPDATE. Only a 408 or 481 ends the call (RFC 3261 section 14.1).
func (ex *offerExchange) refuse(now time.Time, ev reply) {
	u := ex.pending
	ex.pending = nil
	ex.legs[ev.leg].sent = u.before
	ex.media.closeRefused()
	status := ev.status()
	if status == 401 || status == 407 || status < 400 {
		status = 488 // challenges, redirects and unusable answers concern only us and the other leg
	}
	ex.do(respond{u.peer.tx, ex.carry.Response(u.peer.req.Response(status, ""), ev.res)})
	if status == 481 || status == 408 {
		ex.teardown.gone(now, ev.leg)
	}
}

// abort rejects any unanswered re-INVITE or UPDATE with 487, because the call is ending.
func (ex *offerExchange) abort() {
	ex.journal.release()
	if u := ex.pending; u != nil && !u.answered {
		ex.do(respond{u.peer.tx, u.peer.req.Response(487, "")})
		if !u.waits {
			ex.asks = max(ex.asks-1, 0)
		}
	}
	ex.pending = nil
}
