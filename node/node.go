// Package node assembles one process of the cluster: consensus, the replica of the state machine, call control on the
// service addresses, media relays, the CDR store, the API and the metrics. It is the only place where signalling,
// media, money and consensus meet.
//
// The package makes no decision that must be the same on all nodes. The replicated state says what a node should serve,
// and a reconciliation loop opens or closes addresses and calls until the node serves exactly that. Replay, lag and
// takeover are therefore all handled in the same way.
//
//	n, err := node.Open(file)   // production: files, TLS, real sockets
//	n, err := node.New(options) // everything ready-made: tests, simulator
//	err = n.Run(ctx)            // returns after everything has stopped
package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/cluster/outbox"
	"tandem/cluster/voting"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/api"
	"tandem/node/api/limit"
	"tandem/node/api/panel"
	"tandem/node/api/reset"
	"tandem/node/api/view"
	"tandem/node/api/web"
	"tandem/node/call"
	"tandem/node/call/lookup"
	"tandem/node/call/shaken"
	"tandem/node/commit"
	"tandem/node/data/archive"
	"tandem/node/data/branch"
	"tandem/node/data/cdr"
	"tandem/node/data/events"
	"tandem/node/data/origin"
	"tandem/node/data/recording"
	"tandem/node/data/replica"
	"tandem/node/data/secrets"
	"tandem/node/data/stats"
	"tandem/node/data/trace"
	"tandem/node/edge/acme"
	"tandem/node/edge/admission"
	"tandem/node/edge/gatekeeper"
	"tandem/node/edge/gateways"
	"tandem/node/edge/phones"
	"tandem/node/edge/reach"
	"tandem/node/edge/secure"
	"tandem/node/edge/tables"
	"tandem/node/failover"
	"tandem/node/failover/address"
	"tandem/node/failover/listener"
	"tandem/node/host/budget"
	"tandem/node/host/clock"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/group"
	"tandem/node/monitor"
	"tandem/node/monitor/checks"
	"tandem/node/monitor/usage"
	"tandem/node/notify/alarm"
	"tandem/node/notify/channel"
	"tandem/node/notify/mail"
	"tandem/node/office/report"
	"tandem/node/office/report/mailing"
	"tandem/node/office/rerate"
	"tandem/node/office/sink"
	"tandem/node/office/voicemail"
	"tandem/node/open"
)

// Node is one process of the cluster.
type Node struct {
	opts    open.Options
	opened  *open.Resources // nil if the node was not created by Open
	id      core.NodeID
	log     *slog.Logger
	started time.Time

	replica    *replica.Replica
	cluster    *cluster.Cluster
	proposer   commit.Proposer
	outbox     *outbox.Box
	secrets    *secrets.Keeper
	secure     *secure.Transports
	reach      *reach.Policy
	origin     *origin.Origin
	admission  *admission.Control
	throttle   admission.Throttle
	phones     *phones.Service // nil on a witness
	phoned     atomic.Bool     // phones or gateways may authenticate from any address
	roaming    atomic.Bool     // see ingress.Filter.Roaming
	logins     *phones.Logins
	calls      *call.Control
	archive    *archive.Maintainer
	usage      *usage.Meter
	stats      *stats.Store
	sinks      *sink.Service
	recordings *recording.Store
	traces     *trace.Store
	listeners  *listener.Set
	failover   *failover.Agent
	uplinks    address.Uplinks
	gateways   *gateways.Directory // nil on a witness
	gatekeeper *gatekeeper.Service // nil on a witness
	tables     *tables.Keeper      // nil on a witness
	lookups    *lookup.Client
	acme       *acme.Service
	branches   *branch.Watch
	identities *shaken.Service

	configLost bool // a panic has kept follow from handling changes of the configuration; owned by the reconciliation loop

	confirmer *commit.Confirmer // confirms that this node has applied all committed entries
	spreader  *commit.Confirmer // confirms that all nodes have caught up with this node
	conflicts atomic.Uint64     // number of claims by other hosts to our addresses
	alarms    *alarm.List       // problems found on this node
	panics    *checks.Panics
	channels  channel.Opener
	findings  *monitor.Peers
	monitor   *monitor.Monitor
	unacked   *checks.Unacknowledged
	checker   *checks.Checker
	handler   http.Handler   // the API's handler
	panel     *panel.Handler // nil if the node serves no panels
	resets    *reset.Mailer
	web       web.Server // serves the API's port

	limited                         limit.Limited
	downloads                       api.Downloads
	budgets                         budget.Meter
	refusedSignIns, rejectedNotices atomic.Uint64

	storedLevel uint16 // the feature level that followLevel has stored

	awake           *clock.Awake       // detects stale socket data after a suspension
	releaseRequests chan chan struct{} // asks the reconciliation loop to release all addresses
	turns           chan chan struct{} // asks the reconciliation loop to process pending changes
	contradicted    chan struct{}      // capacity 1; signals that this node's state has diverged
}

// Open creates a node from its configuration file. It reads the data directory and opens the stores and sockets. The
// argument "fatal" is a callback that the node calls when the process must end immediately.
func Open(file config.Config, version string, manual api.Manual, log *slog.Logger, fatal func(error)) (*Node, error) {
	opts, opened, err := open.Node(file, version, log, fatal)
	if err != nil {
		return nil, err
	}
	opts.Manual, opts.ContainPanics = manual, true
	n, err := New(opts)
	if err != nil {
		return nil, errors.Join(err, opened.Close())
	}
	n.opened = opened
	opened.Attach(open.Running{Cluster: n.cluster, State: n.replica, ACME: n.acme, Secrets: n.secrets, SIP: n.secure})
	n.warnExpired(time.Now())
	return n, nil
}

// New creates a node, and opens its Raft layer and its sockets. The caller must then call Run once.
func New(opts open.Options) (*Node, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.Faults != nil {
		opts.Faults.Wrap(&opts.Cluster)
		opts.Moving.Hears = opts.Faults.Hears
		if opts.Outbox.Store != nil {
			opts.Outbox.Store = opts.Faults.Outbox(opts.Outbox.Store)
		}
		opts.Logger.Warn("[chaos] enabled: faults can be injected into this node")
	}
	n := &Node{
		opts: opts, id: core.NodeID(opts.Cluster.ID), log: opts.Logger,
		started: time.Now(), listeners: listener.NewSet(),
		releaseRequests: make(chan chan struct{}), turns: make(chan chan struct{}),
		contradicted: make(chan struct{}, 1),
	}
	n.awake = clock.NewAwake(opts.Cluster.Boot, n.leased)
	n.openAlarms()
	n.web = web.New()
	n.replica = replica.New(fsm.Config{HashKey: datadir.HashKey(opts.Secret), Features: opts.Features}, opts.CDRs, n.log)
	n.replica.CheckReplay(n.id)
	n.failover = n.newFailover()
	n.replica.Applied, n.replica.Feed = n.noteChange, events.New(opts.Cluster.Generation)
	var err error
	if n.cluster, err = cluster.Open(n.clusterConfig()); err != nil {
		return nil, err
	}
	n.proposer = commit.Proposer{
		Cluster: n.cluster, Announced: n.failover.AwaitAnnounced, Level: n.replica.Level, Features: n.opts.Features,
		Idle: new(commit.Pool),
		Meter: commit.Meter{
			View: n.View, Now: n.LogTime, Budgets: &n.budgets, Paused: n.pausesCalls,
			Limited: func(account string) { n.admission.Limits.Note(admission.LimitCommands, account) },
		},
	}
	if n.secrets, err = n.newSecrets(); err != nil {
		return nil, errors.Join(err, n.abandon())
	}
	n.acme, n.branches = n.newACME(), n.newBranchWatch()
	n.channels = channel.Opener{Vault: n.secrets.Vault, Console: opts.Console, Receipts: new(mail.Receipts), Dial: opts.Dial}
	n.logins = phones.NewLogins(n.cluster, n.tellPeers, n.hearLogin)
	n.admission = admission.New(n.report)
	n.confirmer, n.spreader = commit.NewConfirmer(n.upToDate), commit.NewConfirmer(n.spreadRound)
	n.stats = stats.New(opts.CDRs, n.log)
	n.origin = n.newOrigin()
	n.traces, n.sinks = n.newTraces(), n.newSinks()
	n.recordings = n.newRecordings()
	n.archive = n.newArchive()
	n.handleCatchUp()
	n.handleTrace()
	n.handleOperate()
	n.handleKeys()
	if err := n.openCalls(); err != nil {
		return nil, errors.Join(err, n.abandon())
	}
	if n.calls != nil {
		n.CDRs().YieldTo(n.calls.Pending)
	}
	n.secure, n.reach = secure.New(opts.SIP.Secure, n.gateways, n.acme), n.newReach()
	n.listeners.Config = n.listenerConfig()
	n.failover.Attach(n.cluster, n.calls)
	n.openMonitor()
	if err := n.openAPI(); err != nil {
		return nil, errors.Join(err, n.abandon())
	}
	return n, nil
}

// openAlarms creates the list of local alarms, and gives the node a logger whose users contain their panics.
func (n *Node) openAlarms() {
	n.alarms = alarm.New(string(n.id), n.log)
	n.unacked = checks.NewUnacknowledged(n.alarms)
	n.panics = checks.NewPanics(n.log, n.alarms, n.opts.ContainPanics)
	n.log = contain.Logger(n.log, n.panics.Report)
}

// clusterConfig returns the configuration of the node's cluster membership, with the callbacks into this node.
func (n *Node) clusterConfig() cluster.Config {
	c := n.opts.Cluster
	c.Machine, c.MachineTime = n.replica, n.replica.Time
	c.Checkpoints = n.replica.Checkpoints
	c.Notify = n.notice
	c.Check, c.AccessLevel = n.replica.CheckBody, n.accessLevel
	c.Hurry = n.replica.Background.Hurry
	c.Build, c.ChangeVoters = n.opts.Version, n.failover.ChangeVoters
	c.Peers = func() voting.Roster { return failover.Peers(n.replica) }
	c.Logger = contain.Logger(cmp.Or(c.Logger, slog.New(slog.DiscardHandler)), n.panics.Report)
	c.Down, c.Witness = n.failover.Declare, n.opts.Witness
	if at, err := netip.ParseAddrPort(c.Advertise); err == nil && at.Addr().IsLoopback() && n.opts.Network != nil {
		c.Probe = n.failover.Probe // on loopback, all members run on this machine
	}
	return c
}

// abandon shuts down this node's consensus module. New calls it to clean up when a later startup step fails.
func (n *Node) abandon() error {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return n.cluster.Run(ctx)
}

// ID returns the node's name.
func (n *Node) ID() core.NodeID { return n.id }

// Run serves until ctx ends or a component fails, and returns after all components have stopped. The components that
// communicate with the outside world stop first, then consensus. The CDR store stops last, because it must receive the
// final log entries.
func (n *Node) Run(ctx context.Context) error {
	edge := group.New(ctx, n.log)
	core := group.New(context.WithoutCancel(ctx), n.log)
	store := group.New(context.WithoutCancel(ctx), n.log)

	store.Critical("cdr store", n.opts.CDRs.Run)
	store.Run("recordings", n.recordings.Run)
	core.Run("traces", n.saveTraces)
	core.Critical("cluster", n.cluster.Run)
	edge.Run("awake", n.awake.Run)
	edge.Critical("incarnation", n.failover.Run)
	edge.Once("bootstrap", n.bootstrap)
	edge.Run("wrong state", n.replaceState)
	edge.Every(levelEvery, n.followLevel)
	edge.Critical("reconciliation", n.reconcile)
	n.runBranchWatch(edge)
	n.runAdmission(edge)
	edge.Run("rate indexes", n.replica.RunIndexes)
	for _, job := range n.archive.Jobs() {
		edge.Every(archive.Every, job)
	}
	edge.Run("resource usage", n.usage.Run)
	edge.Run("cdr retention", n.archive.Retain)
	n.runAPI(edge)
	n.followHost(edge)
	n.runACME(edge)
	edge.Run("monitor", n.monitor.Run)
	edge.Every(checks.Every, n.checker.Check)
	if !n.opts.Witness {
		edge.Every(checks.LossEvery, n.checker.CheckLosses)
	}
	edge.Run("confirmation", n.confirmer.Run)
	if n.calls != nil {
		edge.Critical("calls", n.calls.Run)
		edge.Run("gateway checks", n.gateways.Check.Run)
		n.runInquiries(edge)
		if n.gateways.Names != nil {
			edge.Run("gateway names", n.gateways.Names.Run)
		}
		edge.Run("registrations", n.gateways.Trunks.Run)
		edge.Every(gateways.MarksEvery, func(context.Context) { n.refreshTrunks() })
		edge.Run("gatekeeper", n.gatekeeper.Run)
		edge.Run("phones", n.phones.Run)
		edge.Run("comparison", n.failover.RunAdoption)
		edge.Run("logins", n.logins.Run)
		n.startMail(edge)
		edge.Run("outbox", n.outbox.Run)
		edge.Run("sinks", n.sinks.Run)
		edge.Every(rerate.Every, n.newRatingWorker().Step)
		n.maintainRecordings(edge)
		n.startProposals(edge)
		edge.Run("backlog", n.failover.RunBacklog)
		edge.Run("moves", n.failover.RunMoves)
		edge.Run("address checks", n.failover.RunChecks)
		edge.Run("links", n.watchLinks)
		edge.Run("kernel relay", n.leaseKernel)
	}
	select {
	case <-edge.Failed():
	case <-core.Failed():
	case <-store.Failed():
	case <-ctx.Done():
	}
	defer n.replica.Background.Hurry()() // stopping waits for a snapshot or an index in progress
	n.replica.Feed.Close()
	return errors.Join(n.stopEdge(ctx, edge), core.Stop(), store.Stop(), n.closeOpened())
}

// closeOpened closes the stores and ports that Open has opened.
func (n *Node) closeOpened() error {
	if n.opened == nil {
		return nil
	}
	return n.opened.Close()
}

// stopEdge stops the components that communicate with the outside world, and copies the recordings of their last calls.
func (n *Node) stopEdge(ctx context.Context, edge *group.Group) error {
	err := edge.Stop()
	n.recordings.Leave(context.WithoutCancel(ctx))
	return err
}

// followHost keeps up to date what the node has read from its files at startup: keys, certificates and the addresses of its peers.
func (n *Node) followHost(g *group.Group) {
	if n.opened != nil {
		g.Every(open.FilesEvery, func(context.Context) { n.opened.LookAtFiles(time.Now()) })
		g.Every(membersEvery, n.followMembers)
	}
}

// startProposals starts the tasks that propose commands periodically.
func (n *Node) startProposals(tasks *group.Group) {
	tasks.Every(secrets.ResealEvery, n.secrets.Reseal)
	tasks.Every(leapEvery, n.leap)
	tasks.Every(calls.BeatEvery, n.beat)
	tasks.Every(hangUpsEvery, n.speedUpHangUps)
}

// startMail starts one task for each kind of mail, so that a long run of invoices delays no other mail.
func (n *Node) startMail(tasks *group.Group) {
	tasks.Every(mailing.Every, n.mailer().SendDue)
	tasks.Every(mailing.Every, n.mailer().SendInvoices)
	tasks.Every(mailing.Every, n.mailer().SendBalanceAlarms)
	tasks.Every(voicemail.Every, n.voicemailer().SendDue)
}

func (n *Node) mailer() *mailing.Sender {
	return &mailing.Sender{
		Reports: report.Maker{State: n, Stats: n.stats, CDRs: n.opts.CDRs}, Proposer: n.proposer, Channels: n.channels, Alarms: n.alarms, Log: n.log,
		InCharge: n.sendsMail, ShowCDR: view.SetCDR, Dir: n.opts.DataDir,
	}
}

func (n *Node) voicemailer() *voicemail.Sender {
	return &voicemail.Sender{
		View: n.View, Propose: n.proposer.Propose, LogTime: n.LogTime, Channels: n.channels, Alarms: n.alarms, Log: n.log,
		InCharge: n.sendsMail,
	}
}

// upToDate waits until this node has applied every Raft log entry that was already committed when upToDate was called.
func (n *Node) upToDate(ctx context.Context) error {
	_, err := n.cluster.ReadIndex(ctx)
	return err
}

// notice handles and logs an event from the cluster.
func (n *Node) notice(e cluster.Event) {
	switch e.Kind {
	case cluster.EventLease:
		n.replica.Changes.Lost() // the node may have missed events while it had no lease
	case cluster.EventLeaseLost:
		for _, l := range n.listeners.All() {
			l.ResetStreams() // make peers reconnect to the address's new owner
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

// report submits a batch of rejected calls to the Raft log. These reports are less important than any other command, so
// they are dropped if the queue of their priority class is full, as in a flood.
func (n *Node) report(r calls.Refused) {
	n.proposer.Submit(call.Command{Priority: cluster.PriorityStart, Flow: call.AdminFlow, Body: &r}, func(_ fsm.Result, err error) {
		if err != nil {
			n.log.Warn("recording rejected calls failed", "count", r.Count, "err", err)
		}
	})
}

// Propose commits a command and waits for its result. The key is an optional administrative idempotency key.
func (n *Node) Propose(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	return n.proposer.Propose(ctx, class, key, body)
}

// View calls fn with the local replica's state. The function must not modify or retain the state.
func (n *Node) View(fn func(*fsm.State)) { n.replica.View(fn) }

// Freeze returns an immutable view of the local replica's state, which the caller must release.
func (n *Node) Freeze() *fsm.View { return n.replica.Freeze() }

// CDRs returns the node's CDR store.
func (n *Node) CDRs() *cdr.Store { return n.opts.CDRs }

// Cluster returns the node's handle on consensus and membership.
func (n *Node) Cluster() *cluster.Cluster { return n.cluster }
