//go:build e2e

package main

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"tandem/cmd/tandem/lab/bench"
	"tandem/cmd/tandem/lab/demo"
	"tandem/cmd/tandem/lab/local"
	"tandem/cmd/tandem/lab/verdict"
)

// asProgram is the environment variable that makes the test binary act as the tandem program. The demo and the
// benchmark start their nodes this way.
const asProgram = "TANDEM_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// loopback returns loopback addresses that only the tests use, so that a real demo can run at the same time.
func loopback(from, to byte) []netip.Addr {
	var out []netip.Addr
	for i := from; i <= to; i++ {
		out = append(out, netip.AddrFrom4([4]byte{127, 0, 0, i}))
	}
	return out
}

func demoConfig(out io.Writer) demo.Config {
	return demo.Config{
		Exe: os.Args[0], Env: []string{asProgram + "=1"}, Duration: 24 * time.Second, CPS: 10, Talk: 5 * time.Second, Rates: 500, Out: out,
		Silence: 3 * time.Second, // the voice must return, but other tests share the CPU
		Nodes:   loopback(34, 36), Customers: loopback(37, 38), Carrier: loopback(39, 40),
	}
}

// empty checks that nothing was left in the directory for temporary files.
func empty(t *testing.T) {
	t.Helper()
	left, err := os.ReadDir(os.TempDir())
	if err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// The demo must pass its checks and leave no files behind.
func TestDemo(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	var out strings.Builder
	v, err := demo.Run(t.Context(), demoConfig(&out))
	if err != nil {
		t.Fatalf("%v\n%s", err, out.String())
	}
	if !v.Kept() || v.Has(verdict.NotChecked) {
		t.Errorf("%s%s", out.String(), v)
	}
	empty(t)
}

// stopper interrupts the demo when the demo prints that the leader was killed.
type stopper struct {
	strings.Builder
	stop context.CancelFunc
}

func (s *stopper) Write(b []byte) (int, error) {
	if strings.Contains(string(b), "kill -9") {
		s.stop()
	}
	return s.Builder.Write(b)
}

// Ctrl-C at the worst moment must leave neither files nor processes behind, so that the next demo finds its ports free.
func TestInterruptedDemo(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &stopper{stop: cancel}
	cfg := demoConfig(out)
	cfg.Duration /= 2
	if _, err := demo.Run(ctx, cfg); !errors.Is(err, context.Canceled) {
		t.Errorf("%v\n%s", err, out.String())
	}
	empty(t)
	for _, ip := range cfg.Nodes {
		l, err := net.Listen("tcp", netip.AddrPortFrom(ip, 7946).String())
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
	}
}

// The benchmark must report a result for each step, and no call may fail.
func TestBench(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	var results []bench.Result
	err := bench.Run(t.Context(), bench.Config{
		Exe: os.Args[0], Env: []string{asProgram + "=1"}, Steps: []float64{20}, Each: 2 * time.Second, Talk: 200 * time.Millisecond, Held: 20,
		Report: func(r bench.Result) { results = append(results, r) },
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(results) != 3 {
		t.Fatalf("results %+v", results)
	}
	for _, r := range results[1:] {
		if r.Calls == 0 || r.Failed > 0 || r.SetupP50 == 0 {
			t.Errorf("result %+v", r)
		}
	}
	if r := results[1]; r.CPUPer <= 0 || r.Entries <= 0 {
		t.Errorf("result %+v", r)
	}
}

// Every attempt of a dialler must reach the second carrier, whether or not it is answered.
func TestBenchDialler(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	var last bench.Result
	err := bench.Run(t.Context(), bench.Config{
		Exe: os.Args[0], Env: []string{asProgram + "=1"}, Steps: []float64{20}, Each: time.Second, Talk: 100 * time.Millisecond, Dialler: true,
		Report: func(r bench.Result) { last = r },
	})
	if err != nil || last.Calls != 20 || last.Failed > 0 || last.SetupP50 == 0 {
		t.Errorf("result %+v, error %v", last, err)
	}
}

// The same holds if the dialler and both carriers speak H.323.
func TestBenchH323(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	var last bench.Result
	err := bench.Run(t.Context(), bench.Config{
		Exe: os.Args[0], Env: []string{asProgram + "=1"}, Steps: []float64{20}, Each: time.Second, Talk: 100 * time.Millisecond, Dialler: true,
		H323: true, Report: func(r bench.Result) { last = r },
	})
	if err != nil || last.Calls != 20 || last.Failed > 0 || last.SetupP50 == 0 {
		t.Errorf("result %+v, error %v", last, err)
	}
}

// If a node cannot start, the command must fail at once with the node's own error message.
func TestNodeThatCannotStart(t *testing.T) {
	_, err := local.Start(t.Context(), local.Config{Exe: "/bin/false", Dir: t.TempDir(), IPs: loopback(30, 30)})
	if err == nil || !strings.Contains(err.Error(), "ended: exit status 1") {
		t.Error(err)
	}
}
