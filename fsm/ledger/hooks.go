package ledger

import "tandem/fsm/core"

// Calls is what the ledger needs from the live calls, which are in a higher package.
type Calls interface {
	// Funded is called when an account has more money available, so that its calls may ask for more talk time.
	Funded(tx *core.Tx, account string)
	// UsesAccount reports whether a live call is charged to the account or may be carried by it.
	UsesAccount(id string) bool
}

// Directory is what the ledger needs from gateways and phones, which are in a higher package.
type Directory interface {
	// Incompatible reports whether a gateway or phone that refers to an account would be invalid with the account's new
	// settings.
	Incompatible(a *Account, by core.Subject) bool
	// TurnMonth books the end of a phone's month, as scheduled by [State.ScheduleBooking]. It returns false if that is
	// not due.
	TurnMonth(tx *core.Tx, number string, at core.Time) bool
}

// Fraud is what the ledger needs from the fraud rules, which are in a higher package.
type Fraud interface {
	// ForgetAccount is called when an account is deleted.
	ForgetAccount(tx *core.Tx, id string)
}
