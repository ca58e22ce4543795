package objects

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/schema"
	"tandem/node/client"
	"tandem/node/client/vos"
)

// objects creates or updates the objects, one kind at a time. A setting may refer to a kind of object that has not been
// created yet, for example in a circular reference. Such settings are written in a second pass, after all objects
// exist.
func (a applier) objects(all []Object) error {
	var again [][]Object
	var behind []string // names of the entities handled so far
	for _, e := range fsm.Entities() {
		behind = append(behind, e.Name())
		var later []Object
		err := a.inPages(ordered(all, &e), func(o Object, old settings.Object) (Object, bool) {
			now, rest := o.limited(old).split(behind)
			if len(rest.Settings) > 0 {
				later = append(later, rest)
			}
			return now, true
		})
		if err != nil {
			return err
		}
		again = append(again, later)
	}
	for _, later := range again {
		if err := a.inPages(later, func(o Object, _ settings.Object) (Object, bool) { return o, false }); err != nil {
			return err
		}
	}
	return nil
}

// limited drops the settings that [Object.UpdateOnly] does not name, if the object exists.
func (o Object) limited(old settings.Object) Object {
	if len(o.UpdateOnly) > 0 && old.JSON != nil {
		o.Settings = maps.Clone(o.Settings)
		maps.DeleteFunc(o.Settings, func(name string, _ any) bool { return !slices.Contains(o.UpdateOnly, name) })
	}
	return o
}

// ordered returns the objects of an entity, sorted so that each object follows the objects that it refers to. For
// example, a customer follows its reseller.
func ordered(all []Object, e *core.Entity) (out []Object) {
	refs := outlineOf(e).refs.Where(func(f *schema.Field) bool { return f.Ref == e.Name() })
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
				if other, ok := valueOf(o.Settings, f).(string); ok {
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

// split divides the settings of o into those that can be written now and those that must be written later. The argument
// lists the object types that have already been applied. A setting must wait if it refers to an object of a type that
// is not in this list.
func (o Object) split(entities []string) (now, later Object) {
	now, later = o, Object{Entity: o.Entity, ID: o.ID, Settings: client.Patch{}, UntilMoved: o.UntilMoved}
	now.Settings = maps.Clone(o.Settings)
	for _, f := range outlineOf(o.Entity).refs {
		if v, given := o.Settings[f.Name]; given && !slices.Contains(entities, f.Ref) {
			later.Settings[f.Name] = v
			delete(now.Settings, f.Name)
		}
	}
	return now, later
}

// plan decides how to make an existing or missing object (the argument old) match the document.
func (a applier) plan(o Object, old settings.Object, moved func(string) (bool, error)) (w write, _ error) {
	w = write{Object: o, etag: old.ETag, step: Step{Kind: o.Entity.Name(), ID: o.ID, Action: Created}}
	if skips, err := o.skips(old, moved); err != nil || skips {
		w.step.Action, w.step.Note, w.Rates = Unchanged, "skipped, because the account is not waiting to move", nil
		return w, err
	}
	o, lacking, err := o.withStoredSecrets(old)
	if err != nil {
		return w, err
	}
	named, pinned, err := o.over(old)
	if err != nil {
		return w, err
	}
	kept, err := a.keptMembers(o, named, old)
	note, keepErr := keepMembers(named, old.Settings, kept)
	if err = cmp.Or(err, keepErr); err != nil {
		return w, err
	}
	request := client.ObjectRequest{Method: http.MethodPut, ID: o.ID}
	s, patch := &w.step, named.Patch()
	if s.Note = joined(note, lacking); old.JSON != nil {
		s.Action, s.Changes, patch = Unchanged, settings.Diff(old.Settings, named), named.Unlike(old.Settings).Patch()
		if request.Method = http.MethodPatch; pinned || len(kept) > 0 { // someone may add an entry meanwhile
			request.IfMatch = old.ETag
		}
	}
	for i, c := range s.Changes {
		if s.Action = Changed; slices.Contains(o.referring, c.Name) {
			s.Changes[i].Old, s.Changes[i].New = hidden, hidden
		}
	}
	for _, f := range named.Where(func(f *schema.Field) bool { return f.Secret }) {
		patch[f.Name], w.secret = o.Settings[f.Name], true // a password cannot be read back
	}
	if o.AcceptWeakPassword && w.secret {
		patch[client.AcceptWeakPassword] = true
	}
	if old.JSON == nil || len(patch) > 0 {
		request.Settings, err = json.Marshal(patch)
		w.request = &request
	}
	return w, err
}

// skips reports whether an imported object belongs to an account that has moved, in the document or in the cluster.
func (o Object) skips(old settings.Object, hasMoved func(account string) (bool, error)) (bool, error) {
	moved, err := hasMoved(o.UntilMoved)
	owner := old.Settings.Named("account")
	if err != nil || moved || o.UntilMoved == "" || owner == nil || owner.String() == o.UntilMoved {
		return moved, err
	}
	return hasMoved(owner.String())
}

// keepsLock reports whether the existing object stays locked or unlocked, whatever the document says.
func (o Object) keepsLock(old settings.Object) bool {
	return o.KeepLock && old.ETag != "" && !lockedByImport(old.Settings.Export())
}

// lockedByImport reports whether the note in an object's settings names an import as the only reason for its lock.
func lockedByImport(values map[string]any) bool {
	return values["note"] == vos.NoteDisabled || values["note"] == vos.NoteDisabledAccount
}

// lockedAnyway reports whether a carrier or routing gateway has a lock that must outlast the lock of an import.
func (o Object) lockedAnyway(old settings.Object) bool {
	values := old.Settings.Export()
	shared := o.Entity.Kind == core.SubjectRouting || values["type"] == client.AccountCarrier
	return shared && (values["locked"] == true || values["disabled"] == true) && !lockedByImport(values)
}

// moved reports whether an account exists and is not waiting to move. It reports false for an empty ID.
func (a applier) moved(id string) (bool, error) {
	if id == "" {
		return false, nil
	}
	account, _, err := a.c.Account(a.ctx, id)
	if missing, err := absent(err); missing || err != nil {
		return false, err
	}
	return !strings.HasPrefix(account.Note, vos.NoteWaiting), nil
}

// withoutRates cleans up after a rate table was saved but the import of its rates failed. A newly created table is
// deleted. For an existing table, the returned error also says that its settings have changed.
func (a applier) withoutRates(t Object, created bool, rejected error) error {
	if !created {
		return fmt.Errorf("its settings were saved, but not its rates: %w", rejected)
	}
	if _, err := a.c.DeleteObject(a.ctx, t.Entity.Path, t.ID); err != nil {
		return fmt.Errorf("it was created without rates and could not be deleted (%v): %w", err, rejected)
	}
	return rejected
}

// over returns the settings to write when o is applied to an existing object (the argument old). For a number list, the
// new numbers are merged with the existing numbers, and the groups as [Object.ReplaceGroups] says. In that case it also
// reports that the write must fail if someone else has changed the list.
func (o Object) over(old settings.Object) (named schema.Fields, pinned bool, err error) {
	given := maps.Clone(o.Settings)
	if numbers, ok := given["numbers"].([]any); ok && o.Entity.Kind == core.SubjectNumberList {
		all := map[any]bool{}
		kept, _ := old.Settings.Export()["numbers"].([]any)
		for _, n := range slices.Concat(numbers, kept) {
			all[n] = true
		}
		given["numbers"], pinned = slices.Collect(maps.Keys(all)), true
	}
	if groups, ok := given["groups"].([]any); ok && o.ReplaceGroups != "" {
		kept, _ := old.Settings.Export()["groups"].([]any)
		kept = slices.DeleteFunc(kept, func(id any) bool {
			return strings.HasPrefix(fmt.Sprint(id), o.ReplaceGroups) || slices.Contains(groups, id)
		})
		given["groups"], pinned = append(kept, groups...), true
	}
	if zone := old.Settings.Named("time_zone"); zone != nil && zone.IsSet() && given[zone.Name] == zoneName(zone.String()) {
		given[zone.Name] = zone.String() // the cluster has added the offsets
	}
	if o.keepsLock(old) {
		delete(given, "locked")
		delete(given, "disabled")
	}
	if lockedByImport(given) && o.lockedAnyway(old) {
		given["note"] = fmt.Sprint(given["note"], vos.StaysLocked)
	}
	if o.UntilMoved != "" { // the account may move between the check and the write
		pinned = true
	}
	named, err = namedIn(o.Entity, given).Import(given)
	if err == nil && o.Entity.Kind == core.SubjectRouting {
		err = withH323Ports(named, old.Settings)
	}
	return named, pinned, err
}

// withH323Ports sets the default H.323 port in the addresses of an H.323 gateway, as the cluster does when it stores
// them. Otherwise an address without a port would count as changed each time the document is applied.
func withH323Ports(named, old schema.Fields) (err error) {
	if p := cmp.Or(named.Named("protocol"), old.Named("protocol")); p == nil || p.Value() != directory.H323 {
		return nil
	}
	from, to := fmt.Sprintf(":%d,", core.SIPPort), fmt.Sprintf(":%d,", directory.H323Port)
	for _, f := range named.Where(func(f *schema.Field) bool { return f.Name == "addrs" || f.Name == "health_check_addr" }) {
		err = cmp.Or(err, f.Parse(strings.TrimSuffix(strings.ReplaceAll(f.String()+",", from, to), ",")))
	}
	return err
}

// rates imports a rate deck into a rate table. It skips the import if no rate would change.
func (a applier) rates(t Object, s *Step) error {
	q := client.ImportQuery{DryRun: true, Accept: a.o.Accept, From: t.RatesFrom, Memo: t.RatesFile}
	deck, err := json.Marshal(t.Settings["deck"])
	if err = cmp.Or(err, json.Unmarshal(deck, &q.Layout)); err != nil {
		return err
	}
	q.Once = q.Layout != nil // the document defines the import profile
	s.Note = "rates of " + t.RatesFile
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
	q.DryRun = false
	if would, err = a.c.ImportRates(a.ctx, t.ID, t.Rates, q); err != nil {
		return err
	}
	s.Index = would.Index
	s.Note = fmt.Sprintf("%d rates: %d new, %d removed, %d raised, %d lowered", would.Rows, would.Added, would.Removed, would.Raised, would.Lowered)
	if len(would.StayLocked) > 0 {
		s.Note += "; still locked by hand: " + strings.Join(would.StayLocked, ", ")
	}
	if !would.Until.IsZero() {
		s.Note += fmt.Sprintf("; on %s, a rate deck that was imported earlier replaces these rates", would.Until.Local().Format(time.DateOnly))
	}
	return nil
}
