package billing

import "time"

// Cover describes how a call of any length is paid for. Prepaid package seconds pay for the first part, and money pays
// for the rest, which is priced like a separate call. The cover is fixed when talk time is granted, so the cost of a
// call never depends on other calls.
type Cover struct {
	Prepaid time.Duration // whole seconds
	Rate    Rate          // rate for the time after the prepaid seconds
}

// Split divides a call of duration d into what the prepaid seconds cover and the
// rest. Both are whole seconds; talk time is rounded first.
func (c Cover) Split(d time.Duration) (covered, rest time.Duration) {
	talk := time.Duration(c.Rate.Rounding.seconds(d)) * time.Second
	covered = min(c.Prepaid, talk)
	return covered, talk - covered
}

// Cost returns what the rest of a call of duration d costs: nothing when the
// prepaid seconds cover all of it.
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

// Prepaid returns a rate for counting package seconds as if they were money: each second costs one [Unit]. Talk time is
// rounded to seconds in the same way as in r.
func (r Rate) Prepaid() Rate {
	const minute = 60
	return Rate{Price: minute * Price(Unit) * pricesPerAmount, Rounding: Rounding{ThresholdMillis: r.Rounding.ThresholdMillis}}
}

// pricesPerAmount converts prices, which are billionths, to amounts, which are millionths.
const pricesPerAmount = 1000

// SecondsOf converts an amount of package seconds to a duration, at one second per [Unit]. It is the inverse of
// AmountOf.
func SecondsOf(a Amount) time.Duration { return time.Duration(a/Unit) * time.Second }

// AmountOf converts a duration to an amount of package seconds, at one [Unit] per whole second.
func AmountOf(d time.Duration) Amount { return Amount(d/time.Second) * Unit }
