package billing

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"time"
)

// Seconds is a duration in a rate, such as a billing increment, the minimum duration or the free time.
type Seconds uint32

// maxSeconds is the upper limit for the increments, minimum duration and free time of a rate.
const maxSeconds Seconds = 86_400

// Duration returns s as a time.Duration.
func (s Seconds) Duration() time.Duration { return time.Duration(s) * time.Second }

// Unlimited is the longest duration that Affords returns. It is longer than any call, but short enough that a rate's
// increments and free time can be added to it without overflow. Longer durations are priced as Unlimited.
const Unlimited = 1000 * time.Hour

// Rate holds all terms that determine the cost of one call. The state machine stores in each call the rate that was in
// effect when the call was answered.
type Rate struct {
	Price      Price   // per minute, not negative
	ConnectFee Amount  // charged once for each call of at least one second; not negative
	First      Seconds // first billing increment; 0 means 1 second
	Next       Seconds // each later billing increment; 0 means 1 second
	Minimum    Seconds // minimum billed duration, if any time is billed at all
	Free       Seconds // time at the start of each call that is not billed
	Rounding   Rounding
	Changes    []Change // price changes during the call, in time order; shared, read-only
	Sections   Sections // time spans with their own fees, which come before the first billing increment
	Class      string   // the origin group or jurisdiction that selected these terms; empty: the base price
}

// Equal reports whether two rates have the same terms.
func (r Rate) Equal(o Rate) bool {
	return r.Price == o.Price && r.ConnectFee == o.ConnectFee && r.First == o.First && r.Next == o.Next &&
		r.Minimum == o.Minimum && r.Free == o.Free && r.Rounding == o.Rounding && r.Sections == o.Sections &&
		r.Class == o.Class && slices.Equal(r.Changes, o.Changes)
}

// Validate returns an error that describes the first invalid field, or nil if the rate is valid.
func (r Rate) Validate() error {
	switch {
	case r.Price < 0:
		return fmt.Errorf("price %s must not be negative", r.Price)
	case r.ConnectFee < 0:
		return fmt.Errorf("connect fee %s must not be negative", r.ConnectFee)
	}
	for _, t := range []struct {
		name  string
		value Seconds
	}{{"first increment", r.First}, {"next increment", r.Next}, {"minimum", r.Minimum}, {"free seconds", r.Free}} {
		if t.value > maxSeconds {
			return fmt.Errorf("%s of %d s exceeds the limit of %d s", t.name, t.value, maxSeconds)
		}
	}
	return cmp.Or(r.validateChanges(), r.Sections.validate(), r.Rounding.validate())
}

// Billed returns the billed duration of a call of duration d. It rounds the talk time to whole seconds, subtracts the
// free seconds, applies the minimum, and rounds up to whole sections and billing increments. It returns 0 for a call that
// lasts zero seconds or ends within its free seconds.
func (r Rate) Billed(d time.Duration) time.Duration {
	talk := r.Rounding.seconds(d) - int64(r.Free)
	if talk <= 0 {
		return 0
	}
	return time.Duration(r.round(talk)) * time.Second
}

// Through rounds the talk time d up to the end of its billing increment. The result is the longest talk time that costs
// no more than d. It is never less than the rate's free seconds.
func (r Rate) Through(d time.Duration) time.Duration {
	return r.Free.Duration() + r.Billed(d)
}

// Cost returns the cost of a call of duration d, capped at MaxAmount. The connect fee is charged if the call lasts at
// least one second after rounding, even within the free seconds. The cost never decreases as d grows.
func (r Rate) Cost(d time.Duration) Amount {
	if r.Rounding.seconds(d) == 0 {
		return 0
	}
	fee := r.exact(uint64(r.Billed(d) / time.Second))
	unit := r.Rounding.unit()
	if fee.hi >= unit/2 { // the quotient would not fit the 63 bits of an Amount
		return MaxAmount
	}
	n, rest := bits.Div64(fee.hi, fee.lo, unit)
	if rest > r.Rounding.kept(n) {
		n++
	}
	step := r.Rounding.step()
	if n > uint64(MaxAmount)/step {
		return MaxAmount
	}
	return Amount(n * step)
}

// Unrounded returns the fee for a call of duration d as a decimal string, without the rounding that Cost applies. The
// result is truncated to nine decimals and capped at about nine billion currency units.
func (r Rate) Unrounded(d time.Duration) string {
	if r.Rounding.seconds(d) == 0 {
		return formatDecimal(0, priceDecimals)
	}
	fee := r.exact(uint64(r.Billed(d) / time.Second))
	billionths := uint64(math.MaxInt64)
	if fee.hi < 60/2 { // otherwise the quotient would not fit an int64
		billionths, _ = bits.Div64(fee.hi, fee.lo, 60)
	}
	return formatDecimal(int64(billionths), priceDecimals)
}

// Affords returns the longest duration that costs at most the given amount. The duration consists of the free seconds
// and whole billing increments. Affords reports false if the amount does not cover the connect fee plus the first
// increment or minimum duration. It returns at most Unlimited, for example if the price is zero.
func (r Rate) Affords(a Amount) (time.Duration, bool) {
	if a < 0 {
		return 0, false
	}
	// Find the largest unrounded fee whose rounded value does not exceed the amount a.
	n := uint64(a) / r.Rounding.step()
	most := mul(n, r.Rounding.unit()).add(wide{lo: r.Rounding.kept(n)})
	fee := r.exact(0)
	if most.less(fee) {
		return 0, false
	}
	most = most.sub(fee)
	start, fees := r.Sections.through(enough)
	var talk int64
	if most.less(wide{lo: fees}) {
		talk = r.Sections.paid(most)
	} else { // paid counts from the start of the call, so add the price of the seconds that the sections cover
		talk = r.paid(most.sub(wide{lo: fees}).add(r.talk(uint64(start))))
	}
	if talk == enough {
		return Unlimited, true
	}
	if talk < r.round(1) {
		return 0, false
	}
	if first, next := r.increments(); talk >= start+first {
		talk -= (talk - start - first) % next
	} else {
		talk = min(talk, start)
	}
	return min(r.Free.Duration()+time.Duration(talk)*time.Second, Unlimited), true
}

// round applies the minimum duration to talk and rounds it up to whole sections and billing increments. The argument
// is in seconds and must be positive.
func (r *Rate) round(talk int64) int64 {
	first, next := r.increments()
	talk = max(talk, int64(r.Minimum))
	if r.Sections != "" {
		end, _ := r.Sections.through(talk)
		if talk <= end {
			return end
		}
		first += end
	}
	if talk <= first {
		return first
	}
	return first + (talk-first+next-1)/next*next
}

func (r *Rate) increments() (first, next int64) {
	return int64(max(r.First, 1)), int64(max(r.Next, 1))
}

// exact returns the unrounded fee for the given number of billed seconds: price × seconds + connect fee. The result is
// in 60ths of a billionth of a currency unit, so that no precision is lost.
func (r *Rate) exact(seconds uint64) wide {
	const perAmount = 60 * 1000
	sum := r.talk(seconds).add(mul(uint64(max(r.ConnectFee, 0)), perAmount))
	if r.Sections != "" { // the fees of the sections replace the price of their seconds
		end, fees := r.Sections.through(int64(seconds))
		sum = sum.sub(r.talk(min(uint64(end), seconds))).add(wide{lo: fees})
	}
	return sum
}

// wide is a 128-bit unsigned integer. The product of a price and a number of seconds needs up to 98 bits.
type wide struct{ hi, lo uint64 }

func mul(a, b uint64) wide {
	hi, lo := bits.Mul64(a, b)
	return wide{hi, lo}
}

func (a wide) add(b wide) wide {
	lo, carry := bits.Add64(a.lo, b.lo, 0)
	hi, _ := bits.Add64(a.hi, b.hi, carry)
	return wide{hi, lo}
}

// sub returns a-b. It requires b <= a.
func (a wide) sub(b wide) wide {
	lo, borrow := bits.Sub64(a.lo, b.lo, 0)
	hi, _ := bits.Sub64(a.hi, b.hi, borrow)
	return wide{hi, lo}
}

func (a wide) less(b wide) bool { return a.hi < b.hi || a.hi == b.hi && a.lo < b.lo }
