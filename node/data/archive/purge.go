package archive

import (
	"context"
	"errors"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

// purgeRetry is the pause after a purge has failed.
const purgeRetry = time.Minute

// Purge executes the CDR purges that are recorded in the state and that this node has not finished. It first waits
// until the node has all CDRs that a purge covers, because it could otherwise fetch unerased CDRs from another node
// later.
func (k *Maintainer) Purge(ctx context.Context) {
	var purges []core.Purge
	var chain cdrs.Chain
	k.State.View(func(s *fsm.State) { purges, chain = s.Calls.Purges(), s.Calls.Chain() })
	if len(purges) == 0 || time.Since(k.purgeFailed) < purgeRetry {
		return
	}
	done, newest := k.CDRs.Purged(), purges[len(purges)-1]
	if gaps, _ := k.CDRs.Missing(newest.Last, 0); newest.At <= done || len(gaps) > 0 {
		return
	}
	var err error
	for _, p := range slices.DeleteFunc(slices.Clone(purges), func(p core.Purge) bool { return p.At <= done }) {
		n, failed := k.CDRs.Purge(ctx, &p, chain)
		if err = errors.Join(err, failed, k.Recount(ctx, p.From)); err == nil {
			k.Logger.Info("CDRs purged", "from", p.From.Std(), "to", p.To.Std(), "cdrs", n)
		}
	}
	if err == nil {
		err = k.CDRs.SetPurged(newest.At)
	}
	if err != nil && ctx.Err() == nil {
		k.purgeFailed = time.Now()
		k.Logger.Error("CDRs could not be purged; retrying in a minute", "err", err)
	}
}
