package billing

import (
	"fmt"
	"math/bits"
	"strings"
)

// Percent is a percentage, such as a tax rate or a commission, in millionths of a percent. Its methods expect
// non-negative amounts.
type Percent uint32

// Whole is 100 %, the largest Percent.
const Whole Percent = 100_000_000

// ParsePercent parses a percentage from 0 to 100, such as "19", "7.7" or "8.875%".
func ParsePercent(text string) (Percent, error) {
	n, err := parseDecimal(strings.TrimSuffix(text, "%"), amountDecimals)
	if err != nil || n < 0 || n > int64(Whole) {
		return 0, fmt.Errorf("invalid percentage %.32q: use 0 to 100 with at most %d decimals", text, amountDecimals)
	}
	return Percent(n), nil
}

// String returns the number without the percent sign.
func (p Percent) String() string { return formatDecimal(int64(p), amountDecimals) }

// MarshalText implements encoding.TextMarshaler.
func (p Percent) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Percent) UnmarshalText(text []byte) (err error) {
	*p, err = ParsePercent(string(text))
	return err
}

// Of returns p percent of the amount a, rounded half up to a millionth of a currency unit.
func (p Percent) Of(a Amount) Amount {
	if p == 0 || a <= 0 {
		return 0
	}
	exact := mul(uint64(a), uint64(min(p, Whole))).add(wide{lo: uint64(Whole / 2)})
	n, _ := bits.Div64(exact.hi, exact.lo, uint64(Whole))
	return Amount(n)
}

// Gross returns net plus p percent of net, capped at MaxAmount.
func (p Percent) Gross(net Amount) Amount { return net.Plus(p.Of(net)) }

// Net returns the largest amount n for which p.Gross(n) does not exceed gross.
func (p Percent) Net(gross Amount) Amount {
	if gross <= 0 {
		return 0
	}
	most := mul(uint64(gross), uint64(Whole)).add(wide{lo: uint64(Whole/2 - 1)})
	n, _ := bits.Div64(most.hi, most.lo, uint64(Whole+min(p, Whole)))
	return Amount(n)
}

// Plus returns a+b, or MaxAmount or -MaxAmount on overflow. It is meant for counters and limits; the ledger uses Add.
func (a Amount) Plus(b Amount) Amount {
	sum, ok := a.Add(b)
	switch {
	case ok:
		return sum
	case b < 0:
		return -MaxAmount
	}
	return MaxAmount
}
