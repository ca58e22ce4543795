package ras

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync/atomic"
	"time"

	"tandem/sip/h323/pdu"
)

const (
	// defaultLifetime is the time to live that is requested if the login sets none.
	defaultLifetime = time.Hour
	// shortestRefresh is the minimum interval between two registrations, even if the granted lifetime is shorter.
	shortestRefresh = 5 * time.Second
	// retryDelay is the delay before a failed registration is tried again, as in SIP.
	retryDelay = time.Minute
	// callBandwidth is the bandwidth that is requested for a call, in units of 100 bit/s. It allows G.711 in both
	// directions.
	callBandwidth = 1280
)

// ErrNotRegistered means that a call cannot be admitted because the endpoint is not registered.
var ErrNotRegistered = errors.New("the switch is not registered with the gatekeeper")

// Rejection is the reason with which a gatekeeper has rejected a request, such as "securityDenial".
type Rejection string

// Error returns the reason.
func (r Rejection) Error() string { return string(r) }

// Login describes a registration with a gatekeeper.
type Login struct {
	Gatekeeper netip.AddrPort
	Zone       string // the gatekeeper identifier; if empty, any gatekeeper at the address is accepted
	Alias      string
	Password   string           // if empty, no tokens are sent
	Lifetime   time.Duration    // the requested time to live; 0 means one hour
	Address    netip.AddrPort   // our RAS address
	Signalling []netip.AddrPort // our call signalling addresses
}

// Call holds the details of a call that are reported to a gatekeeper.
type Call struct {
	ID, Conference  pdu.GUID
	Reference       uint16
	Incoming        bool
	Calling, Called string
	Source          netip.AddrPort // the caller's call signalling address; may be missing
}

// Admitted is a gatekeeper's permission for a call.
type Admitted struct {
	To    netip.AddrPort // where the Setup must be sent
	Grant pdu.Grant
}

// Endpoint maintains one registration with a gatekeeper (H.323 section 7.2). It is safe for concurrent use.
type Endpoint struct {
	conn    *Conn
	login   Login
	session atomic.Pointer[session] // nil while there is no registration
	tried   chan struct{}           // closed after the first attempt to register
	lost    chan struct{}           // capacity 1; signals that the gatekeeper has forgotten the registration
}

// session holds what a gatekeeper has assigned to a registration.
type session struct {
	zone, id string
	signer   Signer
	signed   bool // the gatekeeper has signed its RCF
	lifetime time.Duration
}

// NewEndpoint returns an endpoint that is not registered yet. The caller must call Run.
func NewEndpoint(conn *Conn, login Login) *Endpoint {
	return &Endpoint{conn: conn, login: login, tried: make(chan struct{}), lost: make(chan struct{}, 1)}
}

// Run registers, and renews the registration after half of its lifetime, until ctx ends. It does not unregister. After
// each attempt it calls report with nil, a [Rejection] or another error.
func (e *Endpoint) Run(ctx context.Context, report func(error)) {
	for first := true; ; first = false {
		began := time.Now()
		s, err := e.refresh(ctx)
		if ctx.Err() == nil {
			e.session.Store(s)
			report(err)
		}
		if first {
			close(e.tried)
		}
		wait := retryDelay + rand.N(retryDelay/10)
		if err == nil {
			wait = max(s.lifetime/2, shortestRefresh)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		case <-e.lost:
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Until(began.Add(shortestRefresh))):
			}
		}
	}
}

// refresh renews the registration with a keep-alive. If that fails, it sends a full registration.
func (e *Endpoint) refresh(ctx context.Context) (*session, error) {
	if s := e.session.Load(); s != nil {
		if s, err := e.register(ctx, *s); err == nil {
			return s, nil
		}
	}
	s := session{zone: e.login.Zone, signer: Signer{Sender: e.login.Alias, Password: e.login.Password}}
	if e.login.Password != "" {
		s.signer.Methods = []pdu.Method{pdu.HMAC, pdu.CAT, pdu.SimpleMD5}
	}
	gcf, err := e.request(ctx, &session{zone: s.zone}, pdu.RAS{Kind: pdu.GRQ, Aliases: []string{e.login.Alias}, Methods: s.signer.Methods})
	if err != nil {
		return nil, err
	}
	if e.login.Password != "" && gcf.Methods != nil { // if the gatekeeper selects no method, we send tokens for all
		s.signer.Methods = gcf.Methods
	}
	s.zone = cmp.Or(gcf.Gatekeeper, s.zone)
	s.signer.Receiver = s.zone
	return e.register(ctx, s)
}

// register sends an RRQ, which is a keep-alive if the session already has an endpoint identifier.
func (e *Endpoint) register(ctx context.Context, s session) (*session, error) {
	lifetime := cmp.Or(e.login.Lifetime, defaultLifetime)
	rcf, err := e.request(ctx, &s, pdu.RAS{
		Kind: pdu.RRQ, KeepAlive: s.id != "", Aliases: []string{e.login.Alias}, Lifetime: uint32(lifetime / time.Second),
	})
	if err != nil {
		return nil, err
	}
	s.id, s.zone, s.signed = rcf.Endpoint, cmp.Or(rcf.Gatekeeper, s.zone), signed(rcf)
	s.lifetime = min(lifetime, cmp.Or(time.Duration(rcf.Lifetime)*time.Second, lifetime))
	return &s, nil
}

// request adds the values of the registration to a request, and returns the confirmation.
func (e *Endpoint) request(ctx context.Context, s *session, r pdu.RAS) (Message, error) {
	r.Gatekeeper, r.Endpoint, r.Address, r.Signalling = s.zone, s.id, e.login.Address, e.login.Signalling
	// Not every gatekeeper signs its confirmations, but one that has signed the registration must sign all of them. A
	// gatekeeper cannot sign the rejection of a wrong password.
	m, err := e.conn.Request(ctx, e.login.Gatekeeper, r, s.signer, func(m Message) bool {
		if m.Kind != r.Kind+1 || s.signer.Methods == nil {
			return true
		}
		return signed(m) && m.Verify(e.login.Password) || !signed(m) && !s.signed
	})
	if err == nil && m.Kind != r.Kind+1 {
		err = Rejection(cmp.Or(m.Reason, "unknownMessage"))
	}
	return m, err
}

// signed reports whether a message has an HMAC, which need not be valid.
func signed(m Message) bool {
	t, ok := m.Token()
	return ok && t.Method == pdu.HMAC
}

// Unregister ends the registration, if there is one. Run must have returned.
func (e *Endpoint) Unregister(ctx context.Context) error {
	s := e.session.Swap(nil)
	if s == nil {
		return nil
	}
	_, err := e.request(ctx, s, pdu.RAS{Kind: pdu.URQ, Aliases: []string{e.login.Alias}})
	return err
}

// Admit asks the gatekeeper to admit a call. It waits for the first attempt to register. It returns ErrNotRegistered, a
// [Rejection] or an error of [Conn.Request].
func (e *Endpoint) Admit(ctx context.Context, c Call) (Admitted, error) {
	arq := c.message(pdu.ARQ)
	if !c.Incoming {
		arq.Aliases = []string{e.login.Alias}
	}
	if c.Calling != "" {
		arq.Aliases = append(arq.Aliases, c.Calling)
	}
	s, acf, err := e.about(ctx, arq)
	if err != nil {
		return Admitted{}, err
	}
	// The gatekeeper must not make this node connect to its own local services.
	if to := acf.Destination.Addr(); !c.Incoming && !to.IsGlobalUnicast() && !(to.IsLoopback() && e.login.Gatekeeper.Addr().IsLoopback()) {
		return Admitted{}, fmt.Errorf("the gatekeeper has named the invalid destination %v", acf.Destination)
	}
	return Admitted{acf.Destination, pdu.Grant{Endpoint: s.id, Tokens: acf.Access}}, nil
}

// Disengage tells the gatekeeper that a call has ended. It returns the same errors as Admit.
func (e *Endpoint) Disengage(ctx context.Context, c Call) error {
	_, _, err := e.about(ctx, c.message(pdu.DRQ))
	return err
}

func (c Call) message(kind pdu.RASKind) pdu.RAS {
	return pdu.RAS{
		Kind: kind, CallID: c.ID, ConferenceID: c.Conference, Reference: c.Reference, Answering: c.Incoming,
		Called: c.Called, Source: c.Source, Bandwidth: callBandwidth,
	}
}

// about sends a request about a call. If the gatekeeper does not know the registration, Run registers again.
func (e *Endpoint) about(ctx context.Context, r pdu.RAS) (*session, Message, error) {
	select {
	case <-e.tried:
	case <-ctx.Done():
	}
	s := e.session.Load()
	if s == nil {
		return nil, Message{}, ErrNotRegistered
	}
	m, err := e.request(ctx, s, r)
	if err == Rejection("callerNotRegistered") || err == Rejection("invalidEndpointIdentifier") {
		e.registerAgain()
	}
	return s, m, err
}

func (e *Endpoint) registerAgain() {
	select {
	case e.lost <- struct{}{}:
	default:
	}
}

// Handle answers a request from the gatekeeper, and reports whether the message was such a request for this endpoint.
//
// The endpoint keeps no list of calls, because calls outlive the endpoint in a node failover. It therefore confirms
// each call that an information request (IRQ) asks about. A disengage request (DRQ) does not end the call here, so the
// gatekeeper must also release the call at the other party.
func (e *Endpoint) Handle(m Message) bool {
	s := e.session.Load()
	if s == nil || m.From.Addr() != e.login.Gatekeeper.Addr() || m.Endpoint != "" && m.Endpoint != s.id {
		return false
	}
	response := pdu.RAS{Kind: m.Kind + 1, Sequence: m.Sequence}
	switch m.Kind {
	case pdu.URQ:
		e.registerAgain() // the response to our keep-alive shows whether the request was genuine
	case pdu.IRQ:
		response.Endpoint, response.Aliases, response.Address, response.Signalling = s.id, []string{e.login.Alias}, e.login.Address, e.login.Signalling
		response.CallID, response.Reference, response.Bandwidth = m.CallID, m.Reference, callBandwidth
	case pdu.BRQ:
		response.Bandwidth = m.Bandwidth
	case pdu.DRQ:
	default:
		return false
	}
	if datagram, err := s.signer.Encode(response, time.Now()); err == nil {
		e.conn.Send(e.login.Gatekeeper, datagram)
	}
	return true
}
