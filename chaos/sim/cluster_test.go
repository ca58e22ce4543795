package sim_test

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/chaos"
	"tandem/chaos/sim"
	"tandem/cluster"
)

var (
	seeds = flag.Uint64("seeds", 0, "how many seeds each swarm runs; 0: its own number")
	from  = flag.Uint64("from", 1, "the first of them")
	log   = flag.String("trace", "", "append every packet to this file")
	keep  = flag.String("keep", "", "write history and schedule of a failed day to this directory")
	less  = flag.String("without", "", "numbers of faults to leave out of each schedule, from 1: 2,5")
)

// TestMain limits the simulator to one thread. Little runs in parallel in a synctest bubble, and idle threads that look
// for work would add a fifth to the cost.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	shareDecoder()
	os.Exit(m.Run())
}

// swarm runs a scenario with the given number of seeds, each in its own synctest bubble. The flag -seeds overrides the
// number, and -short runs one seed. To repeat a failing seed, use -from SEED -seeds 1.
func swarm(t *testing.T, count uint64, scenario func(t *testing.T, seed uint64)) {
	if testing.Short() {
		count = 1
	}
	playSeeds(t, count, scenario)
}

// oneSeed is like swarm for a scenario that needs a single seed, so that -short does not shorten it.
func oneSeed(t *testing.T, scenario func(t *testing.T, seed uint64)) { playSeeds(t, 1, scenario) }

func playSeeds(t *testing.T, count uint64, scenario func(t *testing.T, seed uint64)) {
	count = cmp.Or(*seeds, count)
	for seed := *from; seed < *from+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			reseed(t, seed)
			synctest.Test(t, func(t *testing.T) { scenario(t, seed) })
		})
	}
}

// sweep returns the cases of a table test. With -short it returns only the first case.
func sweep[T any](cases []T) []T {
	if testing.Short() {
		return cases[:1]
	}
	return cases
}

// member is one node of the cluster under test.
type member struct {
	*sim.Machine
	witness bool

	mu      sync.Mutex // guards the fields below, which belong to the newest incarnation
	inc     *sim.Incarnation
	cluster *cluster.Cluster
	journal *journal
	alarms  []cluster.Event
}

// running returns the components of the currently running incarnation.
func (m *member) running() (*sim.Incarnation, *cluster.Cluster, *journal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.inc == nil || m.Machine.Incarnation() != m.inc {
		return nil, nil, nil
	}
	return m.inc, m.cluster, m.journal
}

func (m *member) serve(ctx context.Context, inc *sim.Incarnation, join []string) error {
	host, own := inc.Host(), &journal{}
	c, err := cluster.Open(cluster.Config{
		ID: host.Name(), ClusterID: "sim", Generation: 1, Expect: len(join), Join: join,
		Network:   sim.NewMember(inc.Process, 7946, cluster.ProtoRaft, cluster.ProtoRPC, cluster.ProtoGossip),
		Advertise: netip.AddrPortFrom(host.Addr(), 7946).String(),
		Log:       inc.Volume, Stable: inc.Volume, Snapshots: inc.Volume.Snapshots(),
		Machine: own, Checkpoints: own.checkpoints, Wall: host.Wall, Boot: inc.SinceBoot,
		Timing: cluster.Timing{SnapshotEntries: 200, TrailingLogs: 100},
		Notify: m.notify, Witness: m.witness,
	})
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.inc, m.cluster, m.journal = inc, c, own
	m.mu.Unlock()
	return c.Run(ctx)
}

func (m *member) notify(e cluster.Event) {
	if e.Kind == cluster.EventHash {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.alarms = append(m.alarms, e)
	}
}

// threeNodes is a cluster of three nodes, together with the results that its clients have received.
type threeNodes struct {
	*sim.World
	members  []*member
	start    time.Time
	recorder chaos.Recorder

	mu     sync.Mutex      // guards the fields below
	length int             // the journal has at least this many commands, according to the acknowledgements
	stale  []string        // reads that missed an acknowledged command
	acked  map[string]bool // bodies whose commit was acknowledged to a client
}

// newThreeNodes starts a cluster of three members in the present bubble. With every third seed, n3 is a witness.
func newThreeNodes(t *testing.T, seed uint64) *threeNodes {
	t.Helper()
	c := &threeNodes{World: &sim.World{Net: sim.New(sim.Config{Seed: seed, Trace: tracer(t)})}, acked: map[string]bool{}, start: time.Now()}
	var join []string
	for _, a := range everyone {
		join = append(join, netip.AddrPortFrom(a, 7946).String())
	}
	for i, a := range everyone {
		m := &member{witness: i == 2 && seed%3 == 0}
		m.Machine = c.Add(fmt.Sprintf("n%d", i+1), a, func(ctx context.Context, inc *sim.Incarnation) error {
			return m.serve(ctx, inc, join)
		})
		c.members = append(c.members, m)
	}
	c.Leader, c.Transfer, c.Operate = c.leader, c.transfer, c.operate
	for _, m := range c.members {
		m.Start()
	}
	return c
}

// tracer returns a function that writes packets to the file given by -trace.
func tracer(t *testing.T) func(sim.Event) {
	if *log == "" {
		return nil
	}
	f, err := os.OpenFile(*log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	w := bufio.NewWriter(f)
	t.Cleanup(func() {
		if err := errors.Join(w.Flush(), f.Close()); err != nil {
			t.Error(err)
		}
	})
	return func(e sim.Event) { fmt.Fprintln(w, e.At.UnixNano(), e.Kind, e.Src, e.Dst, e.Len, e.Sum) }
}

// close stops the cluster and waits for Raft's last goroutines, which sleep for minutes of virtual time.
func (c *threeNodes) close(t *testing.T) {
	t.Helper()
	for _, err := range c.Close() {
		t.Errorf("a node crashed: %v", err)
	}
	time.Sleep(3 * time.Minute)
	c.Net.Close()
}

// leader returns the name of the running member that is the leader of the highest term.
func (c *threeNodes) leader() string {
	name, term := "", uint64(0)
	for _, m := range c.members {
		if _, c, _ := m.running(); c != nil {
			if s := c.Status(); s.State == "Leader" && s.Term > term {
				name, term = s.ID, s.Term
			}
		}
	}
	return name
}

func (c *threeNodes) transfer(machine *sim.Machine) {
	for _, m := range c.members {
		if _, c, _ := m.running(); c != nil && m.Machine == machine {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			_ = c.Transfer(ctx) // fails if all other nodes are down
		}
	}
}

// operate reduces an operator's actions to their effect on consensus.
func (c *threeNodes) operate(kind chaos.Kind, m *sim.Machine) (undo func()) {
	if c.transfer(m); kind == chaos.Drain {
		return func() {}
	}
	return c.Down(m, m.Stop)
}

// read checks that a current read at member m sees every command that was acknowledged before the read began.
func (c *threeNodes) read(m *member) {
	_, running, j := m.running()
	if running == nil {
		return
	}
	c.mu.Lock()
	want := c.length
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if _, err := running.ReadIndex(ctx); err == nil && j.length() < want {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.stale = append(c.stale, fmt.Sprintf("current reads: %s read %d of %d commands at %v", m.Host.Name(), j.length(), want, time.Since(c.start)))
	}
}

// propose commits body through member m. A response from a node that has died is ignored.
func (c *threeNodes) propose(m *member, body string) error {
	inc, running, _ := m.running()
	if running == nil {
		return cluster.ErrClosed
	}
	result, err := running.Propose(context.Background(), cluster.Command{Priority: cluster.PriorityStart, Flow: body[:2], Body: []byte(body)})
	if err != nil {
		return err
	}
	if string(result.Data) == "late" {
		return cluster.ErrTimeout
	}
	if now, _, _ := m.running(); now == inc {
		c.mu.Lock()
		defer c.mu.Unlock()
		place, _ := strconv.Atoi(string(result.Data)) // the journal has formatted it
		c.acked[body], c.length = true, max(c.length, place+1)
		c.recorder.Commit(chaos.Commit{At: time.Since(c.start), Node: m.Host.Name()})
	}
	return nil
}

// work lets a client at each member propose every 50 ms, and read every 200 ms, until ctx ends.
func (c *threeNodes) work(ctx context.Context, t *testing.T) {
	var clients, commands sync.WaitGroup
	defer commands.Wait()
	defer clients.Wait()
	for _, m := range c.members {
		clients.Go(func() {
			logs := logReader{}
			for i := 0; ctx.Err() == nil; i++ {
				if inc, running, _ := m.running(); i%4 == 0 {
					logs.read(&c.recorder, inc, running)
					commands.Go(func() { c.read(m) })
				}
				body := fmt.Sprintf("%s-%d", m.Host.Name(), i)
				commands.Go(func() {
					err := c.propose(m, body)
					if err != nil && !errors.Is(err, cluster.ErrTimeout) && !errors.Is(err, cluster.ErrClosed) && !errors.Is(err, cluster.ErrBusy) {
						t.Errorf("propose %s: %v", body, err)
					}
				})
				time.Sleep(50 * time.Millisecond)
			}
		})
	}
}

// settle starts the members that are down, and waits until all members have the same journal.
func (c *threeNodes) settle(t *testing.T) {
	t.Helper()
	for _, m := range c.members {
		m.Start()
	}
	why := ""
	for range 60 {
		time.Sleep(time.Second)
		if why = c.differ(); why == "" {
			return
		}
	}
	violated(t, "recovery", "after a minute without faults: %s", why)
}

func (c *threeNodes) differ() string {
	if c.leader() == "" {
		return "there is no leader"
	}
	var first []string
	for i, m := range c.members {
		_, _, j := m.running()
		if j == nil {
			return m.Host.Name() + " does not run"
		}
		bodies := j.bodies()
		if i == 0 {
			first = bodies
		} else if !slices.Equal(first, bodies) {
			return fmt.Sprintf("%s has %d commands, n1 has %d", m.Host.Name(), len(bodies), len(first))
		}
	}
	return ""
}

// problems returns the violated invariants. Each acknowledged command must be in the journal exactly once, and the
// state hashes must match.
func (c *threeNodes) problems() (found []string) {
	for _, v := range chaos.Check(c.recorder.History()) {
		found = append(found, v.String())
	}
	found = append(found, c.stale...)
	_, _, j := c.members[0].running()
	if j == nil {
		return found
	}
	count := map[string]int{}
	for _, body := range j.bodies() {
		if count[body]++; count[body] == 2 {
			found = append(found, body+" was applied twice")
		}
	}
	for _, body := range slices.Sorted(maps.Keys(c.acked)) {
		if count[body] == 0 {
			found = append(found, body+" was acknowledged and is lost")
		}
	}
	for _, m := range c.members {
		for _, e := range m.alarms {
			found = append(found, fmt.Sprintf("%s raised an alarm: %+v", m.Host.Name(), e))
		}
	}
	return found
}

// run proposes commands for the given time while a schedule of faults is applied. It then lets the cluster settle and
// returns the violations.
func (c *threeNodes) run(t *testing.T, s chaos.Schedule, length time.Duration, atLeast int) []string {
	t.Helper()
	defer c.close(t)
	ctx, cancel := context.WithTimeout(context.Background(), length)
	defer cancel()
	var all sync.WaitGroup
	all.Go(func() { c.work(ctx, t) })
	if err := c.Run(context.Background(), s); err != nil {
		t.Error(err)
	}
	all.Wait()
	c.recorder.ExpectCommits(c.Struck(c.start), []string{"n1", "n2", "n3"}, 0, length)
	c.settle(t)
	if len(c.acked) < atLeast {
		t.Errorf("only %d commands were acknowledged, want %d", len(c.acked), atLeast)
	}
	return c.problems()
}

// schedule parses a test's schedule of faults.
func schedule(t *testing.T, text string) chaos.Schedule {
	t.Helper()
	s, err := chaos.ParseSchedule(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestClusterStory runs a cluster through a fixed schedule of faults.
func TestClusterStory(t *testing.T) {
	story := schedule(t, `
		5s   kill leader for 5s            # elect another, rejoin from disk
		15s  partition n1|n2,n3 for 10s    # longer than the detection of gossip
		30s  pause leader for 3s           # wakes up as a leader of old
		40s  cut n2>n3 for 5s
		50s  hangdisk leader for 4s        # muted after a second
		60s  power all for 2s              # everybody starts from disk
		75s  loss all 0.1 for 10s
		90s  transfer leader
		95s  kill n3 for 20s               # comes back by snapshot
		120s clock n1 1h for 5s
	`)
	swarm(t, 2, func(t *testing.T, seed uint64) {
		for _, p := range newThreeNodes(t, seed).run(t, story, 130*time.Second, 4000) {
			t.Error(p)
		}
	})
}

// TestLeaderWithPoorLinksIsReplaced checks that the other two nodes soon commit again when the leader's connections stall.
func TestLeaderWithPoorLinksIsReplaced(t *testing.T) {
	stall := schedule(t, "3s stall leader 1.45s for 8s")
	swarm(t, 30, func(t *testing.T, seed uint64) {
		for _, p := range newThreeNodes(t, seed).run(t, stall, 11*time.Second, 200) {
			t.Error(p)
		}
	})
}

// TestClusterSwarm runs package cluster alone through overlapping random faults. Every second seed only changes the
// order and the timing of messages around changes of leader, in many short bursts. Every fourth seed kills nodes while
// an operator moves the leadership.
func TestClusterSwarm(t *testing.T) {
	swarm(t, 3, func(t *testing.T, seed uint64) {
		cfg := randomFaults(40 * time.Second)
		if cfg.Longest = 10 * time.Second; seed%2 == 0 {
			cfg.Kinds, cfg.Quiet, cfg.Longest = []chaos.Kind{chaos.Stall, chaos.Transfer}, time.Second, 2*time.Second
		} else if seed%4 == 3 {
			cfg.Kinds, cfg.Overlap = []chaos.Kind{chaos.Kill, chaos.Transfer, chaos.Transfer, chaos.Transfer, chaos.Transfer}, 10
			cfg.Nodes, cfg.Quiet, cfg.Longest = []string{chaos.Follower}, 2*time.Second, 15*time.Second
		}
		c := newThreeNodes(t, seed)
		for _, p := range c.run(t, without(t, chaos.Plan(seed, cfg)), cfg.Length, 200) {
			t.Error(p)
		}
		if t.Failed() {
			t.Logf("the faults of seed %d:\n%s", seed, timeline(c.Struck(c.start)))
		}
	})
}

// TestLostWritesAreFound checks that the cluster tests can detect data loss. Disks that ignore fsync lose acknowledged
// commands in a power cut, and that must be reported.
func TestLostWritesAreFound(t *testing.T) {
	cut := schedule(t, "10s power all for 2s")
	swarm(t, 3, func(t *testing.T, seed uint64) {
		c := newThreeNodes(t, seed)
		for _, m := range c.members {
			m.Disk.Set(sim.DiskFaults{SyncLag: time.Second})
		}
		if c.run(t, cut, 15*time.Second, 100) == nil {
			t.Error("all disks lost a second of writes and nobody noticed")
		}
	})
}
