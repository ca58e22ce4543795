package sim_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/chaos/sim"
	"tandem/cluster"
	"tandem/cluster/outbox"
	"tandem/cluster/store"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/media"
	"tandem/node"
	"tandem/node/data/cdr"
	"tandem/node/data/trace"
	"tandem/node/open"
)

var (
	customer = netip.MustParseAddr("10.0.2.1")
	carrier  = netip.MustParseAddr("10.0.2.2")

	// services lists the nodes' service addresses. The current owner of an address binds it.
	services = []netip.Addr{
		netip.MustParseAddr("10.0.9.1"), netip.MustParseAddr("10.0.9.2"), netip.MustParseAddr("10.0.9.3"),
		netip.MustParseAddr("10.0.9.4"), netip.MustParseAddr("10.0.9.5"),
	}
	loopback = netip.MustParsePrefix("10.0.9.0/24")
)

const clusterSecret = "a secret of thirty-two bytes or so"

// edge adapts a simulated process to the network interface of package node.
type edge struct{ *sim.Process }

func (e edge) Dial(ctx context.Context, from netip.Addr, _, addr string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	return e.DialFrom(ctx, from, to)
}

// softswitch is a machine that runs a whole node.
type softswitch struct {
	synchronised atomic.Bool // what the kernel says about the wall clock

	*sim.Machine
	home netip.Addr // the node's own service address
	dir  string     // directory for CDRs and the outbox; copied for the next incarnation after a crash
	tune func(*open.Options)

	added bool // the node is added during the run, so customers do not know its address

	upgraded atomic.Bool // the node runs a newer program
	witness  atomic.Bool
	buggy    atomic.Bool // the node's state machine has a planted panic
	removed  atomic.Bool // the node has been removed from the cluster at least once
	barred   atomic.Bool // the node's configuration says that it never votes

	mu   sync.Mutex // guards the fields below, which belong to the newest incarnation
	inc  *sim.Incarnation
	node *node.Node
}

// running returns the currently running node, or nil.
func (s *softswitch) running() *node.Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inc == nil || s.Machine.Incarnation() != s.inc {
		return nil
	}
	return s.node
}

// inherit copies the files of an incarnation that has just died, for the next incarnation. The dead incarnation's
// remaining goroutines write only to the old files.
func (s *softswitch) inherit(t *testing.T) {
	next := t.TempDir()
	err := os.CopyFS(next, os.DirFS(s.dir))
	for tries := 0; errors.Is(err, fs.ErrNotExist) && tries < 100; tries++ { // one of those goroutines has moved a file
		next = t.TempDir()
		err = os.CopyFS(next, os.DirFS(s.dir))
	}
	if err != nil {
		t.Errorf("files of %s: %v", s.Host.Name(), err)
	}
	s.dir = next
}

func (s *softswitch) serve(ctx context.Context, inc *sim.Incarnation, join []string) (err error) {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	queue, err := store.OpenQueue(filepath.Join(s.dir, "outbox.db"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, queue.Close()) }()
	cdrs, err := cdr.Open(filepath.Join(s.dir, "cdr"), nil)
	if err != nil {
		return err
	}
	host := inc.Host()
	opts := open.Options{
		Cluster: cluster.Config{
			ID: host.Name(), ClusterID: "sim", Generation: 1, Expect: len(join), Join: join,
			Network:   sim.NewMember(inc.Process, 7946, cluster.ProtoRaft, cluster.ProtoRPC, cluster.ProtoGossip, cluster.ProtoMeet),
			Advertise: netip.AddrPortFrom(host.Addr(), 7946).String(),
			Log:       inc.Volume, Stable: inc.Volume, Snapshots: inc.Volume.Snapshots(),
			Synchronised: s.synchronised.Load, Wall: host.Wall, Boot: inc.SinceBoot,
		},
		Secret: []byte(clusterSecret), Version: "sim",
		Recordings: filepath.Join(s.dir, "recordings"),
		CDRs:       cdrs, Outbox: outbox.Config{Store: queue, Wall: host.Wall},
		Network: edge{inc.Process}, Addresses: []open.Address{{IP: s.home}},
		SIP: open.SIP{Port: 5060}, Media: media.PortRange{First: 20000, Last: 20999},
		Trace: trace.Config{Bytes: traced, Dir: filepath.Join(s.dir, "traces")},
	}
	opts.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return edge{inc.Process}.Dial(ctx, host.Addr(), network, addr)
	}
	if s.upgraded.Load() {
		opts.Features.Level = fsm.Level + 1
	}
	acceptStreams(&opts)
	s.tune(&opts)
	s.witness.Store(opts.Witness)
	s.buggy.Store(opts.Features.Bug != nil)
	s.barred.Store(opts.Cluster.Nonvoter)
	n, err := node.New(opts)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.inc, s.node = inc, n
	s.mu.Unlock()
	return n.Run(ctx)
}

// exchange is a simulated cluster, usually of three nodes, with a customer and a carrier.
type exchange struct {
	*sim.World
	transport string // "tcp" or "tls" for the customers and the carrier; empty means UDP
	sendOnce  bool   // they never send a request again when its connection has closed

	t         *testing.T
	start     time.Time
	nodes     []*softswitch
	recorder  chaos.Recorder
	limits    chaos.Limits               // what callers must tolerate
	join      []string                   // the cluster addresses of the first nodes
	crash     string                     // part of the error with which one node must exit; if empty, no node may exit
	serial    func(callee string) string // returns the part of a number by which a call is matched with its legs
	cue       atomic.Pointer[cue]        // the SIP message that triggers the first fault
	moveTime  atomic.Int64               // how long the network needs to move an address, in nanoseconds
	unwatched atomic.Bool                // the owners of the addresses are no longer being watched
}

// newExchange starts a simulated cluster of three nodes. The functions in tune modify the nodes' options.
func newExchange(t *testing.T, seed uint64, tune ...func(*open.Options)) *exchange {
	return newExchangeOf(t, seed, len(everyone), tracer(t), tune...)
}

// newExchangeOf starts a simulated cluster of any size. If trace is not nil, it is called for each packet.
func newExchangeOf(t *testing.T, seed uint64, size int, trace func(sim.Event), tune ...func(*open.Options)) *exchange {
	x := &exchange{t: t, transport: *transportFlag, start: time.Now(), serial: func(callee string) string { return callee }}
	x.World = &sim.World{Net: sim.New(sim.Config{Seed: seed, Trace: trace, Tap: x.tap, Shared: loopback, Shared6: netip.MustParsePrefix("2001:db8:9::/64")})}
	for range size {
		x.join = append(x.join, netip.AddrPortFrom(x.addNode(tune...).Host.Addr(), 7946).String())
	}
	for _, s := range x.nodes {
		s.Start()
	}
	x.Leader = func() string {
		for _, s := range x.nodes {
			if n := s.running(); n != nil && n.Cluster().Status().State == "Leader" {
				return s.Host.Name()
			}
		}
		return ""
	}
	x.Transfer = func(m *sim.Machine) {
		if n := x.of(m).running(); n != nil {
			_ = n.Transfer(context.Background()) // fails if all other nodes are down
		}
	}
	x.Forget = func(m *sim.Machine) {
		if err := os.RemoveAll(x.of(m).dir); err != nil {
			t.Error(err)
		}
	}
	x.eventually("all nodes serve", func(n *node.Node) bool { return n.Serving() })
	if !startsOld(t, seed) {
		var level uint16
		x.nodes[0].running().View(func(s *fsm.State) { level = s.PossibleLevel() })
		x.do(&fsm.RaiseFeatureLevel{Level: level})
	}
	time.Sleep(time.Duration(x.moveTime.Load()))
	return x
}

// addNode adds a machine for one more node, without starting it.
func (x *exchange) addNode(tune ...func(*open.Options)) *softswitch {
	number, addr := len(x.nodes)+1, addrA
	for range x.nodes {
		addr = addr.Next()
	}
	s := &softswitch{home: netip.AddrFrom4([4]byte{10, 0, 9, byte(number)}), dir: x.t.TempDir(), tune: func(o *open.Options) {
		for _, f := range tune {
			f(o)
		}
		x.connect(o)
	}}
	s.Machine = x.Add(fmt.Sprint("n", number), addr, func(ctx context.Context, inc *sim.Incarnation) error { return s.serve(ctx, inc, x.join) })
	s.Died = func() { s.inherit(x.t) }
	x.nodes = append(x.nodes, s)
	return s
}

func (x *exchange) of(m *sim.Machine) *softswitch {
	return x.nodes[slices.IndexFunc(x.nodes, func(s *softswitch) bool { return s.Machine == m })]
}

// eventually waits until ok holds on all nodes.
func (x *exchange) eventually(what string, ok func(*node.Node) bool) {
	x.t.Helper()
	for range 1200 {
		all := true
		for _, s := range x.nodes {
			n := s.running()
			all = all && n != nil && ok(n)
		}
		if all {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	x.t.Fatalf("not within two minutes: %s", what)
}

// do commits a command.
func (x *exchange) do(body core.Body) {
	x.t.Helper()
	r, err := x.nodes[0].running().Propose(context.Background(), cluster.PriorityStart, "", body)
	if err != nil || r.Code != core.OK {
		x.t.Fatalf("%T: code %v, %v: %s", body, r.Code, err, r.Detail)
	}
}

// provision creates a carrier, and a customer with money.
func (x *exchange) provision(funds billing.Amount) {
	x.t.Helper()
	for table, price := range map[string]billing.Price{"sell": 60_000_000, "buy": 30_000_000} {
		x.do(&fsm.Put{Record: &rates.RateTable{ID: table, Currency: "USD"}})
		x.do(&rates.ImportRates{Table: table, Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "86", Price: price, First: 1, Next: 1}})})
		x.do(&rates.ActivateRates{Table: table, Version: 1, Rows: 1})
	}
	x.recorder.Tariff(chaos.Tariff{Table: "sell", Version: 1, Price: 60_000_000, Done: time.Since(x.start)})
	x.do(&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD", RateTable: "sell"}})
	x.do(&fsm.Put{Record: &ledger.Account{ID: "telco", Type: ledger.Carrier, Currency: "USD", RateTable: "buy"}})
	x.do(&ledger.TopUp{Account: "acme", Amount: funds, Memo: "first"})
	x.recorder.TopUp(chaos.TopUp{Key: "first", Account: "customer:acme", Amount: funds, Outcome: chaos.Done})
	x.do(&fsm.Put{Record: &directory.MappingGateway{
		ID: "in", Account: "acme", Addrs: []core.Prefix{{IP: customer.As16(), Bits: 128}},
	}})
	x.do(&fsm.Put{Record: &directory.RoutingGateway{
		ID: "out", Via: x.transport, Account: "telco", Prefixes: []string{"86"}, Addrs: []core.Addr{{IP: carrier.As16(), Port: 5060}},
	}})
}

// traffic places calls through all live nodes while the schedule of faults runs.
func (x *exchange) traffic(cfg load.CallersConfig, s chaos.Schedule) load.Report {
	x.t.Helper()
	near, far := x.Net.Host("customer", customer).Start(), x.Net.Host("carrier", carrier).Start()
	cfg.Listen, cfg.Streams, cfg.Addr = near.ListenPacket, x.streams(near), at(customer, 5060)
	for _, s := range x.nodes {
		cfg.Targets = append(cfg.Targets, at(s.home, 5060))
	}
	cfg.OnEnd, cfg.Targets = x.ended, x.sipPorts(cfg.Targets)
	cfg.Skip = func(target netip.AddrPort) bool {
		n := x.at(target.Addr()).running()
		return n == nil || !n.Serving()
	}
	carrier, err := load.NewCarrier(load.CarrierConfig{
		Listen: far.ListenPacket, Streams: x.streams(far), Addr: at(carrier, 5060), Ring: time.Second, RTP: cfg.RTP, OnEnd: x.leg,
	})
	if err != nil {
		x.t.Fatal(err)
	}
	callers, err := load.NewCallers(cfg)
	if err != nil {
		x.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var beside sync.WaitGroup
	beside.Go(func() {
		if err := carrier.Run(ctx); err != nil {
			x.t.Errorf("carrier: %v", err)
		}
	})
	beside.Go(func() {
		if err := x.Run(ctx, s); err != nil {
			x.t.Errorf("schedule: %v", err)
		}
	})
	report, err := callers.Run(ctx)
	if err != nil {
		x.t.Errorf("callers: %v", err)
	}
	x.eventually("no call is live", func(n *node.Node) (ok bool) {
		n.View(func(s *fsm.State) { ok = s.Counts().Calls == 0 })
		return ok
	})
	cancel()
	beside.Wait()
	return report
}

// reading returns the ledger of a node, without the hash of its state.
func (x *exchange) reading(name string, s *fsm.State) chaos.Reading {
	return chaos.Reading{At: time.Since(x.start), Node: name, Index: s.Index(), Accounts: chaos.Books(s)}
}

// finish reads the final data from every node, stops the nodes and checks the history.
func (x *exchange) finish() {
	x.t.Helper()
	x.promise()
	ctx := context.Background()
	for _, s := range x.nodes {
		n := s.running()
		if n == nil {
			violated(x.t, "recovery", "%s does not run", s.Host.Name())
			continue
		}
		var f chaos.Final
		var counts fsm.Counts
		n.View(func(state *fsm.State) {
			f.Reading, counts = x.reading(s.Host.Name(), state), state.Counts()
			f.Hash = state.Hash()
			if err := state.Check(); err != nil {
				x.t.Errorf("%s: %v", s.Host.Name(), err)
			}
		})
		var err error
		f.CDRs, f.Transfers, err = n.CDRs().Range(ctx, cdr.Span{First: 1, Last: counts.CDRs}, cdr.Span{First: 1, Last: counts.Transfers}, 1<<20)
		if err != nil {
			x.t.Errorf("%s: %v", s.Host.Name(), err)
		}
		x.recorder.Final(f)
	}
	crashes := x.Close()
	if x.crash != "" {
		if len(crashes) == 0 || !strings.Contains(crashes[0].Error(), x.crash) {
			x.t.Errorf("no node ended with %q: %v", x.crash, crashes)
		}
		crashes = crashes[min(len(crashes), 1):]
	}
	for _, err := range crashes {
		x.t.Errorf("a node crashed: %v", err)
	}
	time.Sleep(3 * time.Minute)
	x.Net.Close()
	for _, v := range chaos.Check(x.recorder.History()) {
		x.t.Error(v)
	}
}

// TestCallsInTheBubble places calls through three nodes in virtual time. Each call must be charged once to the customer
// and once for the carrier, and all nodes must have the same CDRs.
func TestCallsInTheBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExchange(t, 1)
		x.provision(100 * billing.Unit)
		report := x.traffic(load.CallersConfig{CPS: 5, Calls: 100, Talk: 10 * time.Second}, nil)
		if report.Answered != 100 {
			t.Errorf("%d of 100 calls were answered: %+v", report.Answered, report)
		}
		x.finish()
	})
}

// TestCallsSwarm kills the leader twice under traffic. No answered call may be lost, and every address must answer new
// calls again within seconds.
func TestCallsSwarm(t *testing.T) {
	kills := schedule(t, `
		10s kill leader for 5s
		30s kill leader for 5s
	`)
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		d.run(kills, load.CallersConfig{CPS: 5, Calls: 200, Talk: 10 * time.Second})
	})
}

// Movable returns its argument, because every simulated connection can move.
func (edge) Movable(nc net.Conn) net.Conn { return nc }
