package main

import "testing"

func TestRatio(t *testing.T) {
	for _, c := range []struct {
		ours, theirs sample
		want         string
	}{
		{sample{2, 4.4, 5.4}, sample{1, 2, 3}, "2.00 (1.80–2.20)"},
		{sample{2, 2}, sample{1, 1}, "too few rounds"},
		{sample{0.9, 1.1, 1.2}, sample{1, 1, 1}, "within the noise"},
		{sample{1.4, 7.2, 3}, sample{20, 20, 20}, "within the noise"},
		{sample{-1, -1, -1}, sample{20, 20, 20}, "within the noise"},
		{sample{1, 1, 1}, sample{0, 0, 0}, "within the noise"},
	} {
		if got := ratio(c.ours, c.theirs); got != c.want {
			t.Errorf("ratio(%v, %v) = %q, want %q", c.ours, c.theirs, got, c.want)
		}
	}
}
