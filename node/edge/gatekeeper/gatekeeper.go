// Package gatekeeper runs the RAS protocol of H.323 on a node's service addresses, in both roles.
//
// As a gatekeeper, it authenticates gateways that have a dynamic address, and commits their registrations to the
// replicated state. It directs every call to the switch's own call signalling address, and never decides whether a call
// is allowed: the state machine does that when the Setup arrives.
//
// As an endpoint, it registers with the gatekeepers of carriers and asks them to admit each call. One node maintains
// each registration, and the other nodes send their requests through that node.
//
// The RAS port is open only while a gateway needs it. Call [Service.SetMapping] or [Service.SetRouting] after every
// change of a gateway.
package gatekeeper

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/cluster/pace"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/call"
	"tandem/node/data/replica"
	"tandem/node/edge/admission"
	"tandem/node/edge/gateways"
	"tandem/node/edge/internal/claims"
	"tandem/node/edge/phones"
	"tandem/node/failover/listener"
	"tandem/node/host/topology"
	"tandem/node/host/vault"
	"tandem/sip"
	"tandem/sip/h323/ras"
)

const (
	// datagramsOfAddress limits the datagrams per second from an address that belongs to no gateway. SIP REGISTER
	// requests have the same limit.
	datagramsOfAddress = 100
	// maxTasks is the number of commits and DRQs that may be in progress. Further work is dropped.
	maxTasks = 4096
	// syncEvery is how often the sockets and registrations are updated to match the service addresses, while RAS is in
	// use.
	syncEvery = time.Second
	// arrivalPoll is how often a registration checks whether its service address has arrived on this host.
	arrivalPoll = 100 * time.Millisecond
)

// Config holds the dependencies of a [Service]. All fields are required.
type Config struct {
	Node      core.NodeID
	State     *replica.Replica
	Cluster   *cluster.Cluster
	Proposer  call.Proposer
	Listeners *listener.Set
	CallPort  uint16 // the TCP port for H.323 calls
	Admission *admission.Control
	Gateways  *gateways.Directory
	Phones    *phones.Service // counts wrong passwords and bans their sources
	Vault     *vault.Vault
	Serving   func() bool
	// Reconciled waits until the node has acted on all log entries that it has applied.
	Reconciled func(context.Context) error
	Logger     *slog.Logger
}

// Stats holds the counters of RAS since the process started.
type Stats struct {
	ras.Stats
	Bound       atomic.Uint64 // registrations, renewals and unregistrations that were committed
	Denied      atomic.Uint64 // requests that were not authenticated, or were replayed
	Stale       atomic.Uint64 // requests with the right password and a time outside ras.Window
	Limited     atomic.Uint64 // requests over a gateway's rate limit, and tasks over maxTasks
	Silenced    atomic.Uint64 // responses withheld because they were too large for an unauthenticated source
	Uncommitted atomic.Uint64 // registrations that could not be committed
	Admitted    atomic.Uint64 // calls that a carrier's gatekeeper has admitted
	NotAdmitted atomic.Uint64 // calls that a carrier's gatekeeper has rejected or could not be asked about
}

// Service runs RAS on one node. Its methods may be called from any goroutine.
type Service struct {
	cfg      Config
	stats    Stats
	settings settings
	wake     chan struct{} // capacity 1; signals that sockets or registrations may have to change
	tasks    chan func(context.Context)
	busy     atomic.Int32 // the number of tasks that are queued or running
	waiting  atomic.Int32 // the number of other nodes' calls that wait for admission

	sockets map[*listener.Listener]*socket // owned by Run
	logins  atomic.Pointer[map[string]*login]
}

// settings holds what RAS needs to know about the gateways.
type settings struct {
	dynamic  claims.Flag               // the gateways that register with us
	anywhere claims.Flag               // those that may register from any address
	networks claims.Networks[struct{}] // the networks from which the other gateways may register
	// unsecured holds the user names of the gateways without a password, by network. Such a gateway need not send its
	// name. If gateways share a network, the first one applies.
	unsecured claims.Networks[string]
	carriers  claims.Owners[*carrier] // the gateways with whose gatekeepers we register
}

// socket is the RAS port of one service address.
type socket struct {
	*ras.Conn
	at     *listener.Listener
	packet net.PacketConn // nil if the port could not be opened
	broken atomic.Bool
}

// New returns a Service without gateways. It must be called before the cluster runs.
func New(cfg Config) *Service {
	s := &Service{
		cfg: cfg, wake: make(chan struct{}, 1), tasks: make(chan func(context.Context), maxTasks),
		sockets: map[*listener.Listener]*socket{},
	}
	s.logins.Store(&map[string]*login{})
	cfg.Cluster.Handle(rpcCall, s.handleCall)
	return s
}

// Stats returns the live counters.
func (s *Service) Stats() *Stats { return &s.stats }

// SetMapping adds or changes a mapping gateway. If it is nil, the gateway is removed.
func (s *Service) SetMapping(owner core.Subject, g *directory.MappingGateway) {
	if g != nil && g.Dynamic() {
		s.settings.allow(owner, true, g.Access.User, g.AsDynamic())
	} else {
		s.settings.allow(owner, false, "", directory.DynamicGateway{})
	}
}

// SetRouting is like [Service.SetMapping] for a routing gateway. The last argument is false while the cluster must not
// register with carriers. Call [Service.Wake] after either method.
func (s *Service) SetRouting(owner core.Subject, g *directory.RoutingGateway, registers bool) {
	h323 := g != nil && g.Protocol == directory.H323 && (registers || !g.Login.Register)
	if h323 && g.Login.Dynamic {
		s.settings.allow(owner, true, g.Login.User, g.AsDynamic())
	} else {
		s.settings.allow(owner, false, "", directory.DynamicGateway{})
	}
	var c *carrier
	if h323 && !g.Login.Dynamic && g.Login.Register {
		c = s.carrierOf(g)
	}
	s.settings.carriers.Set(owner, c != nil, c)
}

// allow records whether a gateway registers with us, and from where.
func (s *settings) allow(owner core.Subject, dynamic bool, user string, g directory.DynamicGateway) {
	networks := replica.Prefixes(g.Networks)
	s.dynamic.Mark(owner, dynamic)
	s.anywhere.Mark(owner, g.Secured && len(networks) == 0)
	s.networks.Set(owner, networks, struct{}{})
	s.unsecured.Set(owner, claims.If(!g.Secured, networks...), user)
}

// Wake makes the service update its sockets and registrations to match the node's service addresses.
func (s *Service) Wake() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Run serves RAS until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	defer s.syncSockets(nil, &running)
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case task := <-s.tasks:
			running.Go(func() {
				defer s.busy.Add(-1)
				_ = contain.Do(s.cfg.Logger, "gatekeeper", func() { task(ctx) })
			})
			continue
		case <-s.wake:
		case <-again:
		}
		var wanted []*listener.Listener
		carriers := s.settings.carriers.All()
		// Keep the sockets open until the last unregistration request (URQ) has been answered.
		again = nil
		if s.settings.dynamic.Any() || carriers != nil || len(*s.logins.Load()) > 0 {
			wanted, again = s.cfg.Listeners.All(), pace.After(syncEvery)
		}
		_ = contain.Do(s.cfg.Logger, "gatekeeper", func() {
			s.syncSockets(wanted, &running)
			s.syncLogins(ctx, carriers, &running)
		})
	}
}

// start runs a task in the background, unless too many tasks are in progress.
func (s *Service) start(task func(context.Context)) {
	if s.busy.Add(1) > maxTasks {
		s.busy.Add(-1)
		s.stats.Limited.Add(1)
		s.cfg.Admission.Limits.Note(admission.LimitRAS, "H.323")
		return
	}
	s.tasks <- task
}

// syncSockets opens the RAS port on the given listeners, and closes it on all others.
func (s *Service) syncSockets(wanted []*listener.Listener, running *sync.WaitGroup) {
	keep := map[*listener.Listener]bool{}
	for _, l := range wanted {
		keep[l] = true
	}
	for l, k := range s.sockets {
		if !keep[l] || k.broken.Load() {
			if delete(s.sockets, l); k.packet != nil {
				k.packet.Close()
			}
		}
	}
	for _, l := range wanted {
		old := s.sockets[l]
		if old != nil && old.packet != nil {
			continue
		}
		k := &socket{at: l}
		s.sockets[l] = k
		packet, err := s.cfg.Listeners.Network.ListenPacket(netip.AddrPortFrom(l.IP, ras.Port))
		if err != nil {
			if old == nil {
				s.cfg.Logger.Error("alarm", "kind", "port", "text", "cannot open the RAS port: "+err.Error())
			}
			continue
		}
		k.packet = packet
		k.Conn = ras.NewConn(ras.Config{
			Socket: gated{packet, func() bool { return s.serves(l) }}, Stats: &s.stats.Stats,
			Gate:   func(from netip.AddrPort) bool { return s.serves(l) && s.hears(from.Addr()) },
			Handle: func(m ras.Message) { s.handle(k, m) },
		})
		running.Go(func() {
			_ = contain.Try(s.cfg.Logger, "gatekeeper", k.Serve) // the next syncSockets reopens the port if it is still needed
			k.broken.Store(true)
		})
	}
}

// serves reports whether this node may use a service address now (RULES.md, rule 17).
func (s *Service) serves(l *listener.Listener) bool { return l.CanSend() && s.cfg.Serving() }

// gated is a socket that sends only while its node serves the address.
type gated struct {
	net.PacketConn
	open func() bool
}

var errNotServing = errors.New("this node does not serve the service address")

func (g gated) WriteTo(datagram []byte, to net.Addr) (int, error) {
	if !g.open() {
		return 0, errNotServing
	}
	return g.PacketConn.WriteTo(datagram, to)
}

// hears reports whether a datagram from an address should be decoded.
func (s *Service) hears(from netip.Addr) bool {
	_, allowed := s.settings.networks.Lookup(from)
	switch {
	case s.cfg.Admission.Blocked(s.cfg.State, from, func() admission.Refusal { return admission.Refusal{NotCall: true} }):
		return false
	case s.cfg.Admission.Known(from) || s.cfg.Admission.Trusted(from):
		return true
	case !allowed && !s.settings.anywhere.Any():
		return false
	}
	sender := admission.Sender{Addr: sip.Network(from), Name: "ras"}
	if s.cfg.Phones.Unproven(from) {
		return s.cfg.Admission.Within(time.Now(), sender, datagramsOfAddress)
	}
	return s.cfg.Admission.WithinLimit(admission.LimitRAS, from.String(), sender, datagramsOfAddress)
}

// handle dispatches a RAS request. A request from a carrier's gatekeeper goes to our registration with that carrier.
// Any other request goes to our own gatekeeper.
func (s *Service) handle(k *socket, m ras.Message) {
	for _, l := range *s.logins.Load() {
		if l.socket == k && l.endpoint.Handle(m) {
			return
		}
	}
	if s.settings.dynamic.Any() {
		(&request{s: s, socket: k, Message: m}).serve()
	}
}

// maxAddresses is the maximum number of service addresses that one message announces.
const maxAddresses = 8

// addresses returns the service addresses in the family of a listener as a peer knows them, with the given port. The
// listener's own address comes first.
func (s *Service) addresses(l *listener.Listener, peer netip.Addr, port uint16) []netip.AddrPort {
	own := l.Advertised(peer)
	all := []netip.AddrPort{netip.AddrPortFrom(own, port)}
	s.cfg.State.View(func(st *fsm.State) {
		for _, record := range st.Members.Addresses() {
			a := topology.Of(record)
			if ip := a.Advertised(peer); ip != own && ip.BitLen() == own.BitLen() && len(all) < maxAddresses {
				all = append(all, netip.AddrPortFrom(ip, port))
			}
		}
	})
	return all
}
