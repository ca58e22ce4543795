// Package bench measures a cluster of three real processes on this machine: the CPU time per call summed over all
// nodes, the call setup time, the entries committed per second, and the memory per established call.
//
// It measures from the outside, through /proc and the nodes' API. Its own callers and carrier share the machine, but
// are not counted. It makes no comparison with other programs. A call rate is meaningful only if no call failed, so
// each result also reports the failures.
//
// [Run] measures calls, [Events] measures the log alone, and [Failover] kills a node under load.
//
//	err := bench.Run(ctx, bench.Config{Exe: exe, Steps: []float64{50, 200}, Each: 10 * time.Second, Report: print})
package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/internal/objects"
	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/local"
	"tandem/cmd/tandem/lab/verdict"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/client"
)

// Config configures a benchmark.
type Config struct {
	Exe   string
	Env   []string
	Steps []float64     // the rates to measure, in calls per second
	Each  time.Duration // duration of each step
	Talk  time.Duration
	RTP   bool
	Held  int // number of concurrent calls for measuring memory; 0 skips that test
	// Rounds is how many times all steps are run, at least once. Each step's result combines all its rounds, so a drift
	// in the machine's speed affects all steps equally.
	Rounds int
	// Dialler selects traffic like that of a predictive dialler: every call tries two routes, and three calls in four
	// are not answered.
	Dialler bool
	H323    bool // the customer and the carriers speak H.323; needs Dialler
	Voices  int  // number of held calls that have voice in [Failover]
	// UserRelay makes the nodes relay RTP in user space instead of in the kernel.
	UserRelay bool
	// Signalling selects a signalling-only benchmark. Media bypasses the nodes, so they need no RTP ports.
	Signalling bool
	// OneNode sends all test calls to the first node only.
	OneNode bool
	// SplitCores runs the nodes on half of the cores, and the test callers and carrier on the other half.
	SplitCores bool
	// Report is called with each result as soon as it is known. The first result is for the idle cluster, at 0 calls
	// per second.
	Report func(Result)
	Nodes  []netip.Addr // nil: 127.0.0.21 to 23
	// Customer and Carrier replace the addresses of the two parties in the configuration that [Start] applies.
	Customer, Carrier netip.Addr
	TLS               bool // the nodes also accept SIP over TLS
}

// Result holds the measurements of one step.
type Result struct {
	CPS      float64       `json:"cps"`
	Calls    int           `json:"calls"`
	Failed   int           `json:"failed"`
	Shed     int           `json:"shed"` // failed calls that were rejected with 503
	Served   float64       `json:"served_per_second"`
	SetupP50 time.Duration `json:"setup_p50_ns"`
	SetupP99 time.Duration `json:"setup_p99_ns"`
	SetupMax time.Duration `json:"setup_max_ns"`
	CPU      float64       `json:"cpu"` // cores used by all nodes together
	CPUPer   time.Duration `json:"cpu_per_call_ns"`
	Events   float64       `json:"events_per_second"` // committed commands per second
	// Entries is the number of Raft log entries per second. Each entry holds a batch of commands.
	Entries   float64 `json:"entries_per_second"`
	MemoryPer int64   `json:"memory_per_call,omitempty"` // bytes per call on all nodes; set only by the memory test
}

const (
	sipPort  = 5060
	ring     = 20 * time.Millisecond
	holdRate = 100.0 // minimum calls per second for setting up the memory test
	holdTime = 60.0  // maximum seconds for setting up all calls of the memory test
	settle   = 2 * time.Second
	idleWait = 30 * time.Second
	restTime = 3 * time.Second
	recovery = 6 * time.Second // pause between rounds, because nodes remember an overload for 5 s
	// A call that is answered commits four commands: start, ring, answer, end.
	eventsPerCall = 4
)

func defaultNodes() []netip.Addr { return []netip.Addr{loopback(21), loopback(22), loopback(23)} }

func loopback(last byte) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, last}) }

// Customer returns the address of the test customer.
func Customer() netip.Addr { return loopback(26) }

// Carrier returns the address of the test carrier that answers calls.
func Carrier() netip.Addr { return loopback(28) }

// congested returns the address of a simulated carrier that is overloaded. In the auto-dialler benchmark, calls try
// this carrier first.
func congested() netip.Addr { return loopback(27) }

// Start starts a cluster with a prepaid customer and its routes. The function stop kills the nodes and removes their
// files.
func Start(ctx context.Context, cfg Config) (c *local.Cluster, stop func() error, err error) {
	dir, err := os.MkdirTemp("", "tandem-bench-")
	if err != nil {
		return nil, nil, err
	}
	nodes := local.Config{Exe: cfg.Exe, Env: cfg.Env, Dir: dir, IPs: cfg.Nodes, UserRelay: cfg.UserRelay, TLS: cfg.TLS}
	if nodes.IPs == nil {
		nodes.IPs = defaultNodes()
	}
	if c, err = local.Start(ctx, nodes); err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(dir))
	}
	stop = func() (err error) {
		for i := range c.Nodes() {
			err = errors.Join(err, c.Kill(i))
		}
		return errors.Join(err, c.Stop(), os.RemoveAll(dir))
	}
	doc := business(cfg)
	if err = doc.Apply(ctx, c.Client(), objects.Options{}); err == nil && cfg.SplitCores {
		err = c.SplitCores()
	}
	if err == nil && cfg.H323 {
		err = awaitPorts(ctx, cfg.targets(c))
	}
	if err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	return c, stop, nil
}

// awaitPorts waits until TCP ports accept connections. A node opens its H.323 port shortly after the first H.323
// gateway is created.
func awaitPorts(ctx context.Context, ports []netip.AddrPort) error {
	ctx, cancel := context.WithTimeout(ctx, idleWait)
	defer cancel()
	for len(ports) > 0 {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", ports[0].String())
		switch {
		case err == nil:
			ports = ports[1:]
			conn.Close()
		case ctx.Err() != nil:
			return fmt.Errorf("wait for the H.323 port: %w", err)
		default:
			sleep(ctx, ring)
		}
	}
	return nil
}

// Run starts a cluster and measures it at each of the configured call rates.
func Run(ctx context.Context, cfg Config) (err error) {
	c, stop, err := Start(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	place, hangUp, err := parties(ctx, cfg, c)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, hangUp()) }()
	r, err := rest(ctx, cfg, c)
	if err != nil {
		return err
	}
	cfg.Report(r)
	if err := steps(ctx, cfg, c, place); err != nil {
		return err
	}
	if cfg.Held == 0 || cfg.Dialler {
		return nil
	}
	r, err = held(ctx, cfg, c)
	if err == nil {
		cfg.Report(r)
	}
	return err
}

// placer is a function that places the calls of one benchmark step, at the given number of calls per second. It waits
// until the calls have ended, and adds their results to the step.
type placer func(s *step, cps float64) error

// parties starts the carriers, and returns functions that place calls and stop the carriers.
func parties(ctx context.Context, cfg Config, c *local.Cluster) (_ placer, stop func() error, _ error) {
	if !cfg.Dialler {
		stop, err := answer(ctx, cfg)
		return func(s *step, cps float64) error { return s.call(ctx, cfg, c, cps) }, stop, err
	}
	d, err := Dial(cfg, c)
	return func(s *step, cps float64) error {
		s.dialled(attempts(ctx, cfg, d, cps))
		return nil
	}, d.Close, err
}

// funds is the customer's opening balance in the benchmark.
const funds = 1_000_000 * billing.Unit

// business returns the configuration of one customer and one carrier, with rates for all called numbers.
func business(cfg Config) objects.Document {
	media, protocol := "", ""
	if cfg.H323 {
		protocol = "h323"
	}
	if cfg.Signalling {
		media = "off"
	}
	doc := objects.Document{TopUps: []objects.TopUp{{Account: "customer", Amount: funds, Key: "bench"}}}
	doc.AddRates("sell", "USD", []byte("prefix,price\n86,0.02\n"))
	doc.AddRates("buy", "USD", []byte("prefix,price\n86,0.01\n"))
	doc.Add("customer", client.AccountSettings{Type: client.AccountCustomer, Currency: "USD", RateTable: "sell"})
	doc.Add("carrier", client.AccountSettings{Type: client.AccountCarrier, Currency: "USD", RateTable: "buy"})
	customer := cmp.Or(cfg.Customer, Customer()).String()
	doc.Add("in", client.MappingSettings{Account: "customer", Addrs: []string{customer}, MaxCPS: maxCPS, Media: media, Protocol: protocol})
	route := func(id string, addr netip.Addr, priority int32) {
		doc.Add(id, client.RoutingSettings{
			Account: "carrier", Prefixes: []string{"86"}, Addrs: []string{addr.String()}, Priority: priority, Media: media, Protocol: protocol,
			NoHealthCheck: true, // the carrier starts after the nodes
		})
	}
	if route("out", cmp.Or(cfg.Carrier, Carrier()), 2); cfg.Dialler {
		route("congested", congested(), 1)
		// Turn off stall detection, which would soon move a route that answers no calls to the end of the route plan.
		doc.Parameters = []objects.Parameter{{Name: "ROUTE_STALL_TIME", Value: core.None}}
	}
	return doc
}

// maxCPS is the benchmark's limit of new calls per second for each gateway and node. The default of 200 is too low.
const maxCPS = 10_000

func listen(a netip.AddrPort) (net.PacketConn, error) {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(a))
	if err != nil {
		return nil, err
	}
	// With the default socket buffers, a short stall would cause a storm of retransmissions.
	return conn, errors.Join(conn.SetReadBuffer(socketBuffer), conn.SetWriteBuffer(socketBuffer))
}

const socketBuffer = 4 << 20

// answer starts a simulated carrier that answers the benchmark's calls. It returns a function that stops the carrier.
func answer(ctx context.Context, cfg Config) (func() error, error) {
	far, err := load.NewCarrier(load.CarrierConfig{Listen: listen, Addr: netip.AddrPortFrom(Carrier(), sipPort), Ring: ring, RTP: cfg.RTP})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan error, 1)
	go func() { done <- far.Run(ctx) }()
	return func() error {
		cancel()
		return <-done
	}, nil
}

// calls returns how many calls one benchmark step places at the given rate, in calls per second.
func (cfg Config) calls(cps float64) int { return max(1, int(cps*cfg.Each.Seconds())) }

func (cfg Config) targets(c *local.Cluster) []netip.AddrPort {
	var targets []netip.AddrPort
	for i := range c.Nodes() {
		target := c.SIP(i)
		if cfg.H323 {
			target = netip.AddrPortFrom(target.Addr(), directory.H323Port)
		}
		if i == 0 || !cfg.OneNode {
			targets = append(targets, target)
		}
	}
	return targets
}

func (cfg Config) callers(c *local.Cluster, cps float64, calls int, talk time.Duration, ended func(load.Outcome)) (*load.Callers, error) {
	return load.NewCallers(load.CallersConfig{
		Listen: listen, Addr: netip.AddrPortFrom(Customer(), sipPort), Targets: cfg.targets(c),
		CPS: cps, Calls: calls, Talk: talk, RTP: cfg.RTP, OnEnd: ended,
	})
}

// rest measures the CPU use and the commit rate of the idle cluster.
func rest(ctx context.Context, cfg Config, c *local.Cluster) (Result, error) {
	before, err := commits(ctx, c)
	if err != nil {
		return Result{}, err
	}
	cpu, began := c.CPU(), time.Now()
	if sleep(ctx, min(cfg.Each, restTime)); ctx.Err() != nil {
		return Result{}, ctx.Err()
	}
	spent, took := c.CPU()-cpu, time.Since(began)
	after, err := commits(ctx, c)
	return Result{CPU: spent.Seconds() / took.Seconds(), Entries: float64(after-before) / took.Seconds()}, err
}

// steps runs the benchmark at each configured call rate, for one or more rounds. It reports the combined result for
// each rate during the last round.
func steps(ctx context.Context, cfg Config, c *local.Cluster, place placer) error {
	all := make([]step, len(cfg.Steps))
	for left := max(cfg.Rounds, 1); left > 0; left-- {
		for i, cps := range cfg.Steps {
			if err := all[i].turn(ctx, cfg, c, place, cps); err != nil {
				return err
			}
			if left == 1 {
				cfg.Report(all[i].result(cps))
			}
		}
		if left > 1 {
			sleep(ctx, recovery)
		}
	}
	return nil
}

// step accumulates the measurements of all rounds at one rate.
type step struct {
	placed, failed, shed, completed int
	offered, took, cpu              time.Duration
	events, entries                 uint64

	mu     sync.Mutex // guards failed and setups while calls are being placed
	setups []time.Duration
}

func (s *step) ended(o load.Outcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed += verdict.Count(chaos.History{Calls: []chaos.Call{o.Call(o.Start)}}).Failures()
	if o.Setup > 0 {
		s.setups = append(s.setups, o.Setup)
	}
}

// call places test calls at the given rate, and waits until they have ended. The simulated carrier answers every call.
func (s *step) call(ctx context.Context, cfg Config, c *local.Cluster, cps float64) error {
	callers, err := cfg.callers(c, cps, cfg.calls(cps), cfg.Talk, s.ended)
	if err != nil {
		return err
	}
	report, err := callers.Run(ctx)
	s.placed += report.Placed
	s.shed += report.Refused[503]
	s.completed += report.Completed
	s.events += eventsPerCall * uint64(report.Completed)
	return err
}

// turn places calls at the given rate, and waits until the nodes have finished them.
func (s *step) turn(ctx context.Context, cfg Config, c *local.Cluster, place placer, cps float64) error {
	before, err := commits(ctx, c)
	if err != nil {
		return err
	}
	began, cpu := time.Now(), c.CPU()
	if err := place(s, cps); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	idle, cancel := context.WithTimeout(ctx, idleWait)
	defer cancel()
	if err := c.Idle(idle, 0); err != nil {
		return err
	}
	spent, took := c.CPU()-cpu, time.Since(began)
	after, err := commits(ctx, c)
	if err != nil {
		return err
	}
	s.offered, s.took, s.cpu, s.entries = s.offered+cfg.Each, s.took+took, s.cpu+spent, s.entries+after-before
	return nil
}

func (s *step) result(cps float64) Result {
	return Result{
		CPS: cps, Calls: s.placed, Failed: s.failed, Shed: s.shed, Served: float64(len(s.setups)) / s.offered.Seconds(),
		SetupP50: verdict.Percentile(s.setups, 50), SetupP99: verdict.Percentile(s.setups, 99), SetupMax: verdict.Percentile(s.setups, 100),
		CPU: s.cpu.Seconds() / s.took.Seconds(), CPUPer: s.cpu / time.Duration(max(1, s.completed)),
		Events: float64(s.events) / s.took.Seconds(), Entries: float64(s.entries) / s.took.Seconds(),
	}
}

func commits(ctx context.Context, c *local.Cluster) (uint64, error) {
	s, _, err := c.Client().Status(ctx)
	return s.Commit, err
}

// held measures the memory per established call: it sets up long calls and divides the nodes' memory growth by the
// number of calls. It also measures the nodes' CPU use while these calls stay connected.
func held(ctx context.Context, cfg Config, c *local.Cluster) (Result, error) {
	before := memory(c)
	rate := max(holdRate, float64(cfg.Held)/holdTime)
	building := time.Duration(float64(cfg.Held) / rate * float64(time.Second))
	var s step
	callers, err := cfg.callers(c, rate, cfg.Held, building+2*settle+cfg.Each, s.ended)
	if err != nil {
		return Result{}, err
	}
	done := make(chan load.Report, 1)
	failed := make(chan error, 1)
	go func() {
		report, err := callers.Run(ctx)
		failed <- err
		done <- report
	}()
	sleep(ctx, building+settle)
	live, grown := callers.Live(), memory(c)-before
	began, cpu := time.Now(), c.CPU()
	sleep(ctx, cfg.Each)
	cores := (c.CPU() - cpu).Seconds() / time.Since(began).Seconds()
	if err := <-failed; err != nil {
		return Result{}, err
	}
	report := <-done
	return Result{
		CPS: rate, Calls: live, CPU: cores, Failed: s.failed,
		SetupP50: report.SetupP50, SetupP99: report.SetupP99, SetupMax: report.SetupMax,
		MemoryPer: grown / int64(max(1, live)),
	}, ctx.Err()
}

func sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}

func memory(c *local.Cluster) int64 {
	var sum int64
	for i := range c.Nodes() {
		sum += c.Memory(i)
	}
	return sum
}
