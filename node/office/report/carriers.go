package report

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/billing"
	"tandem/node/office/replay"
)

// carrierPrices adds two tables that compare the carriers' current rates, weighted by the calls of the period.
func (j *job) carrierPrices(ctx context.Context) error {
	if j.Sort != "" {
		return &QueryError{"sort", j.Sort, "is not available for this report, which shows the largest saving first"}
	}
	c, err := replay.Traffic{View: j.State.View, CDRs: j.CDRs, From: j.start(), To: logTime(j.to), Account: j.Account}.Compare(ctx, j.Destination)
	if err = j.tolerateGaps(err); err != nil {
		return err
	}
	j.fact("Currency", c.Currency)
	j.note("Each call is priced again at the current rates of every carrier, with their increments, fees and prices by origin.")
	if len(c.Unconverted) > 0 {
		j.note(fmt.Sprintf("Carriers that charge in %s are left out, because there is no exchange rate.", strings.Join(c.Unconverted, ", ")))
	}
	j.cheapestCarriers(&c)
	j.allCarriers(&c)
	return nil
}

func perMinute(cost billing.Amount, talk time.Duration) string {
	return fraction(60*int64(cost), talk.Microseconds(), 5) // amounts are in millionths
}

// cheapestCarriers adds the table of destinations. Only carriers that have a rate for all calls to a destination compete
// for it, because the other calls would still have to be sent somewhere.
func (j *job) cheapestCarriers(c *replay.Comparison) {
	t := newTable("destinations", "Cheapest carriers by destination", 3,
		"Destination", "Cheapest", "Second", "Calls", "Minutes", "Paid per minute", "Cheapest per minute", "Second per minute", "Saving")
	savings := map[string]billing.Amount{}
	var total billing.Amount
	for name, m := range c.Destinations {
		carriers := slices.DeleteFunc(slices.Sorted(maps.Keys(m.Offers)), func(id string) bool { return m.Offers[id].Calls < m.Calls })
		slices.SortStableFunc(carriers, func(a, b string) int { return cmp.Compare(m.Offers[a].Cost, m.Offers[b].Cost) })
		row := []string{name, "", "", strconv.Itoa(m.Calls), fraction(m.Talk.Milliseconds(), 60_000, 2), perMinute(m.Paid, m.Talk), "", "", ""}
		for i, id := range carriers[:min(len(carriers), 2)] {
			row[1+i], row[6+i] = id, perMinute(m.Offers[id].Cost, m.Talk)
		}
		if len(carriers) > 0 {
			savings[name] = m.Paid - m.Offers[carriers[0]].Cost
			row[8], total = savings[name].String(), total.Plus(savings[name])
		}
		t.Rows = append(t.Rows, row)
	}
	slices.SortFunc(t.Rows, func(a, b []string) int {
		return cmp.Or(cmp.Compare(savings[b[0]], savings[a[0]]), strings.Compare(a[0], b[0]))
	})
	if t.Rows = t.Rows[:min(len(t.Rows), cmp.Or(j.Limit, maxRows))]; len(t.Rows) > 0 {
		t.Totals = [][]string{{"Total", "", "", "", "", "", "", "", total.String()}}
	}
	j.out.Tables = append(j.out.Tables, t)
}

// allCarriers adds the table that shows what each carrier would charge for the calls for which it has a rate.
func (j *job) allCarriers(c *replay.Comparison) {
	t := newTable("carriers", "Each carrier, for the calls that it has a rate for", 1,
		"Carrier", "Calls", "Coverage %", "Price per minute", "Cost", "Paid", "Saving")
	offers, talk := map[string]replay.Volume{}, time.Duration(0)
	for _, m := range c.Destinations {
		talk += m.Talk
		for id, o := range m.Offers {
			sum := offers[id]
			offers[id] = replay.Volume{Calls: sum.Calls + o.Calls, Talk: sum.Talk + o.Talk, Paid: sum.Paid.Plus(o.Paid), Cost: sum.Cost.Plus(o.Cost)}
		}
	}
	carriers := slices.Sorted(maps.Keys(offers))
	slices.SortStableFunc(carriers, func(a, b string) int {
		return cmp.Compare(offers[b].Paid-offers[b].Cost, offers[a].Paid-offers[a].Cost)
	})
	for _, id := range carriers {
		o := offers[id]
		t.Rows = append(t.Rows, []string{
			id, strconv.Itoa(o.Calls), fraction(100*o.Talk.Milliseconds(), talk.Milliseconds(), 1), perMinute(o.Cost, o.Talk),
			o.Cost.String(), o.Paid.String(), (o.Paid - o.Cost).String(),
		})
	}
	j.out.Tables = append(j.out.Tables, t)
}
