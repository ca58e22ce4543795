package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/fsm/number"
	"tandem/node/client"
	"tandem/node/data/stats"
)

// breakdown describes a table of call statistics. The table has one row per group, such as a customer, a destination or
// an hour.
type breakdown struct {
	key, title    string // if empty, the key and title of the report are used
	by            string // grouping of the rows; if empty, the query's grouping is used
	money         money
	columns       []column
	compared      []string // keys of the columns that get a "Week before" column next to them
	sort          string   // default sort column; if empty, rows are sorted by name
	limit         int
	leastAttempts int64
}

// add computes the breakdown and adds it to a report as a table.
func (b breakdown) add(j *job, ctx context.Context) error {
	_, err := b.addTotalled(ctx, j)
	return err
}

// addTotalled adds this breakdown to the report as a table, and returns the table's totals.
func (b breakdown) addTotalled(ctx context.Context, j *job) (sheet, error) {
	by, times := groupings[cmp.Or(b.by, j.By)], []time.Time{j.from}
	if by.step > 0 && j.from.Before(j.to) {
		if times = j.steps(by.step); len(times) > maxSteps {
			return nil, &QueryError{"by", j.By, fmt.Sprintf("gives more than %d rows: choose a shorter period", maxSteps)}
		}
		if b.limit == 0 {
			b.sort = ""
		}
	}
	times = append(times, j.to)
	for i, t := range times {
		times[i] = min(logTime(t), j.now+1).Std().In(t.Location()) // compare a partial day with the same part of the day a week earlier
	}
	rows, err := j.sum(ctx, by.dimension, b.money, times)
	if err != nil {
		return nil, err
	}
	totals, err := b.compare(ctx, j, by, rows, times)
	if err != nil {
		return nil, err
	}
	b.showUnpriced(j, rows)
	ordered, err := b.order(rows, cmp.Or(j.Sort, b.sort))
	if err != nil {
		return nil, err
	}
	t := b.blank(j, by)
	for _, row := range ordered[:min(len(ordered), cmp.Or(j.Limit, b.limit, maxRows))] {
		t.Rows = append(t.Rows, b.cells(by.label(row, times), row))
	}
	for _, row := range slices.SortedFunc(slices.Values(b.telling(totals)), byGroup) {
		t.Totals = append(t.Totals, b.cells("Total", row))
	}
	if by.dimension == stats.Destination {
		j.addAreaNames(&t)
	}
	j.out.Tables = append(j.out.Tables, t)
	return totals, nil
}

// addAreaNames appends a column of area names to a table of destinations, unless no destination has an area name.
// Destinations come from rate tables. A destination that is an area ID or a prefix is looked up to find its area name.
func (j *job) addAreaNames(t *client.ReportTable) {
	names := make([]string, len(t.Rows))
	j.State.View(func(s *fsm.State) {
		for i, row := range t.Rows {
			if a := s.Lists.FindArea(row[0]); a != nil {
				names[i] = a.Name
			} else if number.Valid(row[0]) == nil {
				names[i] = s.Lists.AreaName(number.Resolve(row[0], "", ""))
			}
		}
	})
	if cmp.Or(names...) == "" {
		return
	}
	t.Columns = append(t.Columns, client.ReportColumn{Key: "area", Title: "Area"})
	for i := range t.Rows {
		t.Rows[i] = append(t.Rows[i], names[i])
	}
	for i := range t.Totals {
		t.Totals[i] = append(t.Totals[i], "")
	}
}

// compare adds columns that show each row's values from one week earlier, and returns the totals. It skips the
// comparison if the period is eight days or longer, because the two periods would overlap. It also skips the comparison
// if the earlier period had no calls.
func (b *breakdown) compare(ctx context.Context, j *job, by grouping, rows sheet, times []time.Time) (sheet, error) {
	if len(b.compared) == 0 || times[len(times)-1].Sub(times[0]) >= 8*day {
		return rows.totals(), nil
	}
	before, err := j.sum(ctx, by.dimension, b.money, weekEarlier(times))
	if errors.Is(err, stats.ErrTooFine) {
		j.note("Data for the previous week is no longer kept at this level of detail.")
		err = nil
	}
	if len(before) == 0 {
		return rows.totals(), err
	}
	for g, row := range before {
		rows.at(g).before = row // traffic that has stopped also gets a row
	}
	totals := rows.totals()
	for g, row := range before.totals() {
		totals[g].before = row
	}
	var columns []column
	for _, c := range b.columns {
		columns = append(columns, c)
		if slices.Contains(b.compared, c.key) {
			columns = append(columns, c.weekBefore())
		}
	}
	b.columns = columns
	return totals, nil
}

func byGroup(a, b *sums) int {
	return cmp.Or(cmp.Compare(a.step, b.step), cmp.Compare(a.name, b.name), cmp.Compare(a.currency, b.currency))
}

// telling returns the report rows that are worth showing, in no order. These are the rows with at least leastAttempts
// call attempts and a nonzero value in some column.
func (b *breakdown) telling(rows sheet) []*sums {
	return slices.DeleteFunc(slices.Collect(maps.Values(rows)), func(row *sums) bool {
		return row.of[stats.Attempts] < b.leastAttempts || !slices.ContainsFunc(b.columns, func(c column) bool {
			n, _ := c.value(row)
			return n != 0
		})
	})
}

// order sorts the rows by the column named in sort, in descending order if the name starts with "-". Rows without a
// value in that column come last. Rows with the same value are sorted by group.
func (b *breakdown) order(rows sheet, sort string) ([]*sums, error) {
	ordered := b.telling(rows)
	if sort == "" {
		slices.SortFunc(ordered, byGroup)
		return ordered, nil
	}
	key, descending := strings.CutPrefix(sort, "-")
	var keys []string
	for _, c := range b.columns {
		keys = append(keys, c.key)
	}
	i := slices.Index(keys, key)
	if i < 0 {
		return nil, &QueryError{"sort", sort, "is not a column: use one of " + strings.Join(keys, ", ")}
	}
	type ranked struct {
		rank float64
		row  *sums
	}
	ranks := make([]ranked, len(ordered))
	for at, row := range ordered {
		n, d := b.columns[i].value(row)
		if descending {
			n = -n
		}
		if ranks[at] = (ranked{math.Inf(1), row}); d != 0 {
			ranks[at].rank = float64(n) / float64(d)
		}
	}
	slices.SortFunc(ranks, func(x, y ranked) int {
		if x.rank != y.rank {
			return cmp.Compare(x.rank, y.rank)
		}
		return byGroup(x.row, y.row)
	})
	for at := range ranks {
		ordered[at] = ranks[at].row
	}
	return ordered, nil
}

func (b *breakdown) blank(j *job, by grouping) client.ReportTable {
	t := newTable(cmp.Or(b.key, j.kind.Name), cmp.Or(b.title, j.kind.Title), 1, by.title)
	for _, c := range b.columns {
		t.Columns = append(t.Columns, client.ReportColumn{Key: c.key, Title: c.title, Numeric: true})
	}
	if b.money != noMoney {
		t.Columns = append(t.Columns, client.ReportColumn{Key: "currency", Title: "Currency"})
	}
	return t
}

func (b *breakdown) cells(label string, row *sums) []string {
	cells := []string{label}
	for _, c := range b.columns {
		cells = append(cells, c.text(row))
	}
	if b.money != noMoney {
		cells = append(cells, row.currency)
	}
	return cells
}

func (g grouping) label(row *sums, times []time.Time) string {
	switch g.step {
	case 0:
		return row.name
	case day:
		return times[row.step].Format(time.DateOnly)
	}
	return times[row.step].Format(dateAndMinute)
}

const dateAndMinute = "2006-01-02 15:04"

// distribution adds the histograms of post-dial delay and call duration to the report.
func (j *job) distribution(ctx context.Context) error {
	rows, err := j.sum(ctx, stats.All, noMoney, []time.Time{j.from, j.to})
	if err != nil {
		return err
	}
	all := &rows.at(group{}).of
	histogram := func(key, title string, first, whole stats.Counter) {
		t, bounds := newTable(key, title, 1, "Seconds", "Calls", "Share %"), stats.Bounds(first)
		for i, n := range all[first : first+stats.Buckets] {
			label := fmt.Sprintf("%d and more", bounds[i])
			if i+1 < len(bounds) {
				label = fmt.Sprintf("%d to %d", bounds[i], bounds[i+1])
			}
			t.Rows = append(t.Rows, []string{label, fmt.Sprint(n), fraction(100*n, all[whole], 1)})
		}
		j.out.Tables = append(j.out.Tables, t)
	}
	histogram("pdd", "Post-dial delay", stats.DelayBuckets, stats.Rung)
	histogram("duration", "Duration", stats.TalkBuckets, stats.Answered)
	return nil
}
