//go:build e2e

package e2e_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/billing"
	"tandem/node/client"
	"tandem/node/notify/webhook"
)

// hookReceiver keeps the bodies of signed messages, and refuses every fifth request.
func hookReceiver(t *testing.T) (url string, received func() string) {
	var mu sync.Mutex // guards bodies and requests
	var bodies strings.Builder
	requests := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a truncated body fails the signature check
		mu.Lock()
		defer mu.Unlock()
		if requests++; requests%5 == 0 || webhook.Verify(sinkPassword, r.Header, body, time.Now()) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		bodies.Write(body)
	}))
	t.Cleanup(server.Close)
	return server.URL, func() string {
		mu.Lock()
		defer mu.Unlock()
		return bodies.String()
	}
}

func (l *lab) sinkCursor(id string) uint64 {
	k, _, _ := l.api.Sink(l.t.Context(), id) // 0 during an election
	return k.Cursor
}

func concatenated(pattern ...string) (text string) {
	names, _ := filepath.Glob(filepath.Join(pattern...))
	for _, name := range names {
		b, _ := os.ReadFile(name) // a read error shows in the comparison
		text += string(b)
	}
	return text
}

// The servers are killed five times and each node once; the full-length run has 50 calls per second. Each target
// receives each CDR once, and subscribers miss no event.
func TestSinksSurvive(t *testing.T) {
	l, servers := newLab(t, "10000", ""), sinkServers(t)
	for _, s := range servers {
		l.must("cdr", "sink", "create", s.kind, "--type", s.kind, "--url", s.url, "--username", s.user, "--password", sinkPassword)
	}
	cdrURL, postedCDRs := hookReceiver(t)
	eventURL, postedEvents := hookReceiver(t)
	l.must("cdr", "sink", "create", "webhook", "--type", "webhook", "--url", cdrURL, "--password", sinkPassword)
	l.must("cdr", "sink", "create", "events", "--type", "events", "--url", eventURL, "--password", sinkPassword, "--topics", "call")
	l.must("cdr", "sink", "create", "files", "--type", "file", "--node", "n2", "--format", "jsonl")
	follower := start(t, l.dir, "events", l.binary, "calls", "events", "--topics", "call", "--after", "1-1-0", "--token", l.token, "--addr", strings.Join(l.addrs(), ","))

	l.mainCarrier("carrier")
	cps, seconds := length(15, 50), length(18, 90)
	customers := l.customers(traffic{
		prefix: "49", caller: "442079460000", cps: cps, calls: seconds * cps, talk: time.Second,
		args: []string{"-max_invite_retrans", "6", "-max_non_invite_retrans", "10"},
	})
	for round := range 5 {
		for _, s := range servers {
			within(t, time.Minute, s.kind+" gets CDRs", func() (bool, string) {
				return l.sinkCursor(s.kind) > uint64((round+1)*seconds*cps/7), ""
			})
			s.proc.kill()
		}
		if round < len(l.nodes) { // sinks move between nodes in name order, so this node is delivering
			l.kill(l.nodes[round], time.Second)
		}
		for _, s := range servers {
			s.start()
		}
	}
	l.finish(customers, time.Duration(seconds+45)*time.Second)
	cdrs := l.settled(100 * time.Second).cdrs
	within(t, time.Minute, "no backlog", func() (bool, string) {
		sinks := all(t, client.ObjectQuery{}, l.api.Sinks)
		return !slices.ContainsFunc(sinks, func(k client.Sink) bool { return k.Backlog > 0 }), fmt.Sprint(sinks)
	})
	t.Log("\n" + l.must("cdr", "sink", "list"))

	fees, total := map[string]billing.Amount{}, billing.Amount(0)
	for _, c := range cdrs {
		if c.Aggregate == 0 {
			total, fees[c.Call] = total+c.Fee-fees[c.Call], c.Fee
		}
	}
	for _, s := range servers {
		ids, err := s.ids()
		if eachOnce(t, s.kind, ids, len(cdrs)); err != nil {
			t.Error(err)
		}
		if s.sql != nil {
			text, err := s.sql("SELECT sum(fee) FROM tandem_cdr_calls")
			if sum, _ := billing.ParseAmount(text); sum != total || sum == 0 {
				t.Errorf("%s has fees of %s, the cluster of %s: %v", s.kind, text, total, err)
			}
		}
	}
	eachOnce(t, "webhook", withoutRepeats(submatches(jsonID, postedCDRs())), len(cdrs))
	eachOnce(t, "files", submatches(jsonID, concatenated(l.dir, "cluster", "n2", "export", "files", "2*")), len(cdrs))
	within(t, 30*time.Second, "the stream has each event once, and the webhook has the same", func() (bool, string) {
		text := concatenated(follower.log)
		streamed, posted := slices.Sorted(slices.Values(submatches(jsonID, text))), withoutRepeats(submatches(jsonID, postedEvents()))
		ends := strings.Count(text, `"call.ended"`)
		return ends == len(fees) && slices.Equal(streamed, posted), fmt.Sprintf("%d ends of %d calls; %d streamed, %d posted", ends, len(fees), len(streamed), len(posted))
	})
}

// A third-party capture server must be able to read both legs of a call from our HEP packets.
func TestSinkOfSIPMessages(t *testing.T) {
	l := newLab(t, "100", "")
	start(t, l.dir, "sngrep", "sngrep", "-F", "-N", "-q", "-L", "udp:"+sinkIP+":9060", "-O", "hep.pcap")
	l.mainCarrier("carrier")
	captured := func() (caller, callee bool) {
		l.finish(l.customers(traffic{prefix: "49", caller: "442079460000", cps: 30, calls: 3, talk: 100 * time.Millisecond}), time.Minute)
		cdrs := l.settled(time.Minute).cdrs
		last, pcap := cdrs[len(cdrs)-1], concatenated(l.dir, "hep.pcap")
		return strings.Contains(pcap, "Call-ID: "+last.SIPCallIDA), strings.Contains(pcap, "Call-ID: "+last.SIPCallIDB)
	}
	if caller, callee := captured(); caller || callee {
		t.Fatal("sngrep sees calls without a sink")
	}
	l.must("cdr", "sink", "create", "homer", "--type", "hep", "--url", "udp://"+sinkIP)
	within(t, 30*time.Second, "sngrep has both legs", func() (bool, string) {
		caller, callee := captured()
		return caller && callee, l.must("cdr", "sink", "list")
	})
}
