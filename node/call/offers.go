package call

import (
	"log/slog"
	"time"

	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/codecs"
	"tandem/node/call/leg"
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
	from      media.Side
	peer      peer
	lateOffer bool // the SDP offer is in the other leg's 2xx, and the answer is in the ACK
	stage     updateStage
	sent      *sip.Request  // the request to the other leg
	tx        *sip.ClientTx // transaction towards the other leg, set by the shard
}

// updateStage says what a forwarded update is waiting for.
type updateStage uint8

const (
	queued         updateStage = iota // the other leg must first get its ACK, or finish a session refresh
	forwarded                         // the other party has not responded yet
	awaitingAnswer                    // the 2xx with a late offer was forwarded, and the ACK will carry the answer
	committing                        // the confirmations to both sides wait for the commit
)

// peer holds a request from one leg whose response must wait until the other leg has responded.
type peer struct {
	tx  *sip.ServerTx
	req *sip.Request
}

// receive handles a re-INVITE or UPDATE. It is answered locally if it changes nothing, and otherwise forwarded.
func (ex *offerExchange) receive(now time.Time, ev request) {
	l, other := &ex.legs[ev.leg], &ex.legs[ev.leg.Other()]
	hasSDP := sipbody.IsSDP(ev.req.Headers, ev.req.Body)
	l.ReadAllow(ev.req.Headers)
	switch {
	case hasSDP && ev.req.Source.Transport == sip.H323 && ex.pending == nil && ex.repoint(l, ev.req.Body):
		l.answerRefresh(now, ev, l.Sent())
	case ex.phase == ending || ex.phase == over:
		ex.deny(ev, 481)
	case l.timer().TooSmall(ev.req.Headers):
		ex.deny(ev, 422, sip.Header{Name: "Min-SE", Value: leg.Seconds(ex.params().MinSE)})
	case !hasSDP && len(ev.req.Body) > 0:
		ex.deny(ev, 415, sipbody.Readable()...)
	case ev.req.Method == sip.UPDATE && !hasSDP:
		ex.legs[ev.leg].answerRefresh(now, ev, nil) // affects only this leg: Contact or session timer
	case ex.phase == hunting && ev.req.Method == sip.INVITE:
		ex.glare(ev, 500) // RFC 3261 section 14.2: the initial INVITE has not been answered yet
	case ex.pending != nil && ex.pending.from == ev.leg:
		ex.glare(ev, 500) // RFC 3261 section 14.2: an earlier offer is still pending
	case ex.pending != nil || ex.takeover.displaced != nil && len(ex.takeover.displaced.media) > 0 || l.Offering() || other.Offering():
		ex.glare(ev, 491)
	case ex.phase == hunting:
		ex.earlyUpdate(now, ev)
	case ex.phase != talking || !l.Acked() || other.Ended() && !other.vacant():
		ex.glare(ev, 491)
	case hasSDP && l.Unchanged(ev.req.Body) && !ex.carry.Locates(ev.req):
		ex.legs[ev.leg].answerRefresh(now, ev, l.Sent())
	case other.vacant():
		l.negotiateHere(now, ev)
	case !other.Acked() || other.Busy(): // RFC 3261 section 14.1
		ex.pending = &update{from: ev.leg, peer: peer{tx: ev.tx, req: ev.req}, stage: queued}
	default:
		ex.pass(now, ev, hasSDP)
	}
}

// repoint applies an offer that changes only the RTP address of a relayed leg, and returns false for any other offer.
// An H.323 caller with slow start reveals its address in this way, even during early media or an announcement.
func (ex *offerExchange) repoint(l *party, offer []byte) bool {
	mp := &ex.media
	remote, ok := codecs.Moved(mp.remote[l.side], l.events, offer, l.Sent())
	if ok = ok && mp.relayed && mp.session != nil && mp.session.SetRemote(l.side, remote) == nil; ok {
		mp.remote[l.side], mp.rtp[l.side], ex.journal.mediaDirty = remote, remote.RTP, true
	}
	return ok
}

// resume continues the re-INVITE or UPDATE that was queued.
func (ex *offerExchange) resume(now time.Time) {
	if u := ex.pending; u != nil && u.stage == queued {
		ex.pending = nil
		ex.receive(now, request{leg: u.from, req: u.peer.req, tx: u.peer.tx})
	}
}

// earlyUpdate handles an UPDATE with SDP before the call is answered (RFC 3311 section 5.1). It is forwarded only if
// the other side has completed its offer/answer exchange too.
func (ex *offerExchange) earlyUpdate(now time.Time, ev request) {
	f := ex.hunt.earlyFork(ex.legs[media.B].Key().RemoteTag)
	callerSettled := ex.setup.progress.on && ex.setup.progress.seq > 0 && ex.setup.progress.out == nil
	switch {
	case f == nil || !f.agreed || ev.leg == media.B && ev.req.FromTag != f.dialog.RemoteTag:
		ex.glare(ev, 491)
	case ex.legs[ev.leg].Unchanged(ev.req.Body):
		ex.legs[ev.leg].answerRefresh(now, ev, ex.legs[ev.leg].Sent())
	case !callerSettled || !ex.legs[ev.leg.Other()].AllowsUpdate():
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
	u := &update{from: ev.leg, peer: peer{tx: ev.tx, req: ev.req}, lateOffer: !hasSDP, stage: forwarded}
	var body []byte
	if hasSDP {
		_, err := ex.media.checkOffer(ev.leg, ev.req.Body)
		if err == nil {
			ex.media.addSecondary(ev.leg, ev.req.Body)
			body, err = ex.media.reoffer(side, ev.req.Body)
		}
		if err != nil {
			ex.media.closeRefused()
			ex.deny(ev, sipbody.Status(err))
			return
		}
	}
	req, err := other.Begin(leg.Forward, ev.req.Method, body, other.timer())
	if err != nil {
		ex.glare(ev, 491)
		return
	}
	other.syncFork()
	ex.carry.Request(req, ev.req)
	if ev.req.Method == sip.INVITE && ev.req.Source.Transport != sip.UDP {
		// Over UDP, the SIP endpoint sends 100 Trying later. Until then the peer keeps retransmitting the re-INVITE, so
		// the request is not lost if this node fails.
		ex.do(respond{ev.tx, ev.req.Response(100, "")})
	}
	if ev.req.Source.Transport == sip.H323 { // the device has changed its channels already, and will not repeat that
		ex.journal.save(now)
	}
	ex.pending, u.sent = u, req
	ex.sendRequest(ask{leg: side, to: forExchange, req: req, update: u, patience: other.patience()})
}

// withdraw forwards the CANCEL of a re-INVITE to the other leg. That leg's response decides the outcome, because it may
// have accepted already (RFC 3261 section 9.1).
func (ex *offerExchange) withdraw(ev withdrawn) {
	u := ex.pending
	switch {
	case u == nil || u.from != ev.leg || u.stage > forwarded || u.peer.req.CSeq != ev.cancel.CSeq:
	case u.stage == queued:
		ex.pending = nil
		ex.do(respond{u.peer.tx, u.peer.req.Response(487, "")})
	default:
		ex.do(withdraw{update: u, headers: ev.cancel.Headers})
	}
}

// awaits reports whether a reply belongs to the update that is being forwarded.
func (ex *offerExchange) awaits(ev reply) bool { return ex.pending != nil && ex.pending.sent == ev.req }

// reply handles the other leg's response to a forwarded update, and sends the response's ACK when it is due.
func (ex *offerExchange) reply(now time.Time, ev reply, o leg.Outcome, ack []action) {
	u := ex.pending
	switch {
	case u.stage != forwarded: // a retransmission
		return
	case o.Result == leg.Retry:
		u.stage = queued
		ex.resume(now)
		return
	case o.Result != leg.Agreed:
		ex.actions = append(ex.actions, ack...)
		ex.refuse(now, ev)
		return
	}
	res := ex.carry.Response(u.peer.req.Response(ev.res.Status, ""), ev.res)
	res.Headers.Add("Contact", "<"+ex.legs[u.from].Dialog().Contact+">")
	res.Headers.Add("Allow", sip.Allow)
	ex.legs[u.from].accept2xx(now, u.peer.req, res)
	if body := ex.agreed(u, ev); body != nil {
		res.SetBody(sipbody.SDP, body)
	}
	if u.lateOffer && ev.req.Method == sip.INVITE {
		u.stage = awaitingAnswer
		ex.do(respond{u.peer.tx, res}) // our ACK waits for the SDP answer in the requester's ACK
		return
	}
	u.stage = committing
	ex.media.closeRefused()
	ex.journal.afterCommit(now, append([]action{respond{u.peer.tx, res}}, ack...)...)
	ex.steering.follow(now) // starts or stops music on hold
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
	if u := ex.pending; u != nil && u.stage <= forwarded {
		ex.do(respond{u.peer.tx, u.peer.req.Response(487, "")})
	}
	ex.pending = nil
}
