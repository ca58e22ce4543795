package lab

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/lab/bench"
	"tandem/cmd/tandem/render"
)

func (a commands) benchCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "bench", Args: cobra.NoArgs, Short: "Measure calls through three nodes on this machine",
		Long: "Starts three nodes on 127.0.0.21 to 23, places calls at each rate and prints what they cost: CPU of all\n" +
			"nodes for each call, set-up times, committed entries, and the memory of calls that are held.\n" +
			"With --events it measures the log instead: commands that change nothing, spread over the nodes.\n" +
			"Callers and carrier are not counted, but share the machine: to measure overload, give --split-cores.",
	}
	f := cmd.Flags()
	cps := f.Float64Slice("cps", []float64{50, 200}, "steps, new calls a second")
	each := f.Duration("each", 10*time.Second, "length of a step")
	rounds := f.Int("rounds", 1, "go through the steps of calls so often and add them up, on a machine whose speed drifts")
	talk := f.Duration("talk", time.Second, "talk time of each call")
	cli.AliasFlags(cmd, map[string]string{"hold": "talk"}) // VOS3000 calls the talk time "hold time"
	rtp := f.Bool("rtp", false, "with voice")
	rates := f.Float64Slice("events", nil, "measure commands without calls at these rates, such as 300,1000,3000")
	held := f.Int("held", 1000, "calls held at once to measure memory; 0: none")
	signalling := f.Bool("signalling", false, "media passes by the nodes, so that tens of thousands of calls can be held")
	one := f.Bool("one-node", false, "place all calls at the first node")
	split := f.Bool("split-cores", false, "the nodes get half of the cores, callers and carrier the others")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		exe, err := os.Executable()
		if err != nil {
			return err
		}
		if len(*rates) > 0 {
			return a.benchEvents(cmd.Context(), bench.Config{Exe: exe, Each: *each}, *rates)
		}
		var results []bench.Result
		p := a.Printer()
		err = bench.Run(cmd.Context(), bench.Config{
			Exe: exe, Steps: *cps, Each: *each, Rounds: *rounds, Talk: *talk, RTP: *rtp, Held: *held,
			Signalling: *signalling, OneNode: *one, SplitCores: *split,
			Report: func(r bench.Result) {
				if results = append(results, r); r.CPS == 0 {
					return
				}
				fmt.Fprintf(a.ErrOut, "%g calls/s: %d calls, %d failed\n", r.CPS, r.Calls, r.Failed)
			},
		})
		if err != nil {
			return fmt.Errorf("bench: %w", err)
		}
		return render.List(p, results, benchColumns())
	}
	return cmd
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
		cli.Col("OF A REQUEST WITHOUT", func(r R) any { return micros(r.API) }),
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
