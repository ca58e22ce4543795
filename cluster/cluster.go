// Package cluster provides consensus and membership. It maintains one ordered, durable, replicated log across several
// processes, and feeds the log to a state machine that it knows only as a [Machine].
//
// The package owns Raft (elections, replication, snapshots), gossip by memberlist, the forwarding of commands to the
// leader and of their results back, log time, linearizable reads, membership changes, leases, failure detection,
// backups, new generations, and RPCs between nodes. It never looks into a command, never decides about money, and never
// opens a socket. Connections come from a [Network], and disks are reached through Raft's store interfaces.
//
//	c, err := cluster.Open(cluster.Config{ID: "n1", Network: net, Machine: m, ...})
//	c.Handle("cdr.fill", fill)        // before Run
//	go c.Run(ctx)                     // returns after everything has stopped
//	r, err := c.Propose(ctx, cluster.Command{Priority: cluster.PriorityStart, Body: b})
//	c.Announced()                     // once the node's own NodeUp is applied
//	if c.Lease() { ... }              // before anything is sent to the outside
//
// The sub-packages are pki (certificates), transport (the production [Network], with one TLS port and UDP gossip),
// store (Raft's log and stable values), voting (the rules for voters and leases), outbox (settlements that wait for a
// leader), queue (the order of waiting commands), pace (when batches are sent and timers fire) and gate (when Raft's
// requests are sent).
//
// # Deaths and elections
//
// The first surviving voter in name order declares a death (RULES.md, rule 18). Each following voter does so 150 ms
// later than the voter before it. If the dead node was the leader, the survivors compare their logs, and the node with
// the best log starts an election without PreVote. This happens at most once per term.
//
// A node with poor links ignores pre-votes that take longer than Raft's leader lease (250 ms). If a leader loses that
// lease, it asks the other voters to elect one of themselves at once, and waits up to 2 s for their attempt. If it
// loses the lease twice within 10 s, it is avoided as a leader for 10 s.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster/internal/gate"

	"github.com/hashicorp/raft"
)

// Cluster is a running member.
type Cluster struct {
	cfg         Config
	log         *slog.Logger
	incarnation atomic.Uint64

	clock         *logClock
	disk          *diskMonitor
	replica       *replica
	snapshots     *verifier
	raft          *raft.Raft
	raftEnd       raftEnd
	link          *raftLink
	gossip        *gossip
	rpc           *rpc
	rpcListen     net.Listener
	memberNetwork *memberNetwork
	leader        *leaderWatch
	proposer      *proposer
	sequencer     *sequencer
	reader        *reader
	autopilot     *autopilot
	leadership    *leadership
	failures      *failures
	reports       *reports
	lease         *lease
	detector      *detector

	joined, stopping      atomic.Bool
	clockWrong, diskHangs atomic.Bool
	majorityStalled       atomic.Int64 // see [Cluster.MajorityStalled]
	// "diverged" is set when other nodes have found that the state of this node differs from theirs. "theirs" is set if
	// the next snapshot received from another node must be saved to a file, so that the two states can be compared.
	diverged, theirs                  atomic.Bool
	hashAlarms, clockAlarms, electing atomic.Uint64

	mu       sync.Mutex           // guards the fields below
	differed map[string]uint64    // by node: newest index at which its state differed from ours
	healthy  map[string]time.Time // since when each Raft member has been healthy

	ready   chan struct{} // closed when all parts are assembled
	dead    chan struct{} // closed when the process must end
	once    sync.Once     // closes dead
	deadErr error         // why the process must end; set before dead is closed
}

// Open starts Raft and gossip. The caller must then call Run exactly once, because only Run stops them.
func Open(cfg Config) (*Cluster, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	incarnation, err := identify(cfg)
	if err != nil {
		return nil, err
	}
	empty, err := neverStarted(cfg)
	if err != nil {
		return nil, err
	}
	c := &Cluster{
		cfg: cfg, log: cfg.Logger,
		clock: &logClock{}, leader: newLeaderWatch(), differed: map[string]uint64{},
		reports: &reports{last: map[string]report{}}, ready: make(chan struct{}), dead: make(chan struct{}), raftEnd: make(raftEnd),
	}
	c.memberNetwork = &memberNetwork{Network: cfg.Network, accessLevel: cfg.AccessLevel, log: c.log, accepted: map[*memberConn]bool{}}
	c.cfg.Network = c.memberNetwork
	cfg = c.cfg
	c.incarnation.Store(incarnation)
	c.joined.Store(wasMember(cfg.Stable))
	c.rpc = newRPC(hello{node: cfg.ID, cluster: cfg.ClusterID, generation: cfg.Generation}, cfg.Network, c.log)
	c.rpc.accessLevel, c.rpc.refusals = cfg.AccessLevel, cfg.Refusals
	c.lease = newLease(c)
	c.detector = newDetector(c, c.lease)
	c.disk = newDiskMonitor(cfg.Log, cfg.Disk, c.fatal)
	if err := c.inquire(empty); err != nil {
		c.rpc.close(nil)
		return nil, err
	}
	if err := c.reinstall(); err != nil {
		c.rpc.close(nil)
		return nil, err
	}
	if err := c.openRaft(empty); err != nil {
		c.rpc.close(nil)
		return nil, err
	}
	own := meta{Expect: cfg.Expect, Empty: empty, Joined: c.joined.Load(), Voter: !cfg.Nonvoter}
	if c.gossip, err = startGossip(cfg, own, c.log); err != nil {
		c.rpc.close(nil)
		return nil, errors.Join(err, c.closeRaft())
	}
	if c.rpcListen, err = cfg.Network.Listen(ProtoRPC); err != nil {
		c.gossip.stop(false)
		c.rpc.close(nil)
		return nil, errors.Join(fmt.Errorf("listen for rpc: %w", err), c.closeRaft())
	}
	c.assemble()
	return c, nil
}

// assemble creates the parts that depend on Raft and gossip.
func (c *Cluster) assemble() {
	c.sequencer = &sequencer{
		raft: c.raft, raftEnd: c.raftEnd, clock: c.clock, median: c.median, startClock: c.startClock,
		pollClocks: c.pingAll, wantsTick: c.cfg.Machine.WantsTick,
		paused: c.replica.paused, hint: c.link.hint, awaited: &c.replica.awaited, wake: make(chan struct{}, 1),
	}
	c.proposer = &proposer{
		node: c.cfg.ID, incarnationID: c.Incarnation(), clock: c.clock, replica: c.replica, leader: c.leader,
		send: c.sendBatch, check: c.check, buffers: newFreeList(), log: c.log, wake: make(chan struct{}, 1),
		open: map[uint64]*op{}, awaitingApply: map[*op]bool{}, low: 1, next: 1,
	}
	c.reader = &reader{ask: c.readIndex}
	c.autopilot = &autopilot{c: c}
	c.leadership = &leadership{c: c, requests: make(chan chan error)}
	c.failures = &failures{c: c, exports: map[string]export{}}
	// A node that has not joined yet needs these RPCs to join and to announce itself.
	c.rpc.handle(stateName, NotJoined, c.failures.serve)
	c.rpc.handle(pingName, NotJoined, c.servePing)
	c.rpc.handle(whoisName, NotJoined, c.serveWhois)
	c.rpc.handle(readmitName, NotJoined, c.serveReadmit)
	c.rpc.register(batchName, handling{least: NotJoined, do: c.serveBatch, borrows: true})
	c.rpc.handle(readName, NotJoined, c.serveRead)
	c.rpc.handle(pulseName, NotJoined, c.lease.serve)
	c.rpc.handle(voteName, Witness, c.detector.serveVote)
	c.rpc.handle(exitedName, Witness, c.detector.serveExited)
	c.rpc.handle(rankName, Witness, c.serveRank)
	c.rpc.handle(campaignName, Witness, c.serveCampaign)
	c.rpc.handle(replaceName, Witness, c.serveReplace)
	close(c.ready)
}

// assembled reports whether Open has created all parts. Raft's goroutines start earlier.
func (c *Cluster) assembled() bool {
	select {
	case <-c.ready:
		return true
	default:
		return false
	}
}

// term returns Raft's current term, or 0 while Open runs.
func (c *Cluster) term() uint64 {
	if !c.assembled() {
		return 0
	}
	return c.raft.CurrentTerm()
}

// openReplica connects the state machine to this node.
func (c *Cluster) openReplica(stable raft.StableStore) error {
	r, err := newReplica(c.cfg.Machine, c.cfg.Log, stable, c.cfg.Snapshots)
	if err != nil {
		return err
	}
	r.self, r.clock, r.machineTime = raft.ServerID(c.cfg.ID), c.clock, c.cfg.machineTime
	r.fatal, r.member, r.absent, r.receive = c.fatal, c.becameMember, c.lease.suspend, c.receiving
	c.replica, c.snapshots = r, r.snapshots
	return nil
}

// openRaft starts raft over the network and the stores.
func (c *Cluster) openRaft(empty bool) error {
	stable := stableMonitor{c.cfg.Stable, c.disk, c.cutOff}
	if err := c.openReplica(stable); err != nil {
		return err
	}
	cached, err := raft.NewLogCache(logCache, c.disk)
	if err != nil {
		return err
	}
	held := gate.New(c.cfg.Timing.Heartbeat / 5) // Raft's longest interval between heartbeats
	l, err := c.cfg.Network.Listen(ProtoRaft)
	if err != nil {
		return fmt.Errorf("listen for raft: %w", err)
	}
	logger := newRaftLogger(c.log)
	c.link = &raftLink{
		lease: c.cfg.Timing.Lease,
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream:  raftStream{&raftListener{Listener: l, addr: advertised(c.cfg.Advertise), conns: map[*raftConn]bool{}}, c.cfg.Network},
			MaxPool: connPool, MaxRPCsInFlight: 1, Timeout: raftTimeout, Logger: logger, ServerAddressProvider: peerAddresses{c},
		}),
		disk: c.disk, gate: held, skips: c.replica.skips, self: raft.ServerID(c.cfg.ID), addr: raft.ServerAddress(c.cfg.Advertise),
		voters: c.servers, term: c.term, hinted: map[string]*commitHint{}, requests: make(chan raft.RPC, 1),
	}
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(c.cfg.ID)
	rc.HeartbeatTimeout, rc.ElectionTimeout = c.cfg.Timing.Heartbeat, c.cfg.Timing.Election
	rc.LeaderLeaseTimeout = c.cfg.Timing.Lease
	rc.CommitTimeout = commitTimeout
	rc.MaxAppendEntries = 64
	rc.BatchApplyCh = true
	rc.NoLegacyTelemetry = true
	rc.SnapshotThreshold, rc.TrailingLogs = c.cfg.Timing.SnapshotEntries, c.cfg.Timing.TrailingLogs
	rc.SnapshotInterval = never // see scheduleSnapshots
	rc.Logger = logger
	c.raft, err = raft.NewRaft(rc, c.replica, cached, stable, gatedSnapshots{c.snapshots, c.link}, c.link)
	if err != nil {
		c.link.gate.Close()
		return errors.Join(fmt.Errorf("start raft: %w", err), c.link.Close())
	}
	c.resumeOwnLog()
	c.link.tasks.Go(func() { c.link.receive(func(rpc raft.RPC) bool { return c.screen(rpc, empty) }) })
	if err := c.raftEnd.attach(c.raft.GetConfiguration()); err != nil { // this future has no side effects
		return errors.Join(err, c.closeRaft())
	}
	return nil
}

const (
	// raftTimeout is the timeout of a Raft RPC.
	raftTimeout = 2 * time.Second
	// commitTimeout is Raft's CommitTimeout. After a wait of between one and two such intervals, Raft retries a failed
	// replication and sends its commit index to the followers. Followers depend on this only for Raft's internal
	// entries. For entries with commands, the leader notifies them sooner (see commitHint).
	commitTimeout = 100 * time.Millisecond
	// never is an interval that does not end, and that Raft can double without an overflow.
	never = 100 * 365 * 24 * time.Hour
)

// Run keeps the node in the cluster until ctx ends. It then transfers the leadership, leaves gossip and waits for all
// goroutines. It returns early with an error if the process must end.
func (c *Cluster) Run(ctx context.Context) error {
	work, stop := context.WithCancel(context.Background())
	defer stop()
	c.rpc.start(c.rpcListen)
	var all sync.WaitGroup
	for _, loop := range []func(context.Context){
		c.proposer.run, c.sequencer.run, c.watchLeader, c.runPings, c.runMembership, c.lease.run, c.renewSnapshots, c.failures.run,
		c.leadership.watchLease, c.scheduleSnapshots,
	} {
		all.Go(func() { loop(work) })
	}
	var transfers sync.WaitGroup
	transfers.Go(func() { c.leadership.run(work) })
	all.Go(func() { c.gossip.run(work, c.cfg.Join, c.peerAddrs) })

	polite, ran := true, ctx.Err() == nil
	select {
	case <-ctx.Done():
		c.handOver()
	case <-c.dead:
		polite = false
	}
	c.lease.releaseLease()
	if polite {
		c.lease.announceExit()
	}
	c.gossip.stop(polite)
	stop()
	transfers.Wait() // a transfer uses the link
	if polite && ran {
		c.lastSnapshot()
	}
	err := c.closeRaft()
	c.detector.close()
	c.lease.rpc.close(nil)
	c.rpc.close(c.rpcListen)
	all.Wait()
	if !polite {
		return c.deadErr
	}
	return err
}

// handOver transfers the leadership to another node before a planned stop.
func (c *Cluster) handOver() {
	c.stopping.Store(true)
	ctx, cancel := context.WithTimeout(context.Background(), transferTimeout)
	defer cancel()
	_ = c.Transfer(ctx) // after a failure, the other nodes elect a leader
}

// closeRaft stops raft and its transport.
func (c *Cluster) closeRaft() error {
	c.link.gate.Close()
	c.disk.close()
	err := c.raft.Shutdown().Error()
	close(c.raftEnd)
	c.link.stopHints()
	c.link.CloseStreams()
	return errors.Join(err, c.link.Close())
}

// Incarnation returns the number of the node's current incarnation, which identifies one run of the node. The number
// grows with each Open and Renew.
func (c *Cluster) Incarnation() uint64 { return c.incarnation.Load() }

// fatal stops the node and calls [Config.Fatal], which usually ends the process.
func (c *Cluster) fatal(err error) {
	c.once.Do(func() {
		c.deadErr = err
		close(c.dead)
		c.log.Error("stopping after a fatal error", "err", err)
		if c.cfg.Fatal != nil {
			c.cfg.Fatal(err)
		}
	})
}

// cutOff disconnects the node from its Raft peers and stops it, after Raft's term or vote could not be stored.
func (c *Cluster) cutOff(err error) {
	c.link.silence()
	c.fatal(err)
}

// watchLeader follows raft's changes of leadership until ctx ends.
func (c *Cluster) watchLeader(ctx context.Context) {
	seen := make(chan raft.Observation, 1) // only wakes the loop, which then asks Raft for the leader
	o := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	c.raft.RegisterObserver(o)
	defer c.raft.DeregisterObserver(o)
	for {
		info := c.whoLeads()
		if c.leader.set(info) {
			c.electing.Add(1)
			c.leader.record(info.id, c.raft.CurrentTerm(), time.Now())
			c.log.Debug("leader changed", "node", info.id)
			c.cfg.Notify(Event{Kind: EventLeader, Node: info.id, Text: info.addr})
		}
		select {
		case <-ctx.Done():
			c.leader.set(leaderInfo{})
			return
		case <-seen:
		case <-c.leader.again:
		}
	}
}
