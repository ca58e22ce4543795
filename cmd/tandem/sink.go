package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/node/client"
	sinks "tandem/node/office/sink/target"
)

func (a *app) sinkCommand() *cobra.Command {
	type S = client.Sink
	columns := []render.Column[S]{
		cli.Col("ID", func(s S) any { return s.ID }),
		cli.Col("TYPE", func(s S) any { return s.Type }),
		cli.Col("STATE", func(s S) any { return s.State }),
		cli.Col("RUNNER", func(s S) any { return s.Runner }),
		cli.Col("BACKLOG", func(s S) any { return s.Backlog }),
		cli.Col("DELIVERED", func(s S) any { return s.Delivered }),
		cli.Col("LAST", func(s S) any { return s.DeliveredAt }),
		cli.Col("LOST", func(s S) any { return s.Lost }),
		cli.Col("ERROR", func(s S) any { return s.Error }),
	}
	details := []render.Column[S]{
		cli.Col("FAILING SINCE", func(s S) any { return s.FailingSince }),
		cli.Col("RESTORABLE", func(s S) any { return s.Restorable }),
		cli.Col("LAST DEFECT", func(s S) any { return s.Defect }),
		cli.Col("CURSOR", func(s S) any { return cli.OrNone(s.Cursor) }),
	}
	list := &cobra.Command{Use: "list", Short: "List sinks (export targets) and how much data is waiting to be sent to each", Args: cobra.NoArgs}
	list.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		all, err := cli.Collect(0, client.Each(ctx, client.ObjectQuery{Page: cli.Page(0)}, c.Sinks))
		if err != nil {
			return err
		}
		return render.List(a.Printer(), all, columns)
	})
	n := a.noun(core.SubjectSink)
	show := n.show(func(t target) error {
		_, err := showObject(a, t, slices.Concat(columns, details))
		return err
	})
	return n.group(list, show, n.create(), n.set(), n.remove(), a.sinkSeek(), a.sinkSQL())
}

func (a *app) sinkSeek() *cobra.Command {
	cmd := &cobra.Command{
		Use: "seek ID oldest|now|DAY|CDR", Short: "Resend or skip CDRs by choosing the next CDR that a sink (export target) receives", Args: cobra.ExactArgs(2),
		Example: "  tandem cdr sink seek warehouse 2026-12-01 --yes",
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		if !a.Flags.Yes {
			return cli.Refused(fmt.Sprintf("move the cursor of sink %q", args[0]), "unsent CDRs before the new position are skipped, and CDRs after it are sent again")
		}
		done, err := c.SeekSink(ctx, args[0], args[1])
		if err != nil {
			return err
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("cursor of sink %q moved: %d CDRs are waiting to be sent", args[0], done.Count), Index: done.Index, Object: done})
	})
	return cmd
}

func (a *app) sinkSQL() *cobra.Command {
	cmd := &cobra.Command{
		Use: "sql postgres|clickhouse", Short: "Print the SQL that creates the CDR table, or example queries",
		ValidArgs: []string{exports.SinkPostgres, exports.SinkClickHouse}, Args: cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		Example: "  tandem cdr sink sql postgres --queries",
	}
	table := cmd.Flags().String("table", sinks.DefaultTable, "name of the table")
	queries := cmd.Flags().Bool("queries", false, "print ten example queries instead")
	cmd.RunE = func(_ *cobra.Command, args []string) (err error) {
		text := strings.Join(sinks.Schema(args[0], *table), ";\n") + ";\n"
		if *queries {
			if text, err = sinks.Queries(args[0], *table); err != nil {
				return err
			}
		}
		_, err = fmt.Fprint(a.Out, text)
		return err
	}
	return cmd
}
