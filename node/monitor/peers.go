package monitor

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/cluster/wire"
	"tandem/node/notify/alarm"
)

const (
	rpcChecks = "node.alarms"
	rpcGauges = "node.gauges"
	// peerWait is the timeout for querying a peer. It is short because status requests must be answered promptly.
	peerWait = time.Second
	// maxFindings and maxFindingText limit the number of findings in a peer's reply and the length of each text.
	maxFindings    = 1000
	maxFindingText = 1024
)

// Peers collects the gauges and findings (the problems found by a node's checks) of all nodes. It also serves this
// node's gauges and findings to the other nodes. It works without a leader.
type Peers struct {
	cluster *cluster.Cluster
	list    *alarm.List
	host    *Host
}

// NewPeers returns a Peers and registers the RPC handlers that serve this node's findings and gauges.
func NewPeers(c *cluster.Cluster, list *alarm.List, host *Host) *Peers {
	c.HandleAll(rpcChecks, func(context.Context, string, []byte) ([]byte, error) {
		all, out := list.All(), wire.Encoder(nil)
		wire.Slice(out, &all, maxFindings, finding)
		return out.Buffer(), out.Err()
	})
	c.HandleAll(rpcGauges, func(context.Context, string, []byte) ([]byte, error) { return json.Marshal(host.Gauges()) })
	return &Peers{c, list, host}
}

// Alarms returns the findings of the checks on all reachable nodes.
func (p *Peers) Alarms(ctx context.Context) []alarm.Alarm {
	st := p.cluster.Status()
	lists := [][]alarm.Alarm{p.list.All()}
	p.ask(ctx, &st, rpcChecks, func(peer string, answer []byte, err error) {
		var found []alarm.Alarm
		if err == nil {
			found, err = findingsOf(peer, answer)
		}
		if err != nil {
			found = []alarm.Alarm{{
				Kind: alarm.Node, Subject: peer, Severity: alarm.Warning, Text: "did not report its alarms: " + err.Error(),
				Meaning: "this list of alarms may be incomplete", Next: "check the connections between the nodes: tandem cluster raft peers", Since: time.Now(), Nodes: []string{st.ID},
			}}
		}
		lists = append(lists, found)
	})
	return alarm.Merge(lists...)
}

// Gauges returns the gauges of all reachable nodes, by node name.
func (p *Peers) Gauges(ctx context.Context) map[string]Gauges {
	st := p.cluster.Status()
	all := map[string]Gauges{st.ID: p.host.Gauges()}
	p.ask(ctx, &st, rpcGauges, func(peer string, answer []byte, err error) {
		var g Gauges
		if err == nil && json.Unmarshal(answer, &g) == nil {
			all[peer] = g
		}
	})
	return all
}

// ask sends an RPC to all other live nodes concurrently. It then calls the given function with each node's reply or
// error, in order of node name.
func (p *Peers) ask(ctx context.Context, st *cluster.Status, rpc string, each func(peer string, answer []byte, err error)) {
	ctx, cancel := context.WithTimeout(ctx, peerWait)
	defer cancel()
	type reply struct {
		answer []byte
		err    error
	}
	replies := map[string]*reply{}
	var calls contain.Group
	for _, m := range st.Members {
		if m.ID != st.ID && m.Alive {
			r := new(reply)
			replies[m.ID] = r
			calls.Go(func() { r.answer, r.err = p.cluster.Call(ctx, m.ID, rpc, nil) })
		}
	}
	calls.Wait()
	for _, peer := range slices.Sorted(maps.Keys(replies)) {
		each(peer, replies[peer].answer, replies[peer].err)
	}
}

// findingsOf decodes the problems that another node has reported. The report is not trusted, because it ends up in the
// Raft log and in email. Each problem is therefore attributed only to the node that sent it, and problems of an unknown
// kind are dropped.
func findingsOf(peer string, answer []byte) (found []alarm.Alarm, _ error) {
	in := wire.Decoder(answer)
	wire.Slice(in, &found, maxFindings, finding)
	for i := range found {
		found[i].Nodes, found[i].Severity = []string{peer}, cmp.Or(found[i].Severity, alarm.Warning)
	}
	return slices.DeleteFunc(found, func(a alarm.Alarm) bool { return !a.Kind.Known() }), in.Finish()
}

func finding(c *wire.Codec, a *alarm.Alarm) {
	text := func(c *wire.Codec, s *string) { c.String(s, maxFindingText) }
	wire.Text(c, &a.Kind, maxFindingText)
	for _, s := range []*string{&a.Subject, &a.Text, &a.Meaning, &a.Next} {
		text(c, s)
	}
	wire.Enum(c, &a.Severity, alarm.Warning)
	since := a.Since.UnixNano()
	c.Int(&since)
	a.Since = time.Unix(0, since)
	wire.Slice(c, &a.Nodes, maxFindings, text)
}
