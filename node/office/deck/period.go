package deck

import (
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/rates"
)

// weeks caches the minutes of the week that each rate period covers, keyed by the period's text. A lookup returns nil
// for a named period, such as "peak", whose hours only a calendar defines. It also returns nil for any new period once
// the cache has maxWeeks entries.
type weeks map[string]*core.Week

// maxWeeks limits the number of periods that one merge parses.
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

// cover reports whether the periods in the first list include every minute of the periods in the second list. The hours
// of named periods, such as peak and off-peak, are not known here. If a list has a named period, two or more periods in
// the first list are assumed to fill the week, unless they are only a subset of the second list.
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

// losesHours reports whether the merge leaves a prefix without a rate during hours of the week that had a rate before.
// It applies only to prefixes with time-of-day rates. It compares the old and new rows at the current time and at the
// end dates of the new rows.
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

// maxEnds is the number of end dates of a prefix that losesHours checks. It checks the latest dates.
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
