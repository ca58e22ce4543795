package billing

import (
	"fmt"
	"math/bits"
	"time"
)

// Change is a new price that takes effect during a call, for example at the end of off-peak hours. Each second is
// charged at the price in effect at the start of that second.
type Change struct {
	After time.Duration // time from the answer until the new price applies
	Price Price
}

// MaxChanges is the maximum number of price changes in one call. The last price applies for the rest of the call.
const MaxChanges = 8

// validateChanges returns an error if there are too many price changes, if they are out of order, or if a price is
// negative.
func (r Rate) validateChanges() error {
	if len(r.Changes) > MaxChanges {
		return fmt.Errorf("%d changes of the price, at most %d", len(r.Changes), MaxChanges)
	}
	last := time.Duration(0)
	for _, c := range r.Changes {
		if c.After <= last || c.Price < 0 {
			return fmt.Errorf("change to %s after %s: out of order or negative", c.Price, c.After)
		}
		last = c.After
	}
	return nil
}

// Since returns the rate as seen from a point in the call that is later by passed. Price changes move earlier by that
// duration, and changes that are already due are applied to Price. A negative duration moves the changes later.
func (r Rate) Since(passed time.Duration) Rate {
	if len(r.Changes) == 0 || passed == 0 {
		return r
	}
	left := make([]Change, 0, len(r.Changes))
	for _, c := range r.Changes {
		if c.After -= passed; c.After > 0 {
			left = append(left, c)
		} else {
			r.Price = c.Price
		}
	}
	if r.Changes = left; len(left) == 0 {
		r.Changes = nil
	}
	return r
}

// Ceiling returns the rate with a constant price: the highest price that is in effect during the period within. The
// result gives an upper bound on the price of a call that has yet to be answered.
func (r Rate) Ceiling(within time.Duration) Rate {
	for _, c := range r.Changes {
		if c.After < within {
			r.Price = max(r.Price, c.Price)
		}
	}
	r.Changes = nil
	return r
}

// second returns the index of the first billed second that starts at or after the price change c.
func (r Rate) second(c Change) uint64 {
	after := (c.After + time.Second - 1) / time.Second
	return uint64(max(int64(after)-int64(r.Free), 0))
}

// talk returns the cost of the given number of billed seconds, in 60ths of a billionth of a currency unit.
func (r Rate) talk(seconds uint64) (sum wide) {
	price, from := r.Price, uint64(0)
	for _, c := range r.Changes {
		at := r.second(c)
		if at >= seconds {
			break
		}
		sum = sum.add(mul(uint64(max(price, 0)), at-from))
		price, from = c.Price, at
	}
	return sum.add(mul(uint64(max(price, 0)), seconds-from))
}

// enough is a number of seconds that exceeds Unlimited plus any billing increment.
const enough = 2 * int64(Unlimited/time.Second)

// paid returns the number of billed seconds that sum pays for, capped at the constant enough. The sum is in 60ths of a
// billionth of a currency unit.
func (r Rate) paid(sum wide) int64 {
	price, from := r.Price, uint64(0)
	for _, c := range r.Changes {
		at := r.second(c)
		cost := mul(uint64(max(price, 0)), at-from)
		if sum.less(cost) {
			break
		}
		sum = sum.sub(cost)
		price, from = c.Price, at
	}
	if sum.hi >= uint64(max(price, 0)) { // price 0, or more seconds than 64 bits hold
		return enough
	}
	n, _ := bits.Div64(sum.hi, sum.lo, uint64(price))
	return int64(min(n+from, uint64(enough)))
}
