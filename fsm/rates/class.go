package rates

import (
	"cmp"
	"strings"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/number"
)

// The built-in classes of calls. Any other class is the name of an origin group. A row without a class holds the base
// price of its prefix.
const (
	Interstate    = "interstate"    // the caller and the callee are in different US states
	Intrastate    = "intrastate"    // the caller and the callee are in the same US state
	Indeterminate = "indeterminate" // the state of the caller or of the callee is unknown
	InvalidCaller = "invalid"       // the caller's number is missing or is not an international number
	OtherCallers  = "other"         // every caller for which the prefix has no more specific row
)

// BuiltIn reports whether a class needs no origin group. This includes the empty class of base prices.
func BuiltIn(class string) bool {
	switch class {
	case "", Interstate, Intrastate, Indeterminate, InvalidCaller, OtherCallers:
		return true
	}
	return false
}

// Query holds the numbers by which a call is priced. [QueryFor] builds it from a resolved destination.
type Query struct {
	// number is matched against the prefixes of the table. It is the callee or the routing number (LRN) of a ported
	// callee, and may start with a tech prefix.
	number string
	// dialled is the callee before the number portability lookup. Empty means number.
	dialled string
	// Caller is the caller's international number. Empty means that the caller is anonymous.
	Caller string
	// Asserted is the number that a carrier receives in P-Asserted-Identity. Empty means that it receives none.
	Asserted string

	emergency bool   // the call is an emergency call
	code      string // number without its tech prefix, if it is a short emergency number
}

// QueryFor returns the query for a call to a destination, including any steering prefix. If a routing gateway removes that
// prefix, use [Query.To].
func QueryFor(to number.Destination, caller string) Query {
	q := Query{number: to.Steered(), dialled: to.Callee(), Caller: caller, emergency: to.Emergency()}
	if to.ShortEmergency() {
		q.code = q.number
	}
	return q
}

// QueryOf returns the query that has the given results of [Query.Numbers], and the given callers.
func QueryOf(number, dialled, caller, asserted string) Query {
	return Query{number: number, dialled: dialled, Caller: caller, Asserted: asserted}
}

// Numbers returns the number that is priced, and the callee before the portability lookup.
func (q Query) Numbers() (number, dialled string) { return q.number, q.dialled }

// To returns the query for a carrier that charges for another destination. For the zero Destination, it returns q.
func (q Query) To(to number.Destination) Query {
	if !strings.HasSuffix(q.number, to.Steered()) { // the number was replaced, and did not merely lose a prefix
		q.dialled = ""
	}
	if n := to.Steered(); n != "" && n != q.number {
		q.number, q.code = n, QueryFor(to.Marked(q.emergency), "").code
	}
	return q
}

// rank says how specifically a class describes a call. Among the rows of a prefix, the class with the highest rank
// applies.
type rank int

const (
	rankNone         rank = iota // the class does not apply to the call
	rankEither                   // an interstate or intrastate row, for a call of indeterminate jurisdiction
	rankBase                     // a row without a class
	rankOther                    // OtherCallers
	rankExcept                   // an origin group that holds all callers except the listed prefixes
	rankJurisdiction             // the call's own jurisdiction
	rankInvalid                  // InvalidCaller
	rankGroup                    // an origin group; the length of the matching caller prefix is added

	rankLocked = rankGroup + billing.MaxPrefix + 1 // a lock that was set by hand
)

// lookup is the search for the price of one call in one version of a rate table. It is the only place that decides
// which class applies to a call.
type lookup struct {
	s     *State
	table *RateTable
	index *Index
	edits *changed // the prefixes that were edited after the import; nil: none
	locks *changed // the prefixes that were locked by hand; nil: none
	query Query
	// baseOnly makes the search ignore all rows that have a class.
	baseOnly bool
	moment

	// These fields are computed when a row first needs them.
	parsed       bool
	caller       string // empty if the caller is invalid
	jurisdiction string
}

// match is the row that applies to a call, among the rows of one prefix. The zero match has no row.
type match struct {
	rows PackedRates // all rows of the prefix
	row  *packedRate
	rank rank
}

// find stores the row that prices or bars the call, and the surcharge that is added to it.
func (l *lookup) find(price, surcharge *match) {
	if l.findPrice(price, surcharge); l.locks != nil {
		l.bar(price)
	}
}

// findPrice is like find, but ignores the locks that were set by hand. It searches for the price and the surcharge
// separately, from the longest prefix to the shortest.
func (l *lookup) findPrice(price, surcharge *match) {
	if l.query.code != "" {
		l.findEmergency(price, surcharge)
		return
	}
	n := l.query.number
	for length := min(len(n), billing.MaxPrefix); length >= 0; length-- {
		var rows PackedRates
		length = l.s.longest(&rows, l.index, l.edits, n[:length])
		if price.row == nil && len(rows.rows) == 1 && rows.rows[0].holds(l.dates) { // most prefixes have a single plain row
			price.rows, price.row, price.rank = rows, &rows.rows[0], rankBase
		} else if price.row == nil {
			l.choose(price, &rows, false, nil)
		}
		if surcharge.row == nil && l.index.classes.surcharges {
			l.choose(surcharge, &rows, true, nil)
		}
		if price.row != nil && (surcharge.row != nil || !l.index.classes.surcharges) {
			break
		}
	}
}

// choose stores in best the price or the surcharge that applies to the call, among the rows of one prefix. If several
// classes have the highest rank, the highest price applies. The argument hours may hold the parsed period of each row.
func (l *lookup) choose(best *match, rows *PackedRates, surcharge bool, hours []core.Hours) {
	for from, to := 0, 0; from < len(rows.rows); from = to {
		class := rows.Class(from)
		for to = from + 1; to < len(rows.rows) && rows.Class(to) == class; {
			to++
		}
		row := l.pick(rows, from, to, hours)
		if row == nil || (row.kind(rows.texts) == KindSurcharge) != surcharge || l.baseOnly && class != "" {
			continue
		}
		if r := l.rank(class); r > best.rank || r == best.rank && r != rankNone && row.price > best.row.price {
			best.rows, best.row, best.rank = *rows, row, r
		}
	}
}

// rank returns how specifically a class describes the call, or rankNone if the call is not in that class.
func (l *lookup) rank(class string) rank {
	switch class {
	case "":
		return rankBase
	case OtherCallers:
		return rankOther
	case InvalidCaller:
		if l.callerNumber() == "" {
			return rankInvalid
		}
	case Interstate, Intrastate, Indeterminate:
		switch l.jurisdictionOfCall() {
		case class:
			return rankJurisdiction
		case Indeterminate:
			return rankEither
		}
	default:
		return l.index.classes.rank(class, l.callerNumber())
	}
	return rankNone
}

// callerNumber returns the international number that decides the call's origin, or "" if it is missing or invalid.
func (l *lookup) callerNumber() string {
	if !l.parsed {
		n := l.query.Caller
		if l.table.PricedCaller == AssertedCaller {
			n = cmp.Or(l.query.Asserted, n)
		}
		l.parsed, l.caller = true, number.Origin(n)
	}
	return l.caller
}

// jurisdictionOfCall returns Interstate, Intrastate or Indeterminate.
func (l *lookup) jurisdictionOfCall() string {
	if l.jurisdiction != "" {
		return l.jurisdiction
	}
	const nanpDigits = 11
	callee := l.query.number
	if l.table.Jurisdiction == ByDialledNumber {
		callee = cmp.Or(l.query.dialled, callee)
	}
	callee = callee[max(len(callee)-nanpDigits, 0):] // without a tech prefix or a steering prefix
	switch from, to := l.s.lists.StateOf(l.callerNumber()), l.s.lists.StateOf(callee); {
	case from == "" || to == "":
		l.jurisdiction = Indeterminate
	case from == to:
		l.jurisdiction = Intrastate
	default:
		l.jurisdiction = Interstate
	}
	return l.jurisdiction
}

// over reports whether a surcharge is added to a price. The surcharge is added only if its class is more specific than
// the class of the price.
func (surcharge *match) over(price *match) bool { return surcharge.rank > max(price.rank, rankBase) }

// addTo adds a surcharge to a rate. If the surcharge has its own billing increments, they replace the rate's.
func (surcharge *match) addTo(r *billing.Rate) {
	row := surcharge.row
	r.Price, r.ConnectFee, r.Sections = r.Price+row.price, r.ConnectFee+row.connectFee, r.Sections.Plus(row.price)
	r.Class = row.class(surcharge.rows.texts)
	if row.first != 0 || row.next != 0 {
		r.First, r.Next = billing.Seconds(row.first), billing.Seconds(row.next)
	}
}
