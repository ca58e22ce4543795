package gatekeeper

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/node/data/replica"
	"tandem/node/edge/internal/claims"
	"tandem/node/edge/internal/trunks"
	"tandem/sip/h323"
	"tandem/sip/h323/ras"
)

const (
	rpcCall = "gatekeeper.call"
	// admitWait is the timeout for a gatekeeper's response to an admission or disengage request.
	admitWait = 8 * time.Second
	// maxWaiting limits the pending admission requests from other nodes. A node serves 64 RPCs of a peer at a time, and
	// an unresponsive gatekeeper must not block all of these RPCs.
	maxWaiting = 48
)

// carrier is a routing gateway that requires us to register with its gatekeeper.
type carrier struct {
	gateway directory.RoutingGateway
	addrs   []netip.AddrPort // call signalling addresses; the gatekeeper is at the IP of the first
}

func (s *Service) carrierOf(g *directory.RoutingGateway) *carrier {
	c := &carrier{gateway: *g}
	for _, a := range g.Addrs {
		c.addrs = append(c.addrs, replica.AddrPort(a))
	}
	if c.addrs == nil {
		c.addrs = s.cfg.Gateways.Resolve(g.Host, g.Transport(), 0)
	}
	return c
}

// login is a registration with a carrier's gatekeeper that this node maintains.
type login struct {
	settings ras.Login
	socket   *socket
	endpoint *ras.Endpoint
	stop     context.CancelCauseFunc
	done     chan struct{} // closed when the registration has ended
}

// errUnwanted is the cancellation cause that makes a login unregister from the gatekeeper. It is not used when a
// registration moves to another node, because a gatekeeper ends the calls of an endpoint that unregisters.
var errUnwanted = errors.New("the registration is no longer wanted")

// registrant returns the service address that registers with a gateway's gatekeeper.
func (s *Service) registrant(g *directory.RoutingGateway) (a members.Address, ok bool) {
	s.cfg.State.View(func(st *fsm.State) { a, ok = st.Directory.Registrant(g) })
	return a, ok
}

// syncLogins starts and stops the registrations of this node's service addresses.
func (s *Service) syncLogins(ctx context.Context, carriers []claims.Claim[*carrier], running *sync.WaitGroup) {
	logins, handled := maps.Clone(*s.logins.Load()), map[string]bool{}
	for _, c := range carriers {
		g := &c.Value.gateway
		a, ok := s.registrant(g)
		k, old := s.sockets[s.cfg.Listeners.Find(a.IP)], logins[g.ID]
		handled[g.ID] = ok
		if !ok || k == nil || k.packet == nil || len(c.Value.addrs) == 0 {
			if ok && old != nil {
				old.stop(nil)
			}
			continue
		}
		settings := s.loginOf(c.Value, k)
		switch {
		case old == nil:
			logins[g.ID] = s.startLogin(ctx, g.ID, k, settings, running)
		case old.settings.Alias != settings.Alias || old.settings.Gatekeeper != settings.Gatekeeper:
			old.stop(errUnwanted)
		case old.socket != k || !reflect.DeepEqual(old.settings, settings):
			old.stop(nil) // the next RRQ replaces the registration
		}
	}
	for id, l := range logins {
		select {
		case <-l.done:
			delete(logins, id)
			s.Wake() // a replacement login can start now
		default:
			if !handled[id] {
				l.stop(errUnwanted)
			}
		}
	}
	s.logins.Store(&logins)
}

// loginOf returns the settings for registering with a carrier's gatekeeper. They list up to maxAddresses service
// addresses, because any node may send and receive the carrier's calls.
func (s *Service) loginOf(c *carrier, k *socket) ras.Login {
	l := &c.gateway.Login
	credentials, _ := s.cfg.Gateways.Login(c.gateway.ID) // the password is optional: the gatekeeper may check the address
	return ras.Login{
		Gatekeeper: netip.AddrPortFrom(c.addrs[0].Addr(), cmp.Or(l.Port, ras.Port)), Zone: l.Zone,
		Alias: l.User, Password: credentials.Password, Lifetime: l.Expires,
		Address: netip.AddrPortFrom(k.at.Advertised(c.addrs[0].Addr()), ras.Port), Signalling: s.addresses(k.at, c.addrs[0].Addr(), s.cfg.CallPort),
	}
}

func (s *Service) startLogin(ctx context.Context, gateway string, k *socket, settings ras.Login, running *sync.WaitGroup) *login {
	l := &login{settings: settings, socket: k, endpoint: ras.NewEndpoint(k.Conn, settings), done: make(chan struct{})}
	wanted, stop := context.WithCancelCause(ctx)
	l.stop = stop
	running.Go(func() {
		defer s.Wake()
		defer close(l.done)
		for !s.serves(k.at) && wanted.Err() == nil {
			time.Sleep(arrivalPoll)
		}
		contain.Restart(wanted, s.cfg.Logger, "gatekeeper", func() {
			l.endpoint.Run(wanted, func(err error) { s.report(gateway, k, err) })
		})
		if context.Cause(wanted) == errUnwanted {
			_ = l.endpoint.Unregister(ctx) // the registration expires anyway
		}
	})
	return l
}

// report records the result of an H.323 registration as a SIP status: 200, 403 or 408.
func (s *Service) report(gateway string, k *socket, err error) {
	r := trunks.Report{Gateway: gateway, ServiceAddr: k.at.IP, Status: 200}
	if err != nil {
		r.Status, r.Reason = 403, err.Error()
		if errors.Is(err, ras.ErrTimeout) {
			r.Status = 408
		}
		s.cfg.Logger.Warn("registration failed", "gateway", gateway, "status", r.Status, "reason", r.Reason)
	}
	s.cfg.Gateways.Registered(r)
}

// Admit implements [h323.Config.Admit]. A call needs admission only if its peer is a routing gateway that requires us
// to register with its gatekeeper. For an outgoing call, Admit adds the gatekeeper's grant to the Setup.
func (s *Service) Admit(ctx context.Context, a h323.Admission) (to netip.AddrPort, done func(), err error) {
	carriers := s.settings.carriers.All()
	i := slices.IndexFunc(carriers, func(each claims.Claim[*carrier]) bool {
		c := each.Value
		return !c.gateway.Disabled && (slices.Contains(c.addrs, a.Peer) || a.Incoming && s.cfg.Gateways.Belongs(c.gateway.ID, false, a.Peer.Addr()))
	})
	if i < 0 {
		return a.Peer, nil, nil
	}
	g, m := &carriers[i].Value.gateway, a.Setup
	q := question{Gateway: g.ID, Call: ras.Call{
		ID: m.CallID, Conference: m.ConferenceID, Reference: m.Reference, Incoming: a.Incoming,
		Calling: m.Calling.Digits, Called: m.Called.Digits, Source: m.Source,
	}}
	done = func() {
		s.start(func(ctx context.Context) {
			if _, err := s.ask(ctx, g, question{Gateway: g.ID, Call: q.Call, Ended: true}); err != nil {
				s.cfg.Logger.Debug("reporting the end of a call to the gatekeeper failed", "gateway", g.ID, "err", err)
			}
		})
	}
	if a.Resumed {
		return a.Peer, done, nil
	}
	admitted, err := s.ask(ctx, g, q)
	if err != nil {
		if s.stats.NotAdmitted.Add(1); ctx.Err() != nil {
			done() // the gatekeeper may have admitted the call after all
		}
		return to, nil, fmt.Errorf("gatekeeper of %q: %w", g.ID, err)
	}
	s.stats.Admitted.Add(1)
	m.Grant = admitted.Grant
	return admitted.To, done, nil
}

// question asks a gatekeeper to admit a call, or tells it that the call has ended.
type question struct {
	Gateway string
	Call    ras.Call
	Ended   bool
}

// ask passes a question to the node that maintains the registration.
func (s *Service) ask(ctx context.Context, g *directory.RoutingGateway, q question) (admitted ras.Admitted, err error) {
	a, ok := s.registrant(g)
	switch {
	case !ok || a.Owner == "":
		return admitted, ras.ErrNotRegistered
	case a.Owner == s.cfg.Node:
		return s.answer(ctx, q)
	}
	body, err := json.Marshal(q)
	if err == nil {
		body, err = s.cfg.Cluster.Call(ctx, string(a.Owner), rpcCall, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &admitted)
	}
	return admitted, err
}

// handleCall serves the RPC with which another node sends a question. It does not wait for the response to a disengage
// request (DRQ), because waiting would delay that node's other RPCs.
func (s *Service) handleCall(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	if q.Ended {
		s.start(func(ctx context.Context) { _, _ = s.answer(ctx, q) }) // a timeout is counted in the metrics
		return json.Marshal(ras.Admitted{})
	}
	if s.waiting.Add(1) > maxWaiting {
		s.waiting.Add(-1)
		return nil, ras.ErrBusy
	}
	defer s.waiting.Add(-1)
	admitted, err := s.answer(ctx, q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(admitted)
}

func (s *Service) answer(ctx context.Context, q question) (ras.Admitted, error) {
	l := (*s.logins.Load())[q.Gateway]
	if l == nil {
		return ras.Admitted{}, ras.ErrNotRegistered
	}
	ctx, cancel := context.WithTimeout(ctx, admitWait)
	defer cancel()
	if q.Ended {
		return ras.Admitted{}, l.endpoint.Disengage(ctx, q.Call)
	}
	return l.endpoint.Admit(ctx, q.Call)
}
