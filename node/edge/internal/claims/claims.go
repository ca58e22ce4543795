// Package claims holds lookup tables to which each gateway contributes some keys, such as its addresses. Changing a
// gateway costs time only for its own keys. Several gateways may claim one key, and the result never depends on the order
// of the changes. The package knows nothing about the meaning of keys and values.
//
// The zero value of each type is empty and ready to use, and all methods are safe for concurrent use.
package claims

import (
	"maps"
	"slices"
	"sync"

	"tandem/fsm/core"
)

// Index finds the values that owners have given to a key. The claims to a key are ordered by their owners, so mapping
// gateways come before routing gateways.
type Index[K comparable, V any] struct {
	Descending bool // within a kind of owner, the highest ID comes first

	mu      sync.RWMutex // guards the maps
	byKey   map[K][]Claim[V]
	byOwner map[core.Subject][]K
}

// Claim is the value that one owner has given to a key.
type Claim[V any] struct {
	Owner core.Subject
	Value V
}

// Set replaces the claims of an owner, and returns the keys that it had before. The caller must not change the keys
// afterwards.
func (x *Index[K, V]) Set(owner core.Subject, keys []K, value V) (former []K) {
	x.mu.Lock()
	defer x.mu.Unlock()
	former = x.byOwner[owner]
	for _, k := range former {
		if i, found := x.place(k, owner); found {
			if x.byKey[k] = slices.Delete(x.byKey[k], i, i+1); len(x.byKey[k]) == 0 {
				delete(x.byKey, k)
			}
		}
	}
	if len(keys) == 0 {
		delete(x.byOwner, owner)
		return former
	}
	if x.byKey == nil {
		x.byKey, x.byOwner = map[K][]Claim[V]{}, map[core.Subject][]K{}
	}
	x.byOwner[owner] = keys
	for _, k := range keys {
		if i, found := x.place(k, owner); !found {
			x.byKey[k] = slices.Insert(x.byKey[k], i, Claim[V]{owner, value})
		}
	}
	return former
}

func (x *Index[K, V]) place(k K, owner core.Subject) (int, bool) {
	return slices.BinarySearchFunc(x.byKey[k], owner, func(c Claim[V], owner core.Subject) int {
		if x.Descending && c.Owner.Kind == owner.Kind {
			return owner.Compare(c.Owner)
		}
		return c.Owner.Compare(owner)
	})
}

// First returns the value of the first claim to a key, and reports whether there is a claim.
func (x *Index[K, V]) First(k K) (value V, _ bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if all := x.byKey[k]; len(all) > 0 {
		return all[0].Value, true
	}
	return value, false
}

// Last is like [Index.First] for the last claim.
func (x *Index[K, V]) Last(k K) (value V, _ bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if all := x.byKey[k]; len(all) > 0 {
		return all[len(all)-1].Value, true
	}
	return value, false
}

// All returns a copy of the claims to a key.
func (x *Index[K, V]) All(k K) []Claim[V] {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return slices.Clone(x.byKey[k])
}

// Keys returns the claimed keys in no particular order.
func (x *Index[K, V]) Keys() []K {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return slices.Collect(maps.Keys(x.byKey))
}

// Owners holds one value for each owner that has some property.
type Owners[V any] struct {
	mu     sync.RWMutex // guards values
	values map[core.Subject]V
}

// Set stores the value of an owner if has is true, and otherwise removes the owner.
func (o *Owners[V]) Set(owner core.Subject, has bool, value V) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case !has:
		delete(o.values, owner)
	case o.values == nil:
		o.values = map[core.Subject]V{owner: value}
	default:
		o.values[owner] = value
	}
}

// Get returns the value of an owner, and reports whether it has one.
func (o *Owners[V]) Get(owner core.Subject) (V, bool) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	value, has := o.values[owner]
	return value, has
}

// Any reports whether there is an owner.
func (o *Owners[V]) Any() bool {
	o.mu.RLock()
	defer o.mu.RUnlock()
	return len(o.values) > 0
}

// All returns the owners in order, with their values.
func (o *Owners[V]) All() (all []Claim[V]) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	for owner, value := range o.values {
		all = append(all, Claim[V]{owner, value})
	}
	slices.SortFunc(all, func(a, b Claim[V]) int { return a.Owner.Compare(b.Owner) })
	return all
}

// Flag is the set of owners that have some property.
type Flag struct{ Owners[struct{}] }

// Mark says whether an owner has the property.
func (f *Flag) Mark(owner core.Subject, has bool) { f.Set(owner, has, struct{}{}) }

// If returns the keys if a condition holds, and otherwise none.
func If[K any](condition bool, keys ...K) []K {
	if !condition {
		return nil
	}
	return keys
}
