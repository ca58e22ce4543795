package billing

import (
	"math"
	"math/bits"
)

// Par is the number 1 as a [Price]: the exchange rate of a currency to itself.
const Par Price = 1_000_000_000

// Scale multiplies v by the second argument, divides by the third, and rounds half away from zero. It reports false if
// the multiplier is negative, the divisor is not positive, or the result is out of range.
func Scale[T Amount | Price](v T, by, per Price) (T, bool) {
	if by < 0 || per <= 0 {
		return 0, false
	}
	high, low := bits.Mul64(uint64(max(v, -v)), uint64(by))
	low, carry := bits.Add64(low, uint64(per)/2, 0)
	if high += carry; high >= uint64(per) {
		return 0, false
	}
	n, _ := bits.Div64(high, low, uint64(per))
	if n > math.MaxInt64 {
		return 0, false
	}
	if v < 0 {
		return -T(n), true
	}
	return T(n), true
}
