// Package ingress filters traffic between the sockets and call control. It decides which packets are parsed, which
// senders must authenticate, and which new calls are rejected locally, before anything is written to the Raft log.
//
// The package never makes billing or routing decisions, and its limits apply to this node only. [Filter.Attach]
// installs the filter on a listener.
package ingress

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"strconv"
	"sync/atomic"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/node/call"
	"tandem/node/data/replica"
	"tandem/node/edge/admission"
	"tandem/node/edge/gateways"
	"tandem/node/edge/phones"
	"tandem/node/failover/listener"
	"tandem/sip"
)

// Prefixes of start lines, which identify a message before it is parsed.
var (
	inviteLine   = []byte("INVITE ")
	optionsLine  = []byte("OPTIONS ")
	registerLine = []byte("REGISTER ")
	cancelLine   = []byte("CANCEL ")
	ackLine      = []byte("ACK ")
	responseLine = []byte("SIP/2.0 ")
)

// h323Via is the Via protocol of the internal SIP messages of an H.323 call. It is used only to label rejections.
var h323Via = []byte("SIP/2.0/" + sip.H323.String())

// Rate limits for phones, in requests per second. After a power cut, all phones that share an address register at the same
// time. A REGISTER above its limit is dropped, and the phone retransmits it. On a connection, it gets 503 with Retry-After instead.
const (
	registersOfAddress = 100  // from an unproven address, and from the address and port of each registered device
	registersOfOffice  = 500  // by UDP from the other ports of a proven address; forged requests make us send as many challenges
	registersOfStreams = 4000 // the same over connections, whose source cannot be forged
	callsOfPhone       = 10
)

// Filter holds the dependencies and limits for filtering. All listeners of a node share one Filter.
type Filter struct {
	State       *replica.Replica
	Admission   *admission.Control
	Throttle    *admission.Throttle
	Calls       *call.Control
	Phones      *phones.Service
	Gateways    *gateways.Directory
	Open        *atomic.Bool // true if any phone or gateway may call from any address
	Roaming     *atomic.Bool // true if a carrier may register or call from any address; network lists do not apply to carriers
	MaxCPS      int          // new calls per second; 0 means no limit
	Serving     func() bool
	CommitDelay func() (time.Duration, bool)
	WriteDelay  func() time.Duration
	Logger      *slog.Logger
}

// Attach adds the filter to cfg, the configuration of the SIP endpoint of listener l. Incoming messages then pass
// through the filter before they reach call control.
func (f *Filter) Attach(l *listener.Listener, cfg *sip.Config) (err error) {
	a := &admitter{f: f, listener: l, next: l.Calls}
	cfg.Handler, cfg.Gate, cfg.HasCapacity = a, a.gate, f.hasCapacity
	cfg.Known, cfg.Live, cfg.StrictCancel = a.known, f.Calls.OfLiveCall, true
	cfg.Limited = func(limit sip.Limit, peer netip.Addr) { f.Admission.Limits.Note(limit, peer.String()) }
	known := cfg.Known
	cfg.Intercept = func(m sip.Message) bool { return l.Intercept(m, known) }
	a.phones, err = f.Phones.Listener(l.IP, l.Group[0].Public)
	if l.Calls != nil {
		l.Calls.Authenticate = a.phones.Subscriber
	}
	a.phones.Epoch = l.Address.Epoch
	a.phones.Replace = func(earlier sip.Conn, req *sip.Request) { l.Endpoint.Replace(earlier, req) }
	return err
}

// gate reports whether a SIP packet should be parsed. It drops packets from unknown sources, unless they come from a
// trusted network.
func (a *admitter) gate(src netip.AddrPort, packet []byte) bool {
	f := a.f
	isInvite := bytes.HasPrefix(packet, inviteLine)
	switch {
	case f.Admission.Known(src.Addr()) || f.Admission.Trusted(src.Addr()):
		return true
	case f.Calls.InDialog(packet): // a carrier's Contact may differ from the addresses that we dial
		return true
	case f.Open.Load() && f.hears(src, packet): // phones may send from any address
		return true
	}
	attempt := admission.Refusal{Source: src, Reason: core.EndUnknownSource, Packet: packet, NotCall: !isInvite}
	if isInvite && bytes.Contains(packet, h323Via) {
		attempt.Protocol = directory.H323
	}
	if startsAttempt(packet) && !f.Admission.Blocked(f.State, src.Addr(), func() admission.Refusal { return attempt }) && isInvite {
		f.Admission.Refused(time.Now(), attempt)
	}
	return false
}

// startsAttempt is false for a message that only continues an earlier attempt. An empty packet is a new connection.
func startsAttempt(packet []byte) bool {
	return !bytes.HasPrefix(packet, responseLine) && !bytes.HasPrefix(packet, cancelLine) && !bytes.HasPrefix(packet, ackLine)
}

// hears reports whether to parse a packet that does not come from a gateway but may come from a phone. OPTIONS requests
// are dropped unless a phone is registered from the source, because scanners use them. An unauthenticated source must
// begin with a REGISTER or an INVITE. Any message that may belong to a call is accepted.
func (f *Filter) hears(src netip.AddrPort, packet []byte) bool {
	switch {
	case len(packet) == 0: // a new connection that has sent nothing yet
		return true
	case bytes.HasPrefix(packet, optionsLine): // a PBX disables a trunk that does not answer OPTIONS
		return f.Phones.RegisteredFrom(src)
	case !startsAttempt(packet):
		return true
	case bytes.HasPrefix(packet, registerLine), bytes.HasPrefix(packet, inviteLine), hasToTag(packet):
		return true
	}
	return !f.Phones.Unproven(src.Addr())
}

// hasToTag reports whether an unparsed message has a To tag and thus belongs to a dialog. It accepts the long and the
// compact header name (RFC 3261 section 7.3.3).
func hasToTag(packet []byte) bool {
	for line := range bytes.Lines(packet) {
		name, value, _ := bytes.Cut(line, []byte{':'})
		if name = bytes.TrimRight(name, " \t"); bytes.EqualFold(name, []byte("To")) || bytes.EqualFold(name, []byte("t")) {
			return bytes.Contains(value, []byte(";tag="))
		}
	}
	return false
}

// admitter is the sip.Handler in front of call control. It takes one token from the mapping gateway's rate limiter for
// each new call, so that a flood from an authorised gateway is stopped before it reaches the log (RULES.md, rule 9).
type admitter struct {
	f        *Filter
	listener *listener.Listener
	phones   *phones.Listener
	next     sip.Handler
}

// Rejections that a node sends on its own, without committing anything to the replicated log.
var (
	sipForbidden = refusal{status: 403, cause: 21}
	sipCPS       = refusal{status: 503, cause: 42}
	// sipFull is the rejection for calls above this node's calls-per-second limit. Its Retry-After is one second,
	// because the limit is counted per second.
	sipFull = refusal{status: 503, cause: 42, wait: 1}
)

// Request implements sip.Handler.
func (a *admitter) Request(req *sip.Request, tx *sip.ServerTx) {
	if a.passes(req, tx) {
		a.next.Request(req, tx)
	} else if req.Method == sip.INVITE && req.ToTag == "" && a.known(req.Source.Addr.Addr()) {
		a.f.Throttle.Withdraw()
	}
}

// known reports whether a source is this listener, a gateway, or has authenticated. The throttle counts only
// the calls of such sources.
func (a *admitter) known(src netip.Addr) bool {
	return src == a.listener.IP || a.f.Admission.Known(src) || !a.f.Phones.Unproven(src)
}

// passes reports whether a request continues to call control. Otherwise it has answered or dropped the request.
func (a *admitter) passes(req *sip.Request, tx *sip.ServerTx) bool {
	if req.Method == sip.INVITE && req.ToTag != "" && tx != nil && !a.f.Serving() {
		a.later(req, tx)
		return false
	}
	inDialog := req.ToTag != "" && req.Method != sip.REGISTER // the registrar ignores the tag
	if !inDialog && tx != nil && !a.forwarded(req) && a.f.shutOut(req) {
		a.drop(req, tx)
		return false
	}
	if req.Method == sip.REGISTER && tx != nil && a.f.Open.Load() {
		if a.f.mayRegister(req.Source) {
			a.phones.Register(req, tx)
		} else {
			a.phones.Postpone(req, tx)
		}
		return false
	}
	if req.Method == sip.INVITE && req.ToTag == "" && tx != nil && !a.forwarded(req) {
		now, src := time.Now(), req.Source.Addr
		req.Gateway, req.Over = a.f.Gateways.MappingGatewayOf(req)
		proven := req.Gateway != ""
		switch {
		case proven:
		case a.f.Open.Load() && protocolOf(req) == directory.SIP && (!a.f.Admission.Known(src.Addr()) || a.f.Phones.NeedsPassword(req)):
			if req.User, req.Gateway, proven = a.phones.Caller(req, tx); !proven {
				return false
			}
		case !a.f.Admission.Known(src.Addr()):
			a.refuse(now, req, tx, core.EndUnknownSource, sipForbidden)
			return false
		case !a.f.Admission.Admit(now, src.Addr()) && !a.f.urgent(req):
			a.refuse(now, req, tx, core.EndCPS, sipCPS)
			return false
		}
		if proven && !a.f.mayCall(now, req) && !a.f.urgent(req) {
			a.refuse(now, req, tx, core.EndCPS, sipCPS)
			return false
		}
		// Check the node's own limit last, so that calls rejected for other reasons do not count against that limit.
		if !a.f.withinCallRate(req) && !a.f.urgent(req) {
			a.refuse(now, req, tx, core.EndOverload, sipFull)
			return false
		}
	}
	return true
}

// protocolOf returns H323 if the request was translated from an H.323 call, and SIP otherwise.
func protocolOf(req *sip.Request) directory.Protocol {
	if req.Source.Transport == sip.H323 {
		return directory.H323
	}
	return directory.SIP
}

// mayRegister reports whether a REGISTER is within the rate limit of its source. A registered device has its own limit, which
// others at its IP address cannot use up. So has each transport, so that spoofed UDP datagrams cannot lock out a phone that
// uses a connection.
func (f *Filter) mayRegister(from sip.Peer) bool {
	src := from.Addr.Addr()
	if f.Admission.Known(src) || f.Admission.Trusted(src) {
		return true
	}
	sender, rate := admission.Sender{Addr: sip.Network(src), Name: from.Transport.String()}, uint32(registersOfAddress)
	switch {
	case f.Phones.Unproven(src):
		return f.Admission.Within(time.Now(), sender, rate)
	case f.Phones.RegisteredFrom(from.Addr):
		sender.Name = from.String()
	case from.Transport.Stream():
		rate = registersOfStreams
	default:
		rate = registersOfOffice
	}
	return f.Admission.WithinLimit(admission.LimitRegistrations, src.String(), sender, rate)
}

// withinCallRate reports whether a new call is within this node's limit of calls per second, MaxCPS. It also counts the
// call toward that limit.
func (f *Filter) withinCallRate(req *sip.Request) bool {
	return f.MaxCPS <= 0 ||
		f.Admission.WithinLimit(admission.LimitCalls, req.Source.Addr.Addr().String(), admission.Sender{Name: "this node"}, uint32(f.MaxCPS))
}

// hasCapacity reports whether the cluster has capacity for a new call, before any work is spent on the call. Emergency
// calls are always admitted.
func (f *Filter) hasCapacity(src netip.AddrPort, req *sip.Request, queued int) bool {
	now := time.Now()
	from := f.Admission.SenderAt(src.Addr())
	measure := func() (l admission.Load) {
		l.Commit, l.Committing = f.CommitDelay()
		l.Write, l.Lag = f.WriteDelay(), max(req.Waited(now), f.Calls.Lag())
		l.Overflowed, l.Adopted = f.Calls.Overflowed(), f.Calls.Stats().Get(call.Adoptions)
		return l
	}
	if f.Throttle.Admit(now, from, queued+f.Calls.Pending(), measure) {
		return true
	}
	if f.urgent(req) {
		f.Throttle.Exempt(from)
		return true
	}
	f.Admission.Refused(now, admission.Refusal{Source: src, Protocol: protocolOf(req), Reason: core.EndOverload, Status: 503})
	return false
}

// urgent reports whether req calls an emergency number. Such calls are exempt from all limits, here and in the state
// machine.
func (f *Filter) urgent(req *sip.Request) (urgent bool) {
	if _, sos := number.Service(req.URI); sos {
		f.State.View(func(s *fsm.State) { urgent = s.Lists.Emergency(s.Lists.AnyEmergency()) })
		return urgent
	}
	uri, err := sip.ParseURI(req.URI)
	if err != nil {
		return false
	}
	callee, err := number.Normalise(uri.User)
	if err != nil {
		return false
	}
	f.State.View(func(s *fsm.State) { urgent = s.Lists.Emergency(callee.Digits) })
	return urgent
}

// mayCall reports whether a call is within its sender's limit of calls per second. It applies to senders that are not
// identified by IP address alone. These are phones and mapping gateways that use a password, and gateways with which
// this switch has registered.
func (f *Filter) mayCall(now time.Time, req *sip.Request) bool {
	if req.Gateway == "" {
		return f.Admission.WithinLimit(admission.LimitCalls, req.Source.Addr.Addr().String(), admission.Sender{Name: "phone " + req.User}, callsOfPhone)
	}
	var rate uint32
	f.State.View(func(s *fsm.State) {
		g, _ := s.Directory.MappingGateway(req.Gateway)
		rate = g.MaxCPS
	})
	sender := admission.Sender{Name: "gateway " + req.Gateway}
	if rate == 0 {
		return f.Admission.WithinLimit(admission.LimitCalls, req.Gateway, sender, admission.DefaultCPS)
	}
	return f.Admission.Within(now, sender, rate)
}

// Canceled implements sip.Handler.
func (a *admitter) Canceled(tx *sip.ServerTx, cancel *sip.Request) { a.next.Canceled(tx, cancel) }

// AckTimeout implements sip.Handler.
func (a *admitter) AckTimeout(tx *sip.ServerTx) { a.next.AckTimeout(tx) }

// UnmatchedResponse implements sip.Handler.
func (a *admitter) UnmatchedResponse(res *sip.Response) { a.next.UnmatchedResponse(res) }

// refusal is a SIP rejection that this node sends without committing anything to the Raft log.
type refusal struct {
	status, cause int
	wait          int // Retry-After in seconds; 0 omits the header
}

// refuse rejects an incoming call. It also records the rejection, which admission control reports later.
func (a *admitter) refuse(now time.Time, req *sip.Request, tx *sip.ServerTx, why core.EndReason, with refusal) {
	refused := admission.Refusal{Source: req.Source.Addr, Protocol: protocolOf(req), Reason: why, Status: uint16(with.status)}
	if why == core.EndUnknownSource { // security reviews need the numbers; skip them for overload rejections
		refused.Caller, refused.Callee = admission.UserOf(req.From), admission.UserOf(req.URI)
	}
	a.f.Admission.Refused(now, refused)
	res := req.Response(with.status, a.listener.Endpoint.NewIdentifier())
	res.Headers.Add("Reason", "Q.850;cause="+strconv.Itoa(with.cause))
	if with.wait > 0 {
		res.Headers.Add("Retry-After", strconv.Itoa(with.wait))
	}
	if err := tx.Respond(res); err != nil {
		a.f.Logger.Debug("sending a rejection failed", "to", req.Source.Addr, "err", err)
	}
}

// shutOut reports whether a request comes from an address that an operator has blocked or excluded, and counts it if so.
func (f *Filter) shutOut(req *sip.Request) bool {
	attempt := func() admission.Refusal {
		return admission.Refusal{
			Source: req.Source.Addr, Protocol: protocolOf(req), Reason: core.EndUnknownSource, NotCall: req.Method != sip.INVITE,
			Caller: admission.UserOf(req.From), Callee: admission.UserOf(req.URI),
			Packet: fmt.Append(nil, req.Source.Addr, req.Method, req.CallID, req.CSeq),
		}
	}
	if f.Admission.Blocked(f.State, req.Source.Addr.Addr(), attempt) {
		return true
	}
	excluded := f.excluded(req)
	if excluded && req.Method == sip.INVITE {
		f.Admission.Refused(time.Now(), attempt())
	}
	return excluded
}

// excluded reports whether a request comes from an unknown address from which the network lists let no customer log in.
// A challenge would only show the switch to a scanner (SS_REPLY_UNAUTHORIZED). Emergency calls are exempt from network lists.
func (f *Filter) excluded(req *sip.Request) (out bool) {
	if src := req.Source.Addr.Addr(); !f.Admission.Known(src) && !f.Admission.Trusted(src) {
		f.State.View(func(s *fsm.State) { out = s.Lists.BlockingNetworkList("", core.Addr{IP: src.As16()}) != "" })
	}
	return out && !f.Roaming.Load() && !f.urgent(req)
}

// drop discards a request without a response.
func (a *admitter) drop(req *sip.Request, tx *sip.ServerTx) {
	if err := tx.Drop(); err != nil {
		a.f.Logger.Debug("dropping a request failed", "from", req.Source.Addr, "err", err)
	}
}

// later rejects a re-INVITE with 500 and Retry-After, so that the peer retries it (RFC 3261 section 14.2).
func (a *admitter) later(req *sip.Request, tx *sip.ServerTx) {
	res := req.Response(500, "")
	res.Headers.Add("Retry-After", "5")
	if err := tx.Once(res); err != nil {
		a.f.Logger.Debug("sending a rejection failed", "to", req.Source.Addr, "err", err)
	}
}

// forwarded reports whether an INVITE is one that the switch sent to itself to forward a call. Such a call has already
// passed admission control.
func (a *admitter) forwarded(req *sip.Request) bool {
	if req.Source.Addr.Addr() != a.listener.IP {
		return false
	}
	_, ok := a.listener.Calls.Forwarded(req)
	return ok
}
