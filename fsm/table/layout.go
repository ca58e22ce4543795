package table

import "tandem/cluster/wire"

// Layout gives access to the records of one table in a snapshot, without knowledge of their Go types.
type Layout struct {
	Kind Kind
	// New returns pointers to a zero key and a zero record.
	New func() (key, value any)
	// Code encodes or decodes the payload of a record's frame. The key and the value must come from New.
	Code func(c *wire.Codec, key, value any)
	// Order compares two keys from New.
	Order func(a, b any) int
}

// Layouts returns the layouts of all tables, ordered by kind.
func (s *Set) Layouts() (all []Layout) {
	for _, t := range s.tables {
		all = append(all, t.layout())
	}
	return all
}

func (t *layered[K, V]) layout() Layout {
	return Layout{
		Kind:  t.Kind,
		New:   func() (key, value any) { return new(K), new(V) },
		Code:  func(c *wire.Codec, key, value any) { t.Key(key.(*K), c); t.Value(value.(*V), c) },
		Order: func(a, b any) int { return t.Order(*a.(*K), *b.(*K)) },
	}
}
