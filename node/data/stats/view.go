package stats

import (
	"math"
	"slices"
	"time"

	"tandem/fsm/core"
)

// Dimension is an attribute by which sums are grouped or filtered.
type Dimension uint8

// The dimensions by which statistics can be grouped. The constants before Book apply to calls, and the rest apply to
// ledger transfers.
const (
	All      Dimension = iota
	Customer           // the account that placed the call
	MappingGateway
	Carrier  // the last carrier that the call was sent to
	Gateway  // counts every attempt, including those followed by route failover
	Reseller // counts a call once for each reseller above its customer
	Buyer    // the operator's direct customer; combined with Reseller, the reseller's direct customer
	// Destination names come from rate tables. Each customer, reseller or carrier sees the names from the rate table
	// that prices its own calls. No account can therefore make its own names appear in another account's reports.
	Destination        // name in the rate table by which the operator sells the call
	PayerDestination   // name in the customer's rate table; combined with Reseller, in the reseller's
	CarrierDestination // name in the carrier's rate table
	Cause              // SIP status and end reason, such as "486 busy"
	CallerCountry      // country calling code
	CalleeCountry
	// A view by CardBatch or Card counts only the calls that were paid for with a calling card. Its size therefore
	// depends on how many cards were used in a period, not on how many exist.
	CardBatch
	Card

	Book     // an account of the ledger, such as "customer:acme"
	Movement // CallCharges, CallTaxes, or the kind of the transfer
	Payment  // one payment or adjustment; see PaymentOf
	dimensions
)

// Durations in units of log time.
const (
	minute = core.Time(time.Minute / time.Microsecond)
	hour   = 60 * minute
	day    = 24 * hour
	// lastMonth is a retention period that always covers the whole previous calendar month, in any time zone.
	lastMonth = 64 * day
	forever   = core.Time(math.MaxInt64 / 2)
)

// grains are the lengths of the periods for which sums are stored.
var grains = [...]core.Time{minute, 5 * minute, hour, day}

func floor(t, grain core.Time) core.Time { return t - t%grain }

// retention specifies how long statistics are kept at each time resolution. Totals are kept at least until they have
// been merged into the next coarser resolution. They are never kept longer than the CDRs and ledger transfers.
type retention struct {
	age [len(grains)]core.Time
	// monthly is the shortest interval whose totals are kept longer than usual around month boundaries. For example, if
	// it is one hour, the hourly totals near the start and end of each month are kept longer. These totals make queries
	// for whole months fast in every time zone.
	monthly core.Time
}

// Retention policies for statistics. The names few to myriads say how many distinct customers, destinations or other
// keys a statistic is expected to have. A statistic with more keys needs more space, so its per-minute and other
// short-interval totals are deleted sooner.
var (
	few             = retention{[...]core.Time{8 * day, forever, forever, forever}, 5 * minute}
	hundreds        = retention{[...]core.Time{25 * hour, 9 * day, forever, forever}, 5 * minute}
	thousands       = retention{[...]core.Time{25 * hour, 9 * day, lastMonth, forever}, 5 * minute}
	tensOfThousands = retention{[...]core.Time{2 * hour, 2 * hour, 9 * day, forever}, hour}
	// charted is the retention policy for statistics that have very many distinct values and appear in the console's
	// charts. It keeps the 5-minute totals for 25 hours, because the charts show the last day.
	charted = retention{[...]core.Time{2 * hour, 25 * hour, 9 * day, forever}, hour}
	// rare is the retention policy for statistics that are seldom queried and are broken down by two dimensions at
	// once. Keeping all of these statistics for a year would double the size of the statistics file.
	rare = retention{[...]core.Time{2 * hour, 2 * hour, 2 * day, lastMonth}, hour}
)

func (r *retention) longest() core.Time { return r.age[len(grains)-1] }

// keeps reports whether the sums of the period with the given length and start are still retained at the given time.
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

// finest returns the shortest grain of which any sums of the hour around t are still retained at the given time. The
// result is at most an hour, so that a day is merged from few blocks. If no sums of t's day are retained, needed is false.
func (r *retention) finest(t, now core.Time) (grain int, needed bool) {
	for grains[grain] < hour && !r.keeps(grain, floor(t, hour)+hour-grains[grain], now) {
		grain++
	}
	return grain, now-floor(t, day)-day <= r.longest()
}

// view describes call or ledger totals that are grouped by up to two dimensions, such as customer and carrier.
// Filtering by the first dimension is faster than filtering by the second.
type view struct {
	first, second Dimension
	retention     // zero if the view is not stored
}

var callViews = withRarePairs([]view{
	{All, All, few}, {Cause, All, few},
	{Customer, All, hundreds}, {Carrier, All, hundreds}, {Gateway, All, hundreds}, {Reseller, All, hundreds},
	{MappingGateway, All, thousands}, {Buyer, All, thousands}, {Destination, All, thousands},
	{CallerCountry, All, thousands}, {CalleeCountry, All, thousands},
	{Customer, Cause, charted}, {MappingGateway, Cause, charted}, {Carrier, Cause, charted}, {Gateway, Cause, thousands},
	{Customer, PayerDestination, tensOfThousands}, {Carrier, CarrierDestination, tensOfThousands}, {Customer, Carrier, tensOfThousands},
	{Reseller, PayerDestination, tensOfThousands}, {Reseller, Buyer, tensOfThousands}, {Reseller, Carrier, tensOfThousands},
	{Customer, MappingGateway, tensOfThousands}, {Carrier, Gateway, tensOfThousands}, {Reseller, MappingGateway, tensOfThousands},
	{Destination, Customer, tensOfThousands}, {Destination, Carrier, tensOfThousands}, {Reseller, Cause, tensOfThousands},
	{CardBatch, All, hundreds}, {CardBatch, Card, tensOfThousands}, {CardBatch, Destination, tensOfThousands},
})

// seenBy adapts the grouping dimension d to a query's filter. Customers, resellers and carriers each have their own
// names for destinations. Grouping by Destination therefore becomes PayerDestination if the query filters by customer
// or reseller, and CarrierDestination if it filters by carrier. In all other cases, seenBy returns d.
func (d Dimension) seenBy(where Dimension) Dimension {
	switch {
	case d == Destination && (where == Customer || where == Reseller):
		return PayerDestination
	case d == Destination && where == Carrier:
		return CarrierDestination
	}
	return d
}

// reportPairs yields every combination of filter and grouping that a report can request, except combinations that
// involve calling cards. A report on a combination without precomputed totals is computed from the CDRs.
func reportPairs(yield func(where, by Dimension) bool) {
	for _, where := range [...]Dimension{Customer, Carrier, Reseller, MappingGateway, Gateway, Destination} {
		for _, by := range [...]Dimension{Customer, Carrier, MappingGateway, Gateway, Destination, Cause, CallerCountry, CalleeCountry} {
			if where == Reseller && by == Customer {
				by = Buyer
			}
			if !yield(where, by.seenBy(where)) {
				return
			}
		}
	}
}

// withRarePairs adds the missing statistics views, so that there is a view for every pair of dimensions that a report
// can filter and group by. The added views are seldom used and get the retention policy "rare".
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

// unit returns the dimension that determines what a statistics view counts. Reseller means that a call is counted once for
// each reseller. Gateway means that route attempts are counted, and Payment that payments are counted. All means that
// each CDR or transfer is counted once.
func (v *view) unit() Dimension {
	for _, d := range [...]Dimension{Reseller, Gateway, Payment} {
		if v.has(d) {
			return d
		}
	}
	return All
}

// fact holds the amounts that one CDR or transfer adds to the sums. A CDR can produce several facts, such as one for
// the call and one per route attempt. Each view counts only one kind of fact (see view.unit).
type fact struct {
	unit                   Dimension // what is counted: All (the whole row), Gateway, Reseller or Payment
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

// totals copies the counters of a cell into the given Totals and returns them.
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
	unit, onlyCards := v.unit(), v.has(CardBatch) || v.has(Card)
	t.width = counters
	if v.second != All {
		t.width = DelayBuckets
	}
	for i := range facts {
		f := &facts[i]
		if f.unit != unit || onlyCards && f.names[Card] == "" {
			continue
		}
		// The key starts with the parts that adjacent keys have in common, because a shared prefix is stored only once.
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
