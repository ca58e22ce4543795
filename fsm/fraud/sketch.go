package fraud

import (
	"math"
	"time"

	"tandem/cluster/wire"
)

// These constants set the size of the count-min sketch that estimates call attempts per caller. The sketch covers two
// time periods with four million counters each, and uses at most 17 MB.
const (
	// SketchPages is the number of pages in the count-min sketch that estimates call attempts per caller.
	SketchPages = 1 << 14

	pageCounters = 256
	probes       = 4 // counters per caller; one byte of the caller's hash selects each
)

// SketchPage is one page of a count-min sketch with conservative update. The sketch approximately counts the call
// attempts that a [Tracker] has no room to count exactly. One hash of the caller selects the page, and another selects
// the counters in that page.
//
// A count may be too high but is never too low. An attempt stays in the count for one to two window lengths. With a
// million callers of one attempt each in the sketch, fewer than 20% of the counts are too high, and fewer than 0.1% are
// too high by more than one.
type SketchPage struct {
	Until    int64 // log time when the page expires: one window after the current period ends
	current  [pageCounters]uint16
	previous [pageCounters]uint16
}

// Add counts attempts for the caller with the given hash.
func (p *SketchPage) Add(hash uint64, attempts int, window time.Duration, now int64) {
	switch length := window.Microseconds(); {
	case now >= p.Until:
		*p = SketchPage{Until: now + 2*length}
	case now >= p.Until-length:
		*p = SketchPage{Until: p.Until + length, previous: p.current}
	}
	count := uint16(min(estimate(&p.current, hash)+attempts, MaxLimit))
	for i := range probes {
		c := &p.current[byte(hash>>(8*i))]
		*c = max(*c, count)
	}
}

// Count returns an upper bound on the attempts that were added for a caller within the window.
func (p *SketchPage) Count(hash uint64, window time.Duration, now int64) int {
	switch {
	case now >= p.Until:
		return 0
	case now >= p.Until-window.Microseconds():
		return estimate(&p.current, hash)
	}
	return estimate(&p.current, hash) + estimate(&p.previous, hash)
}

func estimate(counters *[pageCounters]uint16, hash uint64) int {
	least := math.MaxInt
	for i := range probes {
		least = min(least, int(counters[byte(hash>>(8*i))]))
	}
	return least
}

// Fields encodes or decodes the page.
func (p *SketchPage) Fields(c *wire.Codec) {
	c.Int(&p.Until)
	for i := range pageCounters {
		c.U16(&p.current[i])
		c.U16(&p.previous[i])
	}
	c.Extra().End()
}
