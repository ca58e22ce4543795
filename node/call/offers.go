package call

import (
	"log/slog"
	"time"

	"tandem/fsm/core"
	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
	"tandem/node/call/internal/negotiate"
	"tandem/node/call/internal/saved"
	"tandem/node/call/leg"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// offerExchange passes a re-INVITE or UPDATE from one party to the other, in the same call or in a bridged call.
type offerExchange struct {
	*Call
	pending   *update // the update being forwarded, or nil
	inherited [2]bool // by side: the saved re-INVITE was received by a former owner

	saveAt   deadline // when the re-INVITEs in the call's record are updated
	answerBy deadline // timeout for the response of a bridged call
}

// update is a re-INVITE or UPDATE with SDP that is being forwarded from one leg to the other. A call has at most one at
// a time (RFC 3261 section 14.1, RFC 3311 section 5.2).
type update struct {
	from      media.Side // a vacant side stands for the bridged call
	peer      peer
	bridged   core.CallID // the call that has passed the request to us, if any
	lateOffer bool        // the SDP offer is in the other leg's 2xx, and the answer is in the ACK
	refused   bool        // the other party has rejected the offer's codecs, and is now offered codecs to transcode to
	stage     updateStage
	sent      *sip.Request  // the request to the other leg
	tx        *sip.ClientTx // transaction towards the other leg, set by the shard
}

// respond returns the action that delivers the final response to the requester.
func (u *update) respond(res *sip.Response) action {
	if u.bridged != (core.CallID{}) {
		return tell{u.bridged, bridgedAnswer{req: u.peer.req, status: res.Status, body: res.Body}}
	}
	return respond{u.peer.tx, res}
}

// reject returns the action that rejects the update.
func (u *update) reject(status int) action { return u.respond(u.peer.req.Response(status, "")) }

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
	u := &update{from: ev.leg, peer: peer{tx: ev.tx, req: ev.req}, lateOffer: !hasSDP}
	h323 := hasSDP && ev.req.Source.Transport == sip.H323 && ex.pending == nil
	l.ReadAllow(ev.req.Headers)
	switch {
	case h323 && ex.changeAddress(l, ev.req.Body):
		l.answerRefresh(now, ev, l.Sent())
	case h323 && l.side == media.A && ex.media.relayed && (ex.phase == hunting || ex.announcer.refusal != nil):
		ex.answerLocally(now, u, l.partner()) // a caller with slow start reveals its codec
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
	case ex.pending == nil && ex.takeover.followsCaller(now, l):
		ex.pending = u
	case ex.pending != nil || ex.takeover.displaced != nil && len(ex.takeover.displaced.media) > 0 || l.Offering() || other.Offering():
		ex.glare(ev, 491)
	case ex.phase == hunting:
		ex.earlyUpdate(now, ev, u)
	case ex.phase != talking || !l.Acked() || other.Ended() && !other.vacant():
		ex.glare(ev, 491)
	case hasSDP && l.Unchanged(ev.req.Body) && !ex.carry.Locates(ev.req):
		ex.legs[ev.leg].answerRefresh(now, ev, l.Sent())
	case other.vacant():
		ex.receiveBridged(now, u)
	case !other.Acked() || other.Busy(): // RFC 3261 section 14.1
		ex.pending = u
	default:
		ex.pass(now, u)
	}
}

// changeAddress applies an offer that changes only the RTP address of a relayed leg, and returns false for any other offer.
// An H.323 caller with slow start reveals its address in this way, even during early media or an announcement.
func (ex *offerExchange) changeAddress(l *party, offer []byte) bool {
	ok := ex.media.Apply(ex.media.terms(), negotiate.SDP{From: l.side, Body: offer}, negotiate.AsNewAddress) == nil
	ex.journal.mediaDirty = ex.journal.mediaDirty || ok
	return ok
}

// sdpOf returns the SDP of an update's request.
func (ex *offerExchange) sdpOf(u *update) negotiate.SDP {
	return ex.legs[u.from].sdp(u.peer.req.Body, u.peer.req.Source)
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
func (ex *offerExchange) earlyUpdate(now time.Time, ev request, u *update) {
	f := ex.hunt.earlyFork(ex.legs[media.B].Key().RemoteTag)
	callerSettled := ex.setup.progress.on && ex.setup.progress.seq > 0 && ex.setup.progress.out == nil
	switch {
	case f == nil || !f.agreed || ev.leg == media.B && ev.req.FromTag != f.dialog.RemoteTag:
		ex.glare(ev, 491)
	case ex.legs[ev.leg].Unchanged(ev.req.Body):
		ex.legs[ev.leg].answerRefresh(now, ev, ex.legs[ev.leg].Sent())
	case callerSettled && ex.legs[ev.leg.Other()].AllowsUpdate():
		ex.pass(now, u)
	case ev.leg == media.A || ex.setup.offer == nil:
		ex.deny(ev, 488) // the session stays as it is
	default: // we cannot send an offer to the caller while its INVITE is unanswered
		ex.answerLocally(now, u, ex.legs[ev.leg].partner())
	}
}

// answerLocally answers an offer without the other party, whose session stays as it is.
func (ex *offerExchange) answerLocally(now time.Time, u *update, p saved.Partner) {
	body, err := ex.media.Answer(ex.media.terms(), ex.sdpOf(u), negotiate.Basis{Partner: p})
	ex.conclude(now, u, body, err)
}

// conclude accepts an update with the switch's own SDP, or rejects it if building that SDP has failed.
func (ex *offerExchange) conclude(now time.Time, u *update, body []byte, err error) {
	if err != nil {
		ex.count(Denied)
		ex.do(u.reject(sipbody.Status(err)))
		return
	}
	ok := u.respond(ex.legs[u.from].accept(now, u.peer.req, body))
	if ex.phase != talking {
		ex.do(ok)
		return
	}
	ex.pending, u.stage = u, committing
	ex.journal.afterCommit(now, ok)
	ex.steering.follow(now)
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
func (ex *offerExchange) pass(now time.Time, u *update) {
	other, asked := &ex.legs[u.from.Other()], u.peer.req
	body, err := ex.offerOf(u)
	if err != nil {
		ex.media.closeRefused()
		ex.conclude(now, u, nil, err)
		return
	}
	req, err := other.Begin(leg.Forward, asked.Method, body, other.timer())
	if err != nil {
		ex.count(Glares)
		ex.do(u.reject(491))
		return
	}
	other.syncFork()
	if !ex.legs[u.from].vacant() {
		ex.carry.Request(req, asked)
		ex.keepWaiting(now, u)
	}
	ex.pending, u.stage, u.sent = u, forwarded, req
	ex.sendRequest(ask{leg: other.side, to: forExchange, req: req, update: u, timeout: other.responseTimeout()})
}

// offerOf returns the SDP with which an update is forwarded, or nil if the update asks for an offer.
func (ex *offerExchange) offerOf(u *update) (offer []byte, err error) {
	to := u.from.Other()
	switch offer = u.peer.req.Body; {
	case u.lateOffer:
		return nil, nil
	case ex.legs[u.from].vacant(): // the two parties have different sessions, and share only the main stream
		offer, err = sdp.WithMainStream(sdp.Resume(ex.legs[to].Sent(), ex.listener.ip), offer)
	default:
		if _, err = ex.media.Check(ex.media.terms(), u.from, offer); err == nil {
			ex.media.addSecondary(u.from, offer)
		}
	}
	if err != nil {
		return nil, err
	}
	return ex.media.Forward(ex.media.terms(), negotiate.SDP{From: u.from, Body: offer, Refused: u.refused}, negotiate.AsProposal)
}

// keepWaiting prepares the requester's leg for the time in which the other party considers an update.
func (ex *offerExchange) keepWaiting(now time.Time, u *update) {
	if u.peer.req.Source.Transport == sip.H323 { // the device has changed its channels already, and will not repeat that
		ex.journal.save(now)
	}
}

// withdraw forwards the CANCEL of a re-INVITE to the other leg. That leg's response decides the outcome, because it may
// have accepted already (RFC 3261 section 9.1).
func (ex *offerExchange) withdraw(ev withdrawn) {
	u := ex.pending
	switch {
	case u == nil || u.from != ev.leg || u.stage > forwarded || u.peer.req.CSeq != ev.cancel.CSeq:
	case u.stage == queued:
		ex.pending = nil
		ex.do(u.reject(487))
	case ex.legs[u.from.Other()].vacant():
		ex.steering.tellBridged(bridgedCancel{u.sent})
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
		ex.pending = nil
		ex.pass(now, u)
		return
	case o.Result != leg.Agreed:
		ex.actions = append(ex.actions, ack...)
		ex.refuse(now, ev.status(), ev.res)
		if o.Result == leg.PeerGone {
			ex.teardown.gone(now, ev.leg)
		}
		return
	case ex.legs[u.from].vacant():
		ex.legs[ev.leg].takeAnswer(ev.res)
		u.stage = committing
		ex.journal.afterCommit(now, append(ack, u.respond(ev.res))...)
		return
	}
	body := ex.agreed(u, ev)
	if l := &ex.legs[ev.leg]; body == nil && u.lateOffer { // a 2xx cannot be rejected (RFC 3261 section 13.2.2.4)
		ex.do(send{leg.Decline(l.AckTo(ev.res), ev.res.Body)})
		ex.refuse(now, 488, nil)
		l.revert(now)
		return
	}
	res := ex.carry.Response(u.peer.req.Response(ev.res.Status, ""), ev.res)
	res.Headers.Add("Contact", "<"+ex.legs[u.from].Dialog().Contact+">")
	res.Headers.Add("Allow", sip.Allow)
	ex.legs[u.from].accept2xx(now, u.peer.req, res)
	if body != nil {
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
		if err := ex.media.Apply(ex.media.terms(), ex.sdpOf(u), negotiate.AsOffer); err != nil {
			ex.note(slog.LevelWarn, "the SDP offer cannot be used", "leg", u.from, "err", err)
		}
	}
	if !sipbody.IsSDP(ev.res.Headers, ev.res.Body) {
		return nil
	}
	body, err := ex.media.carrySDP(u.lateOffer, ex.legs[ev.leg].sdp(ev.res.Body, ev.res.Source))
	if err != nil {
		ex.note(slog.LevelWarn, "the SDP answer cannot be used", "leg", ev.leg, "err", err)
		return nil
	}
	return body
}

// refuse handles the rejection of the forwarded update. If the other party only lacks the new codec, the call is
// transcoded. Otherwise the rejection is passed on, and both sessions stay as they were (RFC 3261 section 14.1).
func (ex *offerExchange) refuse(now time.Time, status int, res *sip.Response) {
	u := ex.pending
	ex.pending = nil
	ex.media.closeRefused()
	if status == 401 || status == 407 || status < 400 {
		status = 488 // challenges, redirects and unusable answers concern only us and the other leg
	}
	if !refusesMedia(status) || !ex.transcodeInstead(now, u) {
		ex.do(u.respond(ex.carry.Response(u.peer.req.Response(status, ""), res)))
	}
}

// transcodeInstead continues an update whose codecs the other party has rejected. It returns false if transcoding
// would not help.
func (ex *offerExchange) transcodeInstead(now time.Time, u *update) bool {
	l := &ex.legs[u.from]
	audio, _ := sdp.MainStream(u.peer.req.Body) // a request without an offer has no formats
	if u.refused || !ex.media.canDecode() || audio.Known.Len() == 0 {
		return false
	}
	u.refused = true
	before := l.remote()
	sameHold := audio.Direction == before.Direction && audio.RTP.Addr().IsUnspecified() == before.RTP.Addr().IsUnspecified()
	switch p := l.partner(); {
	case p.Codec == codec.None || audio.Known.Has(p.Codec) || audio.Known.Has(ex.media.Session().Format(u.from).Codec):
		return false
	case l.other().vacant(), !l.vacant() && sameHold && !p.Fax && ex.media.Status().Secondary == 0:
		ex.answerLocally(now, u, p)
	case l.vacant() && !p.Fax: // the bridged call answers locally
		return false
	default: // the other party must learn of the rest of the change
		ex.pass(now, u)
	}
	return true
}

// abort rejects any unanswered re-INVITE or UPDATE with 487, because the call is ending.
func (ex *offerExchange) abort() {
	ex.journal.release()
	if u := ex.pending; u != nil && u.stage <= forwarded {
		ex.do(u.reject(487))
	}
	ex.pending = nil
}
