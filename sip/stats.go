package sip

import "sync/atomic"

// Malformed says why a received message is invalid.
type Malformed uint8

// The reasons why a message is invalid. They index Stats.Malformed.
const (
	MalformedStart      Malformed = iota // not a SIP start line
	MalformedVersion                     // not SIP/2.0
	MalformedLine                        // bare LF, control character, or missing empty line or header name
	MalformedSize                        // the message is too long (status 513)
	MalformedHeaders                     // too many header lines (status 513)
	MalformedLong                        // a header line, Call-ID, tag or branch is too long (status 513)
	MalformedList                        // too many entries in one header (status 513)
	MalformedURI                         // the Request-URI is too long (status 414)
	MalformedBody                        // the body is too long (status 413)
	MalformedParts                       // too many parts or m= sections in the body (status 413)
	MalformedMissing                     // Via, From, To, Call-ID, CSeq or the From-tag is missing
	MalformedDuplicate                   // a header that may occur only once is repeated
	MalformedHeader                      // a mandatory header cannot be parsed
	MalformedLength                      // Content-Length is not a number, or exceeds the body
	MalformedCSeqMethod                  // the method in CSeq differs from the request's method
	MalformedMisrouted                   // a response with more than one Via
	malformedReasons
)

// String returns the reason in words.
func (m Malformed) String() string {
	return [malformedReasons]string{
		"start line", "version", "line", "message size", "header count", "line length", "list length",
		"uri length", "body size", "body parts", "missing header", "duplicate header",
		"header", "content length", "cseq method", "misrouted response",
	}[m]
}

// statMethods are the methods that are counted by name; the last counter is for
// all others.
var statMethods = [...]Method{
	INVITE, ACK, BYE, CANCEL, OPTIONS, UPDATE, INFO, PRACK, REGISTER, MESSAGE, SUBSCRIBE, NOTIFY, PUBLISH, REFER, "OTHER",
}

// MethodCounters count requests by method.
type MethodCounters [len(statMethods)]atomic.Uint64

// Each calls f with the name and count of each method. Methods without their own counter are reported as "OTHER".
func (c *MethodCounters) Each(f func(method Method, n uint64)) {
	for i, m := range statMethods {
		f(m, c[i].Load())
	}
}

func (c *MethodCounters) add(method Method) {
	for i, m := range statMethods {
		if m == method || i == len(statMethods)-1 {
			c[i].Add(1)
			return
		}
	}
}

// refusals lists the SIP status codes that have their own counter when the endpoint itself rejects a request. The final
// 0 stands for all other codes.
var refusals = [...]int{400, 403, 413, 414, 416, 420, 430, 481, 482, 483, 500, 503, 505, 513, 0}

// StatusCounters count rejected requests by status.
type StatusCounters [len(refusals)]atomic.Uint64

// Each calls f with each SIP status code and its count. Codes without their own counter are reported together under
// status code 0.
func (c *StatusCounters) Each(f func(status int, n uint64)) {
	for i, status := range refusals {
		f(status, c[i].Load())
	}
}

// Load returns the sum of the counters.
func (c *StatusCounters) Load() (sum uint64) {
	for i := range c {
		sum += c[i].Load()
	}
	return sum
}

func (c *StatusCounters) add(status int) {
	for i, s := range refusals {
		if s == status || s == 0 {
			c[i].Add(1)
			return
		}
	}
}

// Stats holds the live counters of an endpoint. Only the fields marked as gauges can decrease.
type Stats struct {
	RequestsIn, RequestsOut   MethodCounters
	ResponsesIn, ResponsesOut [7]atomic.Uint64 // by status class: 1 to 6

	Malformed [malformedReasons]atomic.Uint64 // by reason
	Refused   StatusCounters                  // well-formed requests that the endpoint rejected, by status

	RetransmitsIn  atomic.Uint64 // retransmissions received and absorbed
	RetransmitsOut atomic.Uint64 // retransmissions sent
	Timeouts       atomic.Uint64 // client transactions that timed out
	AckTimeouts    atomic.Uint64 // 2xx without an ACK
	Unmatched      atomic.Uint64 // responses without a transaction

	DroppedGate    atomic.Uint64 // messages dropped by Config.Gate
	DroppedPermit  atomic.Uint64 // outgoing messages dropped by Config.Permit
	DroppedFull    atomic.Uint64 // messages dropped because a queue or table was full
	DroppedSource  atomic.Uint64 // messages above the rate limit of one unknown source
	DroppedForged  atomic.Uint64 // messages from a cluster address that failed authentication
	DroppedUnknown atomic.Uint64 // messages above the joint rate limit of all unknown sources
	SendErrors     atomic.Uint64 // messages that the socket or connection failed to send
	KeepAlives     atomic.Uint64 // keep-alives that consist only of CRLF
	Relayed        atomic.Uint64 // messages forwarded between a phone and another cluster endpoint

	AcceptErrors    atomic.Uint64 // accept failed, most likely for lack of file descriptors
	HandshakeErrors atomic.Uint64 // an accepted connection failed in its TLS or WebSocket handshake

	ServerTx atomic.Int64 // gauge: server transactions, including the finished ones that absorb retransmissions
	ClientTx atomic.Int64 // gauge: the same for client transactions
	Conns    atomic.Int64 // gauge: open TCP, TLS and WebSocket connections
}
