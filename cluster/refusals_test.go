package cluster

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Unauthenticated traffic causes at most one log line per minute for each source, whatever its volume.
func TestRefusalsAreCountedNotLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text strings.Builder
		refusals := NewRefusals(slog.New(slog.NewTextHandler(&text, nil)))
		log := newGossipLogger(refusals.log, refusals)
		log.Print("[DEBUG] memberlist: Stream connection from=10.0.0.2:4711") // from a member
		for range 3000 {
			log.Printf("[ERR] memberlist: discarding packet with unacceptable label %q: from=192.0.2.9:4711", "from=x")
		}
		if n := strings.Count(text.String(), "\n"); n != 1 || refusals.Total() != 3000 {
			t.Errorf("%d lines for %d refusals:\n%s", n, refusals.Total(), text.String())
		}
		time.Sleep(refusalsEvery)
		log.Printf("[ERR] memberlist: Decrypt packet failed: no key from=192.0.2.9:4712")
		if !strings.Contains(text.String(), "since_last_line=2999") {
			t.Errorf("the next line does not say how many there were:\n%s", text.String())
		}
		for i := range 10 * maxRefused {
			refusals.Note(netip.MustParseAddr(fmt.Sprintf("10.%d.%d.1", i>>8, i&255)), "no certificate")
		}
		if n := strings.Count(text.String(), "\n"); n > 100 {
			t.Errorf("%d lines for forged sources", n)
		}
		if len(refusals.by) > maxRefused+1 {
			t.Errorf("%d sources are remembered", len(refusals.by))
		}
	})
}
