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

// Phone is an endpoint that registers: it calls with its own number, after it has
// authenticated, and is called at its contacts.
type Phone struct {
	Number      string // its name, and the user part of its address of record
	User        string // whom it authenticates as; empty: Number
	Account     string // pays
	Secrets     []Secret
	LockIn      bool   // cannot be called
	LockOut     bool   // cannot call
	MaxIn       uint32 // calls at once to it, from it, and of both kinds; 0: none
	MaxOut      uint32
	MaxCalls    uint32
	MaxContacts uint8  // 0: 10
	RateTable   string // overrides the account's; empty: the account's
	Routes      []string
	DenyRoutes  bool        // Routes names those that are forbidden, not those allowed
	Rules       NumberRules // of its own calls
	Media       MediaMode
	Source      SourcePolicy
	NAT         bool
	Profile     Profile
	RouteGroups []string    // as Routes, for whole groups
	Order       route.Order // zero: ROUTE_ORDER
	TimeRules   []string
	MonthlyFee  billing.Amount
	MonthlyMin  billing.Amount
	MonthlyMax  billing.Amount
	Aliases     []string // further numbers, sorted
	// The dial plans of calls to it.
	InboundCallerPlan, InboundCalleePlan []Transform

	// What the state keeps, and no [Put] changes.
	LiveIn     uint32
	LiveOut    uint32
	CallsTotal uint64 // from it
	Month      Usage
	MonthEnd   Time // 0: nothing is counted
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

// Secret is what checks a phone's answer to a challenge: the hash of user, realm
// and password (HA1, RFC 7616 section 3.4.2), never the password.
type Secret struct {
	Algorithm string // "MD5" or "SHA-256"
	Realm     string
	HA1       []byte // sealed by the node that took the password: Apply cannot read it
}

// Bounds of phones.
const (
	maxPhones       = 1_000_000
	maxSecrets      = 8
	maxAliases      = 1000 // of one phone
	maxAllAliases   = 1_000_000
	defaultContacts = 10
	maxContacts     = 32 // of one phone
)

// phonePrefix makes the name of a phone as an ingress or egress of calls. No
// gateway's name has a colon.
const phonePrefix = "phone:"

// phoneNamed returns the phone that an ingress or egress of a call is, or nil.
func (s *State) phoneNamed(id string) *Phone {
	if n, ok := strings.CutPrefix(id, phonePrefix); ok {
		return s.phones.edit(n)
	}
	return nil
}

// user returns whom the phone authenticates as.
func (p *Phone) user() string {
	if p.User == "" {
		return p.Number
	}
	return p.User
}

// ingress is the phone as the one who calls.
func (p *Phone) ingress() *MappingGateway {
	return &MappingGateway{
		ID: phonePrefix + p.Number, Account: p.Account, Disabled: p.LockOut, MaxCalls: p.MaxOut, Live: p.LiveOut,
		Routes: p.Routes, DenyRoutes: p.DenyRoutes,
		RouteGroups: p.RouteGroups, Order: p.Order, TimeRules: p.TimeRules, Rules: p.Rules, RateTable: p.RateTable,
		Media: p.Media, Source: p.Source, NAT: p.NAT, Profile: p.Profile,
	}
}

// full reports that the phone has as many calls as it may.
func (p *Phone) full() bool { return p.MaxCalls > 0 && p.LiveIn+p.LiveOut >= p.MaxCalls }

// inside reports a call between two phones of one account, which costs nothing unless
// the operator wants it to.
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
	if old == nil { // calls of a phone that was deleted under them count again
		p.LiveOut = s.countCalls(func(c *Call) bool { return c.Ingress == id })
		p.LiveIn = s.countCalls(func(c *Call) bool { return c.gateway() == id })
	} else if old.user() != p.user() {
		if slices.EqualFunc(p.Secrets, old.Secrets, func(a, b Secret) bool { return bytes.Equal(a.HA1, b.HA1) }) {
			p.Secrets = nil // they were another user's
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

// findPhone makes the contacts of a phone the candidates of a call to it: those
// with the highest q first, of them the newest.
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
