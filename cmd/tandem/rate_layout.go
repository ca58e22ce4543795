package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/node/client"
)

// deckLayoutFlags adds the flags that describe the layout of a rate deck. It returns a function that collects their values.
func deckLayoutFlags(cmd *cobra.Command) func() (client.DeckLayout, error) {
	var l client.DeckLayout
	f := cmd.Flags()
	f.StringVar(&l.Sheet, "sheet", "", "the sheet of a workbook to read; the others are ignored")
	f.IntVar(&l.Heading, "heading", 0, "number of the header row")
	f.StringVar(&l.Encoding, "encoding", "", encodingHelp)
	f.StringVar(&l.Separator, "separator", "", "separator of a CSV file: comma, semicolon, tab or pipe")
	f.StringVar(&l.Decimal, "decimal", "", "decimal separator in the file: point or comma")
	f.StringVar(&l.Dates, "dates", "", "order of dates in the file: day-month-year or month-day-year")
	f.StringVar(&l.Zone, "date-zone", "", "UTC `offset` of dates that name no time zone, such as -05:00")
	f.StringVar(&l.Dash, "dash", "", "how to read a prefix such as 44-49: range (the prefixes 44 to 49) or joined (the prefix 4449)")
	f.StringVar(&l.CountryCode, "country-code", "", "country code to put before every prefix, for national prefixes")
	f.StringVar(&l.Increments, "increments", "", "billing increments for rows that state no increments, such as 60/1")
	ignored := f.StringArray("ignore-column", nil, "`title` of a column to ignore, or column numbers such as 5,6; repeat for more")
	f.StringArrayVar(&l.IgnoreNotes, "ignore-note", nil, "`text` of a note to ignore, with * for any text; repeat for more")
	columns := f.StringArray("column", nil,
		"`FIELD=COLUMN` says which column, by title or number, holds a field, such as price=3; tandem help rates lists the fields")
	return func() (client.DeckLayout, error) {
		l.IgnoreColumns = nil
		for _, c := range *ignored {
			if strings.Trim(c, "0123456789,") == "" {
				l.IgnoreColumns = append(l.IgnoreColumns, strings.Split(c, ",")...)
			} else { // a title may contain commas
				l.IgnoreColumns = append(l.IgnoreColumns, c)
			}
		}
		for _, c := range *columns {
			field, column, _ := strings.Cut(c, "=")
			if column == "" {
				return l, cli.BadUsage("invalid --column %s: write FIELD=COLUMN, such as price=\"Rate USD\" or price=3", c)
			}
			l = l.With(client.DeckLayout{Columns: map[string]string{field: column}})
		}
		return l, nil
	}
}

// originFlags adds the flags that describe the origins in a rate deck. It returns a function that adds their values to a
// layout.
func originFlags(cmd *cobra.Command) func(*client.DeckLayout) error {
	f := cmd.Flags()
	prices := f.String("origin-prices", "", "whether the price in a row with an origin replaces the base price or is added to it: replace or add")
	originSheet := f.String("origin-sheet", "", "the sheet with prices by origin, if it is not recognised")
	groupSheet := f.String("group-sheet", "", "the sheet with origin groups, if it is not recognised")
	groups := f.StringArray("group", nil, "`NAME=PREFIXES` defines an origin group that the file only names, such as EEA=33,43,49; repeat for more")
	originColumns := f.StringArray("origin-column", nil, "`FIELD=COLUMN` is like --column, for the sheet with prices by origin")
	groupColumns := f.StringArray("group-column", nil, "`FIELD=COLUMN` is like --column, for the sheet with origin groups")
	return func(l *client.DeckLayout) (err error) {
		pairs := func(flag string, given []string) map[string]string {
			if len(given) == 0 {
				return nil
			}
			all := map[string]string{}
			for _, pair := range given {
				key, value, _ := strings.Cut(pair, "=")
				all[key] = value
				if value == "" {
					err = cli.BadUsage("invalid --%s %s: give a name, an equals sign and a value", flag, pair)
				}
			}
			return all
		}
		l.OriginPrices, l.OriginSheet, l.GroupSheet = *prices, *originSheet, *groupSheet
		l.Groups = pairs("group", *groups)
		l.OriginColumns = pairs("origin-column", *originColumns)
		l.GroupColumns = pairs("group-column", *groupColumns)
		return err
	}
}

// deckProfileFlags returns the command-line flags that are equivalent to an import profile. It returns "" if l is nil.
func deckProfileFlags(l *client.DeckLayout) string {
	if l == nil {
		return ""
	}
	var flags []string
	add := func(flag string, values ...string) {
		for _, v := range values {
			if v != "" {
				flags = append(flags, "--"+flag+" "+settings.Quote(v))
			}
		}
	}
	add("increments", l.Increments)
	add("country-code", l.CountryCode)
	add("origin-prices", l.OriginPrices)
	add("sheet", l.Sheet)
	add("origin-sheet", l.OriginSheet)
	add("group-sheet", l.GroupSheet)
	if l.Heading != 0 {
		add("heading", strconv.Itoa(l.Heading))
	}
	add("encoding", l.Encoding)
	add("separator", l.Separator)
	add("decimal", l.Decimal)
	add("dates", l.Dates)
	add("date-zone", l.Zone)
	add("dash", l.Dash)
	for _, field := range slices.Sorted(maps.Keys(l.Columns)) {
		add("column", field+"="+l.Columns[field])
	}
	add("ignore-column", l.IgnoreColumns...)
	add("ignore-note", l.IgnoreNotes...)
	return strings.Join(flags, " ")
}

// interpretation formats two tables that show how the columns and the notes of a rate deck were interpreted. Those that
// were not recognised are labelled with the second argument.
func interpretation(r *client.DeckReading, unknown string) string {
	type (
		C = client.DeckColumn
		N = client.DeckNote
	)
	return tableText(r.Columns, []render.Column[C]{
		cli.Col("COLUMN", func(c C) any { return c.Number }),
		cli.Col("TITLE", func(c C) any { return c.Title }),
		cli.Col("READ AS", func(c C) any { return cmp.Or(c.Field, unknown) }),
		cli.Col("FIRST VALUES", func(c C) any { return strings.Join(c.Samples[:min(len(c.Samples), 3)], " | ") }),
	}) + tableText(r.Notes, []render.Column[N]{
		cli.Col("ROW", func(n N) any { return strconv.Itoa(n.Row) }),
		cli.Col("READ AS", func(n N) any { return cmp.Or(n.Meaning, unknown) }),
		cli.Col("NOTE", func(n N) any { return n.Text }),
	})
}

// sampleRates shows the first rows of a rate deck as they are imported.
func sampleRates(rates []client.DeckRate) string {
	type R = client.DeckRate
	term := func(r R, name string, value any) any {
		if slices.Contains(r.Kept, name) {
			return "unchanged"
		}
		return value
	}
	return tableText(rates, []render.Column[R]{
		cli.Col("ROW", func(r R) any { return strconv.Itoa(r.Row) }),
		cli.Col("PREFIX", func(r R) any { return r.Prefixes }),
		cli.Col("AREA", func(r R) any { return r.Area }),
		cli.Col("PRICE", func(r R) any { return r.Price }),
		cli.Col("CONNECT FEE", func(r R) any { return term(r, "connect_fee", r.ConnectFee) }),
		cli.Col("INCREMENTS", func(r R) any { return term(r, "increments", fmt.Sprintf("%d/%d", r.First, r.Next)) }),
		cli.Col("MINIMUM", func(r R) any { return r.Minimum }),
		cli.Col("FREE", func(r R) any { return r.Free }),
		cli.Col("PERIOD", func(r R) any { return r.Period }),
		cli.Col("FROM", func(r R) any { return r.From }),
		cli.Col("UNTIL", func(r R) any { return r.Until }),
		cli.Col("CLASS", func(r R) any { return r.Class }),
		cli.Col("KIND", func(r R) any { return r.Kind }),
		cli.Col("SECTIONS", func(r R) any { return r.Sections }),
		cli.Col("REMOVED", func(r R) any { return r.Closed }),
	})
}

// tableText returns items as a table followed by an empty line, or "" if there are none.
func tableText[T any](items []T, columns []render.Column[T]) string {
	if len(items) == 0 {
		return ""
	}
	var b strings.Builder
	_ = render.List(render.Printer{Out: &b}, items, columns) // a Builder never fails
	return b.String() + "\n"
}

// openQuestions returns an error that lists the parts of a rate deck that the import could not interpret, and the flags
// with which the user can clarify them.
func openQuestions(file string, p *client.Problem) error {
	why := interpretation(p.Reading, "NOT UNDERSTOOD")
	var rows, next []string
	columns, missing := false, false
	for _, q := range p.Errors {
		switch columns = columns || q.Row == 0; {
		case q.Row != 0:
			rows = append(rows, strconv.Itoa(q.Row))
		case q.Column == "":
			why, missing = why+q.Message+"\n", true
		}
	}
	if missing {
		why += "if the file has no header row, the titles above are its first rate: give all columns by number, " +
			"such as --column prefix=1 --column price=3\n" +
			"if the file has several price columns, give each its class, such as --column price:other=4 (see tandem help origins)\n"
	}
	if columns {
		why += "fields: " + strings.Join(p.Reading.Fields, ", ") + "\n"
		next = append(next, "add --column FIELD=NUMBER or --ignore-column NUMBER for each column that is not understood")
	}
	if len(rows) > 0 {
		next = append(next, "read the notes, give any terms that they set (--increments, --from, --date-zone), "+
			"and add --ignore-row "+strings.Join(rows, ","))
	}
	return &cli.Failure{
		Code: cli.ExitFailed, What: "rate file " + file + " not imported: " + p.Detail,
		Why: strings.TrimRight(why, "\n"), Next: strings.Join(next, "; "),
	}
}
