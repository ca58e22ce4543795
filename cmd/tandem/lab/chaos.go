package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"tandem/chaos/live"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/lab/internal/game"
)

func (a commands) chaosCommand() *cobra.Command {
	return cli.Group("chaos", "Inject faults into a cluster and measure the effect on calls",
		a.chaosListCommand(), a.chaosRunCommand(), a.chaosStopCommand(), a.chaosHealCommand(), a.chaosReportCommand(),
		a.chaosHealerCommand(), a.chaosFreezeCommand())
}

func (a commands) chaosListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Args: cobra.NoArgs, Short: "List the built-in failure scenarios",
		Long: "Lists the built-in scenarios. To write your own, see tandem help chaos-scenarios.",
		RunE: func(*cobra.Command, []string) error {
			var all []game.Scenario
			for _, name := range game.Names() {
				s, err := game.Load(name)
				if err != nil {
					return err
				}
				all = append(all, s)
			}
			return render.List(a.Printer(), all, []render.Column[game.Scenario]{
				cli.Col("SCENARIO", func(s game.Scenario) any { return s.Name }),
				cli.Col("NODES", func(s game.Scenario) any { return s.Nodes }),
				cli.Col("DURATION", func(s game.Scenario) any { return time.Duration(s.Duration) }),
				cli.Col("ABOUT", func(s game.Scenario) any { return s.About }),
				cli.Col("HERE", func(s game.Scenario) any { return s.Possible() == nil }),
			})
		},
	}
}

// chaosOptions holds the flags of a chaos run: the result files, the overrides of the scenario, and the cluster to
// test.
type chaosOptions struct {
	html, json, junit    string
	transport, upgradeTo string
	duration             time.Duration
	cps                  float64
	seed                 uint64
	first                uint8
	staging              stagingOptions
}

func (a commands) chaosRunCommand() *cobra.Command {
	var o chaosOptions
	cmd := &cobra.Command{
		Use: "run SCENARIO", Args: cobra.ExactArgs(1), Short: "Run a scenario: start a cluster, place calls, inject faults and check the results",
		Long: "Starts a test cluster on 127.0.0.11 and the following addresses. At the end it prints each threshold with the measured\n" +
			"value, and exits with code 5 if a threshold was exceeded. All faults are undone when you press Ctrl-C, and also when\n" +
			"this process dies.\n\n" +
			"With --staging, it injects the faults into an existing cluster instead. List every node in --addr, and set\n" +
			"enabled = true in the [chaos] section of each node's configuration. Use a token with the role \"chaos\".\n" +
			"Confirm with --yes, and describe the test with --reason; \"tandem status\" shows this description.\n" +
			"Nodes undo the faults themselves 10 s after they lose contact with this command.",
		Example: "  tandem lab chaos run leader-kill\n  tandem lab chaos run ./ours.toml --html ours.html --junit ours.xml\n" +
			"  tandem lab chaos run freeze --staging --reason \"game day 12\" --yes --from 10.0.0.51:5060",
		RunE: func(cmd *cobra.Command, args []string) error { return a.chaosRun(cmd.Context(), args[0], o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.html, "html", "", "file for the report; default: chaos-SCENARIO-TIME.html")
	f.StringVar(&o.json, "json", "", "file for the result as JSON, which \"tandem lab chaos report\" reads")
	f.StringVar(&o.junit, "junit", "", "file for the thresholds as JUnit XML")
	f.DurationVar(&o.duration, "duration", 0, "how long to place calls (default: as in the scenario)")
	f.Uint8Var(&o.first, "first", 11, "last number of the first node's address, as in 127.0.0.N")
	f.Float64Var(&o.cps, "cps", 0, "calls per second (default: as in the scenario)")
	f.Uint64Var(&o.seed, "seed", 0, "seed for the random faults, in place of the scenario's seed")
	f.StringVar(&o.transport, "transport", "", "SIP transport of the calls: udp, tcp or tls (default: as in the scenario)")
	f.StringVar(&o.upgradeTo, "upgrade-to", "", "program that the fault upgrade starts (default: this program)")
	o.staging.bind(f)
	cmd.MarkFlagsMutuallyExclusive("staging", "upgrade-to")
	return cmd
}

func (a commands) chaosRun(ctx context.Context, name string, o chaosOptions) error {
	s, err := game.Load(name)
	if errors.Is(err, game.ErrUnknown) {
		return &cli.Failure{Code: cli.ExitUsage, What: err.Error(), Why: "built-in scenarios: " + strings.Join(game.Names(), ", "), Next: "tandem lab chaos list"}
	}
	if err == nil {
		err = s.Possible()
	}
	if err != nil {
		return cli.BadUsage("%v", err)
	}
	if err := o.apply(&s); err != nil {
		return err
	}
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	staging, err := a.staging(ctx, o.staging)
	if err != nil {
		return err
	}
	safety, release, err := withHealer(exe, 2*time.Duration(s.Duration)+3*time.Minute)
	if err != nil {
		return err
	}
	defer release()
	out := a.Out
	if a.Printer().Format != render.Table {
		out = a.ErrOut
	}
	fmt.Fprintf(out, "%s: %s\n", s.Name, s.About)
	result, err := game.Run(ctx, s, game.Config{Exe: exe, UpgradeTo: o.upgradeTo, Out: out, Safety: safety, First: o.first, Staging: staging})
	if err != nil {
		return fmt.Errorf("chaos %s: %w", s.Name, err)
	}
	return a.chaosVerdict(result, o)
}

// apply changes a scenario as the flags say, and fills in the defaults of the flags that depend on the scenario.
func (o *chaosOptions) apply(s *game.Scenario) error {
	if o.duration > 0 {
		s.Duration = game.Duration(o.duration)
	}
	if o.seed != 0 {
		if s.Seed == 0 {
			return cli.BadUsage("--seed: scenario %s has fixed faults; use a random scenario such as storm", s.Name)
		}
		s.Seed = o.seed
	}
	if o.cps > 0 {
		s.Traffic.CPS = o.cps
	}
	s.Traffic.Transport = cmp.Or(o.transport, s.Traffic.Transport)
	if err := s.Validate(); err != nil {
		return cli.BadUsage("scenario %s with these flags: %v", s.Name, err)
	}
	if _, err := exec.LookPath(o.upgradeTo); o.upgradeTo != "" && err != nil {
		return cli.BadUsage("--upgrade-to: %v", err)
	}
	if o.staging.port == 0 {
		if o.staging.port = 5060; s.Traffic.Transport == "tls" {
			o.staging.port = 5061
		}
	}
	if o.html == "" {
		o.html = fmt.Sprintf("chaos-%s-%s.html", s.Name, time.Now().UTC().Format("20060102T150405"))
	}
	return nil
}

// chaosVerdict prints the result of a chaos run and writes the requested report files. It returns an error with
// [cli.ExitBreached] if a threshold was breached.
func (a commands) chaosVerdict(r game.Result, o chaosOptions) error {
	for _, file := range []struct {
		name  string
		write func(io.Writer, game.Result) error
	}{{o.html, game.WriteHTML}, {o.json, game.WriteJSON}, {o.junit, game.WriteJUnit}} {
		if file.name == "" {
			continue
		}
		if err := writeFile(file.name, func(w io.Writer) error { return file.write(w, r) }); err != nil {
			return err
		}
	}
	if err := a.printVerdict(r.Verdict); err != nil {
		return err
	}
	if a.Printer().Format == render.Table {
		fmt.Fprintf(a.Out, "report: %s\n", o.html)
	}
	if !r.Kept() {
		return &cli.Failure{Code: cli.ExitBreached, What: "a threshold was exceeded", Next: "open " + o.html + " to see what happened and when"}
	}
	return nil
}

func writeFile(name string, write func(io.Writer) error) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// chaosDir returns the directory in which chaos runs record the faults that may need to be undone. It creates the
// directory if necessary.
func chaosDir() (string, error) {
	dir := filepath.Join(os.TempDir(), fmt.Sprintf("tandem-chaos.%d", os.Getuid()))
	return dir, os.MkdirAll(dir, 0o700)
}

// withHealer starts a healer process. The healer undoes all faults when the time limit has passed, or when this process
// exits without calling the returned function.
func withHealer(exe string, limit time.Duration) (*live.Safety, func(), error) {
	dir, err := chaosDir()
	if err != nil {
		return nil, nil, err
	}
	path := filepath.Join(dir, fmt.Sprintf("%d.json", os.Getpid()))
	safety, err := live.NewSafety(path, time.Now().Add(limit))
	if err != nil {
		return nil, nil, err
	}
	cmd := exec.Command(exe, "lab", "chaos", "healer", path)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // keep Ctrl-C from reaching the healer
	alive, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("healer: %w", err), safety.Done())
	}
	return safety, func() {
		_ = safety.Done() // tells the healer that no faults are left to undo
		_ = alive.Close()
		_ = cmd.Wait()
	}, nil
}

func (a commands) chaosHealerCommand() *cobra.Command {
	return &cobra.Command{
		Use: "healer FILE", Args: cobra.ExactArgs(1), Hidden: true, Short: "Wait until standard input is closed, then undo the injected faults listed in FILE",
		RunE: func(cmd *cobra.Command, args []string) error { return live.Heal(args[0], a.In) },
	}
}

// runs returns the files of the chaos runs that are still in progress or did not end cleanly.
func runs() ([]string, error) {
	dir, err := chaosDir()
	if err != nil {
		return nil, err
	}
	return filepath.Glob(filepath.Join(dir, "*.json"))
}

func (a commands) chaosHealCommand() *cobra.Command {
	staging := false
	cmd := &cobra.Command{
		Use: "heal", Args: cobra.NoArgs, Short: "Undo the faults of all chaos runs on this machine now",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if staging {
				return a.healStaging(cmd.Context())
			}
			files, err := runs()
			for _, f := range files {
				err = errors.Join(err, live.UndoRecorded(f))
			}
			if err == nil {
				fmt.Fprintf(a.Out, "undid the faults of %d runs\n", len(files))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&staging, "staging", false, "undo all injected faults on the nodes at --addr")
	return cmd
}

func (a commands) chaosStopCommand() *cobra.Command {
	return &cobra.Command{
		Use: "stop", Args: cobra.NoArgs, Short: "Stop the chaos runs on this machine and undo their faults",
		RunE: func(*cobra.Command, []string) error {
			files, err := runs()
			if err != nil {
				return err
			}
			stopped := 0
			for _, f := range files {
				pid, err := live.Tool(f)
				switch {
				case errors.Is(err, fs.ErrNotExist):
					continue
				case err != nil:
					return err
				}
				if err := syscall.Kill(pid, syscall.SIGINT); err == nil {
					stopped++
				}
			}
			fmt.Fprintf(a.Out, "asked %d runs to stop\n", stopped)
			return nil
		},
	}
}

func (a commands) chaosReportCommand() *cobra.Command {
	var o chaosOptions
	cmd := &cobra.Command{
		Use: "report RESULT.json", Args: cobra.ExactArgs(1), Short: "Show the saved result of a chaos run and write its HTML report",
		RunE: func(_ *cobra.Command, args []string) error {
			f, err := os.Open(args[0])
			if err != nil {
				return err
			}
			defer f.Close()
			r, err := game.ReadJSON(f)
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			return a.chaosVerdict(r, o)
		},
	}
	cmd.Flags().StringVar(&o.html, "html", "report.html", "file for the HTML report")
	cmd.Flags().StringVar(&o.junit, "junit", "", "file for the thresholds as JUnit XML")
	return cmd
}
