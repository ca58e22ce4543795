package directory

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/route"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Phone is a SIP endpoint that registers. After authenticating, it makes calls from its own number. It receives calls
// at its registered contacts.
type Phone struct {
	Number      string // its ID, and the user part of its address of record
	User        string // authentication user name; empty means Number
	Account     string // account that pays for its calls
	Secrets     []Secret
	LockIn      bool   // cannot receive calls
	LockOut     bool   // cannot make calls
	MaxIn       uint32 // limits on concurrent inbound, outbound and total calls; 0: no limit
	MaxOut      uint32
	MaxCalls    uint32
	MaxContacts uint8  // limit on registered contacts; 0 means 10
	RateTable   string // if set, overrides the account's rate table
	Routes      []string
	DenyRoutes  bool        // treat Routes as a deny list instead of an allow list
	Rules       NumberRules // number rules for calls from the phone
	Media       MediaMode
	Source      SourcePolicy
	NAT         bool
	Profile     Profile
	RouteGroups []string    // like Routes, but names gateway groups
	Order       route.Order // zero means the ROUTE_ORDER parameter
	TimeRules   []string
	MonthlyFee  billing.Amount
	MonthlyMin  billing.Amount
	MonthlyMax  billing.Amount
	Aliases     []string // additional numbers (DIDs), sorted
	// InboundCallerPlan and InboundCalleePlan are the dial plans for calls to the phone.
	InboundCallerPlan, InboundCalleePlan []Transform

	// The state machine maintains the following fields. An fsm.Put does not change them.
	LiveIn     uint32
	LiveOut    uint32
	CallsTotal uint64 // number of calls from the phone
	Month      ledger.Usage
	MonthEnd   core.Time // 0 if monthly usage is not tracked
}

var (
	contactCount = schema.Integer[uint8]("contacts", 0, maxContacts)
	aliasList    = schema.List(core.DigitText, maxAliases).Normalised(number.List)
	phoneSecrets = schema.Secret(
		func(c *wire.Codec, v *[]Secret) { wire.Slice(c, v, maxSecrets, core.WireEach) },
		func(v *[]Secret) bool { return len(*v) > 0 })
)

// PhoneEntity describes the phone as an entity.
var PhoneEntity = core.Entity{
	Kind: core.SubjectPhone, Path: "/phones", Key: "number",
	Help: "An endpoint that registers",
	New:  func(id string) core.Record { return &Phone{Number: id} },
}

// Subject implements [core.Record].
func (p *Phone) Subject() core.Subject { return core.Subject{Kind: core.SubjectPhone, ID: p.Number} }

// Describe implements [core.Record].
func (p *Phone) Describe(d *schema.Description) {
	d.Group("who")
	schema.Add(d, 1, "account", &p.Account, core.AccountRef, "The client that pays for its calls").Required().Billing()
	schema.Add(d, 2, "rate_table", &p.RateTable, core.RateTableRef, "What its calls cost").Billing().Default("the account's").VOS("feeRateGroup")
	schema.Add(d, 3, "user", &p.User, core.NameText, "Whom it authenticates as").Default("its number").Billing()
	schema.Add(d, 4, "password", &p.Secrets, phoneSecrets, "At least 8 characters, and not its number; only digests for SIP_REALM are kept").Common().Billing()
	schema.Add(d, 5, "aliases", &p.Aliases, aliasList, "Further numbers (DID) that ring it, and that it may show as caller").Billing()
	d.Group("money")
	schema.Add(d, 20, "monthly_fee", &p.MonthlyFee, core.MoneyAmount, "Charged at the start of each month").Billing().VOS("monthlyRentFee")
	schema.Add(d, 21, "monthly_min", &p.MonthlyMin, core.MoneyAmount, "What its calls of a whole month fall short of it is charged at the end").Billing()
	schema.Add(d, 22, "monthly_max", &p.MonthlyMax, core.MoneyAmount, "Most that its calls may cost in a month, before tax").Billing().Default("no limit")
	d.Group("limits")
	schema.Add(d, 30, "lock_in", &p.LockIn, schema.Bool, "It cannot be called").Common()
	schema.Add(d, 31, "lock_out", &p.LockOut, schema.Bool, "It cannot call").Common()
	schema.Add(d, 32, "max_in", &p.MaxIn, core.CallCount, "Most calls to it at once").Default("no limit")
	schema.Add(d, 33, "max_out", &p.MaxOut, core.CallCount, "Most calls from it at once").Default("no limit")
	schema.Add(d, 34, "max_calls", &p.MaxCalls, core.CallCount, "Most calls of both kinds").Default("no limit")
	schema.Add(d, 35, "max_contacts", &p.MaxContacts, contactCount, "Most registered contacts").Default("10")
	schema.Add(d, 39, "time_rules", &p.TimeRules, timeRuleRefs, "What is different at some hours; the first that applies counts")
	d.Group("routing")
	schema.Add(d, 60, "routes", &p.Routes, core.RoutingRefs, "Routing gateways that it may use").Default("all")
	schema.Add(d, 61, "deny_routes", &p.DenyRoutes, schema.Bool, "Routes names those that it may not use")
	schema.Add(d, 62, "route_groups", &p.RouteGroups, gatewayGroupRefs, "Gateway groups whose members count as named in routes")
	schema.Add(d, 63, "route_order", &p.Order, routeOrder, "Keys by which its gateways are ranked: cost, asr, acd, pdd, load, prefix, priority, share").Default("ROUTE_ORDER")
	schema.Add(d, 64, "inbound_caller_plan", &p.InboundCallerPlan, dialPlan, "How the caller is rewritten in calls to it, such as 44:0")
	schema.Add(d, 65, "inbound_callee_plan", &p.InboundCalleePlan, dialPlan, "How the callee is rewritten in calls to it")
	describeLeg(d, &p.Media, &p.Source, &p.NAT, &p.Rules, &p.Profile)
}

// Fields implements [core.Encodable].
func (p *Phone) Fields(c *wire.Codec) {
	core.WireName(c, &p.Number)
	schema.Wire(c, p)
	c.U32(&p.LiveIn)
	c.U32(&p.LiveOut)
	c.Uint(&p.CallsTotal)
	x := c.Extra()
	wire.Add(&x, 10, &p.Month, core.WireEach[ledger.Usage])
	wire.Add(&x, 11, &p.MonthEnd, wire.Int)
	x.End()
}

// Secret verifies a phone's response to a digest challenge. It holds the hash of user name, realm and password (HA1,
// RFC 7616 section 3.4.2), never the password itself.
type Secret struct {
	Algorithm string // "MD5" or "SHA-256"
	Realm     string
	HA1       []byte // encrypted by the node that got the password; Apply cannot read it
}

// Fields implements [core.Encodable].
func (k *Secret) Fields(c *wire.Codec) {
	core.WireName(c, &k.Algorithm)
	core.WireRaw(c, &k.Realm)
	c.Bytes(&k.HA1, core.MaxSealed)
	c.Extra().End()
}

// Limits on phones.
const (
	maxPhones       = 1_000_000
	maxSecrets      = 8
	maxAliases      = 1000 // per phone
	maxAllAliases   = 1_000_000
	defaultContacts = 10
	maxContacts     = 32 // per phone
)

// phoneNamed returns the phone for modification if id, the gateway ID of a call leg, is [core.PhonePrefix] followed by
// the phone's number. Otherwise it returns nil.
func (s *State) phoneNamed(id string) *Phone {
	if n, ok := strings.CutPrefix(id, core.PhonePrefix); ok {
		return s.phones.Edit(n)
	}
	return nil
}

// user returns the phone's authentication user name.
func (p *Phone) user() string {
	if p.User == "" {
		return p.Number
	}
	return p.User
}

// Ingress returns a mapping gateway that represents the phone when it makes a call.
func (p *Phone) Ingress() *MappingGateway {
	return &MappingGateway{
		ID: core.PhonePrefix + p.Number, Account: p.Account, Disabled: p.LockOut, MaxCalls: p.MaxOut, Live: p.LiveOut,
		Routes: p.Routes, DenyRoutes: p.DenyRoutes,
		RouteGroups: p.RouteGroups, Order: p.Order, TimeRules: p.TimeRules, Rules: p.Rules, RateTable: p.RateTable,
		Media: p.Media, Source: p.Source, NAT: p.NAT, Profile: p.Profile,
	}
}

// Full reports whether the phone has reached MaxCalls.
func (p *Phone) Full() bool { return p.MaxCalls > 0 && p.LiveIn+p.LiveOut >= p.MaxCalls }

func validPhoneNumber(n string) error {
	if n == "" || number.Valid(n) != nil {
		return fmt.Errorf("%q: digits are needed", n)
	}
	return nil
}

func (s *State) admitPhone(tx *core.Tx, p, old *Phone) core.Outcome {
	if r := s.ledger.CheckPayer(s.ledger.FindAccount(p.Account), p.RateTable); r.Code != core.OK {
		return r
	}
	if r := s.checkUsername(p.user(), p.Subject()); r.Code != core.OK {
		return r
	}
	for _, k := range p.Secrets {
		if k.Algorithm != "MD5" && k.Algorithm != "SHA-256" || len(k.HA1) == 0 {
			return core.Invalidf("password", "%d bytes for %q: want MD5 or SHA-256", len(k.HA1), k.Algorithm)
		}
	}
	if r := s.checkAliases(p); r.Code != core.OK {
		return r
	}
	plans, err := p.compile()
	if err != nil {
		return core.Reject(core.Invalid, err.Error())
	}
	id := core.PhonePrefix + p.Number
	if old == nil { // count live calls left by a deleted phone with the same number
		p.LiveOut = s.calls.CountFrom(id)
		p.LiveIn = s.calls.CountTo(id)
	} else if old.user() != p.user() {
		if slices.EqualFunc(p.Secrets, old.Secrets, func(a, b Secret) bool { return bytes.Equal(a.HA1, b.HA1) }) {
			p.Secrets = nil // the secrets belong to the previous user name
		}
		delete(s.ix.users, old.user())
	}
	s.ix.users[p.user()] = p.Number
	s.ix.plansIn[id] = plans
	s.ix.reachPhone(p, old)
	s.admitMonth(tx, p, old)
	return core.Outcome{}
}

func (s *State) releasePhone(tx *core.Tx, p *Phone) core.Outcome {
	s.closeMonth(tx, p)
	for _, id := range slices.Clone(s.ix.bound[p.Number]) {
		s.unbind(tx, bindingKey{p.Number, id})
	}
	delete(s.ix.users, p.user())
	delete(s.ix.plansIn, core.PhonePrefix+p.Number)
	s.ix.reachPhone(&Phone{Number: p.Number}, p)
	return core.Outcome{}
}

// Phone returns a phone by its number.
func (s *State) Phone(n string) (Phone, bool) { return table.Copy(s.phones, n) }

// PhoneOf returns the phone that authenticates with the given username.
func (s *State) PhoneOf(user string) (Phone, bool) { return table.Copy(s.phones, s.ix.users[user]) }

// Phones returns up to limit phones whose numbers sort after the given number, in order.
func (s *State) Phones(after string, limit int) []Phone { return table.Page(s.phones, after, limit) }

// FindPhone returns the stored phone, or nil. The caller must not change the phone or keep the pointer after the
// current log entry has been applied.
func (s *State) FindPhone(id string) *Phone { return s.phones.Get(id) }

// EditPhone returns the stored phone for modification in place, or nil.
func (s *State) EditPhone(_ *core.Tx, id string) *Phone { return s.phones.Edit(id) }
