package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/billing"
	"tandem/chaos/live"
	"tandem/node/client"
)

// ErrNoLeader means that no running node knows a leader.
var ErrNoLeader = errors.New("no leader")

// Leader returns the leader, according to the first running node.
func (c *Cluster) Leader(ctx context.Context) (int, error) {
	for i := range c.Nodes() {
		if !c.Running(i) {
			continue
		}
		s, _, err := c.Replica(i).Status(ctx)
		if err != nil || s.Leader == "" {
			continue
		}
		for j := range c.Nodes() {
			if c.Name(j) == s.Leader && c.Running(j) {
				return j, nil
			}
		}
	}
	return 0, ErrNoLeader
}

// Victims returns the nodes in the form that package live needs to inject faults into them.
func (c *Cluster) Victims() []live.Node {
	var out []live.Node
	for i := range c.Nodes() {
		out = append(out, live.Node{
			Name: c.Name(i), IP: c.IP(i), PID: func() int { return c.PID(i) },
			Kill: func() error { return c.Kill(i) }, Start: func() error { return c.Run(i) },
			Stop: func(ctx context.Context) error { return c.Terminate(ctx, i) },
		})
	}
	return out
}

// AwaitLeader waits for a leader.
func (c *Cluster) AwaitLeader(ctx context.Context) (int, error) {
	for {
		if i, err := c.Leader(ctx); err == nil {
			return i, nil
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("%w: %w", ErrNoLeader, ctx.Err())
		case <-time.After(pollEvery):
		}
	}
}

// Idle waits until every running node has no live calls and at least the given number of CDRs.
func (c *Cluster) Idle(ctx context.Context, cdrs uint64) error {
	for i := range c.Nodes() {
		for c.Running(i) {
			s, _, err := c.Replica(i).Status(ctx)
			if err == nil && s.Calls == 0 && s.CDRs >= cdrs {
				break
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("node %s has %d live calls and %d CDRs, want 0 and %d (%w)", c.Name(i), s.Calls, s.CDRs, cdrs, errors.Join(err, ctx.Err()))
			case <-time.After(pollEvery):
			}
		}
	}
	return nil
}

// CDRs reads all CDRs from one node's local store.
func (c *Cluster) CDRs(ctx context.Context, node int) ([]client.CDR, error) {
	return c.CDRsFrom(ctx, node, time.Time{})
}

// CDRsFrom reads the CDRs of the calls that ended at or after the given time, from one node's own store.
func (c *Cluster) CDRsFrom(ctx context.Context, node int, since time.Time) ([]client.CDR, error) {
	var out []client.CDR
	q := client.CDRQuery{Page: client.Page{Limit: 1000}, From: client.Time{Time: since}}
	for r, err := range client.Each(ctx, q, c.Replica(node).CDRs) {
		if err != nil {
			return nil, fmt.Errorf("records of %s: %w", c.Name(node), err)
		}
		out = append(out, r)
	}
	return out, nil
}

// Balanced checks that every currency's ledger sums to zero.
func (c *Cluster) Balanced(ctx context.Context) ([]client.LedgerSum, error) {
	sums, err := c.Client(c.running()...).Cluster().LedgerSums(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range sums.Items {
		if s.Sum != 0 {
			return sums.Items, fmt.Errorf("the ledger in %s sums to %s", s.Currency, s.Sum)
		}
	}
	return sums.Items, nil
}

func (c *Cluster) running() []int {
	var out []int
	for i := range c.Nodes() {
		if c.Running(i) {
			out = append(out, i)
		}
	}
	return out
}

// SameState makes all running nodes hash their state at the same log index, and compares the hashes.
func (c *Cluster) SameState(ctx context.Context) (client.Checkpoint, error) {
	nodes := c.running()
	leader, err := c.AwaitLeader(ctx)
	if err != nil {
		return client.Checkpoint{}, err
	}
	api := c.Client(leader)
	done, err := api.Cluster().CompareStates(ctx)
	if err != nil {
		return client.Checkpoint{}, err
	}
	target := done.Index
	var first client.Checkpoint
	for n, i := range nodes {
		check, err := c.hashAt(ctx, i, target)
		if err != nil {
			return first, err
		}
		if n == 0 {
			first = check
		}
		if check.Hash != first.Hash {
			return first, fmt.Errorf("state differs at index %d: %s has %s, %s has %s", target, c.Name(nodes[0]), first.Hash, c.Name(i), check.Hash)
		}
	}
	return first, nil
}

// Agree compares the newest state hash that all nodes have computed on their own schedule. Unlike SameState, it writes
// nothing to the log. A new cluster may have no such hash yet, which is not an error.
func (c *Cluster) Agree(ctx context.Context) (client.Checkpoint, error) {
	var common []client.Checkpoint // newest first
	for i := range c.Nodes() {
		list, err := c.Replica(i).Cluster().Checkpoints(ctx)
		if err != nil {
			return client.Checkpoint{}, err
		}
		if i == 0 {
			common = list.Items
			continue
		}
		common = slices.DeleteFunc(common, func(k client.Checkpoint) bool {
			return !slices.ContainsFunc(list.Items, func(o client.Checkpoint) bool { return o.Index == k.Index })
		})
		for _, o := range list.Items {
			if len(common) > 0 && o.Index == common[0].Index && o.Hash != common[0].Hash {
				return common[0], fmt.Errorf("state differs at index %d: %s has %s, %s has %s", o.Index, c.Name(0), common[0].Hash, c.Name(i), o.Hash)
			}
		}
	}
	if len(common) == 0 {
		return client.Checkpoint{}, nil
	}
	return common[0], nil
}

// hashAt waits until a node has a state hash for the given index, and returns it.
func (c *Cluster) hashAt(ctx context.Context, node int, index uint64) (client.Checkpoint, error) {
	for {
		list, err := c.Replica(node).Cluster().Checkpoints(ctx)
		if err != nil {
			return client.Checkpoint{}, err
		}
		for _, k := range list.Items {
			if k.Index == index {
				return k, nil
			}
		}
		select {
		case <-ctx.Done():
			return client.Checkpoint{}, fmt.Errorf("node %s has no hash at index %d: %w", c.Name(node), index, ctx.Err())
		case <-time.After(pollEvery):
		}
	}
}

// Charged checks that a CDR's fee and cost follow exactly from its rates and its duration. The rate tables must use the
// default rounding.
func Charged(r client.CDR) error {
	for _, side := range []struct {
		name string
		rate *client.CallRate
		got  billing.Amount
	}{{"fee", r.Rate, r.Fee}, {"cost", r.CostRate, r.Cost}} {
		var want billing.Amount
		if side.rate != nil {
			cover := billing.Cover{Rate: rateOf(side.rate)}
			talk := r.Duration + r.Unsold
			if side.name == "fee" {
				talk = r.Duration - r.Unrelayed
				for _, p := range r.Packages {
					cover.Prepaid += p.Time.Duration()
				}
			}
			want = cover.Cost(talk.Duration())
		}
		if side.got != want {
			return fmt.Errorf("CDR %d: %s is %s for %v, want %s", r.Seq, side.name, side.got, r.Duration, want)
		}
	}
	return nil
}

func rateOf(r *client.CallRate) billing.Rate {
	seconds := func(s client.Seconds) billing.Seconds { return billing.Seconds(s.Duration() / time.Second) }
	var changes []billing.Change
	for _, c := range r.Changes {
		changes = append(changes, billing.Change{After: c.After.Duration(), Price: c.Price})
	}
	sections, _ := billing.ParseSections(r.Sections) // the API has formatted them
	return billing.Rate{
		Sections: sections, Changes: changes, Price: r.Price, ConnectFee: r.ConnectFee,
		First: seconds(r.First), Next: seconds(r.Next), Minimum: seconds(r.Minimum), Free: seconds(r.Free),
	}
}

// clockTick is the unit of CPU times in /proc (proc_pid_stat(5)), 100 Hz on every
// Linux that Go runs on.
const clockTick = 10 * time.Millisecond

// CPU returns the CPU time that all nodes have used, including nodes that were killed.
func (c *Cluster) CPU() time.Duration {
	c.mu.Lock()
	sum := c.spent
	c.mu.Unlock()
	for _, pid := range c.pids() {
		b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
		if err != nil {
			continue // the process has just exited
		}
		// The CPU times utime and stime are fields 14 and 15 of /proc/PID/stat. The process name in field 2 may contain
		// spaces, so split only the text after the name.
		_, rest, _ := strings.Cut(string(b), ") ")
		f := strings.Fields(rest)
		if len(f) < 13 {
			continue
		}
		for _, text := range f[11:13] {
			ticks, _ := strconv.ParseInt(text, 10, 64)
			sum += time.Duration(ticks) * clockTick
		}
	}
	return sum
}

// Memory returns the resident memory of a node in bytes.
func (c *Cluster) Memory(i int) int64 {
	c.mu.Lock()
	p := c.procs[i]
	c.mu.Unlock()
	if p == nil {
		return 0
	}
	b, err := os.ReadFile("/proc/" + strconv.Itoa(p.cmd.Process.Pid) + "/statm")
	if err != nil {
		return 0
	}
	f := strings.Fields(string(b))
	if len(f) < 2 {
		return 0
	}
	pages, _ := strconv.ParseInt(f[1], 10, 64)
	return pages * int64(os.Getpagesize())
}
