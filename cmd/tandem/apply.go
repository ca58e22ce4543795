package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/objects"
	"tandem/node/client"
)

// applyRun is one run of "tandem apply".
type applyRun struct {
	*app
	dryRun, exitCode, prune, all bool
	plan                         string // the digest of the removals that the user has confirmed

	docs      []objects.Document
	steps     []objects.Step
	digest    string // of the removals that this run has planned
	ofTenants int    // see [objects.Drift]
}

func (a *app) applyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "apply -f FILE.toml", Args: cobra.NoArgs, Short: "Create or update objects from TOML files",
		Long: "Creates and updates accounts, gateways, rate tables, packages, number lists and parameters. Each payment in the file\n" +
			"has a unique \"key\" and is booked only once. Applying the same file again changes nothing, and nothing is removed\n" +
			"without --prune. \"tandem config export\" writes such a file. See tandem help apply for the file format.",
		Example: "  tandem apply -f deploy/examples/three-nodes/objects.toml --dry-run",
		PreRun:  a.AllowTimeForFiles,
	}
	r, f := &applyRun{app: a}, cmd.Flags()
	files := f.StringSliceP("file", "f", nil, "TOML file to apply; can be repeated")
	f.BoolVar(&r.dryRun, "dry-run", false, "show the changes and what the files lack, or fail as a real run would, without changing anything")
	f.BoolVar(&r.exitCode, "exit-code", false, "with --dry-run: exit with the code 7 if the cluster differs from the files")
	f.BoolVar(&r.prune, "prune", false, "also remove the objects and settings that the files lack; lists them, and needs --plan")
	f.StringVar(&r.plan, "plan", "", "with --prune: confirm the removals with the plan that their list has printed")
	f.BoolVar(&r.all, "all", false, "also list the unchanged objects, and all extra objects")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, _ []string) error {
		switch {
		case len(*files) == 0:
			return cli.BadUsage("no file given: add -f FILE.toml")
		case r.exitCode && !r.dryRun:
			return cli.BadUsage("--exit-code needs --dry-run")
		case r.plan != "" && !r.prune:
			return cli.BadUsage("--plan needs --prune")
		}
		for _, name := range *files {
			doc, err := objects.Load(name)
			if err == nil {
				err = doc.Resolve(a.Env)
			}
			if err != nil {
				return &cli.Failure{Code: cli.ExitFailed, What: "nothing was applied: " + err.Error(), Next: "correct the file and apply it again"}
			}
			r.docs = append(r.docs, doc)
		}
		if (r.exitCode || r.prune) && len(objects.Covered(r.docs)) == 0 {
			return &cli.Failure{
				Code: cli.ExitFailed, What: "nothing was compared, because the files have no objects or parameters",
				Next: "check the file names, or write the files with tandem config export",
			}
		}
		return r.run(ctx, c)
	})
	return cmd
}

func (r *applyRun) run(ctx context.Context, c *client.Client) error {
	if !r.dryRun && !r.prune {
		return r.finish(objects.Apply(ctx, c, r.docs, r.options()))
	}
	drift, err := objects.Survey(ctx, c, r.docs)
	switch {
	case err == nil:
		r.ofTenants = drift.OfTenants
	case !forbidden(err) || r.prune || r.exitCode:
		return fmt.Errorf("nothing was applied: %w", err)
	default:
		fmt.Fprintln(r.ErrOut, "warning: cannot show what the files lack:", err)
		drift = &objects.Drift{}
	}
	if r.prune {
		return r.runPruning(ctx, c, drift)
	}
	if err = objects.DryRun(ctx, c, r.docs, r.options()); err == nil {
		r.steps = append(r.steps, drift.Steps()...)
	}
	return r.finish(err)
}

// runPruning tries the whole run on a copy of the state, which shows what can be removed. It then repeats the run if the user
// has confirmed exactly these removals.
func (r *applyRun) runPruning(ctx context.Context, c *client.Client, drift *objects.Drift) error {
	err := drift.Plan(ctx, c, r.docs, r.options())
	if err == nil && r.count(objects.Removed) > 0 {
		r.digest = drift.Digest()
	}
	if r.dryRun || err != nil || r.digest != "" && r.digest != r.plan {
		asked := r.dryRun
		r.dryRun = true
		if err := r.finish(err); err != nil || asked {
			return err
		}
		why := `nothing was applied; the rows with the action "removed" would be removed`
		if r.plan != "" {
			why += ", and they differ from the plan " + r.plan
		}
		return &cli.Failure{Code: cli.ExitRefused, What: "refusing to remove what the files lack", Why: why, Next: "check these rows, and repeat with --plan " + r.digest}
	}
	planned := r.steps
	r.steps = nil
	if err = objects.Apply(ctx, c, r.docs, r.options()); err == nil {
		err = drift.Prune(ctx, c, r.options())
	}
	for _, s := range planned {
		if err == nil && s.Action == objects.Kept {
			r.steps = append(r.steps, s)
		}
	}
	return r.finish(err)
}

func (r *applyRun) options() objects.Options {
	total := 0
	for _, d := range r.docs {
		total += len(d.Parameters) + len(d.Objects) + len(d.TopUps) + len(d.RateDecks) + len(d.Reconciliations)
	}
	return objects.Options{Accept: r.Flags.Yes, Report: func(s objects.Step) {
		r.steps = append(r.steps, s)
		r.ProgressBar("applying", uint64(len(r.steps)), uint64(total))
	}}
}

// finish prints the steps of a run that has ended with the given error, and returns the result of the command.
func (r *applyRun) finish(err error) error {
	if err != nil && len(r.steps) == 0 {
		return fmt.Errorf("nothing was applied: %w", err)
	}
	if printed := r.printSteps(); printed != nil {
		return printed
	}
	switch {
	case err != nil && r.dryRun:
		return fmt.Errorf("nothing was changed, and a real run would stop after %s: %w", cli.Count(len(r.steps), "object"), err)
	case err != nil:
		return fmt.Errorf("stopped after %s: %w", cli.Count(len(r.steps), "object"), err)
	}
	if err := r.Say("%s", r.summary()); err != nil || !r.exitCode || r.count(objects.Unchanged) == len(r.steps) {
		return err
	}
	return &cli.Failure{Code: cli.ExitDrift, What: "the cluster differs from the files", Next: "apply the files, with --prune to remove what they lack, or update the files"}
}
