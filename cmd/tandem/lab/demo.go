package lab

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/lab/demo"
	"tandem/cmd/tandem/render"
)

func (a commands) demoCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "demo", Args: cobra.NoArgs, Short: "Three nodes here, calls, a killed leader and a verdict",
		Long: "Starts three nodes on 127.0.0.11 to 13 as processes of their own, loads objects and rates, lets two\n" +
			"customers call through two carriers with voice, kills the leader with SIGKILL in mid-traffic, starts it\n" +
			"again, and compares what customers saw with what the nodes wrote down. It leaves nothing behind.",
	}
	f := cmd.Flags()
	duration := f.Duration("duration", time.Minute, "of the whole demo")
	cps := f.Float64("cps", 10, "new calls a second")
	talk := f.Duration("talk", 4*time.Second, "talk time of each call")
	cli.AliasFlags(cmd, map[string]string{"hold": "talk"}) // VOS3000 calls the talk time "hold time"
	rates := f.Int("rates", 2000, "rows in each rate table")
	keep := f.Bool("keep", false, "kill nothing and stay up until Ctrl-C, with a simulated day of history for the console")
	dir := f.String("dir", "", "keep the nodes' files below this directory")
	assert := f.Bool("assert", false, "exit with 5 when the promise was broken")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *duration < minDemo {
			return cli.BadUsage("--duration %v: want at least %v", *duration, minDemo)
		}
		exe, err := os.Executable()
		if err != nil {
			return err
		}
		p := a.Printer()
		cfg := demo.Config{
			Exe: exe, Duration: *duration, CPS: *cps, Talk: *talk, Rates: *rates, Dir: *dir,
			Live: a.Terminal && p.Format == render.Table, Unicode: a.Unicode, Out: a.Out, Printer: p,
		}
		if p.Format != render.Table {
			cfg.Out = a.ErrOut
		}
		if *keep {
			return demo.Showcase(cmd.Context(), cfg)
		}
		verdict, err := demo.Run(cmd.Context(), cfg)
		if err != nil {
			return fmt.Errorf("demo: %w", err)
		}
		return a.verdict(verdict, *assert)
	}
	return cmd
}

// minDemo is the minimum duration of the demo. It allows enough time for a leader election and a node restart.
const minDemo = 20 * time.Second

func (a commands) verdict(v demo.Verdict, assert bool) error {
	p := a.Printer()
	var err error
	if p.Format == render.Table {
		_, err = fmt.Fprint(a.Out, v.Text(p, a.Unicode))
	} else {
		err = render.List(p, v.Checks, []render.Column[demo.Check]{
			cli.Col("CHECK", func(c demo.Check) any { return c.Name }),
			cli.Col("OK", func(c demo.Check) any { return c.OK }),
			cli.Col("TEXT", func(c demo.Check) any { return c.Text }),
		})
	}
	if err == nil && assert && !v.Kept() {
		return &cli.Failure{Code: cli.ExitBreached, What: "the promise was broken", Why: "see the failed lines above", Next: "repeat with --dir DIR and look at the nodes' logs"}
	}
	return err
}
