package view

import (
	"iter"
	"strconv"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/node/client"
	"tandem/node/office/deck"
	"tandem/node/office/tabular"
)

// Transfer converts a ledger transfer to its API representation.
func Transfer(t *ledger.Transfer, serials core.Serials) client.Transfer {
	out := client.Transfer{
		Seq: serials.Transfer(t.Seq), At: Time(t.At), Index: t.Index, Kind: t.Kind.String(), Debit: t.Debit, Credit: t.Credit,
		Amount: t.Amount, Currency: t.Currency, Call: CallID(t.Call), CDR: serials.CDR(t.CDR), Memo: t.Memo, Actor: t.Actor,
	}
	if r := t.Reverses; r.First != 0 {
		out.Reverses = []uint64{serials.Transfer(r.First), serials.Transfer(r.Last)}
	}
	return out
}

// Purchase converts a purchased package to its API representation.
func Purchase(p *ledger.Purchase) client.Purchase {
	return client.Purchase{
		ID: p.ID, Package: p.Package, Left: client.Seconds(billing.SecondsOf(p.Balance.Funds)),
		Reserved: client.Seconds(billing.SecondsOf(p.Balance.Reserved)), Prefixes: p.Prefixes, Priority: p.Priority,
		Hours: p.Hours, BoughtAt: Time(p.Bought), ValidTill: Time(p.Until),
	}
}

func showPrepaid(list []ledger.Prepaid) []client.PackageUse {
	out := make([]client.PackageUse, 0, len(list))
	for _, p := range list {
		out = append(out, client.PackageUse{Package: p.Package, Purchase: p.Purchase, Time: client.Seconds(p.Time)})
	}
	return out
}

// Payment converts a payment to its API representation.
func Payment(p *ledger.Payment) client.PaymentRecord {
	return client.PaymentRecord{
		Number: p.Number, At: Time(p.At), Account: p.Account, Type: p.Type.String(), Amount: p.Amount, Currency: p.Currency,
		Method: p.Method, Reference: p.Reference, Memo: p.Memo, Actor: p.Actor, Undoes: p.Undoes, UndoneBy: p.UndoneBy, Reversed: p.Reversed(),
	}
}

// Rate converts a row of a rate table to its API representation.
func Rate(r *rates.RateRow) client.Rate {
	return client.Rate{
		Prefix: r.Prefix, Area: r.Area, Price: r.Price, ConnectFee: r.ConnectFee,
		First: r.First, Next: r.Next, Minimum: r.Minimum, Free: r.Free,
		From: Time(r.From.Time()), Until: Time(r.Until.Time()), Period: r.Period, RateTerms: deck.Terms(r),
	}
}

// RatesCSV formats rate rows as CSV, in the format that a rate import accepts.
func RatesCSV(rows iter.Seq[*rates.RateRow]) []byte {
	const termColumns = 4
	columns, defined := len(client.RateColumns), deck.Defined{}
	if !deck.HasTerms(rows) {
		columns -= termColumns
	}
	b := tabular.AppendCSV(nil, client.RateColumns[:columns])
	for r := range rows {
		t := defined.Terms(r)
		b = tabular.AppendCSV(b, []string{
			r.Prefix, r.Area, r.Price.String(), r.ConnectFee.String(), seconds(r.First), seconds(r.Next), seconds(r.Minimum), seconds(r.Free),
			instant(r.From), instant(r.Until), r.Period, t.Sections, t.Kind, t.Class, t.Origins,
		}[:columns])
	}
	return b
}

func seconds(n uint16) string { return strconv.Itoa(int(n)) }

func instant(i core.Instant) string {
	if i == 0 {
		return ""
	}
	return time.Unix(int64(i), 0).UTC().Format(time.RFC3339)
}
