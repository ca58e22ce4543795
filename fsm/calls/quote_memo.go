package calls

import (
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/route"
)

// quoteMemo caches the carriers' prices for destinations that were routed by least cost. Without the cache, a call with
// 200 possible carriers would need 200 slow rate table searches. The cache keeps all data for one destination together.
//
// Each replica caches different entries, so the cache may hold only results that a fresh lookup would also return. It
// never holds a price that depends on the caller. It is cleared on every settings or rates event, including a rate version taking effect, and as soon as any cached price
// or any exchange rate expires. The zero quoteMemo is empty.
type quoteMemo struct {
	roots         map[string]*destination // keyed by the customer's currency
	until         core.Time
	configChanges uint64 // the value of Env.ConfigChanges that the memo is valid for
	size          int    // approximate size in bytes
}

// destination is a node in a trie of digits. It represents all numbers that start with the digits on the path to it.
type destination struct {
	next   [10]*destination
	scores []memoScore // indexed by carrier; nil: no scores are known
	offers []memoOffer // cached offers of carriers that were chosen; at most maxMemoOffers
}

// memoScore is a carrier's cached cost for ranking. It holds [offer.score] plus one, so that 0 can mean "not cached".
type memoScore uint64

type memoOffer struct {
	carrier uint16
	offer
}

const (
	// MaxMemoSize is the size limit, in bytes, of the cache of carrier prices. It is enough for 15,000 destinations
	// with 200 carriers. The cache is cleared when it is full.
	MaxMemoSize   = 48 << 20
	maxMemoOffers = 2 * route.MaxCandidates

	destinationSize, scoreSize, offerSize = 128, 8, 224
)

// scoreCosts scores gateways by the cost of the call, using cached scores where possible.
func (w *routing) scoreCosts(tied []route.RankEntry) {
	const unknown = -1
	if w.recalled == nil {
		w.recall()
	}
	w.known = append(w.known[:0], w.recalled.scores...) // one sequential copy is faster than many random reads
	known, carrierOf, missing := w.known, w.index.CarrierOf, w.missing[:0]
	for i := range tied {
		r := &tied[i]
		r.Score = unknown
		if len(known) != 0 {
			r.Score = int64(known[carrierOf[r.Ref()]] - 1)
		}
		if r.Score == unknown {
			missing = append(missing, r.Ref())
		}
	}
	w.missing = missing
	if len(missing) == 0 {
		return
	}
	w.lookUpQuotes(missing)
	for i := range tied {
		if r := &tied[i]; r.Score == unknown {
			r.Score = w.quoteFor(r.Ref()).score()
		}
	}
	w.keepScores(missing)
}

// recall searches the least-cost routing cache for the longest prefix of the callee that has gateway scores. It first
// clears the cache if the cache has expired or is full.
func (w *routing) recall() {
	if w.d.destination().ShortEmergency() { // the cached prices are those of international numbers
		w.recalled, w.depth = new(destination), 0
		return
	}
	m, currency, number := &w.memo, w.d.account.Currency, decimalStart(w.d.routed())
	if w.s.env.Now >= m.until || m.size > MaxMemoSize || m.configChanges != w.s.env.ConfigChanges {
		*m = quoteMemo{roots: map[string]*destination{}, until: w.s.rates.NextExchange(), configChanges: w.s.env.ConfigChanges}
	}
	at := m.roots[currency]
	if at == nil {
		at = new(destination)
		m.roots[currency] = at
	}
	w.recalled, w.depth = at, 0
	for i := range len(number) {
		if at = at.next[number[i]-'0']; at == nil {
			return
		}
		if at.scores != nil {
			w.recalled, w.depth = at, i+1
		}
	}
}

// keepScores caches the least-cost routing scores of the given gateways. The cache is a trie keyed by prefixes of the
// called number. The scores go under the longest matching prefix that is already in the cache (w.recalled). If the
// rates depend on more digits than that prefix has, a longer prefix is added.
func (w *routing) keepScores(gateways []route.Ref) {
	m, number, depth := &w.memo, decimalStart(w.d.routed()), w.depth
	gateways = slices.DeleteFunc(gateways, func(g route.Ref) bool {
		q := w.quoteFor(g)
		return q.search.Until == 0 || q.search.Depth > len(number)
	})
	if len(gateways) == 0 {
		return
	}
	for _, g := range gateways {
		q := w.quoteFor(g)
		depth, m.until = max(depth, q.search.Depth), min(m.until, q.search.Until)
	}
	to := w.recalled
	for i := w.depth; i < depth; i++ {
		next := &to.next[number[i]-'0']
		if *next == nil {
			*next = new(destination)
			m.size += destinationSize
		}
		to = *next
	}
	if to.scores == nil {
		to.scores = make([]memoScore, len(w.quotes))
		m.size += scoreSize * len(to.scores)
		copy(to.scores, w.recalled.scores)
	}
	for _, g := range gateways {
		to.scores[w.index.CarrierOf[g]] = memoScore(w.quoteFor(g).score()) + 1
	}
	w.recalled, w.depth = to, depth
}

// Quote looks up what this call would cost on each of the given gateways, and stores the prices for route selection.
func (w *routing) Quote(gateways []route.Ref) {
	to := w.recalled
	if to == nil || to.scores == nil {
		w.lookUpQuotes(gateways)
		return
	}
	missing := w.missing[:0]
	for _, g := range gateways {
		if kept := to.offerOf(w.index.CarrierOf[g]); kept == nil {
			missing = append(missing, g)
		} else if q := w.quoteFor(g); q.serial != w.serial {
			w.locateCarrier(q, g)
			q.serial, q.offer = w.serial, *kept
		}
	}
	w.missing = missing
	w.lookUpQuotes(missing)
	w.keepOffers(missing)
}

// keepOffers caches the carrier prices of the given gateways for the called prefix. A cached price is valid for the
// same numbers, and for as long, as the gateway's cached routing score.
func (w *routing) keepOffers(gateways []route.Ref) {
	to := w.recalled
	before := cap(to.offers)
	for i, g := range gateways {
		if v := w.index.CarrierOf[g]; to.scores[v] != 0 && len(to.offers) < maxMemoOffers && to.offerOf(v) == nil {
			room := min(len(gateways)-i, len(w.quotes)-len(to.offers))
			to.offers = append(slices.Grow(to.offers, room), memoOffer{v, w.quoteFor(g).offer})
		}
	}
	w.memo.size += offerSize * (cap(to.offers) - before)
}

func (d *destination) offerOf(carrier uint16) *offer {
	for i := range d.offers {
		if o := &d.offers[i]; o.carrier == carrier {
			return &o.offer
		}
	}
	return nil
}

// decimalStart returns the part of a number before its first * or #.
func decimalStart(number string) string {
	for i := range len(number) {
		if number[i]-'0' > 9 {
			return number[:i]
		}
	}
	return number
}

// MemoSize returns the approximate size in bytes of the carriers' prices that this replica has cached for routing.
func (s *State) MemoSize() int { return s.admission.routing.memo.size }
