package stats

import (
	"encoding/binary"
	"math/bits"
	"time"

	"tandem/billing"
	"tandem/billing/talk"
	"tandem/fsm/cdrs"
)

// Counter is the index of one sum in [Totals].
type Counter uint8

// These constants identify the statistics counters. Their values are part of the file format. The counters that most
// calls use come first. Amounts of money are in Key.Currency, except that amounts owed to a carrier are in
// Key.CostCurrency.
const (
	Attempts   Counter = iota
	Declined           // attempts unanswered because of a user (such as busy), not the network
	Rung               // attempts that have a post-dial delay
	Delay              // sum of the post-dial delays, in milliseconds
	Answered           // answered calls
	Talk               // talk time, in milliseconds
	Billed             // seconds that the customer pays for
	CostBilled         // seconds that the carrier is paid for
	Charge             // amount charged before tax; for transfers, the change of the balance
	Cost               // amount owed to the carrier, before tax
	Scored             // calls with an estimate of their MOS
	Score              // sum of the MOS of each such call's worse direction, in hundredths
	Short              // answered calls shorter than ShortCall
	Tax
	CostTax
	Shared // part of Charge that resellers keep and that is not the operator's revenue
	// These counters hold the share of Charge, Tax and Billed that resellers bill to their own customers.
	ResoldCharge
	ResoldTax
	ResoldBilled
	Income         // in the Reseller dimension: the reseller's income; Charge is what the reseller paid
	Commissioned   // in the Reseller dimension: answered calls that the reseller was not billed for
	PackageRevenue // revenue of calls paid wholly or partly by the operator's packages, if their cost is known
	PackageCost
	Unpriced        // connected calls whose cost is unknown
	UnpricedRevenue // the operator's revenue from these calls
	Blocked         // attempts blocked by the blacklist
	Fraud           // attempts rejected or ended by a fraud rule
	Unauthorised    // attempts from unknown or wrong addresses, or to forbidden numbers
	// The following counters describe the RTP received from the caller. In statistics that are grouped by routing
	// gateway, they describe the RTP received from the callee.
	Packets // packets that were sent, including lost packets
	Lost
	Jitter     // sum of each call's jitter in microseconds, weighted by its packets
	Timed      // calls whose round-trip delay was measured
	RoundTrips // sum of the round-trip delays of these calls, in microseconds
	NotWaived  // value of the time that was charged because a waiver budget was used up
	Judged     // calls with a verdict about the audio of at least one direction
	Waived     // the first of the waived amounts, which are indexed by talk.Reason

	// CustomerAudio and CarrierAudio are the first of the counters of calls that had bad audio on that side. A call counts
	// once for each side, under its worst problem there; see [Counter.Of].
	CustomerAudio = Waived + Counter(talk.Reasons)
	CarrierAudio  = CustomerAudio + audioProblems

	// DelayBuckets is the index of the first counter of the post-dial delay histogram. TalkBuckets is the index of the
	// first counter of the talk time histogram. Both histograms are empty if a query uses two dimensions.
	DelayBuckets = CarrierAudio + audioProblems
	TalkBuckets  = DelayBuckets + Buckets
	counters     = TalkBuckets + Buckets
)

const audioProblems = Counter(cdrs.AudioVerdicts - cdrs.AudioDelay)

// Of returns the counter of one problem. The receiver is CustomerAudio or CarrierAudio.
func (c Counter) Of(problem cdrs.AudioVerdict) Counter { return c + Counter(problem-cdrs.AudioDelay) }

// BadAudio returns the number of calls that had bad audio on a side, which is CustomerAudio or CarrierAudio.
func (t *Totals) BadAudio(side Counter) (calls int64) {
	for _, n := range t[side:][:audioProblems] {
		calls += n
	}
	return calls
}

// Buckets is the number of buckets in a histogram.
const Buckets = 10

// ShortCall is the duration below which carriers consider a call short.
const ShortCall = 6 * time.Second

// Bounds returns the lower bounds of a histogram's buckets, in seconds. The histogram is DelayBuckets or TalkBuckets.
func Bounds(histogram Counter) [Buckets]int64 {
	if histogram == DelayBuckets {
		return [...]int64{0, 1, 2, 3, 4, 5, 7, 10, 15, 30}
	}
	return [...]int64{0, 6, 15, 30, 60, 120, 300, 600, 1800, 3600}
}

// Totals are sums over calls or transfers.
type Totals [counters]int64

// Add adds the counters of o to t. It reports false if a counter overflows.
func (t *Totals) Add(o *Totals) (ok bool) {
	var overflow int64 // negative if a sum has another sign than both of its terms
	for i, n := range o {
		sum := t[i] + n
		t[i], overflow = sum, overflow|(sum^t[i])&(sum^n)
	}
	return overflow >= 0
}

// Amount returns the value of counter c as an amount of money.
func (t *Totals) Amount(c Counter) billing.Amount { return billing.Amount(t[c]) }

// Revenue returns the operator's revenue from the calls, before tax and without the resellers' share.
func (t *Totals) Revenue() billing.Amount { return billing.Amount(t[Charge] - t[Shared]) }

// SoldByOperator returns a copy of the totals in which the counters Charge, Tax and Billed exclude sales by resellers.
// They then cover only what the switch's operator bills to its direct customers.
func (t Totals) SoldByOperator() *Totals {
	t[Charge], t[Tax], t[Billed] = t[Charge]-t[ResoldCharge], t[Tax]-t[ResoldTax], t[Billed]-t[ResoldBilled]
	return &t
}

// ACD returns the average duration of answered calls.
func (t *Totals) ACD() time.Duration { return t.mean(Talk, Answered) }

// PDD returns the average post-dial delay.
func (t *Totals) PDD() time.Duration { return t.mean(Delay, Rung) }

// Network returns the percentage of RTP packets that were lost, and the average jitter. It returns ok == false if no
// RTP arrived.
func (t *Totals) Network() (loss float64, jitter time.Duration, ok bool) {
	packets := max(t[Packets], 1)
	return 100 * float64(t[Lost]) / float64(packets), time.Duration(t[Jitter]/packets) * time.Microsecond, t[Packets] > 0
}

// RoundTrip returns the average round-trip delay of the calls in which it was measured, or zero if there were none.
func (t *Totals) RoundTrip() time.Duration {
	return time.Duration(t[RoundTrips]/max(t[Timed], 1)) * time.Microsecond
}

func (t *Totals) mean(sum, count Counter) time.Duration {
	if t[count] == 0 {
		return 0
	}
	return time.Duration(t[sum]/t[count]) * time.Millisecond
}

func (t *Totals) observe(histogram Counter, d time.Duration) {
	bounds, i := Bounds(histogram), Counter(Buckets-1)
	for i > 0 && d < time.Duration(bounds[i])*time.Second {
		i--
	}
	t[histogram+i]++
}

// maskBits is the number of counters that one bit mask of the encoding covers.
const maskBits = 64

// encode appends, for each group of maskBits counters, a bit mask of the nonzero counters and the values of those counters.
// It leaves out the groups at the end that are all zero, except the first group.
func (t *Totals) encode(b []byte) []byte {
	var sets [(counters + maskBits - 1) / maskBits]uint64
	last := 0
	for i := range t {
		if t[i] != 0 {
			last = i / maskBits
			sets[last] |= 1 << (i % maskBits)
		}
	}
	for group, set := range sets[:last+1] {
		for b = binary.AppendUvarint(b, set); set != 0; set &= set - 1 {
			b = binary.AppendVarint(b, t[group*maskBits+bits.TrailingZeros64(set)])
		}
	}
	return b
}

// addEncoded adds totals in the form written by encode. It does not validate b, because the chunk's checksum has been
// verified.
func (t *Totals) addEncoded(b []byte) {
	for first := 0; len(b) > 0; first += maskBits {
		set, n := binary.Uvarint(b)
		for b = b[n:]; set != 0; set &= set - 1 {
			v, n := binary.Varint(b)
			t[first+bits.TrailingZeros64(set)] += v
			b = b[n:]
		}
	}
}
