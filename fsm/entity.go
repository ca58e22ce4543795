package fsm

import (
	"time"

	"tandem/billing"
)

// Instant is a log time in whole seconds since 1970, up to 2106; 0 is none.
type Instant uint32

// RateRow is one line of a rate table. Several may have the same prefix, for other
// times: one for a period is above one for all hours.
type RateRow struct {
	Prefix     string
	Area       string
	Price      billing.Price
	ConnectFee billing.Amount
	First      uint16 // seconds
	Next       uint16
	Minimum    uint16
	Free       uint16
	From       Instant // in force from then on; 0: always was
	Until      Instant // and until then; 0: no end
	Period     string  // of its table's calendar, or hours such as "mon-fri 08:00-18:00"; empty: always
}

// BlacklistKind names the list of a dynamic blacklist entry.
type BlacklistKind uint8

// The dynamic lists; manual entries belong to one of these too.
const (
	Malicious  BlacklistKind = 1 // caller; too many attempts in a window
	NoAnswer   BlacklistKind = 2 // callee; consecutive unanswered calls
	Concurrent BlacklistKind = 3 // caller; too many calls at once
	// Addresses holds IP addresses in place of numbers: those banned for wrong passwords, or by an
	// operator. Scope is the user whose password it was, or empty: everybody there.
	Addresses BlacklistKind = 4
)

// BlacklistEntry is one entry of the dynamic blacklist, with its evidence.
type BlacklistEntry struct {
	Number   string
	List     BlacklistKind
	Scope    string // routing gateway, or empty: everywhere; of an address a user
	Account  string // ingress account whose traffic tripped it; empty: all accounts
	Since    Time
	Until    Time // 0: until deleted
	LastCall Time
	Node     NodeID // that saw the last call
	Manual   bool
	Limit    uint32        // evidence: Count reached Limit within Window
	Count    uint32        //
	Window   time.Duration //
	First    Time          // first and last event of the window
	Sample   string        // an example of the other party
	Hits     uint64        // calls refused by this entry
	Memo     string
}

// Transfer is one movement of money between two ledger accounts
// (client:ID, vendor:ID, house:cash, house:revenue, house:cost, house:loss).
type Transfer struct {
	Seq      uint64 // dense over the cluster
	At       Time
	Index    uint64
	Debit    string // pays
	Credit   string // receives
	Amount   billing.Amount
	Currency string
	Kind     TransferKind
	Call     CallID
	CDR      uint64
	Memo     string
	Actor    string
}

// TransferKind says why money moved.
type TransferKind uint8

// The kinds of transfers.
const (
	TransferPayment TransferKind = 1 + iota
	TransferAdjustment
	TransferCharge // client -> revenue
	TransferCost   // cost -> vendor
	TransferLoss
	TransferAmendment // an earlier fact arrived after the first EndCall
	TransferUse       // seconds of a package that a call has talked
	TransferPackage   // its price, and the issue of its seconds
	TransferLapse     // seconds or gift money that were not used in time
	TransferTax
	TransferCommission
	TransferRent    // of a package or a phone
	TransferMinimum // what calls fell short of a minimum spend
	TransferGift
	TransferArrears // advanced for a charge that could not be paid, or paid back
)
