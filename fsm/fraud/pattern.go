package fraud

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
)

// Limits holds the thresholds of a fraud rule. A customer is suspected of fraud if its calls to the rule's destinations
// exceed a threshold. A limit of zero is disabled.
type Limits struct {
	Window     time.Duration // sliding window for Calls, Spend, Short and Unanswered
	Parallel   uint32
	Calls      uint32
	Spend      billing.Amount
	Short      uint32 // answered calls shorter than ShortCall
	Unanswered uint32 // unanswered calls, as a percentage of the calls that ended
	Sequential uint32 // consecutive calls to numbers that differ only in the last two digits
	// Learn is the length of the learning period, in which a customer's destinations are recorded but not checked.
	// After this period, a call to a destination that the customer has never called triggers the fraud rule.
	Learn time.Duration
}

const (
	// ShortCall is the length below which a call is typical of a SIM box or a number scan.
	ShortCall = 10 * time.Second
	// fewestEnded is the minimum number of ended calls for the percentage of unanswered calls to be meaningful.
	fewestEnded = 20
	// segments is the number of time slices in the sliding window that counts calls. One extra slice is kept so that
	// counts are never too low. As a result, a call may stay in the count for up to one slice longer than the window.
	segments = 6
	// A destination is identified by the first three digits of the called number, because no country code is longer
	// than that.
	destinationDigits, destinations = 3, 1000
	// maxCallee is greater than the length of any number.
	maxCallee = 256
)

// Activity holds the counters for one customer's recent calls to a class of destinations. Its size is fixed, regardless
// of how many callers and callees the customer uses. Times are log time in microseconds.
type Activity struct {
	step   int64 // length of a segment; the counts restart if it changes
	newest int64 // segment number of recent[0], counted from the Unix epoch
	recent [segments + 1]totals

	last  string // the most recent callee
	run   uint32 // consecutive callees so far that differ only in the last two digits
	since int64  // time of the first call
	known [destinations / 8]byte
}

type totals struct {
	calls, ended, short, unanswered uint32
	spent                           billing.Amount
}

// Breach returns a description of the limit that one more call would exceed, or "" if the call is within all limits.
// The argument live is the number of the customer's live calls to the destinations that the limits cover.
func (a *Activity) Breach(l *Limits, now int64, callee string, live int) string {
	switch sum := a.sum(l, now); {
	case l.Parallel > 0 && live >= int(l.Parallel):
		return fmt.Sprintf("more than %d concurrent calls", l.Parallel)
	case l.Calls > 0 && sum.calls >= l.Calls:
		return fmt.Sprintf("more than %d calls within %s", l.Calls, period(l.Window))
	case l.Short > 0 && sum.short > l.Short:
		return fmt.Sprintf("%d calls shorter than %s within %s", sum.short, ShortCall, period(l.Window))
	case l.Unanswered > 0 && sum.ended >= fewestEnded && 100*uint64(sum.unanswered) > uint64(l.Unanswered)*uint64(sum.ended):
		return fmt.Sprintf("%d of %d calls unanswered within %s", sum.unanswered, sum.ended, period(l.Window))
	case l.Sequential > 0 && a.run >= l.Sequential && neighbours(a.last, callee):
		return fmt.Sprintf("more than %d neighbouring numbers in a row", l.Sequential)
	case l.Learn > 0 && a.since != 0 && now-a.since >= l.Learn.Microseconds() && !a.knows(callee):
		return fmt.Sprintf("destination %03d was never called before", destination(callee))
	}
	return a.Overspent(l, now)
}

// Overspent returns a description of the violation if the spending limit has been reached, and "" otherwise. It checks
// no other fraud limit, because only spending grows while a call is in progress.
func (a *Activity) Overspent(l *Limits, now int64) string {
	if spent := a.sum(l, now).spent; l.Spend > 0 && spent >= l.Spend {
		return fmt.Sprintf("%s spent within %s, the limit is %s", spent, period(l.Window), l.Spend)
	}
	return ""
}

// Start counts a call that was admitted.
func (a *Activity) Start(l *Limits, now int64, callee string) {
	a.current(l, now).calls++
	if !neighbours(a.last, callee) {
		a.run = 0
	}
	a.last = callee
	a.run++
	if a.since == 0 {
		a.since = now
	}
	a.learn(callee)
}

// Spend adds the cost of a call to the account's recent spending.
func (a *Activity) Spend(l *Limits, now int64, amount billing.Amount) {
	t := a.current(l, now)
	const most = billing.MaxAmount / (2 * segments) // so that the sum cannot overflow
	t.spent = min(t.spent+min(max(amount, 0), most), most)
}

// End counts a call that has ended. A talk time of zero means that it was not answered.
func (a *Activity) End(l *Limits, now int64, talk time.Duration) {
	t := a.current(l, now)
	t.ended++
	if talk == 0 {
		t.unanswered++
	} else if talk < ShortCall {
		t.short++
	}
}

// Clear resets the counts after an operator has decided that a suspicious call was legitimate. It also adds that call's
// destination to the customer's known destinations.
func (a *Activity) Clear(callee string) {
	*a = Activity{since: a.since, known: a.known}
	a.learn(callee)
}

func (a *Activity) learn(callee string) {
	d := destination(callee)
	a.known[d/8] |= 1 << (d % 8)
}

// learnFrom adds the known destinations and the learning period of another activity, which may be nil.
func (a *Activity) learnFrom(o *Activity) {
	if o == nil || o.since == 0 {
		return
	}
	a.since = min(cmp.Or(a.since, o.since), o.since)
	for i := range a.known {
		a.known[i] |= o.known[i]
	}
}

func (a *Activity) knows(callee string) bool {
	d := destination(callee)
	return a.known[d/8]&(1<<(d%8)) != 0
}

// destination returns the first three digits of a number, skipping the leading zeros of an international prefix.
func destination(callee string) (d int) {
	for i, taken := 0, 0; i < len(callee) && taken < destinationDigits; i++ {
		if c := callee[i]; c >= '1' && c <= '9' || c == '0' && taken > 0 {
			d = 10*d + int(c-'0')
			taken++
		}
	}
	return d
}

// neighbours reports whether two numbers are different but identical except for their last two digits.
func neighbours(a, b string) bool {
	return a != b && len(a) == len(b) && len(a) > 2 && a[:len(a)-2] == b[:len(b)-2]
}

func (l *Limits) step() int64 { return max(l.Window.Microseconds()/segments, 1) }

func (a *Activity) current(l *Limits, now int64) *totals {
	age := now/l.step() - a.newest
	if a.step != l.step() || age < 0 || age > segments {
		age = segments + 1
	}
	copy(a.recent[age:], a.recent[:])
	clear(a.recent[:age])
	a.step, a.newest = l.step(), now/l.step()
	return &a.recent[0]
}

func (a *Activity) sum(l *Limits, now int64) (sum totals) {
	if a.step != l.step() {
		return sum
	}
	for i := range segments + 1 - max(now/a.step-a.newest, 0) {
		t := &a.recent[i]
		sum = totals{sum.calls + t.calls, sum.ended + t.ended, sum.short + t.short, sum.unanswered + t.unanswered, sum.spent + t.spent}
	}
	return sum
}

// Fields encodes or decodes the activity.
func (a *Activity) Fields(c *wire.Codec) {
	c.Int(&a.step)
	c.Int(&a.newest)
	for i := range a.recent {
		t := &a.recent[i]
		c.U32(&t.calls)
		c.U32(&t.ended)
		c.U32(&t.short)
		c.U32(&t.unanswered)
		wire.Int(c, &t.spent)
	}
	c.String(&a.last, maxCallee)
	c.U32(&a.run)
	c.Int(&a.since)
	c.Fixed(a.known[:])
	c.Extra().End()
}

// period formats a rule's window without trailing zero units: "1h" instead of "1h0m0s".
func period(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
