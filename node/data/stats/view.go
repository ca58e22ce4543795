package stats

import (
	"math"
	"slices"
	"time"

	"tandem/fsm/core"
)

// Dimension is an attribute by which sums are grouped or filtered.
type Dimension uint8

// Statistics are grouped by these dimensions. Book and the later ones apply to transfers, and the others to calls.
const (
	All      Dimension = iota
	Customer           // the account that placed the call
	Ingress
	Carrier // the last carrier that the call was sent to
	Gateway // counts every attempt, including those followed by route failover
	Agent   // counts a call once for each reseller above its customer
	Buyer   // direct customer of the operator or, with Agent, of that reseller
	Destination
	Cause         // SIP status and end reason, such as "486 busy"
	CallerCountry // country calling code
	CalleeCountry

	Book     // an account of the ledger, such as "client:acme"
	Movement // CallCharges, CallTaxes, or the kind of the transfer
	Payment  // one payment or adjustment; see PaymentOf
	dimensions
)

// Durations in units of log time.
const (
	minute = core.Time(time.Minute / time.Microsecond)
	hour   = 60 * minute
	day    = 24 * hour
	// lastMonth is long enough to reach the start of the previous month in any time zone.
	lastMonth = 64 * day
	forever   = core.Time(math.MaxInt64 / 2)
)

// grains are the lengths of the periods for which sums are stored.
var grains = [...]core.Time{minute, 5 * minute, hour, day}

func floor(t, grain core.Time) core.Time { return t - t%grain }

// retention specifies how long the sums of each grain (period length) are kept. They are kept at least until they have
// been merged into the next longer grain, and at most as long as the CDRs and transfers.
type retention struct {
	age [len(grains)]core.Time
	// monthly is the finest grain whose sums are kept longer around the turn of a month, so that queries for whole
	// months are fast in every time zone.
	monthly core.Time
}

// Retention policies, named after the number of distinct values, such as customers or destinations, that a view has.
// The more values a view has, the sooner its fine-grained sums are dropped.
var (
	few       = retention{[...]core.Time{8 * day, forever, forever, forever}, 5 * minute}
	hundreds  = retention{[...]core.Time{25 * hour, 9 * day, forever, forever}, 5 * minute}
	thousands = retention{[...]core.Time{25 * hour, 9 * day, lastMonth, forever}, 5 * minute}
	myriads   = retention{[...]core.Time{2 * hour, 2 * hour, 9 * day, forever}, hour}
	// charted is like myriads, but keeps the 5-minute sums that the console needs for the last 24 hours.
	charted = retention{[...]core.Time{2 * hour, 25 * hour, 9 * day, forever}, hour}
	// rare is for pairs of dimensions that are seldom queried. Keeping all of them for a year would double the size of
	// the file.
	rare = retention{[...]core.Time{2 * hour, 2 * hour, 2 * day, lastMonth}, hour}
)

func (r *retention) longest() core.Time { return r.age[len(grains)-1] }

// keeps reports whether the sums of a grain for the period that begins at start are still retained at the time now.
func (r *retention) keeps(grain int, start, now core.Time) bool {
	if now-start > r.longest() {
		return false
	}
	before, after := day, day // keep hourly sums for the last and first UTC day of a month
	if grains[grain] < hour {
		before, after = 14*hour, 12*hour // the largest time zone offsets east and west of UTC
	}
	return now-start <= r.age[grain] || grains[grain] >= r.monthly && (start+before).Std().Month() != (start-after).Std().Month()
}

// view is a breakdown of sums by up to two dimensions. Filtering by the first dimension is faster than by the second.
type view struct {
	first, second Dimension
	retention     // zero if the view is not stored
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

// reportPairs yields every combination of filter and grouping that a report can request.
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

// withRarePairs adds a view with rare retention for each pair of dimensions that reports can request and that views
// does not cover.
func withRarePairs(views []view) []view {
	for where, by := range reportPairs {
		if viewFor(views, where, by) < 0 {
			views = append(views, view{where, by, rare})
		}
	}
	return views
}

// viewFor returns the index of the first view that covers dimensions a and b, or -1 if there is none.
func viewFor(views []view, a, b Dimension) int {
	return slices.IndexFunc(views, func(v view) bool { return v.has(a) && v.has(b) })
}

var ledgerViews = []view{{Book, Movement, hundreds}, {Book, Payment, few}}

func (v *view) has(d Dimension) bool { return d == All || d == v.first || d == v.second }

// unit returns what the view counts: a call once per reseller (Agent), attempts at gateways (Gateway), payments
// (Payment), or whole CDRs and transfers (All).
func (v *view) unit() Dimension {
	for _, d := range [...]Dimension{Agent, Gateway, Payment} {
		if v.has(d) {
			return d
		}
	}
	return All
}

// fact holds the amounts that one CDR or transfer adds to the sums. A row can produce several facts, and a view counts
// only the facts whose unit equals its own.
type fact struct {
	unit                   Dimension // what is counted: All (the whole row), Gateway, Agent or Payment
	names                  [dimensions]string
	currency, costCurrency string
	Totals
}

// table holds the sums of one view for one period. Its memory is reused, so that counting produces almost no garbage.
type table struct {
	index map[string]int // maps a cell's key to the offset of its counters in cells
	cells []int64
	width Counter // counters per cell; views with two dimensions have no histograms
}

// totals copies the counters of a cell into to and returns to.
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
		// The parts that adjacent keys share come first, because a block stores a shared prefix only once.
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
