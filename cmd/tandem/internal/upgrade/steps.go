package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"tandem/node/client"
)

// poll is the interval at which a run checks the condition that it waits for.
const poll = 200 * time.Millisecond

// fill substitutes a node's name into a command line.
func fill(command, node string) string { return strings.ReplaceAll(command, "NODE", node) }

// wait polls until done returns nil. After the time limit, it returns the last error of done.
func wait(ctx context.Context, limit time.Duration, done func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tick := time.NewTicker(poll)
	defer tick.Stop()
	var why error
	for {
		err := done(ctx)
		if err == nil {
			return nil
		}
		if why == nil || ctx.Err() == nil {
			why = err // keep the last error, unless the timeout caused it
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("timed out after %v: %w", limit, why)
		case <-tick.C:
		}
	}
}

// retryFor is how long a request is retried while the cluster has no leader. After that, the upgrade stops.
const retryFor = 15 * time.Second

// retry repeats a request while it fails with 503, as it does during an election.
func retry(ctx context.Context, do func(context.Context) error) error {
	var final error
	err := wait(ctx, retryFor, func(ctx context.Context) error {
		final = do(ctx)
		if p := new(client.Problem); errors.As(final, &p) && p.Status == http.StatusServiceUnavailable {
			return final
		}
		return nil
	})
	if err != nil {
		return err
	}
	return final
}

// check waits until the node can be stopped safely. Waiting may be necessary because the previous node in the upgrade
// has just restarted and is still catching up.
func (r *run) check(ctx context.Context, n client.Node) error {
	return wait(ctx, r.Waits.Home, func(ctx context.Context) error {
		plan, err := Look(ctx, r.Fleet)
		if err == nil {
			err = plan.sound(n.Node)
		}
		return err
	})
}

// drain drains the node, and waits until it has no calls or addresses and is not the leader.
func (r *run) drain(ctx context.Context, n client.Node) error {
	begun := time.Now()
	if err := r.keepDrained(ctx, n); err != nil || n.Witness || !n.Up {
		return err
	}
	err := wait(ctx, r.Waits.Drain, func(ctx context.Context) error {
		now, _, err := r.Fleet.any.Cluster().Node(ctx, n.Node)
		switch {
		case err != nil:
			return err
		case !now.Drained:
			return fmt.Errorf("%d calls and %d addresses are left", now.Calls, len(now.Addresses))
		}
		s, _, err := r.Fleet.any.Status(ctx)
		if err == nil && s.Leader == n.Node {
			err = errors.New("it is still the leader")
		}
		return err
	})
	if err == nil {
		r.Report(n.Node, fmt.Sprintf("drained in %v, %d calls moved or ended", time.Since(begun).Round(time.Millisecond), n.Calls))
	}
	return err
}

// keepDrained starts a drain that a restart of the node does not end. A witness needs none, because it takes no calls.
func (r *run) keepDrained(ctx context.Context, n client.Node) error {
	if n.Witness {
		return nil
	}
	return retry(ctx, func(ctx context.Context) error {
		_, _, err := r.Fleet.any.Cluster().Drain(ctx, n.Node, client.DrainRequest{Reason: r.Reason, Persistent: true})
		return err
	})
}

func (r *run) replace(ctx context.Context, n client.Node) error {
	if r.Replace == nil {
		return nil
	}
	if err := r.Replace(ctx, n); err != nil {
		return err
	}
	r.Report(n.Node, "program replaced")
	return nil
}

// await waits until the restarted node has joined the cluster and has caught up.
func (r *run) await(ctx context.Context, n client.Node) error {
	begun := time.Now()
	var version string
	err := wait(ctx, r.Waits.Return, func(ctx context.Context) error {
		now, _, err := r.Fleet.any.Cluster().Node(ctx, n.Node)
		switch {
		case err != nil:
			return err
		case !now.Up || now.Incarnation <= n.Incarnation:
			return errors.New("the restarted node has not joined the cluster yet")
		case r.Want != "" && now.Version != r.Want:
			return fmt.Errorf("it runs version %s, not %s", now.Version, r.Want)
		}
		version = now.Version
		own, _, err := r.Fleet.of[n.Node].Cluster().Node(ctx, n.Node)
		if err == nil && own.Incarnation != now.Incarnation {
			err = errors.New("it is still catching up")
		}
		return err
	})
	if err == nil {
		r.Report(n.Node, fmt.Sprintf("back with version %s and caught up after %v", version, time.Since(begun).Round(time.Millisecond)))
	}
	return err
}

// same checks that the node's state hash equals the other nodes' hashes. It uses a log index from after the node's
// restart, so that the check covers the new program.
func (r *run) same(ctx context.Context, n client.Node) error {
	s, _, err := r.Fleet.of[n.Node].Status(ctx)
	if err != nil {
		return err
	}
	compare := func(ctx context.Context) error {
		err = r.compare(ctx, n.Node, s.Applied)
		if d := new(differs); errors.As(err, &d) {
			err = d
			return nil // a mismatch is final, so stop waiting
		}
		return err
	}
	if waited := wait(ctx, r.Waits.Hash, compare); waited != nil {
		// Nodes do not compare their state hashes often in an idle cluster, so request a comparison now.
		if _, err := r.Fleet.any.Cluster().CompareStates(ctx); err != nil {
			return err
		}
		if waited = wait(ctx, r.Waits.Hash, compare); waited != nil {
			return waited
		}
	}
	if err == nil { // a node whose replay differed has copied the state of the others
		s, _, err = r.Fleet.of[n.Node].Status(ctx)
	}
	if err = cmp.Or(err, wrongState(&s, n.Node)); err != nil {
		return err
	}
	r.Report(n.Node, "has the same state as the other nodes")
	return nil
}

// wrongState returns an error if an alarm says that the state of a node may be wrong.
func wrongState(s *client.Status, node string) error {
	for _, a := range s.Alarms {
		for _, y := range append(a.Others, a.Symptom) {
			if y.Kind == "state" && y.Gone.IsZero() && y.Subject == node {
				return fmt.Errorf("%s %s", y.Subject, y.Text)
			}
		}
	}
	return nil
}

// differs is the error for state hashes that do not match.
type differs struct{ text string }

func (d *differs) Error() string { return d.text }

// compare checks that a node's state hashes match those of all other nodes. It compares only the hashes taken after the
// given log index.
func (r *run) compare(ctx context.Context, node string, from uint64) error {
	own, err := r.Fleet.of[node].Cluster().Checkpoints(ctx)
	if err != nil {
		return err
	}
	for _, k := range own.Items {
		if k.Index <= from {
			break // newest first
		}
		others := 0
		for name, c := range r.Fleet.of {
			if name == node {
				continue
			}
			list, err := c.Cluster().Checkpoints(ctx)
			if err != nil {
				return fmt.Errorf("hashes of %s: %w", name, err)
			}
			i := slices.IndexFunc(list.Items, func(o client.Checkpoint) bool { return o.Index == k.Index })
			if i < 0 {
				continue
			}
			if others++; list.Items[i].Hash != k.Hash {
				return &differs{fmt.Sprintf("its state differs from the state of %s at log entry %d (hashes %s and %s)", name, k.Index, k.Hash, list.Items[i].Hash)}
			}
		}
		if others == len(r.Fleet.of)-1 {
			return nil
		}
	}
	return fmt.Errorf("the nodes have no common state hash after log entry %d", from)
}

// home ends the drain of a verified node. If the node does not return to service, home drains it again.
func (r *run) home(ctx context.Context, n client.Node) error {
	err := retry(ctx, func(ctx context.Context) error {
		_, _, err := r.Fleet.any.Cluster().Undrain(ctx, n.Node)
		return err
	})
	if err == nil {
		err = r.serving(ctx, n)
	}
	if err != nil {
		return errors.Join(err, r.keepDrained(context.WithoutCancel(ctx), n))
	}
	return nil
}

// serving waits until an upgraded node has taken its service addresses back from the other nodes.
func (r *run) serving(ctx context.Context, n client.Node) error {
	var calls int
	err := wait(ctx, r.Waits.Home, func(ctx context.Context) error {
		s, _, err := r.Fleet.of[n.Node].Status(ctx)
		if err != nil {
			return err
		}
		if !s.Ready {
			return errors.New(s.NotReady)
		}
		for _, a := range s.Away {
			if a.Home == n.Node {
				return fmt.Errorf("its address %s is on %s", a.IP, a.Owner)
			}
		}
		now, _, err := r.Fleet.any.Cluster().Node(ctx, n.Node)
		calls = now.Calls
		if err == nil && now.Draining {
			err = errors.New("it is draining")
		}
		return err
	})
	if err == nil {
		r.Report(n.Node, fmt.Sprintf("serves its addresses again, with %d calls", calls))
	}
	return err
}
