package main

import (
	"fmt"
	"slices"
)

// sample holds one value of a measurement for each round.
type sample []float64

func (s *sample) add(value float64) { *s = append(*s, value) }

func (s sample) median() float64 { return percentile(s, 50) }

// format returns the median and the range, such as "1.20 (1.10–1.45)".
func (s sample) format(decimals int) string {
	if len(s) == 0 {
		return "not measured"
	}
	return fmt.Sprintf("%.*f (%.*f–%.*f)", decimals, s.median(), decimals, slices.Min(s), decimals, slices.Max(s))
}

// minRounds is the number of rounds from which their range says something about the noise.
const minRounds = 3

// ratio compares two samples round by round, so that a drift in the machine's speed cancels out. It gives no number if
// the rounds disagree on which value is higher, or if their ratios differ by more than a factor of two.
func ratio(ours, theirs sample) string {
	var ratios sample
	for i := range min(len(ours), len(theirs)) {
		ratios.add(ours[i] / theirs[i])
	}
	if len(ratios) < minRounds {
		return "too few rounds"
	}
	if low, high := slices.Min(ratios), slices.Max(ratios); high/low <= 2 && (low > 1 || low > 0 && high < 1) {
		return ratios.format(2)
	}
	return "within the noise"
}

// percentile returns the value below which p percent of the values lie, or 0 if there are none.
func percentile(values []float64, p int) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[len(values)*p/100]
}
