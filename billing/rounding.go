package billing

import (
	"fmt"
	"time"
)

// Rounding says how talk time and fees are rounded. The zero value selects the defaults. Talk time is then rounded up
// to a whole second if its fraction is 50 ms or more, and rounded down otherwise. Fees are rounded half up to six
// decimals.
type Rounding struct {
	// ThresholdMillis is the fraction of a second, in milliseconds, at which talk time is rounded up to the next
	// second. The range is 1 to 999, and 0 selects the default of 50. With the default, 21.049 s is rounded to 21 s and
	// 21.050 s to 22 s.
	ThresholdMillis uint16
	// Drop is the number of decimals that rounding removes from a six-decimal fee. For example, 0 keeps all six
	// decimals, 2 keeps four, and 6 rounds to whole currency units.
	Drop uint8
	// Mode selects the direction in which fees are rounded.
	Mode RoundingMode
	// Unit makes every fee a multiple of this amount, such as 0.05. It is at most MaxFeeUnit. If it is not 0, it is used
	// instead of Drop.
	Unit Amount
}

// MaxFeeUnit is the largest amount to whose multiples fees can be rounded.
const MaxFeeUnit = 1000 * Unit

// RoundingMode is a method of rounding a fee. Fees are never negative.
type RoundingMode uint8

// The rounding modes. Validate rejects any other value; calculations treat an unknown mode as HalfUp.
const (
	HalfUp   RoundingMode = iota // to the nearest value; ties round up
	Up                           // always up
	Down                         // always down
	HalfEven                     // to the nearest value; ties round to the even value
)

// modeNames returns the names of the rounding modes, indexed by mode.
func modeNames() [4]string { return [...]string{"half-up", "up", "down", "half-even"} }

// String returns the name of the mode.
func (m RoundingMode) String() string {
	if m > HalfEven {
		return fmt.Sprintf("mode-%d", uint8(m))
	}
	return modeNames()[m]
}

// MarshalText returns the name of the mode.
func (m RoundingMode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText reads the name of a mode.
func (m *RoundingMode) UnmarshalText(text []byte) error {
	for i, name := range modeNames() {
		if string(text) == name {
			*m = RoundingMode(i)
			return nil
		}
	}
	return fmt.Errorf("unknown rounding mode %q: use one of %q", text, modeNames())
}

// defaultThresholdMillis is the default threshold for rounding talk time up to a second. VOS3000 has the same default.
const defaultThresholdMillis = 50

// NewRounding returns a Rounding with the given settings, or an error if a setting is out of range. The argument
// thresholdMillis (0 to 999) is the fraction of a second at which talk time is rounded up; with 0, a single millisecond
// counts as a full second. The argument decimals (0 to 6) is the number of decimals that fees keep.
func NewRounding(thresholdMillis, decimals int64, mode RoundingMode) (Rounding, error) {
	if thresholdMillis < 0 || thresholdMillis > 999 {
		return Rounding{}, fmt.Errorf("talk time precision %d ms must be between 0 and 999", thresholdMillis)
	}
	if decimals < 0 || decimals > amountDecimals {
		return Rounding{}, fmt.Errorf("fee precision %d must be between 0 and %d decimals", decimals, amountDecimals)
	}
	r := Rounding{ThresholdMillis: uint16(max(thresholdMillis, 1)), Drop: uint8(amountDecimals - decimals), Mode: mode}
	return r, r.validate()
}

// Decimals returns how many decimals a fee keeps.
func (r Rounding) Decimals() int { return amountDecimals - int(r.drop()) }

func (r Rounding) validate() error {
	switch {
	case r.ThresholdMillis > 999:
		return fmt.Errorf("talk time precision %d ms must be between 0 and 999", r.ThresholdMillis)
	case r.Drop > amountDecimals:
		return fmt.Errorf("invalid fee precision: cannot drop %d of %d decimals", r.Drop, amountDecimals)
	case r.Unit < 0 || r.Unit > MaxFeeUnit:
		return fmt.Errorf("fee unit %s must be between 0 and %s", r.Unit, MaxFeeUnit)
	case r.Mode > HalfEven:
		return fmt.Errorf("unknown rounding mode %s", r.Mode)
	}
	return nil
}

// unit returns the step to which fees are rounded, in 60ths of a billionth of a currency unit.
func (r Rounding) unit() uint64 { return 60 * 1000 * r.step() }

// kept returns the rounding threshold for a fee that consists of n whole rounding steps plus a remainder. The fee is
// rounded down if the remainder is at most this threshold, and up otherwise. The threshold is less than one step.
func (r Rounding) kept(n uint64) uint64 {
	unit := r.unit() // even, so half of it is exact
	switch r.Mode {
	case Up:
		return 0
	case Down:
		return unit - 1
	case HalfEven:
		return unit/2 - n%2
	default:
		return unit/2 - 1
	}
}

// step returns the step to which fees are rounded, in millionths of a currency unit.
func (r Rounding) step() uint64 {
	if r.Unit > 0 {
		return uint64(min(r.Unit, MaxFeeUnit))
	}
	step := uint64(1)
	for range r.drop() {
		step *= 10
	}
	return step
}

func (r Rounding) drop() uint8 { return min(r.Drop, amountDecimals) }

// seconds rounds a talk time to whole seconds.
func (r Rounding) seconds(d time.Duration) int64 {
	threshold := time.Duration(r.ThresholdMillis) * time.Millisecond
	if threshold == 0 {
		threshold = defaultThresholdMillis * time.Millisecond
	}
	d = min(max(d, 0), Unlimited)
	s := int64(d / time.Second)
	if d%time.Second >= threshold {
		s++
	}
	return s
}
