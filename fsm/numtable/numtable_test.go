package numtable

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

type table struct {
	Summary
	chunks Run
}

// sorted packs rows such as "44*,1", "10-20", "33,-" and "192.0.2.0/24", which are separated by spaces or line ends.
func sorted(rows string) ([]Run, error) {
	var s Sorter
	for text := range strings.FieldsSeq(rows) {
		var r Row
		text, r.Remove = strings.CutSuffix(text, ",-")
		text, r.Value, _ = strings.Cut(text, ",")
		text, r.Prefix = strings.CutSuffix(text, "*")
		if n, err := parseNetwork(text); err == nil {
			r.Network = &n
		} else {
			r.First, r.Last, _ = strings.Cut(text, "-")
		}
		if err := s.Add(r); err != nil {
			return nil, err
		}
	}
	return s.Runs(), nil
}

// load imports rows on top of a table.
func load(base table, rows string) (t table, _ error) {
	runs, err := sorted(rows)
	if err != nil {
		return t, err
	}
	for c := range Merge(append([]Run{slices.Clone(base.chunks)}, runs...)) {
		if t.Summary, err = t.Add(c); err != nil {
			return t, err
		}
		t.chunks = append(t.chunks, c)
	}
	return t, nil
}

func (t table) get(n string) string {
	if value, found := Lookup(&t.Summary, func(i int) Chunk { return t.chunks[i] }, n); found {
		return value
	}
	return "none"
}

func TestMostSpecificRowCounts(t *testing.T) {
	first, err := load(table{}, "44*,1 447*,2 44700-44799,3 44750,004 044750 49,5 49,6 33,7")
	if err != nil {
		t.Fatal(err)
	}
	updated, err := load(first, "33,-\n44750,8\n50,-")
	if err != nil {
		t.Fatal(err)
	}
	for n, want := range map[string]string{
		"": "none none", "4": "none none", "44": "1 1", "44699": "1 1", "44700": "3 3", "44799": "3 3", "447000": "2 2", "44750": "004 8",
		"044750": " ", "49": "6 6", "490": "none none", "33": "7 none", "50": "none none", "447#": "2 2", "447" + strings.Repeat("0", 40): "2 2",
	} {
		if got := first.get(n) + " " + updated.get(n); got != want {
			t.Errorf("%q before and after the update: %q, want %q", n, got, want)
		}
	}
}

func TestWrongRows(t *testing.T) {
	for file, want := range map[string]string{
		"1\nx": "expected NUMBER", "1,x": "the value must be", "*": "expected NUMBER", "1-2*": "expected NUMBER", "123456789012345678": "17 digits",
		"10-9": "equal length", "20-19": "lower one first", "10-20\n20-30": "overlap", "10-20\n10-30": "overlap", "10.0.0.0/8,1": "cannot have a value",
	} {
		if _, err := load(table{}, file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: %v, want %q", file, err, want)
		}
	}
}

// TestAgainstMap compares lookups with a plain map. The table needs more than one sorted run, and is as dense as ten
// million ten-digit numbers.
func TestAgainstMap(t *testing.T) {
	rows := 3 * chunkRows
	if !testing.Short() {
		rows += runRows
	}
	rng, want := rand.New(rand.NewPCG(1, 2)), map[string]string{}
	draw := func() string { return fmt.Sprint(12_000_000_000 + rng.IntN(1000*rows)) }
	var file strings.Builder
	for range rows {
		n, value := draw(), fmt.Sprint(12_000_000_000+7_000_000*rng.IntN(1000))
		want[n] = value
		file.WriteString(n + "," + value + "\n")
	}
	got, err := load(table{}, file.String())
	if err != nil || int(got.Rows) != len(want) || int(got.Bytes) > 6*rows {
		t.Fatalf("%+v, %v: want %d rows of at most 6 bytes", got.Summary, err, len(want))
	}
	for n, value := range want {
		if other := draw(); got.get(n) != value || want[other] == "" && got.get(other) != "none" {
			t.Fatalf("%s: %s, want %s; %s: %s", n, got.get(n), value, other, got.get(other))
		}
	}
}

// TestDamagedChunks checks that a damaged chunk from another node either fails validation or causes no panic.
func TestDamagedChunks(t *testing.T) {
	// these values make the chunk use a dictionary
	good, _ := load(table{}, "10-20,1\n31,1\n32,1\n33,12345678901234567\n44*,1")
	for i := range good.chunks[0] {
		// a cut just before the dictionary is valid
		if _, err := (Summary{}).Add(good.chunks[0][:i]); err == nil && i != len(good.chunks[0])-columnHeader-2*8 {
			t.Errorf("a chunk that was cut at byte %d passed", i)
		}
		for b := range 256 {
			c := slices.Clone(good.chunks[0])
			c[i] = byte(b)
			if s, err := (Summary{}).Add(c); err == nil {
				for _, n := range []string{"", "0", "10", "15", "33", "445"} {
					table{s, Run{c}}.get(n)
				}
			}
		}
	}
}
