package objects

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"tandem/fsm/schema"
	"tandem/node/client"
)

// PriceList is what a customer gets of a rate table: as a file, as the prices of another table,
// or both.
type PriceList struct {
	Name, Table, Into string
	File, Previous    string
	Decimals          uint8
	Query             client.PriceListQuery
}

// Reconciliation compares a vendor's file of calls with our records.
type Reconciliation struct {
	File, Vendor, Report string
	Query                client.ReconcileQuery
}

const allDecimals = 9

var (
	decimals = schema.Integer[uint8]("", 0, allDecimals)
	anyTexts = schema.List(anyText, 16)
)

// Describe implements [schema.Record].
func (p *PriceList) Describe(d *schema.Description) {
	schema.Add(d, 1, "name", &p.Name, anyText, "Tells the list from the others").Required()
	schema.Add(d, 2, "table", &p.Table, anyText, "Whose prices it is made of").Required()
	schema.Add(d, 3, "into", &p.Into, anyText, "Rate table that gets its prices")
	schema.Add(d, 4, "file", &p.File, anyText, "Where it is written, .xlsx or .csv")
	schema.Add(d, 5, "previous", &p.Previous, anyText, "The list that the customer got before")
	schema.Add(d, 6, "from", &p.Query.From, anyText, "When its changes count")
	schema.Add(d, 7, "percent", &p.Query.Percent, anyText, "Markup on prices and connect fees")
	schema.Add(d, 8, "fixed", &p.Query.Fixed, anyText, "Markup on the price of a minute")
	schema.Add(d, 9, "min_margin", &p.Query.MinMargin, anyText, "Least markup on the price of a minute")
	schema.Add(d, 10, "decimals", &p.Decimals, decimals, "Prices are rounded up to so many")
}

// Describe implements [schema.Record].
func (r *Reconciliation) Describe(d *schema.Description) {
	schema.Add(d, 1, "file", &r.File, anyText, "The vendor's calls").Required()
	schema.Add(d, 2, "vendor", &r.Vendor, anyText, "Its account").Required()
	schema.Add(d, 3, "report", &r.Report, anyText, "Where the differences are written, .xlsx or .csv")
	schema.Add(d, 4, "from", &r.Query.From, anyText, "Begin of the billed period")
	schema.Add(d, 5, "to", &r.Query.To, anyText, "Its end")
	schema.Add(d, 6, "zone", &r.Query.Zone, anyText, "Of the times in the file")
	schema.Add(d, 7, "prefix", &r.Query.Prefix, anyText, "Tech prefix that the file leaves out")
	schema.Add(d, 8, "time_tolerance", &r.Query.TimeTolerance, anyText, "How far the two clocks may differ")
	schema.Add(d, 9, "duration_tolerance", &r.Query.DurationTolerance, anyText, "How far two durations may differ")
	schema.Add(d, 10, "cost_tolerance", &r.Query.CostTolerance, anyText, "How far two costs may differ")
	schema.Add(d, 11, "column", &r.Query.Columns, anyTexts, "Titles of columns, such as cost=Total")
	schema.Add(d, 12, "sheet", &r.Query.Sheet, anyText, "Of a workbook")
	schema.Add(d, 13, "decimal", &r.Query.Decimal, anyText, "point or comma")
	schema.Add(d, 14, "dates", &r.Query.Dates, anyText, "day-month-year or month-day-year")
}

// path returns where a file is that the document names.
func (d *Document) path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(d.Dir, name)
}

// write saves a file that the document asks for, if it does, and adds that to the step.
func (a applier) write(d *Document, name string, content []byte, s *Step) error {
	if name == "" || a.o.DryRun {
		return nil
	}
	s.Note += "; wrote " + name
	return os.WriteFile(d.path(name), content, 0o644)
}

func (a applier) priceList(d *Document, p PriceList) (err error) {
	if p.Into == p.Table {
		return errors.New("into names the table that it is made of: each run would add the markup again")
	}
	var previous []byte
	if p.Previous != "" {
		if previous, err = os.ReadFile(d.path(p.Previous)); err != nil {
			return err
		}
	}
	s := Step{Kind: "price list", ID: p.Name, Action: Unchanged}
	p.Query.Decimals, p.Query.Format = strconv.Itoa(int(p.Decimals)), client.FormatOf(p.File)
	list, err := a.c.PriceList(a.ctx, p.Table, previous, p.Query)
	if err == nil && p.Into != "" {
		ownLayout := client.Patch{"deck": map[string]any{}}
		err = a.rates(Object{ID: p.Into, Settings: ownLayout, Rates: list, RatesFile: "price list " + p.Name, RatesFrom: p.Query.From}, false, &s)
	}
	if missing, _ := absent(err); missing && a.o.DryRun { // the document may be about to create the tables
		s.Action, err = Created, nil
	}
	if s.Note == "" {
		s.Note = "of " + p.Table
	}
	if err == nil {
		err = a.write(d, p.File, list, &s)
	}
	if err == nil {
		a.report(s)
	}
	return err
}

func (a applier) reconciliation(d *Document, r Reconciliation) error {
	file, err := os.ReadFile(d.path(r.File))
	if err != nil {
		return err
	}
	r.Query.Report = client.FormatOf(r.Report)
	found, err := a.c.Reconcile(a.ctx, r.Vendor, file, r.Query)
	if err != nil {
		return err
	}
	matched, total := found.Sums[0], found.Sums[len(found.Sums)-1]
	s := Step{
		Kind: "reconciliation", ID: r.File, Action: Unchanged,
		Note: fmt.Sprintf("%d of %d calls matched, %s %s disputed", matched.Calls, total.Calls, total.Disputed, found.Currency),
	}
	if err := a.write(d, r.Report, found.Report, &s); err != nil {
		return err
	}
	a.report(s)
	return nil
}
