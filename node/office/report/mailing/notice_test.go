package mailing

import (
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
)

func TestRateNotices(t *testing.T) {
	w := newWorld(t)
	must := func(b core.Body) {
		t.Helper()
		if r := w.apply(b); r.Code != core.OK {
			t.Fatal(r.Detail)
		}
	}
	row := func(prefix string, cents billing.Price) rates.RateRow {
		return rates.RateRow{Prefix: prefix, Price: cents * billing.Par / 100, First: 1, Next: 1}
	}
	load := func(table string, version uint64, from core.Time, rows ...rates.RateRow) {
		must(&rates.ImportRates{Table: table, Version: version, Rows: rates.PackRates(rows)})
		must(&rates.ActivateRates{Table: table, Version: version, Rows: uint32(len(rows)), From: from})
	}
	// receives lets two minutes pass, and returns the recipient, the prefix, the price and the change of each attached row.
	receives := func(want ...string) {
		t.Helper()
		w.now = w.now.Add(2 * time.Minute)
		w.apply(&fsm.Tick{})
		w.SendDue(w.Context())
		var got []string
		for len(w.server.Inbox) > 0 {
			m := <-w.server.Inbox
			got = append(got, m.To[0])
			for _, file := range m.Attachments {
				for _, line := range strings.Split(strings.TrimSpace(string(file)), "\n")[1:] {
					cells := strings.Split(strings.TrimSpace(line), ",")
					got = append(got, strings.Join(strings.Fields(cells[1]+" "+cells[2]+" "+cells[10]+" "+cells[8][:min(len(cells[8]), 10)]), " "))
				}
			}
		}
		if strings.Join(got, "; ") != strings.Join(want, "; ") {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	for _, id := range []string{"retail", "premium"} {
		w.put(&rates.RateTable{ID: id, Currency: "USD", NoticeDays: 7})
		load(id, 1, 0, row("33", 3), row("44", 2), row("49", 4))
	}
	w.at("2026-12-22 13:00")
	w.put(&ledger.Account{ID: "a", Type: ledger.Customer, Currency: "USD", RateTable: "retail", Email: []string{"bills@a.example"}, RateEmail: []string{"rates@a.example"}})
	w.put(&ledger.Account{ID: "b", Type: ledger.Customer, Currency: "USD", Email: []string{"b@b.example"}})
	w.put(&ledger.Account{ID: "0-no-address", Type: ledger.Customer, Currency: "USD", RateTable: "retail"}) // must not delay the others
	w.put(&directory.Phone{Number: "1001", Account: "b", RateTable: "premium"})
	w.schedule(exports.ReportSchedule{Report: exports.RateNotice, Every: "change"})
	receives()

	nextWeek, raised := w.now.Add(8*24*time.Hour), row("49", 5)
	raised.From = core.InstantOf(nextWeek)
	must(&rates.SetRate{Table: "retail", Row: row("44", 1)})
	must(&rates.SetRate{Table: "retail", Row: raised})
	receives("rates@a.example", "44 0.01 Decrease 2026-12-22", "49 0.04 Unchanged", "49 0.05 Increase 2026-12-30")
	receives()

	load("premium", 2, nextWeek, row("1", 1), row("44", 9), row("49", 4))
	receives("b@b.example", "1 0.01 New 2026-12-30", "44 0.09 Increase 2026-12-30", "33 0.03 Deleted 2026-12-30")
	must(&rates.RollbackRates{Table: "premium", Version: 2})
	receives("b@b.example")

	// The mark must not hide that a prefix ends, is locked or gets a connect fee.
	w.put(&rates.RateTable{ID: "retail", Currency: "USD"})
	ended, locked, withFee := row("33", 0), row("44", 0), row("49", 1)
	ended.From, locked.Kind, withFee.ConnectFee = raised.From, rates.KindLocked, 500_000
	must(&rates.SetRate{Table: "retail", Row: ended, Close: true})
	must(&rates.SetRate{Table: "retail", Row: locked})
	must(&rates.SetRate{Table: "retail", Row: withFee, Given: rates.GivenConnectFee})
	receives("rates@a.example", "33 0.03 Deleted", "44 0.00 Changed 2026-12-22", "49 0.01 Increase 2026-12-22", "49 0.05 Increase 2026-12-30")

	// If a notice could not be sent before the next change, the customer gets all rates.
	w.before = func(*exports.AdvanceMailing) bool { return false }
	must(&rates.SetRate{Table: "premium", Row: row("33", 2)})
	receives()
	must(&rates.SetRate{Table: "premium", Row: row("44", 1)})
	w.before = nil
	receives("b@b.example", "33 0.02 New 2026-12-22", "44 0.01 New 2026-12-22", "49 0.04 New 2026-12-22", "b@b.example", "44 0.01 Decrease 2026-12-22")
}
