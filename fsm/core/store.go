package core

import (
	"fmt"
	"reflect"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Update creates a record or changes its settings.
type Update struct {
	Record Record // a record of an [Entity]
	// The field Only lists, by field number, the settings to change in an existing record. If it is empty, all settings
	// change.
	Only []uint16
}

// Changes reports whether the update assigns a value to setting f. If an update omits a secret, such as a password, the
// secret keeps its stored value.
func (u *Update) Changes(f *schema.Field) bool {
	if len(u.Only) > 0 {
		return slices.Contains(u.Only, f.Number)
	}
	return !f.Secret || f.IsSet()
}

// Store holds the records of one entity. It validates settings and references between records in the same way for all
// entities, and leaves the remaining rules to the domain that owns the entity.
type Store interface {
	catalogue
	// Put creates or changes a record.
	Put(*Tx, *Update) Outcome
	// Try returns the record that Put would store, or the reason why Put would reject it. It changes nothing, so it
	// does not run [StoreRules.Admit].
	Try(*Update) (Record, Outcome)
	// Edit returns a record that may be changed in place, or nil.
	Edit(tx *Tx, id string) Record
	// Remove deletes a record, unless another record refers to it.
	Remove(tx *Tx, id string) Outcome
	// Usage returns the number of records and its limit.
	Usage() (used, most int)
}

// catalogue is the read-only part of a [Store].
type catalogue interface {
	// Get returns a copy of a record, or nil.
	Get(id string) Record
	// Page returns copies of at most limit records whose IDs sort after the given ID.
	Page(after string, limit int) []Record
	// IDs returns at most limit IDs that sort after the given ID, in order.
	IDs(after string, limit int) []string
	// Visit calls visit for each of the given records that exists. The function must not change or keep the record.
	Visit(ids []string, visit func(Record))
	find(id string) Record
	blank(id string) Record
	each(func(id string, r Record))
	workable(r Record, find Finder) error
	// roles reports two properties of the entity's [StoreRules]. The first result is true if StoreRules.Workable is
	// set. The second is the value of StoreRules.Shared.
	roles() (checked, shared bool)
}

// Overwrite replaces a record with a shallow copy of another record of its kind. The [schema.Fields] of the first record
// then hold the values of the second. To read many records, that is much faster than listing the settings of each.
func Overwrite(to, from Record) { reflect.ValueOf(to).Elem().Set(reflect.ValueOf(from).Elem()) }

// Finder returns a record, or nil if it does not exist. The caller must not change the record.
type Finder func(Subject) Record

// StoreRules holds the limits and validation functions for one type of record, V. The package that defines V supplies
// them.
type StoreRules[V any] struct {
	Limit   int                // maximum number of records
	ValidID func(string) error // checks the ID of a record
	// Admit, if set, runs just before a record is stored. The argument next is the new version, and old is the previous
	// version or nil. The store has already validated each setting and checked that all referenced records exist. Admit
	// checks the rules that involve several settings or records, and updates the domain's indexes. It must change
	// nothing if it rejects the record.
	Admit func(tx *Tx, next, old *V) Outcome
	// Workable is an optional check that a record is compatible with the records that it refers to. It must read those
	// records through the given Finder. Its error has the form "setting: reason".
	//
	// The store runs the check whenever the record changes. It runs the check again when a direct or indirect
	// dependency changes, but only for dependencies whose entity sets Shared.
	Workable func(r *V, find Finder) error
	// Shared must be set if records of this type are read when other records are validated (by their Workable
	// function). When a shared record changes, the store validates the records that refer to it again.
	Shared bool
	// Release, if set, runs just before a record is deleted. It may reject the deletion.
	Release func(tx *Tx, r *V) Outcome
}

// stored is the type constraint for a pointer to the record of an entity.
type stored[V any] interface {
	*V
	Record
	Encodable
}

// AddStore adds the table and the [Store] of an entity to the state, and returns the table.
func AddStore[V any, P stored[V]](s *Env, kind table.Kind, e Entity, rules StoreRules[V]) table.Table[string, V] {
	shape := ByName(kind, func(v *V, c *wire.Codec) { P(v).Fields(c) })
	shape.Loaded = func(id string, v *V) error {
		schema.Refs(P(v), func(entity, other string) {
			to := Subject{SubjectKindNamed(entity), other}
			s.loadedRefs[to] = append(s.loadedRefs[to], Subject{e.Kind, id})
		})
		return checkID(id, P(v))
	}
	records := table.Add(&s.Tables, shape)
	s.stores[e.Kind] = &tableStore[V, P]{s, e, records, rules, schema.Required(e.New(""))}
	return records
}

type tableStore[V any, P stored[V]] struct {
	env      *Env
	entity   Entity
	records  table.Table[string, V]
	rules    StoreRules[V]
	required []uint16 // the numbers of the required settings
}

func (t *tableStore[V, P]) blank(id string) Record { return t.entity.New(id) }

func (t *tableStore[V, P]) each(f func(string, Record)) {
	t.records.Each(func(id string, v *V) { f(id, P(v)) })
}

// Get implements [Store].
func (t *tableStore[V, P]) Get(id string) Record {
	if v, ok := table.Copy(t.records, id); ok {
		return P(&v)
	}
	return nil
}

func (t *tableStore[V, P]) find(id string) Record {
	if v := t.records.Get(id); v != nil {
		return P(v)
	}
	return nil
}

// IDs implements [Store].
func (t *tableStore[V, P]) IDs(after string, limit int) []string {
	return table.Ranked(t.records).Page(&after, limit)
}

// Visit implements [Store].
func (t *tableStore[V, P]) Visit(ids []string, visit func(Record)) {
	found := make([]*V, 0, table.Batch)
	for batch := range slices.Chunk(ids, table.Batch) {
		for _, v := range t.records.AppendFound(found, batch) {
			visit(P(v))
		}
	}
}

// Edit implements [Store].
func (t *tableStore[V, P]) Edit(_ *Tx, id string) Record {
	if v := t.records.Edit(id); v != nil {
		return P(v)
	}
	return nil
}

// Page implements [Store].
func (t *tableStore[V, P]) Page(after string, limit int) (out []Record) {
	page := table.Page(t.records, after, limit)
	for i := range page {
		out = append(out, P(&page[i]))
	}
	return out
}

// Usage implements [Store].
func (t *tableStore[V, P]) Usage() (used, most int) { return t.records.Len(), t.rules.Limit }

// Try implements [Store].
func (t *tableStore[V, P]) Try(u *Update) (Record, Outcome) {
	about := u.Record.Subject()
	if err := t.rules.ValidID(about.ID); err != nil {
		return nil, Invalidf(t.entity.Key, "%v", err)
	}
	old, next := t.records.Get(about.ID), t.blank(about.ID).(P)
	switch {
	case old != nil:
		*next = *old
	case len(u.Only) > 0:
		return nil, Missing(about)
	case t.records.Len() >= t.rules.Limit:
		return nil, Reject(Full, fmt.Sprintf("%d %s", t.rules.Limit, Plural(about.Kind.String())))
	}
	if err := t.env.takeSettings(next, u, t.required); err != nil {
		return nil, Reject(Invalid, err.Error())
	}
	find := func(other Subject) Record {
		if other == about {
			return next
		}
		return t.env.Record(other)
	}
	if err := t.workable(next, find); err != nil {
		return nil, Reject(Invalid, err.Error())
	}
	if t.rules.Shared {
		if err := t.env.referrersWork(about, find); err != nil {
			return nil, Reject(Conflict, err.Error())
		}
	}
	return next, Outcome{}
}

// Put implements [Store].
func (t *tableStore[V, P]) Put(tx *Tx, u *Update) Outcome {
	r, o := t.Try(u)
	if o.Code != OK {
		return o
	}
	about, next := r.Subject(), r.(P)
	old := t.records.Get(about.ID)
	if t.rules.Admit != nil {
		if o := t.rules.Admit(tx, next, old); o.Code != OK {
			return o
		}
	}
	if old != nil {
		t.env.referrers.remove(P(old))
	}
	t.env.referrers.add(next)
	t.records.Put(about.ID, *next)
	tx.Changed(about)
	return Outcome{}
}

func (t *tableStore[V, P]) workable(r Record, find Finder) error {
	if t.rules.Workable == nil {
		return nil
	}
	return t.rules.Workable(r.(P), find)
}

func (t *tableStore[V, P]) roles() (checked, shared bool) {
	return t.rules.Workable != nil, t.rules.Shared
}

// referrersWork checks a change to a record. It returns an error if the change would make another record that refers to
// it unusable.
func (s *Env) referrersWork(about Subject, find Finder) error {
	var affected []Subject
	for by := range s.referrers[about] {
		if checked, shared := s.stores[by.Kind].roles(); checked || shared {
			affected = append(affected, by)
		}
	}
	slices.SortFunc(affected, Subject.Compare)
	for _, by := range affected {
		store := s.stores[by.Kind]
		if err := store.workable(find(by), find); err != nil {
			return fmt.Errorf("this change would make %s unusable (%w)", by, err)
		}
		if _, shared := store.roles(); shared {
			if err := s.referrersWork(by, find); err != nil {
				return err
			}
		}
	}
	return nil
}

// Remove implements [Store].
func (t *tableStore[V, P]) Remove(tx *Tx, id string) Outcome {
	r, about := t.Get(id), Subject{t.entity.Kind, id}
	if r == nil {
		return Missing(about)
	}
	if user := t.env.FirstReferrer(about, nil); user != "" {
		return Reject(Conflict, fmt.Sprintf("%s is used by %s", about, user))
	}
	if t.rules.Release != nil {
		if o := t.rules.Release(tx, r.(P)); o.Code != OK {
			return o
		}
	}
	t.env.referrers.remove(r)
	t.records.Remove(id)
	tx.Changed(about)
	return Outcome{}
}

// takeSettings copies the settings that an update changes into a record, and validates each of them. The last argument
// holds the numbers of the required settings, which are invalid if they are zero.
func (s *Env) takeSettings(r Record, u *Update, required []uint16) error {
	settings, given := schema.InUse(r, u.Record, required...)
	for i, f := range settings {
		if !u.Changes(given[i]) {
			continue
		}
		f.Take(given[i])
		err := f.Check()
		f.Refs(func(entity, id string) {
			if err == nil && s.FindRecord(Subject{SubjectKindNamed(entity), id}) == nil {
				err = fmt.Errorf("%s: %s %q not found", f.Path(), entity, id)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Store returns the store of an entity, or nil if no entity has that kind.
func (s *Env) Store(kind SubjectKind) Store {
	if kind >= SubjectKinds {
		return nil
	}
	return s.stores[kind]
}

// Record returns a copy of a record, or nil. A system parameter has a record once it has been set.
func (s *Env) Record(about Subject) Record {
	if records := s.Store(about.Kind); records != nil {
		return records.Get(about.ID)
	}
	if p := s.params.Get(about.ID); p != nil && about.Kind == SubjectParameter {
		return &SetParameter{Name: about.ID, Value: p.Value}
	}
	return nil
}

// FindRecord is like [Env.Record], but makes no copy. The caller must not change or keep the record.
func (s *Env) FindRecord(about Subject) Record {
	if records := s.Store(about.Kind); records != nil {
		return records.find(about.ID)
	}
	return s.Record(about)
}

// Blank returns an empty record for the given entity or system parameter. All its settings have their zero values.
func (s *Env) Blank(about Subject) Record {
	if about.Kind == SubjectParameter {
		return &SetParameter{Name: about.ID}
	}
	return s.stores[about.Kind].blank(about.ID)
}

// EachOf calls f for every record of one entity, in no particular order. The function must not change or keep the record.
func (s *Env) EachOf(kind SubjectKind, f func(Record)) {
	s.stores[kind].each(func(_ string, r Record) { f(r) })
}

func (s *Env) eachRecord(f func(id string, r Record)) {
	for _, records := range s.stores {
		if records != nil {
			records.each(f)
		}
	}
}

// referrers maps each record to the records that name it in their settings.
type referrers map[Subject]map[Subject]struct{}

func (x referrers) add(r Record) {
	schema.Refs(r, func(entity, id string) {
		to := Subject{SubjectKindNamed(entity), id}
		if x[to] == nil {
			x[to] = map[Subject]struct{}{}
		}
		x[to][r.Subject()] = struct{}{}
	})
}

func (x referrers) remove(r Record) {
	schema.Refs(r, func(entity, id string) {
		to := Subject{SubjectKindNamed(entity), id}
		if delete(x[to], r.Subject()); len(x[to]) == 0 {
			delete(x, to)
		}
	})
}

// ReferrersOf returns the set of records whose settings refer to the given record. The caller must not modify the set,
// and no outcome may depend on its iteration order.
func (s *Env) ReferrersOf(to Subject) map[Subject]struct{} { return s.referrers[to] }

// maxSearchedReferrers limits how many referring records FirstReferrer examines when it is called without a filter. A
// million accounts can refer to one rate table, and examining them all would delay every call.
const maxSearchedReferrers = 10_000

// FirstReferrer returns the kind and ID of the first record that refers to the given record, or "" if there is none.
// The argument match is an optional filter for the referring records. If there is no filter and there are more than
// maxSearchedReferrers referring records, the result is their count instead, such as "25000 records".
func (s *Env) FirstReferrer(to Subject, match func(Subject) bool) string {
	if n := len(s.referrers[to]); match == nil && n > maxSearchedReferrers {
		return fmt.Sprintf("%d records", n)
	}
	var first Subject
	for by := range s.referrers[to] {
		if (first.Kind == 0 || by.Compare(first) < 0) && (match == nil || match(by)) {
			first = by
		}
	}
	if first.Kind == 0 {
		return ""
	}
	return first.Kind.String() + " " + first.ID
}
