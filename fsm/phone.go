package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/number"
	"tandem/fsm/route"
	"tandem/fsm/schema"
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
	Rules       NumberRules // apply to calls from the phone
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

	// The state machine maintains the following fields. A [Put] does not change them.
	LiveIn     uint32
	LiveOut    uint32
	CallsTotal uint64 // number of calls from the phone
	Month      Usage
	MonthEnd   Time // 0 if monthly usage is not tracked
}

var (
	contactCount = schema.Integer[uint8]("contacts", 0, maxContacts)
	aliasList    = schema.List(digitText, maxAliases).Normalised(number.List)
	phoneSecrets = schema.Secret(func(c *wire.Codec, v *[]Secret) { wire.Slice(c, v, maxSecrets, each) }, func(v *[]Secret) bool { return len(*v) > 0 })
)

var phoneEntity = Entity{
	Kind: SubjectPhone, Name: "phone", Path: "/phones", Key: "number",
	Help:  "An endpoint that registers",
	store: storeOf(maxPhones, validPhoneNumber, func(s *State) table[string, Phone] { return s.phones }),
}

// Subject implements [Record].
func (p *Phone) Subject() Subject { return Subject{SubjectPhone, p.Number} }

func (p *Phone) key() *string { return &p.Number }

// Describe implements [Record].
func (p *Phone) Describe(d *schema.Description) {
	d.Group("who")
	schema.Add(d, 1, "account", &p.Account, accountRef, "The client that pays for its calls").Required().Billing()
	schema.Add(d, 2, "rate_table", &p.RateTable, rateTableRef, "What its calls cost").Billing().Default("the account's").VOS("feeRateGroup")
	schema.Add(d, 3, "user", &p.User, nameText, "Whom it authenticates as").Default("its number").Billing()
	schema.Add(d, 4, "password", &p.Secrets, phoneSecrets, "At least 8 characters, and not its number; only digests for SIP_REALM are kept").Common().Billing()
	schema.Add(d, 5, "aliases", &p.Aliases, aliasList, "Further numbers (DID) that ring it, and that it may show as caller").Billing()
	d.Group("money")
	schema.Add(d, 20, "monthly_fee", &p.MonthlyFee, moneyAmount, "Charged at the start of each month").Billing().VOS("monthlyRentFee")
	schema.Add(d, 21, "monthly_min", &p.MonthlyMin, moneyAmount, "What its calls of a whole month fall short of it is charged at the end").Billing()
	schema.Add(d, 22, "monthly_max", &p.MonthlyMax, moneyAmount, "Most that its calls may cost in a month, before tax").Billing().Default("no limit")
	d.Group("limits")
	schema.Add(d, 30, "lock_in", &p.LockIn, schema.Bool, "It cannot be called").Common()
	schema.Add(d, 31, "lock_out", &p.LockOut, schema.Bool, "It cannot call").Common()
	schema.Add(d, 32, "max_in", &p.MaxIn, callCount, "Most calls to it at once").Default("no limit")
	schema.Add(d, 33, "max_out", &p.MaxOut, callCount, "Most calls from it at once").Default("no limit")
	schema.Add(d, 34, "max_calls", &p.MaxCalls, callCount, "Most calls of both kinds").Default("no limit")
	schema.Add(d, 35, "max_contacts", &p.MaxContacts, contactCount, "Most registered contacts").Default("10")
	schema.Add(d, 39, "time_rules", &p.TimeRules, timeRuleRefs, "What is different at some hours; the first that applies counts")
	d.Group("routing")
	schema.Add(d, 60, "routes", &p.Routes, routingRefs, "Routing gateways that it may use").Default("all")
	schema.Add(d, 61, "deny_routes", &p.DenyRoutes, schema.Bool, "Routes names those that it may not use")
	schema.Add(d, 62, "route_groups", &p.RouteGroups, gatewayGroupRefs, "Gateway groups whose members count as named in routes")
	schema.Add(d, 63, "route_order", &p.Order, routeOrder, "Keys by which its gateways are ranked: cost, asr, acd, pdd, load, prefix, priority, share").Default("ROUTE_ORDER")
	schema.Add(d, 64, "inbound_caller_plan", &p.InboundCallerPlan, dialPlan, "How the caller is rewritten in calls to it, such as 44:0")
	schema.Add(d, 65, "inbound_callee_plan", &p.InboundCalleePlan, dialPlan, "How the callee is rewritten in calls to it")
	describeLeg(d, &p.Media, &p.Source, &p.NAT, &p.Rules, &p.Profile)
}

func (p *Phone) fields(c *wire.Codec) {
	name(c, &p.Number)
	schema.Wire(c, p)
	c.U32(&p.LiveIn)
	c.U32(&p.LiveOut)
	c.Uint(&p.CallsTotal)
	x := c.Extra()
	wire.Add(&x, 10, &p.Month, each[Usage])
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

// Limits on phones.
const (
	maxPhones       = 1_000_000
	maxSecrets      = 8
	maxAliases      = 1000 // per phone
	maxAllAliases   = 1_000_000
	defaultContacts = 10
	maxContacts     = 32 // per phone
)

// phonePrefix is prepended to a phone's number to form its ID as the ingress or egress of a call. The IDs cannot
// collide, because a gateway ID never contains a colon.
const phonePrefix = "phone:"

// phoneNamed returns, for modification, the phone that an ingress or egress ID refers to, or nil if the ID does not
// name a phone.
func (s *State) phoneNamed(id string) *Phone {
	if n, ok := strings.CutPrefix(id, phonePrefix); ok {
		return s.phones.edit(n)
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

// ingress returns a mapping gateway that represents the phone when it makes a call.
func (p *Phone) ingress() *MappingGateway {
	return &MappingGateway{
		ID: phonePrefix + p.Number, Account: p.Account, Disabled: p.LockOut, MaxCalls: p.MaxOut, Live: p.LiveOut,
		Routes: p.Routes, DenyRoutes: p.DenyRoutes,
		RouteGroups: p.RouteGroups, Order: p.Order, TimeRules: p.TimeRules, Rules: p.Rules, RateTable: p.RateTable,
		Media: p.Media, Source: p.Source, NAT: p.NAT, Profile: p.Profile,
	}
}

// full reports whether the phone has reached MaxCalls.
func (p *Phone) full() bool { return p.MaxCalls > 0 && p.LiveIn+p.LiveOut >= p.MaxCalls }

// inside reports whether the call is a free call between two phones of the same account. Such calls are free unless
// PHONE_CALLS_PRICED is set.
func (s *State) inside(d *decision) bool {
	if d.phone == nil || s.set.PriceInside || d.throughGateway() {
		return false
	}
	callee := s.calledPhone(d.callee)
	return callee != nil && callee.Account == d.phone.Account
}

func validPhoneNumber(n string) error {
	if n == "" || number.Valid(n) != nil {
		return fmt.Errorf("%q: digits are needed", n)
	}
	return nil
}

func (p *Phone) admit(s *State, old *Phone) Result {
	if r := s.checkPayer(s.accounts.get(p.Account), p.RateTable); r.Code != OK {
		return r
	}
	if r := s.checkUsername(p.user(), p.Subject()); r.Code != OK {
		return r
	}
	for _, k := range p.Secrets {
		if k.Algorithm != "MD5" && k.Algorithm != "SHA-256" || len(k.HA1) == 0 {
			return invalid("password", "%d bytes for %q: want MD5 or SHA-256", len(k.HA1), k.Algorithm)
		}
	}
	if r := s.checkAliases(p); r.Code != OK {
		return r
	}
	plans, err := p.compile()
	if err != nil {
		return refuse(Invalid, clip(err.Error()))
	}
	id := phonePrefix + p.Number
	if old == nil { // count live calls left by a deleted phone with the same number
		p.LiveOut = s.countCalls(func(c *Call) bool { return c.Ingress == id })
		p.LiveIn = s.countCalls(func(c *Call) bool { return c.gateway() == id })
	} else if old.user() != p.user() {
		if slices.EqualFunc(p.Secrets, old.Secrets, func(a, b Secret) bool { return bytes.Equal(a.HA1, b.HA1) }) {
			p.Secrets = nil // the secrets belong to the previous user name
		}
		delete(s.ix.users, old.user())
	}
	s.ix.users[p.user()] = p.Number
	s.ix.plansIn[id] = plans
	s.ix.reachPhone(p, old)
	s.admitMonth(p, old)
	return Result{}
}

func (p *Phone) release(s *State) Result {
	s.closeMonth(p)
	for _, id := range slices.Clone(s.ix.bound[p.Number]) {
		s.unbind(bindingKey{p.Number, id})
	}
	delete(s.ix.users, p.user())
	delete(s.ix.plansIn, phonePrefix+p.Number)
	s.ix.reachPhone(&Phone{Number: p.Number}, p)
	return Result{}
}

// findPhone makes the registered contacts of phone p the candidates for a call, ordered by highest q value and then
// newest first. It rejects the call if the phone cannot receive it.
func (s *State) findPhone(d *decision, p *Phone) {
	payer := s.accounts.get(p.Account)
	switch {
	case p.LockIn && d.flags&FlagEmergency == 0:
		d.refuse(CalleeForbidden, "phone %s is locked", p.Number)
		return
	case s.set.VerifyCallee && !d.free && (payer == nil || payer.Locked || !payer.Balance.Overdraft && payer.Balance.Available() <= 0):
		d.refuse(CalleeOffline, "phone %s: its account %q has no money", p.Number, p.Account)
		return
	case p.MaxIn > 0 && p.LiveIn >= p.MaxIn, p.full():
		d.refuse(CalleeBusy, "phone %s: %d calls", p.Number, p.LiveIn+p.LiveOut)
		return
	}
	caller, callee := s.ix.plansToPhone[p.Number].apply(d.call, "inbound", d.caller, d.callee)
	for _, b := range s.reachable(p.Number) {
		to := Egress{
			Gateway: phonePrefix + p.Number, Via: b.Flow.Via, Source: p.Source, NAT: p.NAT, Media: p.Media,
			Profile: p.Profile, Contact: b.Contact, Path: b.Path, Flow: b.Flow,
		}
		if !b.Flow.Peer.IsZero() {
			to.Addrs = []Addr{b.Flow.Peer}
		}
		d.routes = append(d.routes, Candidate{Egress: &to, Caller: caller, Callee: callee})
		if len(d.routes) == maxCandidates {
			break
		}
	}
	if len(d.routes) == 0 {
		d.refuse(CalleeOffline, "phone %s is not registered", p.Number)
	}
}
