package call

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/chaos/plant"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/sounds"
	"tandem/media"
	"tandem/node/call/announce"
	"tandem/node/call/internal/pace"
	"tandem/node/call/internal/saved"
	"tandem/node/call/internal/writer"
	"tandem/node/call/legid"
	"tandem/node/call/lookup"
	"tandem/node/call/shaken"
	"tandem/node/call/siprec"
	"tandem/node/host/vault"
	"tandem/node/notify/alarm"
	"tandem/sip/auth"
)

// Limits and timeouts that are the same on all nodes.
const (
	// defaultCommitWait is how long the commit of a call's start, answer or end waits for a Raft leader.
	defaultCommitWait = 4 * time.Second
	// defaultRetryAfter is the Retry-After sent to a rejected caller. It is long enough for a leader election, but
	// short enough that the trunk does not lose all its traffic.
	defaultRetryAfter = 5 * time.Second
)

// Command is a command that call control proposes to the replicated log.
type Command struct {
	Priority cluster.Priority
	Flow     string    // source address, for fair queuing within cluster.PriorityStart
	Body     core.Body //
	Since    time.Time // time of the event that the command reports
	Until    time.Time // deadline for the commit

	inquired *time.Duration // if not nil, receives the time that the command has waited for other servers
	whole    bool           // the command must not be abridged; see journal_delta.go
}

// Proposer commits commands. Submit calls done exactly once, from any goroutine: after the local replica has applied
// the command, or at cmd.Until at the latest. The errors are cluster.ErrBusy, ErrTimeout, ErrUnsent and ErrClosed.
type Proposer interface {
	Submit(cmd Command, done func(fsm.Result, error))
}

// Outbox stores call settlements that could not be committed, and retries them until they are committed. Put returns
// after the fsync.
type Outbox interface {
	Put(body core.Body, since time.Time) error
}

// Records reads call records from this node's replica of the state.
type Records interface {
	// Call returns the record of a live call.
	Call(id core.CallID) (calls.Call, bool)
	// Ended reports whether a call ended recently.
	Ended(id core.CallID) bool
	// AwaitsBye reports whether a call's end time is only an estimate that a BYE from the given party would correct.
	AwaitsBye(id core.CallID, by core.Party) bool
	// AwaitsProof reports whether a live or recently ended call lacks the proof that its caller has received the 200.
	AwaitsProof(id core.CallID) bool
	// Since reports whether the cluster has reached the feature level of a gate.
	Since(g core.Gate) bool
	// LogTime estimates the current log time: the cluster's clock, which stamps the entries of the Raft log.
	LogTime() core.Time
	// Sound returns a stored sound that can be played to a call.
	Sound(name string) (sounds.Sound, bool)
	// RoutingGateway returns a routing gateway, and reports whether it exists.
	RoutingGateway(id string) (directory.RoutingGateway, bool)
	// TalkTime returns how long a live call can last; see [calls.State.TalkTime].
	TalkTime(id core.CallID) time.Duration
	// NoticeTime returns when a party begins to hear the recording announcement; see [calls.State.NoticeTime].
	NoticeTime(id core.CallID, leg calls.Legs) core.Time
}

// Config configures call control. The fields from Node to Observer are required. For the other fields, the zero value
// selects the documented default.
type Config struct {
	Node     core.NodeID
	Key      []byte // the cluster-wide key from which call and SIP identifiers are derived
	Proposer Proposer
	Outbox   Outbox
	Records  Records
	Host     Host
	Gateways Gateways
	Policy   Policy
	Observer Observer
	Recorder Recorder
	// Lookups queries portability and blacklist servers before a call is proposed. If it is nil, no lookups are made.
	Lookups    *lookup.Client
	Identities *shaken.Service // signs and verifies calls; required if a signing key or a trust list exists
	Vault      *vault.Vault    // required if a phone has voicemail, or a WebSocket server has a password
	// Dial connects to WebSocket servers. If it is nil, the host's network is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	CommitWait time.Duration // the setting sip.commit_wait; 0 means 4 s
	Ring       time.Duration // maximum ringing time; 0 selects the system parameter
	FirstTry   time.Duration // timeout for the first 1xx; 0 selects the system parameter
	RetryAfter time.Duration // Retry-After for rejected callers; 0 means 5 s
	MaxCalls   int           // maximum number of live calls on this node; 0 means no limit
	Media      media.Timeout // RTP timeouts; 0 selects the system parameters
	Shards     int           // number of shards; 0 means GOMAXPROCS
	Logger     *slog.Logger  // nil disables logging
}

// Validate returns an error for the first field that is missing or invalid.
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
	case c.Recorder == nil:
		return errors.New("call: Recorder is missing")
	case len(c.Key) < legid.MinKey:
		return fmt.Errorf("call: Key has %d bytes, needs at least %d", len(c.Key), legid.MinKey)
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
	names     legid.Names
	log       *slog.Logger
	stats     Stats
	shards    []*shard
	writer    *writer.Writer
	drain     atomic.Bool
	pending   pace.Pending // INVITEs that wait for their first commit
	mailed    atomic.Int64 // INVITEs that wait for their shard
	lag       lag
	live      atomic.Int64 // calls in the shards
	unmatched atomic.Int64 // pending BYEs sent in reply to the 2xx of unknown calls
	asking    atomic.Int64 // requests of unknown dialogs that wait for Host.Confirm
	trunks    auth.Trunks  // authentication challenges received from gateways
	reaper    *pace.Reaper
	invites   pace.Pace // paces re-INVITEs for calls whose service address could not move
	noPorts   repeatedAlarm
	noCPU     repeatedAlarm
	paths     paths // verified pairs of callers' signalling and media addresses

	firstLease    atomic.Pointer[time.Time] // when the node first held its lease; nil before the first call
	announcements announce.Slots
	closedLegs    chan calls.LegID // legs that wait for the next heartbeat
	rejections    sync.Map         // the delayed responses (type respond) to calls that have panicked, by call ID

	launch    func(run func(context.Context)) // starts a goroutine that Run waits for; only the shards call it
	recorders siprec.Dialogs
	noCopy    repeatedAlarm

	mu        sync.Mutex // guards listeners
	listeners map[netip.Addr]*Listener
}

// New returns a Control that has no calls yet.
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
	made, err := legid.New(cfg.Key)
	if err != nil {
		return nil, err
	}
	c := &Control{cfg: cfg, names: made, log: cfg.Logger, listeners: map[netip.Addr]*Listener{}}
	c.closedLegs = make(chan calls.LegID, maxClosed)
	c.writer = writer.New(writer.Config{
		Store:   func(body core.Body, since time.Time) error { return c.cfg.Outbox.Put(body, since) },
		Propose: c.proposeReport, Logger: c.log,
	})
	c.reaper = pace.NewReaper(c.Live, func(text string) { cfg.Observer.Alarm(alarm.Reaper, text) })
	c.invites.Every = time.Second / movesPerSecond
	c.noPorts.pace.Every, c.noCPU.pace.Every, c.noCopy.pace.Every = alarmEvery, alarmEvery, alarmEvery
	for range cfg.Shards {
		c.shards = append(c.shards, newShard(c))
	}
	return c, nil
}

// Run serves calls until ctx is done and its goroutines have stopped. It does not end the calls: their records stay in
// the cluster.
func (c *Control) Run(ctx context.Context) error {
	var shards, streams sync.WaitGroup
	defer streams.Wait()
	writing, stop := context.WithCancel(context.WithoutCancel(ctx)) // a shard makes its last reports when it closes
	c.launch = func(run func(context.Context)) { streams.Go(contain.Func(c.log, "stream", func() { run(writing) })) }
	for _, s := range c.shards {
		shards.Go(func() { s.run(ctx) })
	}
	go func() {
		shards.Wait()
		stop()
	}()
	c.writer.Run(writing)
	return nil
}

// keepReport makes a report about a call durable. It calls done, which may be nil, when that has succeeded.
func (c *Control) keepReport(s store, done func()) {
	if !c.writer.Put(s.body, s.since, done) {
		c.stats.add(ReportsLost)
	}
}

// proposeReport offers a report about a call to the log once.
func (c *Control) proposeReport(body core.Body, since time.Time, done func(error)) {
	cmd := Command{Priority: cluster.PriorityUrgent, Body: body, Since: since, Until: time.Now().Add(c.cfg.CommitWait)}
	c.submit(cmd, func(_ fsm.Result, err error) { done(err) })
}

// Stats returns the live counters.
func (c *Control) Stats() *Stats { return &c.stats }

// Live returns the number of calls that this node serves, in any state.
func (c *Control) Live() int { return int(c.live.Load()) }

// Pending is the number of INVITEs that wait for their first commit.
func (c *Control) Pending() int {
	return max(c.pending.All()-c.cfg.Lookups.Waiting()-c.cfg.Identities.Waiting(), 0) + int(c.mailed.Load())
}

// Overflowed returns the total number of new calls that were rejected because one of the node's queues was full.
func (c *Control) Overflowed() uint64 { return c.stats.Get(RefusedPending) + c.stats.Get(RefusedBusy) }

// InDialog reports whether an unparsed message carries a tag that we generated. Only the peers of a call can know such
// a tag.
func (c *Control) InDialog(packet []byte) bool {
	size := c.names.Encoding.EncodedLen(legid.NameBytes + legid.MacBytes)
	for range 2 { // check both the From tag and the To tag
		_, packet, _ = bytes.Cut(packet, []byte(";tag="))
		if bytes.IndexAny(packet, ";\r\n ") != size {
			continue
		}
		if _, ok := c.names.Parse(string(packet[:size])); ok {
			return true
		}
	}
	return false
}

// OfLiveCall implements [sip.Config.Live].
func (c *Control) OfLiveCall(tag []byte) (live bool) {
	if len(tag) != c.names.Encoding.EncodedLen(legid.NameBytes+legid.MacBytes) {
		return false
	}
	if nm, ours := c.names.Parse(string(tag)); ours {
		_, live = c.cfg.Records.Call(nm.Call)
	}
	return live
}

// Drain starts or stops refusing new calls.
func (c *Control) Drain(on bool) { c.drain.Store(on) }

// Adopt takes over a call that the cluster has assigned to this node. The second argument is the current Raft log time.
// If this node already serves the call, Adopt only updates the call's epoch, which counts its changes of owner.
func (c *Control) Adopt(record calls.Call, at core.Time) {
	c.shard(record.ID).post(item{id: record.ID, ev: adopted{record: record, at: at}, sure: true})
}

// AdoptAll takes over several calls at once, as after a node failover, and returns their number. Calls that already
// have media ports reopen them first. Calls that need new ports come last, so that they cannot take a port that another
// call is still using. AdoptAll stops waiting when ctx is done.
func (c *Control) AdoptAll(ctx context.Context, records iter.Seq[calls.Call], at core.Time) (n int) {
	var portless []calls.Call
	for rec := range records {
		n++
		if ip, _ := netip.ParseAddr(rec.ServiceAddr); unprepared(&rec) || c.listener(ip) == nil || saved.Moving(&rec, ip) {
			portless = append(portless, rec)
		} else {
			c.Adopt(rec, at)
		}
	}
	_, _ = c.gather(ctx, func(*Call) {}) // it fails only when ctx is done
	for _, rec := range portless {
		c.Adopt(rec, at)
	}
	return n
}

// Ended notifies call control that a call was ended by a command that did not come from the call's owner
// (core.EventCallEnded). The remaining legs get a BYE.
func (c *Control) Ended(id core.CallID, reason core.EndReason) {
	c.shard(id).post(item{id: id, ev: endedElsewhere{reason: reason}, sure: true})
}

// Moved notifies call control that a call now belongs to another node. The call is dropped without any message. Its RTP
// is still relayed for a grace period, until the packets reach the new owner.
func (c *Control) Moved(id core.CallID) {
	c.shard(id).post(item{id: id, ev: moved{}, sure: true})
}

// Orphan tells the parties of a call that it has ended, if the node that served the call died before it could do so. It
// changes no replicated state and may be called repeatedly.
func (c *Control) Orphan(o calls.Orphan, at core.Time) {
	c.shard(o.ID).post(item{id: o.ID, ev: orphaned{orphan: o, record: o.Call(), at: at}, sure: true})
}

// Shortened notifies call control that the state machine has reduced the talk time granted to a call.
func (c *Control) Shortened(id core.CallID) {
	c.shard(id).post(item{id: id, ev: shortened{}, sure: true})
}

// Controlled notifies call control that an API request has created a call on this node, or has changed the call's
// instructions (calls.Control), such as the sound to play.
func (c *Control) Controlled(id core.CallID) {
	c.shard(id).post(item{id: id, ev: controlled{}, sure: true})
}

// Funded notifies call control that an account has money again, so its calls may request more talk time.
func (c *Control) Funded(account string) {
	for _, s := range c.shards {
		s.post(item{ev: funded{account: account}, sure: true})
	}
}

// listener returns the Listener for the service address ip, or nil if it is not on this node or not open yet.
func (c *Control) listener(ip netip.Addr) *Listener {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l := c.listeners[ip]; l != nil && l.endpoint.Load() != nil {
		return l
	}
	return nil
}

// listenerFor returns the Listener of a service address, or if there is none, the Listener that took over its calls.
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

// serving reports whether the node accepts new calls.
func (c *Control) serving() bool {
	if plant.On(plant.StaysClosed) && c.stats.Get(Adoptions) > 0 {
		return false
	}
	return !c.drain.Load() && c.cfg.Host.Serving() &&
		(c.cfg.MaxCalls == 0 || c.live.Load() < int64(c.cfg.MaxCalls))
}

// AdminFlow is the Command.Flow of administrative commands. Their queue is served in turn with the queues of new calls.
const AdminFlow = "admin"

// CallOf returns the ID of the call, given the SIP Call-ID of one of our legs.
func (c *Control) CallOf(sipCallID string) (core.CallID, bool) {
	nm, ok := c.names.Parse(sipCallID)
	return nm.Call, ok
}
