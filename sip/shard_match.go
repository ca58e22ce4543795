package sip

import "time"

// request passes a request to its server transaction, creating the transaction if necessary.
func (s *shard) request(req *Request, now time.Time) {
	if req.Method == ACK {
		s.ack(req, now)
		return
	}
	if req.Method == CANCEL {
		defer s.e.cancels.Delete(callerKey(req, req.Source))
	}
	key := serverKey(req, req.Method)
	if s.retransmitted(req, key, now) {
		return
	}
	if req.Method == CANCEL { // it needs no limit, because each INVITE has at most one
		s.cancel(req, now)
		return
	}
	if s.merged(req, now) {
		s.reject(req, 482)
		return
	}
	claim, ok := s.room(req)
	if !ok {
		s.overflow(req, key, now)
		return
	}
	if req.Method == BYE {
		// Treat the BYE as an ACK. A peer that hangs up must have received our 2xx, even if its ACK was lost.
		if tx := s.answers[dialogKey(req.CallID, req.ToTag)]; tx != nil {
			tx.acked(0, now)
		}
	}
	tx := s.newServerTx(key, req)
	tx.claim = claim
	tx.start(req, now)
	s.e.cfg.Handler.Request(req, tx)
}

// retransmitted reports whether a request has been received before. If so, it repeats the response.
func (s *shard) retransmitted(req *Request, key txKey, now time.Time) bool {
	if tx := s.servers[key]; tx != nil {
		s.e.stats.RetransmitsIn.Add(1)
		tx.follow(req)
		tx.repeat()
		return true
	}
	r := s.recall(key, now)
	if req.Method == INVITE {
		r = s.recallInvite(req, key, now)
	}
	if r == nil {
		return false
	}
	if s.e.stats.RetransmitsIn.Add(1); r.raw != nil {
		s.e.stats.RetransmitsOut.Add(1)
		s.send(r.packet(), nil)
	}
	return true
}

// room reports whether a request may have a transaction. The claim is 0 unless the transaction takes a place in the reserve.
func (s *shard) room(req *Request) (claim Claim, ok bool) {
	total := maxServers
	if req.unknown {
		total /= 2
	}
	if len(s.servers) < total && s.sources[req.replyTo.Addr.Addr()] < maxSourceServers {
		return 0, true
	}
	claim, live := s.e.claim(event{req: req})
	return claim, live && s.extra.Take(claim)
}

// overflow handles a request beyond a limit. A request in a dialog is dropped instead of rejected, because its
// sender would not repeat it after a 503.
func (s *shard) overflow(req *Request, key txKey, now time.Time) {
	if !req.opens() {
		s.e.dropped(LimitTransactions, req.Source.Addr.Addr())
		return
	}
	s.e.Limited(LimitTransactions, req.Source.Addr.Addr())
	if out, ok := s.e.noRoom(req); ok {
		s.send(out, nil)
		if req.Method == INVITE && !out.dest.Transport.Stream() { // a retransmission must not start the call
			s.keep(fifoOther, repeating(key, out), now)
		}
	}
}

// reject responds to a request without a transaction.
func (s *shard) reject(req *Request, status int) {
	s.e.stats.Refused.add(status)
	if out, ok := s.e.stateless(req, status); ok {
		s.send(out, nil)
	}
}

// merged reports whether the same request has already arrived by another path, because a proxy forked it, and has not
// been rejected (RFC 3261 section 8.2.2.2). A merged INVITE would start a second call and be billed twice.
func (s *shard) merged(req *Request, now time.Time) bool {
	if !req.fresh() {
		return false
	}
	origin := originKey(req, req.Method)
	tx := s.fresh[origin]
	return tx != nil && (tx.state < serverCompleted || tx.state == serverAccepted) || s.recall(origin, now) != nil
}

// ack handles an ACK and stops the retransmission of the final response. An ACK for a 2xx is also passed to the
// handler, because RFC 3261 makes it a separate transaction. Its retransmissions are not passed on.
func (s *shard) ack(req *Request, now time.Time) {
	key := serverKey(req, INVITE)
	invite := s.servers[key]
	if invite != nil && invite.state != serverAccepted {
		invite.ackRefusal(now)
		return
	}
	dialog := dialogKey(req.CallID, req.ToTag)
	// If two ACKs come from different addresses, the first may have been forged, so the handler must see both.
	ack := ackKey(dialog, req.Source.Addr.Addr())
	if tx := s.answers[dialog]; tx != nil && tx.cseq == req.CSeq {
		tx.acked(ack, now)
	} else if r := s.recall(originKey(req, INVITE), now); r != nil && r.ack != ack {
		r.ack = ack
	} else if r != nil || invite == nil && s.recall(key, now) != nil {
		s.e.stats.RetransmitsIn.Add(1)
		return
	}
	s.e.cfg.Handler.Request(req, nil)
}

// cancel answers a CANCEL and tells the handler (RFC 3261 section 9.2).
func (s *shard) cancel(req *Request, now time.Time) {
	key, tag := serverKey(req, INVITE), ""
	invite := s.servers[key]
	if invite != nil && invite.disowns(req) {
		s.reject(req, 481) // statelessly, or the caller's own CANCEL would count as a retransmission
		return
	}
	if invite != nil {
		invite.follow(req)
		tag = invite.tag
	} else if r := s.recallInvite(req, key, now); r != nil {
		tag = r.tag
	} else {
		s.reject(req, 481) // statelessly, so that unmatched CANCELs cannot fill the transaction table
		return
	}
	tx := s.newServerTx(serverKey(req, CANCEL), req)
	tx.start(req, now)
	res := req.Response(200, tag)
	if invite != nil && invite.state < serverCompleted && !invite.canceled {
		invite.canceled = true
		invite.cancellation.Store(s.e.waitingCancel(invite.caller))
		s.e.cfg.Handler.Canceled(invite, req)
		if invite.defersCancel && req.Source.Transport == UDP {
			invite.cancel, invite.cancelOK = tx, res
			return
		}
	}
	tx.reply(res, now)
}

// response passes a response to its client transaction, or to the handler if it matches none. An INVITE transaction
// receives every 2xx, including retransmissions.
func (s *shard) response(res *Response, now time.Time) {
	key := clientKey(res.Branch, res.CallID, res.CSeqMethod)
	if tx := s.clients[key]; tx != nil {
		tx.receive(res, now)
	} else if r := s.recall(key, now); r != nil {
		s.lateResponse(r, res)
	} else {
		s.e.stats.Unmatched.Add(1)
		s.e.cfg.Handler.UnmatchedResponse(res)
	}
}
