// Package objects reads a file of business objects (any entity, parameters, payments) and
// brings a cluster to what it says.
//
// It never deletes: objects and settings that the file does not name stay as they are, and
// so do numbers that were added to a list by hand. Applying a file twice changes nothing the
// second time, payments included, since each of them has a key. The keys of the file are
// the API's field names.
//
//	doc, err := objects.Load("objects.toml")
//	err = doc.Apply(ctx, client, objects.Options{Report: func(s objects.Step) { ... }})
package objects

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
	"tandem/node/host/config"
)

// Document is the content of a file, in the order in which it is applied.
type Document struct {
	Parameters []Parameter
	Objects    []Object
	TopUps     []TopUp

	PriceLists      []PriceList
	Reconciliations []Reconciliation
	Dir             string // that the names of files are relative to
}

// Object is an object of an entity with the settings that a document gives it.
type Object struct {
	Entity   *core.Entity
	ID       string
	Settings client.Patch
	// A rate table gets the rates of a file, whose name is relative to the document;
	// without one it keeps those that it has.
	RatesFile string
	RatesFrom string // when they come into force; empty: now, or at the dates of the rows
	Rates     []byte // content of RatesFile
}

// Parameter is a system parameter's value.
type Parameter struct{ Name, Value string }

// TopUp is a payment. The account gets it once for each key.
type TopUp struct {
	Account   string
	Amount    billing.Amount
	Key       string
	Memo      string
	Method    string
	Reference string
}

var (
	anyText = schema.Text(4096)
	amount  = schema.Scalar(schema.Shape{Kind: schema.KindAmount}, nil, billing.Amount.String, billing.ParseAmount)
)

// Describe implements [schema.Record] for the keys that are not settings.
func (o *Object) Describe(d *schema.Description) {
	schema.Add(d, 1, o.Entity.Key, &o.ID, anyText, "Name of the object").Required()
	if o.Entity.Kind == core.SubjectRateTable {
		schema.Add(d, 2, "rates_file", &o.RatesFile, anyText, "Price list")
		schema.Add(d, 3, "rates_from", &o.RatesFrom, anyText, "When it comes into force")
	}
}

// Describe implements [schema.Record].
func (p *Parameter) Describe(d *schema.Description) {
	schema.Add(d, 1, "name", &p.Name, anyText, "Name or alias").Required()
	schema.Add(d, 2, "value", &p.Value, anyText, "Its value")
}

// Describe implements [schema.Record].
func (t *TopUp) Describe(d *schema.Description) {
	schema.Add(d, 1, "key", &t.Key, anyText, "Tells the payment from all others").Required()
	schema.Add(d, 2, "account", &t.Account, anyText, "Who gets it").Required()
	schema.Add(d, 3, "amount", &t.Amount, amount, "How much")
	schema.Add(d, 4, "memo", &t.Memo, anyText, "For the ledger")
	schema.Add(d, 5, "method", &t.Method, anyText, "How it was paid")
	schema.Add(d, 6, "reference", &t.Reference, anyText, "Of the bank or the invoice")
}

// Add adds an object with those of its settings that are not zero.
func (d *Document) Add(id string, s client.Settings) {
	d.Objects = append(d.Objects, Object{Entity: s.Entity(), ID: id, Settings: client.PatchOf(s)})
}

// AddRates adds a rate table with its price list.
func (d *Document) AddRates(id, currency string, rates []byte) {
	d.Add(id, client.RateTableSettings{Currency: currency})
	table := &d.Objects[len(d.Objects)-1]
	table.RatesFile, table.Rates = id+".csv", rates
}

// Load reads a document and the rates files that it names. Errors about the
// document are [*config.Error] and show the line.
func Load(path string) (Document, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Document{}, &config.Error{File: path, Problem: err.Error()}
	}
	doc, err := Parse(path, text)
	if err != nil {
		return Document{}, err
	}
	doc.Dir = filepath.Dir(path)
	for i := range doc.Objects {
		t := &doc.Objects[i]
		if t.RatesFile == "" {
			continue
		}
		if t.Rates, err = os.ReadFile(doc.path(t.RatesFile)); err != nil {
			return Document{}, &config.Error{File: path, Key: "rate_table.rates_file", Problem: err.Error()}
		}
	}
	return doc, nil
}

// Parse is Load for a text without its rates files; name stands in errors.
func Parse(name string, text []byte) (doc Document, _ error) {
	var tables map[string][]map[string]any
	if err := toml.Unmarshal(text, &tables); err != nil {
		return Document{}, config.Located(name, err)
	}
	for _, title := range slices.Sorted(maps.Keys(tables)) {
		seen := map[string]bool{}
		for i, table := range tables[title] {
			id, err := doc.read(title, table)
			if err == nil && seen[id] {
				err = fmt.Errorf("%q is there twice", id)
			}
			if seen[id] = true; err == nil {
				continue
			}
			wrong := &config.Error{Key: title, Entry: i + 1, Problem: err.Error()}
			if at, ok := errors.AsType[*schema.Error](err); ok {
				wrong.Key, wrong.Problem = title+"."+at.Path, at.Err.Error()
			}
			wrong.Locate(name, text)
			return Document{}, wrong
		}
	}
	return doc, nil
}

// read adds one table of a file, and returns what tells it from the others of its title.
func (d *Document) read(title string, table map[string]any) (id string, _ error) {
	var own, settings schema.Fields
	switch e := fsm.EntityNamed(strings.ReplaceAll(title, "_", " ")); {
	case title == "parameter":
		own = schema.Of(grow(&d.Parameters, Parameter{}))
	case title == "topup":
		own = schema.Of(grow(&d.TopUps, TopUp{}))
	case title == "price_list":
		own = schema.Of(grow(&d.PriceLists, PriceList{Decimals: allDecimals}))
	case title == "reconciliation":
		own = schema.Of(grow(&d.Reconciliations, Reconciliation{}))
	case e != nil && e.Path != "":
		own, settings = schema.Of(grow(&d.Objects, Object{Entity: e, Settings: table})), e.Fields()
	default:
		return "", fmt.Errorf("%w: tandem help apply says what a file may have", schema.ErrUnknown)
	}
	_, err := slices.Concat(own, settings).Import(table)
	for _, f := range own {
		delete(table, f.Name)
	}
	return own[0].String(), cmp.Or(err, own.Check())
}

// grow appends to a list and points to the new element.
func grow[T any](list *[]T, v T) *T {
	*list = append(*list, v)
	return &(*list)[len(*list)-1]
}
