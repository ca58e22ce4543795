// Package migrate moves a business from a VOS3000 database to a Tandem cluster, in three steps:
//
//   - [Translate] turns the database's configuration into a [Plan], which is written as files for "tandem apply".
//   - [Plan.Prove] prices the old CDRs with the plan's rate decks, and reports every difference.
//   - [Move] transfers the balances of accounts that are locked in VOS3000, and unlocks them in Tandem.
//
// The package never writes to the database, and reaches the cluster only through its API. The files book no money.
//
// A column is understood only if the translation reads it or columns.go lists it. Any other column that has a value
// becomes a [Finding] and disables its object, so a column of a newer VOS3000 version cannot be lost unnoticed.
package migrate

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
	"tandem/node/client"
	"tandem/node/client/vos"
)

// Options holds the facts that the database does not show.
type Options struct {
	Currency string   // ISO 4217 code of all amounts
	Accept   []string // TABLE, TABLE.COLUMN or TABLE.COLUMN=VALUE of findings that shall not disable their objects
	// Allow and Deny name the number groups and gateway groups that serve as allow lists and as deny lists.
	Allow, Deny []string
	Cluster     Cluster
	// Switches holds the values in VOS3000 of parameters that turn off restrictions, by name.
	Switches map[string]string
	// PhoneSources lists the phones that may keep a weak password, each with its addresses, as in "8001=192.0.2.7,192.0.2.8".
	PhoneSources []string
}

// Check returns an error that names an invalid option.
func (o *Options) Check() error {
	if err := core.ValidCurrency(o.Currency); err != nil {
		return fmt.Errorf("--currency: %w", err)
	}
	for _, name := range o.Allow {
		if slices.Contains(o.Deny, name) {
			return fmt.Errorf("%q cannot be both an allow list and a deny list", name)
		}
	}
	if _, err := o.phoneSources(); err != nil {
		return err
	}
	return o.checkSwitches()
}

// Plan is a translated VOS3000 configuration.
type Plan struct {
	Findings []Finding

	options Options
	source  Snapshot
	objects []*object
	byID    map[core.Subject]*object

	// The keys of these maps are the IDs of database rows.
	accounts map[string]*account
	tables   map[string]*rateTable
	packages map[string]*object

	// The keys of these maps are names.
	numberGroups  map[string]*numberGroup
	gatewayGroups map[string]*gatewayGroup
	routes        map[string]number.Plan // the dial plans of routing gateways for callees

	owners map[string]*object // the device that an IP network or a user name identifies
	merged int                // number of rates in the tables that combine a rate group with private rates
}

// Translate translates a snapshot with options that have passed [Options.Check]. Problems in the data become findings.
func Translate(s Snapshot, o Options) *Plan {
	p := newPlan(s, o)
	p.addRateTables(p.addAreas())
	p.addNumberGroups()
	p.addPackages()
	p.addAccounts()
	p.addGatewayGroups()
	p.addRoutingGateways()
	p.addMappingGateways()
	p.addPhones()
	for _, o := range p.objects {
		if o.disabled {
			maps.Copy(o.settings, o.whenDisabled)
		}
	}
	return p
}

func newPlan(s Snapshot, o Options) *Plan {
	return &Plan{
		options: o, source: s, byID: map[core.Subject]*object{},
		accounts: map[string]*account{}, tables: map[string]*rateTable{}, packages: map[string]*object{},
		numberGroups: map[string]*numberGroup{}, gatewayGroups: map[string]*gatewayGroup{}, routes: map[string]number.Plan{},
		owners: map[string]*object{},
	}
}

// object is a Tandem object under construction.
type object struct {
	*subject
	entity       *core.Entity
	id           string
	owner        string         // the account whose move ends all updates of the object; empty for a shared object
	settings     map[string]any // by path, such as "rules.deny_callee"
	whenDisabled map[string]any // the settings that disable the object; nil if it must be left out instead
	omitted      bool           // the cluster would reject the object even if it were disabled
	keepLock     bool           // the object carries calls before its move, so the lock that the move needs must not reach it
	weakPassword bool           // the operator has accepted the phone's weak password
	ownGroups    string         // the start of the IDs of the import's groups, in a list that the operator maintains too
	deck         []byte         // the rates of a rate table, as CSV
}

// add adds an object. It leaves the object out if its name is empty or taken.
func (p *Plan) add(entity, name string) *object {
	o := &object{subject: p.about(entity, name), entity: fsm.EntityNamed(entity), id: vos.ID(name), settings: map[string]any{}}
	key := core.Subject{Kind: o.entity.Kind, ID: o.id}
	if other := p.byID[key]; other != nil {
		other.fail(value{}, "another object has the same ID")
		o.omit(value{}, "another object has the same ID")
	} else if p.byID[key] = o; name == "" {
		o.omit(value{}, "the name is empty")
	}
	p.objects = append(p.objects, o)
	return o
}

// omit leaves the object out of the plan.
func (o *object) omit(v value, why string) {
	o.disabled, o.omitted = true, true
	o.report(v, leftOut, why)
}

// written reports whether the object is part of the plan's files.
func (o *object) written() bool { return !o.omitted && (!o.disabled || o.whenDisabled != nil) }

// set translates a value to a setting. If the cluster would reject the setting, set disables the object instead.
func (o *object) set(from value, path string, to any) {
	o.check(from, o.try(path, to))
}

// describe is like set for a setting that has no effect on calls, so it never disables the object.
func (o *object) describe(from value, path string, to any) {
	if err := o.try(path, to); err != nil {
		o.report(from, notImported, err.Error())
	}
}

func (o *object) try(path string, to any) error {
	if text, _ := to.(string); path == "password" && client.UnresolvedSecret(text) != "" { // "tandem apply" would resolve it
		return errors.New(client.UnresolvedSecret(text))
	}
	if list, ok := to.([]string); ok {
		items := make([]any, len(list))
		for i, item := range list {
			items[i] = item
		}
		to = items
	}
	patch := map[string]any{path: to}
	if parent, name, ok := strings.Cut(path, "."); ok {
		patch = map[string]any{parent: map[string]any{name: to}}
	}
	if _, err := o.entity.Fields().Import(patch); err != nil {
		return err
	}
	o.settings[path] = to
	return nil
}

// shortName cuts a display name to the length that the cluster stores, without splitting a character.
func (s *subject) shortName(v value) string {
	if err := schema.CheckText(v.text); err != nil {
		s.report(v, notImported, err.Error())
		return ""
	}
	if len(v.text) <= core.MaxName {
		return v.text
	}
	s.report(v, notImported, fmt.Sprintf("the name was cut to %d bytes", core.MaxName))
	return strings.ToValidUTF8(v.text[:core.MaxName], "")
}
