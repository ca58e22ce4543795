package sim_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/node"
	"tandem/node/api"
)

// quarter bills 1,000 customers in three time zones for the first three months of the year 2000.
type quarter struct {
	*day
	accounts []ledger.Account
	zones    []*time.Location
	sent     int // number of batches of commands so far
}

// Each period ends while customers are being charged, and a fault strikes just before midnight or while the invoices are
// being issued. The documents are then compared with the transfers of the ledger.
func TestThreeMonthsOfInvoices(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		q := &quarter{day: newDay(t, seed, wires[0].link)}
		smtp := q.mailServer()
		defer smtp.Close()
		mailed := map[string]bool{}
		q.setUp(1000)
		for month := time.February; month <= time.April; month++ {
			q.leap(time.Date(2000, month-1, 20, 12, 0, 0, 0, time.UTC))
			q.all(slices.Concat(q.calls(0, 1), q.settlements()))
			for i, zone := range q.zones {
				q.endPeriod(time.Date(2000, month, 1, 0, 0, 0, 0, zone), i, (i+int(month)+int(seed))%3)
			}
			q.eventually("all mail is sent", func(n *node.Node) bool {
				for len(smtp.Inbox) > 0 {
					mailed[(<-smtp.Inbox).Subject] = true
				}
				waiting := 0
				n.View(func(s *fsm.State) { _, waiting, _ = s.Invoices.Counts() })
				return waiting == 0 && len(smtp.Inbox) == 0
			})
		}
		q.settle()
		docs := q.documents()
		q.finish()
		q.checkNumbers(docs)
		q.checkLedger(docs)
		for _, d := range docs {
			if strings.HasSuffix(d.Account, "000") && !d.IsCreditNote() && (!mailed["Invoice "+d.Number] || d.Mailed == 0) {
				t.Errorf("%s was not mailed", d.Number)
			}
		}
	})
}

func (q *quarter) setUp(customers int) {
	q.provision(billing.Unit)
	q.do(&fsm.Put{Record: &rates.RateTable{ID: "odd", Currency: "USD"}})
	q.do(&rates.ImportRates{Table: "odd", Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "86", Area: "China", Price: 137_000_001, First: 1, Next: 1}})})
	q.do(&rates.ActivateRates{Table: "odd", Version: 1, Rows: 1})
	q.do(&fsm.Put{Record: &exports.Letterhead{ID: exports.DefaultLetterhead, Name: "Provider", Channel: "noc"}})
	q.do(&fsm.Put{Record: &ledger.Account{ID: "north", Name: "North", Type: ledger.Customer, Currency: "USD", RateTable: "sell", IsReseller: true, AllowDebt: true}})
	var names []string
	for _, name := range []string{"Asia/Tokyo", "Europe/Berlin", "America/Los_Angeles"} { // Berlin changes its clocks in March
		zone, err := api.ZoneOffsets(name, time.Now())
		location, loadErr := time.LoadLocation(name)
		if err != nil || loadErr != nil {
			q.t.Fatal(err, loadErr)
		}
		q.zones, names = append(q.zones, location), append(names, zone.String())
	}
	var creations, payments []core.Body
	for i := range customers {
		a := ledger.Account{
			ID: fmt.Sprintf("c%04d", i), Type: ledger.Customer, Currency: "USD", RateTable: "odd", TimeZone: names[i%len(names)],
			Taxes:     []billing.Tax{{Percent: []billing.Percent{19_000_000, 7_700_000, 0, 21_000_000}[i%4]}},
			Invoicing: ledger.Invoicing{Period: ledger.InvoiceMonthly, Itemised: i%2 == 0},
		}
		switch i % 10 {
		case 0:
			a.Balance.Credit = 100 * billing.Unit
		case 1, 2: // prepaid
			payments = append(payments, &ledger.TopUp{Account: a.ID, Amount: 50 * billing.Unit})
		case 3:
			a.Reseller, a.AllowDebt = "north", true
		default:
			a.AllowDebt = true
		}
		if i == 0 {
			a.Email = []string{"billing@example.com"}
		}
		q.accounts, creations = append(q.accounts, a), append(creations, &fsm.Put{Record: &a})
	}
	q.all(creations)
	q.all(payments)
}

// all commits commands concurrently through all nodes, and retries each of them until it is answered.
func (q *quarter) all(bodies []core.Body) {
	const senders = 200
	q.sent++
	var group sync.WaitGroup
	for first := range senders {
		group.Go(func() {
			for i := first; i < len(bodies); i += senders {
				if r, ok := q.propose(i, fmt.Sprintf("batch%d/%d", q.sent, i), bodies[i], maxCommitAttempts); !ok || r.Code != core.OK {
					q.t.Errorf("%+v: %v %s", bodies[i], r.Code, r.Detail)
				}
			}
		})
	}
	group.Wait()
}

func (q *quarter) leap(to time.Time) {
	q.all([]core.Body{&fsm.AdvanceTime{To: core.Time(to.UnixMicro())}})
}

// calls returns a call for every step-th customer, beginning with the given one.
func (q *quarter) calls(first, step int) (bodies []core.Body) {
	now := q.nodes[0].running().LogTime()
	for i := first; i < len(q.accounts); i += step {
		bodies = append(bodies, &calls.ChargeExternal{
			Account: q.accounts[i].ID, Reference: fmt.Sprint(now), Callee: "8610123456", Answered: now.Add(-time.Hour),
			Duration: time.Duration(30+(i*7+q.sent*131)%900) * time.Second,
		})
	}
	return bodies
}

// settlements pays most open invoices in full or in part, and credits some.
func (q *quarter) settlements() (bodies []core.Body) {
	for i, d := range q.documents() {
		switch open := d.Open(); {
		case open == 0 || i%7 == 0:
		case i%7 == 1:
			bodies = append(bodies, &invoices.Credit{Account: d.Account, Invoice: d.Number, Reason: "outage", Net: billing.Amount(i%2) * billing.Unit / 100})
		case i%7 == 2:
			bodies = append(bodies, &ledger.TopUp{Account: d.Account, Amount: open / 3})
		default:
			bodies = append(bodies, &ledger.TopUp{Account: d.Account, Amount: open, Invoice: d.Number})
		}
	}
	return bodies
}

// endPeriod lets midnight pass in one time zone, during one of three faults.
func (q *quarter) endPeriod(midnight time.Time, zone, fault int) {
	issued := func(n *node.Node) (count uint64) {
		n.View(func(s *fsm.State) { count, _, _ = s.Invoices.Counts() })
		return count
	}
	q.leap(midnight.Add(-time.Second))
	leader := q.nodes[slices.IndexFunc(q.nodes, func(s *softswitch) bool { return s.Host.Name() == q.Leader() })].running()
	before, early, late := issued(leader), q.calls(zone, 12), q.calls(zone+6, 12)
	var beside sync.WaitGroup
	beside.Go(func() {
		faults := "900ms kill leader for 3s"
		if fault > 0 { // one log entry cannot hold all invoices, so the fault interrupts the run
			for issued(leader) == before {
				time.Sleep(time.Millisecond)
			}
			faults = []string{1: "0s kill leader for 3s", 2: "0s power all for 2s"}[fault]
			q.t.Logf("%v: %s after %d invoices", midnight, faults, issued(leader)-before)
		}
		if err := q.Run(context.Background(), schedule(q.t, faults)); err != nil {
			q.t.Error(err)
		}
	})
	q.all(early)
	time.Sleep(1500 * time.Millisecond)
	q.all(late)
	beside.Wait()
	want := before + uint64((len(q.accounts)-zone+len(q.zones)-1)/len(q.zones))
	q.eventually("the invoices are issued", func(n *node.Node) bool { return n.Serving() && issued(n) == want })
}

// documents returns all invoices and credit notes, oldest first.
func (q *quarter) documents() (docs []invoices.Document) {
	q.nodes[0].running().View(func(s *fsm.State) {
		s.Invoices.Each("", 0, func(d *invoices.Document) bool {
			docs = append(docs, *d)
			return true
		})
	})
	slices.Reverse(docs)
	return docs
}

func (q *quarter) checkNumbers(docs []invoices.Document) {
	last := map[string]int{}
	for _, d := range docs {
		series, counter := d.Number[:len(d.Number)-6], d.Number[len(d.Number)-6:]
		if n, err := strconv.Atoi(counter); err != nil || n != last[series]+1 {
			q.t.Errorf("%s follows number %d", d.Number, last[series])
		}
		last[series]++
	}
	if q.t.Logf("documents by series: %v", last); len(last) != 4 || last["INV-2000-"]+last["north.INV-2000-"] != 3*len(q.accounts) {
		q.t.Error("want three invoices for each customer, and credit notes from both sellers")
	}
}

// checkLedger computes each invoice and each balance from the transfers alone.
func (q *quarter) checkLedger(docs []invoices.Document) {
	const cent = billing.Unit / 100
	type books struct {
		zone         *time.Location
		rate         billing.Percent
		net, tax     [time.April + 1]billing.Amount // charges by month
		funds, other billing.Amount                 // other is the payments less the documents
	}
	of := map[string]*books{}
	for i, a := range q.accounts {
		of["customer:"+a.ID] = &books{zone: q.zones[i%len(q.zones)], rate: a.Taxes[0].Percent}
	}
	for _, t := range q.recorder.History().Finals[0].Transfers {
		for name, amount := range map[string]billing.Amount{t.Debit: -t.Amount, t.Credit: t.Amount} {
			b := of[name]
			if b == nil {
				continue
			}
			switch month := t.At.Std().In(b.zone).Month(); t.Kind {
			case ledger.TransferCharge:
				b.net[month] -= amount
			case ledger.TransferTax:
				b.tax[month] -= amount
			case ledger.TransferPayment:
				b.other += amount
			}
			b.funds += amount
		}
	}
	for _, d := range docs {
		b, month := of["customer:"+d.Account], core.DateOf(d.Last).Month()
		if b.other -= d.Total(); d.IsCreditNote() {
			continue
		}
		net := (b.net[month] + cent/2) / cent
		tax := (net*billing.Amount(b.rate) + billing.Amount(billing.Whole/2)) / billing.Amount(billing.Whole)
		if d.Total() != (net+tax)*cent || d.Total()-d.Rounding != b.net[month]+b.tax[month] || core.DateOf(d.Last+1).Day() != 1 {
			q.t.Errorf("%s has the total %s, but the charges of %v are %s + %s", d.Number, d.Total(), month, b.net[month], b.tax[month])
		}
	}
	late := 0
	for name, b := range of {
		if want := b.other - b.net[time.April] - b.tax[time.April]; b.funds != want {
			q.t.Errorf("%s has the balance %s, but its payments, documents and new charges add up to %s", name, b.funds, want)
		}
		if b.net[time.April] > 0 {
			late++
		}
	}
	if late == 0 {
		q.t.Error("no call was charged just after the end of the last period")
	}
}
