package node

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"tandem/cluster"
	"tandem/cluster/outbox"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/sounds"
	"tandem/node/call"
	"tandem/node/call/lookup"
	"tandem/node/call/shaken"
	"tandem/node/commit"
	"tandem/node/edge/admission"
	"tandem/node/edge/gatekeeper"
	"tandem/node/edge/gateways"
	"tandem/node/edge/phones"
	"tandem/node/edge/tables"
	"tandem/node/host/datadir"
	"tandem/node/host/group"
)

// registersOfPhone is the maximum number of registrations per second for one phone.
const registersOfPhone = 5

// openCalls creates call control. Service addresses are opened later, when the state assigns them to this node. A
// witness has no call control.
func (n *Node) openCalls() error {
	if n.opts.Witness {
		return nil
	}
	cfg := n.opts.Outbox
	cfg.Proposer = n.cluster
	cfg.Done = n.settled
	cfg.LogTime = n.outboxTime
	cfg.Logger = n.log
	var err error
	if n.outbox, err = outbox.Open(cfg); err != nil {
		return err
	}
	n.gateways, err = gateways.New(gateways.Config{
		Node: n.id, State: n.replica, Cluster: n.cluster, Failover: n.failover, Listeners: n.listeners, Proposer: n.proposer,
		Vault: n.secrets.Vault, Names: n.opts.Names, Renamed: n.followGateways, Logger: n.log,
	})
	if err != nil {
		return err
	}
	n.lookups = lookup.New(n.replica, n.LogTime, n.secrets.Vault, n.opts.Dial, n.log)
	n.identities = shaken.New(n.replica, n.secrets.Vault, n.opts.Dial, n.log)
	env := callEnvironment{n}
	n.calls, err = call.New(call.Config{
		Node: n.id, Key: datadir.Derive(n.opts.Secret, "identifiers"),
		Proposer: n.proposer, Outbox: commit.Outbox{Box: n.outbox}, Records: n, Lookups: n.lookups, Recorder: n.recordings,
		Host: env, Gateways: n.gateways, Policy: env, Observer: env, Vault: n.secrets.Vault, Identities: n.identities, Dial: n.opts.Dial,
		CommitWait: n.opts.SIP.CommitWait, MaxCalls: n.opts.SIP.MaxCalls, Logger: n.log,
	})
	if err != nil {
		return err
	}
	flows := phones.Flows{Listeners: n.listeners, Serving: n.Serving}
	n.phones, err = phones.New(phones.Config{
		Node: n.id, Incarnation: n.cluster.Incarnation, Key: datadir.Derive(n.opts.Secret, "nonces"), CredentialKey: n.credentialKey(),
		Directory: n, Proposer: n.proposer, Tell: n.logins.Tell, Unknown: n.noteUnproven, Banned: n.noteBanned,
		Known: func(a netip.Addr) bool { return n.admission.Known(a) || n.admission.Trusted(a) },
		Within: func(number string) bool {
			return n.admission.WithinLimit(admission.LimitRegistrations, number, admission.Sender{Name: "register " + number}, registersOfPhone)
		},
		Offered: n.opts.SIP.Digest, Open: n.secrets.OpenDigest, Probe: flows.Probe, Reconnect: flows.Reconnect, Logger: n.log,
	})
	n.gatekeeper = gatekeeper.New(gatekeeper.Config{
		Node: n.id, State: n.replica, Cluster: n.cluster, Proposer: n.proposer, Listeners: n.listeners, CallPort: n.h323Port(),
		Admission: n.admission, Gateways: n.gateways, Phones: n.phones, Vault: n.secrets.Vault,
		Serving: n.Serving, Reconciled: n.reconciled, Logger: n.log,
	})
	n.tables = &tables.Keeper{State: n.replica, Admission: n.admission, Gateways: n.gateways, Gatekeeper: n.gatekeeper}
	return err
}

// credentialKey returns the key from which the passwords of short-lived credentials are derived.
func (n *Node) credentialKey() []byte { return datadir.Derive(n.opts.Secret, "phone credentials") }

// runInquiries starts the services that ask other servers about a call before the call is proposed.
func (n *Node) runInquiries(edge *group.Group) {
	edge.Run("lookups", n.lookups.Run)
	edge.Run("verification", n.identities.Run)
}

// hearLogin passes on the result of a password check on another node. A witness ignores it.
func (n *Node) hearLogin(l phones.Login) {
	if n.phones != nil {
		n.phones.Hear(l)
	}
}

// noteUnproven counts calls as rejected (407) if their source was challenged for a password and never authenticated.
func (n *Node) noteUnproven(k phones.UnprovenCalls) {
	for range k.Count {
		n.admission.Refused(time.Now(), admission.Refusal{
			Source: k.Source, Reason: core.EndUnknownSource, Caller: k.Caller, Callee: k.Callee, Status: 407,
		})
	}
}

// noteBanned counts a rejected login against the blacklist entry that bans the user or the address.
func (n *Node) noteBanned(entry fraud.Key) {
	n.admission.Refused(time.Now(), admission.Refusal{Reason: core.EndBlocked, Entry: entry, NotCall: true})
}

// outboxTime returns the log time that the outbox stores with a report, or 0 while the node may return to a release that
// cannot read it.
func (n *Node) outboxTime() int64 {
	const firstLevel = 2
	if n.replica.Level() < firstLevel {
		return 0
	}
	return n.cluster.LogTime()
}

// settled logs the result when a call settlement that was waiting in this node's on-disk queue (the outbox) is
// committed to the Raft log.
func (n *Node) settled(_ []byte, r cluster.Result) {
	res, err := fsm.DecodeResult(r.Data)
	n.log.Info("settlement from the outbox committed", "index", r.Index, "code", res.Code, "cdr", res.CDR, "err", err)
}

// Call implements call.Records.
func (n *Node) Call(id core.CallID) (record calls.Call, ok bool) {
	n.replica.View(func(s *fsm.State) { record, ok = s.Calls.Call(id) })
	return record, ok
}

// Ended implements call.Records.
func (n *Node) Ended(id core.CallID) (ended bool) {
	n.replica.View(func(s *fsm.State) { _, ended = s.Calls.Ended(id) })
	return ended
}

// AwaitsBye implements call.Records.
func (n *Node) AwaitsBye(id core.CallID, by core.Party) (awaited bool) {
	now := n.LogTime()
	n.replica.View(func(s *fsm.State) { awaited = s.Calls.AwaitsBye(id, by, now) })
	return awaited
}

// AwaitsProof implements call.Records.
func (n *Node) AwaitsProof(id core.CallID) (awaited bool) {
	n.replica.View(func(s *fsm.State) { awaited = s.Calls.AwaitsProof(id) })
	return awaited
}

// Since implements call.Records.
func (n *Node) Since(g core.Gate) (open bool) {
	n.replica.View(func(s *fsm.State) { open = s.Level() >= uint16(g) })
	return open
}

// NoticeTime implements call.Records.
func (n *Node) NoticeTime(id core.CallID, leg calls.Legs) (at core.Time) {
	n.replica.View(func(s *fsm.State) { at = s.Calls.NoticeTime(id, leg) })
	return at
}

// RoutingGateway implements call.Records.
func (n *Node) RoutingGateway(id string) (g directory.RoutingGateway, ok bool) {
	n.replica.View(func(s *fsm.State) { g, ok = s.Directory.RoutingGateway(id) })
	return g, ok
}

// TalkTime implements call.Records.
func (n *Node) TalkTime(id core.CallID) (talk time.Duration) {
	n.replica.View(func(s *fsm.State) { talk = s.Calls.TalkTime(id) })
	return talk
}

// Sound returns the sound with the given name from the replicated state. It implements call.Records.
func (n *Node) Sound(name string) (sound sounds.Sound, ok bool) {
	n.replica.View(func(s *fsm.State) { sound, ok = s.Calls.Sound(name) })
	return sound, ok
}

// LogTime implements call.Records. It estimates the cluster's clock, which stamps the entries of the Raft log.
func (n *Node) LogTime() core.Time { return core.Time(n.cluster.LogTime()) }

const (
	// silentAfter is how long a call must be without RTP before the node's heartbeat reports the call as silent.
	silentAfter = 5 * time.Second
	// maxListed limits how many calls one heartbeat may have in each of its lists. Further calls are listed by the next
	// heartbeats.
	maxListed = 8192
)

// beat commits a heartbeat that confirms that the node's calls are still alive, except for calls whose RTP has stopped
// (RULES.md, rule 12). The heartbeat also lists the gateways that this node cannot reach.
func (n *Node) beat(ctx context.Context) {
	unreachable, changed := n.gateways.Unreachable()
	closed := n.calls.ClosedLegs()
	if !n.Serving() || n.calls.Live() == 0 && !changed && len(closed) == 0 {
		return
	}
	var wasSilent, unacknowledged map[core.CallID]struct{}
	n.replica.View(func(s *fsm.State) {
		wasSilent, unacknowledged = s.Calls.SilentCalls(n.id), s.Calls.UnacknowledgedCalls()
	})
	body, err := n.calls.Heartbeat(ctx, silentAfter, wasSilent, unacknowledged)
	if err != nil {
		return // the node is stopping
	}
	body.Unreachable, body.CutOff, body.Closed = unreachable, n.uplinks.State().For, closed
	if body.CutOff == 0 { // while the link is down, each heartbeat extends the outage of the calls that it lists
		body.Silent = slices.DeleteFunc(body.Silent, func(id core.CallID) bool { _, known := wasSilent[id]; return known })
	}
	body.Silent, body.Revived = body.Silent[:min(len(body.Silent), maxListed)], body.Revived[:min(len(body.Revived), maxListed)]
	body.Resumed = body.Resumed[:min(len(body.Resumed), maxListed)]
	body.Acknowledged = body.Acknowledged[:min(len(body.Acknowledged), maxListed)]
	n.proposer.Submit(call.Command{Priority: cluster.PriorityExtend, Body: body}, func(fsm.Result, error) {})
}

// hangUpsEvery is how often a node checks whether the state machine has calls left to end.
const hangUpsEvery = 500 * time.Millisecond

// speedUpHangUps commits empty log entries while calls are waiting to be ended, because each entry ends only a few of
// them (RULES.md, rule 9).
func (n *Node) speedUpHangUps(ctx context.Context) {
	for {
		var waiting bool
		if n.replica.View(func(s *fsm.State) { waiting = s.Calls.HangingUp() }); !waiting {
			return
		}
		if _, err := n.Propose(ctx, cluster.PriorityExtend, "", &fsm.Tick{}); err != nil {
			return // the next round tries again
		}
	}
}
