package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/objects"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) applyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "apply -f FILE.toml", Args: cobra.NoArgs, Short: "Create or update objects from TOML files",
		Long: "Creates and updates accounts, gateways, rate tables, packages, number lists and parameters. Each payment in the file\n" +
			"has a unique \"key\" and is booked only once. Nothing is deleted, and applying the same file again changes nothing.\n" +
			"See tandem help apply for the file format.",
		Example: "  tandem apply -f deploy/examples/three-nodes/objects.toml --dry-run",
		PreRun:  a.AllowTimeForFiles,
	}
	files := cmd.Flags().StringSliceP("file", "f", nil, "TOML file to apply; can be repeated")
	dryRun := cmd.Flags().Bool("dry-run", false, "show the changes, or fail as a real run would, without changing anything")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, _ []string) error {
		if len(*files) == 0 {
			return cli.BadUsage("no file given: add -f FILE.toml")
		}
		docs := make([]objects.Document, len(*files))
		for i, f := range *files {
			var err error
			if docs[i], err = objects.Load(f); err != nil {
				return &cli.Failure{Code: cli.ExitFailed, What: "nothing was applied: " + err.Error(), Next: "correct the file and apply it again"}
			}
		}
		return a.apply(ctx, c, docs, *dryRun)
	})
	return cmd
}

// apply applies object files to the cluster and prints what happened to each object.
func (a *app) apply(ctx context.Context, c *client.Client, docs []objects.Document, dryRun bool) error {
	var steps []objects.Step
	total := 0
	for _, d := range docs {
		total += len(d.Parameters) + len(d.Objects) + len(d.TopUps) + len(d.RateDecks) + len(d.Reconciliations)
	}
	report := func(s objects.Step) {
		steps = append(steps, s)
		a.ProgressBar("applying", uint64(len(steps)), uint64(total))
	}
	apply := objects.Apply
	if dryRun {
		apply = objects.DryRun
	}
	err := apply(ctx, c, docs, objects.Options{Accept: a.Flags.Yes, Report: report})
	if a.Flags.Quiet {
		return err
	}
	if err != nil && len(steps) == 0 {
		return fmt.Errorf("nothing was applied: %w", err)
	}
	p := a.Printer()
	if printed := render.List(p, steps, []render.Column[objects.Step]{
		cli.Col("KIND", func(s objects.Step) any { return s.Kind }),
		cli.Col("ID", func(s objects.Step) any { return s.ID }),
		cli.Col("ACTION", func(s objects.Step) any { return s.Action }),
		cli.Col("INDEX", func(s objects.Step) any { return cli.OrNone(s.Index) }),
		cli.Col("WHAT", func(s objects.Step) any { return stepText(s) }),
	}); printed != nil {
		return printed
	}
	if err != nil && dryRun {
		return fmt.Errorf("nothing was changed, and a real run would stop after %s: %w", cli.Count(len(steps), "object"), err)
	}
	if err != nil {
		return fmt.Errorf("stopped after %s: %w", cli.Count(len(steps), "object"), err)
	}
	actions := map[string]int{}
	for _, s := range steps {
		actions[s.Action]++
	}
	end := ""
	if dryRun {
		end = " (dry run, nothing was changed)"
	}
	return a.Say("%d created, %d changed, %d unchanged%s\n",
		actions[objects.Created], actions[objects.Changed], actions[objects.Unchanged], end)
}

func stepText(s objects.Step) string {
	text := s.Note
	for _, c := range s.Changes {
		if text != "" {
			text += "; "
		}
		text += fmt.Sprintf("%s %s -> %s", c.Name, cli.Shown(c.Old), cli.Shown(c.New))
	}
	return text
}
