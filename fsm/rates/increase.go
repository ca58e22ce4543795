package rates

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
)

// maxSamples limits the sample calls for one prefix, weighted by the number of rows that each of them reads.
const maxSamples = 20_000

// comparison searches for a call that costs more under planned rates than under the old rates. It prices sample calls
// with the same lookup as real calls: one call for each prefix, class, effective date and time-of-day period.
type comparison struct {
	s          *State // has no records, only the time and the system parameters
	clock      clock
	table      *RateTable
	sides      [2]RateChunks // the old and the planned rates
	from, to   core.Time     // only calls in this time range count
	only       *string       // the only prefix that changes; nil: any prefix may change
	surcharges bool          // the planned version has surcharges

	classes [2]classes
	callers map[string][]string // the results of members, by the names of the groups
}

func (k codeChange) compare(prefix string) int { return strings.Compare(k.prefix, prefix) }

// code returns the rows that have exactly the given prefix.
func (c *RateChunks) code(prefix string) PackedRates {
	if i, edited := slices.BinarySearchFunc(c.changes, prefix, codeChange.compare); edited {
		return c.changes[i].rows
	}
	return (&Index{chunks: c.chunks}).code(prefix)
}

// endBefore ends the comparison's time range when the next of the given versions takes effect.
func (c *comparison) endBefore(pending []PendingRates) {
	for _, p := range pending {
		if p.From > c.from {
			c.to = min(c.to, p.From)
		}
	}
}

// run checks the prefixes of both sides, and rejects the first increase. See [Reviewer.Run] for stop.
func (c *comparison) run(stop func() bool) core.Outcome {
	if o := c.checkGroups(); o.Code != core.OK {
		return o
	}
	if c.only != nil {
		return c.check(*c.only)
	}
	for from := ""; stop == nil || !stop(); {
		var found []string
		for i := range c.sides {
			for r := range c.sides[i].From(from) {
				found = append(found, r.Prefix)
				break
			}
		}
		if len(found) == 0 {
			return core.Outcome{}
		}
		next := slices.Min(found)
		if o := c.check(next); o.Code != core.OK {
			return o
		}
		from = next + "!" // sorts after next, and before all longer prefixes
	}
	return c.reject("the rates have too many classes, dates and periods to rule out an increase")
}

// checkGroups rejects a change to the members of an origin group, because it can move a caller to a higher price at any
// prefix. It also prepares the groups for lookups.
func (c *comparison) checkGroups() core.Outcome {
	for _, g := range c.sides[0].Groups {
		if planned := c.sides[1].Groups.Origins(g.Name); planned != "" && planned != g.Origins {
			return c.reject(fmt.Sprintf("the callers in origin group %q would change", g.Name))
		}
	}
	c.callers = map[string][]string{}
	for i := range c.sides {
		c.classes[i] = (&rateVersion{Groups: c.sides[i].Groups, Surcharges: true}).classes()
	}
	return core.Outcome{}
}

func (c *comparison) reject(why string) core.Outcome {
	return core.Reject(core.Conflict, fmt.Sprintf("%s within the notice period of rate table %q: make the change effective after %s, or shorten the notice period (notice_days)",
		why, c.table.ID, c.table.NoticeEnds(c.s.env.Now).Std().UTC().Format("2006-01-02 15:04 UTC")))
}

// within returns the rows that apply at some time in the comparison's time range, with their dates limited to that range.
func (c *comparison) within(rows PackedRates) []RateRow {
	from, to := core.InstantOf(c.from), core.InstantOf(c.to)
	all := slices.DeleteFunc(rows.all(), func(r RateRow) bool { return r.ended(from) || r.From >= to })
	for i := range all {
		all[i].From, all[i].Until = max(all[i].From, from), min(cmp.Or(all[i].Until, to), to)
	}
	return all
}

// check compares the calls to a prefix.
func (c *comparison) check(prefix string) core.Outcome {
	if slices.Equal(c.within(c.sides[0].code(prefix)), c.within(c.sides[1].code(prefix))) {
		return core.Outcome{}
	}
	// A call can fall back to a shorter prefix, so the rows of all shorter prefixes take part.
	var lookups [2]lookup
	var rows []RateRow
	for i := range lookups {
		index := &Index{classes: c.classes[i]}
		for n := range len(prefix) + 1 {
			if code := c.sides[i].code(prefix[:n]); code.Len() > 0 {
				index.chunks, rows = append(index.chunks, code), append(rows, c.within(code)...)
			}
		}
		lookups[i] = lookup{s: c.s, table: c.table, index: index, query: Query{number: prefix}, parsed: true}
	}
	callers, jurisdictions, moments := c.samples(rows, c.clock)
	members, known := c.members(rows)
	callers = append(callers, members...)
	work := len(callers) * len(jurisdictions) * len(moments) * (1 + len(rows)/16)
	if work > maxSamples || !known {
		return c.reject(fmt.Sprintf("prefix %s has too many classes, dates and periods to rule out an increase", prefix))
	}
	for _, m := range moments {
		for _, caller := range callers {
			for _, jurisdiction := range jurisdictions {
				for i := range lookups {
					lookups[i].moment, lookups[i].caller, lookups[i].jurisdiction = m, caller, jurisdiction
				}
				if c.rises(&lookups[0], &lookups[1]) {
					return c.reject(fmt.Sprintf("calls to prefix %s would cost more", prefix))
				}
			}
		}
	}
	return core.Outcome{}
}

// members returns sample callers from the origin groups of the given rows. Groups can overlap, so it returns one caller for
// each combination of groups that a caller can be in. It reports false if the groups are too large.
func (c *comparison) members(rows []RateRow) (callers []string, ok bool) {
	const lookupsPerWork = 16
	sides := map[string]int{} // a side that defines the group; checkGroups has ensured that both sides agree
	for _, r := range rows {
		if _, old := c.classes[0].groups[r.Class]; old {
			sides[r.Class] = 0
		} else if !BuiltIn(r.Class) {
			sides[r.Class] = 1
		}
	}
	names := slices.Sorted(maps.Keys(sides))
	key := strings.Join(names, "\n")
	if callers, ok = c.callers[key]; ok {
		return callers, true
	}
	var all []string
	for _, name := range names {
		all = append(all, strings.Fields(strings.TrimPrefix(c.sides[sides[name]].Groups.Origins(name), Except))...)
	}
	work := len(all) * len(names) / lookupsPerWork
	if work > maxSamples {
		return nil, false
	}
	seen, ranks := map[string]bool{}, make([]byte, len(names))
	for _, member := range all {
		for i, name := range names {
			ranks[i] = byte(c.classes[sides[name]].rank(name, member))
		}
		if !seen[string(ranks)] {
			seen[string(ranks)], callers = true, append(callers, member)
		}
	}
	c.callers[key] = callers
	return callers, true
}

// samples returns the jurisdictions and times of the sample calls that reach the given rows, and the sample callers that are
// in no origin group.
func (c *comparison) samples(rows []RateRow, k clock) (callers, jurisdictions []string, moments []moment) {
	const outsider = "0" // a valid caller that is in no origin group, because no country code starts with 0
	callers, jurisdictions = []string{outsider}, []string{Indeterminate}
	dates, periods := map[core.Instant]bool{}, map[string]core.Hours{}
	for _, r := range rows {
		switch r.Class {
		case InvalidCaller:
			callers = append(callers, "")
		case Interstate, Intrastate, Indeterminate:
			jurisdictions = []string{Interstate, Intrastate, Indeterminate}
		}
		dates[r.From], dates[r.Until] = true, true
		if r.Period != "" {
			periods[r.Period] = k.hours(r.Period)
		}
	}
	delete(dates, core.InstantOf(c.to))
	hours := slices.Collect(maps.Values(periods)) // edge does not depend on their order
	for date := range dates {                     // nor does the result of the comparison
		for at := date.Time(); at < date.Time().Add(7*24*time.Hour) && len(moments) <= maxSamples; at = k.edge(at, hours) {
			moments = append(moments, moment{k, date, at})
			if len(hours) == 0 {
				break
			}
		}
	}
	slices.Sort(callers)
	return slices.Compact(callers), jurisdictions, moments
}

// rises reports whether a call costs more under the planned rates. A call that gains or loses its rate does not count.
// Three changes always count. The first is a surcharge that rises or applies to more specific classes, because it also
// applies to longer prefixes. The second is the removal of a price for a specific class in a table with surcharges,
// because such a price exempts calls from the surcharges. The third is a higher price that a lower surcharge makes up
// for, because a longer prefix may keep its own surcharge.
func (c *comparison) rises(old, planned *lookup) bool {
	var rate, bare, surcharge [2]billing.Rate
	var ranks, shields [2]rank
	priced := true
	for i, l := range [...]*lookup{old, planned} {
		var price, extra match
		l.find(&price, &extra)
		ranks[i], shields[i] = extra.rank, max(price.rank, rankBase)
		if extra.row != nil {
			extra.addTo(&surcharge[i])
		}
		if priced = priced && price.row != nil && price.row.kind(price.rows.texts) != KindLocked; priced {
			l.terms(&rate[i], &price, &extra)
			l.terms(&bare[i], &price, &match{})
		}
	}
	exposed := shields[1] < shields[0] && c.surcharges
	return priced && (costsMore(rate[1], rate[0]) || exposed || ranks[0] != rankNone && costsMore(bare[1], bare[0])) ||
		costsMore(surcharge[1], surcharge[0]) || ranks[1] > ranks[0] && surcharge[1].Price > 0
}

// costsMore reports whether some call costs more at rate a than at rate b. If their increments or sections differ, it
// compares calls of up to two minutes second by second, and a few longer calls.
func costsMore(a, b billing.Rate) bool {
	if a.Price > b.Price || a.ConnectFee > b.ConnectFee {
		return true
	}
	if a.First == b.First && a.Next == b.Next && a.Minimum == b.Minimum && a.Free == b.Free && a.Sections == b.Sections {
		return false
	}
	for d := time.Second; d < 2*time.Hour; d += time.Second + d/(2*time.Minute)*time.Minute {
		if a.Cost(d) > b.Cost(d) {
			return true
		}
	}
	return false
}
