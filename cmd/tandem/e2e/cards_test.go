//go:build e2e

package e2e_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestCallingCard has a third-party softphone dial an access number and enter a PIN. The call's node is killed between
// two digits. The caller must hear its balance and be connected, and the card must pay for the call.
func TestCallingCard(t *testing.T) {
	l := newLab(t, "10", "")
	l.carrier("carrier", "carrier", carrierPort, nil, "-rtp_echo")
	const askTone, balanceTone = 700, 1100
	for prompt, hz := range map[string]int{"enter-pin": askTone, "balance": balanceTone} { // uploads replace the built-in prompts
		writeTone(t, filepath.Join(l.dir, "prompt.wav"), hz)
		l.must("calls", "sound", "import", prompt, "prompt.wav")
	}
	l.must("number", "access", "create", "800", "--service", "cards", "--free")
	l.must("account", "card", "batch", "create", "b", "--value", "5", "--currency", "USD", "--rate-table", "sell")
	l.must("account", "card", "generate", "b", "1", "pins.csv")
	l.must("account", "card", "activate", "b")
	file, err := os.ReadFile(filepath.Join(l.dir, "pins.csv"))
	if err != nil {
		t.Fatal(err)
	}
	pin := strings.TrimSpace(string(file[strings.LastIndex(string(file), ",")+1:]))

	owner := l.nodes[0]
	set := l.phone("3301", owner, baresipTone)
	set.Addr, set.Control, set.Ports = "127.0.0.1:5071", "127.0.0.1:5080", "41000-41100"
	l.must("phone", "set", "3301", "--codecs", "PCMA") // the carrier always answers with PCMA
	phone := newBaresip(t, set)
	phone.do("dial", "sip:800@tandem")
	phone.wait("CALL_ESTABLISHED")
	phone.hears(askTone)
	pressed := 0
	press := func(keys string) {
		for _, key := range keys {
			phone.do("sndcode", string(key))
			pressed++
			within(t, 5*time.Second, "the node has the key", func() (bool, string) { return l.hasCounted(owner, "menu-key", pressed), string(key) })
		}
	}
	press(pin[:6])
	l.must("param", "set", "ROUTE_QUALITY_CALLS", "21") // this commit follows the commit of the last key
	owner.proc.kill()
	within(t, 10*time.Second, "another node has the call", func() (bool, string) {
		i := slices.IndexFunc(l.nodes[1:], func(m *member) bool { return l.hasCounted(m, "adopted", 1) })
		owner, pressed = l.nodes[1+i], 0
		return i >= 0, "no node has adopted it"
	})
	press(pin[6:])
	phone.hears(balanceTone)
	press("3399#")
	within(t, 20*time.Second, "the number is dialled after the talk time was said", func() (bool, string) {
		return l.hasCounted(owner, "try", 1), "no attempt"
	})
	phone.hears(baresipTone) // the carrier sends back what it gets
	phone.do("hangup", "")
	phone.wait("CALL_CLOSED")

	l.start(l.nodes[0])
	l.ready()
	books := l.settled(10 * time.Second)
	cards, err := l.api.Cards(t.Context(), "b")
	if err != nil || len(books.cdrs) != 2 {
		t.Fatalf("CDRs %+v: %v", books.cdrs, err)
	}
	access, dialled := books.cdrs[0], books.cdrs[1]
	if access.Callee != "800" {
		access, dialled = dialled, access
	}
	if access.Fee != 0 || dialled.Account != "card.b-00001" || dialled.Fee == 0 || dialled.Fee != cards.Items[0].Spent {
		t.Errorf("access %+v\ndialled %+v\ncard %+v", access, dialled, cards.Items[0])
	}
}

// hasCounted reports whether a node has counted an event of call control exactly n times.
func (l *lab) hasCounted(m *member, event string, n int) bool {
	return strings.Contains(l.metrics(m), fmt.Sprintf("tandem_call_events_total{event=%q} %d\n", event, n))
}

// metrics returns a node's metrics, or "" if the node does not respond.
func (l *lab) metrics(m *member) string {
	req, err := http.NewRequestWithContext(l.t.Context(), http.MethodGet, "http://"+m.http()+"/metrics", nil)
	if err != nil {
		l.t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+l.token)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return ""
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body) // a partial response just lacks some lines
	return string(text)
}
