package table

// All returns copies of all records of a small table, in key order.
func All[K comparable, V any](t Table[K, V]) []V {
	out := make([]V, 0, t.Len())
	for _, k := range t.Keys() {
		out = append(out, *t.Get(k))
	}
	return out
}

// The query methods read the state for APIs and local views. Any number of them may run concurrently, but not
// concurrently with Apply, Snapshot or InstallRates. They return shallow copies: the slices in the results are shared
// and must not be modified.

// MaxPage is the maximum number of records that one query returns.
const MaxPage = 1000

func PageSize(n int) int {
	if n <= 0 || n > MaxPage {
		return MaxPage
	}
	return n
}

func Copy[K comparable, V any](t Table[K, V], k K) (V, bool) {
	if v := t.Get(k); v != nil {
		return *v, true
	}
	var none V
	return none, false
}

func Page[V any](t Table[string, V], after string, limit int) []V {
	return t.Page(&after, PageSize(limit), nil)
}
