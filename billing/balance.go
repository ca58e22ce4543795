package billing

import (
	"errors"
	"fmt"
)

// Errors returned by the operations on a Balance. An operation that fails leaves the balance unchanged.
var (
	// ErrFunds means that the operation needs more money than is available.
	ErrFunds = errors.New("insufficient funds")
	// ErrReservation means that the operation would release more than is reserved, or would shrink a reservation. The
	// error indicates a bookkeeping error in the calling code.
	ErrReservation = errors.New("not covered by the reservation")
	// ErrNegative means that an amount that must not be negative is negative.
	ErrNegative = errors.New("negative amount")
)

// Balance is the money of one account in one currency. It is a value type: each operation returns the new balance, or
// the unchanged balance and an error.
//
// A call is paid for in two phases. First, Reserve sets aside the cost of the call's first quota of talk time, and
// Extend increases that reservation. When the call ends, Release frees the reservation and Post books the actual cost.
// Unless Overdraft is set, the available amount never falls below zero, in whatever order the calls of an account
// perform these steps.
type Balance struct {
	Funds     Amount // money in the account; negative if the account is in debt
	Credit    Amount // how far Funds may go below zero, never negative
	Gift      Amount // call credit, which can be reserved but must be moved to Funds before it is debited; never negative
	Reserved  Amount // the sum of all reservations, never negative
	Overdraft bool   // if true, no operation is rejected for lack of funds
}

// Available returns the amount that can still be reserved: funds, call credit and the credit limit, minus
// reservations. On overflow it returns MaxAmount or -MaxAmount.
func (b Balance) Available() Amount {
	free, ok := b.Funds.Sub(b.Reserved) // Reserved is never negative, so only a negative overflow is possible
	if !ok {
		return -MaxAmount
	}
	if free, ok = free.Add(b.Credit); !ok {
		return MaxAmount
	}
	return free.Plus(b.Gift)
}

// Payable returns the amount that can be debited. It is the available amount, but never includes call credit.
func (b Balance) Payable() Amount { return min(b.Available(), b.Funds.Plus(b.Credit)) }

// Reserve reserves the given amount. The error wraps ErrFunds, ErrNegative or ErrOverflow.
func (b Balance) Reserve(a Amount) (Balance, error) {
	if a < 0 {
		return b, fmt.Errorf("reserve %s: %w", a, ErrNegative)
	}
	if !b.Overdraft && a > b.Available() {
		return b, fmt.Errorf("cannot reserve %s with %s available: %w", a, b.Available(), ErrFunds)
	}
	reserved, ok := b.Reserved.Add(a)
	if !ok {
		return b, fmt.Errorf("cannot reserve %s in addition to %s: %w", a, b.Reserved, ErrOverflow)
	}
	b.Reserved = reserved
	return b, nil
}

// Extend raises one reservation from its current amount (reserved) to a new amount (to). It returns ErrReservation if
// the new amount is lower, or if the current amount is negative or exceeds the balance's total reservations. It can
// also return the errors of Reserve.
func (b Balance) Extend(reserved, to Amount) (Balance, error) {
	if reserved < 0 || reserved > b.Reserved || to < reserved {
		return b, fmt.Errorf("extend a reservation of %s to %s: %w", reserved, to, ErrReservation)
	}
	return b.Reserve(to - reserved)
}

// Release frees a reserved amount without charging it. It returns ErrReservation if the amount is not reserved.
func (b Balance) Release(reserved Amount) (Balance, error) {
	if reserved < 0 || reserved > b.Reserved {
		return b, fmt.Errorf("release %s of %s: %w", reserved, b.Reserved, ErrReservation)
	}
	b.Reserved -= reserved
	return b, nil
}

// Post books one side of a transfer by adding the given amount, which may be negative, to the funds. It returns
// ErrFunds if a debit exceeds the payable amount, and ErrOverflow if the result is out of range.
func (b Balance) Post(a Amount) (Balance, error) {
	if a < 0 && !b.Overdraft && -a > b.Payable() {
		return b, fmt.Errorf("cannot debit %s with %s available: %w", -a, b.Payable(), ErrFunds)
	}
	funds, ok := b.Funds.Add(a)
	if !ok {
		return b, fmt.Errorf("post %s to %s: %w", a, b.Funds, ErrOverflow)
	}
	b.Funds = funds
	return b, nil
}

// Terms returns the balance with a new credit limit and overdraft setting. It returns ErrNegative if the credit limit
// is negative. It returns ErrFunds if overdraft is not allowed and the available amount would become negative.
func (b Balance) Terms(credit Amount, overdraft bool) (Balance, error) {
	after := b
	after.Credit, after.Overdraft = credit, overdraft
	if credit < 0 {
		return b, fmt.Errorf("credit %s: %w", credit, ErrNegative)
	}
	if !overdraft && after.Payable() < 0 {
		return b, fmt.Errorf("a credit limit of %s would leave %s available: %w", credit, after.Payable(), ErrFunds)
	}
	return after, nil
}
