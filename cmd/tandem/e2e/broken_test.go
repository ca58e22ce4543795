//go:build e2e

package e2e_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// longestSilence is the time within which a node must respond, even after a malformed message. The short run only
// requires a response, because it shares the CPU with other tests.
func longestSilence() time.Duration { return length(10*time.Second, 500*time.Millisecond) }

// damages lists ways to corrupt a line of a message. L stands for the whole line, N for the name before its first
// separator, and V for the value after the separator.
var damages = []string{
	"", "L\r\nL", "N", "N:", "N :V", "N:\r\n V", "N;V", ":V", "n: V", "L\rL", "L\nL", " L", "L\x00", "L\xff\xfe", "N: \"V", "N: <V", "N: V>",
	"N: -1", "N: 99999999999999999999", "N: 0x10", "N: %00%0d%0a", "N: V;V;V", "N: V,V", "N=V", "L\r\n\r\nL", "L" + strings.Repeat(";a=b", 1000),
	"N: " + strings.Repeat(",", 3000), "N: " + strings.Repeat("(", 3000), "N: " + strings.Repeat("9", 9000), strings.Repeat("L\r\n", 50),
}

// breaks returns a message with some of its lines broken.
func breaks(r *rand.Rand, text string) string {
	lines := strings.Split(text, "\r\n")
	for range 1 + r.IntN(3) {
		at := r.IntN(len(lines))
		line := lines[at]
		name, value := line, ""
		if i := strings.IndexAny(line, ":= "); i >= 0 {
			name, value = line[:i], line[i+1:]
		}
		lines[at] = strings.NewReplacer("L", line, "N", name, "V", value).Replace(damages[r.IntN(len(damages))])
	}
	return strings.Join(lines, "\r\n")
}

// broken sends thousands of INVITEs with one to three defects each. After each INVITE, it checks that the node still
// responds.
func (l *lab) broken(t *testing.T) {
	customer, asker := newRaw(t, customerIP), newRaw(t, customerIP) // retransmitted rejections fill the customer's socket
	var slowest time.Duration
	for i := range length(2000, 50_000) {
		m := l.nodes[i%len(l.nodes)]
		invite := strings.ReplaceAll(outside("INVITE", m, customer, fmt.Sprintf("broken%d", i)), "4930123456", "7730123456") // this number has no rate
		text := breaks(rand.New(rand.NewPCG(uint64(i), 0)), invite)
		customer.send(m, text)
		began := time.Now()
		if asker.ask(m, outside("OPTIONS", m, asker, fmt.Sprintf("alive%d", i)), longestSilence()) == "" {
			t.Fatalf("%s is silent after\n%q", m.name, text)
		}
		slowest = max(slowest, time.Since(began))
	}
	t.Logf("answered after %v at most", slowest)
}
