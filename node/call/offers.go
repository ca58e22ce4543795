package call

import (
	"hash/fnv"
	"log/slog"
	"time"

	"tandem/media"
	"tandem/sip"
)

// offerExchange passes a re-INVITE or UPDATE from one leg to the other.
type offerExchange struct {
	*Call
	pending *update // nil: none
}

// update is a re-INVITE or UPDATE with SDP on its way from one leg to the other.
// One at a time (RFC 3261 section 14.1, RFC 3311 section 5.2).
type update struct {
	from       media.Side
	peer       peer
	lateOffer  bool          // the other leg's 2xx has the offer, the ACK the answer
	answered   bool          // passed on; a late offer waits for its ACK
	committing bool          // both sides are about to hear that it is agreed
	waits      bool          // for the caller's first ACK, before it goes on
	before     []byte        // SDP last sent to the other leg, if this one is refused
	tx         *sip.ClientTx // of the request to the other leg, set by the shard
}

// peer is a received request whose answer has to wait for the other leg's.
type peer struct {
	tx  *sip.ServerTx
	req *sip.Request
}

// receive takes a re-INVITE or UPDATE. What changes nothing is answered here,
// everything else end to end.
func (ex *offerExchange) receive(now time.Time, ev request) {
	l, other := &ex.legs[ev.leg], &ex.legs[ev.leg.Other()]
	hasSDP := isSDP(ev.req.Headers, ev.req.Body)
	if ev.req.Headers.Get("Allow") != "" {
		l.update = ev.req.Headers.HasTag("Allow", "UPDATE")
	}
	switch {
	case ex.phase == ending || ex.phase == over:
		ex.deny(ev, 481)
	case ex.kit.tooSmall(ev.req.Headers, ex.legs[ev.leg].profile()):
		ex.deny(ev, 422, sip.Header{Name: "Min-SE", Value: seconds(ex.params().MinSE)})
	case !hasSDP && len(ev.req.Body) > 0:
		ex.deny(ev, 415, readable()...)
	case ev.req.Method == sip.UPDATE && !hasSDP:
		ex.legs[ev.leg].answerRefresh(now, ev, nil) // a new Contact or a session timer, of this leg alone
	case ex.phase == hunting && ev.req.Method == sip.INVITE:
		ex.glare(ev, 500) // RFC 3261 section 14.2: the first INVITE has no answer yet
	case ex.pending != nil && ex.pending.from == ev.leg:
		ex.glare(ev, 500) // RFC 3261 section 14.2: one offer after the other
	case ex.pending != nil || l.offering() || other.offering():
		ex.glare(ev, 491)
	case ex.phase == hunting:
		ex.earlyUpdate(now, ev)
	case ex.phase != talking || !l.acked || other.closed && !other.vacant():
		ex.glare(ev, 491)
	case hasSDP && l.unchanged(ev.req.Body):
		ex.legs[ev.leg].answerRefresh(now, ev, l.sent)
	case other.vacant():
		l.negotiateHere(now, ev)
	case !other.acked: // RFC 3261 section 14.1: the caller's first INVITE is not over
		ex.pending = &update{from: ev.leg, peer: peer{tx: ev.tx, req: ev.req}, waits: true}
	default:
		ex.pass(ev, hasSDP)
	}
}

// ackCame takes up the update that has waited for the caller's first ACK.
func (ex *offerExchange) ackCame(now time.Time) {
	if u := ex.pending; u != nil && u.waits {
		ex.pending = nil
		ex.receive(now, request{leg: u.from, req: u.peer.req, tx: u.peer.tx})
	}
}

// earlyUpdate takes an UPDATE with SDP before the call is answered (RFC 3311
// section 5.1). It goes on where the other side has an agreed session as well.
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
		ex.pass(ev, true)
	}
}

// acceptHere answers an offer of the callee's side for a caller who cannot be asked before its
// INVITE is answered. The answer is made from the caller's own offer. The relay follows the
// callee to its new address, so nothing changes for the caller.
func (ex *offerExchange) acceptHere(now time.Time, ev request) {
	if ev.leg == media.A || !ex.media.relayed || ex.setup.offer == nil {
		ex.deny(ev, 488) // the session stays as it is
		return
	}
	l := &ex.legs[media.B]
	body, err := media.Accept(ev.req.Body, ex.setup.offer)
	if err == nil {
		err = ex.media.point(media.B, ev.req.Body, ev.req.Source.Addr.Addr(), l.source)
	}
	if err == nil {
		body, err = ex.media.rewrite(media.B, body)
	}
	if err != nil {
		ex.deny(ev, sdpStatus(err))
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

// sumOf is the hash of an SDP, the same on every node.
func sumOf(body []byte) uint64 {
	h := fnv.New64a()
	h.Write(body)
	return max(h.Sum64(), 1)
}

// pass sends the update on to the other leg. The relay is pointed anew only
// when the other side has agreed.
func (ex *offerExchange) pass(ev request, hasSDP bool) {
	side := ev.leg.Other()
	other := &ex.legs[side]
	u := &update{from: ev.leg, peer: peer{tx: ev.tx, req: ev.req}, lateOffer: !hasSDP, before: other.sent}
	method := ev.req.Method
	if method == sip.UPDATE && !other.update {
		method = sip.INVITE
	}
	req := other.requestTo(method)
	req.Headers = append(req.Headers, sip.PassedHeaders(ev.req.Headers)...)
	if hasSDP {
		if _, err := ex.media.checkOffer(ev.leg, ev.req.Body); err != nil {
			ex.deny(ev, sdpStatus(err))
			return
		}
		ex.media.addSecondary(ev.leg, ev.req.Body)
		body, err := ex.media.reoffer(side, ev.req.Body)
		if err != nil {
			ex.media.closeRefused()
			ex.deny(ev, sdpStatus(err))
			return
		}
		req.SetBody(sdpType, body)
	}
	if ev.req.Method == sip.INVITE && ev.req.Source.Transport != sip.UDP {
		// Over UDP the endpoint sends the 100 much later, and until then the peer retransmits, to a
		// survivor as well.
		ex.do(respond{ev.tx, ev.req.Response(100, "")})
	}
	if ex.phase == talking {
		other.askSession(req)
	}
	ex.pending = u
	ex.sendRequest(ask{leg: side, to: forUpdate, req: req, update: u})
}

// withdraw takes the CANCEL of a re-INVITE. It is passed on to the other leg, whose answer
// counts: it may have agreed already (RFC 3261 section 9.1).
func (ex *offerExchange) withdraw(ev withdrawn) {
	u := ex.pending
	switch {
	case u == nil || u.from != ev.leg || u.answered || u.peer.req.CSeq != ev.cancel.CSeq:
	case u.waits:
		ex.pending = nil
		ex.do(respond{u.peer.tx, u.peer.req.Response(487, "")})
	default:
		ex.do(withdraw{update: u, headers: sip.PassedHeaders(ev.cancel.Headers)})
	}
}

// reply takes the other leg's answer to an update.
func (ex *offerExchange) reply(now time.Time, ev reply) {
	l := &ex.legs[ev.leg]
	u := ex.pending
	if u == nil || u.from == ev.leg || u.answered {
		if ev.res != nil && ev.res.Status < 300 && ev.req.Method == sip.INVITE && !l.closed && (u == nil || !u.lateOffer && !u.committing) {
			ex.do(send{l.ackTo(ev.res)}) // repeated: our ACK was lost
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
	res := u.peer.req.Response(ev.res.Status, "")
	res.Headers.Add("Contact", "<"+ex.legs[u.from].dialog.Contact+">")
	res.Headers.Add("Allow", sip.Allow)
	ex.legs[u.from].accept2xx(now, u.peer.req, res)
	if body := ex.agreed(u, ev); body != nil {
		res.SetBody(sdpType, body)
	}
	ex.legs[u.from].changed, l.changed = true, true
	u.answered = true
	if u.lateOffer && ev.req.Method == sip.INVITE {
		ex.do(respond{u.peer.tx, res}) // our ACK waits for the answer in theirs
		return
	}
	u.committing = true
	ex.media.closeRefused()
	about := []action{respond{u.peer.tx, res}}
	if ev.req.Method == sip.INVITE {
		about = append(about, send{l.ackTo(ev.res)})
	}
	ex.journal.afterCommit(now, about...)
}

// answers reports that a 2xx has an answer to an offer that leaves something to talk by.
func answers(offer []byte, res *sip.Response) bool {
	body, err := media.Match(offer, res.Body)
	if err == nil {
		_, _, err = parseAudio(body)
	}
	return err == nil
}

// agreed points the relay at what both sides have agreed on and returns the SDP
// for the side that asked.
func (ex *offerExchange) agreed(u *update, ev reply) []byte {
	if !u.lateOffer {
		rule := ex.legs[u.from].source
		if err := ex.media.pointOffer(u.from, u.peer.req.Body, u.peer.req.Source.Addr.Addr(), rule); err != nil {
			ex.note(slog.LevelWarn, "offer is unusable", "leg", u.from, "err", err)
		}
	}
	if !isSDP(ev.res.Headers, ev.res.Body) {
		return nil
	}
	body, err := ex.media.carrySDP(u.lateOffer, ev.leg, ev.res.Body, ev.res.Source.Addr.Addr(), ex.legs[ev.leg].source)
	if err != nil {
		ex.note(slog.LevelWarn, "answer is unusable", "leg", ev.leg, "err", err)
		return nil
	}
	return body
}

// refuse passes a refusal on. The session stays as it was, unless the other
// leg is gone (RFC 3261 section 14.1).
func (ex *offerExchange) refuse(now time.Time, ev reply) {
	u := ex.pending
	ex.pending = nil
	ex.legs[ev.leg].sent = u.before
	ex.media.closeRefused()
	status := ev.status()
	if status == 401 || status == 407 || status < 400 {
		status = 488 // credentials, redirections and useless answers are between us and the other leg
	}
	ex.do(respond{u.peer.tx, u.peer.req.Response(status, "")})
	if status == 481 || status == 408 {
		ex.teardown.gone(now, ev.leg)
	}
}

// abort ends a pending update because the call ends.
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
