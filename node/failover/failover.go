// Package failover keeps calls alive when nodes die, hang or drain. Its [Agent] announces
// the node's incarnation, commits the deaths that the failure detector reports, opens the
// service addresses and adopts the calls that the node is given, and hands them over.
//
// It never chooses who takes over from a dead node: the state machine does, and the agent
// acts on the difference between what the node owns and what it serves (RULES.md, rule 6).
package failover

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/node/call"
	"tandem/node/failover/listener"
)

// State is the local replica.
type State interface {
	call.Records
	View(func(*fsm.State))
}

// Config is what an agent needs of its node.
type Config struct {
	Self       fsm.NodeUp // the node's announcement, without the incarnation
	State      State
	Commit     func(ctx context.Context, class cluster.Priority, key string, body fsm.Body) (fsm.Result, error)
	CommitWait time.Duration               // how long an INVITE waits for its commit
	Announced  func(context.Context)       // called when an incarnation is announced
	Opened     func()                      // called when a service address is open
	LeaveAll   func(context.Context) error // has the goroutine that calls SyncAddresses leave them all
	Logger     *slog.Logger
}

// Agent does the failover work of one node.
type Agent struct {
	cfg       Config
	id        fsm.NodeID
	log       *slog.Logger
	listeners *listener.Set
	cluster   *cluster.Cluster
	calls     *call.Control // nil on a witness

	incarnation atomic.Uint64 // whose NodeUp has been applied here; 0: none
	fenced      chan struct{} // capacity 1: the present incarnation was declared dead
	aside       atomic.Bool   // this node has given everything away, until its disk works
	relapses    relapses      // of that disk
	moves       chan struct{} // capacity 1: look whether an address has to move
	moving      sync.Mutex    // one hand-over at a time
	counters    struct{ taken, handedOver, declared, fenced, aside atomic.Uint64 }

	// Only the goroutine that calls SyncAddresses and NotifyOrphans touches what follows.
	former   map[netip.Addr]fsm.NodeID // the owner of an address before it came here
	notified map[fsm.CallID]struct{}   // orphans whose legs know of their end
}

// New returns an agent. [Agent.Attach] must be called before anything runs.
func New(cfg Config, listeners *listener.Set) *Agent {
	return &Agent{
		cfg: cfg, id: cfg.Self.Node, log: cfg.Logger, listeners: listeners, fenced: make(chan struct{}, 1), moves: make(chan struct{}, 1),
		former: map[netip.Addr]fsm.NodeID{}, notified: map[fsm.CallID]struct{}{},
	}
}

// Attach gives the agent the parts that are made after it, since they call back into it.
func (f *Agent) Attach(c *cluster.Cluster, calls *call.Control) {
	f.cluster, f.calls = c, calls
	f.handleReady()
}

// propose commits a command once the node is announced. A refusal is an error.
func (f *Agent) propose(ctx context.Context, body fsm.Body) (r fsm.Result, err error) {
	if err = f.AwaitAnnounced(ctx); err == nil {
		r, err = f.cfg.Commit(ctx, cluster.PriorityUrgent, "", body)
	}
	if err == nil && r.Code != fsm.OK {
		err = fmt.Errorf("%s: %s", r.Code, r.Detail)
	}
	return r, err
}

// Takeover holds the state and the counters of node failover on this node.
type Takeover struct {
	Serving   bool          // takes calls: announced, and leased
	Leased    bool          // may speak to the outside
	LeaseLeft time.Duration // without a further answer; below 0: it has run out
	Draining  bool
	Open      int // service addresses
	Leaving   int // of others, or about to be: their relays go on for a grace

	Taken      uint64 // addresses opened
	HandedOver uint64 // addresses given to another node
	Declared   uint64 // lives of others that this node declared dead
	Fenced     uint64 // lives of its own that others declared dead
	Aside      uint64 // lives of its own that it ended, since its disk hung
	Conflicts  uint64 // addresses that another host answered for
}

// Stats returns what the agent has done since the start of the process.
func (f *Agent) Stats() Takeover {
	open, leaving := f.listeners.Count()
	n := &f.counters
	return Takeover{
		Serving: f.Serving(), Leased: f.cluster.Lease(), LeaseLeft: f.cluster.LeaseLeft(), Draining: f.draining(), Open: open, Leaving: leaving,
		Taken: n.taken.Load(), HandedOver: n.handedOver.Load(), Declared: n.declared.Load(), Fenced: n.fenced.Load(), Aside: n.aside.Load(),
	}
}
