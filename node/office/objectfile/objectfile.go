// Package objectfile converts between objects with settings, such as phones, and the rows of a CSV or XLSX file. Each
// setting is a column, so the package needs no list of them. It never reads or changes the state.
//
//	r, err := objectfile.Open(file, objectfile.Phones(), query)
//	err = r.Each(func(row objectfile.Row) error { return row.Fill(schema.Of(phone)) })
package objectfile

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
	"tandem/node/client"
	"tandem/node/office/tabular"
)

// Kind describes the files of one entity.
type Kind struct {
	Entity  *core.Entity
	MaxRows int
	// Status names a column of the export that is not a setting, and that an import skips. It may be empty.
	Status string

	titles map[string]string // further titles of the ID and the settings, separated by spaces
}

// maxCommitted limits the files of which each row becomes a command.
const maxCommitted = 100_000

// DIDs describes the files of DIDs.
func DIDs() Kind {
	return Kind{&dids.Entity, dids.MaxDIDs, "state", map[string]string{"number": "did phonenumber telephonenumber e164"}}
}

// Phones describes the files of phones.
func Phones() Kind {
	return Kind{&directory.PhoneEntity, maxCommitted, "", map[string]string{"number": "phone phonenumber", "account": "customer", "user": "username"}}
}

// Areas describes the files of areas.
func Areas() Kind {
	return Kind{&lists.AreaEntity, maxCommitted, "", map[string]string{"id": "area areaid", "prefixes": "prefix"}}
}

// ExchangeRates describes the files of exchange rates.
func ExchangeRates() Kind {
	return Kind{&rates.ExchangeRateEntity, maxCommitted, "", map[string]string{"id": "currency currencycode", "value": "rate"}}
}

func (k Kind) numbered() bool { return k.Entity.Key == "number" }

// Header returns the header row of an export with the given settings.
func (k Kind) Header(settings schema.Fields) []string {
	cells := []string{k.Entity.Key}
	if k.Status != "" {
		cells = append(cells, k.Status)
	}
	for _, f := range settings {
		cells = append(cells, f.Name)
	}
	return cells
}

// Cells returns the row of an object in an export. A setting that has its default value is an empty cell.
func (k Kind) Cells(id, status string, settings schema.Fields) []string {
	cells := append(make([]string, 0, len(settings)+2), id)
	if k.numbered() {
		cells[0] = number.Quote(id)
	}
	if k.Status != "" {
		cells = append(cells, status)
	}
	for _, f := range settings {
		if cells = append(cells, ""); f.IsSet() {
			cells[len(cells)-1] = f.String()
		}
	}
	return cells
}

// Reader reads the objects in a file.
type Reader struct {
	Skipped []string // see [tabular.Reader]
	Only    []uint16 // the settings that have a column, without secrets

	kind     Kind
	rows     *tabular.Reader
	settings schema.Fields // of a blank object; setting i is column i+1
	present  []int         // the indexes in settings of Only
	password int           // the column of the password; 0 if there is none
	decimals tabular.Decimals
	exported bool // the file has a column for every setting, as an export has
}

// Open finds the columns of a file and the way in which it writes amounts.
func Open(file *io.SectionReader, k Kind, q client.ObjectFileQuery) (_ *Reader, err error) {
	r := &Reader{kind: k, settings: schema.Of(k.Entity.New(""))}
	columns := []tabular.Column{{Name: k.Entity.Key, Titles: strings.Fields(k.titles[k.Entity.Key])}}
	for _, f := range r.settings {
		columns = append(columns, tabular.Column{Name: f.Name, Titles: append(strings.Fields(k.titles[f.Name]), f.Label, f.Path())})
	}
	if k.Status != "" {
		columns = append(columns, tabular.Column{Name: k.Status})
	}
	if r.rows, err = tabular.NewReader(file, &tabular.Kind{Columns: columns, MaxRows: k.MaxRows, Complete: true}, q.FileLayout); err != nil {
		return nil, err
	}
	if r.Skipped = r.rows.Skipped; r.rows.Has(len(r.settings) + 1) {
		r.Skipped = append(r.Skipped, fmt.Sprintf("column %q is ignored, because it is not a setting", k.Status))
	}
	var amounts []int
	for i, f := range r.settings {
		switch {
		case !r.rows.Has(i + 1):
			continue
		case f.Secret && f.Name != "password":
			return nil, tabular.Unreadable("%s cannot be imported: skip its column (--ignore-column)", f.Name)
		case f.Secret:
			r.password = i + 1
			continue
		case isAmount(f):
			amounts = append(amounts, i+1)
		}
		r.Only, r.present = append(r.Only, f.Number), append(r.present, i)
	}
	r.exported = len(r.Only) == len(r.settings.Where(func(f *schema.Field) bool { return !f.Secret }))
	r.decimals = tabular.DecimalsOf(q.Decimal, r.rows.IsSheet())
	return r, r.learnDecimals(amounts)
}

func isAmount(f *schema.Field) bool { return f.Kind == schema.KindAmount && f.Items == 0 }

// learnDecimals reads rows until an amount in one of the given columns shows the decimal separator.
func (r *Reader) learnDecimals(columns []int) error {
	learnt := errors.New("the decimal separator is known")
	err := r.rows.Each(func(_ int, cells []string) error {
		for _, i := range columns {
			r.decimals.Learn(tabular.Value(cells[i]))
		}
		if r.decimals.Mark != 0 || len(columns) == 0 {
			return learnt
		}
		return nil
	})
	if errors.Is(err, learnt) {
		return nil
	}
	return err
}

// Has reports whether the file has a column for the named setting.
func (r *Reader) Has(setting string) bool {
	return slices.Contains(r.Only, r.settings.Named(setting).Number)
}

// Row is one object in a file. It is valid only during the call that receives it.
type Row struct {
	Line     int
	ID       string
	Password string // empty if the file gives none

	reader *Reader
	cells  []string
}

// Each calls f for each row, and may be called again. It stops at the first error, and adds the line to it.
func (r *Reader) Each(f func(Row) error) error {
	return r.rows.Each(func(line int, cells []string) (err error) {
		row := Row{Line: line, ID: tabular.Value(cells[0]), reader: r, cells: cells}
		if !r.exported && tabular.IsTotal(row.ID) {
			return fmt.Errorf("%q looks like a sum of the other rows: remove the row", row.ID)
		}
		if r.kind.numbered() {
			if row.ID, err = number.Parse(row.ID); err != nil {
				return fmt.Errorf("number: %w", err)
			}
		}
		if row.ID = strings.Clone(row.ID); r.password > 0 {
			row.Password = tabular.Text(cells[r.password])
		}
		return f(row)
	})
}

// Fill copies the row's cells to the settings of an object. An empty cell restores the default of its setting. Settings
// without a column keep their values.
func (row Row) Fill(settings schema.Fields) error {
	for _, i := range row.reader.present {
		f := settings[i]
		text, err := row.reader.textOf(f, row.cells[i+1])
		if err != nil {
			return fmt.Errorf("%s: %q: %w", f.Name, tabular.Clip(row.cells[i+1]), err)
		}
		if f.Required && text == "" {
			return fmt.Errorf("%s: %w", f.Name, schema.ErrMissing)
		}
		if f.IsSet() && text != "" && strings.TrimSpace(f.String()) == text { // a cell cannot hold the spaces around a text
			continue
		}
		if err := f.Parse(strings.Clone(text)); err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	return nil
}

// textOf converts a cell to the form in which the command line gives a setting.
func (r *Reader) textOf(f *schema.Field, cell string) (string, error) {
	if f.Items > 0 && f.Kind == schema.KindString && !r.exported && tabular.Grouped(tabular.Value(cell)) {
		return "", tabular.ErrGrouped
	}
	if cell == "" || f.Kind == schema.KindString || f.Kind == schema.KindObject {
		return tabular.Text(cell), nil
	}
	value := tabular.Value(cell)
	same := func(word string) bool { return strings.EqualFold(word, value) }
	switch {
	case isAmount(f) && r.decimals.Mark == 0 && r.rows.Separator == "semicolon" && strings.Contains(value, "."):
		return "", errors.New("the point could be a decimal or a thousands separator: set decimal to comma or point")
	case isAmount(f):
		return r.decimals.Plain(value)
	case f.Kind == schema.KindBoolean && same("yes"):
		return "true", nil
	case f.Kind == schema.KindBoolean && same("no"):
		return "false", nil
	case slices.ContainsFunc(f.Values, same):
		return f.Values[slices.IndexFunc(f.Values, same)], nil
	}
	return value, nil
}
