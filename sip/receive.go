package sip

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"hash/fnv"
	"math"
	"slices"
	"time"

	"tandem/chaos/contain"
)

// arrival describes the source of a received message.
type arrival struct {
	peer      Peer
	conn      *conn         // nil for a datagram
	port      Conn          // the additional UDP port that received the datagram, the ID of a lost connection, or 0
	authentic bool          // the connection's certificate was checked
	since     time.Time     // when the first node received the message
	waited    time.Duration // from since until now
}

// receive handles one message from a socket. It applies the rate limit and Config.Gate, detects retransmissions and
// parses the message. It then rejects the message or queues it for its shard. The slice raw remains owned by the
// caller. Nothing is allocated before parsing, so dropping a message is cheap.
func (e *Endpoint) receive(from arrival, raw []byte) {
	_ = contain.Do(e.log, "SIP message", func() { e.dispatch(from, raw) })
}

func (e *Endpoint) dispatch(from arrival, raw []byte) {
	if e.sibling(from.peer) {
		var genuine bool
		if raw, genuine = e.unseal(raw); !genuine {
			e.stats.DroppedForged.Add(1)
			return
		}
	}
	for len(raw) > 0 && (raw[0] == '\r' || raw[0] == '\n') {
		raw = raw[1:] // RFC 3261 section 7.5: ignore line breaks before a message
	}
	if isKeepAlive(raw) {
		e.stats.KeepAlives.Add(1)
		return
	}
	src := from.peer.Addr
	known := e.known(src.Addr())
	if !from.prepaid() && !known && !e.affordMessage(from.peer, raw) {
		return
	}
	if e.cfg.Gate != nil && !e.cfg.Gate(src, raw) {
		e.stats.DroppedGate.Add(1)
		return
	}
	if from.since.IsZero() {
		from.since = time.Now()
	}
	if e.cfg.Intercept == nil || !e.cfg.Intercept(Message{from.peer, from.name(), raw, from.since}) {
		e.process(from, raw, known)
	}
}

// process handles a message that has passed the filters.
func (e *Endpoint) process(from arrival, raw []byte, known bool) {
	if bytes.HasPrefix(raw, []byte("ACK ")) && bytes.Contains(raw, []byte(";tag="+shedTag)) {
		e.stats.RequestsIn.add(ACK)
		return
	}
	var sum uint64
	if !from.peer.Transport.Stream() && !bytes.HasPrefix(raw, []byte("SIP/2.0 ")) {
		sum = e.repeats.sum(from.peer.Addr, raw)
		if tx := e.repeats.find(sum); tx != nil {
			e.traceReceived(from, raw)
			e.stats.RequestsIn.add(tx.method)
			e.take(tx.shard, event{again: tx}, from, known)
			return
		}
	}
	m, err := parse(raw)
	if m.req != nil {
		m.req.sum, m.req.Size, m.req.Since = sum, len(raw), from.since
		if e.cfg.Intercept != nil && from.peer.Transport.Stream() && known && m.req.Method != ACK {
			m.req.original = &Message{from.peer, from.name(), bytes.Clone(raw), from.since}
		}
		if err == nil {
			e.request(m.req, from, raw, known)
			return
		}
	}
	e.traceReceived(from, raw)
	switch {
	case err != nil && err.reason == MalformedMisrouted && e.relayBack(m.res, from.peer):
	case err != nil:
		e.stats.Malformed[err.reason].Add(1)
		if m.req != nil {
			e.answer(m.req, from, err.status)
		}
	default:
		e.stats.ResponsesIn[m.res.Status/100].Add(1)
		m.res.Source, m.res.Conn = from.peer, from.name()
		e.take(e.shard(m.res.CallID), event{res: m.res}, from, known)
	}
}

// traceReceived traces an incoming message. It must be called before anything can respond to the message.
func (e *Endpoint) traceReceived(from arrival, raw []byte) {
	if e.cfg.Trace != nil && from.peer.Transport != H323 {
		e.cfg.Trace(false, from.peer, raw)
	}
}

// prepaid counts a message, and reports whether the cost of its connection includes it.
func (a arrival) prepaid() bool {
	if a.conn == nil || a.conn.accepted == nil || a.conn.received >= prepaid {
		return false
	}
	a.conn.received++
	return true
}

// name returns the ID of the connection or, for a datagram, of the port.
func (a arrival) name() Conn {
	if a.conn == nil {
		return a.port
	}
	return a.conn.id
}

// request handles a well-formed request.
func (e *Endpoint) request(req *Request, from arrival, raw []byte, known bool) {
	if flow, ok := e.routedFlow(req); ok {
		e.traceReceived(from, raw)
		e.relay(req, from, flow)
		return
	}
	e.stats.RequestsIn.add(req.Method)
	status, extra := e.refusal(req)
	status = cmp.Or(status, e.abandoned(req, from))
	s := e.shard(req.CallID)
	if full := s.queue.len() >= newCallBound(known); status == 0 && req.opens() && !e.admit(req, from, known, full) {
		if full {
			e.Limited(LimitReceiveQueue, from.peer.Addr.Addr())
		}
		return
	}
	e.traceReceived(from, raw)
	if status != 0 {
		e.stats.Refused.add(status)
		e.answer(req, from, status, extra...)
		return
	}
	e.arrived(req, from)
	if from.authentic {
		e.alias(req, from.conn)
	}
	if req.unknown = !known; req.Method == CANCEL && req.ToTag == "" {
		e.takeCancel(s, req, from)
	} else if call := req.opensCall(); e.take(s, event{req: req}, from, known) && call {
		e.queued.Add(1)
	}
}

// takeCancel queues the CANCEL of an initial INVITE. While the CANCEL waits, [ServerTx.Cancellation] already returns it.
func (e *Endpoint) takeCancel(s *shard, req *Request, from arrival) {
	invite, early := callerKey(req, req.Source), *req
	early.Headers = slices.Clone(req.Headers) // the handler may change those of req
	_, repeated := e.cancels.LoadOrStore(invite, &early)
	if !e.take(s, event{req: req}, from, !req.unknown) && !repeated {
		e.cancels.Delete(invite)
	}
}

// admit reports whether an initial request may be queued for its shard, and rejects the request otherwise. The argument
// full says that the shard's queue has no room for initial requests.
//
// A retransmitted INVITE gets the same decision as its first copy (RFC 3261 section 8.2.7). Otherwise the caller could
// receive a 503 for a call that is nevertheless connected and charged.
func (e *Endpoint) admit(req *Request, from arrival, known, full bool) bool {
	if req.Method == INVITE {
		key, retransmitsFor := serverKey(req, INVITE), 64*e.cfg.T1
		switch {
		case e.admitted.has(key):
			if full {
				e.stats.DroppedFull.Add(1)
			}
			return !full
		case e.rejected.has(key):
			full = true
		case full || known && e.cfg.HasCapacity != nil && !e.cfg.HasCapacity(from.peer.Addr, req, int(e.queued.Load())):
			e.rejected.add(key, retransmitsFor)
			full = true
		default:
			e.admitted.add(key, retransmitsFor)
		}
	}
	if full {
		e.shed(req, from)
	}
	return !full
}

// shedTag is the prefix of the To-tag in a 503 sent because of overload. It lets us drop the ACK without parsing it.
const shedTag = "no.room."

// shed rejects a request statelessly in the socket reader, so that rejections do not add to an overloaded shard's
// queue. Neither message is traced, because that would take CPU time and trace storage from the admitted calls.
func (e *Endpoint) shed(req *Request, from arrival) {
	e.arrived(req, from)
	if out, ok := e.noRoom(req); ok {
		out.shed = true
		e.transmit(out)
	}
}

// noRoom builds and counts the 503 for an initial request that exceeds a limit.
func (e *Endpoint) noRoom(req *Request) (out packet, ok bool) {
	e.stats.Refused.add(503)
	req.ToTag = shedTag + stableTag(req)
	req.To += ";tag=" + req.ToTag
	return e.stateless(req, 503, Header{"Retry-After", overloadRetry})
}

// overloadRetry is the Retry-After, in seconds, for calls rejected because of overload. It is short because the sender
// stops using the whole trunk for that time, while our queue drains within one second.
const overloadRetry = "2"

// newCallBound returns the queue length at which a shard stops accepting out-of-dialog requests. The rest of the queue
// is reserved for the messages of existing calls.
func newCallBound(known bool) int {
	if known {
		return packetBound / 2
	}
	return packetBound / 8
}

// opens reports whether r is an initial request: it has no To-tag and is neither ACK nor CANCEL.
func (r *Request) opens() bool { return r.ToTag == "" && r.Method != ACK && r.Method != CANCEL }

func (r *Request) opensCall() bool { return r.ToTag == "" && r.Method == INVITE }

// take queues the event for a received message, and reports whether there was room. Unknown sources may fill only a quarter
// of the queue, which leaves room for the new calls of known sources. The messages of live calls also have the reserve.
func (e *Endpoint) take(s *shard, ev event, from arrival, known bool) bool {
	bound := packetBound
	if !known {
		bound /= 4
	}
	if s.queue.push(ev, bound) {
		return true
	}
	if claim, live := e.claim(ev); live && s.waiting.Take(claim) && s.queue.push(ev, math.MaxInt) {
		return true
	}
	e.dropped(LimitReceiveQueue, from.peer.Addr.Addr())
	return false
}

// answer rejects a request statelessly, in the same way for each retransmission. The response is sent by the request's
// shard. An ACK gets none, and neither does a request that is too broken to respond to, whose status is 0.
func (e *Endpoint) answer(req *Request, from arrival, status int, extra ...Header) {
	if req.Method == ACK || status == 0 {
		return
	}
	e.arrived(req, from)
	if out, ok := e.stateless(req, status, extra...); ok {
		e.take(e.shard(req.CallID), event{out: &out}, from, e.known(from.peer.Addr.Addr()))
	}
}

// stateless encodes a response that has no transaction. It returns false if the response would go over UDP to an
// unknown source and is larger than the request. This prevents amplification attacks with forged source addresses.
func (e *Endpoint) stateless(req *Request, status int, extra ...Header) (out packet, ok bool) {
	res := req.Response(status, "")
	res.Headers = append(res.Headers, extra...)
	res.partial = true
	if res.check() != nil {
		return out, false
	}
	out = packet{raw: res.encode(), status: status, dest: res.dest, flow: res.flow}
	return out, len(out.raw) <= req.Size || req.Source.Transport != UDP || e.known(req.Source.Addr.Addr())
}

// alias registers the connection c under the address at which its authenticated peer listens, so that our requests to
// that address reuse c (RFC 5923 section 5). The address must have the connection's source IP, because a certificate
// does not prove which addresses the peer owns.
func (e *Endpoint) alias(req *Request, c *conn) {
	if _, wants := param(req.viaParams, "alias"); !wants {
		return
	}
	host, port := splitHostPort(req.sentBy)
	at, literal := hostPort(host, port, 5061)
	if literal && at.Addr() == c.peer.Addr.Addr() {
		e.streams.named(c, Peer{c.peer.Transport, at})
	}
}

// stableTag returns the To-tag for responses when call control supplies none. It is the same for every copy of a
// request, on any node.
func stableTag(req *Request) string {
	h := fnv.New64a()
	for _, s := range []string{req.CallID, req.FromTag, req.Branch} {
		h.Write([]byte(s))
		h.Write([]byte{0})
	}
	return hex.EncodeToString(h.Sum(nil))
}

// isKeepAlive reports whether raw, after leading line ends were removed, is empty or up to four zero bytes. Clients
// behind NAT send such datagrams as keep-alives.
func isKeepAlive(raw []byte) bool {
	if len(raw) > 4 {
		return false
	}
	for _, c := range raw {
		if c != 0 {
			return false
		}
	}
	return true
}
