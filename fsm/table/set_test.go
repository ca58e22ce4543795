package table

import (
	"cmp"
	"testing"

	"tandem/cluster/wire"
)

func TestHousekeepingVisitsOnlyChangedTables(t *testing.T) {
	var s Set
	var tables []Table[uint64, uint64]
	number := func(v *uint64, c *wire.Codec) { c.Uint(v) }
	for kind := range Kind(50) {
		tables = append(tables, Add(&s, Shape[uint64, uint64]{Kind: kind, Order: cmp.Compare[uint64], Key: number, Value: number}))
	}
	h := NewHasher([16]byte{})
	expect := func(when string, changed, shrunk, layered int) {
		t.Helper()
		if got, want := [3]int{len(s.changed), len(s.shrunk), len(s.layered)}, [3]int{changed, shrunk, layered}; got != want {
			t.Errorf("%s, the changed, shrunk and layered tables are %v, want %v", when, got, want)
		}
	}
	for k := range uint64(4) {
		tables[3].Put(k, k)
		tables[7].Put(k, k)
	}
	tables[7].Remove(0)
	tables[7].Remove(1)
	expect("after the changes", 2, 1, 0)
	sum := s.Sum(&h)
	s.Tidy()
	s.Rehash(&h, 2)
	expect("after half of the hashing", 2, 0, 0)
	s.Rehash(&h, 1)
	view := s.Freeze()
	expect("with a view", 0, 0, 2)
	if got := view.Sum(&h); got != sum {
		t.Errorf("the view's sum is %v, want %v", got, sum)
	}
	*tables[3].Edit(0) = 9
	view.Release()
	s.Tidy()
	expect("after the view", 1, 0, 0)
}
