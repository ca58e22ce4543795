package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) numberCommand() *cobra.Command {
	return cli.Group("number", "Look up numbers, and manage number lists, areas and ported numbers", a.numberShow(), a.numberOwners())
}

func (a *app) numberShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show NUMBER", Short: "Show which areas, number lists, number tables and phones match a number", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		facts, err := c.NumberFacts(ctx, args[0])
		if err != nil {
			return err
		}
		var tables []string
		for _, id := range slices.Sorted(maps.Keys(facts.Tables)) {
			tables = append(tables, strings.TrimSuffix(id+": "+facts.Tables[id], ": "))
		}
		type F = client.NumberFacts
		return render.Object(a.Printer(), facts, []render.Column[F]{
			cli.Col("NUMBER", func(f F) any { return f.Number }),
			cli.Col("COUNTRY", func(f F) any { return f.Country }),
			cli.Col("AREA", func(f F) any { return f.Area }),
			cli.Col("TYPE", func(f F) any { return f.Type }),
			cli.Col("PHONE", func(f F) any { return f.Phone }),
			cli.Col("DID", func(f F) any { return f.DID }),
			cli.Col("ACCOUNT", func(f F) any { return f.Account }),
			cli.Col("LISTS", func(f F) any { return strings.Join(f.Lists, ", ") }),
			cli.Col("TABLES", func(F) any { return strings.Join(tables, ", ") }),
		})
	})
	return cmd
}

func (a *app) numberOwners() *cobra.Command {
	cmd := &cobra.Command{Use: "owners FIRST-LAST", Short: "List the phones and DIDs in a range of numbers", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		owners, err := cli.Collect(0, client.Each(ctx, cli.Page(0), c.NumberOwners(args[0])))
		if err != nil {
			return err
		}
		type O = client.NumberOwner
		return render.List(a.Printer(), owners, []render.Column[O]{
			cli.Col("NUMBER", func(o O) any { return o.Number }),
			cli.Col("PHONE", func(o O) any { return o.Phone }),
			cli.Col("DID", func(o O) any { return o.DID }),
			cli.Col("ACCOUNT", func(o O) any { return o.Account }),
		})
	})
	return cmd
}

func (a *app) numberTableCommand() *cobra.Command {
	n := a.noun(core.SubjectNumberTable)
	show := n.show(func(t target) error {
		_, err := showObject(a, t, numberTableColumns())
		return err
	})
	export := a.exportCommand("export ID", "Export the active version of a number table as CSV", cobra.ExactArgs(1),
		func(ctx context.Context, c *client.Client, args []string) ([]byte, error) {
			return c.ExportNumbers(ctx, args[0])
		})
	return n.group(a.numberTableList(), show, n.create(), n.set(), n.remove(), a.numberImport(), export, a.numberRollback())
}

func numberTableColumns() []render.Column[client.NumberTable] {
	type T = client.NumberTable
	return []render.Column[T]{
		cli.Col("ID", func(t T) any { return t.ID }),
		cli.Col("ACTIVE", func(t T) any { return numberVersion(t.Active) }),
		cli.Col("IMPORTED", func(t T) any { return t.Active.At }),
		cli.Col("PREVIOUS", func(t T) any { return numberVersion(t.Previous) }),
		cli.Col("UNFINISHED", func(t T) any { return numberVersion(t.Staged) }),
		cli.Col("NOTE", func(t T) any { return t.Note }),
	}
}

func numberVersion(v client.NumberVersion) string {
	if v.Version == 0 {
		return ""
	}
	return fmt.Sprintf("version %d (%d rows, %.1f MB)", v.Version, v.Rows, float64(v.Bytes)/1e6)
}

func (a *app) numberTableList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List number tables with their versions", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		tables, err := cli.Collect(0, client.Each(ctx, client.ObjectQuery{Page: cli.Page(0)}, c.NumberTables))
		if err != nil {
			return err
		}
		return render.List(a.Printer(), tables, numberTableColumns())
	})
	return cmd
}

func (a *app) numberImport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "import ID FILE", Short: "Import a file as the new version of a number table", Args: cobra.ExactArgs(2), PreRun: a.AllowTimeForFiles,
		Long: "Each row of the CSV or XLSX file has NUMBER, FIRST-LAST or PREFIX*, and optionally a value. The file may be compressed\n" +
			"with gzip, and \"-\" reads standard input. Calls use the old version until the import is complete. See tandem help files.",
		Example: "  tandem number table import ported all.csv.gz\n  tandem number table import ported today.csv --mode update",
	}
	mode := cmd.Flags().String("mode", "replace", "replace (discard all old rows) or update (keep rows that are not in "+
		"the file, and remove rows whose value is -)")
	var layout client.FileLayout
	fileLayoutFlags(cmd, &layout)
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		file, err := cli.OpenFile(args[1], a.In, client.MaxTableFile)
		if err != nil {
			return err
		}
		defer file.Close()
		return a.numbersActivated(c.ImportNumbers(ctx, args[0], *mode, file.SectionReader, layout))
	})
	return cmd
}

func (a *app) numberRollback() *cobra.Command {
	cmd := &cobra.Command{Use: "rollback ID", Short: "Restore the previous version of a number table", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		t, _, err := c.NumberTable(ctx, args[0])
		if err != nil {
			return err
		}
		if t.Previous.Version == 0 {
			return &cli.Failure{Code: cli.ExitFailed, What: fmt.Sprintf("number table %q has no previous version", t.ID), Next: "tandem number table list"}
		}
		return a.numbersActivated(c.RollBackNumbers(ctx, t.ID, t.Previous.Version))
	})
	return cmd
}

func (a *app) numbersActivated(t client.NumberTable, r client.Receipt, err error) error {
	if err != nil {
		return err
	}
	a.noteSkipped(t.Skipped)
	done := cli.Change{What: fmt.Sprintf("number table %q has %s", t.ID, numberVersion(t.Active)), Index: r.Index, Object: t}
	if t.Previous.Version != 0 {
		done.Undo = "tandem number table rollback " + t.ID
	}
	return a.Changed(done)
}
