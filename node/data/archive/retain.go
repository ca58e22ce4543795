package archive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
)

const (
	rpcMissing = "cdr.missing"
	// retainEvery is how often the node checks for days that are past their retention period.
	retainEvery = 10 * time.Minute
	// retainWait is the timeout for asking a member whether it is missing rows.
	retainWait = 3 * time.Second
	// retainGrace is the number of extra days for which expired CDRs and transfers are kept, in case another node still
	// needs to fetch them. This applies while a node is missing rows or does not respond. After these days, the rows
	// are deleted anyway to limit disk usage, and an alarm is logged.
	retainGrace = 30
)

// Retain runs until ctx ends and makes the cluster delete the CDRs and transfers of days that are past their retention
// period. The state machine stores the horizon, the point where the retained rows begin, so that all nodes agree on
// which rows have expired and which are missing (RULES.md, rule 8).
func (k *Maintainer) Retain(ctx context.Context) error {
	t := time.NewTicker(retainEvery)
	defer t.Stop()
	for {
		if k.Serving() {
			k.forget(ctx)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
	}
}

// forget proposes a command that deletes the days whose retention period has ended. It does nothing unless this node is
// the one that runs cluster-wide tasks (see [replica.Replica.InCharge]).
func (k *Maintainer) forget(ctx context.Context) {
	if !k.inCharge() {
		return
	}
	var before, oldest int32
	k.State.View(func(s *fsm.State) {
		before = firstKept(s, core.DayOf(s.At()), s.Params().CDRDays)
		if days := s.Ledger.Days(); s.Params().CDRDays > 0 && len(days) > 0 {
			oldest = days[0].Day
		} else {
			oldest = before // CDRs are kept forever, or there are none
		}
	})
	if oldest >= before {
		return
	}
	if err := k.complete(ctx); err != nil {
		if oldest >= before-retainGrace {
			k.Logger.Warn("expired cdrs are kept, because another node may still need them", "err", err)
			return
		}
		k.Logger.Error("alarm", "kind", "cdr", "text", fmt.Sprintf("deleting cdrs %d days after they expired, "+
			"although another node may be missing some of them: %v", retainGrace, err))
	}
	if err := k.commit(ctx, &ledger.ForgetDays{Before: before}); err != nil {
		k.Logger.Warn("recording the expiry of cdrs failed", "err", err)
	}
}

// firstKept returns the oldest day that a retention period of the given days keeps; 0 days keep everything. CDRs that a
// sink has not received yet are kept for up to retainGrace extra days. That limit keeps an abandoned sink from filling
// the disks.
func firstKept(s *fsm.State, today int32, days uint32) int32 {
	if days == 0 {
		return 0
	}
	due := today - int32(days)
	return max(min(due, s.Exports.OldestUndeliveredDay()), due-retainGrace)
}

// incomplete reports whether any CDR or ledger transfer is missing from this node's disk. It first waits for pending
// writes, and returns an error if they take longer than retainWait. The timeout prevents a deadlock on a full disk,
// where the writes cannot finish until old data has been deleted.
func (k *Maintainer) incomplete(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, retainWait)
	defer cancel()
	if err := k.CDRs.SyncAll(ctx); err != nil {
		return false, err
	}
	return k.CDRs.MissingRows() > 0, nil
}

// complete returns nil if every node confirms that its CDR store has no gaps.
func (k *Maintainer) complete(ctx context.Context) error {
	if missing, err := k.incomplete(ctx); err != nil || missing {
		return errors.Join(err, fmt.Errorf("%s may have gaps", k.Node))
	}
	var members []members.Member
	k.State.View(func(s *fsm.State) { members = s.Members.List() })
	for _, m := range members {
		if m.Node == k.Node {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, retainWait)
		b, err := k.Cluster.Call(ctx, string(m.Node), rpcMissing, nil)
		cancel()
		if err != nil {
			return fmt.Errorf("%s does not answer: %w", m.Node, err)
		}
		var missing bool
		d := wire.Decoder(b)
		d.Bool(&missing)
		if err := d.Finish(); err != nil {
			return fmt.Errorf("%s: %w", m.Node, err)
		}
		if missing {
			return fmt.Errorf("%s has gaps", m.Node)
		}
	}
	return nil
}

// handleMissing registers the handler that tells the leader whether this node is missing rows.
func (k *Maintainer) handleMissing() {
	k.Cluster.HandleAll(rpcMissing, func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		missing, err := k.incomplete(ctx)
		if err != nil {
			return nil, err
		}
		c := wire.Encoder(nil)
		c.Bool(&missing)
		return c.Buffer(), c.Err()
	})
}
