package fsm

import (
	"time"

	"tandem/billing"
)

// Instant is a log time in whole seconds since the Unix epoch. It can represent times up to the year 2106. Zero means
// no time.
type Instant uint32

// RateRow is one row of a rate table. Several rows may have the same prefix if they apply at different times. A row for
// a period takes precedence over a row for all hours.
type RateRow struct {
	Prefix     string
	Area       string
	Price      billing.Price
	ConnectFee billing.Amount
	First      uint16 // First, Next, Minimum and Free are in seconds
	Next       uint16
	Minimum    uint16
	Free       uint16
	From       Instant // when the row takes effect; 0: no start
	Until      Instant // when the row expires; 0: never
	Period     string  // a calendar period or hours such as "mon-fri 08:00-18:00"; empty: always
}

// BlacklistKind identifies the list that a dynamic blacklist entry is on.
type BlacklistKind uint8

// The lists of the dynamic blacklist. Manual entries also belong to one of these lists.
const (
	Malicious  BlacklistKind = 1 // callers with too many attempts in a time window
	NoAnswer   BlacklistKind = 2 // callees with too many consecutive unanswered calls
	Concurrent BlacklistKind = 3 // callers with too many concurrent calls
	// Addresses holds IP addresses instead of numbers. They are banned after wrong passwords or by an operator. Scope
	// is the username that the ban applies to, or empty to ban the whole address.
	Addresses BlacklistKind = 4
)

// BlacklistEntry is one entry of the dynamic blacklist, with its evidence.
type BlacklistEntry struct {
	Number   string
	List     BlacklistKind
	Scope    string // routing gateway, or username for an address ban; empty: all
	Account  string // the account whose calls caused the entry; empty: all accounts
	Since    Time
	Until    Time // 0: until deleted
	LastCall Time
	Node     NodeID // the node that saw the last call
	Manual   bool
	Limit    uint32        // evidence: Count reached Limit within Window
	Count    uint32        //
	Window   time.Duration //
	First    Time          // time of the first event in the window
	Sample   string        // the other party's number in a sample call
	Hits     uint64        // number of calls that this entry rejected
	Memo     string
}

// Transfer is one movement of money between two ledger accounts
// (client:ID, vendor:ID, house:cash, house:revenue, house:cost, house:loss).
type Transfer struct {
	Seq      uint64 // sequential across the cluster, without gaps
	At       Time
	Index    uint64
	Debit    string // the ledger account that pays
	Credit   string // the ledger account that receives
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
	TransferCharge // from a customer to revenue
	TransferCost   // from cost to a carrier
	TransferLoss
	TransferAmendment // correction after an earlier end was reported for a settled call
	TransferUse       // package seconds used by a call
	TransferPackage   // a package's price, or the crediting of its seconds
	TransferLapse     // package seconds or gift money that expired unused
	TransferTax
	TransferCommission
	TransferRent    // recurring fee for a package or a phone
	TransferMinimum // shortfall from a minimum spend
	TransferGift
	TransferArrears // an advance for a charge that could not be paid, or its repayment
)
