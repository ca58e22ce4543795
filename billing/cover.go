package billing

import "time"

// Cover describes how a call of any length is paid for. Prepaid package seconds pay for the first part, and money pays
// for the rest, which is priced like a separate call. The number of package seconds is fixed when talk time is granted,
// so the cost of a call never depends on other calls.
type Cover struct {
	Prepaid time.Duration // whole seconds
	Rate    Rate          // rate for the time after the prepaid seconds
}

// Split divides the talk time d into two parts: the time paid for with prepaid seconds, and the rest. It first rounds d
// to whole seconds.
func (c Cover) Split(d time.Duration) (covered, rest time.Duration) {
	talk := time.Duration(c.Rate.Rounding.seconds(d)) * time.Second
	covered = min(c.Prepaid, talk)
	return covered, talk - covered
}

// Cost returns the money that a call of duration d costs after its prepaid seconds are used up. It returns 0 if the
// prepaid seconds cover the whole call.
func (c Cover) Cost(d time.Duration) Amount {
	covered, rest := c.Split(d)
	return c.Rate.Since(covered).Cost(rest)
}

// Billed returns the total billed time of a call of duration d: the prepaid seconds used, plus the remaining time
// rounded up to billing increments.
func (c Cover) Billed(d time.Duration) time.Duration {
	covered, rest := c.Split(d)
	return covered + c.Rate.Billed(rest)
}

// Prepaid returns a copy of the rate that charges in package seconds instead of money: each second of talk time costs
// one [Unit]. The copy rounds fractions of a second in the same way as the original.
func (r Rate) Prepaid() Rate {
	const minute = 60
	return Rate{Price: minute * Price(Unit) * pricesPerAmount, Rounding: Rounding{ThresholdMillis: r.Rounding.ThresholdMillis}}
}

// pricesPerAmount is the factor between a Price (billionths of a currency unit) and an Amount (millionths).
const pricesPerAmount = 1000

// SecondsOf converts an amount of package seconds to a duration, at one second per [Unit]. It is the inverse of
// AmountOf.
func SecondsOf(a Amount) time.Duration { return time.Duration(a/Unit) * time.Second }

// AmountOf converts a duration to an Amount. Packages store their talk time as an Amount, with one [Unit] for each
// whole second.
func AmountOf(d time.Duration) Amount { return Amount(d/time.Second) * Unit }
