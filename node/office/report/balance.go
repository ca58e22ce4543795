package report

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
	"tandem/node/client"
	"tandem/node/data/stats"
)

// book identifies a ledger account in one currency.
type book struct{ name, currency string }

func bookOf(a *ledger.Account) book { return book{a.Type.String() + ":" + a.ID, a.Currency} }

// turnover holds an account's figures for a balance report, in one currency: the closing balance, and the net change
// from each kind of transaction during the report's period.
type turnover struct {
	closing billing.Amount
	gained  map[string]billing.Amount // net change in the period, keyed by stats.Movement name
}

func (t *turnover) opening() billing.Amount {
	opening := t.closing
	for _, amount := range t.gained {
		opening -= amount
	}
	return opening
}

// turnovers holds the closing balance and movements of each account, by account and currency.
type turnovers map[book]*turnover

func (l turnovers) at(b book) *turnover {
	if l[b] == nil {
		l[b] = &turnover{gained: map[string]billing.Amount{}}
	}
	return l[b]
}

// readLedger returns the balances and movements of the selected account, or of all accounts if none is selected.
// Balances cannot be summed from the beginning, because old transfers expire. They are computed backwards from the
// current balances, which are all read at the same log index.
func (j *job) readLedger(ctx context.Context) (turnovers, error) {
	l, q := turnovers{}, stats.Query{From: j.start(), By: stats.Movement, Where: stats.Book, EveryName: j.Account == "", Name: bookOf(&j.account).name}
	if q.EveryName && j.counts.Accounts > maxRows { // reading the accounts would block Apply for nothing
		return nil, errTooLarge
	}
	j.State.View(func(s *fsm.State) {
		q.To, q.Last = s.At()+1, s.Counts().Transfers
		if a, ok := s.Ledger.Account(j.Account); ok {
			l.at(bookOf(&a)).closing = a.Balance.Funds
		}
		for after := ""; q.EveryName && len(l) <= maxRows; {
			page := s.Ledger.Accounts(after, table.MaxPage)
			if len(page) == 0 {
				break
			}
			for i := range page {
				l.at(bookOf(&page[i])).closing, after = page[i].Balance.Funds, page[i].ID
			}
		}
	})
	if err := j.Stats.Sync(ctx); err != nil || q.Last == 0 {
		return l, err
	}
	if j.Stats.Backlog(0, q.Last) > 0 {
		return nil, ErrIncomplete
	}
	q.Cuts = []core.Time{j.end()}
	err := j.Stats.Each(ctx, q, func(k stats.Key, t *stats.Totals) {
		const isoCode = 3 // length of a currency code; used to skip balances that are in package seconds
		if len(k.Currency) != isoCode || len(l) > maxRows {
			return
		}
		if b := l.at(book{k.Selected, k.Currency}); k.Step == 0 {
			b.gained[k.Name] += t.Amount(stats.Charge)
		} else {
			b.closing -= t.Amount(stats.Charge)
		}
	})
	if len(l) > maxRows {
		return nil, errTooLarge
	}
	return l, err
}

// end returns the end of the time range that the report's totals cover. If the period is not over yet, this is the time
// at which the report is made, so that all tables cover the same range.
func (j *job) end() core.Time { return min(logTime(j.to), j.now+1) }

// balance adds the tables of account balances to the report. The customers of resellers get a separate table without a
// total, because their balances are in the resellers' books and not in the operator's.
func (j *job) balance(ctx context.Context) error {
	l, err := j.readLedger(ctx)
	if err != nil {
		return err
	}
	table := func(key, title string) client.ReportTable {
		return newTable(key, title, 2, "Account", "Currency", "Opening", "Payments", "Calls", "Other", "Tax", "Closing")
	}
	const customers, carriers, resold = 0, 1, 2
	tables := []client.ReportTable{table("customers", "Customers"), table("carriers", "Carriers"), table("resold", "Customers of resellers")}
	totals := [...]turnovers{customers: {}, carriers: {}}
	for _, b := range slices.SortedFunc(maps.Keys(l), func(a, b book) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.currency, b.currency)) }) {
		if l[b].closing == 0 && len(l[b].gained) == 0 {
			continue
		}
		side := carriers
		kind, account, _ := strings.Cut(b.name, ":")
		if kind == ledger.Client.String() {
			if side = customers; j.Account == "" && j.resold(account) {
				side = resold
			}
		}
		tables[side].Rows = append(tables[side].Rows, l[b].cells(account, b.currency))
		if side != resold && !totals[side].at(book{currency: b.currency}).add(l[b]) {
			return errOverflow
		}
	}
	for side, byCurrency := range totals {
		for b, total := range byCurrency {
			tables[side].Totals = append(tables[side].Totals, total.cells("Total", b.currency))
		}
		slices.SortFunc(tables[side].Totals, slices.Compare)
	}
	if len(tables[resold].Rows) == 0 {
		tables = tables[:resold]
	}
	j.out.Tables = append(j.out.Tables, tables...)
	return nil
}

// resold reports whether an account buys from a reseller. A deleted account is recognized by its name, which begins
// with the name of the reseller that created it.
func (j *job) resold(account string) (resold bool) {
	j.State.View(func(s *fsm.State) {
		if a, ok := s.Ledger.Account(account); ok {
			resold = s.Ledger.SellerOf(&a) != ""
			return
		}
		for i, c := range account {
			if a, ok := s.Ledger.Account(account[:i]); c == '.' && ok && a.Resells() {
				resold = true
			}
		}
	})
	return resold
}

// add adds the amounts of o to t. It reports false if a sum overflows.
func (t *turnover) add(o *turnover) (ok bool) {
	t.closing, ok = t.closing.Add(o.closing)
	for movement, amount := range o.gained {
		sum, fits := t.gained[movement].Add(amount)
		t.gained[movement], ok = sum, ok && fits
	}
	return ok
}

func (t *turnover) cells(account, currency string) []string {
	opening, calls := t.opening(), t.gained[stats.CallCharges]
	payments, tax := t.gained["payment"]+t.gained["adjustment"], t.gained[stats.CallTaxes]+t.gained["tax"]
	other := t.closing - opening - payments - calls - tax
	return []string{account, currency, opening.String(), payments.String(), calls.String(), other.String(), tax.String(), t.closing.String()}
}
