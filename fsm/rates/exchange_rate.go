package rates

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/route"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// ExchangeRate is the value of a currency in BASE_CURRENCY. It is used only to compare prices; the ledger never
// converts currencies.
type ExchangeRate struct {
	ID      string // ISO 4217
	Value   billing.Price
	Changes []ExchangeChange // oldest first
}

// ExchangeChange is a new exchange rate for a currency, with the time at which it takes effect.
type ExchangeChange struct {
	From  core.Time
	Value billing.Price
}

func (c *ExchangeChange) describe(d *schema.Description) {
	schema.Add(d, 1, "from", &c.From, core.PointInTime,
		"The time at which the new exchange rate takes effect").
		Label("Effective from").Example("2030-01-01").Required()
	schema.Add(d, 2, "value", &c.Value, core.MinutePrice,
		"The value of one unit of this currency in the base currency").
		Label("Exchange rate").Example("1.08").Required()
}

// MaxExchangeChanges limits the dated values of a currency. It allows one per day for the default CDR retention period.
const MaxExchangeChanges = 400

var exchangeChanges = schema.List(schema.Object("ExchangeChange", "=", 2, (*ExchangeChange).describe), MaxExchangeChanges).Normalised(sortChanges)

func sortChanges(changes []ExchangeChange) ([]ExchangeChange, error) {
	changes = slices.SortedFunc(slices.Values(changes), func(a, b ExchangeChange) int { return cmp.Compare(a.From, b.From) })
	for i := 1; i < len(changes); i++ {
		if changes[i].From == changes[i-1].From {
			return nil, fmt.Errorf("two exchange rates take effect at the same time (%s): remove one of them", core.FormatTime(changes[i].From))
		}
	}
	return changes, nil
}

// At returns the currency's value at time t.
func (x *ExchangeRate) At(t core.Time) billing.Price {
	for _, c := range slices.Backward(x.Changes) {
		if c.From <= t {
			return c.Value
		}
	}
	return x.Value
}

// Changed returns the exchange rate with a new value from time t on. If it already has [MaxExchangeChanges] changes, the
// oldest change becomes its initial value.
func (x *ExchangeRate) Changed(t core.Time, value billing.Price) ExchangeRate {
	next := *x
	if x.At(t) == value {
		return next
	}
	next.Changes = slices.DeleteFunc(slices.Clone(x.Changes), func(c ExchangeChange) bool { return c.From == t })
	if len(next.Changes) == MaxExchangeChanges {
		next.Value, next.Changes = next.Changes[0].Value, next.Changes[1:]
	}
	next.Changes, _ = sortChanges(append(next.Changes, ExchangeChange{t, value})) // no other change is at t
	return next
}

// maxCurrencies limits the number of exchange rates. It exceeds the number of currencies in the world.
const maxCurrencies = 500

// ExchangeRateEntity describes the exchange rate as an entity.
var ExchangeRateEntity = core.Entity{
	Kind: core.SubjectExchangeRate, Path: "/exchange-rates", Key: "id",
	Help: "An exchange rate converts a currency, so that routing can compare prices in different currencies",
	New:  func(id string) core.Record { return &ExchangeRate{ID: id} },
}

// Subject implements [core.Record].
func (x *ExchangeRate) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectExchangeRate, ID: x.ID}
}

// Describe implements [core.Record].
func (x *ExchangeRate) Describe(d *schema.Description) {
	d.Group("currency value")
	schema.Add(d, 1, "value", &x.Value, core.MinutePrice,
		"The initial exchange rate: the value of one unit of this currency in the base currency (BASE_CURRENCY). It applies until the first dated change takes effect").
		Label("Exchange rate").Example("1.08").Required()
	schema.Add(d, 2, "changes", &x.Changes, exchangeChanges,
		"New exchange rates, each with the time at which it takes effect").
		Label("Later exchange rates").Example("2030-01-01=1.10").Basic()
}

// Fields implements [core.Encodable].
func (x *ExchangeRate) Fields(c *wire.Codec) {
	core.WireName(c, &x.ID)
	schema.Wire(c, x)
	c.Extra().End()
}

// Convert converts a price to another currency at the current exchange rates. It reports false if either rate is
// unknown.
func (s *State) Convert(p billing.Price, from, to string) (billing.Price, bool) {
	if from == to {
		return p, true
	}
	by, over := s.BaseValue(from, s.env.Now), s.BaseValue(to, s.env.Now)
	if by <= 0 || over <= 0 {
		return 0, false
	}
	return route.Scale(p, int64(by), int64(over)), true
}

// BaseValue returns the value of one unit of a currency in BASE_CURRENCY at the given time, or 0 if it is unknown.
func (s *State) BaseValue(currency string, at core.Time) billing.Price {
	if currency == s.env.Params.BaseCurrency {
		return billing.Par
	}
	x, _ := table.Copy(s.exchangeRates, currency)
	return x.At(at)
}

// InBase converts an amount to BASE_CURRENCY at the exchange rate of the given time, and returns the result and its
// currency. If there is no exchange rate, it returns the amount and currency unchanged.
func (s *State) InBase(a billing.Amount, currency string, at core.Time) (billing.Amount, string) {
	value := s.BaseValue(currency, at)
	if converted, ok := billing.Scale(a, value, billing.Par); ok && value > 0 {
		return converted, s.env.Params.BaseCurrency
	}
	return a, currency
}

// NextExchange returns the next time at which any exchange rate changes.
func (s *State) NextExchange() core.Time {
	next := core.LatestTime
	s.exchangeRates.Each(func(_ string, x *ExchangeRate) {
		for i := len(x.Changes) - 1; i >= 0 && x.Changes[i].From > s.env.Now; i-- {
			next = min(next, x.Changes[i].From)
		}
	})
	return next
}
