package report

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/client"
	"tandem/node/data/stats"
)

// book identifies a ledger account in one currency.
type book struct{ name, currency string }

func bookOf(a *ledger.Account) book { return book{a.Type.String() + ":" + a.ID, a.Currency} }

// turnover holds an account's figures for a balance report, in one currency: the closing balance, and the net change
// from each kind of transaction during the report's period.
type turnover struct {
	closing       billing.Amount
	gift, arrears billing.Amount            // at the end of the period
	gained        map[string]billing.Amount // net change in the period, keyed by stats.Movement name
}

// gain sets the net change from a kind of movement.
func (t *turnover) gain(movement string, amount billing.Amount) {
	if t.gained == nil { // most accounts of a large installation have no movements
		t.gained = map[string]billing.Amount{}
	}
	t.gained[movement] = amount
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
	t := l[b]
	if t == nil {
		t = new(turnover)
		l[b] = t
	}
	return t
}

// bookRow is a row of a balance report.
type bookRow struct {
	book
	*turnover
}

// rows returns the books that have a balance or a movement, sorted by name and currency.
func (l turnovers) rows() []bookRow {
	rows := make([]bookRow, 0, len(l))
	for b, t := range l {
		if t.closing != 0 || t.gift != 0 || t.arrears != 0 || len(t.gained) > 0 {
			rows = append(rows, bookRow{b, t})
		}
	}
	slices.SortFunc(rows, func(a, b bookRow) int {
		if order := strings.Compare(a.name, b.name); order != 0 {
			return order
		}
		return strings.Compare(a.currency, b.currency)
	})
	return rows
}

// ledgerReader adds the statistics of the ledger to turnovers. The movements of one book follow each other, so it
// remembers the last book.
type ledgerReader struct {
	turnovers
	book book
	last *turnover
}

func (l *ledgerReader) at(b book) *turnover {
	if l.last == nil || b != l.book {
		l.book, l.last = b, l.turnovers.at(b)
	}
	return l.last
}

// count adds a movement within the period (step 0), or removes a later movement from the closing balances.
func (l *ledgerReader) count(k stats.Key, t *stats.Totals) {
	side, account, _ := strings.Cut(k.Selected, ":")
	amount := t.Amount(stats.Charge)
	customer := func() *turnover { return l.at(book{ledger.Customer.String() + ":" + account, k.Currency}) }
	switch {
	case !ledger.IsMoney(k.Currency) || len(l.turnovers) > maxRows:
	case k.Step > 0 && strings.HasPrefix(k.Selected, ledger.GiftPrefix):
		customer().gift -= amount
	case k.Step > 0 && strings.HasPrefix(k.Selected, ledger.ArrearsPrefix):
		customer().arrears += amount
	case side != ledger.Customer.String() && side != ledger.Carrier.String() && k.Selected != ledger.HouseCards:
	case k.Step == 0:
		of := l.at(book{k.Selected, k.Currency})
		of.gain(k.Name, of.gained[k.Name]+amount)
	default:
		l.at(book{k.Selected, k.Currency}).closing -= amount
	}
}

// readLedger returns the balances and movements of the selected account, or of all accounts if none is selected.
// Balances cannot be summed from the beginning, because old transfers expire. They are computed backwards from the
// current balances, which are all read at the same log index.
func (j *job) readLedger(ctx context.Context) (turnovers, error) {
	l, q := turnovers{}, stats.Query{From: j.start(), By: stats.Movement, Where: stats.Book, EveryName: j.Account == "", Name: bookOf(&j.account).name}
	if q.EveryName && j.counts.Accounts > maxRows { // reading the accounts would block Apply for nothing
		return nil, errTooLarge
	}
	q.To, q.Last = j.currentBalances(l)
	if err := j.Stats.Sync(ctx); err != nil || q.Last == 0 {
		return l, err
	}
	if j.Stats.Backlog(0, q.Last) > 0 {
		return nil, ErrIncomplete
	}
	q.Cuts = []core.Time{j.end()}
	count := (&ledgerReader{turnovers: l}).count
	err := j.Stats.Each(ctx, q, count)
	if !q.EveryName {
		for _, q.Name = range []string{ledger.GiftPrefix + j.Account, ledger.ArrearsPrefix + j.Account} {
			err = cmp.Or(err, j.Stats.Each(ctx, q, count))
		}
	}
	if len(l) > maxRows {
		return nil, errTooLarge
	}
	return l, err
}

// currentBalances starts the turnovers of the selected account, or of all accounts, with their current balances. It
// returns the end of the time and the last transfer that the balances include.
func (j *job) currentBalances(l turnovers) (end core.Time, transfer uint64) {
	type current struct {
		side         ledger.AccountType
		id, currency string
		turnover
	}
	all := make([]current, 0, 1) // Apply waits while the accounts are copied, so they are indexed afterwards
	if j.Account == "" {
		all = slices.Grow(all, j.counts.Accounts)
	}
	add := func(a *ledger.Account) {
		all = append(all, current{a.Type, a.ID, a.Currency, turnover{closing: a.Balance.Funds, gift: a.Balance.Gift, arrears: a.Arrears}})
	}
	j.State.View(func(s *fsm.State) {
		end, transfer = s.At()+1, s.Counts().Transfers
		if a := s.Ledger.FindAccount(j.Account); a != nil {
			add(a)
		} else if j.Account == "" {
			s.Ledger.EachAccount(add)
			for _, h := range s.Ledger.Houses() {
				if h.Name == ledger.HouseCards {
					l.at(book{h.Name, h.Currency}).closing = h.Amount
				}
			}
		}
	})
	for i := range all {
		a := &all[i]
		l[book{a.side.String() + ":" + a.id, a.currency}] = &a.turnover
	}
	return end, transfer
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
		return newTable(key, title, 2, "Account", "Currency", "Opening", "Payments", "Calls", "Other", "Tax", "Closing", "Call credit", "Arrears")
	}
	const customers, carriers, resold = 0, 1, 2
	tables := []client.ReportTable{table("customers", "Customers"), table("carriers", "Carriers"), table("resold", "Customers of resellers")}
	cards := newTable("cards", "Unused calling cards", 1, "Currency", "Opening", "Activated", "Used", "Expired", "Closing")
	totals := [...]turnovers{customers: {}, carriers: {}}
	for _, row := range l.rows() {
		b, t := row.book, row.turnover
		if b.name == ledger.HouseCards {
			cards.Rows = append(cards.Rows, []string{
				b.currency, t.opening().String(), t.gained["cards"].String(), t.gained["payment"].String(), t.gained["lapse"].String(), t.closing.String(),
			})
			continue
		}
		side := carriers
		kind, account, _ := strings.Cut(b.name, ":")
		if kind == ledger.Customer.String() {
			side = customers
			if j.Account == "" && j.resold(account) {
				side = resold
			}
		}
		if len(tables[side].Rows) < cmp.Or(j.Limit, maxRows) {
			tables[side].Rows = append(tables[side].Rows, t.cells(account, b.currency))
		}
		if side != resold && !totals[side].at(book{currency: b.currency}).add(t) {
			return errOverflow
		}
	}
	for side, byCurrency := range totals {
		for b, total := range byCurrency {
			tables[side].Totals = append(tables[side].Totals, total.cells("Total", b.currency))
		}
		slices.SortFunc(tables[side].Totals, slices.Compare)
	}
	dropLastColumns(&tables[carriers], 2) // a carrier has neither call credit nor arrears
	if len(tables[resold].Rows) == 0 {
		tables = tables[:resold]
	}
	if len(cards.Rows) > 0 {
		tables = append(tables, cards)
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
	t.gift, t.arrears = t.gift.Plus(o.gift), t.arrears.Plus(o.arrears)
	ok = ok && max(t.gift, t.arrears) < billing.MaxAmount
	for movement, amount := range o.gained {
		sum, fits := t.gained[movement].Add(amount)
		t.gain(movement, sum)
		ok = ok && fits
	}
	return ok
}

func (t *turnover) cells(account, currency string) []string {
	opening, calls := t.opening(), t.gained[stats.CallCharges]
	payments, tax := t.gained["payment"]+t.gained["adjustment"], t.gained[stats.CallTaxes]+t.gained["tax"]
	other := t.closing - opening - payments - calls - tax
	return []string{
		account, currency, opening.String(), payments.String(), calls.String(), other.String(), tax.String(), t.closing.String(),
		t.gift.String(), t.arrears.String(),
	}
}
