package billing

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ErrBook means that an account or reservation was not found, or that one to be created already exists.
var ErrBook = errors.New("not in the books")

// Transfer moves money from one account to another of the same currency. The sum of both balances does not change.
type Transfer struct {
	From, To string
	Amount   Amount // not negative
}

// Post returns both balances after the transfer. On error (ErrNegative, ErrFunds or ErrOverflow), it returns them
// unchanged.
func (t Transfer) Post(from, to Balance) (Balance, Balance, error) {
	if t.Amount < 0 {
		return from, to, fmt.Errorf("transfer %s: %w", t.Amount, ErrNegative)
	}
	paid, err := from.Post(-t.Amount)
	if err != nil {
		return from, to, err
	}
	received, err := to.Post(t.Amount)
	if err != nil {
		return from, to, err
	}
	return paid, received, nil
}

// Book is a model of a complete ledger in one currency. Tests replay a ledger's operations into it and compare the
// results. The state machine does not use it. Accounts open empty, so the sum of all funds is always zero. Money enters
// from an account that may be overdrawn.
type Book struct {
	accounts     map[string]Balance
	reservations map[string]reservation
}

// reservation is money of one account that is set aside under one key.
type reservation struct {
	account string
	amount  Amount
}

// NewBook returns a book without accounts.
func NewBook() *Book {
	return &Book{accounts: map[string]Balance{}, reservations: map[string]reservation{}}
}

// Open adds an empty account. Errors: ErrBook, ErrNegative.
func (b *Book) Open(account string, credit Amount, overdraft bool) error {
	if _, ok := b.accounts[account]; ok {
		return fmt.Errorf("open account %q again: %w", account, ErrBook)
	}
	balance, err := Balance{}.Terms(credit, overdraft)
	if err != nil {
		return fmt.Errorf("open account %q: %w", account, err)
	}
	b.accounts[account] = balance
	return nil
}

// Balance returns an account's balance, or the zero balance if the account does not exist.
func (b *Book) Balance(account string) Balance { return b.accounts[account] }

// Transfer posts t. It returns ErrBook or an error of Transfer.Post.
func (b *Book) Transfer(t Transfer) error {
	if t.From == t.To {
		return fmt.Errorf("transfer from %q to itself: %w", t.From, ErrBook)
	}
	from, err := b.account(t.From)
	if err != nil {
		return err
	}
	to, err := b.account(t.To)
	if err != nil {
		return err
	}
	if from, to, err = t.Post(from, to); err != nil {
		return err
	}
	b.accounts[t.From], b.accounts[t.To] = from, to
	return nil
}

// Reserve sets money of an account aside under a new key, such as a call's ID. It returns ErrBook or an error of
// Balance.Reserve.
func (b *Book) Reserve(key, account string, a Amount) error {
	if _, ok := b.reservations[key]; ok {
		return fmt.Errorf("reserve %q again: %w", key, ErrBook)
	}
	balance, err := b.account(account)
	if err != nil {
		return err
	}
	if balance, err = balance.Reserve(a); err != nil {
		return err
	}
	b.accounts[account], b.reservations[key] = balance, reservation{account, a}
	return nil
}

// Extend raises a reservation to a larger amount. It returns ErrBook or an error of Balance.Extend.
func (b *Book) Extend(key string, to Amount) error {
	h, ok := b.reservations[key]
	if !ok {
		return fmt.Errorf("extend reservation %q: %w", key, ErrBook)
	}
	balance, err := b.accounts[h.account].Extend(h.amount, to)
	if err != nil {
		return err
	}
	b.accounts[h.account], b.reservations[key] = balance, reservation{h.account, to}
	return nil
}

// Settle ends a reservation by paying the cost to the payee and releasing the rest. It returns ErrReservation if the
// cost exceeds the reservation. It may also return ErrBook, ErrNegative or an error of Balance.Post.
func (b *Book) Settle(key, payee string, cost Amount) error {
	h, ok := b.reservations[key]
	if !ok || h.account == payee {
		return fmt.Errorf("settle reservation %q to %q: %w", key, payee, ErrBook)
	}
	to, err := b.account(payee)
	if err != nil {
		return err
	}
	switch {
	case cost < 0:
		return fmt.Errorf("settle %s: %w", cost, ErrNegative)
	case cost > h.amount:
		return fmt.Errorf("settle %s of %s: %w", cost, h.amount, ErrReservation)
	}
	from, err := b.accounts[h.account].Release(h.amount)
	if err != nil {
		return err
	}
	if from, err = from.Post(-cost); err != nil {
		return err
	}
	if to, err = to.Post(cost); err != nil {
		return err
	}
	b.accounts[h.account], b.accounts[payee] = from, to
	delete(b.reservations, key)
	return nil
}

// Release ends a reservation without a charge. Errors: ErrBook.
func (b *Book) Release(key string) error {
	h, ok := b.reservations[key]
	if !ok {
		return fmt.Errorf("release reservation %q: %w", key, ErrBook)
	}
	balance, err := b.accounts[h.account].Release(h.amount)
	if err != nil {
		return err
	}
	b.accounts[h.account] = balance
	delete(b.reservations, key)
	return nil
}

// Check returns all inconsistencies in the book. The funds must sum to zero, each account's Reserved must be the sum of
// its reservations, and an account without overdraft must not have a negative available amount.
func (b *Book) Check() error {
	reserved := map[string]Amount{}
	for _, h := range b.reservations {
		reserved[h.account] += h.amount // cannot overflow, because the sum is at most the account's Reserved
	}
	var faults []error
	var sum Amount // partial sums may wrap around, but a total of 0 is still computed correctly
	for _, name := range slices.Sorted(maps.Keys(b.accounts)) {
		balance := b.accounts[name]
		sum += balance.Funds
		if balance.Reserved != reserved[name] {
			faults = append(faults, fmt.Errorf("account %q has reserved %s, its reservations sum up to %s", name, balance.Reserved, reserved[name]))
		}
		if !balance.Overdraft && balance.Available() < 0 {
			faults = append(faults, fmt.Errorf("account %q has %s available", name, balance.Available()))
		}
	}
	if sum != 0 {
		faults = append(faults, fmt.Errorf("the funds sum up to %s", sum))
	}
	return errors.Join(faults...)
}

// account returns an open account's balance.
func (b *Book) account(name string) (Balance, error) {
	balance, ok := b.accounts[name]
	if !ok {
		return Balance{}, fmt.Errorf("account %q: %w", name, ErrBook)
	}
	return balance, nil
}
