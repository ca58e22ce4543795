package node

import (
	"cmp"
	"context"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/cluster/outbox"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/fsm/number"
	"tandem/node/call"
	"tandem/node/call/lookup"
	"tandem/node/data/replica"
	"tandem/node/edge/admission"
	"tandem/node/edge/gateways"
	"tandem/node/edge/phones"
	"tandem/node/host/datadir"
	"tandem/sip"
)

// registersOfPhone is how often a second one phone may register.
const registersOfPhone = 5

// openCalls makes call control. Its service addresses are opened when the state
// says that they are this node's. A witness has none.
func (n *Node) openCalls() error {
	if n.opts.Witness {
		return nil
	}
	cfg := n.opts.Outbox
	cfg.Proposer = n.cluster
	cfg.Done = n.settled
	cfg.Logger = n.log
	var err error
	if n.outbox, err = outbox.Open(cfg); err != nil {
		return err
	}
	n.gateways, err = gateways.New(gateways.Config{
		Node: n.id, State: n.replica, Cluster: n.cluster, Failover: n.failover, Listeners: n.listeners, Proposer: n.proposer,
		Vault: n.vault, Names: n.opts.Names, Renamed: n.renamed, Logger: n.log,
	})
	if err != nil {
		return err
	}
	n.lookups = lookup.New(n.replica, n.LogTime, n.vault)
	n.calls, err = call.New(call.Config{
		Node: n.id, Key: datadir.Derive(n.opts.Secret, "identifiers"),
		Proposer: n.proposer, Outbox: box{n.outbox.Put}, Records: n, Lookups: n.lookups,
		Serving: n.failover.TakesCalls, Refused: n.refused, Confirm: n.confirmer.Confirm, StandIn: n.failover.StandIn, PublicHost: n.publicHost,
		PeerDown: n.gateways.Check.PeerDown, Resolve: n.gateways.Resolve, Find: n.gateways.Find,
		Belongs: n.gateways.Belongs, Reaches: n.reaches, Leaves: n.gateways.Leaves, Login: n.gateways.Login, Params: n.gateways.Params,
		Bindings: n.bindings, Answers: n.answers, Causes: n.causes, Backoff: n.gateways.Backoff(), ReaperDryRun: n.reaperDryRun,
		CommitWait: n.opts.SIP.CommitWait, MaxCalls: n.opts.SIP.MaxCalls, Alarm: n.callAlarm, Unacknowledged: n.unacked.Add, Logger: n.log,
	})
	if err != nil {
		return err
	}
	n.phones, err = phones.New(phones.Config{
		Node: n.id, Incarnation: n.cluster.Incarnation, Key: datadir.Derive(n.opts.Secret, "nonces"),
		Directory: n, Proposer: n.proposer, Tell: n.spreadProven, Unknown: n.noteUnproven,
		Known: func(a netip.Addr) bool { return n.admission.Known(a) || n.admission.Trusted(a) },
		Within: func(number string) bool {
			return n.admission.Within(time.Now(), admission.Sender{Name: "register " + number}, registersOfPhone)
		},
		Offered: n.opts.SIP.Digest, Open: n.openDigest, Probe: n.probePhone, Logger: n.log,
	})
	return err
}

// noteUnproven reports the calls of an unproven source that has shown no password.
func (n *Node) noteUnproven(k phones.UnprovenCalls) {
	for range k.Count {
		n.admission.Refused(time.Now(), admission.Refusal{
			Source: k.Source, Reason: core.EndUnknownSource, Caller: k.Caller, Callee: k.Callee, Status: 407,
		})
	}
}

// publicHost returns the host by which peers know a service address.
func (n *Node) publicHost(ip netip.Addr) string {
	var a members.Address
	n.replica.View(func(s *fsm.State) { a, _ = s.Members.Address(ip.String()) })
	return cmp.Or(a.Public, ip.String())
}

// reaperDryRun says that the reaper only counts (REAPER_DRY_RUN).
func (n *Node) reaperDryRun() (dry bool) {
	n.replica.View(func(s *fsm.State) { dry = s.Params().ReaperDryRun })
	return dry
}

// refused takes what call control refused by itself into the next report.
func (n *Node) refused(r calls.Refused) {
	n.admission.Refused(time.Now(), admission.Refusal{
		Source: replica.AddrPort(r.Source), Reason: r.Reason,
		Caller: r.Caller, Callee: r.Callee, Status: r.Status, Detail: r.Detail,
	})
}

// causes returns what the ingress of a refused call makes of failures.
func (n *Node) causes(refused *calls.StartCall) (causes string) {
	callee, _ := number.Normalise(refused.Callee) // none: gateways of one address are not distinguished
	n.replica.View(func(s *fsm.State) {
		g, ok := s.Directory.MappingGateway(refused.Ingress)
		if !ok && refused.Phone == "" {
			g, _ = s.Directory.Ingress(refused.Source, callee.Digits)
		}
		causes = g.Profile.Causes
	})
	return causes
}

// settled hears what became of a settlement from the outbox.
func (n *Node) settled(_ []byte, r cluster.Result) {
	res, err := fsm.DecodeResult(r.Data)
	n.log.Info("settlement from the outbox committed", "index", r.Index, "code", res.Code, "cdr", res.CDR, "err", err)
}

// Call implements call.Records.
func (n *Node) Call(id core.CallID) (record calls.Call, ok bool) {
	n.replica.View(func(s *fsm.State) { record, ok = s.Calls.Call(id) })
	return record, ok
}

// answers says whether a source that is no peer of a call gets a refusal of so many bytes.
func (n *Node) answers(req *sip.Request, size int) bool {
	if src := req.Source.Addr.Addr(); !n.phoned.Load() && !n.admission.Known(src) && !n.admission.Trusted(src) {
		return false // it has passed the gate by the tag of a dialog alone
	}
	return n.phones.Answers(req, size)
}

// bindings returns the contacts of a phone.
func (n *Node) bindings(number string) (known []directory.Binding) {
	n.replica.View(func(s *fsm.State) { known = s.Directory.Bindings(number) })
	return known
}

// Ended implements call.Records.
func (n *Node) Ended(id core.CallID) (ended bool) {
	n.replica.View(func(s *fsm.State) { _, ended = s.Calls.Ended(id) })
	return ended
}

// Sound implements call.Records.
func (n *Node) Sound(name string) (sound calls.Sound, ok bool) {
	n.replica.View(func(s *fsm.State) { sound, ok = s.Calls.Sound(name) })
	return sound, ok
}

// LogTime implements call.Records.
func (n *Node) LogTime() core.Time { return core.Time(n.cluster.LogTime()) }

const (
	// beatEvery is how often a node proves that it and its calls are alive.
	beatEvery = 5 * time.Second
	// maxSilent bounds the silent calls that one beat names.
	maxSilent = 8192
)

// beat commits the node's proof of life for its calls, but for those whose RTP
// has stopped (RULES.md, rule 12), and which gateways do not answer it.
func (n *Node) beat(ctx context.Context) {
	unreachable, changed := n.gateways.Unreachable()
	if !n.Serving() || n.calls.Live() == 0 && !changed {
		return
	}
	silent, err := n.calls.Silent(ctx, beatEvery)
	if err != nil {
		return // the node is stopping
	}
	body := &calls.Beat{Silent: silent[:min(len(silent), maxSilent)], Unreachable: unreachable}
	n.proposer.Submit(call.Command{Priority: cluster.PriorityExtend, Body: body}, func(fsm.Result, error) {})
}
