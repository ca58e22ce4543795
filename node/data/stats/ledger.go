package stats

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/cdr"
)

// Values of the [Movement] dimension for the ledger transfers that calls cause: the charges and the tax on them.
const (
	CallCharges = "calls"
	CallTaxes   = "call tax"
)

// ReversedCommissions is the value of the [Movement] dimension for commissions that a credit note has taken back.
const ReversedCommissions = "reversed commission"

// ledgerSource supplies the stored ledger transfers to the statistics.
type ledgerSource struct{ rows *cdr.Store }

func (s ledgerSource) stored() ([]cdr.Span, uint64) {
	return s.rows.Readable(history.Transfers), s.rows.Horizon().Transfer
}

func (s ledgerSource) read(ctx context.Context, span cdr.Span, of cdr.Party, b *batch) error {
	return s.rows.EachTransfer(ctx, span, of.Account, func(t *ledger.Transfer) error { return b.add(t.Seq, t.At, appendTransfer(b.facts, t)) })
}

func appendTransfer(facts []fact, t *ledger.Transfer) []fact {
	return appendSide(appendSide(facts, t, t.Debit, t.Credit, -int64(t.Amount)), t, t.Credit, t.Debit, int64(t.Amount))
}

// appendSide appends the statistics entries (facts) for one side of a ledger transfer. It leaves out the seller's side
// of a call, because the statistics of CDRs have those amounts.
func appendSide(facts []fact, t *ledger.Transfer, book, other string, gain int64) []fact {
	if t.CDR != 0 && sellerBook(book) != "" {
		return facts
	}
	f := fact{names: [dimensions]string{Book: book, Movement: movementOf(t, other)}, currency: t.Currency, Totals: Totals{Charge: gain}}
	if t.CDR == 0 && strings.HasPrefix(other, "reseller:") {
		f.Totals[ResoldCharge] = gain
	}
	facts = append(facts, f)
	if (t.Kind == ledger.TransferPayment || t.Kind == ledger.TransferAdjustment) && sellerBook(book) == "" {
		f.unit, f.names[Payment] = Payment, fmt.Sprintf("%016x%016x%s", t.Seq, uint64(t.At), t.Memo)
		facts = append(facts, f)
	}
	return facts
}

// PaymentOf decodes the transfer, time and memo of a payment from the name under which the statistics store it (see [Payment]).
// Because the name contains them, an account statement does not have to read the files of past days. The names sort in
// chronological order.
func PaymentOf(name string) (transfer uint64, at core.Time, memo string) {
	transfer, _ = strconv.ParseUint(name[:16], 16, 64)
	micros, _ := strconv.ParseInt(name[16:32], 16, 64) // appendSide wrote the name, so it is valid
	return transfer, core.Time(micros), name[32:]
}

// sellerBook returns the last part of the name of an operator's or reseller's own ledger account, such as "revenue". It
// returns "" for the ledger accounts of customers and carriers.
func sellerBook(name string) string {
	if !strings.HasPrefix(name, "house:") && !strings.HasPrefix(name, "reseller:") {
		return ""
	}
	return name[strings.LastIndexByte(name, ':')+1:]
}

// movementOf classifies one side of a transfer. The argument other is the ledger account on the opposite side.
func movementOf(t *ledger.Transfer, other string) string {
	switch {
	case t.Kind == ledger.TransferCharge, t.Kind == ledger.TransferCost, t.Kind == ledger.TransferAmendment:
		return CallCharges
	case t.Kind == ledger.TransferTax && t.CDR != 0:
		return CallTaxes
	case t.Kind == ledger.TransferCommission && t.CDR == 0:
		return ReversedCommissions
	case sellerBook(other) == "tax": // includes the tax in credit notes and in rounding differences
		return ledger.TransferTax.String()
	case t.Kind == ledger.TransferCreditNote && sellerBook(other) == "gifts":
		return ledger.TransferGiftUse.String()
	}
	return t.Kind.String()
}
