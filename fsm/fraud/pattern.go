package fraud

import (
	"fmt"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
)

// Limits are how much one customer may do with a class of destinations before it looks
// like fraud. A limit of zero is off.
type Limits struct {
	Window     time.Duration // of Calls, Spend, Short and Unanswered
	Parallel   uint32
	Calls      uint32
	Spend      billing.Amount
	Short      uint32 // answered calls below ShortCall
	Unanswered uint32 // percent of the calls that ended
	Sequential uint32 // calls in a row to neighbouring numbers
	// Learn is how long a customer's destinations are only noted. After that, one that it
	// has never called is a breach.
	Learn time.Duration
}

const (
	// ShortCall is the length below which a call is typical of a SIM box or a number scan.
	ShortCall = 10 * time.Second
	// fewestEnded is how many calls it takes for a share of them to mean anything.
	fewestEnded = 20
	// segments is the number of steps in which the window slides. One more is kept, so the
	// error is one-sided: a call counts for the whole window, and at most a step longer.
	segments = 6
	// destinations are told apart by three digits, the length of the longest country code.
	destinationDigits, destinations = 3, 1000
	// maxCallee is above the length of any number.
	maxCallee = 256
)

// Activity is what one customer has recently done with a class of destinations. Its size
// is fixed however many callers and callees it uses. Times are log time in microseconds.
type Activity struct {
	step   int64 // length of the segments; another length starts afresh
	newest int64 // number of recent[0] since the epoch
	recent [segments + 1]totals

	last  string // callee
	run   uint32 // neighbours in a row, up to last
	since int64  // first call
	known [destinations / 8]byte
}

type totals struct {
	calls, ended, short, unanswered uint32
	spent                           billing.Amount
}

// Breach says in words which limit one more call would break, or "". live is the number of
// calls that the customer has to these destinations.
func (a *Activity) Breach(l *Limits, now int64, callee string, live int) string {
	switch sum := a.sum(l, now); {
	case l.Parallel > 0 && live >= int(l.Parallel):
		return fmt.Sprintf("more than %d calls at once", l.Parallel)
	case l.Calls > 0 && sum.calls >= l.Calls:
		return fmt.Sprintf("more than %d calls within %s", l.Calls, l.Window)
	case l.Short > 0 && sum.short > l.Short:
		return fmt.Sprintf("%d calls shorter than %s within %s", sum.short, ShortCall, l.Window)
	case l.Unanswered > 0 && sum.ended >= fewestEnded && 100*uint64(sum.unanswered) > uint64(l.Unanswered)*uint64(sum.ended):
		return fmt.Sprintf("%d of %d calls unanswered within %s", sum.unanswered, sum.ended, l.Window)
	case l.Sequential > 0 && a.run >= l.Sequential && neighbours(a.last, callee):
		return fmt.Sprintf("more than %d neighbouring numbers in a row", l.Sequential)
	case l.Learn > 0 && a.since != 0 && now-a.since >= l.Learn.Microseconds() && !a.knows(callee):
		return fmt.Sprintf("destination %03d was never called before", destination(callee))
	}
	return a.Overspent(l, now)
}

// Overspent is the part of [Activity.Breach] that running calls can cause by themselves.
func (a *Activity) Overspent(l *Limits, now int64) string {
	if spent := a.sum(l, now).spent; l.Spend > 0 && spent >= l.Spend {
		return fmt.Sprintf("%s spent within %s, the limit is %s", spent, l.Window, l.Spend)
	}
	return ""
}

// Start counts a call that was let through.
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

// Spend counts money that a call has used.
func (a *Activity) Spend(l *Limits, now int64, amount billing.Amount) {
	t := a.current(l, now)
	const most = billing.MaxAmount / (2 * segments) // so that the sum cannot overflow
	t.spent = min(t.spent+min(max(amount, 0), most), most)
}

// End counts a call that is over; one that nobody answered has no talk.
func (a *Activity) End(l *Limits, now int64, talk time.Duration) {
	t := a.current(l, now)
	t.ended++
	if talk == 0 {
		t.unanswered++
	} else if talk < ShortCall {
		t.short++
	}
}

// Clear forgets the counts after an operator has found a call to be honest, and accepts
// its destination.
func (a *Activity) Clear(callee string) {
	*a = Activity{since: a.since, known: a.known}
	a.learn(callee)
}

func (a *Activity) learn(callee string) {
	d := destination(callee)
	a.known[d/8] |= 1 << (d % 8)
}

func (a *Activity) knows(callee string) bool {
	d := destination(callee)
	return a.known[d/8]&(1<<(d%8)) != 0
}

// destination returns the first digits of a number, behind an international prefix of zeros.
func destination(callee string) (d int) {
	for i, taken := 0, 0; i < len(callee) && taken < destinationDigits; i++ {
		if c := callee[i]; c >= '1' && c <= '9' || c == '0' && taken > 0 {
			d = 10*d + int(c-'0')
			taken++
		}
	}
	return d
}

// neighbours reports whether two numbers differ, and only in their last two digits.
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

// Fields describes the activity for its encoding.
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
