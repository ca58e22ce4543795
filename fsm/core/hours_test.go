package core_test

import (
	"math/bits"
	"testing"

	"tandem/fsm/core"
)

func TestWeekOfHours(t *testing.T) {
	const day = 24 * 60
	for _, tt := range []struct {
		hours            string
		minutes, in, out int
	}{
		{"mon-sun", 7 * day, 7*day - 1, 7 * day},
		{"tue 08:00-08:00", day, day, 2 * day},
		{"mon-fri 08:00-18:00", 5 * 600, 4*day + 8*60, 18 * 60},
		{"12:00-24:00", 7 * 720, day - 1, day},
		// an overnight range belongs to the day on which it starts
		{"sun 22:00-06:00; mon 05:00-07:00", 9 * 60, 0, 6 * day},
	} {
		hours, err := core.ParseHours(tt.hours)
		if err != nil {
			t.Fatal(err)
		}
		week, minutes := hours.Week(), 0
		for _, word := range week {
			minutes += bits.OnesCount64(word)
		}
		has := func(minute int) bool { return week[minute/64]>>(minute%64)&1 == 1 }
		if minutes != tt.minutes || !has(tt.in) || has(tt.out) {
			t.Errorf("%s: %d minutes, want %d; has %d: %v, has %d: %v", tt.hours, minutes, tt.minutes, tt.in, has(tt.in), tt.out, has(tt.out))
		}
	}
}
