package pace

import (
	"testing"
	"time"
)

func TestUploadPausesAfterSlowCommits(t *testing.T) {
	const ms = time.Millisecond
	var u Upload
	for _, phase := range []struct {
		name         string
		chunks       int
		commit, want time.Duration // want is the last pause
	}{
		{"first chunk", 1, 20 * ms, 6 * ms},
		{"one site", 100, 3 * ms, 6 * ms},
		{"garbage collection", 1, 11 * ms, 22 * ms},
		{"fast commit", 1, ms, 6 * ms},
		{"election", 1, 5 * time.Second, 40 * ms},
		{"slow commit after the election", 1, 30 * ms, 40 * ms},
		{"distant sites", 150, 80 * ms, 6 * ms},
		{"one site again", 150, 3 * ms, 6 * ms},
		{"next garbage collection", 1, 11 * ms, 22 * ms},
	} {
		var got time.Duration
		for range phase.chunks {
			got = u.Pause(phase.commit)
		}
		if got.Round(ms) != phase.want {
			t.Errorf("%s: pause of %v, want %v", phase.name, got, phase.want)
		}
	}
}
