package report_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
	"tandem/node/client"
	"tandem/node/data/replica"
	"tandem/node/data/replica/replicatest"
	"tandem/node/data/stats"
	"tandem/node/office/report"
)

// business is a replica with statistics, to which a test applies commands.
type business struct {
	*testing.T
	report.Maker
	replica *replica.Replica
	index   uint64
	now     time.Time
}

func (b *business) do(bodies ...core.Body) {
	b.Helper()
	for _, body := range bodies {
		b.index++
		replicatest.ApplyAt(b, b.replica, b.index, time.Duration(b.now.UnixNano()), body)
	}
}

// put stores a record with further settings, which are written as NAME=VALUE.
func (b *business) put(r core.Record, settings string) {
	b.Helper()
	for setting := range strings.FieldsSeq(settings) {
		name, value, _ := strings.Cut(setting, "=")
		if err := schema.Of(r).Named(name).Parse(value); err != nil {
			b.Fatal(err)
		}
	}
	b.do(&fsm.Put{Record: r})
}

// newBusiness books calls, fees, call credit, commissions, cards, a chargeback and credit notes on 1 March 2027.
func newBusiness(t *testing.T) *business {
	r, rows := replicatest.New(t, nil)
	b := &business{t, report.Maker{State: r, Stats: stats.New(rows, nil), CDRs: rows}, r, 0, time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)}
	b.do(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	for i, account := range []string{
		"carrier type=carrier taxes=21", "north name=North is_reseller=true taxes=20", "broker is_reseller=true commission=25",
		"acme reseller=broker taxes=19", "shop reseller=north taxes=7", "debtor taxes=5",
	} {
		id, settings, _ := strings.Cut(account, " ")
		b.put(&rates.RateTable{ID: id}, "currency=USD")
		b.do(&rates.ImportRates{Table: id, Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "49", Price: billing.Price(i+1) * 317_123_000, First: 1, Next: 1}})},
			&rates.ActivateRates{Table: id, Version: 1, Rows: 1})
		b.put(&ledger.Account{ID: id, Type: ledger.Customer, Currency: "USD", RateTable: id}, settings)
	}
	b.now = b.now.Add(time.Hour)
	b.put(&exports.Letterhead{ID: exports.DefaultLetterhead}, "name=Provider")
	b.put(&directory.MappingGateway{ID: "dids", Account: "carrier", DeliversDIDs: true}, "addrs=192.0.2.50")
	b.put(&checkout.Provider{ID: "bank", Secret: "sealed"}, "type=webhook url=https://pay.example.com/{checkout}")
	b.put(&ledger.Package{ID: "club"}, "currency=USD period=day price=10 gift=3 min_spend=5")
	for i, id := range []string{"north", "acme", "shop", "debtor"} {
		if id == "debtor" {
			b.do(&checkout.Notice{Provider: "bank", Event: checkout.Paid, ID: "p", Account: id, Amount: 50 * billing.Unit, Currency: "USD"})
		} else {
			b.do(&ledger.TopUp{Account: id, Amount: 100 * billing.Unit})
		}
		b.put(&ledger.Subscription{ID: id, Account: id, Package: "club"}, "")
		b.put(&dids.DID{Number: "493055500" + "0123"[i:i+1], Account: id, Supplier: "carrier", Prices: dids.Prices{Setup: 9_000_000}, Cost: dids.Prices{Setup: 7_770_000}}, "forward=999")
		b.do(&calls.ChargeExternal{
			Account: id, Reference: id, Callee: "4915112345678", Carrier: "carrier", Answered: core.Time(b.now.UnixMicro()).Add(-10 * time.Minute), Duration: 101 * time.Second,
		}, &invoices.Issue{Account: id})
		var invoice invoices.Document
		r.View(func(s *fsm.State) { invoice, _ = s.Invoices.Document(uint64(2*i + 1)) })
		b.do(&invoices.Credit{Account: id, Invoice: invoice.Number, Reason: "outage", Net: billing.Amount(i/2) * billing.Unit})
	}
	b.put(&cards.Batch{ID: "spring"}, "value=10 currency=USD rate_table=acme")
	b.do(&checkout.Notice{Provider: "bank", Event: checkout.Disputed, ID: "p", Amount: 50 * billing.Unit, Currency: "USD"},
		&cards.Generate{Batch: "spring", PINs: []core.Hash{{1}, {2}, {3}, {4}, {5}}}, &cards.SetStatus{Batch: "spring", Last: 4, Status: cards.Active},
		&cards.Redeem{PIN: core.Hash{1}, Account: "acme"}, &cards.SetStatus{Batch: "spring", First: 3, Status: cards.Expired},
		&fsm.Delete{Entity: core.SubjectSubscription, ID: "north"})
	return b
}

// books returns the balances of all ledger accounts by name.
func (b *business) books() map[string]billing.Amount {
	all := map[string]billing.Amount{}
	b.replica.View(func(s *fsm.State) {
		for _, h := range s.Ledger.Houses() {
			all[h.Name] = h.Amount
		}
		for _, a := range s.Ledger.Accounts("", 100) {
			all[a.ID], all["gift:"+a.ID], all["arrears:"+a.ID] = a.Balance.Funds, a.Balance.Gift, a.Arrears
		}
	})
	return all
}

// total adds up the totals of the columns that are listed as TABLE.COLUMN. A table without totals counts with its rows.
func total(t *testing.T, r *client.Report, columns string) (sum billing.Amount) {
	for _, table := range r.Tables {
		rows := table.Totals
		if rows == nil {
			rows = table.Rows
		}
		for i, c := range table.Columns {
			if !slices.Contains(strings.Fields(columns), table.Key+"."+c.Key) {
				continue
			}
			for _, row := range rows {
				amount, err := billing.ParseAmount(row[i])
				if err != nil {
					t.Fatal(err)
				}
				sum += amount
			}
		}
	}
	return sum
}

// The money in every report must equal the ledger at the end of the period, whatever is booked later.
func TestReportsReconcileWithLedger(t *testing.T) {
	b := newBusiness(t)
	l := b.books()
	b.now = b.now.Add(24 * time.Hour)
	b.do(&ledger.TopUp{Account: "debtor", Amount: 100 * billing.Unit}, &cards.SetStatus{Batch: "spring", Status: cards.Expired})

	const profit, bill, settlement = "profit.profit other_profit.amount", "bill.gross other_charges.amount", "settlement.gross other_costs.amount"
	earned := l["house:revenue"] + l["house:cost"] + l["house:gifts"] + l["house:loss"]
	// Customers were not billed for the two expired cards. The tax account is net of the carrier's tax.
	billed := l["house:revenue"] - 20*billing.Unit + l["broker"] + l["house:tax"] + l["carrier"] + l["house:cost"]
	type check struct {
		account, columns string
		want             billing.Amount
	}
	checks := map[string][]check{
		"morning":    {{"", profit, earned}, {"", bill, billed}, {"", settlement, l["carrier"]}},
		"profit":     {{"", profit, earned}},
		"bill":       {{"", bill, billed}, {"shop", bill, l["reseller:north:revenue"] + l["reseller:north:tax"]}},
		"settlement": {{"", settlement, l["carrier"]}, {"carrier", settlement, l["carrier"]}},
		"statement":  {{"acme", "summary.amount", l["acme"]}, {"carrier", "summary.amount", l["carrier"]}},
		"top":        {{"", "top.cost", -l["house:cost"] - 4*7_770_000}}, // only calls
		"balance": {
			{"", "customers.closing", l["north"] + l["broker"] + l["acme"] + l["debtor"]}, {"", "resold.closing", l["shop"]},
			{"", "carriers.closing", l["carrier"]}, {"", "customers.tax carriers.tax", -l["house:tax"]},
			{"", "customers.payments cards.activated cards.used", -l["house:cash"]}, {"", "cards.closing", l["house:cards"]},
			{"", "customers.call_credit", l["gift:acme"]}, {"acme", "customers.call_credit", l["gift:acme"]},
			{"", "customers.arrears", l["arrears:debtor"]}, {"debtor", "customers.arrears", l["arrears:debtor"]},
		},
		// These reports show no booked money.
		"traffic": nil, "audio": nil, "causes": nil, "distribution": nil, "fraud": nil, "worst": nil, "carrier-prices": nil, "illegal": nil, "waivers": nil,
	}
	for _, kind := range report.Kinds() {
		if _, listed := checks[kind.Name]; !listed {
			t.Errorf("add the report %q to this test", kind.Name)
		}
		for _, c := range checks[kind.Name] {
			r, err := b.Make(t.Context(), kind.Name, client.ReportQuery{Account: c.account, From: "2027-03-01", To: "2027-03-02"})
			if err != nil {
				t.Fatal(kind.Name, err)
			}
			if got := total(t, r, c.columns); got != c.want || got == 0 {
				t.Errorf("%s %s: %s add up to %s, and the ledger has %s", kind.Name, c.account, c.columns, got, c.want)
			}
		}
	}
}
