package deck

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// The prefixes are shorter and longer than both a bucket's bytes and a sort key, and many share these bytes.
func TestRowsAreSortedByPrefix(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var want, got []string
	for range 5 * blockRows {
		prefix := make([]byte, 1+random.IntN(12))
		for i := range prefix {
			prefix[i] = "129"[random.IntN(3)]
		}
		want = append(want, string(prefix))
	}
	d, err := Read([]byte("Prefix,Rate\n"+strings.Join(want, ",0.01\n")+",0.01\n"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	for i := range d.Len() {
		got = append(got, d.Row(i).Prefix)
	}
	slices.Sort(want)
	if want = slices.Compact(want); !slices.Equal(got, want) {
		t.Errorf("got %d prefixes (sorted: %t), want the %d distinct prefixes in order", len(got), slices.IsSorted(got), len(want))
	}
}
