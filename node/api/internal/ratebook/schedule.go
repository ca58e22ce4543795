package ratebook

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/deck"
)

// Schedule holds the version of a rate table that is in force, and the versions that are scheduled after it.
type Schedule struct {
	Index uint64 // the log index at which it was read

	table    string
	at       core.Time
	versions []scheduled
}

// scheduled is a version with the time in which it is in force. A time of 0 is open.
type scheduled struct {
	rows        rates.RateChunks
	from, until core.Instant
}

// Schedule returns the present and the scheduled rates of a table.
func (s Book) Schedule(table string) (out Schedule, err error) {
	s.State.View(func(st *fsm.State) {
		t, found := st.Rates.RateTable(table)
		if !found {
			err = problem.NotFound("rate table %q", table).WithHint("tandem rate table list")
			return
		}
		out = Schedule{Index: st.Index(), table: table, at: max(s.Now(), st.At())}
		rows, _ := st.Rates.RateChunks(table, t.InForce(out.at))
		out.versions = []scheduled{{rows: rows}}
		for _, p := range t.Pending {
			if from := core.InstantOf(p.From); p.From > out.at {
				rows, _ = st.Rates.RateChunks(table, p.Version)
				out.versions[len(out.versions)-1].until = from
				out.versions = append(out.versions, scheduled{rows: rows, from: from})
			}
		}
	})
	return out, err
}

// From yields the rates in order, starting at the given prefix. Each rate has the dates between which it prices calls. A rate
// that a scheduled version leaves as it is appears once. Each row is valid only until the next row is yielded.
func (s *Schedule) From(prefix string) iter.Seq[*rates.RateRow] {
	if len(s.versions) == 1 {
		return s.versions[0].rows.AsOf(s.at).From(prefix)
	}
	return func(yield func(*rates.RateRow) bool) {
		heads, next := make([][]rates.RateRow, len(s.versions)), make([]func() ([]rates.RateRow, bool), len(s.versions))
		for i := range s.versions {
			var stop func()
			next[i], stop = iter.Pull(rates.ByPrefix(s.versions[i].rows.AsOf(s.at).From(prefix)))
			defer stop()
			heads[i], _ = next[i]()
		}
		var rows []rates.RateRow
		for first, more := lowestPrefix(heads); more; first, more = lowestPrefix(heads) {
			rows = rows[:0]
			for i := range heads {
				if len(heads[i]) > 0 && heads[i][0].Prefix == first {
					rows = s.versions[i].appendClipped(rows, heads[i])
					heads[i], _ = next[i]()
				}
			}
			rows = joined(rows)
			for i := range rows {
				if !yield(&rows[i]) {
					return
				}
			}
		}
	}
}

func lowestPrefix(heads [][]rates.RateRow) (lowest string, found bool) {
	for _, rows := range heads {
		if len(rows) > 0 && (!found || rows[0].Prefix < lowest) {
			lowest, found = rows[0].Prefix, true
		}
	}
	return lowest, found
}

// appendClipped appends the rows of the version, each limited to the time in which the version is in force.
func (v *scheduled) appendClipped(to, rows []rates.RateRow) []rates.RateRow {
	for _, r := range rows {
		if r.From = max(r.From, v.from); v.until != 0 && (r.Until == 0 || r.Until > v.until) {
			r.Until = v.until
		}
		if r.Until == 0 || r.From < r.Until {
			to = append(to, r)
		}
	}
	return to
}

// joined sorts the rows of a prefix, and joins each row with a row that continues it on the same terms.
func joined(rows []rates.RateRow) []rates.RateRow {
	slices.SortStableFunc(rows, func(a, b rates.RateRow) int { return a.Compare(&b) })
	out := rows[:0]
	for _, r := range rows {
		if n := len(out) - 1; n >= 0 && out[n].Until != 0 {
			continued := out[n]
			if continued.From, continued.Until = continued.Until, r.Until; continued == r {
				out[n].Until = r.Until
				continue
			}
		}
		out = append(out, r)
	}
	return out
}

// After returns the rate for the prefix, class and period of a row that is in force at the given time, or else the next one.
// It returns the zero Rate if there is none.
func (s *Schedule) After(like *rates.RateRow, at core.Time) (out client.Rate) {
	for r := range s.From(like.Prefix) {
		if r.Prefix != like.Prefix {
			break
		}
		if r.Alike(like) && (r.Until == 0 || r.Until.Time() > at) {
			return view.Rate(r)
		}
	}
	return out
}

// maxPreviewed is the number of changed prefixes that a preview lists.
const maxPreviewed = 50

// ChangesSince compares the present and the scheduled rates of a table with an earlier schedule of that table.
func (s Book) ChangesSince(before *Schedule) (client.RatePreview, error) {
	out := client.RatePreview{Differences: []client.RateDifference{}}
	after, err := s.Schedule(before.table)
	if err != nil {
		return out, err
	}
	before.at = after.at // a rate that has expired meanwhile is no change
	for d := range deck.Differences(before.From(""), after.From("")) {
		if out.Changed++; out.Changed > maxPreviewed {
			continue
		}
		out.Differences = append(out.Differences, difference(&d))
		if slices.ContainsFunc(d.New, func(r rates.RateRow) bool { return r.Until == 0 }) {
			continue
		}
		ends := after.at
		for i := range d.New {
			ends = max(ends, d.New[i].Until.Time())
		}
		s.State.View(func(st *fsm.State) {
			if r, _, found := st.Rates.LookupRate(before.table, rates.QueryFor(number.Plain(d.Prefix), ""), ends); found && r.Kind != rates.KindLocked {
				out.Fallbacks = append(out.Fallbacks, client.Fallback{Prefix: d.Prefix, To: r.Prefix, Area: r.Area, Price: r.Price})
			}
		})
	}
	return out, nil
}

// ChangeAndKeep is like [Book.Change], and then makes the same change in each version that is scheduled for a later time.
// A retry with the same key completes an interrupted request.
func (s Book) ChangeAndKeep(ctx context.Context, key string, b *rates.SetRate) (fsm.Result, *client.RateUndo, error) {
	var later []rates.PendingRates
	var onlyLock bool
	at := s.Now()
	s.State.View(func(st *fsm.State) {
		t, _ := st.Rates.RateTable(b.Table)
		at = max(at, st.At(), b.Row.From.Time())
		onlyLock = st.Rates.OnlyLock(b, at)
		later = slices.DeleteFunc(slices.Clone(t.Pending), func(p rates.PendingRates) bool { return p.From <= at })
	})
	if onlyLock && b.Close { // a retry could not tell that the first attempt has lifted a lock, and would remove prices
		return fsm.Result{}, nil, problem.BadField("query.keep", "true", "does not apply to a lock, which belongs to no version")
	}
	r, undo, err := s.Change(ctx, key, b)
	if err != nil || onlyLock || len(later) == 0 {
		return r, undo, err
	}
	kept := rates.SetRate{Table: b.Table, Row: b.Row, Close: b.Close}
	if !b.Close {
		s.takeTerms(&kept, b.Given, max(at, r.At))
	}
	for _, p := range later {
		next, nextKey := kept, ""
		if next.Row.From = core.InstantOf(p.From + core.Time(time.Second/time.Microsecond) - 1); key != "" {
			nextKey = fmt.Sprintf("%s/%d", key, p.Version)
		}
		done, err := s.commitUnlessSet(ctx, nextKey, &next)
		if refusal, ok := errors.AsType[*problem.Error](err); ok && b.Close && refusal.Code == client.CodeNotFound {
			continue
		} else if ok {
			refusal.Detail = fmt.Sprintf("the change applies only until %s, because the version of that date was not changed: %s",
				p.From.Std().UTC().Format(time.RFC3339), refusal.Detail)
		}
		if err != nil {
			return r, nil, err
		}
		r.Index = max(r.Index, done.Index)
	}
	return r, nil, nil
}

// takeTerms completes a change with the terms that its prefix has at the given time, so that it inherits none from another version.
func (s Book) takeTerms(b *rates.SetRate, given rates.RateFields, at core.Time) {
	b.Given = given
	s.State.View(func(st *fsm.State) {
		t, _ := st.Rates.RateTable(b.Table)
		rows, _ := st.Rates.RateChunks(b.Table, t.InForce(at))
		for row := range rows.From(b.Row.Prefix) {
			if row.Prefix != b.Row.Prefix {
				break
			}
			if row.Alike(&b.Row) && row.From.Time() <= at {
				b.Row.Inherit(row, given)
				b.Given = rates.GivenAll
			}
		}
	})
}
