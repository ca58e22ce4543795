package objects

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"tandem/cmd/tandem/settings"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
)

// objects applies objects in the order of their entities. A reference that goes against that
// order may close a circle, so it is set when all objects are there.
func (a applier) objects(all []Object) error {
	var again []Object
	var behind []string // names of entities
	for _, e := range fsm.Entities() {
		behind = append(behind, e.Name())
		for _, o := range ordered(all, &e) {
			now, later := o.split(behind)
			if len(later.Settings) > 0 {
				again = append(again, later)
			}
			if err := a.object(now, true); err != nil {
				return fmt.Errorf("%s %q: %w", e.Name(), o.ID, err)
			}
		}
	}
	for _, o := range again {
		if err := a.object(o, false); err != nil {
			return fmt.Errorf("%s %q: %w", o.Entity.Name(), o.ID, err)
		}
	}
	return nil
}

// ordered returns the objects of an entity, each behind those of them that it names: a
// customer behind its agent.
func ordered(all []Object, e *core.Entity) (out []Object) {
	refs := e.Fields().Where(func(f *schema.Field) bool { return f.Ref == e.Name() })
	all = slices.DeleteFunc(slices.Clone(all), func(o Object) bool { return o.Entity.Kind != e.Kind })
	waiting := map[string][]Object{}
	for _, o := range all {
		waiting[o.ID] = append(waiting[o.ID], o)
	}
	var place func(id string)
	place = func(id string) {
		named := waiting[id]
		delete(waiting, id)
		for _, o := range named {
			for _, f := range refs {
				if other, ok := o.Settings[f.Name].(string); ok {
					place(other)
				}
			}
			out = append(out, o)
		}
	}
	for _, o := range all {
		place(o.ID)
	}
	return out
}

// split sets the references apart that are not to one of some entities.
func (o Object) split(entities []string) (now, later Object) {
	now, later = o, Object{Entity: o.Entity, ID: o.ID, Settings: client.Patch{}}
	now.Settings = maps.Clone(o.Settings)
	for _, f := range o.Entity.Fields() {
		if v, given := o.Settings[f.Name]; given && f.Ref != "" && !slices.Contains(entities, f.Ref) {
			later.Settings[f.Name] = v
			delete(now.Settings, f.Name)
		}
	}
	return now, later
}

// object writes the settings that are not yet as wanted. Unless it is the first step for
// this object, only a change is reported.
func (a applier) object(o Object, first bool) error {
	old, err := a.c.Object(a.ctx, o.Entity, o.ID)
	missing, err := absent(err)
	if err != nil {
		return err
	}
	named, on, err := o.over(old)
	if err != nil {
		return err
	}
	s, patch := Step{Kind: o.Entity.Name(), ID: o.ID, Action: Created}, named.Patch()
	if !missing {
		s.Action, s.Changes, patch = Unchanged, settings.Diff(old.Settings, named), named.Unlike(old.Settings).Patch()
	}
	if len(s.Changes) > 0 {
		s.Action = Changed
	}
	for _, f := range named.Where(func(f *schema.Field) bool { return f.Secret }) {
		patch[f.Name], s.Note = o.Settings[f.Name], "with its password" // it cannot be read back and compared
	}
	var made client.Object
	switch {
	case a.o.DryRun:
	case missing:
		made, err = a.c.CreateObject(a.ctx, o.Entity, o.ID, patch)
	case len(patch) > 0:
		made, err = a.c.PatchObject(a.ctx, o.Entity, o.ID, patch, on...)
	}
	if s.Index = made.Index; err == nil && o.Rates != nil {
		err = a.rates(o, missing, &s)
	}
	if err == nil && (first || s.Action == Changed) {
		a.report(s)
	}
	return err
}

// over returns the settings that o names, as they are to be in the object that is there. A
// number list keeps its numbers, on the condition that nobody changes them meanwhile.
func (o Object) over(old client.Object) (named schema.Fields, on []client.Condition, err error) {
	given := maps.Clone(o.Settings)
	if numbers, ok := given["numbers"].([]any); ok && o.Entity.Kind == core.SubjectNumberList {
		all := map[any]bool{}
		kept, _ := old.Settings.Export()["numbers"].([]any)
		for _, n := range slices.Concat(numbers, kept) {
			all[n] = true
		}
		given["numbers"], on = slices.Collect(maps.Keys(all)), []client.Condition{client.IfMatch(old.ETag)}
	}
	named, err = o.Entity.Fields().Import(given)
	return named, on, err
}

// rates imports a table's file unless it would change nothing.
func (a applier) rates(t Object, missing bool, s *Step) error {
	q := client.ImportQuery{DryRun: true, From: t.RatesFrom, Memo: t.RatesFile}
	deck, err := json.Marshal(t.Settings["deck"]) // in a dry run the table does not have it yet
	if err = cmp.Or(err, json.Unmarshal(deck, &q.Layout)); err != nil {
		return err
	}
	s.Note = "rates of " + t.RatesFile
	if missing && a.o.DryRun {
		return nil // nothing yet to try it on
	}
	would, err := a.c.ImportRates(a.ctx, t.ID, t.Rates, q)
	if err != nil {
		return err
	}
	if would.Added+would.Removed+would.Raised+would.Lowered+would.Altered == 0 {
		s.Note = ""
		return nil
	}
	if s.Action == Unchanged {
		s.Action = Changed
	}
	if !a.o.DryRun {
		q.DryRun, q.Accept = false, a.o.Accept
		if would, err = a.c.ImportRates(a.ctx, t.ID, t.Rates, q); err != nil {
			return err
		}
		s.Index = would.Index
	}
	s.Note = fmt.Sprintf("%d rates: %d new, %d gone, %d raised, %d lowered", would.Rows, would.Added, would.Removed, would.Raised, would.Lowered)
	if !would.Until.IsZero() {
		s.Note += fmt.Sprintf("; on %s a list that was imported earlier replaces them", would.Until.Local().Format(time.DateOnly))
	}
	return nil
}
