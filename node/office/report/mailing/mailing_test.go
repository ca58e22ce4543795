package mailing

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/node/data/cdr"
	"tandem/node/data/stats"
	"tandem/node/notify/alarm"
	"tandem/node/notify/mail"
	"tandem/node/notify/mail/mailtest"
	"tandem/node/office/report"
)

// world is a state machine whose time the test sets, a sender, and an SMTP server.
type world struct {
	*testing.T
	Sender
	state  *fsm.State
	now    core.Time
	server *mailtest.Server
	before func(*exports.AdvanceMailing) (commit bool) // if nil, all steps are committed
	lose   func(*invoices.AdvanceMail) bool            // if set, selects the steps of invoice mails that are not committed
	ids    []string                                    // IDs of the mail received so far
	last   mailtest.Mail
}

func newWorld(t *testing.T) *world {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	rows, openErr := cdr.Open(t.TempDir(), nil)
	if err != nil || openErr != nil {
		t.Fatal(err, openErr)
	}
	w, log := &world{T: t, state: fsm.New(fsm.Config{}), server: mailtest.Serve(l, mailtest.Config{})}, slog.New(slog.DiscardHandler)
	t.Cleanup(w.server.Close)
	w.Sender = Sender{
		Reports: report.Maker{State: w, Stats: stats.New(rows, nil), CDRs: rows}, Proposer: w,
		InCharge: func() bool { return true }, Alarms: alarm.New("n1", log), Log: log,
	}
	w.at("2026-12-22 12:00")
	w.apply(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	w.put(&alarms.Channel{ID: "post", URL: "smtp+plain://" + l.Addr().String(), From: "we@example.com"})
	return w
}

func (w *world) View(fn func(*fsm.State)) { fn(w.state) }

func (w *world) Propose(_ context.Context, _ cluster.Priority, _ string, body core.Body) (fsm.Result, error) {
	if b, ok := body.(*invoices.AdvanceMail); ok && w.lose != nil && w.lose(b) || w.before != nil && !w.before(body.(*exports.AdvanceMailing)) {
		return fsm.Result{Code: core.Conflict}, nil
	}
	return w.apply(body), nil
}

func (w *world) apply(body core.Body) fsm.Result {
	if b, ok := body.(rates.Reviewed); ok {
		w.state.Rates.Reviewer(b, w.now).Run(nil)
	}
	applied := w.state.Apply(w.state.Index()+1, fsm.Entry{At: w.now, Commands: []core.Command{{Body: body}}})
	if err := w.Reports.CDRs.Fill(applied.CDRs, nil); err != nil {
		w.Fatal(err)
	}
	return applied.Results[0]
}

func (w *world) put(r core.Record) {
	w.Helper()
	if result := w.apply(&fsm.Put{Record: r}); result.Code != core.OK {
		w.Fatal(result.Detail)
	}
}

func (w *world) schedule(r exports.ReportSchedule) {
	w.Helper()
	if r.ID, r.Channel, r.Format = "s", "post", "csv"; r.Report == "" {
		r.Report, r.Every, r.To = "profit", "day", []string{"boss@example.com"}
	}
	w.put(&r)
}

// at advances the clock to the given UTC time, and expects mail with the given subjects.
func (w *world) at(when string, want ...string) {
	w.Helper()
	t, err := time.Parse("2006-01-02 15:04", when)
	w.now = core.Time(t.UnixMicro())
	w.apply(&fsm.Tick{})
	w.SendDue(w.Context())
	w.SendInvoices(w.Context())
	w.SendBalanceAlarms(w.Context())
	var got []string
	for len(w.server.Inbox) > 0 {
		m := <-w.server.Inbox
		w.last = m
		got, w.ids = append(got, m.Subject), append(w.ids, m.Header.Get("Message-ID"))
	}
	if err != nil || !slices.Equal(got, want) {
		w.Fatalf("%s: got %q, want %q: %v %+v", when, got, want, err, w.state.Exports.ReportSchedules())
	}
}

func TestCalendar(t *testing.T) {
	w := newWorld(t)
	christmas := dayNumber(time.Date(2026, 12, 25, 0, 0, 0, 0, time.UTC))
	w.put(&rates.Calendar{ID: "de", Zone: core.Zone{Name: "Europe/Berlin", Offset: time.Hour}, Special: []rates.SpecialDay{{Day: christmas}}})
	w.schedule(exports.ReportSchedule{Calendar: "de", Workdays: true})
	w.at("2026-12-23 05:59")
	w.at("2026-12-23 06:00", "Profit, 2026-12-22")
	w.at("2026-12-27 12:00", "Profit, 2026-12-23")
	w.at("2026-12-28 06:00", "Profit, 2026-12-24", "Profit, 2026-12-25", "Profit, 2026-12-26", "Profit, 2026-12-27")
	w.schedule(exports.ReportSchedule{Paused: true})
	w.at("2026-12-30 12:00")
	w.schedule(exports.ReportSchedule{})
	w.at("2026-12-31 07:00", "Profit, 2026-12-30")
}

func TestStatementsForEachCustomer(t *testing.T) {
	w := newWorld(t)
	to := []string{"you@example.com"}
	for _, a := range []ledger.Account{
		{ID: "a", Email: to, Language: "de", IsReseller: true}, {ID: "b"}, {ID: "c", Email: to, Reseller: "a"}, {ID: "d", Email: to, TimeZone: "America/Los_Angeles"},
	} {
		a.Type, a.Currency = ledger.Customer, "USD"
		w.put(&a)
	}
	w.schedule(exports.ReportSchedule{Report: "statement", Every: "month"})
	w.at("2027-01-01 07:00", "Kontoauszug a, 01.12.2026 – 31.12.2026")
	w.at("2027-01-01 08:00", "Statement d, 2026-12-01 – 2026-12-31")
	w.at("2027-01-31 08:00")
	w.at("2027-02-01 08:00", "Kontoauszug a, 01.01.2027 – 31.01.2027", "Statement d, 2027-01-01 – 2027-01-31")
}

func TestResellersCustomersAndLowBalances(t *testing.T) {
	w := newWorld(t)
	for _, a := range []ledger.Account{
		{ID: "a", IsReseller: true, LowBalance: 5}, {ID: "b"}, {ID: "c", Reseller: "a", LowBalance: 5, Language: "de"}, {ID: "d", Reseller: "a"},
	} {
		a.Type, a.Currency, a.Email = ledger.Customer, "USD", []string{"you@example.com"}
		w.put(&a)
	}
	w.schedule(exports.ReportSchedule{Report: exports.LowBalance, Every: "day"})
	w.at("2026-12-23 07:00", "Low balance: a")
	w.at("2026-12-23 08:00")
	w.schedule(exports.ReportSchedule{Report: exports.LowBalance, Every: "day", Reseller: "a"})
	w.at("2026-12-24 07:00", "Niedriges Guthaben: c")
	w.put(&ledger.Account{ID: "c", Type: ledger.Customer, Currency: "USD", Reseller: "a", Language: "de", Email: []string{"you@example.com"}})
	w.at("2026-12-25 07:00")
	w.schedule(exports.ReportSchedule{Report: "statement", Every: "month", Reseller: "a"})
	w.at("2027-01-01 07:00", "Kontoauszug c, 01.12.2026 – 31.12.2026", "Statement d, 2026-12-01 – 2026-12-31")
}

func TestTwoLeaders(t *testing.T) {
	for _, step := range []exports.MailingStep{exports.MailingClaim, exports.MailingSent} {
		w := newWorld(t)
		w.schedule(exports.ReportSchedule{})
		stale := w.state.Exports.ReportSchedules()[0]
		w.before = func(b *exports.AdvanceMailing) bool {
			if b.Step == step {
				w.before = nil
				w.advance(w.Context(), &stale) // a second sender acts at the same time
			}
			return true
		}
		w.at("2026-12-23 07:00", "Profit, 2026-12-22")
		w.at("2026-12-23 08:00")
	}
}

func TestDeathOfTheSender(t *testing.T) {
	w := newWorld(t)
	w.schedule(exports.ReportSchedule{})
	w.before = func(b *exports.AdvanceMailing) bool { w.apply(b); return false } // the sender dies after its claim
	w.at("2026-12-23 07:00")
	w.before = func(b *exports.AdvanceMailing) bool { return b.Step == exports.MailingClaim } // it dies after the server accepted the mail
	w.at("2026-12-23 07:01")
	w.at("2026-12-23 07:02", "Profit, 2026-12-22")
	w.before = nil
	w.at("2026-12-23 07:04", "Profit, 2026-12-22")
	if w.at("2026-12-23 08:00"); w.ids[0] != w.ids[1] {
		t.Errorf("the repetition has another Message-ID: %q", w.ids)
	}
}

func TestFailures(t *testing.T) {
	w := newWorld(t)
	alarms := func(want int) {
		t.Helper()
		if got := w.Alarms.All(); len(got) != want {
			t.Fatalf("alarms: %+v", got)
		}
	}
	w.schedule(exports.ReportSchedule{})
	w.Channels.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("down") }
	for _, hour := range []string{"07", "08", "09", "10"} {
		w.at("2026-12-23 " + hour + ":00")
	}
	alarms(1)
	w.Channels.Dial = nil
	w.at("2026-12-23 11:00", "Profit, 2026-12-22")
	alarms(0)

	w.put(&ledger.Account{ID: "silent", Type: ledger.Customer, Currency: "USD"})
	w.schedule(exports.ReportSchedule{Report: "statement", Every: "day", Account: "silent"})
	for _, hour := range []string{"07", "08", "09"} {
		w.at("2026-12-24 " + hour + ":00")
	}
	if alarms(1); !slices.Equal(w.state.Exports.ReportSchedules()[0].Undelivered, []string{"silent: the account has no email address"}) {
		t.Errorf("not given up: %+v", w.state.Exports.ReportSchedules())
	}
}

func TestMailedCSVOpensInExcel(t *testing.T) {
	w := newWorld(t)
	m := mail.Message{To: []string{"a@example.com"}, Attachments: []mail.Attachment{
		{Name: "a.csv", Data: []byte("name\n北京\n")}, {Name: "b.csv", Data: []byte("name\nacme\n")}, {Name: "c.pdf", Data: []byte("北京")},
	}}
	if err := w.send(t.Context(), time.Now().Add(time.Minute), "post", m); err != nil {
		t.Fatal(err)
	}
	got := (<-w.server.Inbox).Attachments
	if string(got["a.csv"]) != "\ufeffname\n北京\n" || string(got["b.csv"]) != "name\nacme\n" || string(got["c.pdf"]) != "北京" {
		t.Errorf("got %q", got)
	}
}
