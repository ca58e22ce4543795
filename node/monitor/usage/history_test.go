package usage

import (
	"slices"
	"testing"
	"time"

	"tandem/node/client"
)

func TestHistory(t *testing.T) {
	dir, hour := t.TempDir(), time.Now().UTC().Truncate(time.Hour).Add(-time.Hour)
	at := func(minute int, cpu float64, latency time.Duration) client.Usage {
		return client.Usage{From: client.Time{Time: hour.Add(time.Duration(minute) * time.Minute)}, CPU: cpu, CommitLatency: client.Seconds(latency)}
	}
	for _, u := range []client.Usage{at(6-keptMinutes, 99, 0), at(0, 10, 0), at(1, 30, time.Millisecond), at(10, 5.25, 0), at(15, 99, 0)} {
		if err := historyIn(dir).write(u); err != nil {
			t.Fatal(err)
		}
	}
	got, want := historyIn(dir).read(hour.Add(15*time.Minute), 15, 5), []client.Usage{at(0, 20, time.Millisecond), at(10, 5.25, 0)}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if s := storedIn(dir); s.Other == 0 || s.CDRs != 0 {
		t.Errorf("stored: %+v", s)
	}
}
