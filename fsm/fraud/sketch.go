package fraud

import (
	"math"
	"time"

	"tandem/cluster/wire"
)

// The sketch has four million counters for each of two periods, 17 MB when all pages are in use.
const (
	// SketchPages is the number of pages of the sketch.
	SketchPages = 1 << 14

	pageCounters = 256
	probes       = 4 // counters of one caller; each takes a byte of its hash
)

// SketchPage is a part of a count-min sketch with conservative update, which counts the
// attempts for which a [Tracker] has no room. One hash of a caller chooses the page, and
// another its counters there.
//
// The error is one-sided: the count is never too low. An attempt counts for at least one
// and at most two windows from when it was added. With a million callers of one attempt in the
// sketch, fewer than 20 % of all counts are too high, and fewer than 0.1 % by more than one.
type SketchPage struct {
	Until    int64 // log time from which it counts nothing: one window after the current period
	current  [pageCounters]uint16
	previous [pageCounters]uint16
}

// Add counts attempts of a caller.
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

// Count returns at least the attempts that were added for a caller within the window.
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

// Fields describes the page for its encoding.
func (p *SketchPage) Fields(c *wire.Codec) {
	c.Int(&p.Until)
	for i := range pageCounters {
		c.U16(&p.current[i])
		c.U16(&p.previous[i])
	}
	c.Extra().End()
}
