package calls

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
	"tandem/chaos/plant"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// sale is one step in the resale chain of a call, in which an account buys the call from a reseller or from the
// switch's operator.
type sale struct {
	buyer  *ledger.Account // nil: the account has since been deleted or changed its currency
	seller string
	tax    billing.Percent
	area   string // the destination and the billed time, for the buyer's invoice
	billed time.Duration
}

func (to sale) of(area string, billed time.Duration) sale {
	to.area, to.billed = area, billed
	return to
}

func (to sale) book() ledger.Book {
	return to.buyer.Book().ForCall(ledger.CallSale{Tax: to.tax, Destination: to.area, Billed: to.billed})
}

func (s *charger) saleTo(tx *core.Tx, r *CDR, account string, tax billing.Percent, above []billing.Share) sale {
	a := s.ledger.EditAccount(tx, account)
	if a != nil && a.Currency != r.Currency {
		a = nil
	}
	return sale{buyer: a, seller: billing.SellerAmong(above), tax: tax}
}

// settle charges an answered call at each step of the resale chain. No account pays more than it reserved; the seller
// bears the cost of any extra time as a loss.
func (s *charger) settle(tx *core.Tx, c *Call, r *CDR) {
	cover := c.Cover()
	r.OverGrant = max(r.Relayed()-c.Granted, 0)
	r.Billed = cover.Billed(r.Charged())
	fee := cover.Cost(r.Relayed())
	if plant.On(plant.HigherFee) {
		fee += fee / 10
	}
	r.Fee, r.ChargeSeq = s.charge(tx, r, s.saleTo(tx, r, r.Account, r.TaxRate, r.Resellers).of(r.Area, r.Billed), fee, c.Reserved)
	if plant.On(plant.DoubleCharge) && c.Epoch > 1 {
		s.charge(tx, r, s.saleTo(tx, r, r.Account, r.TaxRate, r.Resellers), r.Fee, c.Reserved)
	}
	s.directory.CountForPhone(tx, r.Phone, r.Account, r.Fee, s.env.Now)
	s.settleResellers(tx, r, func(h *billing.Share, to sale) billing.Amount {
		fee, _ := s.charge(tx, r, to.of(h.Area, h.Rate.Billed(r.Charged())), h.Rate.Cost(r.Relayed()), h.Reserved)
		return fee
	})
	s.settleCarrier(tx, r)
}

// settleUnreserved charges the first increment of a call for which no money is reserved, after its waiver was denied. A
// shortfall becomes arrears. Otherwise a payer could avoid the charge by reserving its whole balance for another call.
// If c has no granted time, only the resellers pay, because the customer did not cause the price rise that ended the call.
func (s *charger) settleUnreserved(tx *core.Tx, c Call, r *CDR) {
	c.Reserved, c.Resellers = c.Cover().Cost(c.Granted), slices.Clone(c.Resellers)
	for i := range c.Resellers {
		c.Resellers[i].Reserved = c.Resellers[i].Rate.Cost(shortestConnection)
	}
	s.lend(tx, &c)
	r.Reserved, r.Resellers = c.Reserved, c.Resellers
	s.settle(tx, &c, r)
}

// lend gives each payer of a call what it lacks of the call's Reserved amount, as arrears.
func (s *charger) lend(tx *core.Tx, c *Call) {
	for payer, amount := range c.payers {
		s.ledger.LendForCall(tx, s.ledger.EditAccount(tx, payer), amount) // on failure, the charge becomes a loss
	}
}

// settleResellers charges each reseller of a call and then pays the commissions. The last argument is a function that
// charges one reseller and returns that reseller's fee.
func (s *charger) settleResellers(tx *core.Tx, r *CDR, charge func(*billing.Share, sale) billing.Amount) {
	was := r.Resellers
	to := func(i int) sale { return s.saleTo(tx, r, was[i].Account, was[i].TaxRate, was[i+1:]) }
	r.Resellers = billing.Resell(r.Fee, was, func(i int) billing.Amount { return charge(&was[i], to(i)) })
	payer, tax := r.Account, r.TaxRate
	for i := range r.Resellers {
		if h := &r.Resellers[i]; h.Pays() {
			payer, tax = h.Account, h.TaxRate
		} else if !s.payCommission(tx, r, to(i), h.Earned-was[i].Earned, payer, tax) {
			h.Earned = was[i].Earned
		}
	}
}

// settleCarrier books what the carrier is owed for the whole time that its leg was connected, even if no customer pays
// for that time.
func (s *charger) settleCarrier(tx *core.Tx, r *CDR) {
	if v := s.ledger.EditAccount(tx, r.Carrier); v != nil {
		r.CostCurrency = v.Currency
		s.oweCarrier(tx, r, v, ledger.TransferCost, r.CostRate.Cost(r.CarrierTime()))
	}
}

// charge bills a customer or reseller for a call, and posts the tax. The fee is capped at the reserved amount; any cost
// above it is booked as a loss. It returns the fee and the sequence number of its ledger transfer.
func (s *charger) charge(tx *core.Tx, r *CDR, to sale, cost, reserved billing.Amount) (billing.Amount, uint64) {
	fee := min(cost, reserved)
	revenue := s.ledger.HouseBook(tx, to.seller, ledger.HouseRevenue, r.Currency)
	seq, err := s.ledger.Post(tx, r.Transfer(ledger.TransferCharge, fee, r.Currency), to.book(), revenue)
	if err != nil {
		r.Note("charge: " + err.Error())
		fee = 0
	}
	s.bookTax(tx, r, to, to.tax.Of(fee))
	s.ledger.CountDailySpend(tx, to.buyer, to.tax.Gross(fee))
	s.ledger.CountForSubscriptions(tx, to.buyer.ID, fee, to.tax.Gross(fee), s.env.Now)
	s.bookLoss(tx, r, ledger.TransferLoss, to.seller, cost-fee)
	return fee, seq
}

// bookTax charges tax to an account. A negative amount is credited to the account.
func (s *charger) bookTax(tx *core.Tx, r *CDR, to sale, amount billing.Amount) {
	if amount == 0 {
		return
	}
	currency := to.buyer.Currency
	taxes := s.ledger.HouseBook(tx, to.seller, ledger.HouseTax, currency)
	if _, err := s.ledger.Post(tx, r.Transfer(ledger.TransferTax, amount, currency), to.buyer.Book(), taxes); err != nil {
		r.Note("tax: " + err.Error())
	}
}

// bookLoss records an amount that a seller could not charge. A negative amount reverses an earlier loss.
func (s *charger) bookLoss(tx *core.Tx, r *CDR, kind ledger.TransferKind, seller string, amount billing.Amount) {
	if amount == 0 {
		return
	}
	loss := s.ledger.HouseBook(tx, seller, ledger.HouseLoss, r.Currency)
	revenue := s.ledger.HouseBook(tx, seller, ledger.HouseRevenue, r.Currency)
	if _, err := s.ledger.Post(tx, r.Transfer(kind, amount, r.Currency), loss, revenue); err != nil {
		r.Note("loss: " + err.Error())
	}
}

// payCommission pays the given amount to a commission reseller, and reports whether the payment could be booked. If the
// amount is negative and the reseller has already spent the money, the shortfall is recorded as arrears (a debt).
func (s *charger) payCommission(tx *core.Tx, r *CDR, to sale, amount billing.Amount, payer string, tax billing.Percent) bool {
	return to.buyer != nil && s.ledger.PayCommission(tx, to.buyer, r.Transfer(ledger.TransferCommission, amount, r.Currency), to.seller, payer, tax)
}

// oweCarrier updates what we owe the carrier for a call. The new amount is the given cost plus tax. Only the difference
// from the amount already booked is posted to the ledger.
func (s *charger) oweCarrier(tx *core.Tx, r *CDR, v *ledger.Account, kind ledger.TransferKind, cost billing.Amount) {
	tax := r.CostTaxRate.Of(cost) - r.CostTax()
	var err error
	if tax != 0 {
		_, err = v.Balance.Post((cost - r.Cost).Plus(tax)) // post both the cost and the tax, or neither
	}
	if err == nil {
		costs := s.ledger.HouseBook(tx, "", ledger.HouseCost, v.Currency)
		r.CostSeq, err = s.ledger.Post(tx, r.Transfer(kind, cost-r.Cost, v.Currency), costs, v.Book())
	}
	if err != nil {
		r.Note("cost: " + err.Error()) // e.g. the carrier's balance was paid out before the CDR was amended
		return
	}
	r.Cost = cost
	s.bookTax(tx, r, sale{buyer: v}, -tax)
}

// amend writes r as an amendment of the CDR was, books the differences, and returns the amending CDR. The argument r is a copy of was
// with corrected times. The call was settled at the given time.
func (s *charger) amend(tx *core.Tx, was *CDR, r CDR, e estimate, settled core.Time) *CDR {
	r.Seq, r.Index, r.At, r.Amends = s.env.Head.CDRs+1, s.env.Index, s.env.Now, cmp.Or(was.Amends, was.Seq)
	payFirstIncrement(&r)
	granted := was.Charged()
	if r.Relayed() > was.Relayed() && s.payersRemain(&r, settled) {
		s.prolongPackages(tx, &r, e)
		granted = max(granted, e.Granted)
	}
	// A fee may rise only if more time is granted than was charged, and only to the price of that time.
	limit := func(fee, price, reserved billing.Amount) billing.Amount {
		if granted > was.Charged() {
			return min(price, reserved)
		}
		return fee
	}
	cover := r.Cover()
	r.OverGrant = max(r.Relayed()-granted, 0)
	r.Billed = cover.Billed(r.Charged())
	r.CostSeq = 0
	covered, _ := cover.Split(r.Relayed())
	var err error
	if r.Prepaid, err = s.ledger.RefundSeconds(tx, r.Ref(), r.Prepaid, covered); err != nil {
		r.Note("packages: " + err.Error())
	}
	s.roundPackageTime(tx, &r)
	before := charged{was.Fee, was.Cover().Cost(was.Relayed()), limit(was.Fee, cover.Cost(granted), r.Reserved), settled}
	r.Fee, r.ChargeSeq = s.adjust(tx, &r, s.saleTo(tx, &r, r.Account, r.TaxRate, r.Resellers), before, cover.Cost(r.Relayed()))
	s.directory.CountForPhone(tx, r.Phone, r.Account, r.Fee-was.Fee, settled)
	s.settleResellers(tx, &r, func(h *billing.Share, to sale) billing.Amount {
		before := charged{h.Fee, h.Rate.Cost(was.Relayed()), limit(h.Fee, h.Rate.Cost(granted), h.Reserved), settled}
		fee, _ := s.adjust(tx, &r, to, before, h.Rate.Cost(r.Relayed()))
		return fee
	})
	if v := s.ledger.EditAccount(tx, r.Carrier); v != nil && v.Currency == r.CostCurrency {
		s.oweCarrier(tx, &r, v, ledger.TransferAmendment, r.CostRate.Cost(r.CarrierTime()))
	}
	s.calls.write(tx, &r)
	return &r
}

// usePackages releases the package time that a call has reserved, and charges the part that the call has used.
func (s *charger) usePackages(tx *core.Tx, c *Call, r *CDR) {
	covered, _ := c.Cover().Split(r.Relayed()) // zero for an unanswered call
	r.Prepaid = s.ledger.UseSeconds(tx, r.Ref(), c.Prepaid, covered)
	s.roundPackageTime(tx, r)
}

// roundPackageTime rounds a call's package time up to the package's billing increment, if packages pay for the whole
// call. If part of the call is paid with money, the rate's increments apply instead.
func (s *charger) roundPackageTime(tx *core.Tx, r *CDR) {
	if _, rest := r.Cover().Split(r.Relayed()); rest == 0 {
		r.Prepaid = s.ledger.RoundUpSeconds(tx, r.Ref(), r.Prepaid)
	}
}

// charged holds what one account was originally charged for a call, before a late report corrects the call's end time.
type charged struct {
	fee  billing.Amount
	cost billing.Amount // the fee plus the seller's loss
	most billing.Amount // the highest fee that the amendment may charge
	at   core.Time      // time of the original settlement
}

// adjust refunds or charges the difference for a call that turned out to be shorter or longer. Its results are the new
// fee and the sequence number of the transfer. A shortfall becomes arrears, because the call's reservation has been released.
func (s *charger) adjust(tx *core.Tx, r *CDR, to sale, was charged, cost billing.Amount) (fee billing.Amount, seq uint64) {
	fee = was.fee
	if to.buyer != nil {
		back := r.Transfer(ledger.TransferAmendment, was.fee-min(cost, was.most), r.Currency)
		s.ledger.LendForCall(tx, to.buyer, to.tax.Gross(was.fee-back.Amount)-to.tax.Gross(was.fee))
		var err error
		if seq, err = s.ledger.Post(tx, back, s.ledger.HouseBook(tx, to.seller, ledger.HouseRevenue, r.Currency), to.book()); err != nil {
			r.Note("amendment: " + err.Error())
		} else {
			fee -= back.Amount
		}
	}
	if fee != was.fee {
		a, gross := to.buyer, to.tax.Gross(fee)-to.tax.Gross(was.fee)
		s.bookTax(tx, r, to, to.tax.Of(fee)-to.tax.Of(was.fee))
		if gross > 0 {
			s.ledger.CountDailySpend(tx, a, gross)
		} else if a.SpentDay == s.env.Params.Zone.Day(was.at) { // refunds count only for the day of the charge
			a.Spent = max(a.Spent+gross, 0)
		}
		s.ledger.CountForSubscriptions(tx, a.ID, fee-was.fee, gross, was.at)
		s.ledger.DistributeFunds(tx, a.ID)
	}
	s.bookLoss(tx, r, ledger.TransferAmendment, to.seller, max(cost-fee, 0)-max(was.cost-was.fee, 0))
	return fee, seq
}
