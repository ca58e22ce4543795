package billing

import (
	"errors"
	"fmt"
)

// Why an operation on a balance was refused. A refusal leaves it as it was.
var (
	// ErrFunds: it would take more than is available.
	ErrFunds = errors.New("insufficient funds")
	// ErrReservation: more would be released than is reserved, or a reservation
	// would shrink. The caller's books are wrong.
	ErrReservation = errors.New("not covered by the reservation")
	// ErrNegative: a sum that has to be positive is not.
	ErrNegative = errors.New("negative amount")
)

// Balance is the money of one account in one currency. It is a value: each
// operation returns the balance afterwards, or the unchanged one and an error.
//
// A call's money moves in two phases. Reserve sets aside what its first quota may
// cost, and Extend raises that. In the end Release frees the reservation and Post
// books the real cost. While anti-overdraft is on,
// which it is unless Overdraft is set, what is available never goes below zero,
// in whatever order the calls of an account do that.
type Balance struct {
	Funds     Amount // what the account has; negative is what it owes
	Credit    Amount // how far Funds may go below zero, never negative
	Reserved  Amount // the sum of all reservations, never negative
	Overdraft bool   // anti-overdraft is off: nothing is refused for lack of funds
}

// Available returns what can still be reserved: funds plus credit minus reservations. Where
// that is no Amount it returns the nearest one.
func (b Balance) Available() Amount {
	free, ok := b.Funds.Sub(b.Reserved) // Reserved >= 0: can only be too low
	if !ok {
		return -MaxAmount
	}
	if free, ok = free.Add(b.Credit); !ok {
		return MaxAmount
	}
	return free
}

// Reserve sets a aside. Errors: ErrFunds, ErrNegative, ErrOverflow.
func (b Balance) Reserve(a Amount) (Balance, error) {
	if a < 0 {
		return b, fmt.Errorf("reserve %s: %w", a, ErrNegative)
	}
	if !b.Overdraft && a > b.Available() {
		return b, fmt.Errorf("reserve %s of %s: %w", a, b.Available(), ErrFunds)
	}
	reserved, ok := b.Reserved.Add(a)
	if !ok {
		return b, fmt.Errorf("reserve %s beside %s: %w", a, b.Reserved, ErrOverflow)
	}
	b.Reserved = reserved
	return b, nil
}

// Extend raises one reservation from the amount that it has to the amount that it has
// to have. Errors: as Reserve, and ErrReservation when to is below reserved or reserved was never
// reserved.
func (b Balance) Extend(reserved, to Amount) (Balance, error) {
	if reserved < 0 || reserved > b.Reserved || to < reserved {
		return b, fmt.Errorf("extend a reservation of %s to %s: %w", reserved, to, ErrReservation)
	}
	return b.Reserve(to - reserved)
}

// Release frees a reservation without a charge. Errors: ErrReservation.
func (b Balance) Release(reserved Amount) (Balance, error) {
	if reserved < 0 || reserved > b.Reserved {
		return b, fmt.Errorf("release %s of %s: %w", reserved, b.Reserved, ErrReservation)
	}
	b.Reserved -= reserved
	return b, nil
}

// Post adds a, which may be negative, to the funds: one side of a transfer.
// Errors: ErrFunds when a negative a takes more than is available, ErrOverflow.
func (b Balance) Post(a Amount) (Balance, error) {
	if a < 0 && !b.Overdraft && -a > b.Available() {
		return b, fmt.Errorf("take %s of %s: %w", -a, b.Available(), ErrFunds)
	}
	funds, ok := b.Funds.Add(a)
	if !ok {
		return b, fmt.Errorf("post %s to %s: %w", a, b.Funds, ErrOverflow)
	}
	b.Funds = funds
	return b, nil
}

// Terms changes the credit and whether overdraft is allowed. Errors:
// ErrNegative for the credit, ErrFunds when the new terms would leave less than
// nothing available.
func (b Balance) Terms(credit Amount, overdraft bool) (Balance, error) {
	after := b
	after.Credit, after.Overdraft = credit, overdraft
	if credit < 0 {
		return b, fmt.Errorf("credit %s: %w", credit, ErrNegative)
	}
	if !overdraft && after.Available() < 0 {
		return b, fmt.Errorf("credit %s leaves %s available: %w", credit, after.Available(), ErrFunds)
	}
	return after, nil
}
