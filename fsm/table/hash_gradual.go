package table

// GradualSum computes the result of [Set.Sum] in steps, while the tables keep changing.
type GradualSum struct{ view *View }

// GradualSum starts to compute the sum of the hashes of the current records. It holds a [View] until it has finished.
func (s *Set) GradualSum() GradualSum { return GradualSum{s.Freeze()} }

// Step hashes up to n records. If no more are left, it returns the sum and true, and must not be called again.
func (t GradualSum) Step(h *Hasher, n int) (sum Sum128, done bool) {
	for _, table := range t.view.tables {
		part, used := table.advanceSum(h, n)
		if sum, n = sum.Add(part), n-used; n == 0 {
			return Sum128{}, false
		}
	}
	t.view.Release()
	return sum, true
}

// advanceSum updates the view's own sum for up to n changed keys. It returns that sum and the number of those keys.
func (t *tableView[K, V]) advanceSum(h *Hasher, n int) (Sum128, int) {
	if t.hashed == nil {
		t.hashed = map[K]bool{}
	}
	n = min(n, len(t.dirty))
	view := layered[K, V]{layers: t.layers}
	for _, k := range t.dirty[:n] {
		if r, _ := view.find(hashKey(t.seed, k), k); r != nil && !r.gone && !t.hashed[k] {
			t.sum = t.sum.sub(r.sum).Add(hashRecord(h, &t.Shape, k, &r.value))
			t.hashed[k] = true
		}
	}
	t.dirty = t.dirty[n:]
	return t.sum, n
}

// Unhashed returns an upper limit on the number of records that have changed since they were last hashed.
func (s *Set) Unhashed() (n int) {
	for _, t := range s.changed {
		n += t.unhashed()
	}
	return n
}

func (t *layered[K, V]) unhashed() int { return len(t.dirty) }
