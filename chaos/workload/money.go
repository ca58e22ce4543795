package workload

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/table"
)

func (g *Generator) customer() string { return pick(g, "acme", "north.shop", "poor", "bleu") }

// payment returns a payment whose memo is unique, so that the checkers can find it in the ledger.
func (g *Generator) payment(account string, amount billing.Amount) *ledger.TopUp {
	memo := fmt.Sprint("payment-", g.unique())
	return &ledger.TopUp{Account: account, Amount: amount, Memo: memo, Reference: pick(g, "", memo)}
}

// IsPayment reports whether a command is an ordinary top-up, rather than a correction or a payout.
func IsPayment(b *ledger.TopUp) bool { return b.Type == 0 && !b.Adjust && b.Amount > 0 }

func (g *Generator) pay(*fsm.State) []core.Body {
	account := pick(g, "acme", "north", "north.sub", "north.shop", "north.shop", "poor", "poor", "bleu")
	return []core.Body{g.payment(account, billing.Amount(1+g.rng.IntN(500_000)))}
}

// correctPayment pays out, adjusts or zeroes a balance, or reverses a recent payment.
func (g *Generator) correctPayment(s *fsm.State) []core.Body {
	b := g.payment(g.item(core.SubjectAccount).id, -billing.Amount(1+g.rng.IntN(50_000)))
	switch g.rng.IntN(5) {
	case 0:
		b.Type = ledger.PaymentZeroing
	case 1:
		b.Adjust, b.Amount = true, pick(g, b.Amount, -b.Amount)
	case 2, 3:
		if p, ok := s.Ledger.Payment(s.Ledger.NewestPayment()); ok {
			b.Account, b.Type, b.Undoes = p.Account, ledger.PaymentReversal, p.Number
		}
	}
	return g.authored(s, b.Account, b)
}

func (g *Generator) buyPackage(s *fsm.State) []core.Body {
	return g.authored(s, "", &ledger.BuyPackage{Account: pick(g, "acme", "north.shop", "poor"), Package: pick(g, "minutes", "brief")})
}

func (g *Generator) chargeExternal(s *fsm.State) []core.Body {
	length := g.seconds(20)
	return []core.Body{&calls.ChargeExternal{
		Account: g.customer(), Reference: fmt.Sprint("external-", g.unique()), Caller: Caller(1), Callee: g.orderedCallee(),
		Answered: s.At().Add(-length - g.seconds(30)), Duration: length, Carrier: pick(g, "", "telco", "eurotel"),
	}}
}

// rate returns a random rate. On average, carriers' rates are the lowest, followed by resellers' and customers' rates.
func (g *Generator) rate(table, prefix string) rates.RateRow {
	cents := 20 + g.rng.IntN(60)
	if strings.HasSuffix(table, "cost") {
		cents /= 3
	} else if table == "wholesale" {
		cents /= 2
	}
	increments := pick(g, [2]uint16{1, 1}, [2]uint16{1, 1}, [2]uint16{6, 6}, [2]uint16{10, 1}, [2]uint16{3, 2})
	return rates.RateRow{
		Prefix: prefix, Area: "area " + prefix, Price: billing.Price(cents) * billing.Par / 100, First: increments[0], Next: increments[1],
		ConnectFee: pick[billing.Amount](g, 0, 0, 0, 10_000), Minimum: pick[uint16](g, 0, 0, 0, 5), Free: pick[uint16](g, 0, 0, 0, 2),
	}
}

// chunks returns two commands that together import a new version of a rate table, and their total number of rows. The
// table includes night rates. If the argument "named" is true, these rates use a named period of the calendar "work".
// Otherwise they list their hours directly.
func (g *Generator) chunks(table string, named bool) (first, second *rates.ImportRates, rows uint32) {
	version, byCaller := g.unique(), g.oneIn(2)
	chunk := func(number uint32, prefixes ...string) *rates.ImportRates {
		var all []rates.RateRow
		for _, prefix := range prefixes {
			row := g.rate(table, prefix)
			if prefix == "33" {
				row.Price, row.First, row.ConnectFee, row.Minimum, row.Free = billing.Par, 12, 10_000, 5, 0 // a redirect must be cheaper
			}
			all = append(all, row)
			base := row
			row.Price, row.Period = row.Price/2, night(named)
			if prefix == "44" || prefix == "49" {
				all = append(all, row)
			}
			if classes := map[string][]string{"1": {rates.Interstate, rates.Intrastate}, "44": {rates.InvalidCaller, "near"}}; byCaller {
				for _, class := range classes[prefix] {
					all = append(all, g.classRate(table, prefix, class))
				}
			}
			if prefix == "1" { // only its own row prices the emergency number, and the checkers must see such calls charged
				base.Prefix = Emergency
				all = append(all, base)
			}
		}
		rows += uint32(len(all))
		return &rates.ImportRates{Table: table, Version: version, Chunk: number, Rows: rates.PackRates(all)}
	}
	first, second = chunk(0, "1", "33", "44", "4477"), chunk(1, "4490", "49", "881")
	if byCaller {
		first.Groups = rates.Groups{{Name: "near", Origins: pick(g, "44", "33 4420", "not 44")}}
	}
	return first, second, rows
}

// classRate returns a random price with sections, or a random surcharge, for one class of calls.
func (g *Generator) classRate(table, prefix, class string) rates.RateRow {
	row := g.rate(table, prefix)
	row.Class = class
	if g.oneIn(2) {
		row.Kind, row.Price, row.Minimum, row.Free = rates.KindSurcharge, row.Price/10, 0, 0
	} else {
		row.Sections, _ = billing.ParseSections(pick(g, "", "5=0.02", "2=0,7=0.03")) // these texts are valid
	}
	return row
}

func night(named bool) string {
	if named {
		return "night"
	}
	return "00:00-08:00"
}

func usesWorkCalendar(s *fsm.State, table string) bool {
	t, _ := s.Rates.RateTable(table)
	return t.Calendar == "work"
}

func (g *Generator) completeImport(table string, named bool, from core.Time) []core.Body {
	first, second, rows := g.chunks(table, named)
	return []core.Body{first, second, &rates.ActivateRates{Table: table, Version: first.Version, Rows: rows, From: from, Memo: "deck.csv"}}
}

// when returns a random time at which a change takes effect: zero, which means "now", or a log time in the near future.
func (g *Generator) when(s *fsm.State) core.Time { return pick(g, 0, 0, s.At().Add(g.seconds(10))) }

func (g *Generator) importRates(s *fsm.State) []core.Body {
	table := g.item(core.SubjectRateTable).id
	return g.completeImport(table, usesWorkCalendar(s, table), g.when(s))
}

// failImport generates the commands of a rate import that fails. The import is either abandoned, given an invalid
// second chunk, or activated too early. A change of the rate table's settings may follow, as an operator might make
// after a failed import.
func (g *Generator) failImport(s *fsm.State) []core.Body {
	it := g.item(core.SubjectRateTable)
	if g.oneIn(2) {
		// Use the rate table named "draft", because it is often empty.
		it = &g.items[slices.IndexFunc(g.items, func(it item) bool { return it.id == "draft" })]
	}
	first, second, rows := g.chunks(it.id, usesWorkCalendar(s, it.id))
	out := []core.Body{first}
	switch g.rng.IntN(3) {
	case 0:
		second.Rows = rates.PackRates([]rates.RateRow{{Prefix: "49", First: 1, Next: 1, Period: "never"}})
		out = append(out, second)
	case 1:
		out = append(out, &rates.ActivateRates{Table: it.id, Version: first.Version, Rows: rows})
	}
	if g.oneIn(2) {
		out = append(out, g.vary(s, it))
	}
	return out
}

func (g *Generator) setRate(s *fsm.State) []core.Body {
	table := g.item(core.SubjectRateTable).id
	b := &rates.SetRate{Table: table, Row: g.rate(table, pick(g, "44", "4420", "4477", "4930")), Given: rates.RateFields(g.rng.IntN(64))}
	b.Row.Period = pick(g, "", "", night(usesWorkCalendar(s, table)))
	if g.oneIn(3) {
		b.Row = g.classRate(table, b.Row.Prefix, "near")
		b.Row.Origins = pick(g, "44", "4420 49")
	} else if b.Row.Prefix == "4930" && g.oneIn(3) {
		b.Row.Kind = rates.KindLocked
	}
	b.Row.From = core.InstantOf(g.when(s))
	b.Close = b.Row.Prefix == "4477" && g.oneIn(2)
	return g.authored(s, table, b)
}

// rollBackRates withdraws a pending version of a table, or returns to the previous version.
func (g *Generator) rollBackRates(s *fsm.State) []core.Body {
	tables := slices.DeleteFunc(s.Rates.RateTables("", table.MaxPage), func(t rates.RateTable) bool { return t.Previous == 0 && len(t.Pending) == 0 })
	if len(tables) == 0 {
		return nil
	}
	t := pick(g, tables...)
	b := &rates.RollbackRates{Table: t.ID}
	if len(t.Pending) > 0 {
		b.Version = t.Pending[0].Version
	}
	return g.authored(s, t.ID, b)
}

// maintain returns the housekeeping commands. They delete only data of days that ended at least one day ago.
func (g *Generator) maintain(s *fsm.State) []core.Body {
	home := &members.SetHome{IP: "192.0.2.99"}
	if all := s.Members.Addresses(); len(all) > 0 {
		home.IP, home.Node = all[0].IP, cmp.Or(all[0].Home, all[0].Owner)
	}
	return []core.Body{
		home, &ledger.ForgetDays{Before: core.DayOf(s.At().Add(-24 * time.Hour))}, &fsm.Compare{}, &alarms.BackupTaken{}, &fsm.Tick{},
		&fsm.RaiseFeatureLevel{Level: s.Level()}, &fsm.AdvanceTime{To: s.At().Add(time.Millisecond)},
		&access.Listen{CDR: 1},
		// These select no row, because the checkers need all of them.
		&history.PurgeCDRs{From: 1, To: 2}, &history.EraseCustomer{Account: "former-customer"}, &history.SealHistory{},
	}
}
