package ledger

import (
	"cmp"
	"fmt"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// AccountType says whether an account belongs to a customer, a carrier or the operator of the switch (the house).
type AccountType uint8

// String returns the name of the account type.
func (t AccountType) String() string {
	return core.EnumName([]string{0: "none", Client: "client", Vendor: "vendor", House: "house"}, int(t))
}

// The account types.
const (
	Client AccountType = 1 // a customer, who pays us
	Vendor AccountType = 2 // a carrier, whom we pay for calls through its routing gateways
	House  AccountType = 3 // our own cash, revenue, cost and loss accounts; created automatically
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
	AccessIPs   []core.Prefix // enforced when SS_ACCESS_IP_CHECK is 1; empty: any
	RateTable   string
	AllowDebt   bool           // calls continue when the money is used up (anti-overdraft off)
	Advance     time.Duration  // talk time that the balance must cover to start a call; 0: one quota
	MaxSpend    billing.Amount // daily spending limit; 0: no limit
	MaxCalls    uint32         // limit on concurrent calls; 0: no limit
	MaxCPS      uint32         // limit on new calls per second, cluster-wide; 0: no limit
	AllowCallee []string       // prefixes that may be called; empty: all
	BlockCallee []string       // prefixes that may not be called
	Rights      lists.Rights
	LowBalance  billing.Amount
	Prepaid     bool           // carriers only: we pay in advance and may owe nothing
	MaxOwed     billing.Amount // carriers only: the most we may owe; 0: no limit, unless Prepaid
	MaxDuration time.Duration  // maximum call duration; 0: the system default
	Note        string
	Taxes       []billing.Tax
	Agent       string // the reseller or agent that owns this customer; empty: a direct customer
	IsAgent     bool
	Commission  billing.Percent // an agent's share of its customers' fees; 0 makes the agent a reseller
	// The number prefixes and networks that a reseller's API token may assign, and how many changes it may make per
	// day.
	AgentNumbers  []string
	AgentNetworks []core.Prefix
	AgentChanges  uint32

	// Settings for the account's statements.
	Language, TimeZone, Address string
	Email                       []string

	// The state machine maintains the following fields. An fsm.Put does not change them.
	Created      core.Time
	Arrears      billing.Amount // charges that are due but could not be paid yet
	Spent        billing.Amount // amount charged on the day SpentDay
	SpentDay     int32
	Live         uint32 // number of live calls
	CallsTotal   uint64
	SecondWindow core.Time // start of the current second of the CPS counter
	SecondCalls  uint32
	InvalidCalls uint32    // number of consecutive invalid calls
	Moved        core.Time // when the account last moved to another reseller or agent
	ChangesDay   int32
	Changes      uint32    // changes that this agent made on the day ChangesDay
	Spilled      core.Time // when the dynamic blacklist last counted its calls approximately
}

var (
	accountType = schema.Enum[AccountType]("", "client", "vendor")
	changeCount = schema.Count("changes")
)

// AccountEntity describes the account as an entity.
var AccountEntity = core.Entity{
	Kind: core.SubjectAccount, Path: "/accounts", Key: "id",
	Help: "The money of a customer or a vendor",
	New:  func(id string) core.Record { return &Account{ID: id} },
}

// Subject implements [core.Record].
func (a *Account) Subject() core.Subject { return core.Subject{Kind: core.SubjectAccount, ID: a.ID} }

// Describe implements [core.Record].
func (a *Account) Describe(d *schema.Description) {
	d.Group("who")
	schema.Add(d, 1, "name", &a.Name, core.ShortText, "Name for people").Common()
	schema.Add(d, 2, "type", &a.Type, accountType, "A client pays us; a vendor is paid, as the clearing account of routing gateways").Required()
	schema.Add(d, 3, "currency", &a.Currency, core.CurrencyCode, "Currency of its money (ISO 4217), such as USD").Required()
	schema.Add(d, 10, "language", &a.Language, core.StatementLanguage, "Language of its statements").Default("en")
	schema.Add(d, 11, "time_zone", &a.TimeZone, core.ShortText, "Time zone of its statements, such as Europe/Berlin").Default("that of TIME_ZONE")
	schema.Add(d, 12, "address", &a.Address, core.LongText, "Postal address, with semicolons between its lines")
	schema.Add(d, 13, "email", &a.Email, core.MailRecipients, "Where scheduled statements are sent")
	schema.Add(d, 19, "note", &a.Note, core.LongText, "Free text for people")
	d.Group("money")
	schema.Add(d, 20, "credit", &a.Balance.Credit, core.MoneyAmount, "How far the balance may go below zero").Common().VOS("limitMoney")
	schema.Add(d, 21, "allow_debt", &a.AllowDebt, schema.Bool, "Calls go on when the money is used up: anti-overdraft is off")
	schema.Add(d, 22, "rate_table", &a.RateTable, core.RateTableRef, "What its calls cost; of a vendor, what we pay").Common().VOS("feeRateGroup")
	schema.Add(d, 23, "advance", &a.Advance, schema.Duration, "Talk time that a call has to be able to pay for before it starts")
	schema.Add(d, 24, "max_spend", &a.MaxSpend, core.MoneyAmount, "Most that may be spent in a day").Default("no limit")
	schema.Add(d, 25, "low_balance", &a.LowBalance, core.SignedAmount, "Balance below which the account is reported; of a vendor, what calls may still cost")
	schema.Add(d, 30, "prepaid", &a.Prepaid, schema.Bool, "We pay this vendor ahead: its gateways are skipped when that is used up")
	schema.Add(d, 31, "max_owed", &a.MaxOwed, core.MoneyAmount, "The gateways of this vendor are skipped when we owe it so much").Default("no limit")
	schema.Add(d, 35, "taxes", &a.Taxes, taxList, "Taxes on top of its prices, as PERCENT or PERCENT:CALLS")
	d.Group("agents")
	schema.Add(d, 40, "agent", &a.Agent, core.AccountRef, "The agent whose customer it is").Default("none").VOS("agentAccount")
	schema.Add(d, 41, "is_agent", &a.IsAgent, schema.Bool, "It may have customers, and pays for their calls by its own rate table")
	schema.Add(d, 42, "commission", &a.Commission, core.ExactPercent, "The agent does not pay for its customers' calls, but earns so many percent of their fees")
	schema.Add(d, 43, "agent_numbers", &a.AgentNumbers, core.PrefixList, "Prefixes of the numbers for which the reseller may create phones").Default("none")
	schema.Add(d, 44, "agent_networks", &a.AgentNetworks, core.NetworkList, "Networks in which the reseller may create mapping gateways").Default("none")
	schema.Add(d, 45, "agent_changes", &a.AgentChanges, changeCount, "Most changes and payments that the reseller may make in a day").Default("1000")
	d.Group("limits")
	schema.Add(d, 50, "locked", &a.Locked, schema.Bool, "All its calls are refused").Common().VOS("lockType")
	schema.Add(d, 51, "expiry", &a.Expiry, core.PointInTime, "Its calls are refused from then on").Default("never").VOS("validTime")
	schema.Add(d, 52, "access_ips", &a.AccessIPs, core.NetworkList, "Networks that calls may come from, when SS_ACCESS_IP_CHECK is 1").Default("any")
	schema.Add(d, 53, "max_calls", &a.MaxCalls, core.CallCount, "Most calls at once").Common().Default("no limit")
	schema.Add(d, 54, "max_cps", &a.MaxCPS, core.CallCount, "Most new calls in a second, over the whole cluster").Default("no limit")
	schema.Add(d, 55, "max_duration", &a.MaxDuration, schema.Duration, "Longest call").Default("that of the system")
	d.Group("numbers")
	schema.Add(d, 80, "allow_callee", &a.AllowCallee, core.PrefixList, "Prefixes that may be called").Default("all")
	schema.Add(d, 81, "block_callee", &a.BlockCallee, core.PrefixList, "Prefixes that may not be called")
	a.Rights.Describe(d, 82)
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
	wire.Add(&x, 10, &a.Arrears, wire.Int)
	wire.Add(&x, 11, &a.Moved, wire.Int)
	wire.Add(&x, 12, &a.ChangesDay, core.WireInt32)
	wire.Add(&x, 13, &a.Changes, (*wire.Codec).U32)
	x.End()
}

func (s *State) admitAccount(tx *core.Tx, a, old *Account) core.Outcome {
	if err := a.Rights.Check(); err != nil {
		return core.Reject(core.Invalid, err.Error())
	}
	if t := s.rates.FindRateTable(a.RateTable); t != nil && t.Currency != a.Currency {
		return core.Invalidf("rate_table", "%q is in %s, the account in %s", a.RateTable, t.Currency, a.Currency)
	}
	if a.capped() && a.Type != Vendor {
		return core.Invalidf("type", "prepaid and max_owed are for vendors; a client has credit")
	}
	if old == nil {
		a.Created, old = s.env.Now, &Account{Type: a.Type, Currency: a.Currency}
	}
	if old.Type != a.Type || old.Currency != a.Currency {
		if old.Balance.Funds != 0 || old.Balance.Reserved != 0 || old.Live > 0 || old.Arrears != 0 {
			return core.Reject(core.Conflict, fmt.Sprintf("account %q has money or calls: type and currency stay", a.ID))
		}
		if user := s.incompatibleReferrer(a); user != "" {
			return core.Reject(core.Conflict, fmt.Sprintf("account %q is used by %s, which its new type or currency does not fit", a.ID, user))
		}
	}
	if r := s.admitBranch(a, old); r.Code != core.OK {
		return r
	}
	if a.Agent != old.Agent {
		a.Moved = s.env.Now
	}
	var err error
	if a.Balance, err = old.Balance.Terms(a.Balance.Credit, a.AllowDebt || a.capped()); err != nil {
		return core.Invalidf("credit", "%v", err)
	}
	if a.Balance.Available() > old.Balance.Available() || a.Balance.Overdraft || a.MaxSpend != old.MaxSpend {
		s.calls.Funded(tx, a.ID)
	}
	return core.Outcome{}
}

// capped reports whether there is a limit on what we may owe a carrier. Such a carrier can be paid in advance, which
// makes its balance negative.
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
			return a.Type != Client || a.Currency != s.packages.Get(s.subscriptions.Get(by.ID).Package).Currency
		}
		return s.directory.Incompatible(a, by)
	})
}

// CheckPayer rejects an account that cannot pay for calls priced by the rate table: the account must be a customer, use
// the table's currency and be allowed to use the table.
func (s *State) CheckPayer(a *Account, table string) core.Outcome {
	if a.Type != Client {
		return core.Invalidf("account", "%q is no client", a.ID)
	}
	if t := s.rates.FindRateTable(table); t != nil && t.Currency != a.Currency {
		return core.Invalidf("rate_table", "%q is in %s, account %q in %s", table, t.Currency, a.ID, a.Currency)
	}
	return s.checkOwnPrices(a, table)
}

func (s *State) releaseAccount(tx *core.Tx, a *Account) core.Outcome {
	if a.Balance.Funds != 0 || a.Balance.Reserved != 0 {
		return core.Reject(core.Conflict, fmt.Sprintf("account %q has %s, of which %s are reserved", a.ID, a.Balance.Funds, a.Balance.Reserved))
	}
	if a.Arrears != 0 {
		return core.Reject(core.Conflict, fmt.Sprintf("account %q has arrears of %s: a payment or an adjustment settles them", a.ID, a.Arrears))
	}
	if s.calls.UsesAccount(a.ID) {
		return core.Reject(core.Conflict, fmt.Sprintf("account %q is used by a live call", a.ID))
	}
	s.dropPurchases(a.ID)
	s.fraud.ForgetAccount(tx, a.ID)
	return core.Outcome{}
}

// Expired reports whether the account has expired at the given time.
func (a *Account) Expired(at core.Time) bool { return a.Expiry != 0 && at >= a.Expiry }

// NextCall returns the account's calls-per-second window with one more call counted.
func (a *Account) NextCall(now core.Time) core.RateWindow {
	return core.RateWindow{Start: a.SecondWindow, Calls: a.SecondCalls}.After(now, time.Second)
}

// LowBalances scans up to [table.MaxPage] accounts whose IDs sort after the given ID. It calls f for each customer
// whose balance is below its own threshold or the system's, and for each carrier whose [Account.Headroom] is used up or
// below its threshold. Locked accounts are skipped. It returns the ID to continue after, or "" at the end.
func (s *State) LowBalances(after string, f func(*Account)) (next string) {
	seen := 0
	s.accounts.Ranked().Above(&after, func(id string) bool {
		a := s.accounts.Get(id)
		if least := cmp.Or(a.LowBalance, s.env.Params.LowBalance); least != 0 && a.Type == Client && !a.Locked && a.Balance.Funds < least {
			f(a)
		}
		if left, capped := a.Headroom(); capped && !a.Locked && (left <= 0 || left < a.LowBalance) {
			f(a)
		}
		if seen++; seen == table.MaxPage {
			next = id
		}
		return next == ""
	})
	return next
}

// Account returns the account with the given ID and reports whether it exists.
func (s *State) Account(id string) (Account, bool) { return table.Copy(s.accounts, id) }

// Accounts returns up to limit accounts whose IDs sort after the given ID, in ID order.
func (s *State) Accounts(after string, limit int) []Account {
	return table.Page(s.accounts, after, limit)
}

// FindAccount returns the stored account, or nil. The caller must not change the account or keep the pointer after the
// current log entry has been applied.
func (s *State) FindAccount(id string) *Account { return s.accounts.Get(id) }

// EditAccount returns the stored account for modification in place, or nil.
func (s *State) EditAccount(_ *core.Tx, id string) *Account { return s.accounts.Edit(id) }

// Moves returns a counter that changes whenever a pointer from [State.FindAccount] may have become invalid.
func (s *State) Moves() uint64 { return s.accounts.Moves() }
