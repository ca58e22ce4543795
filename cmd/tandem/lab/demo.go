package lab

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/lab/demo"
	"tandem/cmd/tandem/lab/verdict"
)

func (a commands) demoCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "demo", Args: cobra.NoArgs, Short: "Run a demo: start three local nodes, kill the leader during calls and check that no call is lost",
		Long: "Starts three nodes on 127.0.0.11 to 13, and lets two customers place calls with audio through two carriers.\n" +
			"It kills the leader with SIGKILL during the calls and restarts it. Then it compares what the customers saw with the\n" +
			"CDRs and balances. All processes and files are removed at the end.",
	}
	f := cmd.Flags()
	duration := f.Duration("duration", time.Minute, "length of the whole demo")
	cps := f.Float64("cps", 10, "calls per second")
	talk := f.Duration("talk", 4*time.Second, "talk time of each call")
	cli.AliasFlags(cmd, map[string]string{"hold": "talk"}) // VOS3000 calls the talk time "hold time"
	rates := f.Int("rates", 2000, "number of rates in each rate table")
	keep := f.Bool("keep", false, "kill no node; instead, add a simulated day of history and keep running until "+
		"Ctrl-C, so that you can explore the console")
	dir := f.String("dir", "", "keep the nodes' files in this directory")
	assert := f.Bool("assert", false, "exit with code 5 if a check fails or has no calls to examine")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *duration < minDemo {
			return cli.BadUsage("--duration %v is too short: the minimum is %v", *duration, minDemo)
		}
		exe, err := os.Executable()
		if err != nil {
			return err
		}
		p := a.Printer()
		cfg := demo.Config{
			Exe: exe, Duration: *duration, CPS: *cps, Talk: *talk, Rates: *rates, Dir: *dir,
			Live: a.Terminal && p.Format == render.Table, Unicode: a.Unicode, Out: a.Raw, Printer: p,
		}
		if p.Format != render.Table {
			cfg.Out = a.ErrOut
		}
		if *keep {
			return demo.Showcase(cmd.Context(), cfg)
		}
		v, err := demo.Run(cmd.Context(), cfg)
		if err != nil {
			return fmt.Errorf("demo: %w", err)
		}
		if err := a.printVerdict(v); err != nil || !*assert || v.Kept() && !v.Has(verdict.NotChecked) {
			return err
		}
		return &cli.Failure{
			Code: cli.ExitBreached, What: "the demo's checks failed", Why: "see the lines above that failed or were not checked",
			Next: "repeat with --dir DIR and look at the nodes' logs",
		}
	}
	return cmd
}

// minDemo is the minimum duration of the demo. It allows enough time for a leader election and a node restart.
const minDemo = 20 * time.Second

// printVerdict prints a verdict in the selected output format.
func (a commands) printVerdict(v verdict.Verdict) error {
	p := a.Printer()
	if p.Format == render.Table {
		_, err := fmt.Fprint(a.Out, v.Text(p, a.Unicode))
		return err
	}
	return render.List(p, v.Checks, []render.Column[verdict.Check]{
		cli.Col("CHECK", func(c verdict.Check) any { return c.Name }),
		cli.Col("RESULT", func(c verdict.Check) any { return string(c.Result) }),
		cli.Col("TEXT", func(c verdict.Check) any { return c.Text }),
	})
}
