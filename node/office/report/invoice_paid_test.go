package report

import (
	"testing"

	"tandem/fsm/invoices"
)

func TestCreditNoteIsNoPayment(t *testing.T) {
	d := &invoices.Document{Totals: []invoices.Total{{Net: 100}}, Settlements: []invoices.Settlement{{By: invoices.ByCreditNote, Amount: 30}}}
	if got := paid(d); got != 0 {
		t.Errorf("paid %d after a credit note, want 0", got)
	}
	d.Settlements = append(d.Settlements, invoices.Settlement{By: invoices.ByPayment, Amount: 20})
	if got := paid(d); got != 20 {
		t.Errorf("paid %d after a payment, want 20", got)
	}
}
