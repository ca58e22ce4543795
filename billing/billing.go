// Package billing implements the arithmetic of money. It defines amounts and prices. It computes what a call costs and
// how much talk time an amount pays for (Rate), finds the row of a rate table that prices a number (Tariff), and
// decides how much money may be reserved, settled and transferred (Balance).
//
// All functions are pure: they use no clock, I/O, floating point or package state. Sums never wrap around: operations
// report overflow, and costs are capped at MaxAmount. The package owns no accounts and no rate tables. The state
// machine stores them and uses this package for its calculations.
//
// A call is priced in this order: round the talk time to whole seconds, subtract the free seconds, apply the minimum
// duration, round up to sections and billing increments, add the fees of the sections and the price of the remaining
// time, add the connect fee, and round the fee once at the end.
//
//	rate := billing.Rate{Price: price, First: 30, Next: 6}
//	d, ok := rate.Affords(balance.Available())
//	balance, err := balance.Reserve(rate.Cost(d))
//	...
//	balance, err = balance.Release(reserved)
//	balance, err = balance.Post(-rate.Cost(talked))
package billing

import (
	"errors"
	"fmt"
	"math"
	"strings"
)

// ErrOverflow means that a result is outside the range of an Amount.
var ErrOverflow = errors.New("amount out of range")

// Amount is a sum of money in millionths of a currency unit. The most negative int64 is not a valid Amount, so every
// Amount can be negated.
type Amount int64

// MaxAmount is the largest amount, about 9.2 trillion currency units.
const MaxAmount Amount = math.MaxInt64

// Unit is one unit of a currency.
const Unit Amount = 1_000_000

// Price is what a minute costs, in billionths of the currency's unit.
type Price int64

// The number of decimal places in amounts and prices.
const (
	amountDecimals = 6
	priceDecimals  = 9
	shownDecimals  = 2 // minimum number of decimals in printed values
)

// ParseAmount parses a decimal number such as "-12.5" or "0.0145": an optional minus sign, digits, and optionally a
// point followed by more digits. Any digits after the sixth decimal must be zero, so that parsing never loses
// precision. The error quotes the input.
func ParseAmount(s string) (Amount, error) {
	v, err := parseDecimal(s, amountDecimals)
	if err != nil {
		return 0, fmt.Errorf("amount %w", err)
	}
	return Amount(v), nil
}

// ParsePrice parses a price per minute. The syntax is the same as for ParseAmount, but up to nine decimals are allowed.
func ParsePrice(s string) (Price, error) {
	v, err := parseDecimal(s, priceDecimals)
	if err != nil {
		return 0, fmt.Errorf("price %w", err)
	}
	return Price(v), nil
}

// String formats the amount with at least two decimals and no further trailing zeros. ParseAmount parses the result to
// the same amount.
func (a Amount) String() string { return formatDecimal(int64(a), amountDecimals) }

// String formats the price with at least two decimals and no further trailing zeros. ParsePrice parses the result to
// the same price.
func (p Price) String() string { return formatDecimal(int64(p), priceDecimals) }

// MarshalText formats the amount like String, so an amount is a string in JSON.
func (a Amount) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// UnmarshalText parses an amount with ParseAmount.
func (a *Amount) UnmarshalText(text []byte) (err error) {
	*a, err = ParseAmount(string(text))
	return err
}

// MarshalText formats the price like String, so a price is a string in JSON.
func (p Price) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText parses a price with ParsePrice.
func (p *Price) UnmarshalText(text []byte) (err error) {
	*p, err = ParsePrice(string(text))
	return err
}

// Add returns a+b. It reports false on overflow.
func (a Amount) Add(b Amount) (Amount, bool) {
	sum := a + b
	wrapped := (a >= 0) == (b >= 0) && (sum >= 0) != (a >= 0)
	if wrapped || sum == math.MinInt64 {
		return 0, false
	}
	return sum, true
}

// Sub returns a-b. It reports false on overflow.
func (a Amount) Sub(b Amount) (Amount, bool) {
	if b == math.MinInt64 {
		return 0, false
	}
	return a.Add(-b)
}

// Mul returns a*n. It reports false on overflow.
func (a Amount) Mul(n int64) (Amount, bool) {
	if a == 0 || n == 0 {
		return 0, true
	}
	product := a * Amount(n)
	if product == math.MinInt64 || product/Amount(n) != a {
		return 0, false
	}
	return product, true
}

// maxDecimalText is the maximum length of the text of a decimal number. Every valid number is shorter. Error messages
// truncate longer input to this length.
const maxDecimalText = 64

// parseDecimal parses a decimal number and returns it multiplied by 10^decimals.
func parseDecimal(s string, decimals int) (int64, error) {
	if len(s) > maxDecimalText {
		return 0, fmt.Errorf("%q... is too long (%d characters)", s[:maxDecimalText], len(s))
	}
	digits, negative := strings.CutPrefix(s, "-")
	whole, fraction, point := strings.Cut(digits, ".")
	for _, c := range digits {
		if c != '.' && (c < '0' || c > '9') {
			return 0, fmt.Errorf("%q may contain only digits and one decimal point, not %q", s, c)
		}
	}
	switch {
	case whole == "":
		return 0, fmt.Errorf("%q must start with a digit, as in 0.05", s)
	case point && fraction == "":
		return 0, fmt.Errorf("%q has no digit after the decimal point", s)
	case strings.Contains(fraction, "."):
		return 0, fmt.Errorf("%q has two decimal points", s)
	case len(strings.TrimRight(fraction, "0")) > decimals:
		return 0, fmt.Errorf("%q has more than %d decimals", s, decimals)
	}
	var v int64
	for i := range len(whole) + decimals {
		d := int64(0)
		if i < len(whole) {
			d = int64(whole[i] - '0')
		} else if i -= len(whole); i < len(fraction) {
			d = int64(fraction[i] - '0')
		}
		if v > (math.MaxInt64-d)/10 {
			return 0, fmt.Errorf("%q: %w", s, ErrOverflow)
		}
		v = v*10 + d
	}
	if negative {
		v = -v
	}
	return v, nil
}

// formatDecimal formats v divided by 10^decimals as a decimal number.
func formatDecimal(v int64, decimals int) string {
	sign, u := "", uint64(v)
	if v < 0 {
		sign, u = "-", -u
	}
	digits := fmt.Sprintf("%0*d", decimals+1, u)
	whole, fraction := digits[:len(digits)-decimals], digits[len(digits)-decimals:]
	for len(fraction) > shownDecimals && fraction[len(fraction)-1] == '0' {
		fraction = fraction[:len(fraction)-1]
	}
	return sign + whole + "." + fraction
}
