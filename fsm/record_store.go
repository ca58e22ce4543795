package fsm

import (
	"fmt"

	"tandem/fsm/schema"
)

// store gives access to the records of an entity, independent of their Go type.
type store interface {
	catalogue
	put(*State, *Put) Result
	edit(s *State, id string) Record
	remove(s *State, id string) Result
	usage(*State) (used, most int)
}

// catalogue is the read-only part of a store.
type catalogue interface {
	blank(id string) Record
	get(s *State, id string) Record
	page(s *State, after string, limit int) []Record
	each(*State, func(id string, r Record))
}

// stored is the constraint on an entity's record type. It adds the record's logic to the description of its settings.
type stored[V any] interface {
	*V
	Record
	// key returns a pointer to the record's ID field.
	key() *string
	// admit is the last step before the record replaces old, which is nil for a new record. At this point each setting
	// has been validated on its own, and the records that it refers to exist. admit checks the constraints between
	// settings and between records. Unless it rejects the record, it also updates the indexes.
	admit(s *State, old *V) Result
}

// releaser is implemented by records that need a check or cleanup before they are deleted.
type releaser interface{ release(*State) Result }

// tableStore implements store.
type tableStore[V any, P stored[V]] struct {
	limit int
	valid func(id string) error
	table func(*State) table[string, V]
}

// storeOf returns a store that holds at most limit records and checks their IDs with valid.
func storeOf[V any, P stored[V]](limit int, valid func(string) error, of func(*State) table[string, V]) store {
	return tableStore[V, P]{limit, valid, of}
}

func (t tableStore[V, P]) blank(id string) Record {
	r := P(new(V))
	*r.key() = id
	return r
}

func (t tableStore[V, P]) get(s *State, id string) Record {
	if v, ok := one(t.table(s), id); ok {
		return P(&v)
	}
	return nil
}

func (t tableStore[V, P]) edit(s *State, id string) Record {
	if v := t.table(s).edit(id); v != nil {
		return P(v)
	}
	return nil
}

func (t tableStore[V, P]) page(s *State, after string, limit int) (out []Record) {
	page := list(t.table(s), after, limit)
	for i := range page {
		out = append(out, P(&page[i]))
	}
	return out
}

func (t tableStore[V, P]) each(s *State, f func(string, Record)) {
	t.table(s).each(func(id string, v *V) { f(id, P(v)) })
}

func (t tableStore[V, P]) usage(s *State) (used, most int) { return t.table(s).len(), t.limit }

func (t tableStore[V, P]) put(s *State, b *Put) Result {
	about, records := b.Record.Subject(), t.table(s)
	if err := t.valid(about.ID); err != nil {
		return invalid(about.Kind.Entity().Key, "%v", err)
	}
	old, next := records.get(about.ID), t.blank(about.ID).(P)
	switch {
	case old != nil:
		*next = *old
	case len(b.Only) > 0:
		return notFound(about)
	case records.len() >= t.limit:
		return refuse(Full, fmt.Sprintf("%d %ss", t.limit, about.Kind))
	}
	if err := s.takeSettings(next, b); err != nil {
		return refuse(Invalid, clip(err.Error()))
	}
	if r := next.admit(s, old); r.Code != OK {
		return r
	}
	if old != nil {
		s.ix.referrers.remove(P(old))
	}
	s.ix.referrers.add(next)
	records.put(about.ID, *next)
	s.event(Event{Kind: EventConfig, ID: about.ID})
	return Result{}
}

// takeSettings copies the settings that b changes into record r, and validates each setting and its references.
func (s *State) takeSettings(r Record, b *Put) error {
	given := schema.Of(b.Record)
	for i, f := range schema.Of(r) {
		if !b.changes(given[i]) {
			continue
		}
		f.Take(given[i])
		err := f.Check()
		f.Refs(func(entity, id string) {
			if err == nil && EntityNamed(entity).store.(store).get(s, id) == nil {
				err = fmt.Errorf("%s: %s %q is not there", f.Path(), entity, id)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (t tableStore[V, P]) remove(s *State, id string) Result {
	r := t.get(s, id)
	if r == nil {
		return notFound(t.blank(id).Subject())
	}
	if user := s.ix.referrers.first(r.Subject(), nil); user != "" {
		return refuse(Conflict, fmt.Sprintf("%s is used by %s", r.Subject(), user))
	}
	if r, ok := r.(releaser); ok {
		if result := r.release(s); result.Code != OK {
			return result
		}
	}
	s.ix.referrers.remove(r)
	t.table(s).remove(id)
	s.event(Event{Kind: EventConfig, ID: id})
	return Result{}
}

func notFound(about Subject) Result { return refuse(NotFound, fmt.Sprintf("%s is not there", about)) }

// referrers maps each record to the set of records whose settings refer to it.
type referrers map[reference]map[Subject]struct{}

type reference struct{ entity, id string }

func (x referrers) add(r Record) {
	schema.Refs(r, func(entity, id string) {
		to := reference{entity, id}
		if x[to] == nil {
			x[to] = map[Subject]struct{}{}
		}
		x[to][r.Subject()] = struct{}{}
	})
}

func (x referrers) remove(r Record) {
	schema.Refs(r, func(entity, id string) {
		to := reference{entity, id}
		if delete(x[to], r.Subject()); len(x[to]) == 0 {
			delete(x, to)
		}
	})
}

// first returns the kind and ID of the first record, in sorted order, that refers to the given subject and satisfies
// match. A nil match accepts every record. It returns "" if there is no such record.
func (x referrers) first(to Subject, match func(Subject) bool) string {
	var first Subject
	for by := range x[reference{to.Kind.String(), to.ID}] {
		if (first.Kind == 0 || by.compare(first) < 0) && (match == nil || match(by)) {
			first = by
		}
	}
	if first.Kind == 0 {
		return ""
	}
	return first.Kind.String() + " " + first.ID
}

// invalid returns an Invalid result for a field of an administrative command.
func invalid(field, format string, args ...any) Result {
	return refuse(Invalid, clip(field+": "+fmt.Sprintf(format, args...)))
}
