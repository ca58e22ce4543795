package game

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"tandem/chaos"
	"tandem/chaos/live"
	"tandem/node/client"
)

const (
	// healAfter is when a node heals itself unless its faults are renewed.
	healAfter = 10 * time.Second
	askNode   = 2 * time.Second
	// endsWithin is what a process may take to end by itself, or to refuse to start.
	endsWithin = 15 * time.Second
	// leaveWithin is what a cluster may take to let a stopped node go.
	leaveWithin = 20 * time.Second
)

// driver strikes the cluster's nodes.
func (m *match) driver() *live.Driver {
	cfg := live.Config{Leader: m.leader, Safety: m.cfg.Safety, Notify: m.struck, Inside: m.inside}
	for i := range m.cluster.Nodes() {
		if m.cfg.Staging != nil {
			cfg.Nodes = append(cfg.Nodes, m.remote(i))
		} else {
			cfg.Nodes = append(cfg.Nodes, m.process(i))
		}
	}
	cfg.Transfer = func(ctx context.Context, _ string) error {
		_, _, err := m.cluster.Client().TransferLeadership(ctx)
		return err
	}
	return live.New(cfg)
}

// process is a node that we run ourselves.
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
	return n
}

// remote is a node of a staging cluster, which strikes itself. Whoever manages its
// process starts it again.
func (m *match) remote(i int) live.Node {
	strike := func(kind chaos.Kind, d time.Duration) error {
		ctx, cancel := context.WithTimeout(context.Background(), askNode)
		defer cancel()
		_, _, err := m.cluster.Client(i).Strike(ctx, client.StrikeRequest{Reason: m.cfg.Staging.Reason, Fault: string(kind), For: client.Seconds(d)})
		return err
	}
	return live.Node{
		Name: m.cluster.Name(i), Start: func() error { return nil },
		Kill:   func() error { return strike(chaos.Kill, 0) },
		Stop:   func(context.Context) error { return strike(chaos.Restart, 0) },
		Freeze: func(d time.Duration) error { return strike(chaos.Pause, d) },
	}
}

// prove keeps what a fault has shown, for the verdict.
func (m *match) prove(what string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.proofs = append(m.proofs, proof{what, err})
}

// proof is a promise about one fault; err says how it was broken.
type proof struct {
	what string
	err  error
}

// remove stops a node in good order, takes it out of the cluster and lets it come back.
func (m *match) remove(ctx context.Context, i int) error {
	if err := m.cluster.Terminate(ctx, i); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, leaveWithin)
	defer cancel()
	for {
		_, _, err := m.cluster.Client().RemoveNode(ctx, m.cluster.Name(i), true)
		if err == nil {
			_, _, err = m.cluster.Client().AdmitNode(ctx, m.cluster.Name(i))
			return err
		}
		select { // the others have to notice first that it is gone
		case <-ctx.Done():
			return fmt.Errorf("remove %s: %w", m.cluster.Name(i), err)
		case <-time.After(sampleEvery):
		}
	}
}

// inside tells every node what is broken, so that it does its part. A node that is
// away heals by itself; one that refuses ends the game.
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
