package mailing

import (
	"strings"
	"testing"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/node/notify/alarm"
)

func TestInvoicesAndReminders(t *testing.T) {
	w := newWorld(t)
	w.put(&exports.Letterhead{ID: exports.DefaultLetterhead, Name: "We", Channel: "post", ReminderDays: []uint16{2, 9}})
	w.put(&ledger.Package{ID: "flat", Currency: "USD", Price: 5 * billing.Unit, Period: ledger.RentYearly})
	for id, to := range map[string][]string{"a": {"a@example.com"}, "b": nil} {
		w.put(&ledger.Account{
			ID: id, Type: ledger.Customer, Currency: "USD", AllowDebt: true, Email: to, Language: "de", Invoicing: ledger.Invoicing{Period: ledger.InvoiceMonthly},
		})
		w.put(&ledger.Subscription{ID: id, Account: id, Package: "flat"})
	}
	w.at("2026-12-31 23:59")

	// The node dies before it can commit that the mail was sent. The next node sends it again, with the same ID.
	w.lose = func(b *invoices.AdvanceMail) bool { return b.Step == exports.MailingSent }
	w.at("2027-01-01 00:00", "Rechnung INV-2027-000001")
	w.lose = nil
	w.at("2027-01-01 00:01")
	w.at("2027-01-01 00:03", "Rechnung INV-2027-000001")
	w.at("2027-01-16 23:59")
	w.at("2027-01-17 00:00", "Zahlungserinnerung: Rechnung INV-2027-000001")
	if w.ids[0] != w.ids[1] || w.ids[1] == w.ids[2] {
		t.Errorf("the Message-IDs are %q", w.ids)
	}
	w.apply(&ledger.TopUp{Account: "a", Amount: 5 * billing.Unit})
	w.at("2027-01-30 00:00")

	w.server.Close()
	if r := w.apply(&invoices.Send{Account: "a", Invoice: "INV-2027-000001"}); r.Code != core.OK {
		t.Fatal(r.Detail)
	}
	w.at("2027-01-30 00:01")
	if all := w.Alarms.All(); len(all) != 1 || all[0].Kind != alarm.Invoice || !strings.Contains(all[0].Text, "has not received INV-2027-000001") {
		t.Errorf("the alarms are %+v", all)
	}
}
