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
		return fmt.Errorf("the price changes %d times during a call, but the limit is %d", len(r.Changes), MaxChanges)
	}
	last := time.Duration(0)
	for _, c := range r.Changes {
		if c.After <= last || c.Price < 0 {
			return fmt.Errorf("the price change to %s after %s is negative or out of order", c.Price, c.After)
		}
		last = c.After
	}
	return nil
}

// Since returns the rate for the remainder of a call that has already lasted for the given duration. In the result,
// Price is the price in effect at that point, and later price changes are timed from that point. A negative duration
// postpones the price changes.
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
	r.Changes = left
	if len(left) == 0 {
		r.Changes = nil
	}
	return r
}

// Ceiling returns a copy of the rate with one constant price, which is the highest price that applies during the given
// period from the start of the call. The result is an upper bound on the price of a call that has not been answered
// yet.
func (r Rate) Ceiling(within time.Duration) Rate {
	for _, c := range r.Changes {
		if c.After < within {
			r.Price = max(r.Price, c.Price)
		}
	}
	r.Changes = nil
	return r
}

// second returns how many seconds of a call are billed before the price change c takes effect.
func (r *Rate) second(c Change) uint64 {
	after := (c.After + time.Second - 1) / time.Second
	return uint64(max(int64(after)-int64(r.Free), 0))
}

// talk returns the cost of the given number of billed seconds, in 60ths of a billionth of a currency unit.
func (r *Rate) talk(seconds uint64) (sum wide) {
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

// enough is a number of seconds that is greater than the billed duration of any call. It exceeds Unlimited plus any
// billing increment.
const enough = 2 * int64(Unlimited/time.Second)

// paid returns how many billed seconds the given sum of money pays for. The unit of the sum is 1e-9/60 of a currency
// unit. The result is capped at a value longer than any real call.
func (r *Rate) paid(sum wide) int64 {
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
	if sum.hi >= uint64(max(price, 0)) { // the price is 0, or the number of seconds would overflow 64 bits
		return enough
	}
	n, _ := bits.Div64(sum.hi, sum.lo, uint64(price))
	return int64(min(n+from, uint64(enough)))
}
