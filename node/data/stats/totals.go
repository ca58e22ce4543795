package stats

import (
	"encoding/binary"
	"math/bits"
	"time"

	"tandem/billing"
)

// Counter names one sum of [Totals].
type Counter uint8

// The counters. Their numbers are stored (see format), those of most calls first. Money is in
// the currency of the [Key], except for what a carrier is owed, which is in its cost currency.
const (
	Attempts   Counter = iota
	Declined           // unanswered for a reason of the users', not the network's
	Rung               // attempts that have a post-dial delay
	Delay              // the sum of these delays, in milliseconds
	Answered           // calls
	Talk               // milliseconds
	Billed             // seconds that the customer pays for
	CostBilled         // seconds that the carrier is paid for
	Charge             // before tax; in the ledger, what a balance has gained
	Cost               // before tax
	Scored             // calls with an estimate of their voice quality
	Score              // the sum of these, in hundredths of MOS
	Short              // answered calls below ShortCall
	Tax
	CostTax
	Shared         // the part of Charge that is not the house's revenue: it stays with agents
	Income         // by Agent: what the calls have brought it; Charge is what it has paid
	Commissioned   // by Agent: the answered calls that it has not bought
	PackageRevenue // of the calls that packages of the house have paid for, wholly or in part
	PackageCost
	Blocked      // by the blacklist
	Fraud        // refused or ended by a fraud rule
	Unauthorised // from unknown or wrong addresses, or to forbidden numbers

	// DelayBuckets and TalkBuckets are the first counters of two histograms, which are zero
	// where a query names two dimensions.
	DelayBuckets
	TalkBuckets = DelayBuckets + Buckets
	counters    = TalkBuckets + Buckets
)

// Buckets is the size of a histogram.
const Buckets = 10

// ShortCall is the duration below which carriers call a call short.
const ShortCall = 6 * time.Second

// Bounds returns the seconds at which the buckets of a histogram begin.
func Bounds(histogram Counter) [Buckets]int64 {
	if histogram == DelayBuckets {
		return [...]int64{0, 1, 2, 3, 4, 5, 7, 10, 15, 30}
	}
	return [...]int64{0, 6, 15, 30, 60, 120, 300, 600, 1800, 3600}
}

// Totals are sums over calls or transfers.
type Totals [counters]int64

// Add adds other totals.
func (t *Totals) Add(o *Totals) {
	for i := range o {
		t[i] += o[i]
	}
}

// Amount returns a counter of money.
func (t *Totals) Amount(c Counter) billing.Amount { return billing.Amount(t[c]) }

// Revenue returns what the calls have brought the house, before tax.
func (t *Totals) Revenue() billing.Amount { return billing.Amount(t[Charge] - t[Shared]) }

// ACD returns the average duration of answered calls.
func (t *Totals) ACD() time.Duration { return t.mean(Talk, Answered) }

// PDD returns the average post-dial delay.
func (t *Totals) PDD() time.Duration { return t.mean(Delay, Rung) }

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

// encode appends a bit for each counter that is not zero, and then those counters.
func (t *Totals) encode(b []byte) []byte {
	var set uint64
	for i := range t {
		if t[i] != 0 {
			set |= 1 << i
		}
	}
	for b = binary.AppendUvarint(b, set); set != 0; set &= set - 1 {
		b = binary.AppendVarint(b, t[bits.TrailingZeros64(set)])
	}
	return b
}

// addEncoded adds what encode has written. The checksum of its chunk vouches for it.
func (t *Totals) addEncoded(b []byte) {
	set, n := binary.Uvarint(b)
	for b = b[n:]; set != 0; set &= set - 1 {
		v, n := binary.Varint(b)
		t[bits.TrailingZeros64(set)] += v
		b = b[n:]
	}
}
