// Package game plays a game day: a scenario of faults against a cluster of real processes
// under calls, and a verdict that anyone can read.
//
// It owns the scenario's run from the first process to the last: cluster, callers
// and carriers, the faults (package chaos/live), what was seen, the thresholds and
// the report. It judges by what callers, carriers and the nodes' API say, with the
// checkers of package chaos. It never touches a cluster that it has not started, but
// for one that is given as [Staging] and whose nodes allow faults.
//
//	s, err := game.Load("leader-kill")
//	result, err := game.Run(ctx, s, game.Config{Exe: exe, Out: os.Stdout})
//	err = game.WriteHTML(w, result)
package game

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/chaos/live"
	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/local"
	"tandem/cmd/tandem/objects"
	"tandem/node/client"
)

// Config says with what and where to.
type Config struct {
	Exe    string   // the program
	Env    []string // of its processes
	Out    io.Writer
	Safety *live.Safety // may be nil
	// First is the last part of the first node's address, 127.0.0.11 by default. The
	// others follow, and behind them the customer and the carrier.
	First byte
	// Staging is a cluster to strike in place of one that is started; nil: none.
	Staging *Staging
}

// firstNode is the default of Config.First.
const firstNode = 11

func (c *Config) customer() netip.Addr { return loopback(c.First + maxNodes) }
func (c *Config) carrier() netip.Addr  { return loopback(c.First + maxNodes + 2) }

const (
	sipPort = 5060
	ring    = 150 * time.Millisecond
)

const (
	settleTime  = 45 * time.Second // for calls to be over and nodes to be back
	verdictTime = 2 * time.Minute  // for all questions to the nodes
	prepaid     = 10_000 * billing.Unit
)

func loopback(last byte) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, last}) }

// match is one run of a scenario.
type match struct {
	scenario Scenario
	cfg      Config
	cluster  *local.Cluster
	begin    time.Time // of the traffic
	recorder chaos.Recorder

	mu     sync.Mutex // guards cfg.Out and what follows
	result Result
	proofs []proof
}

// Run plays a scenario. The error is about the game itself; whether the promises
// were kept is in the result.
func Run(ctx context.Context, s Scenario, cfg Config) (result Result, err error) {
	cfg.First = cmp.Or(cfg.First, firstNode)
	plan, err := s.plan()
	if err == nil {
		err = live.Possible(plan)
	}
	if err != nil {
		return Result{}, err
	}
	m := &match{scenario: s, cfg: cfg, result: Result{Scenario: s, Began: time.Now()}}
	if cfg.Staging != nil {
		m.cluster = cfg.Staging.Cluster
	} else {
		var stop func() error
		stop, err = m.start(ctx)
		defer func() { err = errors.Join(err, stop()) }()
		if err != nil {
			return Result{}, err
		}
	}
	plan = m.named(plan)
	if err := m.play(ctx, plan); err != nil {
		return Result{}, err
	}
	return m.result, nil
}

// start runs a cluster of our own, with a customer and a carrier. What it returns
// removes all of it, also after an error.
func (m *match) start(ctx context.Context) (stop func() error, err error) {
	dir, err := os.MkdirTemp("", "tandem-chaos-")
	if err != nil {
		return func() error { return nil }, err
	}
	stop = func() error { return os.RemoveAll(dir) }
	var ips []netip.Addr
	for i := range m.scenario.Nodes {
		ips = append(ips, loopback(m.cfg.First+byte(i)))
	}
	m.say("starting %d nodes on %s and following", m.scenario.Nodes, ips[0])
	m.cluster, err = local.Start(ctx, local.Config{Exe: m.cfg.Exe, Env: m.cfg.Env, Dir: dir, IPs: ips, Chaos: true})
	if err != nil {
		return stop, err
	}
	stop = func() error { return errors.Join(m.cluster.Stop(), os.RemoveAll(dir)) }
	doc := business(m.cfg)
	return stop, doc.Apply(ctx, m.cluster.Client(), objects.Options{})
}

// say prints a line with the time of the game.
func (m *match) say(format string, args ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := time.Duration(0)
	if !m.begin.IsZero() {
		at = time.Since(m.begin)
	}
	fmt.Fprintf(m.cfg.Out, " %02d:%04.1f  %s\n", int(at.Minutes()), (at % time.Minute).Seconds(), fmt.Sprintf(format, args...))
}

// business is one customer with money and one carrier.
func business(cfg Config) objects.Document {
	doc := objects.Document{TopUps: []objects.TopUp{{Account: "customer", Amount: prepaid, Key: "game"}}}
	doc.AddRates("buy", "USD", []byte("prefix,area,price\n86,China,0.03\n"))
	doc.AddRates("sell", "USD", []byte("prefix,area,price\n86,China,0.06\n"))
	doc.Add("customer", client.AccountSettings{Type: client.AccountClient, Currency: "USD", RateTable: "sell"})
	doc.Add("carrier", client.AccountSettings{Type: client.AccountVendor, Currency: "USD", RateTable: "buy"})
	doc.Add("customer", client.MappingSettings{Account: "customer", Addrs: []string{cfg.customer().String()}})
	doc.Add("carrier", client.RoutingSettings{Account: "carrier", Prefixes: []string{"86"}, Addrs: []string{cfg.carrier().String()}})
	return doc
}

// play lets customers call while faults strike, and judges what was seen.
func (m *match) play(ctx context.Context, plan chaos.Schedule) error {
	vendor, callers, err := m.phones()
	if err != nil {
		return err
	}
	m.begin = time.Now()
	serving, hangUp := context.WithCancel(context.WithoutCancel(ctx))
	defer hangUp()
	calling, enough := context.WithTimeout(ctx, time.Duration(m.scenario.Duration))
	defer enough()
	watching, close := context.WithCancel(context.WithoutCancel(ctx))
	defer close()

	var all, phones sync.WaitGroup
	errs := make(chan error, 2) // carrier, callers
	if vendor != nil {
		all.Go(func() { errs <- vendor.Run(serving) })
	}
	all.Go(func() { m.watch(watching) })
	phones.Go(func() {
		if callers == nil {
			<-calling.Done()
			return
		}
		_, err := callers.Run(calling)
		errs <- err
	})
	if callers != nil {
		m.say("calls: %g a second, each %v with voice, at all %d addresses", m.scenario.Traffic.CPS, m.scenario.Traffic.Talk, m.cluster.Nodes())
	}
	struck, err := m.driver().Run(ctx, plan)
	phones.Wait()
	m.say("all callers have hung up; waiting for the nodes")
	settling, cancel := context.WithTimeout(ctx, settleTime)
	settled := m.cluster.Ready(settling)
	if m.cfg.Staging == nil {
		settled = errors.Join(settled, m.cluster.Idle(settling, 0))
	}
	cancel()
	close()
	hangUp()
	all.Wait()
	for len(errs) > 0 {
		err = errors.Join(err, <-errs)
	}
	if err != nil {
		return err
	}
	last, cancel := context.WithTimeout(ctx, verdictTime)
	defer cancel()
	m.judge(last, struck, settled)
	return nil
}

// phones opens the sockets of the customer and of the carrier. On a staging cluster
// either may be missing.
func (m *match) phones() (vendor *load.Carrier, callers *load.Callers, err error) {
	listen := func(a netip.AddrPort) (net.PacketConn, error) {
		return net.ListenUDP("udp", net.UDPAddrFromAddrPort(a))
	}
	customer, carrier := netip.AddrPortFrom(m.cfg.customer(), sipPort), netip.AddrPortFrom(m.cfg.carrier(), sipPort)
	callee := ""
	if s := m.cfg.Staging; s != nil {
		customer, carrier, callee = s.Customer, s.Carrier, s.Callee
	}
	if carrier.IsValid() {
		vendor, err = load.NewCarrier(load.CarrierConfig{Listen: listen, Addr: carrier, Ring: ring, RTP: true, OnEnd: m.leg})
	}
	if err != nil || !customer.IsValid() || m.scenario.Traffic.CPS == 0 {
		return vendor, nil, err
	}
	cfg := load.CallersConfig{
		Listen: listen, Addr: customer, CPS: m.scenario.Traffic.CPS,
		Talk: time.Duration(m.scenario.Traffic.Talk), Drain: settleTime, RTP: true, OnEnd: m.ended,
	}
	if callee != "" {
		cfg.Callee = func(n int) string { return fmt.Sprintf("%s%07d", callee, n%10_000_000) }
	}
	for i := range m.cluster.Nodes() {
		cfg.Targets = append(cfg.Targets, m.cluster.SIP(i))
	}
	callers, err = load.NewCallers(cfg)
	return vendor, callers, err
}

// leader names the node that leads; during an election it waits a moment.
func (m *match) leader(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	i, err := m.cluster.AwaitLeader(ctx)
	if err != nil {
		return ""
	}
	return m.cluster.Name(i)
}

func (m *match) struck(f chaos.Fault, over bool) {
	f.At = 0
	if over {
		m.say("healed: %s", describe(f))
		return
	}
	m.say("%s", describe(f))
}

// describe is a fault without its time.
func describe(f chaos.Fault) string {
	f.At = 0
	return f.String()[len("0s "):]
}
