package core

import (
	"maps"
	"slices"
)

// CallSets holds sets of calls, keyed for example by owner node or by account. It contains no empty sets.
type CallSets[K comparable] map[K]map[CallID]struct{}

// Add adds calls to the set under key k.
func (s CallSets[K]) Add(k K, ids ...CallID) {
	set := s[k]
	if set == nil && len(ids) > 0 {
		set = make(map[CallID]struct{}, len(ids))
		s[k] = set
	}
	for _, id := range ids {
		set[id] = struct{}{}
	}
}

// Remove removes calls from the set under key k. It ignores calls that are not in the set.
func (s CallSets[K]) Remove(k K, ids ...CallID) {
	set := s[k]
	for _, id := range ids {
		delete(set, id)
	}
	if len(set) == 0 {
		delete(s, k)
	}
}

// Sorted returns the sorted IDs of the calls under key k.
func (s CallSets[K]) Sorted(k K) []CallID {
	ids := slices.AppendSeq(slices.Grow([]CallID(nil), len(s[k])), maps.Keys(s[k]))
	slices.SortFunc(ids, CallID.Compare)
	return ids
}
