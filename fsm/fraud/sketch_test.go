package fraud

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestSketchNeverCountsTooFew(t *testing.T) {
	const window = 1000
	var p SketchPage
	rng, added, now := rand.New(rand.NewPCG(1, 2)), map[uint64][]int64{}, int64(1)
	for range 10_000 {
		now += rng.Int64N(10)
		caller, want := rng.Uint64N(100)*0x9e3779b97f4a7c15, 0
		for _, at := range added[caller] {
			if at > now-window {
				want++
			}
		}
		if got := p.Count(caller, window*time.Microsecond, now); got < want {
			t.Fatalf("%d attempts counted, %d made", got, want)
		}
		p.Add(caller, 1, window*time.Microsecond, now)
		added[caller] = append(added[caller], now)
		if got := p.Count(caller, window*time.Microsecond, now+2*window); got != 0 {
			t.Fatalf("%d attempts still count after two windows", got)
		}
	}
}

// TestSketchError checks the documented error rate of the sketch, scaled down to a sixteenth of the pages and callers.
func TestSketchError(t *testing.T) {
	const callers = 1_000_000 / 16
	pages, rng := make([]SketchPage, SketchPages/16), rand.New(rand.NewPCG(1, 2))
	for range callers {
		pages[rng.IntN(len(pages))].Add(rng.Uint64(), 1, time.Minute, 1)
	}
	var byError [3]int
	for range callers {
		byError[min(pages[rng.IntN(len(pages))].Count(rng.Uint64(), time.Minute, 1), 2)]++
	}
	if byError[0] < callers*8/10 || byError[2] > callers/1000 {
		t.Errorf("exact, one too high, more: %v", byError)
	}
}
