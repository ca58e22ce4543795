package fsm_test

import (
	"fmt"
	"testing"

	"tandem/fsm"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/rates"
)

// BenchmarkPrice looks up prices in tables of 100,000 prefixes: without classes, with two origin groups and a base price,
// with a surcharge on a shorter prefix, and with three prices by jurisdiction.
func BenchmarkPrice(b *testing.B) {
	const prefixes = 100_000
	for _, tt := range []struct {
		name    string
		classes []string
	}{
		{"plain", []string{""}}, {"origins", []string{"", "America", "EEA"}}, {"surcharge", []string{""}},
		{"jurisdiction", []string{rates.Indeterminate, rates.Interstate, rates.Intrastate}},
	} {
		b.Run(tt.name, func(b *testing.B) {
			s, e := large(b, 0, 1, 0)
			t, total := &traffic{state: s, entry: e}, 0
			for i := 200; i < 1000; i++ {
				t.do(b, &fsm.Put{Record: &lists.Area{ID: fmt.Sprint("npa", i), Prefixes: []string{fmt.Sprint(1000 + i)}, State: fmt.Sprint("s", i%50)}})
			}
			for chunk := range prefixes / 1000 {
				var rows []rates.RateRow
				part := &rates.ImportRates{Table: "std", Version: 2, Chunk: uint32(chunk)}
				if chunk == 0 {
					part.Groups = rates.Groups{{Name: "America", Origins: "1 52 55"}, {Name: "EEA", Origins: "30 31 32 33 34 351 352 353 36 39 43 45 46 47 48 49"}}
					if tt.name == "surcharge" {
						rows = append(rows, rates.RateRow{Prefix: "1", Class: "America", Kind: rates.KindSurcharge, Price: 1})
					}
				}
				for i := range 1000 {
					for _, class := range tt.classes {
						rows = append(rows, rates.RateRow{Prefix: fmt.Sprint(1_200_000 + 1000*chunk + i), Class: class, Price: 10_000_000, First: 6, Next: 6})
					}
				}
				part.Rows, total = rates.PackRates(rows), total+len(rows)
				t.do(b, part)
			}
			t.do(b, &rates.ActivateRates{Table: "std", Version: 2, Rows: uint32(total)})
			installIndex(b, s, "std", 2)
			numbers := make([]string, 1<<16)
			for i := range numbers {
				numbers[i] = fmt.Sprint(1_200_000+i*7919%prefixes, "0143")
			}
			for i := 0; b.Loop(); i++ {
				if _, ok := s.Rates.Price("std", rates.QueryFor(number.Plain(numbers[i%len(numbers)]), "12125550111")); !ok {
					b.Fatal("no price")
				}
			}
		})
	}
}
