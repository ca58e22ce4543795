package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/lab/bench"
)

func (a commands) benchCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "bench", Args: cobra.NoArgs, Short: "Benchmark three nodes on this machine",
		Long: "Starts three nodes on 127.0.0.21 to 23 and places calls at each call rate given in --cps. It prints the CPU time\n" +
			"per call, the set-up times, the number of committed Raft log entries, and the memory per live call.\n" +
			"With --dialler, it simulates an autodialler: every call tries two routes, and 75% of the calls are not answered.\n" +
			"With --h323, it places the same calls as --dialler, but the customer and the carriers speak H.323.\n" +
			"With --kill, it keeps some answered calls connected (--held sets how many) and adds autodialler traffic. It then\n" +
			"kills the leader, and checks all calls and charges.\n" +
			"With --events, it places no calls and measures only how fast the cluster commits commands.\n" +
			"The test callers and carrier are not measured, but they share the machine. To measure overload, add --split-cores.",
	}
	f := cmd.Flags()
	cps := f.Float64Slice("cps", []float64{50, 200}, "call rates to measure, in calls per second")
	each := f.Duration("each", 10*time.Second, "how long to measure each rate")
	rounds := f.Int("rounds", 1, "repeat all rates this many times and combine the results; use this if the machine's speed varies")
	talk := f.Duration("talk", time.Second, "talk time of each call")
	cli.AliasFlags(cmd, map[string]string{"hold": "talk"}) // VOS3000 calls the talk time "hold time"
	rtp := f.Bool("rtp", false, "send RTP in each call")
	rates := f.Float64Slice("events", nil, "instead of calls, measure these rates of commands per second, such as 300,1000,3000")
	held := f.Int("held", 1000, "number of concurrent calls for measuring memory; 0 skips this measurement")
	signalling := f.Bool("signalling", false, "do not relay media, which allows tens of thousands of concurrent calls")
	one := f.Bool("one-node", false, "place all calls at the first node")
	split := f.Bool("split-cores", false, "give half of the cores to the nodes and the rest to the callers and the carrier")
	dialler := f.Bool("dialler", false, "place a dialler's calls, and do not measure memory")
	h323 := f.Bool("h323", false, "place a dialler's calls over H.323 instead of SIP")
	kill := f.Bool("kill", false, "kill the leader while a dialler calls at the first rate, and print a verdict; with --rounds, kill and restart a node in each round")
	voices := f.Int("voices", 0, "with --kill, the number of held calls that send RTP")
	cmd.MarkFlagsMutuallyExclusive("rtp", "dialler")
	cmd.MarkFlagsMutuallyExclusive("rtp", "kill", "events")
	cmd.MarkFlagsMutuallyExclusive("h323", "rtp", "kill", "events")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		exe, err := os.Executable()
		if err != nil {
			return err
		}
		if len(*rates) > 0 {
			return a.benchEvents(cmd.Context(), bench.Config{Exe: exe, Each: *each}, *rates)
		}
		if len(*cps) == 0 || slices.Min(*cps) <= 0 || *held < 0 || *voices < 0 {
			return errors.New("bench: --cps must be above 0, and --held and --voices must not be negative")
		}
		cfg := bench.Config{
			Exe: exe, Steps: *cps, Each: *each, Rounds: *rounds, Talk: *talk, RTP: *rtp, Held: *held, Voices: *voices,
			Dialler: *dialler || *h323, H323: *h323, Signalling: *signalling, OneNode: *one, SplitCores: *split,
		}
		if *kill {
			return a.benchFailover(cmd.Context(), cfg)
		}
		return a.benchCalls(cmd.Context(), cfg)
	}
	return cmd
}

func (a commands) benchCalls(ctx context.Context, cfg bench.Config) error {
	var results []bench.Result
	cfg.Report = func(r bench.Result) {
		results = append(results, r)
		if r.CPS > 0 {
			fmt.Fprintf(a.ErrOut, "%g calls/s: %d calls, %d failed\n", r.CPS, r.Calls, r.Failed)
		}
	}
	if err := bench.Run(ctx, cfg); err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	return render.List(a.Printer(), results, benchColumns())
}

func (a commands) benchFailover(ctx context.Context, cfg bench.Config) error {
	v, err := bench.Failover(ctx, cfg)
	if err == nil {
		err = a.printVerdict(v)
	}
	switch {
	case err != nil:
		return fmt.Errorf("bench: %w", err)
	case !v.Kept():
		return &cli.Failure{
			Code: cli.ExitBreached, What: "the benchmark's checks failed", Why: "see the failed lines above",
			Next: "repeat on an idle machine, or with a lower --cps",
		}
	}
	return nil
}

func (a commands) benchEvents(ctx context.Context, cfg bench.Config, rates []float64) error {
	var results []bench.EventResult
	err := bench.Events(ctx, cfg, rates, func(r bench.EventResult) {
		results = append(results, r)
		fmt.Fprintf(a.ErrOut, "%g events/s: %d events, %d failed\n", r.Rate, r.Events, r.Failed)
	})
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	type R = bench.EventResult
	return render.List(a.Printer(), results, []render.Column[R]{
		cli.Col("ASKED/S", func(r R) any { return uint32(r.Rate) }),
		cli.Col("EVENTS/S", func(r R) any { return uint32(r.PerSec) }),
		cli.Col("FAILED", func(r R) any { return r.Failed }),
		cli.Col("ENTRIES/S", func(r R) any { return uint32(r.Entries) }),
		cli.Col("LATENCY P50", func(r R) any { return micros(r.P50) }),
		cli.Col("P99", func(r R) any { return micros(r.P99) }),
		cli.Col("CPU PER EVENT", func(r R) any { return micros(r.CPU) }),
		cli.Col("CPU PER EMPTY REQUEST", func(r R) any { return micros(r.API) }),
	})
}

func benchColumns() []render.Column[bench.Result] {
	type R = bench.Result
	return []render.Column[R]{
		cli.Col("CALLS/S", func(r R) any { return uint32(r.CPS) }),
		cli.Col("CALLS", func(r R) any { return r.Calls }),
		cli.Col("FAILED", func(r R) any { return r.Failed }),
		cli.Col("WITH 503", func(r R) any { return r.Shed }),
		cli.Col("SERVED/S", func(r R) any { return uint32(r.Served) }),
		cli.Col("SETUP P50", func(r R) any { return micros(r.SetupP50) }),
		cli.Col("P99", func(r R) any { return micros(r.SetupP99) }),
		cli.Col("MAX", func(r R) any { return micros(r.SetupMax) }),
		cli.Col("CORES", func(r R) any { return fmt.Sprintf("%.2f", r.CPU) }),
		cli.Col("CPU PER CALL", func(r R) any { return micros(r.CPUPer) }),
		cli.Col("EVENTS/S", func(r R) any { return cli.OrNone(uint64(r.Events)) }),
		cli.Col("ENTRIES/S", func(r R) any { return cli.OrNone(uint64(r.Entries)) }),
		cli.Col("BYTES PER HELD CALL", func(r R) any { return cli.OrNone(uint64(max(0, r.MemoryPer))) }),
	}
}

func micros(d time.Duration) any {
	if d == 0 {
		return nil
	}
	return d.Round(time.Microsecond)
}
