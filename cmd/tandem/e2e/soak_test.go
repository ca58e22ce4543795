//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/cmd/tandem/lab/load"
)

// usage is the resource usage of a node's process.
type usage struct {
	goroutines, descriptors int
	heap                    float64 // bytes in use
}

func (u usage) String() string {
	return fmt.Sprintf("%d goroutines, %d descriptors, %.1f MB", u.goroutines, u.descriptors, u.heap/1e6)
}

// use reads a node's resource usage from its metrics and from the kernel.
func (s *held) use(i int) usage {
	s.t.Helper()
	read := scraped(s.t, s.c.API(i), s.c.Token())
	metric := func(name string) float64 {
		f, found := read[name]
		if !found {
			s.t.Fatalf("no metric %s", name)
		}
		return f
	}
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", s.c.PID(i)))
	if err != nil {
		s.t.Fatal(err)
	}
	return usage{goroutines: int(metric("go_goroutines")), descriptors: len(files), heap: metric("go_memstats_heap_inuse_bytes")}
}

// soakFor returns the duration of the soak test, from the environment variable SOAK, such as "10m".
func soakFor(t *testing.T) time.Duration {
	t.Helper()
	if text := os.Getenv("SOAK"); text != "" {
		d, err := time.ParseDuration(text)
		if err != nil {
			t.Fatalf("SOAK: %v", err)
		}
		return d
	}
	return length(15*time.Second, 2*time.Hour)
}

// missed is the allowed failure rate in a soak test: one call in 10,000.
const missed = 1e-4

// A fault is injected every 20 s for a long time, during both long and short calls. No long call may be lost, and fewer
// than one in 10,000 short calls may fail. At the end, the ledger must balance and the nodes' resource usage must not
// have grown.
func TestSoak(t *testing.T) {
	every := length(10*time.Second, 20*time.Second)
	s := newHeld(t, holding{voice: length(20, 100), cps: 20})
	s.quiet()
	var before []usage
	for i := range s.c.Nodes() {
		before = append(before, s.use(i))
	}
	hangUp := s.short(length(5.0, 50.0), nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	rng := rand.New(rand.NewPCG(7, 7))
	for end, n := time.Now().Add(soakFor(t)), 0; time.Now().Before(end); n++ {
		next := time.Now().Add(every)
		s.quiet()
		if n%10 == 0 {
			for i := range s.c.Nodes() {
				t.Logf("before fault %d %s holds %s", n, s.c.Name(i), s.use(i))
			}
		}
		s.fault(ctx, n, rng.IntN(s.c.Nodes()))
		if up := s.established(); up != s.calls() {
			t.Fatalf("after fault %d %d of %d calls are up", n, up, s.calls())
		}
		time.Sleep(time.Until(next))
	}
	s.quiet()
	short := hangUp()
	for i := range s.c.Nodes() {
		first, now := before[i], usage{}
		within(t, 20*time.Second, s.c.Name(i)+" holds no more than at first", func() (bool, string) { // media sockets are kept for 10 s
			now = s.use(i)
			return now.goroutines <= first.goroutines*3/2+20 && now.descriptors <= first.descriptors*3/2+20 && now.heap <= first.heap*2+64<<20,
				fmt.Sprintf("%s at first, %s now", first, now)
		})
		t.Logf("%s: %s at first, %s now", s.c.Name(i), first, now)
	}
	good := answered(t, short)
	if failed := len(short) - len(good); float64(failed) > missed*float64(len(short)) {
		t.Errorf("%d of %d short calls failed", failed, len(short))
	}
	s.finish(good...)
}

// answered returns the short calls that succeeded, and logs the others.
func answered(t *testing.T, calls []load.Outcome) []load.Outcome {
	t.Helper()
	var good []load.Outcome
	var slowest time.Duration
	for _, o := range calls {
		if !o.Answered() || o.Cut || o.ByeLost {
			t.Logf("short call failed: %+v", o)
			continue
		}
		good = append(good, o)
		slowest = max(slowest, o.Setup)
	}
	t.Logf("%d short calls, %d of them failed, slowest set-up %v", len(calls), len(calls)-len(good), round(slowest))
	return good
}

// fault injects the nth fault into a node and waits until the node serves again.
func (s *held) fault(ctx context.Context, n, node int) {
	s.t.Helper()
	switch n % 4 {
	case 0:
		s.kill(node, false)
	case 1:
		s.kill(node, true)
	case 2:
		if err := s.c.Terminate(ctx, node); err != nil {
			s.t.Fatal(err)
		}
	case 3:
		pid := s.c.PID(node)
		for _, sig := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGCONT} {
			if err := syscall.Kill(pid, sig); err != nil {
				s.t.Fatal(err)
			}
			if sig == syscall.SIGSTOP {
				time.Sleep(2 * time.Second)
			}
		}
		return
	}
	time.Sleep(time.Second)
	if err := s.c.Run(node); err != nil {
		s.t.Fatal(err)
	}
	if err := s.c.Ready(ctx); err != nil {
		s.t.Fatal(err)
	}
}

// scraped reads the metrics from the API at an address, and returns the metrics that have no labels.
func scraped(t *testing.T, addr, token string) map[string]float64 {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if f, err := strconv.ParseFloat(value, 64); err == nil {
			out[name] = f
		}
	}
	return out
}
