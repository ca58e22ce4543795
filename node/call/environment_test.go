package call

import (
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media/record"
	"tandem/node/host/topology"
	"tandem/node/notify/alarm"
	"tandem/sip"
	"tandem/sip/auth"
)

// fake is the Host, Gateways, Policy, Observer and Recorder of a test. Each test replaces the functions that it needs.
type fake struct {
	noLease  atomic.Bool
	returned atomic.Int64 // when the lease was regained, in Unix nanoseconds

	confirm      func(done func(ok bool))
	standIn      func(ip netip.Addr) (netip.Addr, bool)
	params       func() *core.Params
	peerDown     func(addr netip.AddrPort, via string) bool
	resolve      func(host, via string, seed uint64) []netip.AddrPort
	find         func(host, via string, done func()) (addrs []netip.AddrPort, pending bool)
	belongs      func(gateway string, ingress bool, ip netip.Addr) bool
	login        func(gateway string) (auth.Credentials, bool)
	backoff      func(gateway string, wait time.Duration)
	reaches      func(gateway string, ingress bool, to netip.Addr) bool
	encrypted    func(peer sip.Peer) bool
	browsers     []netip.Addr // peers that count as connected over a WebSocket
	sender       func(refused *calls.StartCall) calls.Plan
	emergency    func(start *calls.StartCall) bool
	anyPassList  func() bool
	reaperDryRun func() bool
	alarm        func(kind alarm.Kind, text string)
	refused      func(r calls.Refused)
	logins       map[string]string // the routing gateways that have a password, by address
	bindings     atomic.Pointer[[]directory.Binding]
	taps         atomic.Pointer[record.Tap] // the newest tap of a recording
}

// withFake completes cfg with a node that serves, knows no gateway and allows everything.
func withFake(cfg Config) Config {
	params := core.DefaultParams()
	f := &fake{
		confirm:      func(done func(ok bool)) { go done(true) },
		standIn:      func(ip netip.Addr) (netip.Addr, bool) { return netip.Addr{}, false },
		params:       func() *core.Params { return &params },
		peerDown:     func(addr netip.AddrPort, via string) bool { return false },
		resolve:      func(host, via string, seed uint64) []netip.AddrPort { return nil },
		find:         func(host, via string, done func()) (addrs []netip.AddrPort, pending bool) { return nil, false },
		belongs:      func(gateway string, ingress bool, ip netip.Addr) bool { return false },
		login:        func(gateway string) (auth.Credentials, bool) { return auth.Credentials{}, false },
		backoff:      func(gateway string, wait time.Duration) {},
		reaches:      func(gateway string, ingress bool, to netip.Addr) bool { return true },
		encrypted:    func(peer sip.Peer) bool { return peer.Transport == sip.TLS || peer.Transport == sip.WSS },
		sender:       func(refused *calls.StartCall) calls.Plan { return calls.Plan{} },
		emergency:    func(start *calls.StartCall) bool { return false },
		anyPassList:  func() bool { return false },
		reaperDryRun: func() bool { return false },
		alarm:        func(kind alarm.Kind, text string) {},
		refused:      func(r calls.Refused) {},
	}
	cfg.Host, cfg.Gateways, cfg.Policy, cfg.Observer, cfg.Recorder = f, f, f, f, f
	return cfg
}

func fakeOf(cfg *Config) *fake { return cfg.Host.(*fake) }

func (f *fake) Serving() bool { return !f.noLease.Load() }

func (f *fake) ServedFor() time.Duration {
	if !f.Serving() {
		return 0
	}
	return time.Since(time.Unix(0, f.returned.Load()))
}

func (f *fake) Confirm(done func(ok bool)) { f.confirm(done) }

func (f *fake) StandIn(ip netip.Addr) (netip.Addr, bool) { return f.standIn(ip) }

func (f *fake) Addresses(ip netip.Addr) topology.Group { return topology.Group{{IP: ip, Public: ip}} }

func (f *fake) Params() *core.Params { return f.params() }

func (f *fake) PeerDown(addr netip.AddrPort, via string) bool { return f.peerDown(addr, via) }

func (f *fake) Resolve(host, via string, seed uint64) []netip.AddrPort {
	return f.resolve(host, via, seed)
}

func (f *fake) Find(host, via string, done func()) (addrs []netip.AddrPort, pending bool) {
	return f.find(host, via, done)
}

func (f *fake) Belongs(gateway string, ingress bool, ip netip.Addr) bool {
	return f.belongs(gateway, ingress, ip)
}

func (f *fake) Leaves(gateway string) netip.Addr { return netip.Addr{} }

func (f *fake) Login(gateway string) (auth.Credentials, bool) { return f.login(gateway) }

func (f *fake) LoginAt(peer netip.AddrPort, _ string) string { return f.logins[peer.String()] }

func (f *fake) Backoff(gateway string, wait time.Duration) { f.backoff(gateway, wait) }

func (f *fake) Reaches(gateway string, ingress bool, to netip.Addr) bool {
	return f.reaches(gateway, ingress, to)
}

func (f *fake) Answers(req *sip.Request, size int) bool { return true }

func (f *fake) Encrypted(peer sip.Peer) bool { return f.encrypted(peer) }

func (f *fake) WebSocket(peer sip.Peer) bool { return slices.Contains(f.browsers, peer.Addr.Addr()) }

func (f *fake) Bindings(string, string, bool) []directory.Binding {
	if all := f.bindings.Load(); all != nil {
		return *all
	}
	return nil
}

func (f *fake) Sender(refused *calls.StartCall) calls.Plan { return f.sender(refused) }

func (f *fake) Emergency(start *calls.StartCall) bool { return f.emergency(start) }

func (f *fake) AnyPassList() bool { return f.anyPassList() }

func (f *fake) ReaperDryRun() bool { return f.reaperDryRun() }

func (f *fake) Alarm(kind alarm.Kind, text string) { f.alarm(kind, text) }

func (f *fake) Unacknowledged(mappingGateway string) {}

func (f *fake) Refused(r calls.Refused) { f.refused(r) }
