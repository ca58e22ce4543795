// Command compare benchmarks a three-node Tandem cluster against Kamailio and rtpengine, one after another and under
// the same load. It prints a Markdown table with the ratios, and draws the CPU time and the latency against the load as
// an SVG file. `make compare` runs it.
//
// The other programs run as separate processes and are not linked in. SIPp places the calls without voice. Compare
// uses fixed addresses and ports, so run it in a private network namespace and on an otherwise idle machine.
package main

import (
	"context"
	"embed"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

//go:embed peers
var peerFiles embed.FS

// comparison holds the settings and the results of one run.
type comparison struct {
	exe, dir        string
	rates           []int // calls per second
	each, talk      time.Duration
	rounds          int
	held, voices    int
	browsers        int
	counts, packets bool

	idle                    sample           // cores that the idle cluster uses
	direct                  turn             // calls without a switch, as the baseline of the latency
	turns                   [][switches]turn // one for each rate
	kernel, user, rtpengine relayed
	whole                   [len(wholeKinds)]whole
	browser                 [len(browserSuites)]browserCost
	work                    []work
	memory                  float64 // bytes per held call
}

// The compared switches.
const (
	tandem = iota
	pair
	kamailio
	switches
)

var switchNames = [switches]string{tandem: "Tandem, three nodes", pair: "Kamailio with rtpengine", kamailio: "Kamailio alone"}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	if stop(); err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	var c comparison
	flag.StringVar(&c.exe, "exe", "bin/tandem", "the tandem program to measure")
	flag.DurationVar(&c.each, "each", 10*time.Second, "duration of each turn")
	flag.DurationVar(&c.talk, "talk", time.Minute, "duration of a whole call; 0 skips this measurement")
	flag.IntVar(&c.rounds, "rounds", 3, "number of turns of each program at each load")
	flag.IntVar(&c.held, "held", 10000, "number of held calls for measuring memory; 0 skips this measurement")
	flag.IntVar(&c.voices, "voices", 250, "number of calls with RTP")
	flag.IntVar(&c.browsers, "browsers", 300, "number of calls from browsers; 0 skips this measurement")
	flag.BoolVar(&c.packets, "packets", true, "measure the relays alone, per packet")
	flag.BoolVar(&c.counts, "counts", true, "count the allocations, log bytes and system calls per call")
	rates := flag.String("rates", "200,500,1000,2000", "calls per second; an empty list skips this measurement")
	chart := flag.String("svg", "bin/compare.svg", "file for the chart")
	flag.Parse()
	for word := range strings.FieldsFuncSeq(*rates, func(r rune) bool { return r == ',' }) {
		rate, err := strconv.Atoi(word)
		if err != nil || rate < 1 {
			return fmt.Errorf("invalid rate %q: give calls per second, such as 200,1000", word)
		}
		c.rates = append(c.rates, rate)
	}
	if slices.Sort(c.rates); c.rounds < 1 || c.voices < 1 || c.each < time.Second {
		return errors.New("-rounds and -voices must be at least 1, and -each at least 1s")
	}
	if c.dir, err = os.MkdirTemp("", "tandem-compare-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(c.dir)) }()
	if err := os.CopyFS(c.dir, peerFiles); err != nil {
		return err
	}
	// The results of the finished measurements are printed even if a later measurement fails.
	for _, measure := range []func(context.Context) error{c.measureWholeCalls, c.measureCalls, c.countWork, c.measureRelays, c.measureBrowsers, c.measureMemory} {
		err = errors.Join(err, measure(ctx))
	}
	fmt.Print(c.table())
	if len(c.turns) > 0 {
		err = errors.Join(err, os.WriteFile(*chart, c.chart(), 0o644))
	}
	return err
}

func progress(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }

// sleep waits for the given time or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	<-ctx.Done()
}
