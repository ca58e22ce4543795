package objects

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
)

// Drift is what a cluster has beyond some documents, and would still have after they are applied. It covers only the kinds of
// object that occur in the documents.
type Drift struct {
	// OfTenants counts the objects and settings that do not count as drift, because customers, resellers or identity providers made them.
	OfTenants int

	parameters []Step
	extras     []extra // in the order of the entities
	planned    []extra // the extras that can be removed, in a possible order
}

// extra is an object that no document has, or else some settings that no document gives to one of its objects.
type extra struct {
	entity   *core.Entity
	id, etag string
	settings []extraSetting // nil: the whole object
	party    string         // who has created the object, as in [client.AuditedChange]; empty: unknown
}

type extraSetting struct {
	name, path string
	value      string // as it is stored, or else the entries
	entries    []any  // if set, the documents have the setting, and lack only these of its entries
	party      string // who has last changed the setting; empty: unknown
}

// Covered returns the sorted names of the kinds that [Survey] compares for some documents.
func Covered(docs []Document) []string {
	kinds := map[string]bool{}
	for _, doc := range docs {
		for _, o := range doc.Objects {
			kinds[core.Plural(o.Entity.Name())] = true
		}
		if doc.Parameters != nil {
			kinds["parameters"] = true
		}
	}
	return slices.Sorted(maps.Keys(kinds))
}

// Survey compares a cluster with documents. It changes nothing.
func Survey(ctx context.Context, c *client.Client, docs []Document) (*Drift, error) {
	a, d, described := applier{ctx: ctx, c: c}, &Drift{}, map[core.Subject][]Object{}
	var covered [core.SubjectKinds]bool
	var parameters []Parameter
	for _, doc := range docs {
		for _, o := range doc.Objects {
			about := core.Subject{Kind: o.Entity.Kind, ID: o.ID}
			described[about], covered[about.Kind] = append(described[about], o), true
		}
		parameters = append(parameters, doc.Parameters...)
	}
	if err := d.surveyParameters(a, parameters); err != nil {
		return nil, fmt.Errorf("compare the parameters: %w", err)
	}
	for _, e := range fsm.Entities() {
		if !covered[e.Kind] {
			continue
		}
		if err := d.survey(a, &e, described); err != nil {
			return nil, fmt.Errorf("compare the %s: %w", core.Plural(e.Name()), err)
		}
	}
	return d, nil
}

func (d *Drift) surveyParameters(a applier, described []Parameter) error {
	if described == nil {
		return nil
	}
	list, err := a.c.Parameters(a.ctx)
	for _, p := range list.Items {
		names := func(given Parameter) bool {
			known, err := core.LookupParameter(given.Name)
			return err == nil && known.Name == p.Name
		}
		if p.Changed && !slices.ContainsFunc(described, names) {
			if p.Kind == "zone" {
				p.Value = zoneName(p.Value)
			}
			d.parameters = append(d.parameters, Step{
				Kind: parameterTable, ID: p.Name, Action: Extra, Changes: []settings.Change{{Name: "value", Old: p.Value, New: p.Default}},
			})
		}
	}
	return err
}

func (d *Drift) survey(a applier, e *core.Entity, described map[core.Subject][]Object) error {
	var found []extra
	provided := map[string]bool{} // the users of identity providers, whose first sign-in is audited as a change by the staff
	initial := builtIn(e)
	err := eachObject(a.ctx, a.c, e, true, func(stored settings.Object) (err error) {
		x, changed := extra{entity: e, id: stored.ID, etag: stored.ETag}, stored.Settings
		if first := initial[x.id]; first != nil { // what a new cluster has does not count as drift
			if changed = changed.Unlike(first); len(changed) == 0 {
				return nil
			}
		}
		if given := described[core.Subject{Kind: e.Kind, ID: stored.ID}]; given != nil {
			if x.settings, err = a.extraSettings(given, stored, changed); x.settings == nil {
				return err
			}
		}
		if found = append(found, x); stored.Members["identity_provider"] != nil {
			provided[x.id] = true
		}
		return err
	})
	if err == nil {
		err = a.findParties(e, found)
	}
	for _, x := range found {
		before := max(1, len(x.settings))
		x.settings = slices.DeleteFunc(x.settings, func(s extraSetting) bool { return s.party == client.PartyTenant })
		switch {
		case x.settings == nil && (x.party == client.PartyTenant || provided[x.id]), x.settings != nil && len(x.settings) == 0:
			d.OfTenants += before
		default:
			d.extras, d.OfTenants = append(d.extras, x), d.OfTenants+before-max(1, len(x.settings))
		}
	}
	return err
}

// extraSettings compares some settings of a stored object with its descriptions, of which each document can have one.
func (a applier) extraSettings(given []Object, stored settings.Object, some schema.Fields) (extras []extraSetting, _ error) {
	if slices.ContainsFunc(given, func(o Object) bool { return o.UntilMoved != "" || o.UpdateOnly != nil }) {
		return nil, nil // the document does not claim to describe the whole object
	}
	e := given[0].Entity
	for _, f := range some {
		if !f.IsSet() || f.Required || e.Kind == core.SubjectRateTable && f.Name == "deck" { // an import of rates stores the deck's layout
			continue
		}
		naming := slices.DeleteFunc(slices.Clone(given), func(o Object) bool { return valueOf(o.Settings, f) == nil })
		s := extraSetting{name: f.Name, path: f.Path(), value: f.String()}
		if len(naming) > 0 {
			var err error
			if s.entries, err = a.extraEntries(naming, stored, f); err != nil {
				return nil, err
			} else if len(s.entries) == 0 {
				continue
			}
			s.value = strings.ReplaceAll(strings.Trim(fmt.Sprint(s.entries), "[]"), " ", ",")
		}
		extras = append(extras, s)
	}
	return extras, nil
}

// extraEntries returns the entries of a stored list that the descriptions lack, but that stay when they are applied.
func (a applier) extraEntries(naming []Object, stored settings.Object, f *schema.Field) ([]any, error) {
	if f.Items == 0 {
		return nil, nil
	}
	entries := entriesOf(f)
	for _, o := range naming {
		given := map[string]any{f.Path(): valueOf(o.Settings, f)}
		named := namedIn(o.Entity, given).Where(func(other *schema.Field) bool { return other.Number == f.Number })
		if _, err := named.Import(given); err != nil {
			return nil, nil // it has a reference, or else applying it fails
		}
		if entries = without(entries, entriesOf(named[0])); len(entries) == 0 {
			return nil, nil
		}
		kept, err := a.keptMembers(o, named, stored)
		if err != nil || len(kept) == 0 && (o.Entity.Kind != core.SubjectNumberList || f.Name != "numbers") {
			return nil, err
		}
	}
	return entries, nil
}

// Steps lists the drift, with the action [Extra].
func (d *Drift) Steps() []Step {
	steps := slices.Clone(d.parameters)
	for _, x := range d.extras {
		steps = append(steps, x.step(Extra, ""))
	}
	return steps
}

func (x extra) step(action, note string) Step {
	s := Step{Kind: x.entity.Name(), ID: x.id, Action: action, Note: note}
	if x.settings == nil && note == "" {
		s.Note = "not in the files"
	}
	for _, setting := range x.settings {
		c := settings.Change{Name: setting.name, Old: setting.value}
		if setting.entries != nil {
			c.Name += " entries"
		}
		if slices.ContainsFunc(outlineOf(x.entity).secrets, func(at place) bool { return at.setting == setting.name }) {
			c.Old = hidden
		}
		s.Changes = append(s.Changes, c)
	}
	return s
}
