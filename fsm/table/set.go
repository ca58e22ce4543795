package table

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/cluster/wire"
)

// Set holds all tables of a state. It is used by one goroutine at a time. The zero value is an empty set.
type Set struct {
	tables []anyTable // ordered by kind
	views  []*View    // views that have not been released yet
	// An entry changes few of the tables, so the work for each entry visits only these.
	changed []anyTable // the tables that have records to rehash
	shrunk  []anyTable // the tables that have records to recycle
	layered []anyTable // the tables that may have more than one layer
	// OnWrite, if not nil, is called before each change of a record. Tests use it to interrupt a command.
	OnWrite func()
}

// Trap calls OnWrite, if s and that function are not nil.
func (s *Set) Trap() {
	if s != nil && s.OnWrite != nil {
		s.OnWrite()
	}
}

// anyTable is the non-generic interface of a table. It lets a [Set] hold tables with different key and value types.
type anyTable interface {
	freeze() frozenTable
	thaw()
	recycle()
	copyAhead()
	merge(steps int) int
	flat() bool
	settle(h *Hasher, parts int) (done bool)
	books
}

// books is the interface through which a Set hashes a table and loads it from a snapshot.
type books interface {
	total(*Hasher) Sum128
	unhashed() int
	load(*wire.Codec, *Hasher, frozenTable) error
	add(*wire.Codec) error
	number() Kind
	layout() Layout
}

// mergesPerEntry limits how many records are merged per log entry. While a snapshot ([View]) is being read, changed
// records go into a separate, upper layer of their table. After the view is released, they are merged back into the
// table's lowest layer.
const mergesPerEntry = 512

// Add adds an empty table to the set, which makes it part of the state's hash and snapshots.
func Add[K comparable, V any](s *Set, of Shape[K, V]) Table[K, V] {
	t := newTable(s, of)
	at, taken := s.position(of.Kind)
	if taken {
		panic(fmt.Sprintf("table: two tables of kind %d", of.Kind))
	}
	s.tables = slices.Insert(s.tables, at, anyTable(t))
	return t
}

func (s *Set) position(kind Kind) (int, bool) {
	return slices.BinarySearchFunc(s.tables, kind, func(t anyTable, kind Kind) int { return cmp.Compare(t.number(), kind) })
}

// Tidy does the tables' housekeeping, and must be called between log entries. It makes removed records available for
// reuse. Changes that are made while a View is open are kept in separate layers. Once all views have been released,
// each call to Tidy merges a limited number of those changes into the base layer.
func (s *Set) Tidy() {
	for _, t := range s.shrunk {
		t.recycle()
	}
	s.shrunk = s.shrunk[:0]
	if len(s.views) > 0 {
		if s.views = slices.DeleteFunc(s.views, (*View).isReleased); len(s.views) > 0 {
			for _, t := range s.layered {
				t.copyAhead()
			}
			return
		}
		for _, t := range s.layered {
			t.thaw()
		}
	}
	steps := mergesPerEntry
	s.layered = slices.DeleteFunc(s.layered, func(t anyTable) bool {
		steps = t.merge(steps)
		return t.flat()
	})
}

// Viewed reports whether there is a view that [Set.Tidy] has not found released yet.
func (s *Set) Viewed() bool { return len(s.views) > 0 }

// Rehash updates the tables' hash sums for records that have changed, oldest change first. To spread out the work, it
// processes only 1/parts of the changed records: all of them if parts is 1, half if it is 2, and so on.
func (s *Set) Rehash(h *Hasher, parts int) {
	s.changed = slices.DeleteFunc(s.changed, func(t anyTable) bool { return t.settle(h, parts) })
}

// Sum returns the sum of the hashes of all records. It changes nothing.
func (s *Set) Sum(h *Hasher) (sum Sum128) {
	for _, t := range s.tables {
		sum = sum.Add(t.total(h))
	}
	return sum
}

// Load decodes a record of a snapshot from c, and adds it. The keys of each kind must arrive in ascending order. An
// unknown kind or a key that is out of order gives an error that wraps [ErrSnapshot].
//
// The optional twin is a view of a set with the same tables. If it has an equal record, the two sets share that record.
// The caller must then freeze s before changing it, and must not use s after twin is released.
func (s *Set) Load(kind Kind, c *wire.Codec, h *Hasher, twin *View) error {
	at, known := s.position(kind)
	if !known {
		return ErrSnapshot
	}
	if twin == nil {
		return s.tables[at].load(c, h, nil)
	}
	return s.tables[at].load(c, h, twin.tables[at])
}

// Insert is like [Set.Load], but accepts keys in any order. Load must not be called afterwards.
func (s *Set) Insert(kind Kind, c *wire.Codec) error {
	at, known := s.position(kind)
	if !known {
		return ErrSnapshot
	}
	return s.tables[at].add(c)
}

// View is an immutable view of all tables. Other goroutines may read it while the tables change.
type View struct {
	tables   []frozenTable
	released chan struct{} // receives one value when the view is released
}

// Freeze returns a view of the current records in constant time. Until the view is released, every record that changes
// is kept twice.
func (s *Set) Freeze() *View {
	s.Tidy()
	v := &View{released: make(chan struct{}, 1)}
	s.layered = s.layered[:0]
	for _, t := range s.tables {
		if v.tables = append(v.tables, t.freeze()); !t.flat() {
			s.layered = append(s.layered, t)
		}
	}
	s.views = append(s.views, v)
	return v
}

// Release ends the use of the view. It may be called from any goroutine, and more than once.
func (v *View) Release() {
	select {
	case v.released <- struct{}{}:
	default:
	}
}

func (v *View) isReleased() bool {
	select {
	case <-v.released: // all reads of the view happened before this receive
		v.tables = nil // the owner of the view may keep it, but that must not keep old records in memory
		return true
	default:
		return false
	}
}

// Sum returns the sum of the hashes of all records in the view.
func (v *View) Sum(h *Hasher) (sum Sum128) {
	for _, t := range v.tables {
		sum = sum.Add(t.total(h))
	}
	return sum
}

// Write writes one frame for each record, ordered by kind and key. It returns the sum of all record hashes, computed in
// two ways. The first result comes from hashing the written records. The second result comes from the running sums
// that the tables maintain.
func (v *View) Write(w *wire.Writer, h *Hasher) (full, kept Sum128, _ error) {
	for _, t := range v.tables {
		f, k, err := t.write(w, h)
		if err != nil {
			return full, kept, err
		}
		full, kept = full.Add(f), kept.Add(k)
	}
	return full, kept, nil
}
