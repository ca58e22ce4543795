package route

import (
	"math"
	"time"

	"tandem/cluster/wire"
)

// Outcome is how an attempt at a gateway ended.
type Outcome uint8

// The possible outcomes of a call attempt to a gateway.
const (
	Answered Outcome = iota
	Busy
	NoAnswer // it rang without an answer, or the caller cancelled
	Rejected // 4xx and 6xx without ringing
	Failed   // 5xx, or no response
	outcomeCount
)

// OutcomeOf classifies an unanswered attempt by its final SIP status. The status is 0 if there was no final response.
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

// Counts holds the statistics of the calls that were sent to a gateway.
type Counts struct {
	Outcomes [outcomeCount]uint32
	Rang     uint32        // attempts whose post-dial delay was measured
	Ended    uint32        // answered calls that have ended
	Delay    time.Duration // total post-dial delay of the attempts in Rang
	Talk     time.Duration // total talk time of the calls in Ended
}

// Attempts returns the number of attempts whose outcome is known.
func (c *Counts) Attempts() (n uint32) {
	for _, count := range c.Outcomes {
		n += count
	}
	return n
}

// ByOutcome returns the number of attempts with each outcome.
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

// ASR, ACD and PDD are grouped into bands of these sizes when gateways are ranked. Exact values would almost never tie,
// so noise would decide the order and the next ranking key would never be used.
const (
	asrBand = 10 // percent
	acdBand = 30 * time.Second
	pddBand = time.Second
)

// Unmeasured is the score of a gateway that has had too few calls. It is the best possible score, because the gateway
// would otherwise never get enough calls to be measured.
const Unmeasured = math.MinInt64

// Score converts the call counts to a ranking score for the key ByASR, ByACD or ByPDD. A smaller score ranks higher.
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

// MaxSegments is the maximum number of time segments into which a meter's sliding window can be divided.
const MaxSegments = 10

// Window describes the sliding time window over which a Meter counts. The window is divided into equal segments and
// advances by one segment at a time.
type Window struct {
	Length   time.Duration
	Segments uint32 // 1 to MaxSegments
}

// step returns the length, in microseconds, of each of the segments into which the sliding window is divided.
func (w Window) step() int64 { return w.Length.Microseconds() / int64(w.Segments) }

// Meter accumulates [Counts] over a sliding window of log time, which is given in microseconds. It holds no pointers,
// so a copy is independent. The zero Meter is empty.
type Meter struct {
	step     int64               // length of a segment; the counts restart if it changes
	newest   int64               // sequence number of segments[0], counted from the epoch
	segments [MaxSegments]Counts // newest first
}

// Add adds the counts c to the window segment that contains the given time.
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

// Fields encodes or decodes the meter.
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
