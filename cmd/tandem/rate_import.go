package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) rateImport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "import TABLE FILE", Short: "Import a rate deck into a rate table",
		Long: "Imports a rate deck from a CSV or XLSX file. The file name \"-\" reads standard input.\n" +
			"At a terminal, the command shows a preview and asks for confirmation, unless you add --yes.\n" +
			"\n" +
			"If the file has a column or a note that Tandem does not recognise, the import stops and lists it. Repeat the command\n" +
			"with --column to say what a column means, or with --ignore-column or --ignore-row to skip it. These choices are saved\n" +
			"in the table's import profile and apply to the next deck.\n" +
			"\n" +
			"The import also stops if a row is invalid, or if more than a fifth of the prefixes would lose their rate.",
		Example: "  tandem rate import telco-buy deck.xlsx --dry-run\n" +
			"  tandem rate import telco-buy deck.xlsx --from 2027-01-04\n" +
			"  tandem rate import telco-buy deck.csv --column \"connect_fee=Setup\" --ignore-column Quality --ignore-row 1,2",
	}
	f := cmd.Flags()
	q := client.ImportQuery{}
	f.BoolVar(&q.DryRun, "dry-run", false, "show the changes, or fail as the import would, without importing the deck")
	f.StringVar(&q.Mode, "mode", "replace", "replace removes prefixes that are not in the file; update keeps them, and the terms that have no column; close removes the prefixes in the file")
	f.StringVar(&q.From, "from", "", "date, or date and time, from which all rates apply (default: the dates in the rows, or now)")
	f.StringVar(&q.Key, "key", "", "idempotency key: repeating the command with the same key imports the deck only once")
	f.BoolVar(&q.Once, "once", false, "neither use nor change the table's import profile")
	rows := f.IntSlice("ignore-row", nil, "`numbers` of the rows with notes to ignore, such as 1,2,950")
	answers, addOrigins := deckLayoutFlags(cmd), originFlags(cmd)
	cmd.PreRun = a.AllowTimeForFiles
	a.inTable(cmd, 1, func(ctx context.Context, c *client.Client, table string, args []string) error {
		file := args[0]
		deck, err := cli.OpenFile(file, a.In, client.MaxDeckFile)
		if err != nil {
			return err
		}
		defer deck.Close()
		layout, err := answers()
		if err = cmp.Or(err, addOrigins(&layout)); err != nil {
			return err
		}
		layout.IgnoreRows = *rows
		if !reflect.ValueOf(layout).IsZero() {
			q.Layout = &layout
		}
		q.Accept, q.Memo = a.Flags.Yes, filepath.Base(file)
		ask := a.Terminal && a.Keyboard && a.Flags.Format == render.Table && !q.Accept && !q.DryRun && file != "-"
		if ask {
			if err := a.confirmImport(ctx, c, table, deck.SectionReader, q); err != nil {
				return err
			}
		}
		before, _, _ := c.RateTable(ctx, table) // the next request reports any error
		done, err := c.ImportRateFile(ctx, table, deck.SectionReader, q)
		if err != nil {
			return a.refusedImport(table, file, err)
		}
		after, _, _ := c.RateTable(ctx, table) // without it, no undo is printed
		if !ask {
			err = a.Say("%s", importPreview(done))
		}
		return cmp.Or(err, a.imported(table, q.Mode != "replace" || done.From.IsZero(), done, importUndo(before, after, done)))
	})
	return cmd
}

// confirmImport shows what an import would do, and fails unless the operator agrees.
func (a *app) confirmImport(ctx context.Context, c *client.Client, table string, file *io.SectionReader, q client.ImportQuery) error {
	q.DryRun = true
	would, err := c.ImportRateFile(ctx, table, file, q)
	if err != nil {
		return a.refusedImport(table, q.Memo, err)
	}
	if _, err := fmt.Fprintf(a.Out, "%s%s\nImport it? [y/N] ", importPreview(would), importSummary(table, would)); err != nil {
		return err
	}
	answer := make(chan string, 1)
	go func() { // reading the terminal cannot be interrupted, so this goroutine may run until the program exits
		line, _ := bufio.NewReader(a.In).ReadString('\n') // a failed read counts as "no"
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case word := <-answer:
		if word == "y" || word == "yes" {
			return nil
		}
	case <-ctx.Done():
	}
	return &cli.Failure{Code: cli.ExitFailed, What: "rate file " + q.Memo + " not imported", Why: "it was not confirmed", Next: "answer y, or add --yes"}
}

// refusedImport shows what a failed dry run would have changed, and returns the error to report.
func (a *app) refusedImport(table, file string, err error) error {
	if p, ok := errors.AsType[*client.Problem](err); ok && p.Preview != nil {
		_ = a.Say("%s%s\n", importPreview(*p.Preview), importSummary(table, *p.Preview)) // the refusal matters more
	}
	return notImported(file, err)
}

func importSummary(table string, done client.Import) string {
	what := fmt.Sprintf("rate table %q: %s, %d new, %d removed, %d raised, %d lowered, %d with changed terms, %d unchanged",
		table, cli.Count(done.Rows, "rate"), done.Added, done.Removed, done.Raised, done.Lowered, done.Altered, done.Unchanged)
	if !done.From.IsZero() {
		what += ", from " + done.From.Local().Format("2006-01-02 15:04 MST")
	} else if done.Later > 0 {
		what += fmt.Sprintf(", %d effective at a later date", done.Later)
	}
	return what
}

// imported prints what an import has changed, or what it would change in a dry run.
func (a *app) imported(table string, amends bool, done client.Import, undo string) error {
	what := importSummary(table, done)
	if done.DryRun && a.Flags.Format != render.Table {
		return render.Object(a.Printer(), done, []render.Column[client.Import]{cli.Col("WHAT", func(client.Import) any { return what })})
	}
	if done.DryRun {
		return a.Say("%s (dry run, nothing was changed)\n", what)
	}
	ch := cli.Change{What: what + fmt.Sprintf(", version %d", done.Version), Index: done.Index, Object: done, Undo: undo}
	switch {
	case done.Version == 0 && a.Flags.Format == render.Table:
		return a.Unchanged("%s", what)
	case done.Version == 0:
		ch.What, ch.Unchanged = what+": nothing to change", !done.Saved
	case done.Pending && amends:
		ch.What += fmt.Sprintf(" in place of the scheduled version %d", done.Previous)
	}
	return a.Changed(ch)
}

// importPreview describes how a rate deck was interpreted, and points out what the user should check.
func importPreview(done client.Import) string {
	var b strings.Builder
	b.WriteString(interpretation(&done.Reading, "") + sampleRates(done.Reading.Rates))
	if flags := deckProfileFlags(done.Reading.Profile); flags != "" {
		fmt.Fprintf(&b, "from the table's import profile, not from this file: %s\n", flags)
		b.WriteString("  to change an answer, give its flag; to read the file without the profile, add --once\n")
	}
	if len(done.Reading.OtherSheets) > 0 {
		fmt.Fprintf(&b, "sheets read as origin groups or as prices by origin: %s\n", strings.Join(done.Reading.OtherSheets, ", "))
	}
	if len(done.Regrouped) > 0 {
		fmt.Fprintf(&b, "origin groups whose caller prefixes change: %s\n", strings.Join(done.Regrouped, ", "))
	}
	if done.Saved {
		b.WriteString("your answers are saved in the table's import profile\n")
	}
	moves := func(title string, list []client.PriceMove) {
		for i, m := range list {
			if i == 0 {
				b.WriteString(title + "\n")
			}
			fmt.Fprintf(&b, "  %-12s %s -> %s  %s (row %d, column %q)\n", m.Prefix, m.Old, m.New, strings.TrimSpace(m.Area+" "+m.Class), m.Row, m.Column)
		}
	}
	moves("largest changes:", done.Moves)
	moves("these prices changed by a factor of ten or more; check for a missing decimal point:", done.Tenfold)
	if !done.NoticeEnds.IsZero() && done.Raised+done.Altered > 0 {
		fmt.Fprintf(&b, "this table has a notice period: the import is rejected if it makes a call more expensive before %s\n", done.NoticeEnds.Format(time.RFC3339))
	}
	b.WriteString(impactText(done.Impact))
	if done.Partial {
		b.WriteString("warning: not all CDRs of the last 7 days could be read, so the figures about past calls may be too low\n")
	}
	b.WriteString(lossesText(done))
	if len(done.Superseded) > 0 {
		fmt.Fprintf(&b, "scheduled rates that this file cancels: %s\n", strings.Join(done.Superseded, ", "))
	}
	if !done.Until.IsZero() {
		fmt.Fprintf(&b, "on %s, a deck that was imported earlier replaces these rates; to keep them, import this file again with --from %s\n",
			done.Until.Local().Format("2006-01-02 15:04 MST"), done.Until.Format(time.RFC3339))
	}
	return b.String()
}

// lossesText describes the prefixes that an import removes, blocks or unblocks.
func lossesText(done client.Import) string {
	var b strings.Builder
	for i, code := range done.Called {
		if i == 0 {
			b.WriteString("these prefixes lose their rate, although they were called in the last 7 days:\n")
		}
		fmt.Fprintf(&b, "  %-12s %s\n", code.Prefix, cli.Count(code.Calls, "call"))
	}
	if len(done.Lost) > 0 {
		fmt.Fprintf(&b, "prefixes that lose their rate: %s", strings.Join(done.Lost[:min(len(done.Lost), 10)], ", "))
		if done.Removed > 10 {
			fmt.Fprintf(&b, " and %d more", done.Removed-10)
		}
		b.WriteByte('\n')
	}
	for i, f := range done.Fallbacks {
		if i == 0 {
			b.WriteString("calls to these prefixes get the price of a shorter prefix:\n")
		}
		fmt.Fprintf(&b, "  %-12s -> %s at %s\n", f.Prefix, strings.TrimSpace(f.To+" "+f.Area), f.Price)
	}
	list := func(title string, prefixes []string) {
		if len(prefixes) > 0 {
			fmt.Fprintf(&b, "%s: %s\n", title, strings.Join(prefixes, ", "))
		}
	}
	list("prefixes that the file blocks", done.Blocked)
	list("longer prefixes that keep their price, because the file neither blocks nor deletes them", done.StayOpen)
	list("blocked prefixes that get a price again", done.Unblocked)
	list("prefixes that stay locked by hand, although the file has a price", done.StayLocked)
	return b.String()
}

// notImported returns an error that gives the number of invalid rows and says that nothing was imported.
func notImported(file string, err error) error {
	var p *client.Problem
	if !errors.As(err, &p) || len(p.Errors) == 0 {
		return fmt.Errorf("rate file %s not imported: %w", file, err)
	}
	f := cli.ExplainProblem(err, p)
	if p.Code == client.CodeUnanswered {
		return openQuestions(file, p)
	}
	rows := map[int]bool{}
	for _, e := range p.Errors {
		rows[e.Row] = true
		// For an ambiguous value, the API's error says, for example, "set dates to ...". Translate this advice into the
		// matching command-line flag.
		if strings.HasPrefix(e.Message, "origin group not found") {
			f.Next = "repeat the command with --group NAME=PREFIXES, such as --group EEA=33,43,49"
		}
		for _, answer := range []string{"dates", "dash", "decimal"} {
			if _, values, ok := strings.Cut(e.Message, "set "+answer+" to "); ok {
				f.Next = "repeat the command with --" + answer + " " + values
			}
		}
	}
	f.What = fmt.Sprintf("rate file %s not imported: errors in %s (nothing was changed)", file, cli.Count(len(rows), "row"))
	if f.Why == "" {
		f.Why = p.Detail
	}
	f.Next = cmp.Or(f.Next, "correct the rows, then try it with --dry-run")
	return f
}
