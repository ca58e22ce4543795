package fsm

import (
	"slices"

	"tandem/billing"
)

// sale is one level of a call: an account buys it from a reseller or from the house.
type sale struct {
	buyer  *Account // nil: it has been removed since
	seller string
	tax    billing.Percent
}

func (s *State) saleTo(r *CDR, account string, tax billing.Percent, above []Share) sale {
	a := s.accounts.edit(account)
	if a != nil && a.Currency != r.Currency {
		a = nil
	}
	return sale{a, sellerAmong(above), tax}
}

// transfer returns a transfer on account of the call, without its two sides.
func (r *CDR) transfer(kind TransferKind, amount billing.Amount, currency string) Transfer {
	return Transfer{Kind: kind, Amount: amount, Currency: currency, Call: r.Call, CDR: r.Seq}
}

// settle charges an answered call at each level. Nobody pays more than was reserved:
// what a longer call costs is the loss of the seller. The vendor is owed what its
// own rate says about the whole call.
func (s *State) settle(c *Call, r *CDR) {
	cover := c.Cover()
	r.OverGrant = max(r.Duration-c.Granted, 0)
	r.Billed = cover.Billed(min(r.Duration, c.Granted))
	r.Fee, r.ChargeSeq = s.charge(r, s.saleTo(r, r.Account, r.TaxRate, r.Agents), cover.Cost(r.Duration), c.Reserved)
	s.countForPhone(r, r.Fee, s.now)
	r.Agents = slices.Clone(r.Agents)
	paid := r.Fee
	for i := range r.Agents {
		h := &r.Agents[i]
		if to := s.saleTo(r, h.Account, h.TaxRate, r.Agents[i+1:]); h.pays() {
			h.Fee, _ = s.charge(r, to, h.Rate.Cost(r.Duration), h.Reserved)
			paid = h.Fee
		} else {
			s.payCommission(r, h, to, paid)
		}
	}
	if v := s.accounts.edit(r.Vendor); v != nil {
		r.CostCurrency, r.CostTaxRate = v.Currency, s.taxRate(v, r.Callee)
		s.oweVendor(r, v, TransferCost, r.CostRate.Cost(r.Duration))
	}
}

// charge books one sale, and returns the fee and its transfer.
func (s *State) charge(r *CDR, to sale, cost, reserved billing.Amount) (billing.Amount, uint64) {
	fee := min(cost, reserved)
	seq, err := s.post(r.transfer(TransferCharge, fee, r.Currency), to.buyer.book(), s.bookOf(to.seller, houseRevenue, r.Currency))
	if err != nil {
		r.note("charge: " + err.Error())
		fee = 0
	}
	s.bookTax(r, to, to.tax.Of(fee))
	s.spend(to.buyer, to.tax.Gross(fee))
	s.countForSubscriptions(to.buyer.ID, fee, to.tax.Gross(fee), s.now)
	s.bookLoss(r, TransferLoss, to.seller, cost-fee)
	return fee, seq
}

// bookTax takes tax from an account, or gives it a negative amount.
func (s *State) bookTax(r *CDR, to sale, amount billing.Amount) {
	if amount == 0 {
		return
	}
	currency := to.buyer.Currency
	if _, err := s.post(r.transfer(TransferTax, amount, currency), to.buyer.book(), s.bookOf(to.seller, houseTax, currency)); err != nil {
		r.note("tax: " + err.Error())
	}
}

// bookLoss books what a seller could not charge, or takes a negative amount back.
func (s *State) bookLoss(r *CDR, kind TransferKind, seller string, amount billing.Amount) {
	if amount == 0 {
		return
	}
	loss, revenue := s.bookOf(seller, houseLoss, r.Currency), s.bookOf(seller, houseRevenue, r.Currency)
	if _, err := s.post(r.transfer(kind, amount, r.Currency), loss, revenue); err != nil {
		r.note("loss: " + err.Error())
	}
}

// payCommission brings what an agent has earned by a call to its part of a fee. What it
// has to give back and has spent already, it owes.
func (s *State) payCommission(r *CDR, h *Share, to sale, fee billing.Amount) {
	if to.buyer == nil {
		return
	}
	earned := h.Commission.Of(fee)
	if s.demand(to.buyer, r.transfer(TransferCommission, h.Earned-earned, r.Currency), s.bookOf(to.seller, houseRevenue, r.Currency)) {
		h.Earned = earned
	}
}

// oweVendor brings the cost of a call, and the tax on it, to an amount.
func (s *State) oweVendor(r *CDR, v *Account, kind TransferKind, cost billing.Amount) {
	tax := r.CostTaxRate.Of(cost) - r.CostTax()
	var err error
	if tax != 0 {
		_, err = v.Balance.Post((cost - r.Cost).Plus(tax)) // both or none
	}
	if err == nil {
		r.CostSeq, err = s.post(r.transfer(kind, cost-r.Cost, v.Currency), s.bookOf("", houseCost, v.Currency), v.book())
	}
	if err != nil {
		r.note("cost: " + err.Error()) // such as when the vendor was paid out before an amendment
		return
	}
	r.Cost = cost
	s.bookTax(r, sale{buyer: v}, -tax)
}

// amend writes an amending CDR with an earlier end, and moves the differences back.
func (s *State) amend(b *EndCall, was *CDR, at Time) {
	r, t := *was, s.ended.edit(b.Call)
	r.Seq, r.Index, r.At, r.Amends = s.head.CDRs+1, s.index, s.now, was.Seq
	if was.Amends != 0 {
		r.Amends = was.Amends
	}
	r.Ended, r.EndedBy, r.Reason, r.Estimated = at, b.By, b.Reason, false
	r.Duration = at.Sub(r.Answered)
	cover := was.Cover()
	r.Billed = cover.Billed(min(r.Duration, was.Duration-was.OverGrant))
	r.OverGrant = max(was.OverGrant-(was.Duration-r.Duration), 0)
	r.CostSeq = 0
	covered, _ := cover.Split(r.Duration)
	s.refundPrepaid(&r, covered)
	before := charged{was.Fee, cover.Cost(was.Duration), t.At}
	r.Fee, r.ChargeSeq = s.refund(&r, s.saleTo(&r, r.Account, r.TaxRate, r.Agents), before, cover.Cost(r.Duration))
	s.countForPhone(&r, r.Fee-was.Fee, t.At)
	r.Agents = slices.Clone(r.Agents)
	paid := r.Fee
	for i := range r.Agents {
		h := &r.Agents[i]
		if to := s.saleTo(&r, h.Account, h.TaxRate, r.Agents[i+1:]); h.pays() {
			h.Fee, _ = s.refund(&r, to, charged{h.Fee, h.Rate.Cost(was.Duration), t.At}, h.Rate.Cost(r.Duration))
			paid = h.Fee
		} else {
			s.payCommission(&r, h, to, paid)
		}
	}
	if v := s.accounts.edit(r.Vendor); v != nil && v.Currency == r.CostCurrency {
		s.oweVendor(&r, v, TransferAmendment, min(r.CostRate.Cost(r.Duration), was.Cost))
	}
	s.write(&r)
	t.Final, t.Fee = pack(s.hasher.codec, &r), r.Fee
}

// charged is how a sale stands before an amendment.
type charged struct {
	fee  billing.Amount
	cost billing.Amount // the fee and the seller's loss
	at   Time           // of the first settlement
}

// refund gives back what a shorter call did not cost, and returns the fee and its transfer.
func (s *State) refund(r *CDR, to sale, was charged, cost billing.Amount) (fee billing.Amount, seq uint64) {
	fee = was.fee
	if a := to.buyer; a != nil {
		back := r.transfer(TransferAmendment, max(was.fee-cost, 0), r.Currency)
		var err error
		if seq, err = s.post(back, s.bookOf(to.seller, houseRevenue, r.Currency), a.book()); err != nil {
			r.note("refund: " + err.Error())
		} else {
			fee -= back.Amount
		}
	}
	if fee < was.fee {
		a, gross := to.buyer, to.tax.Gross(fee)-to.tax.Gross(was.fee)
		s.bookTax(r, to, to.tax.Of(fee)-to.tax.Of(was.fee))
		if a.SpentDay == s.day() {
			a.Spent = max(a.Spent+gross, 0)
		}
		s.countForSubscriptions(a.ID, fee-was.fee, gross, was.at)
		s.replenished(a.ID)
	}
	s.bookLoss(r, TransferAmendment, to.seller, min((cost-fee)-(was.cost-was.fee), 0))
	return fee, seq
}
