// Package bench measures a cluster of three real processes on this machine: what
// a call costs in CPU, summed over all nodes, how long customers wait, how many
// entries a second are committed, and what a held call keeps in memory.
//
// It measures from outside, by /proc and the nodes' API, and has no part in the
// nodes' work: its own callers and carriers are not counted, but share the
// machine. It never compares with other programs. A rate is only worth its name
// when no call failed, so failures stand beside it.
//
// [Run] measures calls, [Events] the log alone.
//
//	err := bench.Run(ctx, bench.Config{Exe: exe, Steps: []float64{50, 200}, Each: 10 * time.Second, Report: print})
package bench

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/local"
	"tandem/cmd/tandem/objects"
	"tandem/node/client"
)

// Config says what to measure.
type Config struct {
	Exe   string
	Env   []string
	Steps []float64     // calls a second
	Each  time.Duration // of each step
	Talk  time.Duration
	RTP   bool
	Held  int // calls that stay up at once to measure memory; 0: none
	// Rounds is how often the steps are gone through, at least once. The result of a step is that of
	// all its turns, so a machine whose speed drifts slows all steps alike.
	Rounds int
	// Signalling lets media pass by the nodes, which then need no ports for it.
	Signalling bool
	// OneNode places all calls at the first node.
	OneNode bool
	// SplitCores gives half of the cores to the nodes and the others to callers and carrier.
	SplitCores bool
	// Report is called with each result as it is there. The first is that of a
	// cluster that rests: 0 calls a second.
	Report func(Result)
	Nodes  []netip.Addr // nil: 127.0.0.21 to 23
}

// Result is one step.
type Result struct {
	CPS       float64       `json:"cps"`
	Calls     int           `json:"calls"`
	Failed    int           `json:"failed"`
	Shed      int           `json:"shed"` // of the failed ones: refused at once with 503
	Served    float64       `json:"served_per_second"`
	SetupP50  time.Duration `json:"setup_p50_ns"`
	SetupP99  time.Duration `json:"setup_p99_ns"`
	SetupMax  time.Duration `json:"setup_max_ns"`
	CPU       float64       `json:"cpu"` // cores that all nodes were busy with
	CPUPer    time.Duration `json:"cpu_per_call_ns"`
	Events    float64       `json:"events_per_second"`         // committed commands
	Entries   float64       `json:"entries_per_second"`        // of the log; an entry holds a batch of commands
	MemoryPer int64         `json:"memory_per_call,omitempty"` // bytes, all nodes; only of held calls
}

const (
	sipPort  = 5060
	ring     = 20 * time.Millisecond
	holdRate = 100.0 // calls a second while held calls are built up, or more:
	holdTime = 60.0  // seconds that this takes at most
	settle   = 2 * time.Second
	idleWait = 30 * time.Second
	restTime = 3 * time.Second
	recovery = 6 * time.Second // between rounds: nodes remember an overload for 5 s
	// A call that is answered commits four commands: start, ring, answer, end.
	eventsPerCall = 4
)

func defaultNodes() []netip.Addr { return []netip.Addr{loopback(21), loopback(22), loopback(23)} }

func loopback(last byte) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, last}) }

// The far ends of all calls.
func customer() netip.Addr { return loopback(26) }
func carrier() netip.Addr  { return loopback(28) }

// Run starts a cluster and measures step by step.
func Run(ctx context.Context, cfg Config) (err error) {
	if cfg.Nodes == nil {
		cfg.Nodes = defaultNodes()
	}
	dir, err := os.MkdirTemp("", "tandem-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	c, err := local.Start(ctx, local.Config{Exe: cfg.Exe, Env: cfg.Env, Dir: dir, IPs: cfg.Nodes})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Stop()) }()
	if cfg.SplitCores {
		if err := c.SplitCores(); err != nil {
			return err
		}
	}
	doc := business(cfg.Signalling)
	if err := doc.Apply(ctx, c.Client(), objects.Options{}); err != nil {
		return err
	}
	answering, err := answer(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, answering()) }()
	r, err := rest(ctx, cfg, c)
	if err != nil {
		return err
	}
	cfg.Report(r)
	if err := steps(ctx, cfg, c); err != nil {
		return err
	}
	if cfg.Held == 0 {
		return nil
	}
	r, err = held(ctx, cfg, c)
	if err == nil {
		cfg.Report(r)
	}
	return err
}

// business is one customer and one carrier, with a rate for every number.
func business(signalling bool) objects.Document {
	media := ""
	if signalling {
		media = "off"
	}
	doc := objects.Document{TopUps: []objects.TopUp{{Account: "customer", Amount: 1_000_000 * billing.Unit, Key: "bench"}}}
	doc.AddRates("sell", "USD", []byte("prefix,price\n86,0.02\n"))
	doc.AddRates("buy", "USD", []byte("prefix,price\n86,0.01\n"))
	doc.Add("customer", client.AccountSettings{Type: client.AccountClient, Currency: "USD", RateTable: "sell"})
	doc.Add("carrier", client.AccountSettings{Type: client.AccountVendor, Currency: "USD", RateTable: "buy"})
	doc.Add("in", client.MappingSettings{Account: "customer", Addrs: []string{customer().String()}, MaxCPS: maxCPS, Media: media})
	doc.Add("out", client.RoutingSettings{Account: "carrier", Prefixes: []string{"86"}, Addrs: []string{carrier().String()}, Media: media})
	return doc
}

// maxCPS lifts the default limit of 200 new calls a second for each gateway and
// node.
const maxCPS = 10_000

func listen(a netip.AddrPort) (net.PacketConn, error) {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(a))
	if err != nil {
		return nil, err
	}
	// With the default buffers one stall becomes a storm of retransmissions.
	return conn, errors.Join(conn.SetReadBuffer(socketBuffer), conn.SetWriteBuffer(socketBuffer))
}

const socketBuffer = 4 << 20

// answer runs the carrier until the returned function is called.
func answer(ctx context.Context, cfg Config) (func() error, error) {
	far, err := load.NewCarrier(load.CarrierConfig{Listen: listen, Addr: netip.AddrPortFrom(carrier(), sipPort), Ring: ring, RTP: cfg.RTP})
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

func (cfg Config) callers(c *local.Cluster, cps float64, calls int, talk time.Duration, ended func(load.Outcome)) (*load.Callers, error) {
	var targets []netip.AddrPort
	for i := range c.Nodes() {
		if i == 0 || !cfg.OneNode {
			targets = append(targets, c.SIP(i))
		}
	}
	return load.NewCallers(load.CallersConfig{
		Listen: listen, Addr: netip.AddrPortFrom(customer(), sipPort), Targets: targets,
		CPS: cps, Calls: calls, Talk: talk, RTP: cfg.RTP, OnEnd: ended,
	})
}

// rest measures what the nodes spend when there is nothing to do.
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

// steps reports each step after its last turn.
func steps(ctx context.Context, cfg Config, c *local.Cluster) error {
	all := make([]step, len(cfg.Steps))
	for left := max(cfg.Rounds, 1); left > 0; left-- {
		for i, cps := range cfg.Steps {
			if err := all[i].turn(ctx, cfg, c, cps); err != nil {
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

// step is the sums of the calls at one rate.
type step struct {
	placed, failed, shed, completed int
	offered, took, cpu              time.Duration
	entries                         uint64

	mu     sync.Mutex // guards setups during a turn
	setups []time.Duration
}

func (s *step) ended(o load.Outcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o.Setup > 0 {
		s.setups = append(s.setups, o.Setup)
	}
}

// turn places calls at a rate, and waits until the nodes are done with them.
func (s *step) turn(ctx context.Context, cfg Config, c *local.Cluster, cps float64) error {
	callers, err := cfg.callers(c, cps, max(1, int(cps*cfg.Each.Seconds())), cfg.Talk, s.ended)
	if err != nil {
		return err
	}
	before, err := commits(ctx, c)
	if err != nil {
		return err
	}
	began, cpu := time.Now(), c.CPU()
	report, err := callers.Run(ctx)
	if err != nil {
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
	s.placed += report.Placed
	s.failed += report.Failed() + report.Cut + report.ByesLost
	s.shed += report.Refused[503]
	s.completed += report.Completed
	s.offered, s.took, s.cpu, s.entries = s.offered+cfg.Each, s.took+took, s.cpu+spent, s.entries+after-before
	return nil
}

func (s *step) result(cps float64) Result {
	slices.Sort(s.setups)
	return Result{
		CPS: cps, Calls: s.placed, Failed: s.failed, Shed: s.shed, Served: float64(len(s.setups)) / s.offered.Seconds(),
		SetupP50: percentile(s.setups, 50), SetupP99: percentile(s.setups, 99), SetupMax: percentile(s.setups, 100),
		CPU: s.cpu.Seconds() / s.took.Seconds(), CPUPer: s.cpu / time.Duration(max(1, s.completed)),
		Events: eventsPerCall * float64(s.completed) / s.took.Seconds(), Entries: float64(s.entries) / s.took.Seconds(),
	}
}

func percentile(sorted []time.Duration, p int) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[min(len(sorted)*p/100, len(sorted)-1)]
}

func commits(ctx context.Context, c *local.Cluster) (uint64, error) {
	s, _, err := c.Client().Status(ctx)
	return s.Commit, err
}

// held builds up calls that stay, divides by them what the nodes' memory grew, and
// looks at what the nodes do while nothing happens but timers.
func held(ctx context.Context, cfg Config, c *local.Cluster) (Result, error) {
	before := memory(c)
	rate := max(holdRate, float64(cfg.Held)/holdTime)
	building := time.Duration(float64(cfg.Held) / rate * float64(time.Second))
	callers, err := cfg.callers(c, rate, cfg.Held, building+2*settle+cfg.Each, nil)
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
		CPS: rate, Calls: live, CPU: cores, Failed: report.Failed() + report.Cut + report.ByesLost,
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
