package calls

import (
	"cmp"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
)

// Ratings is told about amendments that concern the rating runs. It is an interface because package rating imports this package.
type Ratings interface {
	// Amending is called before a report about a call replaces its CDR.
	Amending(tx *core.Tx, was *CDR)
}

// ConnectRatings must be called before any command is applied.
func (s *State) ConnectRatings(r Ratings) { s.ratings = r }

// Obstacle says why a past call cannot be priced again. The zero value means that it can.
type Obstacle uint8

// The obstacles.
const (
	NumbersRemoved Obstacle = 1 + iota
	StoredTooLittle
	NoPrice
	AccountChanged
	RatedTooOften
	RatedSince // a later run has changed the call, so an earlier run cannot be reversed
	Obstacles  // the number of values, including zero
)

// String returns the name of the obstacle, such as "no-price".
func (o Obstacle) String() string {
	return core.EnumName([]string{"none", "numbers-removed", "stored-too-little", "no-price", "account-changed", "rated-too-often", "rated-since"}, int(o))
}

// Rerater calculates new prices for past calls, from the rates that are in force now. It changes nothing, is safe beside other
// readers, and must not be kept after the query or command in which it was created.
type Rerater struct {
	domains
	calls *State
}

// Rerater returns a Rerater.
func (s *State) Rerater() *Rerater {
	p := &Rerater{*s.domains, s}
	p.rates = s.rates.InForceNow()
	p.ledger = s.ledger.Reader(s.env, p.rates)
	return p
}

// Correction selects the prices of a call that are looked up again.
type Correction struct {
	Table   string // the rate table whose prices were wrong
	Prices  string // the rate table that has the right prices; empty means Table
	Account string // only the price that this customer, reseller or carrier has; empty means all
}

func (k *Correction) covers(account, table string) bool {
	return table == k.Table && (k.Account == "" || k.Account == account)
}

// Correct returns the prices of a call after a correction. The call keeps its times, its package seconds and its tax rates.
func (p *Rerater) Correct(r *CDR, k *Correction) (cdrs.Prices, Obstacle) {
	now, table, why := r.Prices(), cmp.Or(k.Prices, k.Table), Obstacle(0)
	sale := rates.Sale{To: p.calls.DestinationOf(r), Caller: r.Caller}
	sell := func(sale rates.Sale, prefix, area string) cdrs.Source {
		price, obstacle := p.sell(r, table, sale, prefix)
		if obstacle == NoPrice && mispriced(sale.To, strings.TrimPrefix(prefix, sale.TechPrefix), area) {
			return price
		}
		why = cmp.Or(why, obstacle)
		return price
	}
	if r.Answered != 0 && k.covers(r.Account, r.RateTable) {
		own := sale
		if r.Lookup.Other != nil {
			own.TechPrefix = r.Lookup.Other.TechPrefix
		}
		now.Sold = sell(own, r.RatePrefix, r.Area)
	}
	now.Resellers = slices.Clone(now.Resellers)
	for i := range now.Resellers {
		h := &now.Resellers[i]
		free := r.RateTable == "" && r.DID == "" && h.Prefix == "" // no table has priced the call, as between a customer's own phones
		if r.Answered != 0 && !free && h.Pays() && k.covers(h.Account, p.resellerTable(r, h.Account, sale)) {
			price := sell(sale, h.Prefix, h.Area)
			h.Rate, h.Prefix, h.Area = price.Rate, price.Prefix, price.Area
		}
	}
	if r.CarrierTime() > 0 && k.covers(r.Carrier, p.carrierTable(r)) {
		price, obstacle := p.buy(r, table, sale)
		unknown := obstacle == NoPrice && !hasEmergencyCost(r) && mispriced(sale.To, r.CostPrefix, r.CostArea) &&
			!slices.ContainsFunc(carrierQueries(r, sale.To), func(q rates.Query) bool { return !q.ShortEmergency() })
		if unknown {
			obstacle = 0
		}
		if now.Bought, now.CostUnknown, why = price, unknown, cmp.Or(why, obstacle); r.CostUnknown && r.DID != "" {
			now.CostTaxRate = taxRate(p.ledger.FindAccount(r.Carrier), sale.To, false)
		}
	}
	total(r, &now)
	if why = cmp.Or(why, p.check(r, &now)); why == 0 && Differs(r, &now) && len(r.Reratings)+len(r.Standing())+2 > cdrs.MaxReratings {
		why = RatedTooOften // room must remain to reverse every run
	}
	return now, why
}

// DestinationOf is like [CDR.Destination], but also recognises an emergency call of feature level 1, whose CDR has no mark.
func (s *State) DestinationOf(r *CDR) number.Destination {
	if r.Lookup.Recorded || r.DID != "" {
		return r.Destination()
	}
	return s.lists.Recognise(r.Destination().Marked(r.Emergency || s.lists.Recognise(number.Plain(r.RawCallee)).Emergency()))
}

// mispriced reports whether a call went to a short emergency number, and the row with the given prefix and name was not meant for it.
// If the table has no other price for such a call, its right price is none.
func mispriced(to number.Destination, prefix, name string) bool {
	return to.ShortEmergency() && !rates.MeantFor(to.Routed(), prefix, name) && !rates.MeantFor(to.Steered(), prefix, name)
}

// hasEmergencyCost reports whether an emergency call has got its cost by the rules of feature level 2, so that its row was the right one.
func hasEmergencyCost(r *CDR) bool { return r.Emergency && !r.CostUnknown }

// Restore returns the prices that a call had before the given run. They are its present prices if that run has not changed the
// call, or if the change has been reversed.
func (p *Rerater) Restore(r *CDR, run uint64) (cdrs.Prices, Obstacle) {
	standing := r.Standing()
	i := slices.IndexFunc(standing, func(g cdrs.Rerating) bool { return g.Run == run })
	switch {
	case i < 0:
		return r.Prices(), 0
	case i < len(standing)-1:
		return r.Prices(), RatedSince
	}
	g := &standing[i]
	g.Was.CostTaxRate = r.CostTaxRate                             // the tax that is booked must be taken back at its own rate
	if g.Charged != r.Charged() || g.Carrier != r.CarrierTime() { // a late report has changed the call's times
		total(r, &g.Was)
	}
	return g.Was, p.check(r, &g.Was)
}

// total sets the amounts that the rates in now give for the call r. A buyer that was charged less than its price, as for an emergency
// call without money, never pays more afterwards.
func total(r *CDR, now *cdrs.Prices) {
	fee := func(booked, was, is billing.Amount) billing.Amount {
		if booked < was {
			return min(booked, is)
		}
		return is
	}
	now.Cost = now.Bought.Rate.Cost(r.CarrierTime())
	if now.Bought.Rate.Equal(r.CostRate) {
		now.Cost = r.Cost
	}
	if r.Answered == 0 {
		now.Fee, now.Billed, now.Resellers = r.Fee, r.Billed, r.Resellers
		return
	}
	talk, cover, rated := r.Charged(), billing.Cover{Prepaid: cdrs.Total(r.Prepaid), Rate: now.Sold.Rate}, now.Resellers
	now.Fee, now.Billed = fee(r.Fee, r.Cover().Cost(talk), cover.Cost(talk)), cover.Billed(talk)
	now.Resellers = billing.Resell(now.Fee, rated, func(i int) billing.Amount {
		return fee(r.Resellers[i].Fee, r.Resellers[i].Rate.Cost(talk), rated[i].Rate.Cost(talk))
	})
}

// check reports an obstacle unless each account whose amount changes can still be charged for the call.
func (p *Rerater) check(r *CDR, now *cdrs.Prices) Obstacle {
	was := r.Prices()
	bookable := now.Fee == was.Fee || p.unchanged(r, r.Account, r.Currency)
	for i, h := range now.Resellers {
		bookable = bookable && (h.Fee == was.Resellers[i].Fee && h.Earned == was.Resellers[i].Earned || p.unchanged(r, h.Account, r.Currency))
	}
	if !bookable || now.Cost != was.Cost && !p.unchanged(r, r.Carrier, r.CostCurrency) {
		return AccountChanged
	}
	return 0
}

// unchanged reports whether an account is still the one that has taken part in the call, with the same seller and currency.
func (p *Rerater) unchanged(r *CDR, account, currency string) bool {
	a := p.ledger.FindAccount(account)
	return a != nil && a.Currency == currency && a.CustomerSince() <= r.Settled() && (a.Type == ledger.Carrier) == (account == r.Carrier) &&
		!p.calls.cardIsSpent(account)
}

// Differs reports whether new prices change any amount of a call, or whether its cost is known.
func Differs(r *CDR, now *cdrs.Prices) bool {
	return now.Fee != r.Fee || now.Cost != r.Cost || now.CostUnknown != r.CostUnknown ||
		!slices.EqualFunc(now.Resellers, r.Resellers, func(a, b billing.Share) bool { return a.Fee == b.Fee && a.Earned == b.Earned })
}

// resellerTable returns the rate table by which a reseller pays for such a call today.
func (p *Rerater) resellerTable(r *CDR, account string, sale rates.Sale) string {
	if a := p.ledger.FindAccount(account); a != nil && r.DID == "" {
		price, _ := p.ledger.SellingPrice(a, a.RateTable, sale, r.Answered)
		return cmp.Or(price.Table, a.RateTable)
	} else if n := p.dids.Find(r.DID); n != nil && n.Account == r.Account {
		return n.ResellerPrices().RateTable
	}
	return ""
}

// carrierTable returns the rate table by which the carrier of a call charges for such a call today.
func (p *Rerater) carrierTable(r *CDR) string {
	if a := p.ledger.FindAccount(r.Carrier); a != nil && r.DID == "" {
		return a.RateTable
	} else if n := p.dids.Find(r.DID); a != nil && n != nil && n.Supplier == r.Carrier {
		return n.Cost.RateTable
	}
	return ""
}

// sell looks up the price that a customer or reseller pays. The last argument is the prefix that priced the call before.
func (p *Rerater) sell(r *CDR, table string, sale rates.Sale, prefix string) (cdrs.Source, Obstacle) {
	price, ok := p.rates.Sell(table, sale, r.Answered)
	if r.DID == "" {
		p.ledger.GrantFreeTime(&price)
	}
	source, why := p.source(r, &price, ok, r.Currency)
	// A CDR of level 1 does not say whether the lookup had a tech prefix, but then its prefix cannot be one of the number.
	if why != NumbersRemoved && r.Lookup == (cdrs.Lookup{}) && !strings.HasPrefix(sale.To.Steered(), prefix) && !strings.HasPrefix(sale.To.Routed(), prefix) {
		why = StoredTooLittle
	}
	return source, why
}

// buy looks up the price that the carrier charges. If the CDR lacks the numbers of that lookup, all numbers that it can have
// used must give the same price.
func (p *Rerater) buy(r *CDR, table string, sale rates.Sale) (found cdrs.Source, why Obstacle) {
	at := cmp.Or(r.Answered, r.Ended)
	if r.DID != "" {
		price, ok := p.rates.Sell(table, sale, at)
		return p.source(r, &price, ok, r.CostCurrency)
	}
	why = NoPrice
	queries := carrierQueries(r, sale.To)
	if r.Shortened() {
		return found, NumbersRemoved
	} else if len(queries) == 0 {
		return found, StoredTooLittle
	}
	for _, q := range queries {
		price, ok := p.rates.PriceAt(table, q, at)
		switch source, obstacle := p.source(r, &price, ok, r.CostCurrency); {
		case !ok:
		case why == 0 && !source.Rate.Equal(found.Rate):
			return found, StoredTooLittle
		case why != 0:
			found, why = source, obstacle
		}
	}
	return found, why
}

// carrierQueries returns the lookups that can have given the cost of an outgoing call. It returns none if a CDR of feature level 1
// does not tell whether its row has priced a long number rightly or a short emergency number wrongly.
func carrierQueries(r *CDR, to number.Destination) (all []rates.Query) {
	plain := rates.QueryFor(to, r.Caller)
	if n := r.Lookup.Other; n != nil && r.Lookup.Recorded {
		return []rates.Query{rates.QueryOf(n.Bought, n.Dialled, n.Caller, n.Asserted)}
	} else if r.Lookup.Recorded {
		return []rates.Query{plain}
	}
	numbers := []string{to.Steered(), to.Routed()}
	// A number that ends with a short emergency number is either a translation, which is priced, or has only got a prefix.
	extended := to.ShortEmergency() && strings.HasSuffix(r.SentCallee, to.Routed())
	if n := r.EmergencyBought(); n != "" {
		numbers = []string{n}
	} else if !extended || !r.CostUnknown {
		numbers = append(numbers, PricedForm(r.SentCallee, to.Emergency()))
	}
	var short, long bool
	for _, n := range numbers {
		q := plain.To(number.Plain(n))
		if !strings.HasPrefix(n, r.CostPrefix) || hasEmergencyCost(r) && q.ShortEmergency() && n != r.CostPrefix {
			continue
		}
		short, long = short || q.ShortEmergency(), long || !q.ShortEmergency()
		for _, q.Caller = range [...]string{r.Caller, number.International(r.SentCaller), ""} {
			all = append(all, q)
		}
	}
	if extended && short && long && !r.Emergency {
		return nil
	}
	return all
}

// source checks the result of a lookup for a call that is charged in the given currency.
func (p *Rerater) source(r *CDR, price *rates.Priced, found bool, currency string) (cdrs.Source, Obstacle) {
	switch {
	case r.Shortened():
		return cdrs.Source{}, NumbersRemoved
	case !found:
		return cdrs.Source{}, NoPrice
	case p.rates.FindRateTable(price.Table).Currency != currency:
		return cdrs.Source{}, AccountChanged
	}
	return cdrs.Source{Version: price.Version, Prefix: price.Prefix, Area: price.Area, Period: price.Period, Rate: price.Rate}, 0
}

// Rerate books the difference between the latest CDR of a call and prices that a [Rerater] has given. It returns the amending
// CDR. The argument by names the run.
func (s *State) Rerate(tx *core.Tx, was *CDR, now *cdrs.Prices, by cdrs.Rerating) *CDR {
	r := s.charger.amending(was, *was)
	by.CDR, by.Replaces, by.Settled, by.Was = r.Seq, was.Seq, was.Settled(), was.Prices()
	by.Charged, by.Carrier = was.Charged(), was.CarrierTime()
	r.Reratings = append(slices.Clip(was.Reratings), by)
	// The booking starts from the amounts that are booked, and charges nobody more than is reserved.
	r.SetPrices(now)
	r.Cost, r.Reserved, r.Resellers = was.Cost, now.Fee, slices.Clone(now.Resellers)
	for i := range r.Resellers {
		h, booked := &r.Resellers[i], &was.Resellers[i]
		h.Reserved, h.Fee, h.Earned = h.Fee, booked.Fee, booked.Earned
	}
	s.charger.book(tx, was, &r, r.Cover(), was.Charged(), by.Settled)

	// A report can still change the times of a recent call, and must then charge its granted time at the new prices.
	d, g := s.recordOf(was.Call), grant{}
	recent := d != nil && d.CDR != nil && d.CDR.Seq == was.Seq
	if recent {
		g = d.Grant
	}
	reserve := func(reserved, fee billing.Amount, before, after billing.Cover) billing.Amount {
		if reserved < before.Cost(g.Time) { // an emergency call never costs more than the buyer could reserve
			return max(reserved, fee)
		}
		return max(reserved, fee, after.Cost(g.Time))
	}
	prepaid := cdrs.Total(g.Prepaid)
	r.Reserved = reserve(was.Reserved, r.Fee, billing.Cover{Prepaid: prepaid, Rate: was.Rate}, billing.Cover{Prepaid: prepaid, Rate: r.Rate})
	for i := range r.Resellers {
		h, before := &r.Resellers[i], &was.Resellers[i]
		h.Reserved = reserve(before.Reserved, h.Fee, billing.Cover{Rate: before.Rate}, billing.Cover{Rate: h.Rate})
	}
	if s.write(tx, &r); recent {
		d.CDR = &r
		s.keep(was.Call, d)
	}
	return &r
}
