// Package game runs a game day: it injects a scenario of faults into a cluster of real processes that carries calls,
// and produces a readable verdict.
//
// It owns the whole run: the cluster, the callers and carriers, the faults (package chaos/live), the observations, the
// thresholds and the report. It evaluates what the callers, the carriers and the nodes' API report, using the checkers
// of package chaos. It never touches a cluster that it has not started, unless that cluster is given as [Staging] and
// its nodes allow faults.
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
	"tandem/cmd/tandem/internal/objects"
	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/local"
	"tandem/node/client"
)

// Config configures a fault-injection run: the tandem binary to use, the cluster to test, and where to write the
// output.
type Config struct {
	Exe string // path of the tandem program
	// UpgradeTo is the program that the fault "upgrade" starts. The default is Exe.
	UpgradeTo string
	Env       []string // added to the environment of the nodes
	Out       io.Writer
	Safety    *live.Safety // may be nil
	// First is the last byte of the first node's address. The default is 11, for 127.0.0.11. The other nodes use the
	// following addresses, and the customer and the carrier come after them.
	First byte
	// Staging is an existing cluster to test. If it is nil, Run starts its own cluster.
	Staging *Staging
}

// firstNode is the default last byte of the loopback address of the first node (see Config.First).
const firstNode = 11

func (c *Config) customer() netip.Addr { return loopback(c.First + maxNodes) }
func (c *Config) carrier() netip.Addr  { return loopback(c.First + maxNodes + 2) }

// The SIP ports of a cluster that Run starts, and of its peers.
const sipPort, tlsPort = 5060, 5061

const (
	settleTime  = 45 * time.Second // timeout for calls to end and nodes to return
	verdictTime = 2 * time.Minute  // timeout for all final queries to the nodes
	prepaid     = 10_000 * billing.Unit
)

func loopback(last byte) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, last}) }

// match is one run of a scenario.
type match struct {
	scenario Scenario
	cfg      Config
	cluster  *local.Cluster
	driver   *live.Driver
	begin    time.Time // when the traffic started
	recorder chaos.Recorder

	mu     sync.Mutex // guards cfg.Out and the fields below
	result Result
	proofs []proof
}

// Run runs a scenario. An error means that the scenario could not be run. The result says whether the cluster stayed
// within the limits.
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
	plan, m.driver = m.named(plan), m.newDriver()
	if err := m.check(ctx, plan); err != nil {
		return Result{}, fmt.Errorf("no faults injected: %w", err)
	}
	if err := m.play(ctx, plan); err != nil {
		return Result{}, err
	}
	return m.result, nil
}

// start starts a local cluster with a customer and a carrier. The returned function stops the cluster and removes its
// files, and must be called even after an error.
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
	m.say("starting %d nodes on %s and the following addresses", m.scenario.Nodes, ips[0])
	m.cluster, err = local.Start(ctx, local.Config{Exe: m.cfg.Exe, Env: m.cfg.Env, Dir: dir, IPs: ips, Chaos: true, TLS: m.scenario.Traffic.Transport == "tls"})
	if err != nil {
		return stop, err
	}
	stop = func() error { return errors.Join(m.cluster.Stop(), os.RemoveAll(dir)) }
	doc := business(m.cfg, m.scenario.Traffic.Transport)
	return stop, doc.Apply(ctx, m.cluster.Client(), objects.Options{})
}

// say prints a line, prefixed with the time since the traffic started.
func (m *match) say(format string, args ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := time.Duration(0)
	if !m.begin.IsZero() {
		at = time.Since(m.begin)
	}
	fmt.Fprintf(m.cfg.Out, " %02d:%04.1f  %s\n", int(at.Minutes()), (at % time.Minute).Seconds(), fmt.Sprintf(format, args...))
}

// business returns the accounts, rate tables and gateways for a run: one customer with a balance, and one carrier.
func business(cfg Config, transport string) objects.Document {
	doc := objects.Document{TopUps: []objects.TopUp{{Account: "customer", Amount: prepaid, Key: "game"}}}
	doc.AddRates("buy", "USD", []byte("prefix,area,price\n86,China,0.03\n"))
	doc.AddRates("sell", "USD", []byte("prefix,area,price\n86,China,0.06\n"))
	doc.Add("customer", client.AccountSettings{Type: client.AccountCustomer, Currency: "USD", RateTable: "sell"})
	doc.Add("carrier", client.AccountSettings{Type: client.AccountCarrier, Currency: "USD", RateTable: "buy"})
	doc.Add("customer", client.MappingSettings{Account: "customer", Addrs: []string{cfg.customer().String()}})
	doc.Add("carrier", client.RoutingSettings{
		Account: "carrier", Prefixes: []string{"86"}, Transport: transport, Addrs: []string{netip.AddrPortFrom(cfg.carrier(), sipPort).String()},
	})
	return doc
}

// play runs a failure scenario: it places calls while injecting the planned faults, and then checks the results.
func (m *match) play(ctx context.Context, plan chaos.Schedule) error {
	carrier, callers, err := m.phones(
		load.CarrierConfig{Ring: time.Duration(m.scenario.Traffic.Ring), OnEnd: m.leg},
		load.CallersConfig{Talk: time.Duration(m.scenario.Traffic.Talk), Drain: settleTime, OnEnd: m.ended})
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
	errs := make(chan error, 2) // one slot for the carrier and one for the callers
	if carrier != nil {
		all.Go(func() { errs <- carrier.Run(serving) })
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
		m.say("placing %g calls per second, each with %v of audio, at all %d addresses", m.scenario.Traffic.CPS, m.scenario.Traffic.Talk, m.cluster.Nodes())
	}
	struck, err := m.driver.Run(ctx, plan)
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
	m.evaluate(last, struck, settled)
	return nil
}

// phones opens the sockets of the customer and of the carrier. It adds the addresses, the transport and the call rate
// to their configurations. On a staging cluster, either party may be missing.
func (m *match) phones(answer load.CarrierConfig, cfg load.CallersConfig) (carrier *load.Carrier, callers *load.Callers, err error) {
	listen := func(a netip.AddrPort) (net.PacketConn, error) {
		return net.ListenUDP("udp", net.UDPAddrFromAddrPort(a))
	}
	customer, carrierAddr := netip.AddrPortFrom(m.cfg.customer(), sipPort), netip.AddrPortFrom(m.cfg.carrier(), sipPort)
	callee, certificate, key := "", m.cluster.Certificate(), m.cluster.Certificate()
	if s := m.cfg.Staging; s != nil {
		customer, carrierAddr, callee, certificate, key = s.Customer, s.Carrier, s.Callee, s.Certificate, s.Key
	}
	streams, err := load.StreamsFor(m.scenario.Traffic.Transport, certificate, key)
	if err != nil {
		return nil, nil, err
	}
	if streams != nil {
		streams.Resend = true // no switch can save a request that was written to a dead node
	}
	if carrierAddr.IsValid() {
		answer.Listen, answer.Streams, answer.Addr, answer.RTP = listen, streams, carrierAddr, true
		carrier, err = load.NewCarrier(answer)
	}
	if err != nil || !customer.IsValid() || m.scenario.Traffic.CPS == 0 {
		return carrier, nil, err
	}
	cfg.Listen, cfg.Streams, cfg.Addr, cfg.RTP, cfg.CPS = listen, streams, customer, true, m.scenario.Traffic.CPS
	if callee != "" {
		cfg.Callee = load.Numbers(callee).Nth
	}
	for i := range m.cluster.Nodes() {
		target := m.cluster.SIP(i)
		if m.cfg.Staging == nil && m.scenario.Traffic.Transport == "tls" {
			target = netip.AddrPortFrom(target.Addr(), tlsPort)
		}
		if target.IsValid() { // a witness has no service address
			cfg.Targets = append(cfg.Targets, target)
		}
	}
	callers, err = load.NewCallers(cfg)
	return carrier, callers, err
}

// leader returns the name of the leader. During an election, it waits briefly for the result.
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

// describe formats a fault without its start time.
func describe(f chaos.Fault) string {
	f.At = 0
	return f.String()[len("0s "):]
}
