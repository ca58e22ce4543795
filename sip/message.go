package sip

import (
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Method is a request method, in capitals.
type Method string

// The methods that this package knows by name. Other methods are passed to the handler too.
const (
	INVITE  Method = "INVITE"
	ACK     Method = "ACK"
	BYE     Method = "BYE"
	CANCEL  Method = "CANCEL"
	OPTIONS Method = "OPTIONS"
	UPDATE  Method = "UPDATE"
	INFO    Method = "INFO"

	PRACK     Method = "PRACK"
	REGISTER  Method = "REGISTER"
	MESSAGE   Method = "MESSAGE"
	SUBSCRIBE Method = "SUBSCRIBE"
	NOTIFY    Method = "NOTIFY"
	PUBLISH   Method = "PUBLISH"
	REFER     Method = "REFER"
)

// Header is one header field; Name is in its full, canonical form.
type Header struct{ Name, Value string }

// Headers holds the header fields of a message in order. Names are compared without regard to case, and a name may
// occur more than once.
type Headers []Header

// Get returns the first value of the header, or "".
func (h Headers) Get(name string) string {
	for i := range h {
		if strings.EqualFold(h[i].Name, name) {
			return h[i].Value
		}
	}
	return ""
}

// All returns every value of the header, in order, one for each header line.
func (h Headers) All(name string) []string {
	var values []string
	for i := range h {
		if strings.EqualFold(h[i].Name, name) {
			values = append(values, h[i].Value)
		}
	}
	return values
}

// List returns the entries of a header that holds a list of addresses, in order. A comma-separated list is equivalent
// to one header line per entry (RFC 3261 section 7.3.1).
func (h Headers) List(name string) []string { return splitList(h.All(name)) }

// HasTag reports whether a header that lists tokens, such as Supported, Require or Allow, contains tag.
func (h Headers) HasTag(name, tag string) bool {
	for i := range h {
		if !strings.EqualFold(h[i].Name, name) {
			continue
		}
		for rest := h[i].Value; rest != ""; {
			var item string
			item, rest, _ = strings.Cut(rest, ",")
			if strings.EqualFold(strings.TrimSpace(item), tag) {
				return true
			}
		}
	}
	return false
}

// Size returns the total length in bytes of the names and values.
func (h Headers) Size() (n int) {
	for i := range h {
		n += len(h[i].Name) + len(h[i].Value)
	}
	return n
}

// Add appends a header field.
func (h *Headers) Add(name, value string) { *h = append(*h, Header{name, value}) }

// Remove deletes all headers with the given name, and returns the value of the first, or "".
func (h *Headers) Remove(name string) string {
	value := h.Get(name)
	*h = slices.DeleteFunc(*h, func(header Header) bool { return strings.EqualFold(header.Name, name) })
	return value
}

// Request is a request that was received or is to be sent. The fields that every message needs are parsed once. From
// and To are the unmodified header values, because they have to be repeated exactly.
//
// In an outgoing request, the endpoint writes Via, CSeq, Call-ID, Max-Forwards, From, To and Content-Length from the
// struct fields. In both directions, Headers holds the headers that have no field of their own.
type Request struct {
	Method      Method
	URI         string // the Request-URI, verbatim
	From, To    string
	FromTag     string
	ToTag       string // "" outside of a dialog
	CallID      string
	CSeq        uint32
	Branch      string // branch of the top Via; if empty when sending, a random branch is used
	MaxForwards int    // 70 if the received request has none
	Headers     Headers
	Body        []byte
	Parts       []Part // further parts of the body; see [Part]

	// User is the authenticated user that sent a received request. The layer in front of call control sets it; it is
	// never read from the message.
	User string
	// Credential is the ID of the short-lived credential with which User has authenticated, if any.
	Credential string
	// Gateway is the authenticated gateway that sent the request. It is never read from the message itself.
	Gateway string
	// Over is the name of the gateway that sent this request to a Contact that we registered with it. It is empty for
	// other requests. The switch sets this field; it is never parsed from the message.
	Over string
	// Source is the sender of a received request, and Conn is the connection on which it arrived.
	Source Peer
	Conn   Conn
	// Dest is the destination of an outgoing request. Over TCP, TLS or WebSocket, the endpoint first looks for an open
	// connection that matches the fields Flow (the remote address) and FlowConn (the connection ID, or 0 for any). If
	// there is none, it reuses or opens a connection to Dest.Addr. Over UDP, FlowConn is the additional port from
	// which to send (see [PortConn]), or 0.
	Dest     Peer
	Flow     netip.AddrPort
	FlowConn Conn
	FlowLast bool // Flow does not lead to Dest, so use it only if Dest is unreachable

	// Size is the length in bytes of a received request.
	Size int
	// Since is when a received request has reached the first node. For a datagram, that is before it has waited in the socket's
	// buffer.
	Since time.Time

	vias   []string // received Via values; the top one has received and rport filled in
	sentBy string   // host:port of the top Via; when sending, empty selects the endpoint's own

	original *Message // kept for Endpoint.Unanswered if the request arrived over a connection

	viaParams string // parameters of the received top Via
	badCSeq   string // the received CSeq if it is not a number, to be echoed in the response
	unknown   bool   // the source of the received request is unknown
	rport     bool   // the received top Via has the rport parameter (RFC 3581)
	sum       uint64 // hash of the received datagram, to detect retransmissions; 0 on a stream
	replyTo   Peer   // where to send the responses (RFC 3261 section 18.2.2, RFC 3581)
}

// Response is a response, received or to be sent.
//
// A response to be sent is created by [Request.Response] or [InviteState.Response]. The caller may then add headers and
// set the body.
type Response struct {
	Status     int
	Reason     string
	From, To   string
	FromTag    string
	ToTag      string
	CallID     string
	CSeq       uint32
	CSeqMethod Method
	Branch     string // branch of the top Via, which in a received response is our own Via
	Headers    Headers
	Body       []byte
	Parts      []Part // further parts of the body; see [Part]

	// Source is the sender of a received response, and Conn is the connection on which it arrived.
	Source Peer
	Conn   Conn

	vias    []string
	dest    Peer
	flow    flow
	partial bool   // the request lacked From, To or Call-ID
	badCSeq string // the request's CSeq, if it could not be parsed
}

// SetContact adds our Contact header. If its host is a name, the Via uses that name as well.
func (r *Request) SetContact(uri string) {
	r.Headers.Add("Contact", "<"+uri+">")
	r.sentBy = nameIn(uri)
}

// SetBody sets the body and its Content-Type.
func (r *Request) SetBody(contentType string, body []byte) {
	r.Body = body
	r.Headers.Add("Content-Type", contentType)
}

// SetBody sets the body and its Content-Type.
func (r *Response) SetBody(contentType string, body []byte) {
	r.Body = body
	r.Headers.Add("Content-Type", contentType)
}

// tagged adds a tag to the value of a To header.
func tagged(to, tag string) string { return to + ";tag=" + tag }

// Response creates a response to a received request (RFC 3261 section 8.2.6.2). tag becomes the To-tag if the request
// has none. If tag is empty, a tag is derived from the request, except for a 100, which gets no tag.
func (r *Request) Response(status int, tag string) *Response {
	if tag == "" && status > 100 {
		tag = stableTag(r)
	}
	res := &Response{
		Status: status, Reason: ReasonPhrase(status),
		From: r.From, FromTag: r.FromTag, To: r.To, ToTag: r.ToTag,
		CallID: r.CallID, CSeq: r.CSeq, CSeqMethod: r.Method, Branch: r.Branch,
		vias: r.vias, dest: r.replyTo, flow: flow{r.Source.Addr, r.Conn}, badCSeq: r.badCSeq,
	}
	if r.ToTag == "" && tag != "" && r.To != "" {
		res.To, res.ToTag = tagged(r.To, tag), tag
	}
	if status == 100 {
		// RFC 3261 section 8.2.6.1: the sender uses Timestamp to measure the round trip.
		if stamp := r.Headers.Get("Timestamp"); stamp != "" {
			res.Headers.Add("Timestamp", stamp)
		}
	}
	if status > 100 && status < 300 && r.Method == INVITE {
		// RFC 3261 section 12.1.1: a response that creates a dialog repeats the Record-Route headers.
		for _, value := range r.Headers.All("Record-Route") {
			res.Headers.Add("Record-Route", value)
		}
	}
	return res
}

// Waited returns how long a received request has been in the switch.
func (r *Request) Waited(now time.Time) time.Duration {
	if r.Since.IsZero() {
		return 0
	}
	return max(now.Sub(r.Since), 0)
}
