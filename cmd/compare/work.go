package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"tandem/cmd/tandem/lab/bench"
	"tandem/cmd/tandem/lab/dialler"
	"tandem/cmd/tandem/lab/local"
	"tandem/node/monitor/metrics"
)

// counters lists the metrics and the kernel events that are reported per call.
var counters = []struct {
	label, name string
	decimals    int
}{
	{"Commands", metrics.RaftEntryCommandsTotal, 2},
	{"Log entries", metrics.RaftEntriesTotal, 2},
	{"Log bytes", metrics.RaftEntryBytesTotal, 0},
	{"Allocations", "go_memstats_mallocs_total", 0},
	{"Allocated bytes", "go_memstats_alloc_bytes_total", 0},
	{"System calls", systemCalls, 0},
	{"Context switches", contextSwitches, 0},
}

const systemCalls, contextSwitches = "raw_syscalls:sys_enter", "context-switches"

// work holds the counts per call for one kind of traffic, summed over the nodes.
type work struct {
	label  string
	counts map[string]sample // by the counter's name
	memory sample            // resident megabytes of each node at the end
}

// The calls per second at which work is counted.
const answeredRate, diallerRate = 200, 800

// countWarmUp exceeds the time for which ended calls are remembered, so the tables have stopped growing by then.
const countWarmUp = 70 * time.Second

// countWork counts what the nodes do for each call. It has its own turns, because counting system calls takes CPU time.
func (c *comparison) countWork(ctx context.Context) error {
	if !c.counts {
		return nil
	}
	length := countWarmUp + time.Duration(c.rounds+1)*c.each
	answered := func(nodes *local.Cluster) error {
		return c.call(ctx, tandemTarget(ctx, nodes), answeredRate, length, &turn{})
	}
	cfg := bench.Config{Exe: c.exe, Dialler: true}
	dial := func(nodes *local.Cluster) error {
		d, err := bench.Dial(cfg, nodes)
		if err != nil {
			return err
		}
		d.Place(ctx, dialler.Load{CPS: diallerRate, Calls: int(diallerRate * length.Seconds()), AnswerEvery: 4, Talk: talkTime})
		return d.Close()
	}
	return errors.Join(
		c.countUnder(ctx, fmt.Sprintf("Answered calls at %d/s", answeredRate), bench.Config{Exe: c.exe}, answered),
		c.countUnder(ctx, fmt.Sprintf("Dialler at %d/s", diallerRate), cfg, dial))
}

// countUnder starts a cluster and counts its work while the function load places calls.
func (c *comparison) countUnder(ctx context.Context, label string, cfg bench.Config, load func(*local.Cluster) error) (err error) {
	nodes, stop, err := bench.Start(ctx, cfg)
	if err != nil {
		return err
	}
	loaded := make(chan error, 1)
	go func() { loaded <- load(nodes) }()
	defer func() { err = errors.Join(err, <-loaded, stop()) }()
	sleep(ctx, countWarmUp)
	w := work{label: label, counts: map[string]sample{}}
	for range c.rounds {
		sums := map[string]float64{}
		if err := errors.Join(addMetrics(ctx, sums, nodes, -1), c.addEvents(ctx, sums, nodes), addMetrics(ctx, sums, nodes, 1)); err != nil {
			return err
		}
		for _, k := range counters {
			w.counts[k.name] = append(w.counts[k.name], sums[k.name]/sums[endedCalls])
		}
	}
	for i := range nodes.Nodes() {
		w.memory.add(float64(nodes.Memory(i)) / 1e6)
	}
	c.work = append(c.work, w)
	return nil
}

// endedCalls is the key under which addMetrics counts the CDRs.
const endedCalls = "calls"

// addMetrics adds the metrics of all nodes to the sums, multiplied by sign.
func addMetrics(ctx context.Context, sums map[string]float64, nodes *local.Cluster, sign float64) error {
	for i := range nodes.Nodes() {
		text, err := nodes.Replica(i).Cluster().Metrics(ctx)
		if err != nil {
			return err
		}
		for line := range strings.SplitSeq(string(text), "\n") {
			name, number, _ := strings.Cut(line, " ")
			if value, err := strconv.ParseFloat(number, 64); err == nil {
				sums[name] += sign * value
			}
		}
	}
	status, _, err := nodes.Client().Status(ctx)
	sums[endedCalls] += sign * float64(status.CDRs)
	return err
}

// addEvents counts the nodes' system calls and context switches for the length of one turn.
func (c *comparison) addEvents(ctx context.Context, sums map[string]float64, nodes *local.Cluster) error {
	var pids []string
	for i := range nodes.Nodes() {
		pids = append(pids, strconv.Itoa(nodes.PID(i)))
	}
	text, err := exec.CommandContext(ctx, "perf", "stat", "-x,", "-e", systemCalls+","+contextSwitches, "-p", strings.Join(pids, ","),
		"--", "sleep", fmt.Sprint(c.each.Seconds())).CombinedOutput()
	for line := range strings.Lines(string(text)) {
		if f := strings.Split(line, ","); err == nil && len(f) > 2 { // the count, its unit and the event
			sums[f[2]], err = strconv.ParseFloat(f[0], 64)
		}
	}
	if err != nil {
		return fmt.Errorf("perf stat: %w: %s", err, text)
	}
	return nil
}
