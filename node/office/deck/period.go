package deck

import (
	"slices"

	"tandem/fsm"
)

// weeks are the minutes of periods by their texts. One that only a calendar knows has nil, as have
// those beyond maxWeeks.
type weeks map[string]*fsm.Week

// maxWeeks bounds the periods that one merge works out.
const maxWeeks = 1000

func (w weeks) of(period string) *fsm.Week {
	week, known := w[period]
	if known || len(w) == maxWeeks {
		return week
	}
	text := period
	if period == "" {
		text = "mon-sun"
	}
	if hours, err := fsm.ParseHours(text); err == nil {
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

// cover reports whether some periods have all minutes of others. Of names, such as peak and
// off-peak, two or more are taken to fill the week, unless they are merely fewer than before.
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

func (w weeks) union(periods []string) (all fsm.Week, known bool) {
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

// losesHours reports whether a code with prices by period has none for some hours, now or when
// one of its rows ends, for which it had one.
func (m *merger) losesHours(was, now []fsm.RateRow) bool {
	byPeriod := func(r fsm.RateRow) bool { return r.Period != "" }
	if !slices.ContainsFunc(was, byPeriod) && !slices.ContainsFunc(now, byPeriod) {
		return false
	}
	var ends []fsm.Instant
	for i := range now {
		if now[i].Until > m.now {
			ends = append(ends, now[i].Until)
		}
	}
	slices.Sort(ends)
	ends = slices.Compact(ends)
	return slices.ContainsFunc(append(ends[max(0, len(ends)-maxEnds):], m.now), func(at fsm.Instant) bool {
		return !m.weeks.cover(periodsAt(now, at), periodsAt(was, at))
	})
}

// maxEnds is how many end dates of a code, its last ones, are searched for lost hours.
const maxEnds = 4

// periodsAt returns those of the rows that are in force at a time.
func periodsAt(rows []fsm.RateRow, at fsm.Instant) (periods []string) {
	for i := range rows {
		if r := &rows[i]; r.From <= at && (r.Until == 0 || r.Until > at) {
			periods = append(periods, r.Period)
		}
	}
	return periods
}
