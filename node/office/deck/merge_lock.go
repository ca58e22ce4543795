package deck

import (
	"slices"

	"tandem/fsm/rates"
)

func isLocked(r rates.RateRow) bool { return r.Kind == rates.KindLocked }

func (m *merger) lockedFromNow(r rates.RateRow) bool {
	return isLocked(r) && (r.Until == 0 || r.Until > m.now)
}

// exported reports whether the rows that our own export has for a prefix are only the table's rows under a lock that was
// set by hand. The table then keeps its rows, so that the prices return when the lock is lifted.
func (m *merger) exported(was []rates.RateRow, says []Row) bool {
	if !m.own || !slices.ContainsFunc(says, func(r Row) bool { return isLocked(r.RateRow) }) {
		return false
	}
	rows := make([]rates.RateRow, len(says))
	for i := range says {
		rows[i] = says[i].RateRow
	}
	shown := slices.Clone(m.locks.Cover(rows[0].Prefix, was))
	return slices.Equal(rates.Shortest(rows, m.now, 0), rates.Shortest(shown, m.now, 0))
}

// countLocks lists a prefix in the summary if the deck blocks it or lifts its block, or if it stays locked by hand
// although the deck has a price for it.
func (m *merger) countLocks(was, now []rates.RateRow, says []Row) {
	name := func(list *[]string) {
		if len(*list) < maxNamed {
			*list = append(*list, says[0].Prefix)
		}
	}
	if len(says) == 0 {
		return
	}
	switch before, after := slices.ContainsFunc(was, isLocked), slices.ContainsFunc(now, isLocked); {
	case after && !before:
		name(&m.out.Blocked)
	case after || len(now) == 0:
	case len(m.out.StayLocked) < maxNamed && slices.ContainsFunc(m.locks.Cover(says[0].Prefix, now), m.lockedFromNow):
		name(&m.out.StayLocked)
	case before && len(m.out.StayLocked) < maxNamed:
		name(&m.out.Unblocked)
	}
}
