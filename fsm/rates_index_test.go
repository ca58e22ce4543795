package fsm_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"tandem/billing"
	"tandem/fsm"
)

func installIndex(t testing.TB, s *fsm.State, table string, version uint64) {
	chunks, _ := s.RateChunks(table, version)
	index, err := fsm.BuildRates(chunks, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.InstallRates(index)
}

// Replicas get the index of a large version at different times, so it must not change a price.
func TestPricesWithAndWithoutIndex(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	code := func() string { return strconv.Itoa(1e6 + random.IntN(1e6))[1+random.IntN(5):] }
	s, e := large(t, 0, 1, 0)
	do, prices := newest(s, e), map[string]billing.Price{} // 0: none in force
	for len(prices) < 8000 {
		prices[code()] = billing.Price(random.IntN(4))
	}
	var rows []fsm.RateRow
	for _, prefix := range slices.Sorted(maps.Keys(prices)) {
		if rows = append(rows, fsm.RateRow{Prefix: prefix, Price: prices[prefix]}); prices[prefix] == 0 {
			rows[len(rows)-1].Until = 1
		}
	}
	for i := range 8 {
		do(&fsm.ImportRates{Table: "std", Version: 2, Chunk: uint32(i), Rows: rows[1000*i:][:1000]})
	}
	do(&fsm.ActivateRates{Table: "std", Version: 2, Rows: 8000})
	for range 500 {
		row := fsm.RateRow{Prefix: code(), Price: billing.Price(9 * random.IntN(2))}
		prices[row.Prefix] = row.Price
		do(&fsm.SetRate{Table: "std", Row: row, Close: row.Price == 0})
	}
	for _, built := range []bool{false, true} {
		for range 5000 {
			number := code() + code()
			want := number
			for want != "" && prices[want] == 0 {
				want = want[:len(want)-1]
			}
			if got, _, _ := s.LookupRate("std", number, e.At); got.Prefix != want || got.Price != prices[want] || s.RatesBuilt("std", 2) != built {
				t.Fatalf("index built %t: %s costs %+v, want the price of %q", built, number, got, want)
			}
		}
		installIndex(t, s, "std", 2)
	}
}
