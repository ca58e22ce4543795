package chaos

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/fsm/calls"
	"tandem/fsm/dids"
	"tandem/fsm/ledger"
)

// flows maps the name of a ledger account to the net amount that the account gained from one CDR.
type flows map[string]billing.Amount

// flowsOf returns the amounts that a call should have moved according to its CDR, including taxes and commissions.
func flowsOf(c *calls.CDR) flows {
	f := flows{"customer:" + c.Account: -c.Fee - c.Tax(), "carrier:" + c.Carrier: c.Cost + c.CostTax()}
	for _, h := range c.Resellers {
		f["customer:"+h.Account] = h.Earned - h.TaxRate.Gross(h.Fee)
	}
	return f
}

// checkCharges verifies that each CDR charges the customer and its resellers, and credits the carrier, exactly once and
// at the CDR's rates. An amendment must move only the differences, and no transfer may refer to a missing CDR.
func checkCharges(h *History, bad report) {
	for _, f := range h.Finals {
		moved, latest := f.movedByCDR(bad), map[uint64]flows{}
		for _, c := range f.CDRs {
			want, got := flowsOf(&c), flows{}
			maps.Copy(got, latest[c.Amends])
			for name, amount := range moved[c.Seq] {
				got[name] += amount
			}
			maps.DeleteFunc(want, isNothing)
			if maps.DeleteFunc(got, isNothing); !maps.Equal(want, got) {
				bad("%s: CDR %d has fee %v and cost %v, which is %v; moved were %v", f.Node, c.Seq, c.Fee, c.Cost, want, got)
			}
			latest[cmp.Or(c.Amends, c.Seq)] = want
			checkPrices(f.Node, &c, c.Callee != "" && c.Callee == h.Limits.Emergency, bad)
			delete(moved, c.Seq)
		}
		for _, seq := range slices.Sorted(maps.Keys(moved)) {
			bad("%s: money moved for CDR %d, which is not there", f.Node, seq)
		}
	}
}

func isNothing(_ string, a billing.Amount) bool { return a == 0 }

func (f *Final) movedByCDR(bad report) map[uint64]flows {
	moved, seen := map[uint64]flows{}, map[ledger.Transfer]bool{}
	for _, t := range f.Transfers {
		if t.CDR == 0 || !ledger.IsMoney(t.Currency) {
			continue
		}
		what := ledger.Transfer{Kind: t.Kind, CDR: t.CDR, Debit: t.Debit, Credit: t.Credit}
		if seen[what] {
			bad("%s: transfer %d moves money for CDR %d again", f.Node, t.Seq, t.CDR)
		}
		seen[what] = true
		if moved[t.CDR] == nil {
			moved[t.CDR] = flows{}
		}
		for name, amount := range (flows{t.Debit: -t.Amount, t.Credit: t.Amount}) {
			if strings.HasPrefix(name, "customer:") || strings.HasPrefix(name, "carrier:") {
				moved[t.CDR][name] += amount
			}
		}
	}
	return moved
}

// checkPrices recomputes the charges of a CDR for the customer and for each reseller above it. Only the talk time that
// the call's reservation covered is charged.
func checkPrices(node string, c *calls.CDR, emergency bool, bad report) {
	if c.Answered == 0 && (c.Fee != 0 || c.Cost != 0 && c.Unsold == 0) {
		bad("%s: CDR %d was not answered, its fee is %v and its cost %v", node, c.Seq, c.Fee, c.Cost)
		return
	}
	level := func(account string, fee, price, reserved billing.Amount) {
		if emergency {
			price = min(price, reserved)
		}
		if fee > price || c.OverGrant == 0 && fee != price {
			bad("%s: CDR %d has fee %v for %s, %v at its rate cost %v", node, c.Seq, fee, account, c.Duration, price)
		}
		if fee > reserved {
			bad("%s: CDR %d has fee %v for %s, reserved were %v", node, c.Seq, fee, account, reserved)
		}
	}
	level(c.Account, c.Fee, c.Cover().Cost(c.Relayed()), c.Reserved)
	paid := c.Fee
	for _, h := range c.Resellers {
		if level(h.Account, h.Fee, h.Rate.Cost(c.Relayed()), h.Reserved); h.Earned != h.Commission.Of(paid) {
			bad("%s: CDR %d gives %s a commission of %v, which is not %v %% of %v", node, c.Seq, h.Account, h.Earned, h.Commission, paid)
		}
		if h.Commission == 0 {
			paid = h.Fee
		}
	}
	if cost := c.CostRate.Cost(c.CarrierTime()); c.Cost != cost {
		bad("%s: CDR %d has cost %v, %v at the carrier's rate cost %v", node, c.Seq, c.Cost, c.Duration, cost)
	}
}

// checkBookings verifies that no period of a subscription or a phone is booked twice. The transfer's memo identifies
// the period.
func checkBookings(h *History, bad report) {
	for _, f := range h.Finals {
		seen := map[ledger.Transfer]bool{}
		for _, t := range f.Transfers {
			if t.Kind != ledger.TransferRent && t.Kind != ledger.TransferMinimum && t.Kind != ledger.TransferGift {
				continue
			}
			what := ledger.Transfer{Kind: t.Kind, Memo: t.Memo}
			if strings.HasSuffix(t.Memo, dids.MemoSetup) || strings.Contains(t.Memo, dids.MemoFirstMonth) {
				continue // a DID can be assigned again on the same day
			} else if strings.HasPrefix(t.Memo, "DID ") { // the customer, each reseller and the supplier have their own fee
				what.Debit = t.Debit
			}
			if seen[what] {
				bad("%s: transfer %d books the %v of %s again", f.Node, t.Seq, t.Kind, t.Memo)
			}
			seen[what] = true
		}
	}
}
