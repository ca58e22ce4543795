package fsm

import (
	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/route"
	"tandem/fsm/schema"
)

// ExchangeRate is what a currency is worth in BASE_CURRENCY. It serves to compare
// prices; the ledger never converts.
type ExchangeRate struct {
	ID    string // ISO 4217
	Value billing.Price
}

// maxCurrencies is above the number of currencies in the world.
const maxCurrencies = 500

var exchangeRateEntity = Entity{
	Kind: SubjectExchangeRate, Name: "exchange rate", Path: "/exchange-rates", Key: "id", Since: levelGroups,
	Help:  "What a currency is worth, for comparing prices",
	store: storeOf(maxCurrencies, validCurrency, func(s *State) *table[string, ExchangeRate] { return s.exchangeRates }),
}

// Subject implements [Record].
func (x *ExchangeRate) Subject() Subject { return Subject{SubjectExchangeRate, x.ID} }

func (x *ExchangeRate) key() *string { return &x.ID }

// Describe implements [Record].
func (x *ExchangeRate) Describe(d *schema.Description) {
	d.Group("money")
	schema.Add(d, 1, "value", &x.Value, minutePrice, "One unit of it in BASE_CURRENCY").Required()
}

func (x *ExchangeRate) fields(c *wire.Codec) {
	name(c, &x.ID)
	schema.Wire(c, x)
	c.Extra().End()
}

func (*ExchangeRate) admit(*State, *ExchangeRate) Result { return Result{} }

// convert returns a price in another currency, if both have a known value.
func (s *State) convert(p billing.Price, from, to string) (billing.Price, bool) {
	if from == to {
		return p, true
	}
	by, over := s.valueOf(from), s.valueOf(to)
	if by <= 0 || over <= 0 {
		return 0, false
	}
	return route.Scale(p, int64(by), int64(over)), true
}

func (s *State) valueOf(currency string) billing.Price {
	if currency == s.set.BaseCurrency {
		return billing.Par
	}
	x, _ := one(s.exchangeRates, currency)
	return x.Value
}

// InBase returns an amount of some time in BASE_CURRENCY or, without an exchange rate, as it is.
func (s *State) InBase(a billing.Amount, currency string, _ Time) (billing.Amount, string) {
	value := s.valueOf(currency)
	if converted, ok := billing.Scale(a, value, billing.Par); ok && value > 0 {
		return converted, s.set.BaseCurrency
	}
	return a, currency
}
