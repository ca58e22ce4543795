// Package node composes a process of the cluster: consensus and the state
// machine's replica, call control on its service addresses, media relays, the
// CDR store, the API and the metrics. It is the one place where signalling,
// media, money and consensus meet.
//
// It decides nothing that has to be the same everywhere. What it serves follows
// from the replicated state: a loop compares the two and acts on the difference
// (reconcile.go), so that replay, lag and takeover are one case.
//
//	n, err := node.Open(file)        // production: files, TLS, real sockets
//	n, err := node.New(options)      // everything ready-made: tests, simulator
//	err = n.Run(ctx)                 // returns after everything has stopped
package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster"
	"tandem/cluster/outbox"
	"tandem/cluster/pki"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/api/limit"
	"tandem/node/api/web"
	"tandem/node/call"
	"tandem/node/call/lookup"
	"tandem/node/data/archive"
	"tandem/node/data/cdr"
	"tandem/node/data/events"
	"tandem/node/data/replica"
	"tandem/node/data/stats"
	"tandem/node/data/trace"
	"tandem/node/edge/admission"
	"tandem/node/edge/gateways"
	"tandem/node/edge/health"
	"tandem/node/edge/phones"
	"tandem/node/failover"
	"tandem/node/failover/address"
	"tandem/node/failover/listener"
	"tandem/node/host/certs"
	"tandem/node/host/datadir"
	"tandem/node/host/faults"
	"tandem/node/host/vault"
	"tandem/node/monitor"
	"tandem/node/monitor/checks"
	"tandem/node/notify/alarm"
	"tandem/node/notify/channel"
	"tandem/node/office/report"
	"tandem/node/office/report/mailing"
	"tandem/node/office/sink"
	"tandem/sip/auth"
)

// Options is everything a node is made of, opened by the caller.
type Options struct {
	// Cluster is the member's configuration without Machine, Checkpoints and
	// Notify, which the node fills in.
	Cluster cluster.Config
	// Secret is the cluster's first key, of at least 32 bytes, the same on all nodes and
	// for ever: the names of calls and the hashes of states are keyed by it.
	Secret []byte
	// Keys are the cluster's keys, of the same length: the first one encrypts secrets and
	// backups, all of them open what is there. Empty: Secret.
	Keys    [][]byte
	Version string // of the build, shown to operators
	Zone    string
	Witness bool
	// Features lets a test run the node as a later version of the program.
	Features fsm.Features

	CDRs *cdr.Store
	// Outbox configures the durable queue of settlements; the node fills in
	// Proposer, Done and Logger. A witness needs none.
	Outbox outbox.Config

	Network listener.Network
	// Addresses are this node's own. It serves others' as well, when those nodes do
	// not.
	Addresses []Address
	// Dial connects to mail servers and webhooks; nil: by the kernel's network.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Names resolves the host names of gateways; nil: they are not resolved.
	Names health.Lookup
	// Moving says how addresses come to this host; the node fills in Leased, Alarm
	// and Logger.
	Moving address.Config
	// Movers makes what moves addresses; nil: address.New.
	Movers  func(address.Config) func(kind string) (address.Mover, error)
	SIP     SIP
	Media   media.PortRange
	Denied  []netip.Prefix // networks that media is never sent to, beside the relay's own rules
	Trusted []netip.Prefix // networks that are answered when refused

	// Faults breaks the node on purpose; nil, as everywhere but on staging clusters:
	// it cannot be.
	Faults *faults.Faults

	// Room says how much of the data directory's file system is free; nil: nobody knows.
	Room checks.Room
	// Proc is where procfs is mounted; empty: the host is not measured.
	Proc string

	// Trace bounds the memory for the newest SIP messages.
	Trace trace.Config
	// Sinks confines where CDRs, events and SIP messages may be sent.
	Sinks sink.Limits

	// HTTP is the API's listener; nil: no API.
	HTTP net.Listener
	// FirstToken is the administrator's token that is put into a state without
	// tokens. Empty ID: none.
	FirstToken access.Token
	// FirstPassword is the hashed password of the user admin, who is made with that token. Empty: no user.
	FirstPassword string
	// DataDir is where the API looks for a rescue token. Empty: nowhere.
	DataDir string

	Logger *slog.Logger // nil disables logging
}

// Address is a service address.
type Address struct {
	IP     netip.Addr
	Public netip.Addr // carried by Contacts and SDP; zero: IP
	Name   string     // carried by Contacts in its place; empty: Public
	Move   string     // how it comes to another host: address.Bind, ...; empty: address.Bind
}

// SIP is signalling on every service address.
type SIP struct {
	Port       uint16
	TCP        bool
	Secure     certs.Secure
	CommitWait time.Duration
	MaxCalls   int
	MaxCPS     int              // new calls per second; 0 means no limit
	Digest     []auth.Algorithm // that phones are asked for, the best one first; none: all
}

// minSecret is the length below which a secret is refused.
const minSecret = 32

// Validate reports the first option that cannot be used.
func (o *Options) Validate() error {
	switch {
	case len(o.Secret) < minSecret:
		return fmt.Errorf("node: Secret has %d bytes, needs at least %d", len(o.Secret), minSecret)
	case o.CDRs == nil:
		return errors.New("node: CDRs is missing")
	case !o.Witness && len(o.Addresses) == 0:
		return errors.New("node: Addresses is empty: a full node needs a service address")
	case len(o.Addresses) > 0 && o.Network == nil:
		return errors.New("node: Network is missing")
	case len(o.Addresses) > 0 && o.Outbox.Store == nil:
		return errors.New("node: Outbox.Store is missing")
	}
	return nil
}

// Node is one process of the cluster.
type Node struct {
	opts    Options
	id      core.NodeID
	log     *slog.Logger
	started time.Time

	replica   *replica.Replica
	cluster   *cluster.Cluster
	proposer  proposer
	outbox    *outbox.Box
	vault     *vault.Vault                    // of passwords in the state
	keyring   atomic.Pointer[[][]byte]        // the cluster's keys, the newest one first
	secured   atomic.Pointer[certs.Secure]    // certificates of SIP that were loaded since the start; nil: none
	creds     atomic.Pointer[pki.Credentials] // within the cluster; nil: a test's
	files     *files                          // nil: there are none
	admission *admission.Control
	throttle  admission.Throttle
	phones    *phones.Service // nil: a witness
	phoned    atomic.Bool     // there are phones
	proven    chan netip.Addr // with a right password, to be sent to the other nodes
	calls     *call.Control
	archive   *archive.Keeper
	stats     *stats.Store
	sinks     *sink.Service
	ring      *trace.Ring
	listeners *listener.Set
	failover  *failover.Agent
	gateways  *gateways.Directory // nil: a witness
	lookups   *lookup.Client

	ours       atomic.Pointer[map[netip.Addr]netip.Addr] // service addresses and their public names, with where they are bound
	leaderless atomic.Bool                               // no leader is known: a UDP caller hears nothing yet
	refreshing sync.Mutex                                // one refreshAdmission at a time: the last one has the newest state

	confirmer *confirmer    // that this node has what the cluster has committed
	spreader  *confirmer    // that all nodes act on what this one has
	conflicts atomic.Uint64 // claims of other hosts to our addresses
	alarms    *alarm.List   // what is wrong here
	channels  channel.Opener
	findings  *monitor.Peers
	monitor   *monitor.Monitor
	unacked   *checks.Unacknowledged
	checker   *checks.Checker
	handler   http.Handler   // of the API
	web       web.Server     // of its port
	opened    []func() error // what Open made, closed after Run

	limited        limit.Limited
	refusedSignIns atomic.Uint64
	badBackups     atomic.Uint64 // backups that failed verification

	awake        awake              // whether what sockets give is new
	resting      chan chan struct{} // has the reconciliation leave everything
	turns        chan chan struct{} // has the reconciliation take a turn
	contradicted chan struct{}      // capacity 1: the others agree that this node's state is wrong
}

// New opens consensus and the sockets. Run must be called once afterwards.
func New(opts Options) (*Node, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.Faults != nil {
		opts.Faults.Wrap(&opts.Cluster)
		if opts.Outbox.Store != nil {
			opts.Outbox.Store = opts.Faults.Outbox(opts.Outbox.Store)
		}
		opts.Logger.Warn("[chaos] enabled: this node can be broken on purpose")
	}
	n := &Node{
		opts: opts, id: core.NodeID(opts.Cluster.ID), log: opts.Logger,
		started: time.Now(), listeners: listener.NewSet(),
		resting: make(chan chan struct{}), turns: make(chan chan struct{}),
		contradicted: make(chan struct{}, 1),
	}
	if n.awake.boot = opts.Cluster.Boot; n.awake.boot == nil {
		n.awake.boot = sinceBoot
	}
	n.alarms = alarm.New(string(n.id), n.log)
	n.unacked = checks.NewUnacknowledged(n.alarms)
	n.web = web.New()
	if len(opts.Keys) == 0 {
		opts.Keys = [][]byte{opts.Secret}
	}
	n.keyring.Store(&opts.Keys)
	n.replica = replica.New(fsm.Config{HashKey: datadir.HashKey(opts.Secret), Features: opts.Features}, opts.CDRs, n.log)
	n.failover = n.newFailover()
	n.replica.Applied, n.replica.Feed = n.noteChange, events.New(opts.Cluster.Generation)
	opts.Cluster.Machine = n.replica
	opts.Cluster.Checkpoints = n.replica.Checkpoints
	opts.Cluster.Notify = n.notice
	opts.Cluster.Check, opts.Cluster.Standing = replica.CheckBody, n.standing
	opts.Cluster.Build = opts.Version
	opts.Cluster.Peers, opts.Cluster.Down, opts.Cluster.Witness = n.failover.Peers, n.failover.Declare, opts.Witness
	if at, err := netip.ParseAddrPort(opts.Cluster.Advertise); err == nil && at.Addr().IsLoopback() && opts.Network != nil {
		opts.Cluster.Probe = n.failover.Probe // all members are on this machine
	}
	var err error
	if n.cluster, err = cluster.Open(opts.Cluster); err != nil {
		return nil, err
	}
	n.proposer = proposer{n.cluster, n.failover.AwaitAnnounced, n.level, n.opts.Features}
	if n.vault, err = vault.New(datadir.DeriveAll(n.keys(), vaultPurpose)...); err != nil {
		return nil, errors.Join(err, n.abandon())
	}
	n.channels = channel.Opener{Vault: n.vault, Dial: opts.Dial}
	n.proven = make(chan netip.Addr, maxProven)
	n.admission = admission.New(n.report)
	n.confirmer, n.spreader = newConfirmer(n.upToDate), newConfirmer(n.spreadRound)
	n.stats = stats.New(opts.CDRs, n.log)
	n.ring, n.sinks = trace.New(opts.Trace), n.newSinks()
	n.archive = archive.New(archive.Config{
		Node: n.id, Witness: opts.Witness, State: n.replica, Cluster: n.cluster, CDRs: opts.CDRs, Serving: n.Serving, Propose: n.Propose, Logger: n.log,
	})
	n.handleSources()
	n.handleCatchUp()
	n.handleTrace()
	n.handleOperate()
	n.handleKeys()
	if err := n.openCalls(); err != nil {
		return nil, errors.Join(err, n.abandon())
	}
	n.listeners.Config = n.listenerConfig()
	n.failover.Attach(n.cluster, n.calls)
	n.openMonitor()
	if err := n.openAPI(); err != nil {
		return nil, errors.Join(err, n.abandon())
	}
	return n, nil
}

// abandon stops what New has opened when a later part fails.
func (n *Node) abandon() error {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return n.cluster.Run(ctx)
}

// ID returns the node's name.
func (n *Node) ID() core.NodeID { return n.id }

// Run serves until ctx ends or a part fails, and returns after all parts have
// stopped: first what talks to the outside, then consensus, then the CDR store,
// which has to see the last entries.
func (n *Node) Run(ctx context.Context) error {
	edge := newGroup(ctx)
	core := newGroup(context.WithoutCancel(ctx))
	store := newGroup(context.WithoutCancel(ctx))

	store.run("cdr store", n.opts.CDRs.Run)
	core.run("cluster", n.cluster.Run)
	edge.run("awake", n.awake.run)
	edge.run("incarnation", n.failover.Run)
	edge.run("wrong state", n.replaceState)
	edge.run("reconciliation", n.reconcile)
	edge.run("admission control", n.admission.Run)
	edge.run("rate indexes", n.replica.RunIndexes)
	edge.every(archive.FillEvery, n.archive.Fill)
	edge.run("cdr retention", n.archive.Retain)
	if n.opts.HTTP != nil {
		edge.run("statistics", n.stats.Run)
		edge.run("spreading", n.spreader.run)
		edge.run("api", func(ctx context.Context) error { return n.web.Serve(ctx, n.opts.HTTP, n.handler, n.log) })
	}
	if n.files != nil {
		edge.every(filesEvery, func(context.Context) { n.lookAtFiles(time.Now()) })
	}
	edge.run("monitor", n.monitor.Run)
	edge.every(checks.Every, n.checker.Check)
	if !n.opts.Witness {
		edge.every(checks.LossEvery, n.checker.CheckLosses)
	}
	edge.run("confirmation", n.confirmer.run)
	if n.calls != nil {
		edge.run("calls", n.calls.Run)
		edge.run("gateway checks", n.gateways.Check.Run)
		edge.run("lookups", n.lookups.Run)
		if n.gateways.Names != nil {
			edge.run("gateway names", n.gateways.Names.Run)
		}
		edge.run("registrations", n.gateways.Trunks.Run)
		edge.every(gateways.MarksEvery, func(context.Context) { n.refreshTrunks() })
		edge.run("phones", n.phones.Run)
		edge.every(resealEvery, n.reseal)
		edge.run("comparison", n.failover.RunAdoption)
		edge.run("proven sources", n.broadcastProven)
		edge.every(mailing.Every, n.mailer().SendDue)
		edge.run("outbox", n.outbox.Run)
		edge.run("sinks", n.sinks.Run)
		edge.every(beatEvery, n.beat)
		edge.run("moves", n.failover.RunMoves)
	}
	select {
	case <-edge.failed():
	case <-core.failed():
	case <-store.failed():
	case <-ctx.Done():
	}
	n.replica.Feed.Close()
	return errors.Join(edge.stop(), core.stop(), store.stop(), closeAll(n.opened))
}

func (n *Node) mailer() *mailing.Sender {
	return &mailing.Sender{
		Reports: report.Maker{State: n, Stats: n.stats}, Proposer: n.proposer, Channels: n.channels, Alarms: n.alarms, Log: n.log,
		InCharge: func() bool { return n.replica.InCharge(n.cluster.Status()) },
	}
}

// upToDate returns when everything that was committed before is applied here.
func (n *Node) upToDate(ctx context.Context) error {
	_, err := n.cluster.ReadIndex(ctx)
	return err
}

// notice logs what the cluster reports.
func (n *Node) notice(e cluster.Event) {
	switch e.Kind {
	case cluster.EventLeader:
		n.leaderless.Store(e.Node == "")
	case cluster.EventLease:
		n.replica.Changes.Lost() // things may have happened that this node could not act on
	case cluster.EventLeaseLost:
		for _, l := range n.listeners.All() {
			l.ResetStreams() // peers have to find who speaks for the address now
		}
	case cluster.EventFenced:
		if n.announced() {
			n.failover.Fence()
		}
	case cluster.EventDiverged:
		select {
		case n.contradicted <- struct{}{}:
		default:
		}
	}
	alarm := []cluster.EventKind{cluster.EventHash, cluster.EventClock, cluster.EventDisk, cluster.EventLeaseLost, cluster.EventDiverged}
	if slices.Contains(alarm, e.Kind) {
		n.log.Error("alarm", "kind", e.Kind, "node", e.Node, "text", e.Text)
		return
	}
	if e.Kind == cluster.EventLeader && e.Node == "" {
		n.log.Warn("no leader: new calls and commands wait for an election")
		return
	}
	n.log.Info("cluster", "kind", e.Kind, "node", e.Node, "text", e.Text)
}

// report hands a batch of refusals to the log. Reports of a flood are worth less
// than anything else, so a full priority class drops them.
func (n *Node) report(r calls.Refused) {
	n.proposer.Submit(call.Command{Priority: cluster.PriorityStart, Flow: call.AdminFlow, Body: &r}, func(_ fsm.Result, err error) {
		if err != nil {
			n.log.Warn("refusals not recorded", "count", r.Count, "err", err)
		}
	})
}

// Propose commits a command and waits for its result. Key is its administrative
// idempotency key, or empty.
func (n *Node) Propose(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	return n.proposer.Propose(ctx, class, key, body)
}

// View calls fn with the local replica's state, which must not be changed or
// kept.
func (n *Node) View(fn func(*fsm.State)) { n.replica.View(fn) }

// level is the feature level in force.
func (n *Node) level() (level uint16) {
	n.replica.View(func(s *fsm.State) { level = s.Level() })
	return level
}

// CDRs is the node's store of call detail records.
func (n *Node) CDRs() *cdr.Store { return n.opts.CDRs }

// Cluster is the node's membership.
func (n *Node) Cluster() *cluster.Cluster { return n.cluster }
