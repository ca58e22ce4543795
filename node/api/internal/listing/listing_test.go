package listing

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/client"
)

// slice holds records in memory, and counts the visits to them.
type slice struct {
	all     []ledger.Account
	visited int
}

func (s *slice) find(id string) (int, bool) {
	return slices.BinarySearchFunc(s.all, id, func(a ledger.Account, id string) int { return strings.Compare(a.ID, id) })
}

func (s *slice) IDs(after string, limit int) []string {
	start, found := s.find(after)
	if found {
		start++
	}
	ids := make([]string, min(limit, len(s.all)-start))
	for i := range ids {
		ids[i] = s.all[start+i].ID
	}
	return ids
}

func (s *slice) Visit(ids []string, visit func(*fsm.State, core.Record)) {
	for _, id := range ids {
		if i, found := s.find(id); found {
			s.visited++
			visit(nil, &s.all[i])
		}
	}
}

// accounts returns a source of n accounts. Every tenth account is a carrier, and every other account has a forecast.
func accounts(n int) Source {
	all := make([]ledger.Account, n)
	for i := range all {
		all[i] = ledger.Account{ID: fmt.Sprintf("a%06d", i), Name: fmt.Sprint("Shop ", i), Type: ledger.Customer, Currency: "USD", Note: "private", MaxCalls: uint32(i)}
		all[i].Balance.Funds = billing.Amount(i*7919%1000) * billing.Unit
		if i%10 == 0 {
			all[i].Type, all[i].Currency = ledger.Carrier, "EUR"
		}
	}
	return Source{
		Records: &slice{all: all}, Entity: &ledger.AccountEntity, Object: new(client.Account), Orders: new(Orders),
		Visible: func(field string) bool { return field != "note" },
		Status: func(_ *fsm.State, r core.Record, object any) {
			a, out := r.(*ledger.Account), object.(*client.Account)
			if out.Balance = a.Balance.Funds; a.MaxCalls%2 == 1 {
				out.DaysLeft = new(int64(a.MaxCalls))
			}
		},
	}
}

// walk returns the IDs on all pages of a list. It calls before with the number of each page.
func walk(t *testing.T, source *Source, q Query, limit int, before func(page int)) (ids []string) {
	for cursor, n := "", 0; n == 0 || cursor != ""; n++ {
		before(n)
		page, err := Find(t.Context(), *source, q, cursor, limit)
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range page.Rows {
			ids = append(ids, row.Record.Subject().ID)
		}
		cursor = page.Next
	}
	return ids
}

// Reading a whole list costs two passes at most, however many pages it has.
func TestPagesSharePasses(t *testing.T) {
	const n = 3000
	for q, passes := range map[Query]int{{Sort: "-balance"}: 2, {Where: "type=carrier", Totals: true}: 2, {Search: "shop"}: 1, {Where: "type=carrier"}: 2} {
		source := accounts(n)
		got := walk(t, &source, q, 100, func(int) {})
		if visited := source.Records.(*slice).visited - len(got); visited > passes*n+n/50 {
			t.Errorf("%+v: %d rows were examined for a list of %d", q, visited, n)
		}
		if want := walk(t, &source, q, 1000, func(int) { source.Orders = new(Orders) }); !slices.Equal(got, want) {
			t.Errorf("%+v: the remembered order has %d rows, which differ from the %d of fresh passes", q, len(got), len(want))
		}
	}
}

// A list continues on another node, and omits the objects that were deleted or no longer match.
func TestRememberedOrderChanges(t *testing.T) {
	source, q := accounts(10), Query{Sort: "-id", Where: "locked=false"}
	got := walk(t, &source, q, 2, func(page int) {
		if records := source.Records.(*slice); page == 2 {
			records.all[4].Locked, records.all = true, slices.Delete(records.all, 5, 6)
		}
		if page == 3 {
			source.Orders = new(Orders)
		}
	})
	if got := strings.ReplaceAll(strings.Join(got, ""), "a00000", ""); got != "98763210" {
		t.Errorf("got the accounts %s", got)
	}
}

func TestQueries(t *testing.T) {
	source := accounts(12)
	for q, want := range map[Query]string{
		{}:                                      "0 1 2 3 4 5 6 7 8 9 10 11",
		{Search: "SHOP 11"}:                     "11",
		{Search: "private"}:                     "",
		{Where: "type=carrier"}:                 "0 10",
		{Where: "type!=carrier, max_calls>=9"}:  "9 11",
		{Where: "days_left<7"}:                  "1 3 5",
		{Where: "balance>800.50,locked=false"}:  "1 2",
		{Where: "max_calls<=4", Sort: "-id"}:    "4 3 2 1 0",
		{Where: "max_calls<5", Sort: "balance"}: "0 4 3 2 1",
		{Sort: "-days_left"}:                    "11 9 7 5 3 1 0 2 4 6 8 10",
	} {
		var got []string
		for cursor, first := "", true; first || cursor != ""; first = false {
			page, err := Find(t.Context(), source, q, cursor, 2)
			if err != nil {
				t.Fatalf("%+v: %v", q, err)
			}
			for _, row := range page.Rows {
				got = append(got, strings.TrimPrefix(row.Object.(*client.Account).Name, "Shop "))
			}
			cursor = page.Next
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%+v: got %v, want %s", q, got, want)
		}
	}
	for _, q := range []Query{{Sort: "note"}, {Where: "note=private"}, {Where: "balance"}, {Where: "balance<much"}, {Where: "max_calls=-1"}} {
		if _, err := Find(t.Context(), source, q, "", 2); err == nil {
			t.Errorf("%+v is accepted", q)
		}
	}
}

func TestTotalsCoverAllPages(t *testing.T) {
	page, err := Find(t.Context(), accounts(3000), Query{Sort: "-balance", Totals: true}, "", 3)
	if err != nil {
		t.Fatal(err)
	}
	sums := page.Totals.Sums
	if page.Totals.Count != 3000 || sums["EUR"]["balance"] != 148_500*billing.Unit || sums["USD"]["balance"] != 1_350_000*billing.Unit {
		t.Errorf("totals: %+v", page.Totals)
	}
	if last := page.Rows[2].Object.(*client.Account); last.Balance != 999*billing.Unit {
		t.Errorf("the third largest balance is %s", last.Balance)
	}
}

// BenchmarkFind reads the first page of 100,000 accounts, with totals.
func BenchmarkFind(b *testing.B) {
	source := accounts(100_000)
	for name, q := range map[string]Query{"sort": {Sort: "-balance"}, "filter": {Where: "type=customer,days_left<7"}, "search": {Search: "shop 4711"}} {
		q.Totals = true
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := Find(b.Context(), source, q, "", 100); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
