package game

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/chaos"
	"tandem/node/client"
)

// stopping lists the faults during which a node must not respond.
var stopping = []chaos.Kind{chaos.Kill, chaos.Restart, chaos.Upgrade, chaos.Power, chaos.Pause, chaos.Corrupt, chaos.Remove}

const (
	// observeEvery is the pause between two looks at a fault's effect.
	observeEvery = 50 * time.Millisecond
	// strikeLag is how much later than the tool a node may begin a fault.
	strikeLag = 500 * time.Millisecond
)

// observe measures whether a fault takes effect, and adds the result to the verdict. ctx ends when the fault does.
func (m *match) observe(ctx context.Context, f chaos.Fault) {
	var err error
	switch {
	case f.Kind == chaos.FailDisk || f.Kind == chaos.LieDisk:
		return // the first has its own proof, and the tool itself takes back the writes of the second
	case slices.Contains(stopping, f.Kind):
		err = m.observeSilence(ctx, f)
	case f.Kind == chaos.Drain:
		err = m.observeDrain(ctx, f)
	case f.Kind == chaos.Transfer:
		err = poll(ctx, "the node is still the leader", func() bool {
			leader := m.leader(ctx)
			return leader != "" && leader != f.Groups[0][0]
		})
	case f.Kind == chaos.Unplug && m.cfg.Staging != nil && !m.cfg.Staging.loopback():
		err = m.observeSilence(ctx, f)
	default:
		err = poll(ctx, "no packet, write or clock reading was affected", func() bool { return m.driver.Dropped(f) || m.felt(ctx, f) })
	}
	m.prove(describe(f)+" took effect", err)
}

// poll waits until done returns true. If ctx ends first, it returns an error with the given text.
func poll(ctx context.Context, otherwise string, done func() bool) error {
	for !done() {
		select {
		case <-ctx.Done():
			return errors.New(otherwise)
		case <-time.After(observeEvery):
		}
	}
	return nil
}

func (m *match) responds(ctx context.Context, i int) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), askFor)
	defer cancel()
	_, _, err := m.cluster.Replica(i).Game(ctx)
	return err == nil
}

// running asks a node up to twice, because a busy node can miss one request.
func (m *match) running(ctx context.Context, i int) bool {
	first := m.responds(ctx, i)
	return first || m.responds(ctx, i)
}

// awaitSilence waits until a node stops responding.
func (m *match) awaitSilence(ctx context.Context, i int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return poll(ctx, "the node is still running", func() bool { return !m.running(ctx, i) })
}

// observeSilence checks that the targets of a fault stop responding, and do not come back before the fault ends.
func (m *match) observeSilence(ctx context.Context, f chaos.Fault) error {
	began, silent := time.Now(), map[int]bool{}
	for ; ctx.Err() == nil; time.Sleep(observeEvery) {
		for i := range m.cluster.Nodes() {
			switch asked := time.Since(began); {
			case !slices.Contains(f.Groups[0], m.cluster.Name(i)):
			case !m.responds(ctx, i):
				silent[i] = true
			case asked > strikeLag && time.Since(began) < f.For-strikeLag:
				return fmt.Errorf("%s responded after %v", m.cluster.Name(i), asked.Round(observeEvery))
			}
		}
	}
	if len(silent) == 0 {
		return errors.New("the node never stopped responding")
	}
	return nil
}

// observeDrain waits until the targets of a fault are drained.
func (m *match) observeDrain(ctx context.Context, f chaos.Fault) error {
	return poll(ctx, "the node still had calls or addresses", func() bool {
		all, err := m.cluster.Client().Cluster().Nodes(ctx)
		return err == nil && !slices.ContainsFunc(all.Items, func(n client.Node) bool { return slices.Contains(f.Groups[0], n.Node) && !n.Drained })
	})
}

// felt reports whether a fault has affected an operation of any node.
func (m *match) felt(ctx context.Context, f chaos.Fault) bool {
	for i := range m.cluster.Nodes() {
		asking, cancel := context.WithTimeout(ctx, askFor)
		g, _, _ := m.cluster.Replica(i).Game(asking) // a node that does not respond proves nothing
		if cancel(); slices.Contains(g.Felt, f.String()) {
			return true
		}
	}
	return false
}
