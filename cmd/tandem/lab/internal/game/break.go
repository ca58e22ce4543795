package game

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"tandem/chaos"
	"tandem/chaos/live"
	"tandem/node/client"
	"tandem/node/host/faults"
)

const (
	// healAfter is how long an injected fault lasts. The node then undoes the fault, unless the test has renewed it.
	healAfter = 10 * time.Second
	askNode   = 2 * time.Second
	// endsWithin is how long to wait for a process that is expected to exit on its own, or to fail at startup.
	endsWithin = 15 * time.Second
	// leaveWithin is how long the cluster may take to accept the removal of a stopped node.
	leaveWithin = 20 * time.Second
)

// newDriver returns the driver that injects faults into the cluster's nodes.
func (m *match) newDriver() *live.Driver {
	cfg := live.Config{Leader: m.leader, Safety: m.cfg.Safety, Notify: m.struck, Inside: m.inside, Observe: m.observe}
	for i := range m.cluster.Nodes() {
		if m.cfg.Staging != nil {
			cfg.Nodes = append(cfg.Nodes, m.remote(i))
		} else {
			cfg.Nodes = append(cfg.Nodes, m.process(i))
		}
	}
	cfg.Transfer = func(ctx context.Context, _ string) error {
		_, _, err := m.cluster.Client().Cluster().TransferLeadership(ctx)
		return err
	}
	return live.New(cfg)
}

// process describes a node whose process this program has started.
func (m *match) process(i int) live.Node {
	c := m.cluster
	n := c.Victims()[i]
	n.Ended = func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, endsWithin)
		defer cancel()
		err := c.Ended(ctx, i)
		m.prove("a failed fsync ended the process of "+c.Name(i), err)
		return errors.Join(c.Kill(i), ctx.Err())
	}
	n.Damage = func(ctx context.Context) error {
		if err := errors.Join(c.Kill(i), c.Damage(i), n.Start()); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, endsWithin)
		defer cancel()
		m.prove(c.Name(i)+" refused to run on damaged data", c.Ended(ctx, i))
		return c.Kill(i)
	}
	n.Remove = func(ctx context.Context) error { return m.remove(ctx, i) }
	n.Reset = func() error { return errors.Join(c.Forget(i), n.Start()) }
	n.Lie = func() (func() error, error) { return c.Lie(i) }
	n.Strike = func(ctx context.Context, f chaos.Fault) (func() error, error) {
		switch f.Kind {
		case chaos.Power:
			if pid := c.PID(i); pid != 0 {
				return n.Start, errors.Join(faults.KillChildren(pid), n.Kill())
			}
			return nil, errors.New("is not running")
		case chaos.Upgrade:
			c.SetExe(cmp.Or(m.cfg.UpgradeTo, m.cfg.Exe))
			return n.Start, n.Stop(ctx)
		}
		return endsByItself, m.strike(ctx, i, f, false)
	}
	return n
}

// remote describes a node of a staging cluster. The node injects faults into itself on request, and its service manager
// restarts it.
func (m *match) remote(i int) live.Node {
	n := live.Node{Name: m.cluster.Name(i), Start: endsByItself}
	n.Responds = func(ctx context.Context) bool { return m.running(ctx, i) }
	n.Strike = func(ctx context.Context, f chaos.Fault) (func() error, error) {
		err := m.strike(ctx, i, f, false)
		if err == nil && (f.Kind == chaos.Restart || f.Kind == chaos.Upgrade) {
			err = m.awaitSilence(ctx, i, faults.MaxFor) // the node drains first
		}
		return endsByItself, err
	}
	n.Ended = func(ctx context.Context) error {
		m.prove("a failed fsync ended the process of "+n.Name, m.awaitSilence(ctx, i, endsWithin))
		return nil
	}
	return n
}

func endsByItself() error { return nil }

// strike asks a node to inject a fault into itself.
func (m *match) strike(ctx context.Context, i int, f chaos.Fault, dryRun bool) error {
	ctx, cancel := context.WithTimeout(ctx, askNode)
	defer cancel()
	if f.Kind == chaos.Upgrade {
		f.Kind = chaos.Restart // the service manager starts the binary that is installed by then
	}
	_, _, err := m.cluster.Client(i).Strike(ctx, client.StrikeRequest{Reason: m.reason(), Fault: string(f.Kind), For: client.Seconds(f.For), DryRun: dryRun})
	return err
}

// check returns an error unless the cluster can suffer every fault of the plan, and connects the test calls. It
// injects nothing.
func (m *match) check(ctx context.Context, plan chaos.Schedule) error {
	if m.cluster.Nodes() < m.scenario.Nodes {
		return fmt.Errorf("the scenario needs %d nodes, but the cluster has %d", m.scenario.Nodes, m.cluster.Nodes())
	}
	if err := m.driver.Check(plan); err != nil {
		return err
	}
	for _, f := range plan {
		if f.Kind != chaos.Drain && f.Kind != chaos.Unplug && (m.cfg.Staging == nil || !slices.Contains(stopping, f.Kind)) {
			continue
		}
		if f.For == 0 {
			return fmt.Errorf("%v: add a length of at most %v, as in \"for 10s\"", f, faults.MaxFor)
		}
		for i := range m.cluster.Nodes() { // a role can fall to any node
			if err := m.strike(ctx, i, f, true); err != nil {
				return fmt.Errorf("%v: %s: %w", f, m.cluster.Name(i), err)
			}
		}
	}
	if m.cfg.Staging != nil {
		return m.tryCalls(ctx)
	}
	return nil
}

// prove records whether a node reacted to a fault as expected, for the final report. A nil err means that it did.
func (m *match) prove(what string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.proofs = append(m.proofs, proof{what, err})
}

// proof is the result of checking that a node reacted to an injected fault as expected. If it did not, err says why.
type proof struct {
	what string
	err  error
}

// remove stops a node gracefully, removes it from the cluster, and allows it to join again.
func (m *match) remove(ctx context.Context, i int) error {
	if err := m.cluster.Terminate(ctx, i); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, leaveWithin)
	defer cancel()
	for {
		_, _, err := m.cluster.Client().Cluster().RemoveNode(ctx, m.cluster.Name(i), true)
		if err == nil {
			_, _, err = m.cluster.Client().Cluster().AdmitNode(ctx, m.cluster.Name(i))
			return err
		}
		select { // wait until the other nodes notice that it has stopped
		case <-ctx.Done():
			return fmt.Errorf("remove %s: %w", m.cluster.Name(i), err)
		case <-time.After(sampleEvery):
		}
	}
}

// inside sends the list of current test faults to every node, and each node injects the faults that apply to it. It
// returns an error if a node rejects the request. An unreachable node is not an error, because its faults expire
// automatically.
func (m *match) inside(all []chaos.Fault) error {
	ctx, cancel := context.WithTimeout(context.Background(), askNode)
	defer cancel()
	request := client.GameRequest{Reason: m.reason(), For: client.Seconds(healAfter), Faults: []string{}}
	for _, f := range all {
		request.Faults = append(request.Faults, f.String())
	}
	var asked sync.WaitGroup
	answers := make([]error, m.cluster.Nodes())
	for i := range answers {
		asked.Go(func() { _, _, answers[i] = m.cluster.Client(i).PlayGame(ctx, request) })
	}
	asked.Wait()
	for i, err := range answers {
		if refused := new(client.Problem); errors.As(err, &refused) {
			return fmt.Errorf("%s: %w", m.cluster.Name(i), err)
		}
	}
	return nil
}

func (m *match) reason() string {
	if m.cfg.Staging != nil {
		return m.cfg.Staging.Reason
	}
	return "game day " + m.scenario.Name
}
