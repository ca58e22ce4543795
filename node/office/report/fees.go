package report

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/fsm/ledger"
	"tandem/node/data/stats"
)

// CDRs explain only the money of calls. A report that totals money therefore gets a second table from the ledger, with
// the fees, credit notes and other amounts. Together, the two tables equal the ledger.

// addWithFees adds the breakdown of calls to a report, followed by the table of the amounts that are not for calls.
func (b breakdown) addWithFees(j *job, ctx context.Context) error {
	if err := b.add(j, ctx); err != nil {
		return err
	}
	return j.fees(ctx, b.money, j.By == "customer" || j.By == "carrier")
}

// feeRow identifies a row of a table of fees.
type feeRow struct{ account, item, currency string }

// fees adds the table of the amounts that are not for calls, if there are any. A report about selected calls, such as
// the calls of one gateway, gets no such table.
func (j *job) fees(ctx context.Context, m money, byAccount bool) error {
	if j.MappingGateway+j.Gateway+j.Destination+j.Batch+j.Card != "" || m == margins && j.Account != "" {
		return nil
	}
	byAccount = byAccount && m != margins
	rows, err := j.sumFees(ctx, m, byAccount)
	if TooLarge(err) && !errors.Is(err, errOverflow) {
		j.note("Fees and credit notes are not shown, because there are too many. Select one account or a period of whole days.")
		return nil
	} else if err != nil || len(rows) == 0 {
		return err
	}
	name := [...][2]string{
		charges: {"other_charges", "Other charges to customers"}, costs: {"other_costs", "Other amounts owed to carriers"},
		margins: {"other_profit", "Other revenue and costs"},
	}[m]
	first := 1
	if byAccount {
		first = 0
	}
	t, totals := newTable(name[0], name[1], 3-first, []string{"Account", "Item", "Currency", "Amount"}[first:]...), map[string]billing.Amount{}
	for _, r := range slices.SortedFunc(maps.Keys(rows), func(a, b feeRow) int {
		return cmp.Or(cmp.Compare(a.account, b.account), cmp.Compare(a.item, b.item), cmp.Compare(a.currency, b.currency))
	}) {
		if !byAccount || len(t.Rows) < cmp.Or(j.Limit, maxRows) {
			t.Rows = append(t.Rows, []string{r.account, movementTitle(r.item), r.currency, rows[r].String()}[first:])
		}
		var fits bool
		if totals[r.currency], fits = totals[r.currency].Add(rows[r]); !fits {
			return errOverflow
		}
	}
	for _, currency := range slices.Sorted(maps.Keys(totals)) {
		total := []string{"", "", currency, totals[currency].String()}[first:]
		total[0] = "Total"
		t.Totals = append(t.Totals, total)
	}
	j.out.Tables = append(j.out.Tables, t)
	return nil
}

// sumFees returns the rows of a table of fees that are not zero.
func (j *job) sumFees(ctx context.Context, m money, byAccount bool) (map[feeRow]billing.Amount, error) {
	books := []string{""} // all ledger accounts
	switch {
	case m == margins:
		books = []string{ledger.BookName(j.Reseller, ledger.HouseRevenue), ledger.BookName(j.Reseller, ledger.HouseGifts), ledger.HouseCost}
		if j.Reseller != "" { // a reseller's costs are the charges to its own account
			books[2] = bookOf(&j.account).name
		}
	case j.Account != "":
		books[0] = bookOf(&j.account).name
	}
	rows, fits := map[feeRow]billing.Amount{}, true
	for _, name := range books {
		q := stats.Query{From: max(j.start(), j.kept), To: j.end(), By: stats.Movement, Where: stats.Book, Name: name, EveryName: name == ""}
		err := j.Stats.Each(ctx, q, func(k stats.Key, t *stats.Totals) {
			if q.EveryName {
				t = t.SoldByOperator()
			}
			side, account, _ := strings.Cut(k.Selected, ":")
			row, amount := feeRow{"", k.Name, k.Currency}, feeSign(m, side, k.Name)*t.Amount(stats.Charge)
			if byAccount {
				row.account = account
			}
			if amount != 0 && ledger.IsMoney(k.Currency) && fits && len(rows) <= maxRows {
				rows[row], fits = rows[row].Add(amount)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	if !fits {
		return nil, errOverflow
	} else if len(rows) > maxRows {
		return nil, errTooLarge
	}
	maps.DeleteFunc(rows, func(_ feeRow, amount billing.Amount) bool { return amount == 0 })
	return rows, nil
}

// feeSign returns the sign with which a movement of a ledger account counts in a table of fees, or 0 if the table leaves
// it out. The argument side is the first part of the ledger account's name. A new kind of transfer counts as a fee.
func feeSign(m money, side, movement string) billing.Amount {
	switch movement {
	case stats.CallCharges, stats.CallTaxes, "commission": // in the table of calls
		return 0
	case "payment", "adjustment", "arrears", "netting": // means of payment
		return 0
	}
	switch {
	case m == margins && movement != "tax", m == costs && side == ledger.Carrier.String():
		return 1
	case m == charges && side == ledger.Customer.String() && movement != "gift-use" && movement != stats.ReversedCommissions:
		return -1
	}
	return 0
}

func movementTitle(name string) string {
	for _, m := range movements {
		if m.name == name {
			return m.title
		}
	}
	return name
}
