package sip

import (
	"fmt"
	"time"
)

// ResponseFunc receives the responses and errors of a client transaction. It runs on the shard's goroutine and must not
// block. Either res or err is set; err is or wraps ErrTimeout or ErrTransport. For an INVITE it first receives every
// provisional response. It then receives either one failure response, which has already been ACKed, or every 2xx,
// including retransmissions and those from other forks. The caller must ACK each 2xx with Dialog.Ack. After an INVITE
// has timed out, a late 18x triggers a CANCEL. A late 2xx is still delivered and needs an ACK and a BYE.
type ResponseFunc func(res *Response, err error)

// Options of a client transaction.
type Options struct {
	// FirstResponse is how long an INVITE waits for its first response, and how long any other request waits for its
	// final response (timers B and F). 0 means 64*T1.
	FirstResponse time.Duration
	// Restored means that another node has already sent this INVITE, with the same Via branch, and the callee may be
	// ringing. The transaction does not send the INVITE again, but it delivers the responses and can be cancelled
	// immediately. An unanswered call to an H.323 device ends with the node that placed it, so over H323 the INVITE
	// is sent again after T1, unless it is cancelled first.
	Restored bool
	// Remind sends a restored INVITE once more over TCP or TLS, unless a final response or Cancel comes within T1. The callee
	// treats the INVITE as a retransmission, and repeats a response that was lost with the former node's connection.
	Remind bool
	// Rerun means that another node may have sent this INVITE, with the same Via branch. If the INVITE is cancelled before
	// this node could send it, only the CANCEL is sent.
	Rerun bool
	// Resend lists the pauses between retransmissions of an INVITE over UDP. After the last pause there are no more
	// retransmissions. If it is empty, the intervals of RFC 3261 apply.
	Resend []time.Duration
	// DeferAck delays the ACK for a failure response until Acknowledge or Cancel is called, but for at most T2. If this
	// node fails before then, the peer repeats the response to the node that takes over the call. DeferAck has no effect
	// over H323, or on an INVITE that was cancelled or has timed out.
	DeferAck bool
	// Hangup marks a BYE that is sent because the other party of the call has hung up. This package only hands the flag
	// to [Config.Permit].
	Hangup bool
	// Canceled receives the responses to the CANCEL of an INVITE. It may be nil.
	Canceled ResponseFunc
}

// clientState is the state of a client transaction, named as in RFC 3261.
type clientState uint8

const (
	clientCalling    clientState = iota // no response yet; called "Trying" for requests other than INVITE
	clientProceeding                    // 1xx received
	clientAbandoned                     // the INVITE timed out; a late 18x triggers a CANCEL
	clientCompleted                     // failure response to an INVITE received; see Options.DeferAck
	clientEnded                         // a record may still handle further responses
)

// ClientTx is the transaction of a request that we sent: RFC 3261 section 17.1
// with the Accepted state of RFC 6026.
type ClientTx struct {
	shard  *shard
	key    txKey
	method Method
	opts   Options

	// Only the shard's goroutine uses the fields below.
	state    clientState
	out      packet   // the request; after a failure response, the ACK
	fallback *packet  // a second way to send the request if the first fails; see Endpoint.packet
	req      *Request // the INVITE, kept to build its CANCEL and ACK
	on       ResponseFunc
	cancel   Headers // extra headers for the CANCEL
	canceled bool    // Cancel was called
	left     bool    // the request has been sent at least once
	opens    bool    // the request is outside of any dialog
	timer    timer
	resend   time.Time // time of the next retransmission; zero if there is none
	end      time.Time // when the current state times out
	interval time.Duration
}

// Request sends a request in a new client transaction and passes the responses to the callback, which may be nil. It
// generates a branch if the request has none. The request must not be changed afterwards. Request does not block, and
// its errors are ErrMessage and ErrBusy.
func (e *Endpoint) Request(req *Request, opts Options, on ResponseFunc) (*ClientTx, error) {
	if req.Method == ACK {
		return nil, fmt.Errorf("%w: an ACK has no transaction", ErrMessage)
	}
	if req.Branch == "" {
		req.Branch = Branch(e.NewIdentifier())
	}
	if err := req.check(); err != nil {
		return nil, err
	}
	if opts.FirstResponse <= 0 {
		opts.FirstResponse = 64 * e.cfg.T1
	}
	s := e.shard(req.CallID)
	tx := s.makeClientTx(req, opts, on)
	return tx, s.command(tx.start)
}

// Send sends a request without a transaction: the ACK to a 2xx. It does not block.
func (e *Endpoint) Send(req *Request) error {
	if req.Branch == "" {
		req.Branch = Branch(e.NewIdentifier())
	}
	if err := req.check(); err != nil {
		return err
	}
	out, fallback := e.packet(req)
	s := e.shard(req.CallID)
	return s.command(func(time.Time) {
		s.send(out, func(error) {
			if fallback != nil {
				s.send(*fallback, nil)
			}
		})
	})
}

// Cancel cancels an INVITE: immediately if a provisional response has arrived, and otherwise as soon as one arrives
// (RFC 3261 section 9.1). The transaction continues until a 487, a late 2xx or ErrTimeout. The given headers, such as
// Reason, are added to the CANCEL. Cancel returns ErrBusy if the endpoint is overloaded.
func (tx *ClientTx) Cancel(headers ...Header) error {
	return tx.shard.command(func(now time.Time) {
		tx.sendOwedAck(now)
		if tx.method != INVITE || tx.canceled || tx.state > clientAbandoned {
			return
		}
		tx.canceled, tx.cancel = true, headers
		if tx.opts.Rerun && tx.state == clientCalling && !tx.left && tx.out.dest.Transport != H323 {
			tx.state, tx.resend, tx.fallback = clientProceeding, time.Time{}, nil
		}
		if tx.state == clientProceeding {
			tx.sendCancel(now)
		} else if tx.opts.Restored {
			tx.failed(errNotResent)
		}
	})
}

func (s *shard) makeClientTx(req *Request, opts Options, on ResponseFunc) *ClientTx {
	tx := &ClientTx{
		shard: s, key: clientKey(req.Branch, req.CallID, req.Method), method: req.Method,
		opts: opts, on: on, opens: req.opens(),
	}
	tx.out, tx.fallback = s.e.packet(req)
	tx.out.hangup = opts.Hangup
	if tx.fallback != nil {
		tx.fallback.hangup = opts.Hangup
	}
	if req.Method == INVITE {
		tx.req = req
	}
	tx.timer = timer{index: -1, owner: tx}
	return tx
}

// start registers the transaction and sends the request.
func (tx *ClientTx) start(now time.Time) {
	s := tx.shard
	if old := s.clients[tx.key]; old != nil {
		old.finish()
	}
	s.clients[tx.key] = tx
	delete(s.finished.records, tx.key)
	s.e.stats.ClientTx.Add(1)
	if tx.opts.Restored && tx.out.dest.Transport != H323 {
		tx.state, tx.end = clientProceeding, now.Add(maxRinging)
		if tx.opts.Remind && tx.req.Dest.Transport.Stream() {
			tx.resend = now.Add(s.e.cfg.T1)
		}
		tx.schedule()
		return
	}
	tx.startTimers(now)
	if !tx.opts.Restored {
		tx.send()
	}
}

// startTimers starts the timeout and the retransmissions of a request that is about to be sent.
func (tx *ClientTx) startTimers(now time.Time) {
	s := tx.shard
	tx.end = now.Add(tx.opts.FirstResponse)
	switch {
	case tx.fallback != nil && tx.fallback.dest.Transport == UDP:
		tx.resend = now.Add(switchTimeout)
	case !tx.out.dest.Transport.Stream():
		tx.interval = s.e.cfg.T1
		if tx.method == INVITE && len(tx.opts.Resend) > 0 {
			tx.interval = tx.opts.Resend[0]
		}
		tx.resend = now.Add(tx.interval) // timers A and E
	}
	tx.schedule()
}

func (tx *ClientTx) schedule() { tx.shard.set(&tx.timer, tx.resend, tx.end) }

func (tx *ClientTx) send() {
	out := tx.out
	out.client = tx
	tx.shard.send(out, tx.failed)
}

// failed handles a transport error. It sends the request's fallback packet if there is one, and otherwise ends the
// transaction. It does nothing if a response has already arrived.
func (tx *ClientTx) failed(err error) {
	if tx.state != clientCalling {
		return
	}
	if tx.fallback != nil {
		tx.fallBack(time.Now())
		return
	}
	if !tx.opens && isTimeout(err) && tx.shard.settling(time.Now()) { // an initial request has other routes to try
		tx.send()
		return
	}
	on := tx.on
	tx.finish()
	if on != nil {
		on(nil, fmt.Errorf("%w: %s to %s: %w", ErrTransport, tx.method, tx.out.dest, err))
	}
}

// receive handles a response.
func (tx *ClientTx) receive(res *Response, now time.Time) {
	if tx.fallback != nil {
		tx.fallback, tx.resend = nil, time.Time{}
	}
	if tx.method == INVITE {
		tx.receiveInvite(res, now)
	} else {
		tx.receiveOther(res, now)
	}
	if tx.state != clientEnded {
		tx.schedule()
	}
}

func (tx *ClientTx) receiveOther(res *Response, now time.Time) {
	if tx.deliver(res); res.Status >= 200 {
		tx.linger(fifoBrief, record{key: tx.key}, now)
		return
	}
	tx.state = clientProceeding
	tx.interval = tx.shard.e.cfg.T2 // RFC 3261 section 17.1.2.2
}

func (tx *ClientTx) receiveInvite(res *Response, now time.Time) {
	switch {
	case res.Status < 200:
		tx.provisional(res, now)
	case tx.state == clientCompleted: // RFC 3261 section 17.1.1.2: ignore even a 2xx after a failure response
		if res.Status >= 300 {
			tx.shard.e.stats.RetransmitsIn.Add(1)
		}
	case res.Status < 300: // further 2xx are delivered too, on any transport (RFC 6026 section 7.2)
		tx.shard.e.exemptSource(res.Source.Addr.Addr())
		tx.shard.keep(fifoCalls, record{key: tx.key, on: tx.on, client: true}, now)
		tx.deliver(res)
		tx.finish()
	default:
		tx.rejected(res, now)
	}
}

func (tx *ClientTx) provisional(res *Response, now time.Time) {
	switch tx.state {
	case clientCalling:
		tx.state, tx.resend = clientProceeding, time.Time{}
		tx.end = now.Add(maxRinging)
		tx.out.raw = nil
		if tx.canceled {
			tx.sendCancel(now)
		}
		tx.deliver(res)
	case clientProceeding:
		if !tx.out.dest.Transport.Stream() {
			tx.resend = time.Time{} // ends Remind
		}
		tx.deliver(res)
	case clientAbandoned:
		// The callee started ringing after the INVITE timed out. Cancel the INVITE, or the callee would keep ringing.
		tx.state, tx.canceled = clientProceeding, true
		tx.on = lateAnswers(tx.on)
		tx.sendCancel(now)
	}
}

// lateAnswers wraps the callback of a transaction that has timed out. The wrapper forwards only 2xx responses, because
// they still need an ACK and a BYE.
func lateAnswers(on ResponseFunc) ResponseFunc {
	if on == nil {
		return nil
	}
	return func(res *Response, _ error) {
		if res != nil && res.Status/100 == 2 {
			on(res, nil)
		}
	}
}

// sendCancel sends the CANCEL as a separate transaction with the INVITE's branch. The INVITE then has 64*T1 to end (RFC
// 3261 section 9.1).
func (tx *ClientTx) sendCancel(now time.Time) {
	req := tx.relatedRequest(CANCEL, tx.req.To)
	req.Headers = append(req.Headers, tx.cancel...)
	tx.end = now.Add(64 * tx.shard.e.cfg.T1)
	tx.schedule()
	if req.check() != nil {
		req.Headers = req.Headers[:len(req.Headers)-len(tx.cancel)]
	}
	c := tx.shard.makeClientTx(req, Options{FirstResponse: 64 * tx.shard.e.cfg.T1}, tx.opts.Canceled)
	c.start(now)
}

// rejected handles the failure response to an INVITE (RFC 3261 section 17.1.1.3). From now on, the transaction keeps
// only its ACK.
func (tx *ClientTx) rejected(res *Response, now time.Time) {
	cfg, on, late := &tx.shard.e.cfg, tx.on, tx.state == clientAbandoned
	deferred := tx.opts.DeferAck && !late && !tx.canceled && tx.out.dest.Transport != H323
	tx.out, _ = tx.shard.e.packet(tx.relatedRequest(ACK, res.To))
	tx.req, tx.cancel, tx.on, tx.opts = nil, nil, nil, Options{}
	tx.state, tx.resend, tx.end = clientCompleted, now.Add(cfg.T2), now.Add(64*cfg.T1)
	if !deferred {
		tx.sendOwedAck(now)
	}
	if !late && on != nil {
		on(res, nil)
	}
}

// Acknowledge sends the ACK that Options.DeferAck delayed. It returns ErrBusy if the endpoint is overloaded.
func (tx *ClientTx) Acknowledge() error {
	return tx.shard.command(tx.sendOwedAck)
}

// sendOwedAck sends the ACK for a failure response, unless it has been sent already.
func (tx *ClientTx) sendOwedAck(now time.Time) {
	if tx.state == clientCompleted {
		tx.shard.send(tx.out, nil)
		tx.linger(fifoCalls, repeating(tx.key, tx.out), now)
	}
}

// relatedRequest builds a CANCEL or ACK that belongs to the INVITE's transaction.
func (tx *ClientTx) relatedRequest(method Method, to string) *Request {
	req := &Request{
		Method: method, URI: tx.req.URI, From: tx.req.From, FromTag: tx.req.FromTag, To: to,
		CallID: tx.req.CallID, CSeq: tx.req.CSeq, Branch: tx.req.Branch,
		MaxForwards: defaultMaxForwards, Dest: tx.out.dest, Flow: tx.req.Flow, FlowConn: tx.req.FlowConn,
		FlowLast: tx.req.FlowLast && tx.out.flow == flow{}, // the same path as the INVITE
		sentBy:   tx.req.sentBy,
	}
	for _, value := range tx.req.Headers.All("Route") {
		req.Headers.Add("Route", value)
	}
	return req
}

func (tx *ClientTx) deliver(res *Response) {
	if tx.on != nil {
		tx.on(res, nil)
	}
}

// linger ends the transaction, and leaves a record to absorb late retransmissions. The record is needed only over UDP.
func (tx *ClientTx) linger(which int, r record, now time.Time) {
	if tx.finish(); !tx.out.dest.Transport.Stream() {
		r.client = true
		tx.shard.keep(which, r, now)
	}
}

// fire runs when a retransmission is due or the current state times out.
func (tx *ClientTx) fire(now time.Time) {
	if !tx.end.After(now) {
		tx.expire(now)
		return
	}
	if tx.state == clientCompleted {
		tx.sendOwedAck(now)
		return
	}
	if tx.method == INVITE && tx.state == clientProceeding {
		tx.remind(now)
		return
	}
	if tx.fallback != nil {
		tx.fallBack(now)
		return
	}
	tx.shard.e.stats.RetransmitsOut.Add(1)
	tx.opts.Restored = false
	defer tx.send() // last, because a held request stops the timers
	if tx.method == INVITE && len(tx.opts.Resend) > 0 {
		tx.resendNext(now)
		return
	}
	tx.interval *= 2
	if tx.method != INVITE {
		tx.interval = min(tx.interval, tx.shard.e.cfg.T2) // timer E; timer A has no cap
	}
	tx.resend = now.Add(tx.interval)
	tx.schedule()
}

// resendNext schedules the next retransmission from Options.Resend.
func (tx *ClientTx) resendNext(now time.Time) {
	tx.opts.Resend = tx.opts.Resend[1:]
	tx.resend = (time.Time{})
	if len(tx.opts.Resend) > 0 {
		tx.resend = now.Add(tx.opts.Resend[0])
	}
	tx.schedule()
}

// expire handles the timeout of the transaction's current state.
func (tx *ClientTx) expire(now time.Time) {
	on := tx.on
	switch tx.state {
	case clientCalling, clientProceeding:
		tx.shard.e.stats.Timeouts.Add(1)
		if tx.method == INVITE && tx.state == clientCalling {
			tx.state, tx.resend = clientAbandoned, time.Time{}
			tx.end = now.Add(64 * tx.shard.e.cfg.T1)
			tx.schedule()
		} else {
			tx.finish()
		}
		if on != nil {
			on(nil, fmt.Errorf("%w: %s to %s", ErrTimeout, tx.method, tx.out.dest))
		}
	default:
		tx.finish()
	}
}

// finish removes the transaction from the shard's tables.
func (tx *ClientTx) finish() {
	if tx.state == clientEnded {
		return
	}
	s := tx.shard
	tx.state, tx.out.raw, tx.req, tx.on, tx.cancel, tx.opts = clientEnded, nil, nil, nil, nil, Options{}
	s.set(&tx.timer, time.Time{}, time.Time{})
	if s.clients[tx.key] == tx {
		delete(s.clients, tx.key)
	}
	s.e.stats.ClientTx.Add(-1)
}
