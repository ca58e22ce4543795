package sim_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/chaos"
	"tandem/chaos/sim"
	"tandem/cluster"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node"
)

// This file simulates an operator who maintains the nodes while other faults are in progress.

// drainWait is how long the operator waits for a drain before stopping the node anyway.
const drainWait = 3 * time.Second

// operate implements sim.World.Operate. The operator upgrades or removes only one node at a time.
func (d *day) operate(kind chaos.Kind, m *sim.Machine) (undo func()) {
	s := d.of(m)
	if kind == chaos.Drain {
		d.setDrain(s, true)
		return func() { d.setDrain(s, false) }
	}
	select {
	case d.operator <- struct{}{}:
	default:
		return func() {}
	}
	if n := s.running(); n != nil {
		ctx, cancel := context.WithTimeout(context.Background(), drainWait)
		defer cancel()
		_ = n.Failover().Leave(ctx, nil) // other faults may prevent it
	}
	start := d.Down(m, m.Stop)
	if kind == chaos.Remove {
		d.remove(s)
		d.Wipe(m)
	} else {
		s.upgraded.Store(true)
	}
	return func() {
		start()
		d.retry(m.Host.Name()+" has not rejoined", func(*node.Node) error { return s.rejoined() })
		d.setDrain(s, false)
		<-d.operator
	}
}

// setDrain drains or undrains a node. The cluster rejects that if the node has just been removed.
func (d *day) setDrain(s *softswitch, on bool) {
	d.retry("a drain was not set", func(n *node.Node) error {
		return order(n, &members.SetDrain{Node: core.NodeID(s.Host.Name()), On: on, By: "ann"}, core.NotFound)
	})
}

// remove removes a stopped node from the cluster, and allows it to rejoin.
func (d *day) remove(s *softswitch) {
	name := s.Host.Name()
	s.removed.Store(true)
	d.retry(name+" was not removed", func(n *node.Node) error {
		ctx, cancel := context.WithTimeout(context.Background(), orderWait)
		defer cancel()
		if err := n.Remove(ctx, name, true); err != nil && !strings.Contains(err.Error(), "not a member") {
			return err
		}
		return order(n, &members.RemoveMember{Node: core.NodeID(name)}, core.NotFound)
	})
	d.retry(name+" was not admitted", func(n *node.Node) error {
		return order(n, &members.AdmitMember{Node: core.NodeID(name)}, core.NotFound)
	})
}

// rejoined returns nil if the node serves and, unless it never votes, is a voter.
func (s *softswitch) rejoined() error {
	n := s.running()
	if n == nil || !n.Serving() {
		return errors.New("it does not serve")
	}
	votes := slices.ContainsFunc(n.Cluster().Status().Peers, func(p cluster.Peer) bool { return p.ID == s.Host.Name() && p.Voter })
	if !votes && !s.barred.Load() {
		return errors.New("it does not vote")
	}
	return nil
}

// orderWait is how long the operator waits for one node to answer. A new call waits equally long.
const orderWait = 4 * time.Second

// order commits a command. The result must be OK or have one of the tolerated codes.
func order(n *node.Node, body core.Body, tolerated ...core.Code) error {
	ctx, cancel := context.WithTimeout(context.Background(), orderWait)
	defer cancel()
	r, err := n.Propose(ctx, cluster.PriorityStart, "", body)
	if err == nil && r.Code != core.OK && !slices.Contains(tolerated, r.Code) {
		return fmt.Errorf("%v: %s", r.Code, r.Detail)
	}
	return err
}

// retry tries a step at one running node after the other until it succeeds, for longer than any fault lasts.
func (d *day) retry(failure string, step func(*node.Node) error) {
	var err error
	for began := time.Now(); time.Since(began) < release; time.Sleep(200 * time.Millisecond) {
		for _, s := range d.nodes {
			if n := s.running(); n != nil && n.Serving() {
				if err = step(n); err == nil {
					return
				}
			}
		}
	}
	violated(d.t, "recovery", "%s: %v", failure, err)
}
