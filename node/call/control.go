package call

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/call/lookup"
	"tandem/sip/auth"
)

// Bounds and periods that are the same everywhere.
const (
	// maxPending is how many INVITEs may wait for their first commit on a node.
	maxPending = 1000
	// defaultCommitWait is how long an INVITE, an answer or an end waits for a leader.
	defaultCommitWait = 4 * time.Second
	// defaultRetryAfter is what a refused caller is asked to wait: long enough for
	// an election, short enough not to empty a trunk.
	defaultRetryAfter = 5 * time.Second
)

// Command is one proposal of call control.
type Command struct {
	Priority cluster.Priority
	Flow     string    // fairness within cluster.PriorityStart: the ingress address
	Body     core.Body //
	Since    time.Time // when the event that it reports happened
	Until    time.Time // when to give up
}

// Proposer commits commands. done is called exactly once, after this node's own
// replica has applied the command or at Until at the latest, from any goroutine.
// Errors are those of package cluster: ErrBusy, ErrTimeout, ErrUnsent, ErrClosed.
type Proposer interface {
	Submit(cmd Command, done func(fsm.Result, error))
}

// Outbox keeps settlements that could not commit. Put returns after the fsync;
// what it took is offered to the cluster until it commits.
type Outbox interface {
	Put(body core.Body, since time.Time) error
}

// Records reads the local replica.
type Records interface {
	// Call returns the record of a live call.
	Call(id core.CallID) (calls.Call, bool)
	// Ended says whether a call ended a short while ago.
	Ended(id core.CallID) bool
	// LogTime is this node's estimate of log time.
	LogTime() core.Time
	// Sound returns a sound that calls may be played.
	Sound(name string) (calls.Sound, bool)
}

// Config is what call control works with. Key, Proposer, Outbox, Records and
// Node are required; the zero value of all else is the documented default.
type Config struct {
	Node     core.NodeID
	Key      []byte // the cluster's key for identifiers
	Proposer Proposer
	Outbox   Outbox
	Records  Records
	Host     Host
	Gateways Gateways
	Policy   Policy
	Observer Observer
	// Lookups is asked before a call is proposed. If it is nil, no server is asked.
	Lookups *lookup.Client

	CommitWait time.Duration // sip.commit_wait; 0: 4 s
	Ring       time.Duration // longest ringing; 0: the parameter's
	FirstTry   time.Duration // longest wait for the first 1xx; 0: the parameter's
	RetryAfter time.Duration // 0: 5 s
	MaxCalls   int           // live calls of this node; 0: no limit
	Media      media.Timeout // what silence of RTP means; 0: the parameters'
	Shards     int           // 0: GOMAXPROCS
	Logger     *slog.Logger  // nil discards
}

// Validate reports the first key whose value cannot be used.
func (c *Config) Validate() error {
	switch {
	case c.Node == "":
		return errors.New("call: Node is missing")
	case c.Proposer == nil:
		return errors.New("call: Proposer is missing")
	case c.Outbox == nil:
		return errors.New("call: Outbox is missing")
	case c.Records == nil:
		return errors.New("call: Records is missing")
	case c.Host == nil:
		return errors.New("call: Host is missing")
	case c.Gateways == nil:
		return errors.New("call: Gateways is missing")
	case c.Policy == nil:
		return errors.New("call: Policy is missing")
	case c.Observer == nil:
		return errors.New("call: Observer is missing")
	case len(c.Key) < minKey:
		return fmt.Errorf("call: Key has %d bytes, needs at least %d", len(c.Key), minKey)
	case c.CommitWait < 0 || c.Ring < 0 || c.FirstTry < 0 || c.RetryAfter < 0:
		return errors.New("call: CommitWait, Ring, FirstTry and RetryAfter must not be negative")
	case c.MaxCalls < 0 || c.Shards < 0:
		return errors.New("call: MaxCalls and Shards must not be negative")
	}
	return nil
}

// Control is the call control of a node. Its methods may be called from any
// goroutine, before and during Run.
type Control struct {
	cfg       Config
	names     names
	log       *slog.Logger
	stats     Stats
	shards    []*shard
	writer    *writer
	drain     atomic.Bool
	pending   pending      // INVITEs that wait for their first commit
	mailed    atomic.Int64 // INVITEs that wait for their shard
	live      atomic.Int64 // calls in the shards
	unmatched atomic.Int64 // BYEs under way to answers of unknown calls
	asking    atomic.Int64 // requests of unknown dialogs that wait for the cluster's word
	trunks    auth.Trunks  // what gateways have asked of us
	reaper    *reaper
	invites   pace // of re-INVITEs to calls whose address could not move
	noPorts   repeatedAlarm
	paths     paths // of callers

	mu        sync.Mutex // guards listeners
	listeners map[netip.Addr]*Listener
}

// New makes a call control without calls.
func New(cfg Config) (*Control, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.CommitWait = cmp.Or(cfg.CommitWait, defaultCommitWait)
	cfg.RetryAfter = cmp.Or(cfg.RetryAfter, defaultRetryAfter)
	cfg.Shards = cmp.Or(cfg.Shards, runtime.GOMAXPROCS(0))
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	made, err := newNames(cfg.Key)
	if err != nil {
		return nil, err
	}
	c := &Control{cfg: cfg, names: made, log: cfg.Logger, listeners: map[netip.Addr]*Listener{}}
	c.writer = newWriter(cfg.Outbox, c.log)
	c.reaper = newReaper(c)
	c.invites.every = time.Second / movesPerSecond
	c.noPorts.pace.every = alarmEvery
	for range cfg.Shards {
		c.shards = append(c.shards, newShard(c))
	}
	return c, nil
}

// Run serves calls until ctx ends and returns after its goroutines have. Calls
// are left as they are: their records live on in the cluster.
func (c *Control) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	for _, s := range c.shards {
		wg.Go(func() { s.run(ctx) })
	}
	wg.Go(func() { c.writer.run(ctx) })
	wg.Wait()
	return nil
}

// Stats returns the live counters.
func (c *Control) Stats() *Stats { return &c.stats }

// Live is the number of calls that this node serves, in whatever state.
func (c *Control) Live() int { return int(c.live.Load()) }

// Pending is the number of INVITEs that wait for their first commit.
func (c *Control) Pending() int { return max(c.pending.all()-c.lookingUp(), 0) + int(c.mailed.Load()) }

// InDialog reports whether a message that has not been parsed carries a tag of ours, which
// only the peers of a call can know.
func (c *Control) InDialog(packet []byte) bool {
	size := c.names.encoding.EncodedLen(nameBytes + macBytes)
	for range 2 { // From and To
		_, packet, _ = bytes.Cut(packet, []byte(";tag="))
		if bytes.IndexAny(packet, ";\r\n ") != size {
			continue
		}
		if _, ok := c.names.parse(string(packet[:size])); ok {
			return true
		}
	}
	return false
}

// Drain starts or stops refusing new calls.
func (c *Control) Drain(on bool) { c.drain.Store(on) }

// Adopt takes over a call that the state says belongs to this node. at is the
// log time now. A call that is served already only learns its new epoch, so the
// caller may repeat itself.
func (c *Control) Adopt(record calls.Call, at core.Time) {
	c.shard(record.ID).post(item{id: record.ID, ev: adopted{record: record, at: at}, sure: true})
}

// Ended tells that a call was ended by a command that its owner did not propose
// (core.EventCallEnded): what is left of it gets a BYE.
func (c *Control) Ended(id core.CallID, reason core.EndReason) {
	c.shard(id).post(item{id: id, ev: endedElsewhere{reason: reason}, sure: true})
}

// Moved tells that a call belongs to another node now: it is dropped in silence.
// Its relay goes on for a grace, until the new owner has the packets.
func (c *Control) Moved(id core.CallID) {
	c.shard(id).post(item{id: id, ev: moved{}, sure: true})
}

// Orphan takes over the end of a call whose owner died before both legs knew of it: they are
// notified, and nothing is committed. The caller may repeat itself.
func (c *Control) Orphan(o calls.Orphan, at core.Time) {
	c.shard(o.ID).post(item{id: o.ID, ev: orphaned{orphan: o, record: o.Call(), at: at}, sure: true})
}

// Shortened tells that the state has taken a part of a call's grant back.
func (c *Control) Shortened(id core.CallID) {
	c.shard(id).post(item{id: id, ev: shortened{}, sure: true})
}

// Controlled tells that an order has opened a call of this node, or changed its calls.Control.
func (c *Control) Controlled(id core.CallID) {
	c.shard(id).post(item{id: id, ev: controlled{}, sure: true})
}

// Funded tells that an account has money again: its calls may ask for more.
func (c *Control) Funded(account string) {
	for _, s := range c.shards {
		s.post(item{ev: funded{account: account}, sure: true})
	}
}

// listener returns the service address ip, or nil if it is not here or not open yet.
func (c *Control) listener(ip netip.Addr) *Listener {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l := c.listeners[ip]; l != nil && l.endpoint.Load() != nil {
		return l
	}
	return nil
}

// listenerFor returns the listener on which a call of a service address is served: that
// address, or the one that stands in for it.
func (c *Control) listenerFor(ip netip.Addr) *Listener {
	if l := c.listener(ip); l != nil {
		return l
	}
	if own, ok := c.cfg.Host.StandIn(ip); ok {
		return c.listener(own)
	}
	return nil
}

func (c *Control) shard(id core.CallID) *shard {
	return c.shards[(uint(id[0])<<8|uint(id[1]))%uint(len(c.shards))]
}

// serving says whether a new call may be taken, and why not.
func (c *Control) serving() bool {
	return !c.drain.Load() && c.cfg.Host.Serving() &&
		(c.cfg.MaxCalls == 0 || c.live.Load() < int64(c.cfg.MaxCalls))
}

// AdminFlow is the share of administration in the priority class of new calls.
const AdminFlow = "admin"
