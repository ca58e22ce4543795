// Package objects reads a file of business objects (entities, parameters and payments) and updates a cluster to match
// the file. [Export] writes such a file.
//
// Only [Drift.Prune] removes anything. Otherwise, objects and settings that the file does not mention stay unchanged, and
// so do numbers that were added to a list by hand. Applying a file a second time changes nothing. That includes payments,
// because each payment has an idempotency key. The file uses the API's field names.
//
//	doc, err := objects.Load("objects.toml")
//	err = doc.Resolve(os.Getenv)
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
	"tandem/cmd/tandem/internal/cli"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
	"tandem/node/host/config"
)

// Document is the content of an objects file. Its fields are in the order in which they are applied.
type Document struct {
	Parameters []Parameter
	Objects    []Object
	TopUps     []TopUp

	RateDecks       []RateDeck
	Reconciliations []Reconciliation
	Dir             string // directory against which relative file names are resolved

	unset []error // see [Unset]
}

// Object is one object in a document, with the settings that the document specifies.
type Object struct {
	Entity   *core.Entity
	ID       string
	Settings client.Patch
	// RatesFile is the rate deck to import into a rate table. Its path is relative to the document. If it is empty, the
	// table keeps its current rates.
	RatesFile string
	RatesFrom string // when the rates take effect; empty: now, or at the dates in the rows
	Rates     []byte // content of RatesFile
	// UntilMoved names an account. If it is set, the object is applied only while that account does not exist or its note
	// starts with vos.NoteWaiting. An imported file therefore cannot lock or change a customer that has moved.
	// The same applies to the account that owns the object in the cluster.
	UntilMoved string
	// KeepLock leaves the settings "locked" and "disabled" of an existing object unchanged, unless an import has disabled it.
	KeepLock bool
	// UpdateOnly names the settings that are written if the object exists. If it is empty, all settings are written.
	UpdateOnly []string
	// ReplaceGroups limits the groups of a number list that the document replaces to those whose IDs start with this
	// text. The list keeps its other groups.
	ReplaceGroups string
	// ReplaceMembers lets the document remove entries from a number group, a deny list of networks, the groups of a
	// number list, or one of the blockLists, even if these entries block calls.
	ReplaceMembers bool
	// AcceptWeakPassword lets a phone have a password that is easy to guess; see [client.AcceptWeakPassword].
	AcceptWeakPassword bool

	referring []string // the settings that the file gives by reference
}

// Parameter is a system parameter's value.
type Parameter struct{ Name, Value string }

// TopUp is a payment into an account. Key is an idempotency key: a payment with the same Key is booked only once.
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

// Describe implements [schema.Record]. It describes only the TOML keys that are not settings, such as the object's
// name.
func (o *Object) Describe(d *schema.Description) {
	schema.Add(d, 1, o.Entity.Key, &o.ID, schema.Written(anyText, o.Entity.ReadID, strings.Clone), "Name of the object").Required()
	if o.Entity.Kind == core.SubjectRateTable {
		schema.Add(d, 2, "rates_file", &o.RatesFile, anyText, "The file with the complete rate deck")
		schema.Add(d, 3, "rates_from", &o.RatesFrom, anyText, "The date or time at which the rate deck takes effect")
	}
	schema.Add(d, 4, "until_moved", &o.UntilMoved, anyText, "Skip the object after this account has moved from VOS3000")
	schema.Add(d, 5, "keep_lock", &o.KeepLock, schema.Bool, "Neither lock nor unlock the object if it exists")
	if o.Entity.Kind != core.SubjectRateTable { // the import of its rates needs all settings
		schema.Add(d, 6, "update_only", &o.UpdateOnly, anyTexts, "If the object exists, write only these settings")
	}
	if o.Entity.Kind == core.SubjectNumberList {
		schema.Add(d, 7, "replace_groups", &o.ReplaceGroups, anyText,
			"Replace only the groups whose IDs start with this text")
	}
	if k := o.Entity.Kind; k == core.SubjectNumberList || k == core.SubjectNumberGroup || k == core.SubjectNetworkList || outlineOf(o.Entity).blockLists != nil {
		schema.Add(d, 8, "replace_members", &o.ReplaceMembers, schema.Bool,
			"Remove the entries that the file lacks, even if they block calls")
	}
	if o.Entity.Kind == core.SubjectPhone {
		schema.Add(d, 9, client.AcceptWeakPassword, &o.AcceptWeakPassword, schema.Bool,
			"Accept a weak password if the account allows only fixed addresses")
	}
}

// Describe implements [schema.Record].
func (p *Parameter) Describe(d *schema.Description) {
	schema.Add(d, 1, "name", &p.Name, anyText, "The name or alias of the parameter").Required()
	schema.Add(d, 2, "value", &p.Value, anyText, "The new value of the parameter")
}

// Describe implements [schema.Record].
func (t *TopUp) Describe(d *schema.Description) {
	schema.Add(d, 1, "key", &t.Key, anyText, "A unique key, which ensures that the payment is booked only once").Required()
	schema.Add(d, 2, "account", &t.Account, anyText, "The account on which the payment is booked").Required()
	schema.Add(d, 3, "amount", &t.Amount, amount, "The amount of the payment")
	schema.Add(d, 4, "memo", &t.Memo, anyText, "A note to store in the ledger")
	schema.Add(d, 5, "method", &t.Method, anyText, "The payment method, such as bank, card or cash")
	schema.Add(d, 6, "reference", &t.Reference, anyText, "The bank reference or invoice number")
}

// Add adds an object to the document. Settings with a zero value are omitted.
func (d *Document) Add(id string, s client.Settings) {
	d.Objects = append(d.Objects, Object{Entity: fsm.EntityNamed(s.Entity()), ID: id, Settings: client.PatchOf(s)})
}

// AddRates adds a rate table with its rate deck.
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
		if t.Rates, err = cli.ReadFile(doc.path(t.RatesFile), os.Stdin, client.MaxDeckFile); err != nil {
			return Document{}, &config.Error{File: path, Key: "rate_table.rates_file", Problem: err.Error()}
		}
	}
	return doc, nil
}

// Parse is like Load, but parses text and does not read rate files. Error messages use name as the file name.
func Parse(name string, text []byte) (doc Document, _ error) {
	text, err := config.Text(name, text)
	if err != nil {
		return Document{}, err
	}
	var tables map[string][]map[string]any
	if err := toml.Unmarshal(text, &tables); err != nil {
		return Document{}, config.Located(name, err)
	}
	for _, title := range slices.Sorted(maps.Keys(tables)) {
		seen := map[string]bool{}
		for i, table := range tables[title] {
			id, err := doc.read(title, table)
			if err == nil && seen[id] {
				err = fmt.Errorf("%q is listed twice", id)
			}
			seen[id] = true
			if err == nil {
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

// read adds one TOML table to the document. It returns the ID that distinguishes the table from other tables with the
// same title.
func (d *Document) read(title string, table map[string]any) (id string, _ error) {
	var own, settings schema.Fields
	var wrongSecret error
	checkable := table
	switch e := fsm.EntityNamed(strings.ReplaceAll(title, "_", " ")); {
	case title == parameterTable:
		own = schema.Of(grow(&d.Parameters, Parameter{}))
	case title == "topup":
		own = schema.Of(grow(&d.TopUps, TopUp{}))
	case title == "rate_deck":
		own = schema.Of(grow(&d.RateDecks, RateDeck{Decimals: allDecimals}))
	case title == "reconciliation":
		own = schema.Of(grow(&d.Reconciliations, Reconciliation{}))
	case e != nil && e.Path != "":
		own, settings = schema.Of(grow(&d.Objects, Object{Entity: e, Settings: table})), namedIn(e, table)
		checkable, wrongSecret = withoutReferences(e, table)
	default:
		return "", fmt.Errorf("%w: see tandem help apply for the file format", schema.ErrUnknown)
	}
	_, err := slices.Concat(own, settings).Import(checkable)
	for _, f := range own {
		delete(table, f.Name)
	}
	return own[0].String(), cmp.Or(wrongSecret, err, own.Check())
}

// grow appends an element to a list and returns a pointer to the new element.
func grow[T any](list *[]T, v T) *T {
	*list = append(*list, v)
	return &(*list)[len(*list)-1]
}
