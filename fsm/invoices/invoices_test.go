package invoices

import (
	"strings"
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/fonts"
	"tandem/fsm/ledger"
)

func TestEveryTransferIsClassified(t *testing.T) {
	for kind := ledger.TransferKind(1); kind <= ledger.LastTransferKind; kind++ {
		if itemOf(kind) == ItemOther {
			t.Errorf("itemOf does not say how a transfer of the kind %q appears on an invoice", kind)
		}
	}
}

func TestPeriods(t *testing.T) {
	for _, c := range []struct {
		period          ledger.InvoicePeriod
		day, start, end string
	}{
		{ledger.InvoiceWeekly, "2027-01-03", "2026-12-28", "2027-01-04"},
		{ledger.InvoiceWeekly, "2027-01-04", "2027-01-04", "2027-01-11"},
		{ledger.InvoiceHalfMonthly, "2028-02-15", "2028-02-01", "2028-02-16"},
		{ledger.InvoiceHalfMonthly, "2028-02-16", "2028-02-16", "2028-03-01"},
		{ledger.InvoiceMonthly, "2026-12-31", "2026-12-01", "2027-01-01"},
		{ledger.InvoiceManually, "2027-01-01", "2027-01-01", "2027-02-01"},
	} {
		day, _ := core.ParseDate(c.day)
		if start, end := periodAround(c.period, day); core.FormatDate(start) != c.start || core.FormatDate(end) != c.end {
			t.Errorf("%+v: got %s to %s", c, core.FormatDate(start), core.FormatDate(end))
		}
	}
}

// Resellers have a lower document limit than the cluster, so the operator can still issue invoices after the resellers
// have reached their limit.
func TestClusterLimits(t *testing.T) {
	env := new(core.Env)
	accounts := ledger.New(env, nil)
	s := New(env, nil, accounts, exports.New(env, nil, accounts, nil), fonts.New(env))
	want := func(reseller, detail string) {
		t.Helper()
		_, o := s.seriesFor(&ledger.Account{ID: "acme"}, &Document{Reseller: reseller, Branch: reseller, Seller: Party{Name: "Seller"}})
		if (o.Code == core.OK) != (detail == "") || !strings.Contains(o.Detail, detail) {
			t.Errorf("seller %q: got %q, want %q", reseller, o.Detail, detail)
		}
	}
	s.ix.count(&Document{Reseller: "south", Branch: "south"}, maxResold/2)
	want("south", "used up its share")
	s.ix.resold = maxResold - 1
	want("north", "")
	s.ix.resold++
	want("north", "resellers have issued 250000")
	for id := range uint64(maxDocuments - 1) {
		s.documents.Put(id, Document{})
	}
	want("", "")
	s.documents.Put(maxDocuments, Document{})
	want("", "the cluster holds 500000")
}

func TestTenantCannotFillTheItemisedLines(t *testing.T) {
	s := New(new(core.Env), nil, nil, nil, nil)
	s.ix.countLines("north", maxItemised/2-1)
	for branch, want := range []uint32{1, 2} {
		c := &Customer{Branch: []string{"north", "south"}[branch]}
		for _, label := range []string{"France", "Spain"} {
			s.accrual(c, chargeKey{Account: c.Branch, Label: label})
		}
		if c.Itemised != want {
			t.Errorf("%s has %d itemised lines, want %d", c.Branch, c.Itemised, want)
		}
	}
}
