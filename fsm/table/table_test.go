package table

import (
	"cmp"
	"io"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"tandem/cluster/wire"
)

func newNumbers() *layered[int, int] {
	number := func(v *int, c *wire.Codec) {
		i := int64(*v)
		c.Int(&i)
		if c.Decoding() {
			*v = int(i)
		}
	}
	return newTable(new(Set), Shape[int, int]{Kind: 1, Order: cmp.Compare[int], Key: number, Value: number, CopyAhead: true})
}

const highestKey = 40

// TestTable compares a table with a plain map while views are created and released.
func TestTable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tab, want := newNumbers(), map[int]int{}
		h := NewHasher([16]byte{1})
		type pinned struct {
			view *tableView[int, int]
			want map[int]int
		}
		var views []pinned
		var pointers [highestKey + 1]*int
		var moves uint64
		key := rapid.IntRange(0, highestKey)
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) {
				k, v := key.Draw(t, "key"), rapid.Int().Draw(t, "value")
				tab.Put(k, v)
				want[k] = v
			},
			"edit": func(t *rapid.T) {
				k := key.Draw(t, "key")
				if v := tab.Edit(k); v != nil {
					*v++
					want[k]++
				}
			},
			"edit all": func(*rapid.T) {
				keys, values := slices.Sorted(maps.Keys(want)), make([]*int, len(want))
				tab.EditBatch(keys, values)
				for i, k := range keys {
					*values[i]++
					want[k]++
				}
			},
			"copy ahead": func(*rapid.T) { tab.copyAhead() },
			"remove": func(t *rapid.T) {
				k := key.Draw(t, "key")
				_, there := want[k]
				if tab.Remove(k) != there {
					t.Fatalf("remove %d: want %t", k, there)
				}
				delete(want, k)
			},
			"freeze": func(t *rapid.T) {
				views = append(views, pinned{tab.freeze().(*tableView[int, int]), maps.Clone(want)})
			},
			"thaw": func(t *rapid.T) {
				for _, p := range views {
					got := map[int]int{}
					eachOf(p.view.layers, func(k int, v *int) { got[k] = *v })
					if !maps.Equal(got, p.want) || p.view.count != len(p.want) {
						t.Fatalf("view has %v, want %v", got, p.want)
					}
					if full, kept, err := p.view.write(wire.NewWriter(io.Discard), &h); err != nil || full != kept {
						t.Fatalf("view of %v: full sum %x, kept %x: %v", got, full, kept, err)
					}
				}
				views = nil
				tab.thaw()
			},
			"merge":  func(t *rapid.T) { tab.merge(rapid.IntRange(0, 3).Draw(t, "steps")) },
			"rehash": func(t *rapid.T) { tab.Rehash(&h, rapid.IntRange(1, 3).Draw(t, "parts")) },
			"": func(t *rapid.T) {
				if tab.Len() != len(want) || !slices.Equal(tab.Keys(), slices.Sorted(maps.Keys(want))) {
					t.Fatalf("has %v (%d), want %v", tab.Keys(), tab.Len(), want)
				}
				for k := range highestKey + 1 {
					v, there := want[k]
					if got := tab.Get(k); (got != nil) != there || there && *got != v {
						t.Fatalf("%d: %v, want %d, %t", k, got, v, there)
					}
					if tab.Moves() == moves && tab.Get(k) != pointers[k] {
						t.Fatalf("%d has moved uncounted", k)
					}
					pointers[k] = tab.Get(k)
				}
				keys := rapid.SliceOfN(key, 0, 2*Batch).Draw(t, "keys")
				var found []*int
				for _, k := range keys {
					if pointers[k] != nil {
						found = append(found, pointers[k])
					}
				}
				if !slices.Equal(tab.AppendFound(nil, keys), found) {
					t.Fatalf("AppendFound and Get differ for %v", keys)
				}
				moves = tab.Moves()
			},
		})
		tab.Rehash(&h, 1)
		other := newNumbers()
		for k, v := range want {
			other.Put(k, v)
		}
		other.Rehash(&h, 1)
		if tab.sum != other.sum {
			t.Fatalf("sum %x after changes, %x of the same records", tab.sum, other.sum)
		}
	})
}

// TestPage walks a table page by page.
func TestPage(t *testing.T) {
	tab := newNumbers()
	for i := range 50 {
		tab.Put(i*7%50, i*7%50)
	}
	var got []int
	var after *int
	for {
		page := tab.Page(after, 7, func(v *int) bool { return *v%2 == 0 })
		if len(page) == 0 {
			break
		}
		got = append(got, page...)
		after = &page[len(page)-1]
	}
	if len(got) != 25 || !slices.IsSorted(got) {
		t.Errorf("pages: %v", got)
	}
}

// TestSchedule checks that entries are popped in sorted order, in whatever order they were pushed.
func TestSchedule(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := rapid.SliceOf(rapid.IntRange(0, 20)).Draw(t, "keys")
		a := Heap[int, int]{Order: cmp.Compare[int]}
		for i, k := range in {
			a.Push(k, i)
		}
		var out []int
		for a.Len() > 0 {
			k, i := a.Pop()
			if in[i] != k {
				t.Fatalf("value %d came with key %d, not %d", i, k, in[i])
			}
			out = append(out, k)
		}
		slices.Sort(in)
		if !slices.Equal(in, out) {
			t.Fatalf("popped %v of %v", out, in)
		}
	})
}

// A loaded record is shared with a view only if the table's Equal function agrees, even if their hashes are equal.
func TestEqualRecord(t *testing.T) {
	tab := newNumbers()
	tab.Equal = func(a, b *int) bool { return *a == *b }
	tab.insert(hashKey(tab.seed, 1), &record[int, int]{key: 1, value: 7}, 0)
	view := tab.freeze()
	for r, want := range map[record[int, int]]bool{{key: 1, value: 7}: true, {key: 1, value: 8}: false, {key: 2, value: 7}: false} {
		if shared := equalRecord(view, &r) != nil; shared != want {
			t.Errorf("%+v is shared: %t, want %t", r, shared, want)
		}
	}
}
