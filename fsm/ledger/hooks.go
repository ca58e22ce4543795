package ledger

import "tandem/fsm/core"

// Calls is the interface through which the ledger reaches the live calls. They belong to package calls, which this
// package may not import.
type Calls interface {
	// Funded is called when an account has more money available, so that its calls may ask for more talk time.
	Funded(tx *core.Tx, account string)
	// UsesCarrier reports whether a live call may be routed through the carrier with the given account ID.
	UsesCarrier(id string) bool
	// HasOpenLegs reports whether a carrier may still answer a cancelled leg for which the account would pay.
	HasOpenLegs(account string) bool
}

// Directory is the interface through which the ledger reaches gateways and phones. They belong to package directory,
// which this package may not import.
type Directory interface {
	// Incompatible reports whether the new settings of account a conflict with the given gateway or phone, which uses
	// that account.
	Incompatible(a *Account, by core.Subject) bool
	// TurnMonth ends a phone's billing month and starts the next, as scheduled by [State.ScheduleBooking]. It returns
	// false if the phone's month does not end at the given time.
	TurnMonth(tx *core.Tx, number string, at core.Time) bool
}

// DIDs is the interface through which the ledger reaches the inventory of DIDs. It belongs to package dids, which this
// package may not import.
type DIDs interface {
	// Incompatible reports whether the new settings of account a conflict with a DID that refers to the account.
	Incompatible(a *Account, number string) bool
}

// Fraud is the interface through which the ledger reaches the fraud rules. They belong to package fraud, which this
// package may not import.
type Fraud interface {
	// ForgetAccount is called when an account is deleted.
	ForgetAccount(tx *core.Tx, id string)
}

// Invoices is the interface through which the ledger reaches the invoices. They belong to package invoices, which this
// package may not import. Each account is passed for modification.
type Invoices interface {
	// Booked is called for each transfer of money from or to a customer.
	Booked(tx *core.Tx, a *Account, b Booking)
	// Paid is called for each payment, refund, adjustment and reversal of a customer. The last argument is
	// [TopUp.Invoice].
	Paid(tx *core.Tx, a *Account, p Payment, invoice string)
	// Earned is called when a reseller has earned the commission b.Charge on a call of account a. It must not change a.
	Earned(tx *core.Tx, a *Account, reseller string, b Booking)
	// AdmitAccount is the last check before an account is created or changed. It changes nothing if it rejects the
	// account.
	AdmitAccount(tx *core.Tx, a, old *Account) core.Outcome
	// ReleaseAccount is the last check before an account is deleted.
	ReleaseAccount(tx *core.Tx, a *Account) core.Outcome
}
