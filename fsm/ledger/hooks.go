package ledger

import "tandem/fsm/core"

// Calls is the interface through which the ledger reaches the live calls. They belong to package calls, which this
// package may not import.
type Calls interface {
	// Funded is called when an account has more money available, so that its calls may ask for more talk time.
	Funded(tx *core.Tx, account string)
	// UsesCarrier reports whether a live call may be routed through the carrier with the given account ID.
	UsesCarrier(id string) bool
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

// Fraud is the interface through which the ledger reaches the fraud rules. They belong to package fraud, which this
// package may not import.
type Fraud interface {
	// ForgetAccount is called when an account is deleted.
	ForgetAccount(tx *core.Tx, id string)
}
