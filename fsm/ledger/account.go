package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/schema"
	"tandem/fsm/stir"
	"tandem/fsm/table"
)

// AccountType says whether an account belongs to a customer, a carrier or the operator of the switch (the house).
type AccountType uint8

// String returns the name of the account type.
func (t AccountType) String() string {
	return core.EnumName([]string{0: "none", Customer: "customer", Carrier: "carrier", House: "house"}, int(t))
}

// The account types.
const (
	Customer AccountType = 1 // a customer, who pays us
	Carrier  AccountType = 2 // a carrier, whom we pay for calls through its routing gateways
	House    AccountType = 3 // our own cash, revenue, cost and loss accounts; created automatically
)

// Account is the account of a customer or carrier. Only transfers and calls change its funds and counters.
type Account struct {
	ID          string
	Name        string
	Type        AccountType
	Currency    string // ISO 4217
	Balance     billing.Balance
	Expiry      core.Time // 0: never
	Locked      bool
	AccessIPs   []core.Prefix // networks from which the account may call and register; empty: any
	RateTable   string
	AllowDebt   bool           // calls continue when the money is used up (overdraft prevention is off)
	Advance     time.Duration  // talk time that the balance must cover to start a call; 0: one quota
	MaxSpend    billing.Amount // daily spending limit; 0: no limit
	MaxCalls    uint32         // limit on concurrent calls; 0: no limit
	MaxCPS      uint32         // limit on new calls per second, cluster-wide; 0: no limit
	Policy      lists.Policy
	PhoneBook   []PhoneBookEntry
	TestCalls   bool           // the account may pay for test calls by staff who have no right to spend money
	Prepaid     bool           // carriers only: we pay in advance and may owe nothing
	MaxOwed     billing.Amount // carriers only: the most we may owe; 0: no limit, unless Prepaid
	MaxDuration time.Duration  // maximum call duration; 0: the system default
	Note        string
	Recording   core.Recording
	Taxes       []billing.Tax
	SigningKey  string // signs the calls of the account, and of a reseller's customers
	Attest      stir.Attestation
	OwnNumbers  string // list of the caller numbers that earn attestation A
	Reseller    string // the reseller that owns this customer; empty: a direct customer
	IsReseller  bool
	Commission  billing.Percent // a reseller's share of its customers' fees; 0: the reseller pays for their calls
	// These fields restrict a reseller. They hold the number prefixes that it may assign to phones, the IP networks
	// that it may assign to mapping gateways, and the number of changes that it may make per day.
	ResellerNumbers  []string
	ResellerNetworks []core.Prefix
	ResellerChanges  uint32

	AdvanceAmount billing.Amount // money that must be available to start a call

	// Thresholds and recipients of the balance alarm. A threshold of 0 is not set.
	LowBalance, CriticalBalance, HighBalance billing.Amount
	AlarmEmail                               []string

	MaxDIDs   uint32 // the customer may pick DIDs in the portal until it has this many
	RouteDIDs bool

	// Settings for the account's statements.
	Language, TimeZone, Address string
	Email, RateEmail            []string
	Invoicing                   Invoicing

	// The state machine maintains the following fields. An fsm.Put does not change them.
	Created      core.Time
	Mailed       BalanceMail
	Arrears      billing.Amount // charges that are due but could not be paid yet
	Spent        billing.Amount // amount charged on the day SpentDay
	SpentDay     int32
	Live         uint32 // number of live calls
	CallsTotal   uint64
	SecondWindow core.Time // start of the current second of the CPS counter
	SecondCalls  uint32
	InvalidCalls uint32 // number of consecutive invalid calls
	// ExpiredGift is promotional credit (gift money) that has expired but is still reserved by live calls. It is taken
	// back when the calls release it.
	ExpiredGift   billing.Amount
	WaivedDay     int32
	Waived        billing.Amount // the part of the waiver budget that was used on the day WaivedDay
	Moved         core.Time      // when the account last moved to another reseller
	ChangesDay    int32
	Changes       uint32 // changes that this account made on the day ChangesDay
	BranchChanges uint32 // changes that the branch of this account made on that day; see [Tenant]
	Layers        Layers
	FormerDevices []FormerDevice // shared with snapshots, so never modified in place
	Spilled       core.Time      // when the dynamic blacklist last had to count the account's calls approximately
	Overdue       bool           // calls are rejected because an invoice is overdue; see Invoicing.LockDays
}

var (
	accountType = schema.Enum[AccountType]("", "customer", "carrier").
			Captioned("Customer", "Carrier")
	// A change carries the zone's name and its UTC offsets (see [core.ParseZone]), but the account keeps only the name.
	zoneName    = schema.Text(2000).Formatted("time-zone")
	changeCount = schema.Count("changes")
	advanceTime = schema.Scalar(schema.Shape{Kind: schema.KindString, Max: core.MaxName}, wire.Int[time.Duration], time.Duration.String, parseAdvanceTime)
)

// parseAdvanceTime requires a unit, because VOS3000 counts this time in minutes and our other durations are in seconds.
func parseAdvanceTime(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 || d > 24*time.Hour {
		return 0, errors.New("must be a duration of at most 24h with a unit, such as 90s or 3m")
	}
	return d, nil
}

// AccountEntity describes the account as an entity.
var AccountEntity = core.Entity{
	Kind: core.SubjectAccount, Path: "/accounts", Key: "id",
	Help: "An account holds the balance and billing terms of a customer, reseller or carrier",
	New:  func(id string) core.Record { return &Account{ID: id} },
	Roles: []schema.Role{
		{Name: "customer", Setting: "type", Prefix: "customer"},
		{Name: "carrier", Setting: "type", Prefix: "carrier"},
		{Name: "reseller", Setting: "is_reseller", Prefix: "true"},
	},
}

// Subject implements [core.Record].
func (a *Account) Subject() core.Subject { return core.Subject{Kind: core.SubjectAccount, ID: a.ID} }

// Describe implements [core.Record].
func (a *Account) Describe(d *schema.Description) {
	d.Group("contact and statements")
	schema.Add(d, 1, "name", &a.Name, core.ShortText,
		"The name of the company or person, as shown in lists and on statements").
		Label("Display name").Basic()
	schema.Add(d, 2, "type", &a.Type, accountType,
		"A customer pays us for calls. A carrier delivers calls through its routing gateways, and we pay it").
		Label("Account type").Required()
	schema.Add(d, 3, "currency", &a.Currency, core.CurrencyCode,
		"The ISO 4217 currency of the balance. The account's rate table must use the same currency").
		Label("Account currency").Example("USD").Required()
	schema.Add(d, 10, "language", &a.Language, core.StatementLanguage,
		"The language in which statements are written").
		Label("Statement language").Default("en")
	schema.Add(d, 11, "time_zone", &a.TimeZone, zoneName,
		"The time zone for the dates and periods on statements").
		Label("Statement time zone").Example("Europe/Berlin").Default("UTC").Inherit("TIME_ZONE")
	schema.Add(d, 12, "address", &a.Address, core.LongText,
		"Printed on statements. Separate the lines with semicolons").
		Label("Postal address").Example("1 High Street; London")
	schema.Add(d, 13, "email", &a.Email, core.MailRecipients,
		"Scheduled statements are sent to these addresses").
		Label("Email addresses").Example("billing@example.com")
	schema.Add(d, 18, "rate_email", &a.RateEmail, core.MailRecipients,
		"Notices of changed rates are sent to these addresses").
		Label("Email for rate notices").Example("rates@example.com").Default("the account's email addresses").For("customer")
	schema.Add(d, 19, "note", &a.Note, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note")
	a.describeBilling(d)
	a.describeReseller(d)
	d.Group("call limits")
	schema.Add(d, 50, "locked", &a.Locked, schema.Bool,
		"Reject all new calls from this account, and send no new calls to a carrier. Emergency calls still pass").
		Label("Account is locked").Basic().VOS("lockType")
	schema.Add(d, 51, "expiry", &a.Expiry, core.PointInTime,
		"Treat the account as locked after this time").
		Label("Expiry time").Example("2030-01-01").Default("never").VOS("validTime")
	schema.Add(d, 52, "access_ips", &a.AccessIPs, core.NetworkList,
		"Accept calls and registrations only from these addresses or networks").
		Label("Allowed IP addresses").Example("203.0.113.0/24").Default("any address")
	schema.Add(d, 53, "max_calls", &a.MaxCalls, core.CallCount,
		"The highest number of calls in progress at the same time").
		Label("Concurrent call limit").Default("no limit").For("customer").Basic()
	schema.Add(d, 54, "max_cps", &a.MaxCPS, core.CallCount,
		"Reject new calls above this rate (CPS), counted over the whole cluster").
		Label("Calls per second").Default("no limit").For("customer")
	schema.Add(d, 55, "max_duration", &a.MaxDuration, schema.Duration,
		"Hang up calls that last longer than this").
		Label("Maximum call duration").Default("14400 s").For("customer").Inherit("CALL_MAX_DURATION")
	a.Policy.Describe(d, 78)
	schema.Add(d, 90, "phone_book", &a.PhoneBook, phoneBook, "Short numbers that the account's phones and gateways can dial, as SHORT:NUMBER or SHORT:NUMBER:NAME").
		Label("Phone book").Example("11:442079460000:Head office").For("customer reseller")
	a.describeSigning(d)
	a.Recording.Describe(d, 170, "customer")
	a.describeDIDs(d)
	a.Invoicing.describe(d)
}

// CopiesTo implements [core.CopiedRecord].
func (a *Account) CopiesTo() string { return a.Recording.CopyTo }

// NeedsLevel implements [core.Levelled].
func (a *Account) NeedsLevel() core.Gate { return a.Recording.NeedsLevel() }

// describeSigning describes how the account's calls are signed with STIR/SHAKEN.
func (a *Account) describeSigning(d *schema.Description) {
	d.Group("STIR/SHAKEN")
	schema.Add(d, 150, "signing_key", &a.SigningKey, stir.KeyRef,
		"Sign this account's unsigned calls with this key. A reseller's key also signs the calls of its customers").
		Label("Signing key").Default("the key of the reseller, or else of the routing gateway").For("customer reseller")
	schema.Add(d, 151, "attestation", &a.Attest, stir.AttestationSetting,
		"The attestation with which this account's calls are signed. The value \"auto\" gives A to calls from the "+
			"account's own numbers and phones, and B to all other calls").
		Label("Attestation level").Default("auto").For("customer reseller")
	schema.Add(d, 152, "own_numbers", &a.OwnNumbers, core.ListRef,
		"The number list with the caller numbers that this account is entitled to use. Calls from them get attestation A").
		Label("Own caller numbers").Default("the numbers of the account's phones").For("customer reseller")
}

// describeBilling describes the prices, credit and taxes of the account.
func (a *Account) describeBilling(d *schema.Description) {
	d.Group("billing and credit")
	schema.Add(d, 20, "credit", &a.Balance.Credit, core.MoneyAmount,
		"How far the balance may fall below zero. Leave empty for a prepaid customer").
		Label("Credit limit").Example("500.00").Default("0").For("customer").Basic().VOS("limitMoney")
	schema.Add(d, 21, "allow_debt", &a.AllowDebt, schema.Bool,
		"Allow calls even after the balance and the credit are used up. The debt can then grow without limit. In VOS3000, this corresponds to disabling anti-overdraft").
		Label("Allow unlimited overdraft").For("customer")
	schema.Add(d, 22, "rate_table", &a.RateTable, core.RateTableRef,
		"The rate table with the prices that a customer pays us, or that we pay a carrier").
		Label("Rate table").Basic().VOS("feeRateGroup")
	schema.Add(d, 23, "advance_time", &a.Advance, advanceTime,
		"Reject a call unless the account can pay for at least this much talk time").
		Label("Minimum affordable talk time").Example("3m").For("customer")
	schema.Add(d, 24, "max_spend", &a.MaxSpend, core.MoneyAmount,
		"Reject calls once the account has spent this much in one day").
		Label("Daily spending limit").Example("200.00").Default("no limit").For("customer")
	schema.Add(d, 25, "low_balance", &a.LowBalance, core.SignedAmount,
		"Raise an alarm when a customer's balance falls below this amount. For a carrier, the amount is compared "+
			"with the prepayment or credit that we have left").
		Label("Low balance alarm").Example("50.00")
	schema.Add(d, 26, "critical_balance", &a.CriticalBalance, core.SignedAmount,
		"The low balance alarm becomes critical below this amount").
		Label("Critical balance alarm").Example("10.00")
	schema.Add(d, 27, "high_balance", &a.HighBalance, core.SignedAmount,
		"Raise an alarm when the balance rises above this amount, for example after a mistyped payment").
		Label("High balance alarm").Example("5000.00")
	schema.Add(d, 28, "alarm_email", &a.AlarmEmail, core.MailRecipients,
		"Mail these addresses when the balance crosses an alarm threshold. The seller's letterhead must have a mail channel").
		Label("Email for balance alarms").Example("billing@example.com")
	schema.Add(d, 29, "test_calls", &a.TestCalls, schema.Bool,
		"Allow users with the \"operator\" or \"routing\" role to place test calls that this account pays for").
		Label("Pay for test calls").For("customer")
	schema.Add(d, 30, "prepaid", &a.Prepaid, schema.Bool,
		"Skip this carrier's gateways when our prepayment is used up").
		Label("We pay in advance").For("carrier").Basic()
	schema.Add(d, 31, "max_owed", &a.MaxOwed, core.MoneyAmount,
		"Skip this carrier's gateways when we owe it this much").
		Label("Our credit limit").Example("5000.00").Default("no limit").For("carrier")
	schema.Add(d, 32, "advance", &a.AdvanceAmount, core.MoneyAmount,
		"Reject a call unless at least this much money is available, after deducting the reservations of live calls").
		Label("Advance amount").Example("5.00").For("customer")
	schema.Add(d, 35, "taxes", &a.Taxes, taxList,
		"Taxes that are added to the prices. Write PERCENT for a general tax, or PERCENT:PREFIX for a tax on calls to that prefix").
		Label("Tax rates").Example("19,7:49").For("customer")
}

// describeReseller declares the reseller settings of an account, such as the reseller that it belongs to.
func (a *Account) describeReseller(d *schema.Description) {
	d.Group("reseller settings")
	schema.Add(d, 40, "reseller", &a.Reseller, core.AccountRef,
		"The reseller that this customer buys from. Leave empty for a direct customer").
		Label("Belongs to reseller").For("customer").Naming("reseller").VOS("agentAccount")
	schema.Add(d, 41, "is_reseller", &a.IsReseller, schema.Bool,
		"Allow this account to have its own customers. The reseller pays us for their calls at the prices in its own rate table").
		Label("Is a reseller").For("customer")
	schema.Add(d, 42, "commission", &a.Commission, core.ExactPercent,
		"Pay the reseller this percentage of its customers' call fees. If a commission is set, the reseller is not charged for its customers' calls").
		Label("Commission in percent").Example("12.5").For("reseller")
	schema.Add(d, 43, "reseller_numbers", &a.ResellerNumbers, core.PrefixList,
		"The reseller may create phones only with numbers that start with these prefixes").
		Label("Assignable number prefixes").Example("4420794").Default("none").For("reseller")
	schema.Add(d, 44, "reseller_networks", &a.ResellerNetworks, core.NetworkList,
		"The reseller may create mapping gateways only with addresses in these networks").
		Label("Assignable IP networks").Example("203.0.113.0/24").Default("none").For("reseller")
	schema.Add(d, 45, "reseller_changes", &a.ResellerChanges, changeCount,
		"The highest number of changes and payments that the reseller or the portal users of this account may make in one day").
		Label("Daily change limit").Default("1000")
}

// Fields implements [core.Encodable].
func (a *Account) Fields(c *wire.Codec) {
	core.WireName(c, &a.ID)
	schema.Wire(c, a)
	wire.Int(c, &a.Balance.Funds)
	wire.Int(c, &a.Balance.Reserved)
	c.Bool(&a.Balance.Overdraft)
	wire.Int(c, &a.Created)
	wire.Int(c, &a.Spent)
	core.WireInt32(c, &a.SpentDay)
	c.U32(&a.Live)
	c.Uint(&a.CallsTotal)
	wire.Int(c, &a.SecondWindow)
	c.U32(&a.SecondCalls)
	x := c.Extra()
	wire.Add(&x, 1, &a.InvalidCalls, (*wire.Codec).U32)
	wire.Add(&x, 2, &a.Spilled, wire.Int)
	wire.Add(&x, 3, &a.WaivedDay, core.WireInt32)
	wire.Add(&x, 4, &a.Waived, wire.Int)
	wire.Add(&x, 5, &a.ExpiredGift, wire.Int)
	wire.Add(&x, 10, &a.Arrears, wire.Int)
	wire.Add(&x, 11, &a.Moved, wire.Int)
	wire.Add(&x, 12, &a.ChangesDay, core.WireInt32)
	wire.Add(&x, 13, &a.Changes, (*wire.Codec).U32)
	a.Layers.AddTo(&x, 14)
	wire.AddSlice(&x, 15, &a.FormerDevices, MaxFormerDevices, core.WireEach[FormerDevice])
	wire.Add(&x, 16, &a.BranchChanges, (*wire.Codec).U32)
	wire.Add(&x, 30, &a.Balance.Gift, wire.Int)
	wire.Add(&x, 31, &a.Mailed, core.WireEach)
	wire.Add(&x, 65, &a.Overdue, (*wire.Codec).Bool)
	x.End()
}

func (s *State) admitAccount(tx *core.Tx, a, old *Account) core.Outcome {
	if err := a.Policy.Rights.Check(); err != nil {
		return core.Reject(core.Invalid, err.Error())
	}
	if t := s.rates.FindRateTable(a.RateTable); t != nil && t.Currency != a.Currency {
		return core.Invalidf("rate_table", "%q is in %s, but the account is in %s", a.RateTable, t.Currency, a.Currency)
	}
	if a.capped() && a.Type != Carrier {
		return core.Invalidf("type", "prepaid and max_owed apply only to carriers: use credit for a customer")
	}
	if old == nil {
		a.Created, old = s.env.Now, &Account{Type: a.Type, Currency: a.Currency}
	}
	if old.Type != a.Type || old.Currency != a.Currency {
		if old.holdsMoney() || old.Balance.Reserved != 0 || s.paysForCalls(old) ||
			old.Type == Carrier && a.Type != Carrier && s.calls.UsesCarrier(a.ID) {
			return core.Reject(core.Conflict, fmt.Sprintf("cannot change the type or currency of account %q while it has a balance, arrears or live calls", a.ID))
		}
		if user := s.incompatibleReferrer(a); user != "" {
			return core.Reject(core.Conflict, fmt.Sprintf("cannot change the type or currency of account %q while it is used by %s", a.ID, user))
		}
	}
	if r := cmp.Or(s.admitBranch(a, old), s.admitInvoicing(a), a.checkThresholds()); r.Code != core.OK {
		return r
	}
	if a.Reseller != old.Reseller {
		a.Moved = s.env.Now
	}
	var err error
	// A carrier's balance is what we owe the carrier. It may be negative, because we can pay in advance.
	if a.Balance, err = old.Balance.Terms(a.Balance.Credit, a.AllowDebt || a.Type == Carrier); err != nil {
		return core.Invalidf("credit", "%v", err)
	}
	if r := s.invoices.AdmitAccount(tx, a, old); r.Code != core.OK {
		return r
	}
	if a.Balance.Available() > old.Balance.Available() || a.Balance.Overdraft || a.MaxSpend != old.MaxSpend {
		s.calls.Funded(tx, a.ID)
	}
	return core.Outcome{}
}

// holdsMoney reports whether any of the account's ledger accounts is not zero.
func (a *Account) holdsMoney() bool {
	return a.Balance.Funds != 0 || a.Balance.Gift != 0 || a.Arrears != 0
}

// capped reports whether a carrier's account has a spending limit, because it is prepaid or has a maximum debt.
func (a *Account) capped() bool { return a.Prepaid || a.MaxOwed > 0 }

// Headroom returns how much more we may spend on calls through a carrier, and whether there is a limit at all. A call
// counts toward the limit only when it ends.
func (a *Account) Headroom() (billing.Amount, bool) {
	left, ok := a.MaxOwed.Sub(a.Balance.Funds)
	return left, ok && a.capped()
}

// incompatibleReferrer returns the name of a gateway, phone or subscription that would be invalid with the account's
// new settings, for example because its prices are in another currency. It returns "" if there is none.
func (s *State) incompatibleReferrer(a *Account) string {
	return s.env.FirstReferrer(a.Subject(), func(by core.Subject) bool {
		if by.Kind == core.SubjectSubscription {
			return a.Type != Customer || a.Currency != s.packages.Get(s.subscriptions.Get(by.ID).Package).Currency
		}
		if by.Kind == core.SubjectAccount && s.accounts.Get(by.ID).Invoicing.NetWith == a.ID {
			return !s.accounts.Get(by.ID).netsWith(a)
		}
		if by.Kind == core.SubjectDID {
			return s.dids.Incompatible(a, by.ID)
		}
		return s.directory.Incompatible(a, by)
	})
}

// CheckPayer rejects an account that cannot pay for calls priced by the rate table: the account must be a customer, use
// the table's currency and be allowed to use the table.
func (s *State) CheckPayer(a *Account, table string) core.Outcome {
	if a.Type != Customer {
		return core.Invalidf("account", "%q is not a customer account", a.ID)
	}
	if t := s.rates.FindRateTable(table); t != nil && t.Currency != a.Currency {
		return core.Invalidf("rate_table", "%q is in %s, but account %q is in %s", table, t.Currency, a.ID, a.Currency)
	}
	return s.checkOwnPrices(a, table)
}

func (s *State) releaseAccount(tx *core.Tx, a *Account) core.Outcome {
	if a.Balance.Funds != 0 || a.Balance.Reserved != 0 {
		return core.Reject(core.Conflict, fmt.Sprintf("cannot delete account %q: its balance is %s, "+
			"with %s reserved for calls; both must be zero", a.ID, a.Balance.Funds, a.Balance.Reserved))
	}
	if a.Arrears != 0 {
		return core.Reject(core.Conflict, fmt.Sprintf("account %q has arrears of %s: settle them with a payment or an adjustment first", a.ID, a.Arrears))
	}
	if s.paysForCalls(a) || a.Type == Carrier && s.calls.UsesCarrier(a.ID) {
		return core.Reject(core.Conflict, fmt.Sprintf("account %q is used by a live call, or by a call that was cancelled seconds ago", a.ID))
	}
	if r := s.invoices.ReleaseAccount(tx, a); r.Code != core.OK {
		return r
	}
	if a.ExpiredGift > 0 {
		s.expireGift(tx, s.accounts.Edit(a.ID), a.ExpiredGift, "")
	}
	s.dropPurchases(a.ID)
	s.fraud.ForgetAccount(tx, a.ID)
	return core.Outcome{}
}

// Expired reports whether the account has expired at the given time.
func (a *Account) Expired(at core.Time) bool { return a.Expiry != 0 && at >= a.Expiry }

// NextCall returns the account's calls-per-second counter as it would be after one more call.
func (a *Account) NextCall(now core.Time) core.RateWindow {
	return core.RateWindow{Start: a.SecondWindow, Calls: a.SecondCalls}.After(now, time.Second)
}

// Account returns the account with the given ID and reports whether it exists.
func (s *State) Account(id string) (Account, bool) { return table.Copy(s.accounts, id) }

// Accounts returns up to limit accounts whose IDs sort after the given ID, in ID order.
func (s *State) Accounts(after string, limit int) []Account {
	return table.Page(s.accounts, after, limit)
}

// EachAccount calls f for every stored account, in no particular order. f must not change or keep the account.
func (s *State) EachAccount(f func(*Account)) { s.accounts.Each(func(_ string, a *Account) { f(a) }) }

// FindAccount returns the stored account, or nil. The caller must not change the account or keep the pointer after the
// current log entry has been applied.
func (s *State) FindAccount(id string) *Account { return s.accounts.Get(id) }

// EditAccount returns the stored account for modification in place, or nil.
func (s *State) EditAccount(_ *core.Tx, id string) *Account { return s.accounts.Edit(id) }

// Moves returns a counter that changes whenever a pointer from [State.FindAccount] may have become invalid.
func (s *State) Moves() uint64 { return s.accounts.Moves() }
