package route

import (
	"math"
	"time"

	"tandem/cluster/wire"
)

// Outcome is how an attempt at a gateway ended.
type Outcome uint8

// The outcomes.
const (
	Answered Outcome = iota
	Busy
	NoAnswer // it rang in vain, or the caller gave up
	Rejected // 4xx and 6xx without ringing
	Failed   // 5xx, or silence
	outcomeCount
)

// OutcomeOf classifies an unanswered attempt by its final SIP status, 0 if it has none.
func OutcomeOf(status uint16, rang bool) Outcome {
	switch {
	case status == 486, status == 600:
		return Busy
	case status/100 == 5, status == 408 && !rang:
		return Failed
	case rang, status == 0, status == 487:
		return NoAnswer
	}
	return Rejected
}

// Counts is what a gateway did with the calls that it was offered.
type Counts struct {
	Outcomes [outcomeCount]uint32
	Rang     uint32        // attempts with a post-dial delay
	Ended    uint32        // answered calls that are over
	Delay    time.Duration // sum over Rang
	Talk     time.Duration // sum over Ended
}

// Attempts returns the number of attempts whose outcome is known.
func (c *Counts) Attempts() (n uint32) {
	for _, count := range c.Outcomes {
		n += count
	}
	return n
}

// ByOutcome returns the attempts of each outcome.
func (c *Counts) ByOutcome() (answered, busy, noAnswer, rejected, failed uint32) {
	o := &c.Outcomes
	return o[Answered], o[Busy], o[NoAnswer], o[Rejected], o[Failed]
}

// ASR returns the answer-seizure ratio in whole percent.
func (c *Counts) ASR() uint32 {
	return uint32(100 * uint64(c.Outcomes[Answered]) / uint64(max(c.Attempts(), 1)))
}

// ACD returns the average call duration.
func (c *Counts) ACD() time.Duration { return c.Talk / time.Duration(max(c.Ended, 1)) }

// PDD returns the average post-dial delay.
func (c *Counts) PDD() time.Duration { return c.Delay / time.Duration(max(c.Rang, 1)) }

// Quality is ranked in bands. Exact values would never tie, so noise would decide and the next
// key never would.
const (
	asrBand = 10 // percent
	acdBand = 30 * time.Second
	pddBand = time.Second
)

// Unmeasured is the score of a gateway that has had too few calls. It is the best one:
// otherwise the gateway would never get the calls to be measured by.
const Unmeasured = math.MinInt64

// Score ranks the counts by ByASR, ByACD or ByPDD; smaller is better.
func (c *Counts) Score(key Key) int64 {
	switch {
	case key == ByASR:
		return -int64(min(c.ASR(), 99) / asrBand)
	case key == ByACD:
		return -int64(c.ACD() / acdBand)
	case c.Rang == 0:
		return math.MaxInt64
	}
	return int64(c.PDD() / pddBand)
}

func (c *Counts) add(d *Counts) {
	for i, n := range d.Outcomes {
		c.Outcomes[i] += n
	}
	c.Rang += d.Rang
	c.Ended += d.Ended
	c.Delay += d.Delay
	c.Talk += d.Talk
}

// MaxSegments is the most segments that a window is divided into.
const MaxSegments = 10

// Window is the span of log time that meters cover. It slides a segment at a time.
type Window struct {
	Length   time.Duration
	Segments uint32 // 1 to MaxSegments
}

// step returns the length of a segment in microseconds.
func (w Window) step() int64 { return w.Length.Microseconds() / int64(w.Segments) }

// Meter is counts over a sliding window of log time (microseconds). It holds no
// pointers, so a copy is independent. The zero Meter is empty.
type Meter struct {
	step     int64               // length of a segment; the counts restart if it changes
	newest   int64               // number of segments[0] since the epoch
	segments [MaxSegments]Counts // newest first
}

// Add counts something that happened now.
func (m *Meter) Add(w Window, now int64, c *Counts) {
	if step := w.step(); step != m.step {
		*m = Meter{step: step}
	}
	if age := min(now/m.step-m.newest, MaxSegments); age > 0 {
		copy(m.segments[age:], m.segments[:])
		clear(m.segments[:age])
		m.newest = now / m.step
	}
	m.segments[0].add(c)
}

// Sum returns the counts of the window that ends now.
func (m *Meter) Sum(w Window, now int64) (sum Counts) {
	if m.step != w.step() {
		return sum
	}
	for i := range int64(w.Segments) - max(now/m.step-m.newest, 0) {
		sum.add(&m.segments[i])
	}
	return sum
}

// Fields describes the meter for its encoding.
func (m *Meter) Fields(c *wire.Codec) {
	c.Int(&m.step)
	c.Int(&m.newest)
	for i := range m.segments {
		s := &m.segments[i]
		for j := range s.Outcomes {
			c.U32(&s.Outcomes[j])
		}
		c.U32(&s.Rang)
		c.U32(&s.Ended)
		wire.Int(c, &s.Delay)
		wire.Int(c, &s.Talk)
	}
	c.Extra().End()
}
