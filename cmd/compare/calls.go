package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/cmd/tandem/lab/bench"
	"tandem/cmd/tandem/lab/local"
	"tandem/node/client"
)

const (
	kamailioAddr = "127.0.0.31" // as in kamailio.cfg
	pairAddr     = "127.0.0.33" // Kamailio with rtpengine
	talkTime     = time.Second
	callWait     = 15 * time.Second // how long SIPp waits for a message
	// These constants are the calls per second and the duration of the warm-up before memory is measured. A node's
	// memory first grows regardless of the number of held calls, because SIP transactions stay for 32 s and the buffer
	// for SIP traces fills. A warm-up with short calls completes this growth.
	memoryRate   = 600
	memoryWarmUp = 35 * time.Second
)

// turn holds the measurements for one of the compared programs at one call rate.
type turn struct {
	cpu         sample // milliseconds per completed call
	failed      sample // percent
	median, p99 sample // milliseconds that the program adds between the INVITE and the 200
}

// target is a switch that SIPp can call.
type target struct {
	name  string
	addrs []string
	cpu   func() time.Duration
}

// writeCDRs makes each node write its pending CDRs, as any query does, so that this work is measured too.
func writeCDRs(ctx context.Context, nodes *local.Cluster) {
	for i := range nodes.Nodes() {
		_, _ = nodes.Replica(i).CDRs(ctx, client.CDRQuery{Page: client.Page{Limit: 1}}) // a broken node shows as failed calls
	}
}

// tandemTarget returns the benchmark target for a Tandem cluster.
func tandemTarget(ctx context.Context, nodes *local.Cluster) target {
	t := target{name: switchNames[tandem], cpu: func() time.Duration {
		writeCDRs(ctx, nodes)
		return nodes.CPU()
	}}
	for i := range nodes.Nodes() {
		t.addrs = append(t.addrs, nodes.IP(i).String())
	}
	return t
}

// measureCalls measures the idle cluster, and then measures the switches alternately at each call rate.
func (c *comparison) measureCalls(ctx context.Context) (err error) {
	if len(c.rates) == 0 {
		return nil
	}
	nodes, stop, err := bench.Start(ctx, bench.Config{Exe: c.exe})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	proxy, err := c.kamailioProcess(ctx)
	if err != nil {
		return err
	}
	defer proxy.stop()
	relay, err := c.rtpengineProcess(ctx, rtpengineAddr)
	if err != nil {
		return err
	}
	defer relay.stop()
	relaying, err := c.kamailioProcess(ctx, "-A", "RELAY")
	if err != nil {
		return err
	}
	defer relaying.stop()
	for range c.rounds {
		began, cpu := time.Now(), nodes.CPU()
		sleep(ctx, c.each/3)
		c.idle.add((nodes.CPU() - cpu).Seconds() / time.Since(began).Seconds())
	}
	return c.takeTurns(ctx, [switches]target{
		tandem:   tandemTarget(ctx, nodes),
		pair:     {switchNames[pair], []string{pairAddr}, func() time.Duration { return relaying.cpu() + relay.cpu() }},
		kamailio: {switchNames[kamailio], []string{kamailioAddr}, proxy.cpu},
	})
}

func (c *comparison) kamailioProcess(ctx context.Context, args ...string) (*process, error) {
	// Debian's default memory allocator is meant for debugging and would triple Kamailio's CPU time.
	return c.serve(ctx, "kamailio", append(args, strings.Fields("-DD -E -m 2048 -M 32 -b 4194304 -x tlsf -X tlsf -Y . -w . -f kamailio.cfg")...)...)
}

// takeTurns warms the switches up, and then measures them one after another in each round. It finishes all rounds of
// a rate before it raises the rate, because an overload leaves sessions behind that would slow down later turns.
func (c *comparison) takeTurns(ctx context.Context, targets [switches]target) error {
	nobody := target{"no switch", []string{bench.Carrier().String()}, func() time.Duration { return 0 }}
	err := c.call(ctx, nobody, c.rates[0], c.each/3, &c.direct)
	for _, to := range targets {
		err = errors.Join(err, c.call(ctx, to, memoryRate, c.each/2, &turn{}))
	}
	c.turns = make([][switches]turn, len(c.rates))
	for n := 0; err == nil && n < c.rounds*len(c.rates); n++ {
		i := n / c.rounds
		for j, to := range targets {
			err = errors.Join(err, c.call(ctx, to, c.rates[i], c.each, &c.turns[i][j]))
		}
	}
	return err
}

// call places short test calls, at the given number of calls per second, and adds their results to *sum.
func (c *comparison) call(ctx context.Context, to target, rate int, length time.Duration, sum *turn) error {
	placed := int(float64(rate) * length.Seconds())
	callee, err := c.callee(ctx)
	if err != nil {
		return err
	}
	defer callee.stop()
	before := to.cpu()
	caller, err := c.caller(to, rate, placed, talkTime)
	if err != nil {
		return err
	}
	defer caller.stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-caller.done:
	}
	cpu := to.cpu() - before
	completed, err := column(caller, "stats.csv", "SuccessfulCall(C)")
	if err != nil || len(completed) == 0 || slices.Max(completed) == 0 {
		return errors.Join(fmt.Errorf("no call through %s succeeded: %.500s", to.name, caller.errors.Bytes()), err)
	}
	millis, failed := cpu.Seconds()*1000/slices.Max(completed), 100*(1-slices.Max(completed)/float64(placed))
	setups, err := column(caller, fmt.Sprintf("caller_%d_rtt.csv", caller.cmd.Process.Pid), "response_time_ms")
	progress("%-23s %5d calls/s: %.3f ms of CPU per call, %.2f %% failed, set-up %.0f ms (p99 %.0f ms)",
		to.name, rate, millis, failed, percentile(setups, 50), percentile(setups, 99))
	direct := c.direct.median.median()
	sum.cpu.add(millis)
	sum.failed.add(failed)
	sum.median.add(max(percentile(setups, 50)-direct, 0))
	sum.p99.add(max(percentile(setups, 99)-direct, 0))
	return err
}

// sippOptions keep SIPp from losing messages or giving up when the machine is busy.
const sippOptions = "-nostdin -t u1 -p 5060 -buff_size 4194304 -timer_resol 2 -max_recv_loops 2000 " +
	"-watchdog_major_maxtriggers 1000 -watchdog_minor_maxtriggers 100000 "

func (c *comparison) callee(ctx context.Context) (*process, error) {
	return c.serve(ctx, "sipp", strings.Fields(sippOptions+"-sf callee.xml -mp 16000 -i "+bench.Carrier().String())...)
}

// caller starts a SIPp process that calls the addresses of a target in turn.
func (c *comparison) caller(to target, rate, calls int, talk time.Duration) (*process, error) {
	list := "SEQUENTIAL\n" + strings.Join(to.addrs, ";\n") + ";\n"
	if err := os.WriteFile(filepath.Join(c.dir, "peers", "targets.csv"), []byte(list), 0o600); err != nil {
		return nil, err
	}
	return c.start("sipp", strings.Fields(sippOptions+fmt.Sprintf(
		"-sf caller.xml -inf targets.csv -mp 17000 -i %s -r %d -m %d -l %[3]d -d %d -recv_timeout %d -trace_stat -stf stats.csv -trace_rtt %s",
		bench.Customer(), rate, calls, talk.Milliseconds(), callWait.Milliseconds(), to.addrs[0]))...)
}

// column returns the numbers in one column of a file that SIPp has written, and removes the file.
func column(sipp *process, file, name string) (values []float64, _ error) {
	file = filepath.Join(sipp.cmd.Dir, file)
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	head, rows, _ := strings.Cut(string(text), "\n")
	at := slices.Index(strings.Split(head, ";"), name)
	for row := range strings.Lines(rows) {
		if f := strings.Split(row, ";"); at >= 0 && at < len(f) {
			if v, err := strconv.ParseFloat(f[at], 64); err == nil {
				values = append(values, v)
			}
		}
	}
	return values, os.Remove(file)
}

// measureMemory measures how much the resident memory of all nodes grows when calls stay up instead of ending.
func (c *comparison) measureMemory(ctx context.Context) (err error) {
	if c.held == 0 {
		return nil
	}
	nodes, stop, err := bench.Start(ctx, bench.Config{Exe: c.exe})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	to := tandemTarget(ctx, nodes)
	if err := c.call(ctx, to, memoryRate, memoryWarmUp, &turn{}); err != nil {
		return err
	}
	before := resident(nodes)
	callee, err := c.callee(ctx)
	if err != nil {
		return err
	}
	defer callee.stop()
	caller, err := c.caller(to, memoryRate, c.held, time.Hour)
	if err != nil {
		return err
	}
	defer caller.stop()
	sleep(ctx, time.Duration(c.held)*time.Second/memoryRate+2*time.Second)
	status, _, err := nodes.Client().Status(ctx)
	if err != nil {
		return err
	}
	after := resident(nodes)
	c.memory = float64(after-before) / float64(max(status.Calls, 1))
	progress("Tandem    %5d held calls: the nodes grew from %d MB to %d MB", status.Calls, before/1e6, after/1e6)
	return nil
}

// resident returns the memory of all nodes in bytes. It leaves out mapped files, which are the program and the CDRs.
func resident(nodes *local.Cluster) (sum int64) {
	for i := range nodes.Nodes() {
		var size, all, files int64
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", nodes.PID(i))) // a node that has ended uses no memory
		_, _ = fmt.Sscan(string(text), &size, &all, &files)
		sum += (all - files) * int64(os.Getpagesize())
	}
	return sum
}
