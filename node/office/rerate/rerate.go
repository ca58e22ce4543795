// Package rerate reads the history for the rating runs of package rating. [History.Preview] shows what a run would book, and
// the [Worker] of the node in charge feeds the running run with its calls.
//
// It never calculates a price and never books money; the state machine does both. Its memory grows by two bits for each CDR.
package rerate

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/history"
	"tandem/fsm/rating"
	"tandem/node/data/cdr"
)

// History is a node's state with its CDRs.
type History struct {
	View func(func(*fsm.State))
	CDRs *cdr.Store
}

// numbers is a set of CDR numbers.
type numbers map[uint64]uint64

func (s numbers) add(seq uint64)      { s[seq/64] |= 1 << (seq % 64) }
func (s numbers) has(seq uint64) bool { return s[seq/64]&(1<<(seq%64)) != 0 }

// query returns a query for all CDRs of the selected calls that come before the given CDR, newest first. Of the calls after the
// period, it selects only the amendments. It starts early, because the clock of another switch can be ahead.
func query(k *rating.Selection, before uint64) cdr.Query {
	return cdr.Query{From: max(k.From.Add(-time.Hour), 0), BegunBefore: k.To, Account: k.Account, Connected: true, Before: before}
}

// newest returns the number of the newest CDR in the state, or 0 if all CDRs have expired.
func newest(st *fsm.State) uint64 {
	if seq := st.History.Newest()[history.CDRs]; seq > st.History.Catalogue().Expired[history.CDRs] {
		return seq
	}
	return 0
}

// survey judges the latest CDR of each call, if its number is below the cursor. It reads the CDRs up to the number last, and
// fails unless this node has all of them, because a missing amendment would make an outdated CDR look valid.
func (h History) survey(ctx context.Context, k *rating.Selection, last, cursor uint64, visit func(*calls.CDR, *rating.Verdict)) error {
	if last == 0 {
		return nil
	}
	if _, stored, err := h.CDRs.Get(ctx, last); !stored {
		return cmp.Or(err, fmt.Errorf("CDR %d: %w", last, cdr.ErrMissing))
	}
	q, amended := query(k, last+1), numbers{}
	q.Progress = cdr.Progress(ctx)
	return h.CDRs.ScanBatches(ctx, q, func(batch []calls.CDR) error {
		h.View(func(st *fsm.State) {
			judge := st.Rating.Judge(*k)
			for i := range batch {
				r := &batch[i]
				if r.Seq < cursor && !amended.has(cmp.Or(r.Amends, r.Seq)) {
					visit(r, new(judge.Of(r)))
				}
				if r.Amends != 0 {
					amended.add(r.Amends)
				}
			}
		})
		return nil
	})
}
