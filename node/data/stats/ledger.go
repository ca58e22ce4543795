package stats

import (
	"fmt"
	"strconv"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/data/cdr"
)

// Values of the [Movement] dimension for the ledger transfers that calls cause: the charges and the tax on them.
const (
	CallCharges = "calls"
	CallTaxes   = "call tax"
)

// ledgerSource supplies the stored ledger transfers to the statistics.
type ledgerSource struct{ rows *cdr.Store }

func (s ledgerSource) stored() ([]cdr.Span, uint64) {
	_, spans := s.rows.OnDisk()
	return spans, s.rows.Horizon().Transfer
}

func (s ledgerSource) read(span cdr.Span, book string, b *batch) error {
	return s.rows.EachTransfer(span, book, func(t *ledger.Transfer) { b.add(t.Seq, t.At, appendTransfer(b.facts, t)) })
}

func appendTransfer(facts []fact, t *ledger.Transfer) []fact {
	return appendSide(appendSide(facts, t, t.Debit, -int64(t.Amount)), t, t.Credit, int64(t.Amount))
}

// appendSide appends the statistics entries (facts) for one side of a ledger transfer, if that side is a customer or a
// carrier.
func appendSide(facts []fact, t *ledger.Transfer, book string, gain int64) []fact {
	if !strings.HasPrefix(book, "client:") && !strings.HasPrefix(book, "vendor:") {
		return facts
	}
	f := fact{names: [dimensions]string{Book: book, Movement: movementOf(t)}, currency: t.Currency, Totals: Totals{Charge: gain}}
	if facts = append(facts, f); t.Kind == ledger.TransferPayment || t.Kind == ledger.TransferAdjustment {
		f.unit, f.names[Payment] = Payment, fmt.Sprintf("%016x%016x%s", t.Seq, uint64(t.At), t.Memo)
		facts = append(facts, f)
	}
	return facts
}

// PaymentOf decodes the time and memo of a payment from the name under which the statistics store it (see [Payment]).
// Because the name contains both, an account statement does not have to read the files of past days. The names sort in
// chronological order.
func PaymentOf(name string) (at core.Time, memo string) {
	micros, _ := strconv.ParseInt(name[16:32], 16, 64) // appendSide wrote the name, so it is valid
	return core.Time(micros), name[32:]
}

func movementOf(t *ledger.Transfer) string {
	switch {
	case t.Kind == ledger.TransferCharge, t.Kind == ledger.TransferCost, t.Kind == ledger.TransferAmendment:
		return CallCharges
	case t.Kind == ledger.TransferTax && t.CDR != 0:
		return CallTaxes
	}
	return t.Kind.String()
}
