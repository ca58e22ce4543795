package sip

import (
	"net/netip"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// tryingAfter is the delay after which an INVITE without any response gets an automatic 100 (RFC 3261 section
	// 17.2.1).
	tryingAfter = 200 * time.Millisecond
	// maxRinging is how long a sent or received INVITE may go without a final response. Call control gives up much
	// earlier.
	maxRinging = 15 * time.Minute
)

// serverState is the state of a server transaction, named as in RFC 3261.
type serverState uint8

const (
	serverTrying     serverState = iota // no response sent
	serverProceeding                    // 1xx sent
	serverCompleted                     // final response sent; an INVITE now waits for the ACK
	serverAccepted                      // 2xx to an INVITE sent, and not acknowledged yet (RFC 6026)
	serverEnded                         // a record may still absorb retransmissions
)

// ServerTx is the transaction of a received request. It follows RFC 3261 section 17.2, with the Accepted state of RFC
// 6026. It stores the encoded last response for retransmission.
type ServerTx struct {
	shard  *shard
	key    txKey
	method Method
	callID string
	origin txKey // see originKey
	caller txKey // callerKey of an initial INVITE, and otherwise 0
	cseq   uint32
	fresh  bool   // an out-of-dialog request, of which a forking proxy may send two copies
	sum    uint64 // hash of the request's datagram
	out    packet // where responses go; raw holds the last response

	cancellation atomic.Pointer[Request] // see Cancellation

	// Only the shard's goroutine uses the fields below.
	state    serverState
	invite   *Request // kept to build the automatic 100
	tag      string   // our To-tag, once sent
	canceled bool
	unknown  bool  // the request's source is not known
	claim    Claim // the transaction's place in the reserve, or 0
	timer    timer
	resend   time.Time // time of the next retransmission; zero if there is none
	end      time.Time // when the current state times out
	interval time.Duration

	defersCancel bool      // see DeferCancel
	cancel       *ServerTx // the CANCEL whose response is deferred; may be nil
	cancelOK     *Response // that response
}

// Method returns the method of the request.
func (tx *ServerTx) Method() Method { return tx.method }

// CallID returns the Call-ID of the request.
func (tx *ServerTx) CallID() string { return tx.callID }

// Cancellation returns a copy of the CANCEL for an initial INVITE as soon as the CANCEL has been read from the network, and
// otherwise nil. It returns only a CANCEL with the INVITE's source IP address, From tag and CSeq. [Handler.Canceled] may
// follow much later in an overload. Any goroutine may call Cancellation.
func (tx *ServerTx) Cancellation() *Request {
	if cancel := tx.shard.e.waitingCancel(tx.caller); cancel != nil {
		return cancel
	}
	return tx.cancellation.Load()
}

// waitingCancel returns the CANCEL that waits in a shard's queue for the INVITE with the given callerKey, or nil.
func (e *Endpoint) waitingCancel(caller txKey) *Request {
	v, _ := e.cancels.Load(caller)
	cancel, _ := v.(*Request)
	return cancel
}

// disowns reports whether [Config.StrictCancel] rejects a CANCEL that matches the transaction. Any goroutine may call it.
func (tx *ServerTx) disowns(cancel *Request) bool {
	return tx.shard.e.cfg.StrictCancel && tx.caller != 0 && tx.caller != callerKey(cancel, cancel.Source)
}

// Respond sends a response: any number of provisional responses, then one final response. Later responses are ignored.
// A 2xx to an INVITE is retransmitted until its ACK or the peer's BYE arrives; if neither does, AckTimeout is called
// (RFC 3261 section 13.3.1.4). Respond does not block. It returns ErrMessage if the response cannot be encoded, and
// ErrBusy if the endpoint is overloaded.
func (tx *ServerTx) Respond(res *Response) error {
	if err := res.check(); err != nil {
		return err
	}
	status, tag, raw := res.Status, res.ToTag, res.encode()
	return tx.shard.command(func(now time.Time) { tx.respond(status, tag, raw, now) })
}

// Once sends a final response without retransmitting it and ends the transaction, like a stateless server (RFC 3261
// section 8.2.7). A retransmitted request counts as new. If the request's source address was forged, the real owner of
// that address therefore gets only one packet.
func (tx *ServerTx) Once(res *Response) error {
	if err := res.check(); err != nil {
		return err
	}
	status, raw := res.Status, res.encode()
	return tx.shard.command(func(time.Time) {
		if tx.state < serverCompleted {
			tx.out.status, tx.out.raw = status, raw
			tx.send()
			tx.finish()
		}
	})
}

// Drop ends the transaction without any response, not even a 100. A retransmitted request counts as new. Drop does not
// block, and returns ErrBusy if the endpoint is overloaded.
func (tx *ServerTx) Drop() error {
	return tx.shard.command(func(time.Time) { tx.finish() })
}

// Confirm stops the retransmission of a 2xx as if its ACK had arrived. Use it when the peer has shown in another way
// that it received the 2xx. It does not block, and returns ErrBusy if the endpoint is overloaded.
func (tx *ServerTx) Confirm() error {
	return tx.shard.command(func(now time.Time) {
		if tx.state == serverAccepted {
			tx.acked(0, now)
		}
	})
}

// DeferCancel delays the 200 to a CANCEL over UDP until the final response to the INVITE. If this node fails before
// then, the peer retransmits the CANCEL to the node that takes over the call. Only [Handler.Canceled] may call it.
func (tx *ServerTx) DeferCancel() { tx.defersCancel = true }

// Restore recreates the INVITE server transaction of a call taken over from a failed node, in state Proceeding. The
// caller's retransmissions and CANCEL match the transaction, and Respond works as usual. Use Respond also to resend a
// 200 that the failed node may have sent.
func (e *Endpoint) Restore(s InviteState) (*ServerTx, error) {
	req, trying := new(s.request()), s.Response(100)
	if err := trying.check(); err != nil {
		return nil, err
	}
	key := serverKey(req, INVITE)
	e.admitted.add(key, 64*e.cfg.T1)
	sh := e.shard(s.CallID)
	tx := sh.makeServerTx(key, req)
	raw := trying.encode()
	err := sh.command(func(now time.Time) {
		sh.add(tx)
		tx.state, tx.tag, tx.out.raw, tx.out.status = serverProceeding, s.ToTag, raw, 100
		tx.end = now.Add(maxRinging)
		tx.schedule()
	})
	return tx, err
}

// newServerTx creates and registers the transaction of a request.
func (s *shard) newServerTx(key txKey, req *Request) *ServerTx {
	tx := s.makeServerTx(key, req)
	s.add(tx)
	return tx
}

func (s *shard) makeServerTx(key txKey, req *Request) *ServerTx {
	tx := &ServerTx{
		shard: s, key: key, method: req.Method, callID: strings.Clone(req.CallID), origin: originKey(req, req.Method),
		cseq: req.CSeq, fresh: req.fresh(), sum: req.sum, out: packet{dest: req.replyTo, hangup: req.Method == BYE},
	}
	tx.out.request, tx.unknown = req.original, req.unknown
	if req.opensCall() {
		tx.caller = callerKey(req, req.Source)
	}
	if req.replyTo.Transport.Stream() || req.Conn != 0 {
		// RFC 3261 section 18.2.2: respond on the request's connection while it is open, or from the request's port.
		tx.out.flow = flow{req.Source.Addr, req.Conn}
	}
	tx.timer = timer{index: -1, owner: tx}
	return tx
}

func (s *shard) add(tx *ServerTx) {
	if old := s.servers[tx.key]; old != nil {
		old.finish()
	}
	s.servers[tx.key] = tx
	s.e.repeats.add(tx.sum, tx)
	if tx.method == INVITE {
		s.e.repeats.add(uint64(tx.key), tx)
	}
	s.sources[tx.out.dest.Addr.Addr()]++
	if tx.fresh {
		s.fresh[tx.origin] = tx
	}
	s.e.stats.ServerTx.Add(1)
}

// fresh reports whether r needs protection against duplicates. This applies to out-of-dialog requests other than
// OPTIONS. OPTIONS is exempt because some devices send all their keep-alives with the same CSeq.
func (r *Request) fresh() bool { return r.opens() && r.Method != OPTIONS }

// start starts the timers of a new transaction.
func (tx *ServerTx) start(req *Request, now time.Time) {
	if tx.method == INVITE {
		tx.end = now.Add(maxRinging)
		if !tx.shard.e.cfg.NoTrying {
			tx.invite, tx.resend = req, now.Add(tryingAfter)
		}
	} else {
		tx.end = now.Add(64 * tx.shard.e.cfg.T1) // the client has given up by then (timer F)
	}
	tx.schedule()
}

func (tx *ServerTx) schedule() { tx.shard.set(&tx.timer, tx.resend, tx.end) }

// reply sends a response that the SIP endpoint itself has generated, rather than the application. It must be called on
// the goroutine of the shard that owns the transaction.
func (tx *ServerTx) reply(res *Response, now time.Time) {
	if res.check() == nil {
		tx.respond(res.Status, res.ToTag, res.encode(), now)
	}
}

// respond sends a response and advances the transaction's state.
func (tx *ServerTx) respond(status int, tag string, raw []byte, now time.Time) {
	if tx.state >= serverCompleted {
		return
	}
	if status >= 200 && tx.cancel != nil {
		tx.cancel.reply(tx.cancelOK, now)
		tx.cancel, tx.cancelOK = nil, nil
	}
	tx.out.status, tx.out.raw = status, raw
	tx.invite = nil
	if status > 100 && tag != "" {
		tx.tag = tag
	}
	tx.resend = time.Time{}
	tx.send()
	if status >= 200 || status > 100 && tx.fresh { // the next owner restores the transaction of a ringing call
		tx.out.request = nil
	}
	cfg := &tx.shard.e.cfg
	switch {
	case status < 200:
		tx.state = serverProceeding
	case tx.method != INVITE:
		if tx.method == REGISTER && status < 300 {
			tx.proven() // the sender has authenticated
		}
		which := fifoOther
		if (tx.method == BYE || tx.method == CANCEL) && !tx.unknown && len(raw) <= maxCallResponse {
			which = fifoCalls
		}
		tx.linger(which, repeating(tx.key, tx.out), now)
	case status < 300:
		tx.state = serverAccepted
		tx.shard.answer(tx, now)
		// Retransmit the 2xx over TCP too, because a proxy on the path may use UDP (RFC 3261 section 13.3.1.4).
		tx.interval = cfg.T1
		tx.resend, tx.end = now.Add(cfg.T1), now.Add(64*cfg.T1) // timer L
	default:
		tx.state = serverCompleted
		tx.end = now.Add(64 * cfg.T1) // timer H
		// Do not retransmit a 401 or 407 on a timer; resend it only when the request is retransmitted. The source
		// address may be forged, and our retransmissions would then flood a victim (RFC 3261 section 26.3.2.4).
		if !tx.out.dest.Transport.Stream() && status != 401 && status != 407 {
			tx.interval = cfg.T1
			tx.resend = now.Add(cfg.T1) // timer G
		}
	}
	if tx.state != serverEnded {
		tx.schedule()
	}
}

// answer remembers an INVITE transaction that has sent a 2xx, so that the ACK can be matched to it later. It also stops
// retransmitting any earlier 2xx in the dialog, because the new INVITE shows that the peer has received that 2xx.
func (s *shard) answer(tx *ServerTx, now time.Time) {
	key := dialogKey(tx.callID, tx.tag)
	if old := s.answers[key]; old != nil {
		old.acked(0, now)
	}
	s.answers[key] = tx
}

// linger ends the transaction, and leaves a record to absorb late retransmissions. The record is needed only over UDP.
func (tx *ServerTx) linger(which int, r record, now time.Time) {
	if tx.finish(); !tx.out.dest.Transport.Stream() {
		tx.shard.keep(which, r, now)
	}
}

// follow moves the transaction to the connection of a repeated request or of a CANCEL, if the peer has reconnected.
func (tx *ServerTx) follow(req *Request) {
	samePeer := req.Source.Transport == tx.out.dest.Transport && req.Source.Addr.Addr() == tx.out.dest.Addr.Addr()
	if samePeer && req.Source.Transport.Stream() && tx.shard.e.streams.byFlow(tx.out) == nil {
		tx.out.flow = flow{req.Source.Addr, req.Conn}
	}
}

// repeat responds to a retransmitted request with the last response, if there is one. In state Accepted it does
// nothing, because the 2xx has its own retransmission timer (RFC 6026 section 7.1).
func (tx *ServerTx) repeat() {
	if tx.state == serverProceeding || tx.state == serverCompleted {
		tx.shard.e.stats.RetransmitsOut.Add(1)
		tx.send()
	}
}

// ackRefusal handles the ACK for a non-2xx response.
func (tx *ServerTx) ackRefusal(now time.Time) {
	if tx.state != serverCompleted {
		tx.shard.e.stats.RetransmitsIn.Add(1)
		return
	}
	tx.linger(fifoBrief, record{key: tx.key, tag: tx.ownTag()}, now)
}

// acked stops the retransmission of a 2xx, and ends the transaction. The argument ack is the ackKey, or 0 if something
// other than an ACK has shown that the peer has the 2xx. The record is kept for any transport (RFC 6026 section 7.1).
func (tx *ServerTx) acked(ack txKey, now time.Time) {
	tx.proven()
	tx.finish()
	tx.shard.keep(fifoCalls, record{key: tx.origin, invite: tx.key, ack: ack, tag: tx.ownTag()}, now)
}

// ownTag returns our To-tag, unless it came with the request. Such a tag would keep the whole request in memory.
func (tx *ServerTx) ownTag() string {
	if tx.fresh {
		return tx.tag
	}
	return ""
}

// fire runs when a retransmission is due or the current state times out.
func (tx *ServerTx) fire(now time.Time) {
	if !tx.end.After(now) {
		unacked := tx.state == serverAccepted
		tx.finish()
		if unacked {
			tx.shard.e.stats.AckTimeouts.Add(1)
			tx.shard.e.cfg.Handler.AckTimeout(tx)
		}
		return
	}
	if tx.state == serverTrying {
		tx.reply(tx.invite.Response(100, ""), now)
		return
	}
	// A node that has lost its lease (its right to use the service address) may still reject a request. It must not
	// retransmit the response, because the ACK goes to the node that now holds the address.
	if tx.shard.e.permitted(0, false) {
		tx.shard.e.stats.RetransmitsOut.Add(1)
		tx.send()
	}
	tx.interval = min(2*tx.interval, tx.shard.e.cfg.T2)
	tx.resend = now.Add(tx.interval)
	tx.schedule()
}

// finish removes the transaction from the shard's tables.
func (tx *ServerTx) finish() {
	if tx.state == serverEnded {
		return
	}
	if tx.cancel != nil {
		tx.cancel.finish() // a retransmission must reach the transaction that replaces tx
	}
	s := tx.shard
	s.leave(tx.out.dest.Addr.Addr())
	if tx.state == serverAccepted {
		key := dialogKey(tx.callID, tx.tag)
		if s.answers[key] == tx {
			delete(s.answers, key)
		}
	}
	tx.state, tx.out.raw, tx.invite = serverEnded, nil, nil
	s.e.repeats.remove(tx.sum, tx)
	if tx.method == INVITE {
		s.e.repeats.remove(uint64(tx.key), tx)
	}
	if tx.claim != 0 {
		s.extra.release(tx.claim)
	}
	s.set(&tx.timer, time.Time{}, time.Time{})
	if s.servers[tx.key] == tx {
		delete(s.servers, tx.key)
	}
	if tx.fresh && s.fresh[tx.origin] == tx {
		delete(s.fresh, tx.origin)
	}
	s.e.stats.ServerTx.Add(-1)
}

// leave decrements the number of server transactions of a peer address.
func (s *shard) leave(peer netip.Addr) {
	if s.sources[peer]--; s.sources[peer] == 0 {
		delete(s.sources, peer)
	}
}

// send sends the last response. A transport error is ignored if a later response or a retransmission makes up for it.
func (tx *ServerTx) send() {
	if status := tx.out.status; tx.out.dest.Transport.Stream() && (status >= 300 || status >= 200 && tx.method != INVITE) {
		tx.shard.sendFinal(tx.out)
		return
	}
	tx.shard.send(tx.out, nil)
}

// proven makes the request's source known, and protects its connection.
func (tx *ServerTx) proven() {
	e := tx.shard.e
	if e.exemptSource(tx.out.dest.Addr.Addr()); tx.out.dest.Transport.Stream() {
		e.streams.prove(tx.out)
	}
}
