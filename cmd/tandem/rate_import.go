package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/node/client"
)

// importTimeout is how long an import may take when no --timeout is given: a million
// codes need some seconds.
const importTimeout = 3 * time.Minute

// allowTimeForFiles is the PreRun of commands that work through large files.
func (a *app) allowTimeForFiles(*cobra.Command, []string) {
	if !a.Flags.Set.Changed("timeout") {
		a.Flags.Timeout = importTimeout
	}
}

func (a moneyCommands) rateImport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "import TABLE FILE", Short: "Bring a price list into a table",
		Long: "Brings a price list into a table: CSV of any make, or XLSX; \"-\" reads standard input.\n" +
			"Columns are recognised by what carriers call them; --dry-run shows how the file was read\n" +
			"and what would change. A row that cannot be right, or an import that takes away more than a\n" +
			"fifth of the codes, changes nothing. tandem help rates says more.\n" +
			"At a terminal it shows the preview first and asks, unless you add --yes.",
		Example: "  tandem rate import telco-buy deck.xlsx --dry-run\n" +
			"  tandem rate import telco-buy deck.xlsx --from 2027-01-04",
	}
	f := cmd.Flags()
	q := client.ImportQuery{}
	f.BoolVar(&q.DryRun, "dry-run", false, "check and compare only")
	f.StringVar(&q.Mode, "mode", "replace", "replace: codes that the file lacks lose their price; update: they keep it; close: those of the file lose theirs")
	f.StringVar(&q.From, "from", "", "day, or day and time, from which all of it counts; else now, or the dates of the rows")
	f.StringVar(&q.Key, "key", "", "imports once, however often the command is repeated")
	layout := layoutFlags(cmd)
	cmd.PreRun = a.allowTimeForFiles
	a.inTable(cmd, 1, func(ctx context.Context, c *client.Client, table string, args []string) error {
		file := args[0]
		text, err := a.read(file)
		if err != nil {
			return err
		}
		t, _, err := c.RateTable(ctx, table)
		if err != nil {
			return fmt.Errorf("rate file %s not imported: %w", file, err)
		}
		if q.Layout, err = layout(t.Deck); err != nil {
			return err
		}
		q.Accept, q.Memo = a.Flags.Yes, filepath.Base(file)
		ask := a.Terminal && a.Keyboard && a.Flags.Format == render.Table && !q.Accept && !q.DryRun && file != "-"
		if ask {
			if err := a.confirmImport(ctx, c, table, text, q); err != nil {
				return err
			}
			var cancel context.CancelFunc // the time that the operator has taken does not count
			ctx, cancel = context.WithTimeout(cmd.Context(), a.Flags.Timeout)
			defer cancel()
		}
		done, err := c.ImportRates(ctx, table, text, q)
		if err != nil {
			return notImported(file, err)
		}
		if !ask {
			err = a.Say("%s", preview(done))
		}
		return cmp.Or(err, a.imported(table, q.Mode != "replace" || done.From.IsZero(), done))
	})
	return cmd
}

// confirmImport shows what an import would do, and fails unless the operator agrees.
func (a moneyCommands) confirmImport(ctx context.Context, c *client.Client, table string, file []byte, q client.ImportQuery) error {
	q.DryRun = true
	would, err := c.ImportRates(ctx, table, file, q)
	if err != nil {
		return notImported(q.Memo, err)
	}
	if _, err := fmt.Fprintf(a.Out, "%s%s\nImport it? [y/N] ", preview(would), importSummary(table, would)); err != nil {
		return err
	}
	answer := make(chan string, 1)
	go func() { // a read of the terminal cannot be interrupted; it ends with the program
		line, _ := bufio.NewReader(a.In).ReadString('\n') // no answer is no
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

func importSummary(table string, done client.Import) string {
	what := fmt.Sprintf("rate table %q: %d rates, %d new, %d gone, %d raised, %d lowered, %d with other terms, %d as before",
		table, done.Rows, done.Added, done.Removed, done.Raised, done.Lowered, done.Altered, done.Unchanged)
	if !done.From.IsZero() {
		what += ", from " + done.From.Local().Format("2006-01-02 15:04 MST")
	} else if done.Later > 0 {
		what += fmt.Sprintf(", %d at a later date", done.Later)
	}
	return what
}

// imported tells what an import has changed, or would.
func (a moneyCommands) imported(table string, amends bool, done client.Import) error {
	what := importSummary(table, done)
	if done.DryRun && a.Flags.Format != render.Table {
		return render.Object(a.Printer(), done, []render.Column[client.Import]{cli.Col("WHAT", func(client.Import) any { return what })})
	}
	if done.DryRun {
		return a.Say("%s (dry run, nothing was changed)\n", what)
	}
	ch := cli.Change{What: what + fmt.Sprintf(", version %d", done.Version), Index: done.Index, Object: done}
	switch rollback := "tandem rate rollback " + settings.Quote(table); {
	case done.Version == 0 && a.Flags.Format == render.Table:
		return a.Unchanged("%s", what)
	case done.Version == 0:
		ch.What = what + ": nothing to change"
	case done.Pending && amends:
		ch.What += fmt.Sprintf(" in place of %d, which was to come", done.Previous)
	case done.Pending:
		ch.Undo = rollback + fmt.Sprintf(" --version %d", done.Version)
	case done.Previous != 0:
		ch.Undo = rollback
	}
	return a.Changed(ch)
}

// readBy says which columns of a file were taken for what.
func readBy(r *client.DeckReading) string {
	var columns []string
	for _, c := range r.Columns {
		columns = append(columns, fmt.Sprintf("%s = %q", c.Field, c.Title))
	}
	return fmt.Sprintf("read by row %d: %s\n", r.Heading, strings.Join(columns, ", "))
}

// preview says how a file was read, and what is worth a look.
func preview(done client.Import) string {
	var b strings.Builder
	r := &done.Reading
	b.WriteString(readBy(r))
	if len(r.Ignored) > 0 {
		fmt.Fprintf(&b, "not read: %s\n", strings.Join(r.Ignored, ", "))
	}
	if r.Notes > 0 {
		fmt.Fprintf(&b, "left out: %s without code and price\n", cli.Count(r.Notes, "row"))
	}
	moves := func(title string, list []client.PriceMove) {
		for i, m := range list {
			if i == 0 {
				b.WriteString(title + "\n")
			}
			fmt.Fprintf(&b, "  %-12s %s -> %s  %s (row %d, column %q)\n", m.Prefix, m.Old, m.New, m.Area, m.Row, m.Column)
		}
	}
	moves("largest changes:", done.Moves)
	moves("ten times the old price or a tenth, is a decimal sign lost?", done.Tenfold)
	for i, code := range done.Called {
		if i == 0 {
			b.WriteString("without a price then, although calls went there in the last 7 days:\n")
		}
		fmt.Fprintf(&b, "  %-12s %s\n", code.Prefix, cli.Count(code.Calls, "call"))
	}
	if len(done.Lost) > 0 {
		fmt.Fprintf(&b, "without a price then: %s", strings.Join(done.Lost[:min(len(done.Lost), 10)], ", "))
		if done.Removed > 10 {
			fmt.Fprintf(&b, " and %d more", done.Removed-10)
		}
		b.WriteByte('\n')
	}
	if len(done.Superseded) > 0 {
		fmt.Fprintf(&b, "prices to come that the file takes back: %s\n", strings.Join(done.Superseded, ", "))
	}
	if !done.Until.IsZero() {
		fmt.Fprintf(&b, "on %s a price list that was imported earlier replaces all of this; to keep it, import it again with --from %s\n",
			done.Until.Local().Format("2006-01-02 15:04 MST"), done.Until.Format(time.RFC3339))
	}
	return b.String()
}

// layoutFlags adds the flags that say how files are to be read. What they do not name
// is as the table has it.
func layoutFlags(cmd *cobra.Command) func(*client.DeckLayout) (*client.DeckLayout, error) {
	var l client.DeckLayout
	var columns []string
	f := cmd.Flags()
	f.StringVar(&l.Sheet, "sheet", "", "sheet of a workbook")
	f.IntVar(&l.Heading, "heading", 0, "row that names the columns")
	f.StringVar(&l.Separator, "separator", "", "comma, semicolon, tab or pipe")
	f.StringVar(&l.Decimal, "decimal", "", "point or comma")
	f.StringVar(&l.Dates, "dates", "", "day-month-year or month-day-year")
	f.StringVar(&l.Codes, "codes", "", "what 44-49 means: range or joined")
	f.StringVar(&l.Increments, "increments", "", "of files that have none, such as 60/1")
	f.StringArrayVar(&columns, "column", nil, "column by title or number, such as price=\"Rate USD\"; repeat for more: code, country_code, area_code, name, price, connect_fee, increments, first, next, minimum, free, from, until, period, change")
	return func(have *client.DeckLayout) (*client.DeckLayout, error) {
		out := client.DeckLayout{}
		if have != nil {
			out = *have
		}
		given := len(columns) > 0
		for _, s := range []struct{ to, from *string }{
			{&out.Sheet, &l.Sheet}, {&out.Separator, &l.Separator}, {&out.Decimal, &l.Decimal}, {&out.Dates, &l.Dates}, {&out.Codes, &l.Codes}, {&out.Increments, &l.Increments},
		} {
			if *s.from != "" {
				*s.to, given = *s.from, true
			}
		}
		if l.Heading != 0 {
			out.Heading, given = l.Heading, true
		}
		for _, c := range columns {
			field, title, ok := strings.Cut(c, "=")
			to := columnOf(&out.Columns, field)
			if !ok || to == nil {
				return nil, cli.BadUsage("--column %s: want FIELD=TITLE, such as price=\"Rate USD\"", c)
			}
			*to = title
		}
		if !given {
			return have, nil
		}
		return &out, nil
	}
}

func columnOf(c *client.DeckColumns, field string) *string {
	return map[string]*string{
		"code": &c.Code, "country_code": &c.CountryCode, "area_code": &c.AreaCode, "name": &c.Name, "price": &c.Price,
		"connect_fee": &c.ConnectFee, "increments": &c.Increments, "first": &c.First, "next": &c.Next, "minimum": &c.Minimum, "free": &c.Free,
		"from": &c.From, "until": &c.Until, "period": &c.Period, "change": &c.Change,
	}[field]
}

// notImported says how many rows are wrong, and that nothing was changed.
func notImported(file string, err error) error {
	var p *client.Problem
	if !errors.As(err, &p) || len(p.Errors) == 0 {
		return fmt.Errorf("rate file %s not imported: %w", file, err)
	}
	f := cli.ExplainProblem(err, p)
	rows := map[int]bool{}
	for _, e := range p.Errors {
		rows[e.Row] = true
	}
	f.What = fmt.Sprintf("rate file %s not imported: %s wrong (nothing was changed)", file, cli.Count(len(rows), "row"))
	if f.Why == "" {
		f.Why = p.Detail
	}
	f.Next = cmp.Or(f.Next, "correct the rows, then try it with --dry-run")
	return f
}

// read reads a file, or standard input for "-".
func (a *app) read(file string) ([]byte, error) {
	if file == "-" {
		return io.ReadAll(a.In)
	}
	return os.ReadFile(file)
}
