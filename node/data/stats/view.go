package stats

import (
	"math"
	"slices"
	"time"

	"tandem/fsm"
)

// Dimension is what sums are broken down or selected by.
type Dimension uint8

// The dimensions of calls, and from Book on those of transfers.
const (
	All      Dimension = iota
	Customer           // the account that has called
	Ingress
	Carrier // the vendor that a call has ended with
	Gateway // counts each attempt, also those after which hunting went on
	Agent   // counts a call for each agent above its customer
	Buyer   // the account that the house, or with Agent that agent, has sold to
	Destination
	Cause         // SIP status and end reason, such as "486 busy"
	CallerCountry // calling code
	CalleeCountry

	Book     // an account of the ledger, such as "client:acme"
	Movement // CallCharges, CallTaxes, or the kind of the transfer
	Payment  // one payment or adjustment: see PaymentOf
	dimensions
)

// Lengths of log time.
const (
	minute = fsm.Time(time.Minute / time.Microsecond)
	hour   = 60 * minute
	day    = 24 * hour
	// lastMonth reaches back to the beginning of the month before this one, in any time zone.
	lastMonth = 64 * day
	forever   = fsm.Time(math.MaxInt64 / 2)
)

// grains are the lengths of the periods that have sums.
var grains = [...]fsm.Time{minute, 5 * minute, hour, day}

func floor(t, grain fsm.Time) fsm.Time { return t - t%grain }

// retention says for how long the sums of each grain are kept: at least until the next grain is made
// of them, at most as long as the rows.
type retention struct {
	age [len(grains)]fsm.Time
	// monthly is the finest grain that stays around the turn of a month, so that months are
	// fast in every time zone.
	monthly fsm.Time
}

// The more names a view has, the sooner its fine sums go.
var (
	few       = retention{[...]fsm.Time{8 * day, forever, forever, forever}, 5 * minute}
	hundreds  = retention{[...]fsm.Time{25 * hour, 9 * day, forever, forever}, 5 * minute}
	thousands = retention{[...]fsm.Time{25 * hour, 9 * day, lastMonth, forever}, 5 * minute}
	myriads   = retention{[...]fsm.Time{2 * hour, 2 * hour, 9 * day, forever}, hour}
	// charted is myriads for what the console asks about the last 24 hours.
	charted = retention{[...]fsm.Time{2 * hour, 25 * hour, 9 * day, forever}, hour}
	// rare is for pairs that are seldom asked for. A year of all of them would double the file.
	rare = retention{[...]fsm.Time{2 * hour, 2 * hour, 2 * day, lastMonth}, hour}
)

func (r *retention) longest() fsm.Time { return r.age[len(grains)-1] }

// keeps reports whether the sums of the period of a grain that begins at start are still there.
func (r *retention) keeps(grain int, start, now fsm.Time) bool {
	if now-start > r.longest() {
		return false
	}
	before, after := day, day // hours make up the last and the first day in UTC
	if grains[grain] < hour {
		before, after = 14*hour, 12*hour // the extremes of time zones
	}
	return now-start <= r.age[grain] || grains[grain] >= r.monthly && (start+before).Std().Month() != (start-after).Std().Month()
}

// view is a breakdown by up to two dimensions. Selecting by the first one is faster.
type view struct {
	first, second Dimension
	retention     // zero: it is not stored
}

var callViews = withRarePairs([]view{
	{All, All, few}, {Cause, All, few},
	{Customer, All, hundreds}, {Carrier, All, hundreds}, {Gateway, All, hundreds}, {Agent, All, hundreds},
	{Ingress, All, thousands}, {Buyer, All, thousands}, {Destination, All, thousands},
	{CallerCountry, All, thousands}, {CalleeCountry, All, thousands},
	{Customer, Cause, charted}, {Ingress, Cause, charted}, {Carrier, Cause, charted}, {Gateway, Cause, thousands},
	{Customer, Destination, myriads}, {Carrier, Destination, myriads}, {Customer, Carrier, myriads},
	{Agent, Destination, myriads}, {Agent, Buyer, myriads}, {Agent, Carrier, myriads},
	{Customer, Ingress, myriads}, {Carrier, Gateway, myriads}, {Agent, Ingress, myriads},
})

// reportPairs yields each selection of a report with each kind of rows.
func reportPairs(yield func(where, by Dimension) bool) {
	for _, where := range [...]Dimension{Customer, Carrier, Agent, Ingress, Gateway, Destination} {
		for _, by := range [...]Dimension{Customer, Carrier, Ingress, Gateway, Destination, Cause, CallerCountry, CalleeCountry} {
			if where == Agent && by == Customer {
				by = Buyer
			}
			if !yield(where, by) {
				return
			}
		}
	}
}

// withRarePairs adds the pairs that reports can ask for and no view has.
func withRarePairs(views []view) []view {
	for where, by := range reportPairs {
		if viewFor(views, where, by) < 0 {
			views = append(views, view{where, by, rare})
		}
	}
	return views
}

// viewFor returns the position of the first view with two dimensions, or -1.
func viewFor(views []view, a, b Dimension) int {
	return slices.IndexFunc(views, func(v view) bool { return v.has(a) && v.has(b) })
}

var ledgerViews = []view{{Book, Movement, hundreds}, {Book, Payment, few}}

func (v *view) has(d Dimension) bool { return d == All || d == v.first || d == v.second }

// unit returns which facts the view counts.
func (v *view) unit() Dimension {
	for _, d := range [...]Dimension{Agent, Gateway, Payment} {
		if v.has(d) {
			return d
		}
	}
	return All
}

// fact is what a row adds to the views of one unit.
type fact struct {
	unit                   Dimension // All: the row as a whole; else one of its attempts, agents or payments
	names                  [dimensions]string
	currency, costCurrency string
	Totals
}

// table is the sums of one view over one period. Its memory is used again, so that counting
// makes next to no garbage.
type table struct {
	index map[string]int // where the counters of a cell begin, by its key
	cells []int64
	width Counter // of a cell: pairs have no histograms
}

// totals copies the counters of a cell.
func (t *table) totals(to *Totals, cell int) *Totals {
	copy(to[:t.width], t.cells[cell:])
	return to
}

func (t *table) reset() {
	clear(t.index)
	t.cells = t.cells[:0]
}

func (t *table) count(v *view, facts []fact) {
	if t.index == nil {
		t.index = map[string]int{}
	}
	var buffer [160]byte
	unit := v.unit()
	if t.width = counters; v.second != All {
		t.width = DelayBuckets
	}
	for i := range facts {
		f := &facts[i]
		if f.unit != unit {
			continue
		}
		// What neighbours have in common comes first: it is stored once.
		key := appendName(appendName(appendName(buffer[:0], f.names[v.first]), f.currency), f.costCurrency)
		key = append(key, f.names[v.second]...)
		cell, known := t.index[string(key)]
		if !known {
			t.index[string(key)] = len(t.cells)
			t.cells = append(t.cells, f.Totals[:t.width]...)
			continue
		}
		sum := t.cells[cell:][:t.width]
		for c, n := range f.Totals[:t.width] {
			sum[c] += n
		}
	}
}

func appendName(key []byte, name string) []byte {
	name = name[:min(len(name), math.MaxUint8)]
	return append(append(key, byte(len(name))), name...)
}

func cutName(key []byte) (name, rest []byte) {
	end := 1 + int(key[0])
	return key[1:end], key[end:]
}
