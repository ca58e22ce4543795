package rates

import (
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/number"
)

// Sale holds the numbers by which a call is sold.
type Sale struct {
	To               number.Destination
	Caller, Asserted string // as in [Query]
	TechPrefix       string // the prefix with which the rows of the rate table start, if any
	Planned          bool   // as in [number.Forms]: locks also see the number without a trunk prefix
}

func (c *Sale) query(n string) Query {
	q := Query{number: c.TechPrefix + n, dialled: c.To.Callee(), Caller: c.Caller, Asserted: c.Asserted, emergency: c.To.Emergency()}
	if c.To.ShortEmergency() {
		q.code = n
	}
	return q
}

// Sell returns the rate of a call that begins at the given time, and reports whether there is a rate. A row that names
// the steering prefix takes precedence over a row for the number alone. Sell fills caches as [State.Price] does.
func (s *State) Sell(table string, c Sale, at core.Time) (p Priced, ok bool) {
	q := c.query(c.To.Steered())
	ok = s.price(&p, table, &q, at)
	if n := c.To.Routed(); n != c.To.Steered() && (!c.To.Names(strings.TrimPrefix(p.Prefix, c.TechPrefix)) || !ok && q.ShortEmergency()) {
		if plain, found := s.PriceAt(table, c.query(n), at); found || !ok && plain.Locked {
			p, ok, q = plain, found, c.query(n)
		}
	}
	if ok {
		p.Ambiguous = !s.PlainPrice(table, q, &p)
		p.Surcharged = p.Rate.Class != "" && s.surcharged(table, &q, at)
	}
	return p, ok
}

// surcharged reports whether the origin of a call raises its price, either by a surcharge or by a row with a higher price
// than the base price. If the prefix has no base price, its lowest price counts as the base price.
func (s *State) surcharged(table string, q *Query, at core.Time) bool {
	var l lookup
	var price, surcharge, base match
	s.begin(&l, table, q, at)
	if l.find(&price, &surcharge); surcharge.over(&price) && (surcharge.row.price > 0 || surcharge.row.connectFee > 0) {
		return true
	}
	if price.rank <= rankBase || price.rank == rankJurisdiction {
		return false
	}
	cheaper := func(r *packedRate) bool { return r.price < price.row.price || r.connectFee < price.row.connectFee }
	l.baseOnly = true
	if l.find(&base, &surcharge); base.row != nil && base.row.kind(base.rows.texts) != KindLocked {
		return cheaper(base.row)
	}
	for i := range price.rows.rows {
		r := &price.rows.rows[i]
		if r.kind(price.rows.texts) == price.row.kind(price.rows.texts) && price.rows.Class(i) != price.row.class(price.rows.texts) && cheaper(r) {
			return true
		}
	}
	return false
}

// HasLocks reports whether any rate table may have a row of [KindLocked].
func (s *State) HasLocks() bool { return s.ix.locking > 0 }

// TableHasLocks reports whether a rate table or its current version may have a row of [KindLocked].
func (s *State) TableHasLocks(table string) bool {
	return s.HasLocks() && (s.locksOf(table) != nil || s.current(table).Locks)
}

// Locks reports whether a row of [KindLocked] bars a call now. It checks the callee and the routing number, each with
// and without its prefixes. A locked row without a prefix bars only the calls for which the table has no price. Locks
// fills caches as [State.Price] does.
func (s *State) Locks(table string, c Sale) bool {
	if !s.TableHasLocks(table) {
		return false
	}
	if p, _ := s.Sell(table, c, s.env.Now); p.Locked {
		return true
	}
	for part := range strings.SplitSeq(c.To.Callee(), "#") { // a carrier may dial only one part
		if part != c.To.Callee() && len(part) > number.LongestExtension && s.Locks(table, Sale{number.Plain(part), c.Caller, c.Asserted, c.TechPrefix, c.Planned}) {
			return true
		}
	}
	for _, to := range [...]number.Destination{c.To, c.To.Unported()} {
		international := number.International(to.Routed())
		short := international
		if c.Planned {
			short, _ = number.DropTrunk(international)
		}
		for _, n := range [...]string{international, short, to.Steered()} {
			if n == c.To.Steered() { // Sell has looked this number up
				continue
			}
			p, _ := s.Price(table, c.query(n))
			if prefix := strings.TrimPrefix(p.Prefix, c.TechPrefix); p.Locked && prefix != "" && (n != to.Steered() || to.Names(prefix)) {
				return true
			}
		}
	}
	return false
}
