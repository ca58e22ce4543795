package node

import (
	"context"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/cluster/outbox"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/call"
	"tandem/node/call/lookup"
	"tandem/node/edge/admission"
	"tandem/node/edge/gateways"
	"tandem/node/edge/phones"
	"tandem/node/host/datadir"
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
	n.lookups = lookup.New(n.replica, n.LogTime, n.vault, n.opts.Dial)
	env := callEnvironment{n}
	n.calls, err = call.New(call.Config{
		Node: n.id, Key: datadir.Derive(n.opts.Secret, "identifiers"),
		Proposer: n.proposer, Outbox: box{n.outbox.Put}, Records: n, Lookups: n.lookups,
		Host: env, Gateways: n.gateways, Policy: env, Observer: env,
		CommitWait: n.opts.SIP.CommitWait, MaxCalls: n.opts.SIP.MaxCalls, Logger: n.log,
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

// noteUnproven reports calls from an unproven source that did not authenticate as rejected.
func (n *Node) noteUnproven(k phones.UnprovenCalls) {
	for range k.Count {
		n.admission.Refused(time.Now(), admission.Refusal{
			Source: k.Source, Reason: core.EndUnknownSource, Caller: k.Caller, Callee: k.Callee, Status: 407,
		})
	}
}

// settled logs the result of a settlement that the outbox has committed.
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

// Sound implements call.Records.
func (n *Node) Sound(name string) (sound calls.Sound, ok bool) {
	n.replica.View(func(s *fsm.State) { sound, ok = s.Calls.Sound(name) })
	return sound, ok
}

// LogTime implements call.Records.
func (n *Node) LogTime() core.Time { return core.Time(n.cluster.LogTime()) }

const (
	// beatEvery is how often a node commits proof that it and its calls are alive.
	beatEvery = 5 * time.Second
	// maxSilent is the maximum number of silent calls in one beat.
	maxSilent = 8192
)

// beat commits proof of life for the node's calls, except for calls whose RTP has stopped (RULES.md, rule 12). It also
// reports the gateways that this node cannot reach.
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
