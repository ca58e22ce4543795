package table

import (
	"slices"
	"sort"
)

// maxRun limits the length of each sorted slice (run) in [Ranks], and therefore the cost of inserting a key.
const maxRun = 512

// Ranks keeps the keys of a table sorted, so that the cost of reading a page depends on the size of the page and not on
// the size of the table. The keys are stored in a sequence of short sorted slices, called runs.
type Ranks[K any] struct {
	Order func(a, b K) int
	runs  [][]K // no run is empty
}

// run returns the index of the sorted slice in r.runs where k belongs: the first slice whose last key is at least k.
func (r *Ranks[K]) run(k K) int {
	return sort.Search(len(r.runs), func(i int) bool {
		run := r.runs[i]
		return r.Order(run[len(run)-1], k) >= 0
	})
}

// Add inserts key k, which must not already be present.
func (r *Ranks[K]) Add(k K) {
	if len(r.runs) == 0 {
		r.runs = [][]K{{k}}
		return
	}
	i := min(r.run(k), len(r.runs)-1)
	at, _ := slices.BinarySearchFunc(r.runs[i], k, r.Order)
	r.runs[i] = slices.Insert(r.runs[i], at, k)
	if n := len(r.runs[i]); n > maxRun {
		upper := slices.Clone(r.runs[i][n/2:])
		r.runs[i] = slices.Clip(r.runs[i][:n/2])
		r.runs = slices.Insert(r.runs, i+1, upper)
	}
}

// push adds key k, which must be greater than all other keys.
func (r *Ranks[K]) push(k K) {
	if last := len(r.runs) - 1; last >= 0 && len(r.runs[last]) < maxRun {
		r.runs[last] = append(r.runs[last], k)
	} else {
		r.runs = append(r.runs, []K{k})
	}
}

// Remove deletes key k if it is present.
func (r *Ranks[K]) Remove(k K) {
	i := r.run(k)
	if i == len(r.runs) {
		return
	}
	at, there := slices.BinarySearchFunc(r.runs[i], k, r.Order)
	if !there {
		return
	}
	if len(r.runs[i]) == 1 {
		r.runs = slices.Delete(r.runs, i, i+1)
		return
	}
	r.runs[i] = slices.Delete(r.runs[i], at, at+1)
}

// Map replaces each key k with f(k). The function must preserve the order of the keys.
func (r *Ranks[K]) Map(f func(K) K) {
	for _, run := range r.runs {
		for i, k := range run {
			run[i] = f(k)
		}
	}
}

// Page returns up to limit keys that are greater than *after, in order.
func (r *Ranks[K]) Page(after *K, limit int) (keys []K) {
	r.Above(after, func(k K) bool {
		keys = append(keys, k)
		return len(keys) < limit
	})
	return keys
}

// Above calls f for each key greater than *after, in order, until f returns false. If after is nil, it starts at the
// first key.
func (r *Ranks[K]) Above(after *K, f func(K) bool) {
	i, at := 0, 0
	if after != nil {
		if i = r.run(*after); i == len(r.runs) {
			return
		}
		var there bool
		if at, there = slices.BinarySearchFunc(r.runs[i], *after, r.Order); there {
			at++
		}
	}
	for ; i < len(r.runs); i, at = i+1, 0 {
		for _, k := range r.runs[i][at:] {
			if !f(k) {
				return
			}
		}
	}
}
