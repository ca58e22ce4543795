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
	"tandem/node/data/stats"
)

// book identifies a ledger account in one currency.
type book struct{ name, currency string }

func bookOf(a *ledger.Account) book { return book{a.Type.String() + ":" + a.ID, a.Currency} }

// turnover holds the closing balance of an account in one currency, and its movements during the period.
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
		const isoCode = 3 // length of a currency code; skips the balances of package seconds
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

// end returns the time up to which sums are taken. If the period is not over yet, this is the job's current time, so
// that all tables cover the same span.
func (j *job) end() core.Time { return min(logTime(j.to), j.now+1) }

// balance adds two tables of account balances to the report, one for customers and one for carriers.
func (j *job) balance(ctx context.Context) error {
	l, err := j.readLedger(ctx)
	books := slices.SortedFunc(maps.Keys(l), func(a, b book) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.currency, b.currency)) })
	for _, side := range []struct{ prefix, title string }{{"client:", "Customers"}, {"vendor:", "Carriers"}} {
		t := newTable(strings.ToLower(side.title), side.title, 2, "Account", "Currency", "Opening", "Payments", "Calls", "Other", "Tax", "Closing")
		totals := turnovers{}
		for _, b := range books {
			if account, ok := strings.CutPrefix(b.name, side.prefix); ok && (l[b].closing != 0 || len(l[b].gained) > 0) {
				t.Rows = append(t.Rows, l[b].cells(account, b.currency))
				totals.at(book{currency: b.currency}).add(l[b])
			}
		}
		for b, total := range totals {
			t.Totals = append(t.Totals, total.cells("Total", b.currency))
		}
		slices.SortFunc(t.Totals, slices.Compare)
		j.out.Tables = append(j.out.Tables, t)
	}
	return err
}

func (t *turnover) add(o *turnover) {
	t.closing += o.closing
	for movement, amount := range o.gained {
		t.gained[movement] += amount
	}
}

func (t *turnover) cells(account, currency string) []string {
	opening, calls := t.opening(), t.gained[stats.CallCharges]
	payments, tax := t.gained["payment"]+t.gained["adjustment"], t.gained[stats.CallTaxes]+t.gained["tax"]
	other := t.closing - opening - payments - calls - tax
	return []string{account, currency, opening.String(), payments.String(), calls.String(), other.String(), tax.String(), t.closing.String()}
}
