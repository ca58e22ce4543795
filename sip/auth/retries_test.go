package auth_test

import (
	"testing"
	"time"

	"tandem/sip/auth"
)

func TestRetries(t *testing.T) {
	const challenge = `Digest realm="a", nonce="b"`
	for _, c := range []struct {
		name, challenge string
		limit, want     uint32
		pause           time.Duration
	}{
		{"no retries", challenge, 0, 0, 0},
		{"wrong password", challenge, 3, 1, 0},
		{"stale nonces", challenge + ", stale=true", 3, 3, 0},
		{"slow stale nonces", challenge + ", stale=true", 3, 2, 6 * time.Second},
	} {
		var r auth.Retries
		got, refusal := uint32(0), auth.Refusal{Status: 401, Challenges: []string{c.challenge}}
		for now := time.Now(); r.Allow(now, refusal, c.limit, 10*time.Second); now = now.Add(c.pause) {
			got++
		}
		if got != c.want {
			t.Errorf("%s: %d retries, want %d", c.name, got, c.want)
		}
	}
}
