// Package demo demonstrates node failover on one machine. It runs three nodes as real processes, places calls through
// them, kills the leader in mid-traffic, and then checks the CDRs and the ledger.
//
// It uses only what an operator can use: the nodes' API, SIP and RTP. It makes no allowances for the failure: customers
// keep calling the killed node's address, and that node's calls must survive. At the end it stops every process that it
// started and removes every file.
//
//	verdict, err := demo.Run(ctx, demo.Config{Exe: exe, Out: os.Stdout, Duration: time.Minute, CPS: 10})
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"tandem/cmd/tandem/internal/objects"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/lab/local"
	"tandem/cmd/tandem/lab/verdict"
	"tandem/node/client"
	"tandem/node/host/config"
)

// Config sets the duration, the load and the output of a demo.
type Config struct {
	Exe      string // path of the tandem program
	Env      []string
	Duration time.Duration // approximate duration of the whole demo
	CPS      float64       // new calls per second
	Talk     time.Duration // talk time of each call
	Silence  time.Duration // longest silence that the death of a node may cause; 0: one second
	Rates    int           // rows in each rate table
	Dir      string        // keep the nodes' files in this directory; empty: remove them
	Live     bool          // Out is a terminal: redraw the last line
	Unicode  bool
	Out      io.Writer
	Printer  render.Printer // prints in colour

	Nodes              []netip.Addr // nil: 127.0.0.11 to 13
	Customers, Carrier []netip.Addr // nil: 127.0.0.16, 17 and 127.0.0.18, 19
}

// The timing of the demo. Calls are placed during the fraction trafficShare of its duration. The rest of the time is
// reserved for starting the nodes and for the final checks, which take about ten seconds.
const (
	trafficShare = 0.72
	killShare    = 0.30 // fraction of the time with traffic
	restartShare = 0.60
	sipPort      = 5060
	verdictTime  = 90 * time.Second // timeout for the final queries to the nodes
)

func (c *Config) complete() {
	if c.Nodes == nil {
		c.Nodes = []netip.Addr{loopback(11), loopback(12), loopback(13)}
	}
	if c.Customers == nil {
		c.Customers = []netip.Addr{loopback(16), loopback(17)}
	}
	if c.Carrier == nil {
		c.Carrier = []netip.Addr{loopback(18), loopback(19)}
	}
}

// Run runs the demo. An error means that the demo could not be run. The verdict says whether the cluster kept its
// guarantees.
func Run(ctx context.Context, cfg Config) (v verdict.Verdict, err error) {
	cfg.complete()
	show := newShow(cfg)
	defer show.end()
	cluster, stop, err := start(ctx, cfg, show, nil)
	if err != nil {
		return v, err
	}
	defer func() { err = errors.Join(err, stop()) }()

	doc := business(cfg)
	count := 0
	if err := doc.Apply(ctx, cluster.Client(), objects.Options{Report: func(objects.Step) { count++ }}); err != nil {
		return v, err
	}
	show.event("loaded %d objects and %d rates", count, 2*cfg.Rates) // one table for customers and one for carriers
	if _, _, err := cluster.Client().PutBlacklistEntry(ctx, blockedCaller, client.BlacklistEntrySettings{Forever: true}); err != nil {
		return v, err
	}
	show.event("put the caller %s on the blacklist; it keeps calling", blockedCaller)

	traffic, err := startTraffic(ctx, cfg, cluster)
	if err != nil {
		return v, err
	}
	defer traffic.stop()
	show.follow(ctx, cluster, traffic)
	fault, err := killLeader(ctx, cfg, cluster, traffic, show)
	if err != nil {
		return v, err
	}
	show.event("customers keep calling for %v and then hang up", traffic.left().Round(time.Second))
	if err := traffic.wait(ctx); err != nil {
		return v, err
	}
	show.event("comparing the CDRs, balances and state of all nodes")
	show.quiet()
	last, cancel := context.WithTimeout(ctx, verdictTime)
	defer cancel()
	return evaluate(last, cfg, cluster, traffic, fault), nil
}

// start starts the nodes and prints how to reach them. The returned stop function also removes their files, unless
// cfg.Dir is set.
func start(ctx context.Context, cfg Config, show *show, seed func(config.Config) error) (_ *local.Cluster, stop func() error, _ error) {
	if cfg.Dir != "" {
		if err := os.MkdirAll(cfg.Dir, 0o750); err != nil {
			return nil, nil, err
		}
	}
	dir, err := os.MkdirTemp(cfg.Dir, "tandem-demo-")
	if err != nil {
		return nil, nil, err
	}
	clean := func() error {
		if cfg.Dir != "" {
			return nil
		}
		return os.RemoveAll(dir)
	}
	show.event("starting three nodes on %s", join(cfg.Nodes))
	cluster, err := local.Start(ctx, local.Config{Exe: cfg.Exe, Env: cfg.Env, Dir: dir, IPs: cfg.Nodes, Seed: seed})
	if err != nil {
		return nil, nil, errors.Join(occupied(err, cfg), clean())
	}
	show.event("console: http://%s/ user admin, password %s", cluster.API(0), cluster.Password())
	show.event("try: export TANDEM_ADDR=%s TANDEM_TOKEN=%s", cluster.API(0), cluster.Token())
	return cluster, func() error { return errors.Join(cluster.Stop(), clean()) }, nil
}

// fault records when the demo killed the leader node, and how long the cluster took to recover.
type fault struct {
	node           int // the killed leader
	name           string
	killed         time.Time
	led            time.Time // when another node had become the leader
	leader         string
	restarted      time.Time
	live           int // live calls on the killed node
	elected, ready time.Duration
}

// killLeader lets traffic flow, kills the leader, and starts it again later.
func killLeader(ctx context.Context, cfg Config, c *local.Cluster, t *traffic, show *show) (fault, error) {
	begin, whole := time.Now(), t.duration
	if err := until(ctx, begin.Add(time.Duration(killShare*float64(whole)))); err != nil {
		return fault{}, err
	}
	leader, err := c.AwaitLeader(ctx)
	if err != nil {
		return fault{}, err
	}
	f := fault{node: leader, name: c.Name(leader)}
	if f.live, err = owned(ctx, c, leader); err != nil {
		return f, err
	}
	f.killed = time.Now()
	if err := c.Kill(leader); err != nil {
		return f, err
	}
	show.event("kill -9 %s, the leader, with %d of %d calls on it", f.name, f.live, t.live())
	next, err := c.AwaitLeader(ctx)
	if err != nil {
		return f, err
	}
	f.led, f.leader = time.Now(), c.Name(next)
	f.elected = f.led.Sub(f.killed)
	show.event("%s is the new leader after %v", f.leader, f.elected.Round(10*time.Millisecond))
	if err := until(ctx, begin.Add(time.Duration(restartShare*float64(whole)))); err != nil {
		return f, err
	}
	f.restarted = time.Now()
	if err := c.Run(leader); err != nil {
		return f, err
	}
	if err := c.Ready(ctx); err != nil {
		return f, err
	}
	f.ready = time.Since(f.restarted)
	show.event("%s is back and takes calls, %v after its start", f.name, f.ready.Round(10*time.Millisecond))
	return f, nil
}

// owned returns the number of live calls on a node.
func owned(ctx context.Context, c *local.Cluster, node int) (int, error) {
	members, err := c.Client().Cluster().Members(ctx)
	if err != nil {
		return 0, err
	}
	for _, m := range members.Items {
		if m.Node == c.Name(node) {
			return m.Calls, nil
		}
	}
	return 0, nil
}

// until waits until the given time, or until ctx ends.
func until(ctx context.Context, at time.Time) error {
	t := time.NewTimer(time.Until(at))
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}

// occupied adds the most likely cause to an "address already in use" error.
func occupied(err error, cfg Config) error {
	if strings.Contains(err.Error(), "address already in use") {
		return fmt.Errorf("another demo or node uses the ports of %s: %w", join(cfg.Nodes), err)
	}
	return err
}

func join(addrs []netip.Addr) string {
	texts := make([]string, len(addrs))
	for i, a := range addrs {
		texts[i] = a.String()
	}
	return strings.Join(texts, ", ")
}

// listen opens the sockets of customers and carriers.
func listen(a netip.AddrPort) (net.PacketConn, error) {
	return net.ListenUDP("udp", net.UDPAddrFromAddrPort(a))
}
