package mailing

import (
	"testing"

	"tandem/billing"
	"tandem/fsm/alarms"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/node/notify/mail/mailtest"
)

func TestEachCrossedThresholdIsMailedOnce(t *testing.T) {
	w := newWorld(t)
	w.put(&exports.Letterhead{ID: exports.DefaultLetterhead, Name: "We", Channel: "post"})
	w.put(&ledger.Account{
		ID: "a", Type: ledger.Customer, Currency: "USD", HighBalance: 100, LowBalance: 20, CriticalBalance: 10, AlarmEmail: []string{"a@example.com"},
	})
	step := func(clock string, balance billing.Amount, want ...string) {
		t.Helper()
		w.apply(&ledger.TopUp{Account: "a", Amount: balance - w.state.Ledger.FindAccount("a").Balance.Funds})
		w.at("2026-12-22 "+clock, want...)
	}
	step("12:01", 20)
	step("12:02", 19, "Low balance: a")
	step("12:03", 10)
	step("12:04", 9, "Critical balance: a")
	step("12:10", 15)
	step("12:20", 100)
	step("12:21", 19) // too soon after the recovery
	step("12:25", 19, "Low balance: a")

	// Another node claims the next mail and dies.
	w.apply(&ledger.TopUp{Account: "a", Amount: 82})
	w.apply(&ledger.MailBalance{Account: "a", Serial: w.state.Ledger.FindAccount("a").Mailed.Serial, Level: ledger.BalanceHigh})
	step("12:29", 101)
	step("12:30", 101, "High balance: a")
	step("13:00", 101)
}

func TestBusyRecipientDelaysNoOtherAlarm(t *testing.T) {
	w := newWorld(t)
	w.put(&exports.Letterhead{ID: exports.DefaultLetterhead, Name: "We", Channel: "post"})
	for id, to := range map[string]string{"a": mailtest.Busy, "b": "b@example.com"} {
		w.put(&ledger.Account{ID: id, Type: ledger.Customer, Currency: "USD", LowBalance: 20, AlarmEmail: []string{to}})
	}
	w.at("2026-12-22 12:01", "Low balance: b")
	if m := w.state.Ledger.FindAccount("a").Mailed; m.Error == "" || m.Level != ledger.BalanceNormal {
		t.Errorf("the rejected mail does not wait for a retry: %+v", m)
	}
}

func TestBalanceAlarmWaitsForItsChannel(t *testing.T) {
	w := newWorld(t)
	working := w.channel("post")
	w.put(&alarms.Channel{ID: "post", URL: working.URL, From: mailtest.Unowned})
	w.put(&exports.Letterhead{ID: exports.DefaultLetterhead, Name: "We", Channel: "post"})
	w.put(&ledger.Account{ID: "a", Type: ledger.Customer, Currency: "USD", LowBalance: 20, AlarmEmail: []string{"a@example.com"}})
	w.at("2026-12-22 12:01")
	w.put(&working)
	w.at("2026-12-22 14:00", "Low balance: a")
}
