package table

// MaxPage is the maximum number of records that one query returns.
const MaxPage = 1000

// PageSize returns the number of records for a page when n were requested. It is [MaxPage] if n is not positive or is
// too high.
func PageSize(n int) int {
	if n <= 0 || n > MaxPage {
		return MaxPage
	}
	return n
}

// Copy returns a shallow copy of the record with key k and reports whether it exists. The slices in the copy are shared
// and must not be modified.
func Copy[K comparable, V any](t Table[K, V], k K) (V, bool) {
	if v := t.Get(k); v != nil {
		return *v, true
	}
	var none V
	return none, false
}

// Page returns shallow copies of the records whose keys sort after the given key, in key order. [PageSize] adjusts the
// limit.
func Page[V any](t Table[string, V], after string, limit int) []V {
	return t.Page(&after, PageSize(limit), nil)
}

// All returns copies of all records of a small table, in key order.
func All[K comparable, V any](t Table[K, V]) []V {
	out := make([]V, 0, t.Len())
	for _, k := range t.Keys() {
		out = append(out, *t.Get(k))
	}
	return out
}
