package calls

import (
	"slices"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// sale is one step in the resale chain of a call, in which an account buys the call from a reseller or from the
// switch's operator.
type sale struct {
	buyer  *ledger.Account // nil: the account has since been deleted or changed its currency
	seller string
	tax    billing.Percent
}

func (s *cashier) saleTo(tx *core.Tx, r *CDR, account string, tax billing.Percent, above []billing.Share) sale {
	a := s.ledger.EditAccount(tx, account)
	if a != nil && a.Currency != r.Currency {
		a = nil
	}
	return sale{a, billing.SellerAmong(above), tax}
}

// transfer returns a Transfer for the call, with the debit and credit accounts still unset.
func (r *CDR) transfer(kind ledger.TransferKind, amount billing.Amount, currency string) ledger.Transfer {
	return ledger.Transfer{Kind: kind, Amount: amount, Currency: currency, Call: r.Call, CDR: r.Seq}
}

// settle charges an answered call at each step of the resale chain. No account pays more than it reserved; the seller
// bears the cost of any extra time as a loss. The carrier is owed the cost of the whole call at its own rate.
func (s *cashier) settle(tx *core.Tx, c *Call, r *CDR) {
	cover := c.Cover()
	r.OverGrant = max(r.Duration-c.Granted, 0)
	r.Billed = cover.Billed(min(r.Duration, c.Granted))
	r.Fee, r.ChargeSeq = s.charge(tx, r, s.saleTo(tx, r, r.Account, r.TaxRate, r.Agents), cover.Cost(r.Duration), c.Reserved)
	s.directory.CountForPhone(tx, r.Ingress, r.Account, r.Fee, s.env.Now)
	r.Agents = slices.Clone(r.Agents)
	paid := r.Fee
	for i := range r.Agents {
		h := &r.Agents[i]
		if to := s.saleTo(tx, r, h.Account, h.TaxRate, r.Agents[i+1:]); h.Pays() {
			h.Fee, _ = s.charge(tx, r, to, h.Rate.Cost(r.Duration), h.Reserved)
			paid = h.Fee
		} else {
			s.payCommission(tx, r, h, to, paid)
		}
	}
	if v := s.ledger.EditAccount(tx, r.Vendor); v != nil {
		r.CostCurrency, r.CostTaxRate = v.Currency, s.taxRate(v, r.Callee)
		s.oweVendor(tx, r, v, ledger.TransferCost, r.CostRate.Cost(r.Duration))
	}
}

// charge posts one sale to the ledger, with its tax and any loss. It returns the fee and the sequence number of the
// fee's transfer.
func (s *cashier) charge(tx *core.Tx, r *CDR, to sale, cost, reserved billing.Amount) (billing.Amount, uint64) {
	fee := min(cost, reserved)
	revenue := s.ledger.HouseBook(tx, to.seller, ledger.HouseRevenue, r.Currency)
	seq, err := s.ledger.Post(tx, r.transfer(ledger.TransferCharge, fee, r.Currency), to.buyer.Book(), revenue)
	if err != nil {
		r.note("charge: " + err.Error())
		fee = 0
	}
	s.bookTax(tx, r, to, to.tax.Of(fee))
	s.ledger.CountDailySpend(tx, to.buyer, to.tax.Gross(fee))
	s.ledger.CountForSubscriptions(tx, to.buyer.ID, fee, to.tax.Gross(fee), s.env.Now)
	s.bookLoss(tx, r, ledger.TransferLoss, to.seller, cost-fee)
	return fee, seq
}

// bookTax charges tax to an account. A negative amount is credited to the account.
func (s *cashier) bookTax(tx *core.Tx, r *CDR, to sale, amount billing.Amount) {
	if amount == 0 {
		return
	}
	currency := to.buyer.Currency
	taxes := s.ledger.HouseBook(tx, to.seller, ledger.HouseTax, currency)
	if _, err := s.ledger.Post(tx, r.transfer(ledger.TransferTax, amount, currency), to.buyer.Book(), taxes); err != nil {
		r.note("tax: " + err.Error())
	}
}

// bookLoss records an amount that a seller could not charge. A negative amount reverses an earlier loss.
func (s *cashier) bookLoss(tx *core.Tx, r *CDR, kind ledger.TransferKind, seller string, amount billing.Amount) {
	if amount == 0 {
		return
	}
	loss := s.ledger.HouseBook(tx, seller, ledger.HouseLoss, r.Currency)
	revenue := s.ledger.HouseBook(tx, seller, ledger.HouseRevenue, r.Currency)
	if _, err := s.ledger.Post(tx, r.transfer(kind, amount, r.Currency), loss, revenue); err != nil {
		r.note("loss: " + err.Error())
	}
}

// payCommission adjusts an agent's commission for a call to its share of fee. If the agent must return money that it
// has already spent, the shortfall becomes arrears.
func (s *cashier) payCommission(tx *core.Tx, r *CDR, h *billing.Share, to sale, fee billing.Amount) {
	if to.buyer == nil {
		return
	}
	earned := h.Commission.Of(fee)
	revenue := s.ledger.HouseBook(tx, to.seller, ledger.HouseRevenue, r.Currency)
	if s.ledger.Collect(tx, to.buyer, r.transfer(ledger.TransferCommission, h.Earned-earned, r.Currency), revenue) {
		h.Earned = earned
	}
}

// oweVendor posts the transfers that bring the amount owed to the carrier for a call to the given cost, plus tax.
func (s *cashier) oweVendor(tx *core.Tx, r *CDR, v *ledger.Account, kind ledger.TransferKind, cost billing.Amount) {
	tax := r.CostTaxRate.Of(cost) - r.CostTax()
	var err error
	if tax != 0 {
		_, err = v.Balance.Post((cost - r.Cost).Plus(tax)) // post both the cost and the tax, or neither
	}
	if err == nil {
		costs := s.ledger.HouseBook(tx, "", ledger.HouseCost, v.Currency)
		r.CostSeq, err = s.ledger.Post(tx, r.transfer(kind, cost-r.Cost, v.Currency), costs, v.Book())
	}
	if err != nil {
		r.note("cost: " + err.Error()) // e.g. the carrier's balance was paid out before the CDR was amended
		return
	}
	r.Cost = cost
	s.bookTax(tx, r, sale{buyer: v}, -tax)
}

// amend writes a correcting CDR with an earlier end time, and refunds the differences.
func (s *cashier) amend(tx *core.Tx, b *EndCall, was *CDR, at core.Time) {
	r, t := *was, s.calls.ended.Edit(b.Call)
	r.Seq, r.Index, r.At, r.Amends = s.env.Head.CDRs+1, s.env.Index, s.env.Now, was.Seq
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
	var err error
	if r.Prepaid, err = s.ledger.RefundSeconds(tx, r.ref(), r.Prepaid, covered); err != nil {
		r.note("packages: " + err.Error())
	}
	before := charged{was.Fee, cover.Cost(was.Duration), t.At}
	r.Fee, r.ChargeSeq = s.refund(tx, &r, s.saleTo(tx, &r, r.Account, r.TaxRate, r.Agents), before, cover.Cost(r.Duration))
	s.directory.CountForPhone(tx, r.Ingress, r.Account, r.Fee-was.Fee, t.At)
	r.Agents = slices.Clone(r.Agents)
	paid := r.Fee
	for i := range r.Agents {
		h := &r.Agents[i]
		if to := s.saleTo(tx, &r, h.Account, h.TaxRate, r.Agents[i+1:]); h.Pays() {
			h.Fee, _ = s.refund(tx, &r, to, charged{h.Fee, h.Rate.Cost(was.Duration), t.At}, h.Rate.Cost(r.Duration))
			paid = h.Fee
		} else {
			s.payCommission(tx, &r, h, to, paid)
		}
	}
	if v := s.ledger.EditAccount(tx, r.Vendor); v != nil && v.Currency == r.CostCurrency {
		s.oweVendor(tx, &r, v, ledger.TransferAmendment, min(r.CostRate.Cost(r.Duration), was.Cost))
	}
	s.calls.write(tx, &r)
	t.Final, t.Fee = core.Pack(s.env.Hasher.Codec, &r), r.Fee
}

// charged is the state of a sale before an amendment.
type charged struct {
	fee  billing.Amount
	cost billing.Amount // the fee plus the seller's loss
	at   core.Time      // time of the original settlement
}

// refund returns the overcharged money for a call that turned out to be shorter. Its results are the new fee and the
// sequence number of the refund's transfer.
func (s *cashier) refund(tx *core.Tx, r *CDR, to sale, was charged, cost billing.Amount) (fee billing.Amount, seq uint64) {
	fee = was.fee
	if a := to.buyer; a != nil {
		back := r.transfer(ledger.TransferAmendment, max(was.fee-cost, 0), r.Currency)
		var err error
		if seq, err = s.ledger.Post(tx, back, s.ledger.HouseBook(tx, to.seller, ledger.HouseRevenue, r.Currency), a.Book()); err != nil {
			r.note("refund: " + err.Error())
		} else {
			fee -= back.Amount
		}
	}
	if fee < was.fee {
		a, gross := to.buyer, to.tax.Gross(fee)-to.tax.Gross(was.fee)
		s.bookTax(tx, r, to, to.tax.Of(fee)-to.tax.Of(was.fee))
		if a.SpentDay == s.env.Today() {
			a.Spent = max(a.Spent+gross, 0)
		}
		s.ledger.CountForSubscriptions(tx, a.ID, fee-was.fee, gross, was.at)
		s.ledger.DistributeFunds(tx, a.ID)
	}
	s.bookLoss(tx, r, ledger.TransferAmendment, to.seller, min((cost-fee)-(was.cost-was.fee), 0))
	return fee, seq
}
