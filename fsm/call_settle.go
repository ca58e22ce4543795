package fsm

import (
	"slices"

	"tandem/billing"
)

// sale is one step in the resale chain of a call, in which an account buys the call from a reseller or from the house.
type sale struct {
	buyer  *Account // nil: the account has since been deleted or changed its currency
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

// transfer returns a Transfer for the call, with the debit and credit accounts still unset.
func (r *CDR) transfer(kind TransferKind, amount billing.Amount, currency string) Transfer {
	return Transfer{Kind: kind, Amount: amount, Currency: currency, Call: r.Call, CDR: r.Seq}
}

// settle charges an answered call at each step of the resale chain. No account pays more than it reserved; the seller
// bears the cost of any extra time as a loss. The carrier is owed the cost of the whole call at its own rate.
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

// charge posts one sale to the ledger, with its tax and any loss. It returns the fee and the sequence number of the
// fee's transfer.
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

// bookTax charges tax to an account. A negative amount is credited to the account.
func (s *State) bookTax(r *CDR, to sale, amount billing.Amount) {
	if amount == 0 {
		return
	}
	currency := to.buyer.Currency
	if _, err := s.post(r.transfer(TransferTax, amount, currency), to.buyer.book(), s.bookOf(to.seller, houseTax, currency)); err != nil {
		r.note("tax: " + err.Error())
	}
}

// bookLoss records an amount that a seller could not charge. A negative amount reverses an earlier loss.
func (s *State) bookLoss(r *CDR, kind TransferKind, seller string, amount billing.Amount) {
	if amount == 0 {
		return
	}
	loss, revenue := s.bookOf(seller, houseLoss, r.Currency), s.bookOf(seller, houseRevenue, r.Currency)
	if _, err := s.post(r.transfer(kind, amount, r.Currency), loss, revenue); err != nil {
		r.note("loss: " + err.Error())
	}
}

// payCommission adjusts an agent's commission for a call to its share of fee. If the agent must return money that it
// has already spent, the shortfall becomes arrears.
func (s *State) payCommission(r *CDR, h *Share, to sale, fee billing.Amount) {
	if to.buyer == nil {
		return
	}
	earned := h.Commission.Of(fee)
	if s.demand(to.buyer, r.transfer(TransferCommission, h.Earned-earned, r.Currency), s.bookOf(to.seller, houseRevenue, r.Currency)) {
		h.Earned = earned
	}
}

// oweVendor adjusts what the carrier is owed for a call to cost, plus tax.
func (s *State) oweVendor(r *CDR, v *Account, kind TransferKind, cost billing.Amount) {
	tax := r.CostTaxRate.Of(cost) - r.CostTax()
	var err error
	if tax != 0 {
		_, err = v.Balance.Post((cost - r.Cost).Plus(tax)) // post both the cost and the tax, or neither
	}
	if err == nil {
		r.CostSeq, err = s.post(r.transfer(kind, cost-r.Cost, v.Currency), s.bookOf("", houseCost, v.Currency), v.book())
	}
	if err != nil {
		r.note("cost: " + err.Error()) // e.g. the carrier was paid out before an amendment
		return
	}
	r.Cost = cost
	s.bookTax(r, sale{buyer: v}, -tax)
}

// amend writes a correcting CDR with an earlier end time, and refunds the differences.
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

// charged is the state of a sale before an amendment.
type charged struct {
	fee  billing.Amount
	cost billing.Amount // the fee plus the seller's loss
	at   Time           // time of the original settlement
}

// refund returns the overcharged money for a call that turned out to be shorter. Its results are the new fee and the
// sequence number of the refund's transfer.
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
