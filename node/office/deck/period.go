package deck

import (
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/rates"
)

// weeks is a cache that maps a rate period, such as "mon-fri 08:00-18:00", to the minutes of the week that it covers. A
// named period such as "peak" maps to nil, because its hours are defined in a calendar. Once the cache has maxWeeks
// entries, all further periods map to nil too.
type weeks map[string]*core.Week

// maxWeeks limits how many different time-of-day periods are parsed during one rate deck import.
const maxWeeks = 1000

func (w weeks) of(period string) *core.Week {
	week, known := w[period]
	if known || len(w) == maxWeeks {
		return week
	}
	text := period
	if period == "" {
		text = "mon-sun"
	}
	if hours, err := core.ParseHours(text); err == nil {
		week = new(hours.Week())
	}
	w[period] = week
	return week
}

// overlap reports whether two periods may have a minute in common.
func (w weeks) overlap(a, b string) bool {
	x, y := w.of(a), w.of(b)
	if x == nil || y == nil {
		return true
	}
	for i := range x {
		if x[i]&y[i] != 0 {
			return true
		}
	}
	return false
}

// cover reports whether the first list of rate periods includes every minute of the second list.
//
// If a period has only a name, such as "peak", its hours are unknown and cover has to guess. The guess is true if the
// first list has at least two periods, and at least one of them is not in the second list.
func (w weeks) cover(some, others []string) bool {
	if slices.Contains(some, "") || containsAll(some, others) {
		return true
	}
	has, known := w.union(some)
	had, bothKnown := w.union(others)
	if !known || !bothKnown {
		return len(some) > 1 && !containsAll(others, some)
	}
	for i := range had {
		if had[i]&^has[i] != 0 {
			return false
		}
	}
	return true
}

func (w weeks) union(periods []string) (all core.Week, known bool) {
	for _, period := range periods {
		week := w.of(period)
		if week == nil {
			return all, false
		}
		for i := range all {
			all[i] |= week[i]
		}
	}
	return all, true
}

func containsAll(list, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(s string) bool { return !slices.Contains(list, s) })
}

// losesHours reports whether a rate import would leave a prefix without a rate for some hours of the week that have a
// rate now. Only prefixes with time-of-day rates are checked. The old and new rates are compared at the current time
// and on each date when a new rate ends.
func (m *merger) losesHours(was, now []rates.RateRow) bool {
	byPeriod := func(r rates.RateRow) bool { return r.Period != "" }
	if !slices.ContainsFunc(was, byPeriod) && !slices.ContainsFunc(now, byPeriod) {
		return false
	}
	var ends []core.Instant
	for i := range now {
		if now[i].Until > m.now {
			ends = append(ends, now[i].Until)
		}
	}
	slices.Sort(ends)
	ends = slices.Compact(ends)
	return slices.ContainsFunc(append(ends[max(0, len(ends)-maxEnds):], m.now), func(at core.Instant) bool {
		return !m.weeks.cover(periodsAt(now, at), periodsAt(was, at))
	})
}

// maxEnds limits the work of losesHours: for each prefix, only this many of the latest rate end dates are checked.
const maxEnds = 4

// periodsAt returns the periods of the rows that are in effect at the given time.
func periodsAt(rows []rates.RateRow, at core.Instant) (periods []string) {
	for i := range rows {
		if r := &rows[i]; r.From <= at && (r.Until == 0 || r.Until > at) {
			periods = append(periods, r.Period)
		}
	}
	return periods
}
