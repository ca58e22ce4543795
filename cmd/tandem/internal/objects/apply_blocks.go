package objects

import (
	"fmt"
	"slices"

	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/schema"
)

// keptMembers returns the settings of an existing object whose entries stay if the document lacks them. These entries block
// calls, and someone may have added them by hand. The document still replaces the entries that permit calls.
func (a applier) keptMembers(o Object, named schema.Fields, old settings.Object) (names []string, err error) {
	members := true // they block or permit, depending on the object's use
	switch o.Entity.Kind {
	case core.SubjectNetworkList:
		if o.ID != lists.Whitelist && !old.Settings.Named("allow").IsSet() && o.Settings["allow"] != true {
			names, members = []string{"networks"}, false
		}
	case core.SubjectNumberList:
		if o.ReplaceGroups == "" {
			names = []string{"groups"}
		}
	case core.SubjectNumberGroup:
		names = []string{"numbers", "prefixes", "ranges"}
	default:
		names, members = slices.Clone(outlineOf(o.Entity).blockLists), false
	}
	names = slices.DeleteFunc(names, func(name string) bool { return named.Named(name) == nil || !old.Settings.Named(name).IsSet() })
	if len(names) == 0 || o.ReplaceMembers {
		return nil, nil
	} else if !members {
		return names, nil
	}
	if permits, err := a.permits(o.Entity, o.ID); permits || err != nil {
		return nil, err
	}
	return names, nil
}

// permits reports whether a number list or a number group is part of a white list, and of nothing that needs its entries to stay.
func (a applier) permits(e *core.Entity, id string) (bool, error) {
	use, err := a.useOf(e, id)
	return use == permitting, err
}

// listUse says what the entries of a number list or a number group do. Of several uses, the greatest counts.
type listUse int

const (
	unused listUse = iota
	permitting
	protecting // they block calls or name emergency numbers, or the cluster does not show all uses
)

func (a applier) useOf(e *core.Entity, id string) (use listUse, _ error) {
	if e.Kind == core.SubjectNumberList {
		use = map[string]listUse{lists.Whitelist: permitting, lists.DoNotOriginate: protecting, lists.EmergencyList: protecting}[id]
	}
	r, err := a.c.Readiness(a.ctx, e.Name(), id)
	if err != nil {
		return protecting, fmt.Errorf("find its users: %w", err)
	} else if r.MoreUsers {
		return protecting, nil
	}
	for _, by := range r.UsedBy {
		user, one := fsm.EntityNamed(by.Entity), protecting
		if e.Kind == core.SubjectNumberGroup {
			one, err = a.useOf(user, by.ID)
		} else {
			var found settings.Object
			found, err = settings.Of(a.c, user).Get(a.ctx, by.ID)
			blocks := func(f *schema.Field) bool {
				return f.Ref == e.Name() && f.String() == id && !lists.Permits(schema.Fields{f}, id)
			}
			if lists.Permits(found.Settings, id) && !slices.ContainsFunc(found.Settings, blocks) {
				one = permitting
			}
		}
		if use = max(use, one); use == protecting || err != nil {
			return protecting, err
		}
	}
	return use, nil
}

// keepMembers adds the old entries to the given settings. It returns a note if the document lacks any of them.
func keepMembers(named, old schema.Fields, names []string) (note string, _ error) {
	for _, name := range names {
		f := named.Named(name)
		given, all, kept := f.String(), entriesOf(f), entriesOf(old.Named(name))
		if _, err := named.Import(map[string]any{f.Path(): append(kept, without(all, kept)...)}); err != nil {
			return "", err
		}
		if len(f.String()) != len(given) {
			note = "keeps blocked entries that the file lacks; replace_members = true removes them"
		}
	}
	return note, nil
}

// entriesOf returns the items of a list setting as they appear in a patch.
func entriesOf(f *schema.Field) []any {
	entries, _ := valueOf(schema.Fields{f}.Patch(), f).([]any)
	return entries
}

// without removes the unwanted entries from a list, in place.
func without(entries, unwanted []any) []any {
	drop := map[string]bool{}
	for _, entry := range unwanted {
		drop[fmt.Sprint(entry)] = true
	}
	return slices.DeleteFunc(entries, func(entry any) bool { return drop[fmt.Sprint(entry)] })
}
