package core

import "maps"

// CallSets holds sets of calls, keyed for example by owner node or by account. It contains no empty sets.
type CallSets[K comparable] map[K]map[CallID]struct{}

// Add adds a call to the set under key k.
func (s CallSets[K]) Add(k K, id CallID) {
	set := s[k]
	if set == nil {
		set = map[CallID]struct{}{}
		s[k] = set
	}
	set[id] = struct{}{}
}

// Remove removes a call from the set under key k, if it is there.
func (s CallSets[K]) Remove(k K, id CallID) {
	set := s[k]
	if delete(set, id); len(set) == 0 {
		delete(s, k)
	}
}

// Merge adds a non-empty set of calls to the set under key k, and takes ownership of it. Its cost depends on the smaller set.
func (s CallSets[K]) Merge(k K, ids map[CallID]struct{}) {
	if len(ids) > len(s[k]) {
		s[k], ids = ids, s[k]
	}
	maps.Copy(s[k], ids)
}

// Subtract removes a set of calls from the set under key k.
func (s CallSets[K]) Subtract(k K, ids map[CallID]struct{}) {
	set := s[k]
	for id := range ids {
		delete(set, id)
	}
	if len(set) == 0 {
		delete(s, k)
	}
}
