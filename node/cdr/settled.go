package cdr

import (
	"cmp"
	"context"
	"time"

	"tandem/fsm"
)

// amendedWithin is by how much a late fact can plausibly move the end of a call.
const amendedWithin = time.Hour

// Settled visits the answered calls that a query selects, as they stand after amendments. It
// calls count with +1 for each call; for one that was amended, again with -1, and then with
// +1 for its last amendment. A call stays at the time of its first record.
func (s *Store) Settled(ctx context.Context, q Query, count func(r *fsm.CDR, sign int) error) error {
	q.Answered, q.Limit = true, MaxLimit
	wide, amended := q, map[uint64]fsm.CDR{}
	wide.From = max(q.From.Add(-amendedWithin), 0)
	for more := true; more; more = wide.Before != 0 {
		page, err := s.Search(ctx, wide)
		for i := 0; i < len(page.CDRs) && err == nil; i++ {
			if r := &page.CDRs[i]; r.Amends == 0 && q.match(r) {
				err = count(r, +1)
			} else if r.Amends != 0 && r.Seq > amended[r.Amends].Seq {
				amended[r.Amends] = *r
			}
		}
		if err != nil {
			return err
		}
		wide.Before, wide.Day = page.Next, page.Day
	}
	for seq, last := range amended {
		first, found, err := s.Get(ctx, seq)
		if last.Ended = first.Ended; found && q.match(&first) {
			err = cmp.Or(count(&first, -1), count(&last, +1))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
