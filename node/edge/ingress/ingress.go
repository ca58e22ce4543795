// Package ingress stands between the sockets and call control. It decides what is parsed, who
// has to authenticate, and which new calls are refused before they cost a commit.
//
// It never decides on money or routes, and its limits are this node's alone.
// [Filter.Attach] puts it before a listener.
package ingress

import (
	"bytes"
	"cmp"
	"log/slog"
	"net/netip"
	"strconv"
	"sync/atomic"
	"time"

	"tandem/fsm"
	"tandem/fsm/number"
	"tandem/node/call"
	"tandem/node/data/replica"
	"tandem/node/edge/admission"
	"tandem/node/edge/gateways"
	"tandem/node/edge/phones"
	"tandem/node/failover/listener"
	"tandem/sip"
)

// The beginnings by which messages are recognised before they are parsed.
var (
	inviteLine   = []byte("INVITE ")
	optionsLine  = []byte("OPTIONS ")
	registerLine = []byte("REGISTER ")
	cancelLine   = []byte("CANCEL ")
	ackLine      = []byte("ACK ")
	responseLine = []byte("SIP/2.0 ")
)

// What phones may send a second. Those behind one address all come back after a
// power cut, and what is dropped then is repeated.
const (
	registersOfAddress = 100
	callsOfPhone       = 10
)

// Filter is what the decisions are made with; all of it is shared by the listeners of a node.
type Filter struct {
	State       *replica.Replica
	Admission   *admission.Control
	Throttle    *admission.Throttle
	Calls       *call.Control
	Phones      *phones.Service
	Gateways    *gateways.Directory
	Open        *atomic.Bool // there are phones or gateways that may call from anywhere
	MaxCPS      int          // new calls a second; 0: no limit
	Serving     func() bool
	CommitDelay func() (time.Duration, bool)
	Logger      *slog.Logger
}

// Attach puts the filter before the calls of a listener whose endpoint is being configured.
func (f *Filter) Attach(l *listener.Listener, cfg *sip.Config) (err error) {
	a := &admitter{f: f, listener: l, next: l.Calls}
	cfg.Handler, cfg.Gate, cfg.Room = a, a.gate, f.room
	cfg.Known = func(src netip.Addr) bool { return f.Admission.Known(src) || !f.Phones.Unproven(src) }
	a.phones, err = f.Phones.Listener(l.IP, l.Public)
	return err
}

// gate drops what this listener does not take, before it is parsed: what comes from
// nobody we know, and everything but INVITEs, to refuse them, while the node may
// not speak. What it drops is repeated, and finds the owner then. Trusted networks
// pass: call control answers them.
func (a *admitter) gate(src netip.AddrPort, packet []byte) bool {
	f := a.f
	isInvite := bytes.HasPrefix(packet, inviteLine)
	takes := a.listener.Intake()
	switch {
	case takes == listener.TakesNothing, takes == listener.TakesCalls && isInvite:
		return false
	case !f.Serving() && len(packet) > 0 && !isInvite:
		return false
	case f.Admission.Known(src.Addr()) || f.Admission.Trusted(src.Addr()):
		return true
	case f.Calls.InDialog(packet): // a carrier's Contact may be none of the addresses that we dial
		return true
	case f.Open.Load(): // phones are anywhere
		return f.hears(src, packet)
	}
	if isInvite { // an illegal call
		f.Admission.Refused(time.Now(), admission.Refusal{Source: src, Reason: fsm.EndUnknownSource, Packet: packet})
	}
	return false
}

// hears says whether a packet from no gateway may be a phone's. Scanners ask with OPTIONS and
// get nothing, nor does a source that begins with anything but a REGISTER or a call. What may
// belong to a call passes.
func (f *Filter) hears(src netip.AddrPort, packet []byte) bool {
	switch {
	case len(packet) == 0: // a connection that has said nothing yet
		return true
	case bytes.HasPrefix(packet, optionsLine): // a PBX takes a trunk out of service that does not answer it
		return f.Phones.RegisteredFrom(src)
	case bytes.HasPrefix(packet, responseLine), bytes.HasPrefix(packet, cancelLine), bytes.HasPrefix(packet, ackLine):
		return true
	case bytes.HasPrefix(packet, registerLine), bytes.HasPrefix(packet, inviteLine), hasToTag(packet):
		return true
	}
	return !f.Phones.Unproven(src.Addr())
}

// hasToTag reports whether a message that has not been parsed belongs to a dialog, as
// its To header says in either form (RFC 3261 section 7.3.3).
func hasToTag(packet []byte) bool {
	for line := range bytes.Lines(packet) {
		name, value, _ := bytes.Cut(line, []byte{':'})
		if name = bytes.TrimRight(name, " \t"); bytes.EqualFold(name, []byte("To")) || bytes.EqualFold(name, []byte("t")) {
			return bytes.Contains(value, []byte(";tag="))
		}
	}
	return false
}

// admitter stands before call control: it takes one token of the ingress for
// each new call, so that a flood through an authorised gateway ends here and
// not in the log (RULES.md, rule 9).
type admitter struct {
	f        *Filter
	listener *listener.Listener
	phones   *phones.Listener
	next     sip.Handler
}

// The refusals of a node by itself.
var (
	sipForbidden = refusal{status: 403, cause: 21}
	sipCPS       = refusal{status: 503, cause: 42}
	// sipFull sends the caller to another node, for as long as a second's calls take.
	sipFull = refusal{status: 503, cause: 42, wait: 1}
)

// Request implements sip.Handler.
func (a *admitter) Request(req *sip.Request, tx *sip.ServerTx) {
	if req.Method == sip.INVITE && req.ToTag != "" && tx != nil && !a.f.Serving() {
		a.later(req, tx)
		return
	}
	if req.ToTag == "" && tx != nil && a.f.shutOut(req.Source.Addr.Addr()) {
		a.shut(req, tx)
		return
	}
	if req.Method == sip.REGISTER && tx != nil && a.f.Open.Load() {
		if a.f.mayRegister(req.Source) {
			a.phones.Register(req, tx)
		} else {
			a.drop(req, tx)
		}
		return
	}
	if req.Method == sip.INVITE && req.ToTag == "" && tx != nil {
		now, src := time.Now(), req.Source.Addr
		req.Gateway, req.Over = a.f.Gateways.IngressOf(req)
		proven := req.Gateway != ""
		switch {
		case proven:
		case !a.f.Admission.Known(src.Addr()) && a.f.Open.Load():
			if req.User, req.Gateway, proven = a.phones.Caller(req, tx); !proven {
				return
			}
		case !a.f.Admission.Known(src.Addr()):
			a.refuse(now, req, tx, fsm.EndUnknownSource, sipForbidden)
			return
		case !a.f.Admission.Admit(now, src.Addr()) && !a.f.urgent(req):
			a.refuse(now, req, tx, fsm.EndCPS, sipCPS)
			return
		}
		if proven && !a.f.mayCall(now, req) && !a.f.urgent(req) {
			a.refuse(now, req, tx, fsm.EndCPS, sipCPS)
			return
		}
		// The last question, so that nobody takes the room who may not call.
		if !a.f.hasRoom(now) && !a.f.urgent(req) {
			a.refuse(now, req, tx, fsm.EndOverload, sipFull)
			return
		}
	}
	a.next.Request(req, tx)
}

// mayRegister takes a token of the address that a REGISTER comes from. Each transport has
// its own, so that forged datagrams do not keep out a phone that connects.
func (f *Filter) mayRegister(from sip.Peer) bool {
	src := from.Addr.Addr()
	return f.Admission.Known(src) || f.Admission.Trusted(src) ||
		f.Admission.Within(time.Now(), admission.Sender{Addr: sip.Network(src), Name: from.Transport.String()}, registersOfAddress)
}

// hasRoom takes a token of the node's own.
func (f *Filter) hasRoom(now time.Time) bool {
	most := f.MaxCPS
	return most <= 0 || f.Admission.Within(now, admission.Sender{Name: "this node"}, uint32(most))
}

// room says whether the cluster has time for a new call, before it costs anything.
func (f *Filter) room(src netip.AddrPort, req *sip.Request, queued int) bool {
	now := time.Now()
	if f.Throttle.Admit(now, queued+f.Calls.Pending(), f.CommitDelay) || f.urgent(req) {
		return true
	}
	f.Admission.Refused(now, admission.Refusal{Source: src, Reason: fsm.EndOverload, Status: 503})
	return false
}

// urgent reports a call to an emergency number, which no limit holds back,
// here as little as in the state machine.
func (f *Filter) urgent(req *sip.Request) (urgent bool) {
	uri, err := sip.ParseURI(req.URI)
	if err != nil {
		return false
	}
	callee, err := number.Normalise(uri.User)
	if err != nil {
		return false
	}
	f.State.View(func(s *fsm.State) { urgent = s.Emergency(callee.Digits) })
	return urgent
}

// mayCall takes a token of a sender that is known by more than its address: a phone or a
// mapping gateway that has shown a password, or a gateway that calls where we have registered.
func (f *Filter) mayCall(now time.Time, req *sip.Request) bool {
	if req.Gateway == "" {
		return f.Admission.Within(now, admission.Sender{Name: "phone " + req.User}, callsOfPhone)
	}
	var rate uint32
	f.State.View(func(s *fsm.State) {
		g, _ := s.MappingGateway(req.Gateway)
		rate = g.MaxCPS
	})
	return f.Admission.Within(now, admission.Sender{Name: "gateway " + req.Gateway}, cmp.Or(rate, admission.DefaultCPS))
}

// Canceled implements sip.Handler.
func (a *admitter) Canceled(tx *sip.ServerTx, cancel *sip.Request) { a.next.Canceled(tx, cancel) }

// AckTimeout implements sip.Handler.
func (a *admitter) AckTimeout(tx *sip.ServerTx) { a.next.AckTimeout(tx) }

// UnmatchedResponse implements sip.Handler.
func (a *admitter) UnmatchedResponse(res *sip.Response) { a.next.UnmatchedResponse(res) }

// refusal is an answer that needs no log entry (RULES.md, Refusals).
type refusal struct {
	status, cause int
	wait          int // Retry-After, in seconds; 0: none
}

// refuse answers a call and counts it for the next report.
func (a *admitter) refuse(now time.Time, req *sip.Request, tx *sip.ServerTx, why fsm.EndReason, with refusal) {
	a.f.Admission.Refused(now, admission.Refusal{Source: req.Source.Addr, Reason: why, Status: uint16(with.status)})
	res := req.Response(with.status, a.listener.Endpoint.NewIdentifier())
	res.Headers.Add("Reason", "Q.850;cause="+strconv.Itoa(with.cause))
	if with.wait > 0 {
		res.Headers.Add("Retry-After", strconv.Itoa(with.wait))
	}
	if err := tx.Respond(res); err != nil {
		a.f.Logger.Debug("refusal not sent", "to", req.Source.Addr, "err", err)
	}
}

// shutOut says whether an operator has blocked an address.
func (f *Filter) shutOut(source netip.Addr) (out bool) {
	f.State.View(func(s *fsm.State) {
		b, ok := s.AddressBan(fsm.Addr{IP: sip.Network(source).As16()}, "")
		out = ok && b.Manual
	})
	return out
}

// shut leaves a request from an address without an answer that an operator has blocked.
func (a *admitter) shut(req *sip.Request, tx *sip.ServerTx) {
	if req.Method == sip.INVITE {
		a.f.Admission.Refused(time.Now(), admission.Refusal{Source: req.Source.Addr, Reason: fsm.EndBlocked})
	}
	a.drop(req, tx)
}

// drop leaves a request without an answer.
func (a *admitter) drop(req *sip.Request, tx *sip.ServerTx) {
	if err := tx.Drop(); err != nil {
		a.f.Logger.Debug("request not dropped", "from", req.Source.Addr, "err", err)
	}
}

// later asks for a re-INVITE again (RFC 3261 section 14.2).
func (a *admitter) later(req *sip.Request, tx *sip.ServerTx) {
	res := req.Response(500, "")
	res.Headers.Add("Retry-After", "5")
	if err := tx.Once(res); err != nil {
		a.f.Logger.Debug("refusal not sent", "to", req.Source.Addr, "err", err)
	}
}
