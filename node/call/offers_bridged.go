package call

import (
	"time"

	"tandem/fsm/core"
	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
	"tandem/node/call/codecs"
	"tandem/node/call/internal/negotiate"
	"tandem/node/call/internal/saved"
	"tandem/sip"
)

// A menu, a card, a callback or a transfer connects two parties that are in different calls, because each is charged on
// its own. The vacant side of each call stands for the other call. An offer that concerns both parties enters the other
// call through that side, and is forwarded there like an offer from a party of the same call.

// bridgedWait is how long a call waits for the response of the bridged call. It exceeds the lifetime of a transaction.
const bridgedWait = lingerTime

// Events that bridged calls send to each other.
type (
	bridgedOffer struct {
		from core.CallID
		req  *sip.Request // must not be modified
	}
	bridgedAnswer struct {
		req    *sip.Request // from bridgedOffer
		status int
		body   []byte
	}
	bridgedCancel struct{ req *sip.Request } // from bridgedOffer
	faxHeard      struct{}
)

// tell is the action that sends an event to another call of this node.
type tell struct {
	to core.CallID
	ev event
}

func (ex *offerExchange) advance(now time.Time) {
	if ex.saveAt.passed(now) {
		ex.saveReinvites(now)
	}
	if u := ex.pending; ex.answerBy.passed(now) && u != nil && u.stage == forwarded && ex.legs[u.from.Other()].vacant() {
		ex.refuse(now, 500, nil)
	}
}

// bridgedCall returns the ID of the call that is bridged to this call, or the zero value.
func (st *steering) bridgedCall() core.CallID {
	if st.vacancy == 0 {
		return core.CallID{}
	}
	rec, _ := st.kit.cfg.Records.Call(st.id)
	return rec.Controlled().Peer
}

// tellBridged sends an event to the bridged call, if there is one.
func (st *steering) tellBridged(ev event) {
	if peer := st.bridgedCall(); peer != (core.CallID{}) {
		st.do(tell{peer, ev})
	}
}

// bridgeEarly lets the party that waits in the bridged call hear the callee's early media.
func (st *steering) bridgeEarly() {
	if session := st.media.Session(); session != nil && st.legs[media.B].remote().RTP.IsValid() {
		session.Vacate(media.A)
		session.Bridge(idText(st.bridgedCall()))
	}
}

// receiveBridged handles an update from a party whose call has no other party. The bridged party is asked only about a
// fax, and about a codec that neither party uses yet.
func (ex *offerExchange) receiveBridged(now time.Time, u *update) {
	l := &ex.legs[u.from]
	if u.lateOffer {
		offer, err := l.offer(negotiate.Requested)
		ex.conclude(now, u, offer, err)
		return
	}
	p := l.partner()
	audio, err := ex.media.Check(ex.media.terms(), u.from, u.peer.req.Body)
	if err != nil || p.Profile == nil || !ex.media.canDecode() {
		ex.answerLocally(now, u, p)
		return
	}
	keepsCodec := p.Codec == codec.None || audio.Known.Len() == 0 || audio.Known.Has(p.Codec) || audio.Known.Has(ex.media.Session().Format(u.from).Codec)
	if keepsCodec && !audio.Fax() && !p.Fax {
		ex.answerLocally(now, u, p)
		return
	}
	req := *u.peer.req // the other call gets only what this party's gateway allows
	if req.Body, err = codecs.Restrict(req.Body, l.profile()); err != nil {
		ex.conclude(now, u, nil, err)
		return
	}
	ex.keepWaiting(now, u)
	ex.pending, u.stage, u.sent = u, forwarded, &req
	ex.answerBy.set(now.Add(bridgedWait))
	ex.steering.tellBridged(bridgedOffer{from: ex.id, req: &req})
}

// offered forwards an offer of the bridged party to the party of this call.
func (ex *offerExchange) offered(now time.Time, ev bridgedOffer) {
	l := &ex.legs[partyWithout(ex.steering.vacancy)]
	u := &update{from: l.side.Other(), peer: peer{req: ev.req}, bridged: ev.from}
	switch {
	case ex.phase != talking:
		ex.do(u.reject(488))
	case ex.steering.bridgedCall() != ev.from || !l.mayOffer() || ex.takeover.displaced != nil:
		ex.do(u.reject(491))
	default:
		ex.pass(now, u)
	}
}

// canceled forwards the bridged party's CANCEL of its offer.
func (ex *offerExchange) canceled(ev bridgedCancel) {
	if u := ex.pending; u != nil && u.peer.req == ev.req && u.stage == forwarded {
		ex.do(withdraw{update: u})
	}
}

// answered completes an update when the bridged party has responded.
func (ex *offerExchange) answered(now time.Time, ev bridgedAnswer) {
	u := ex.pending
	if u == nil || u.sent != ev.req || ex.phase != talking {
		return
	}
	ex.answerBy.stop()
	theirs, err := sdp.MainStream(ev.body)
	if ev.status >= 300 || err != nil {
		if ev.status == 408 || ev.status == 481 { // these would end the dialog, but a menu outlives the call that it dials
			ev.status = 488
		}
		ex.refuse(now, ev.status, nil)
		return
	}
	ex.pending = nil
	if !theirs.Fax() {
		ex.answerLocally(now, u, saved.Partner{Profile: ex.legs[u.from].partner().Profile, Codec: theirs.Known[0].Codec})
		return
	}
	answer, err := ex.media.Answer(ex.media.terms(), ex.sdpOf(u), negotiate.Basis{FaxAnswer: ev.body})
	ex.conclude(now, u, answer, err)
}
