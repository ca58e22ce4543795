package view

import (
	"testing"
	"time"
)

func TestDailyCostOfPartialDays(t *testing.T) {
	for period, want := range map[time.Duration]float64{0: 14400, 6 * time.Hour: 2400, day: 600, 36 * time.Hour: 400} {
		if got := perDay(600, period); got != want {
			t.Errorf("600 in %v is %v a day, want %v", period, got, want)
		}
	}
}
