package directory

import (
	"bytes"
	"fmt"
	"slices"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/route"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Phone is a SIP endpoint that registers. After authenticating, it makes calls from its own number. It receives calls
// at its registered contacts.
type Phone struct {
	Number      string // the phone's ID, and the user part of its address of record
	User        string // authentication user name; empty means Extension, or else Number
	Domain      string // SIP domain; empty: none
	Extension   string // short number within Domain
	Internal    bool   // only the phones of Domain can dial Number
	Account     string // account that pays for its calls
	Secrets     []Secret
	LockIn      bool   // cannot receive calls
	LockOut     bool   // cannot make calls
	MaxIn       uint32 // limits on concurrent inbound, outbound and total calls; 0: no limit
	MaxOut      uint32
	MaxCalls    uint32
	MaxContacts uint8  // limit on registered contacts; 0: see SS_ENDPOINT_REGISTER_REPLACE
	RateTable   string // if set, overrides the account's rate table
	lists.RouteFilter
	// Rules holds the phone's number rules. The caller lists and caller prefixes apply to calls to the phone. All other
	// rules apply to calls from the phone.
	Rules      NumberRules
	Media      MediaMode
	Source     SourcePolicy
	NAT        bool
	Profile    Profile
	Order      route.Order // zero means the ROUTE_ORDER parameter
	TimeRules  []string
	MonthlyFee billing.Amount
	MonthlyMin billing.Amount
	MonthlyMax billing.Amount
	Aliases    []string // additional numbers (DIDs), sorted
	// InboundCallerPlan and InboundCalleePlan are the dial plans for calls to the phone.
	InboundCallerPlan, InboundCalleePlan []Transform
	PhoneServices

	// The state machine maintains the following fields. An fsm.Put does not change them.
	LiveIn      uint32
	LiveOut     uint32
	CallsTotal  uint64 // number of calls from the phone
	Month       ledger.Usage
	MonthEnd    core.Time // 0 if monthly usage is not tracked
	Layers      ledger.Layers
	Credentials []Credential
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
	Help:  "A phone is a SIP device that registers with a number and a password",
	New:   func(id string) core.Record { return &Phone{Number: id} },
	Roles: []schema.Role{{Name: "phone"}},
}

// Subject implements [core.Record].
func (p *Phone) Subject() core.Subject { return core.Subject{Kind: core.SubjectPhone, ID: p.Number} }

// Describe implements [core.Record].
func (p *Phone) Describe(d *schema.Description) {
	d.Group("login and numbers")
	schema.Add(d, 1, "account", &p.Account, core.AccountRef,
		"The customer that pays for these calls").
		Label("Customer account").Naming("customer").Required()
	schema.Add(d, 2, "rate_table", &p.RateTable, core.RateTableRef,
		"Price these calls with this rate table instead of the account's rate table").
		Label("Own rate table").Default("the account's rate table").Inherit("account").VOS("feeRateGroup")
	schema.Add(d, 3, "user", &p.User, core.NameText,
		"The user name with which the phone authenticates").
		Label("SIP user name").Example("alice").Default("the phone's extension, or else its number")
	schema.Add(d, 4, "password", &p.Secrets, phoneSecrets,
		"At least 8 characters. It must not contain the user name or phone number, and cannot be displayed after it is saved").
		Label("SIP password").Basic()
	schema.Add(d, 5, "aliases", &p.Aliases, aliasList,
		"Calls to these numbers also ring this phone, and the phone may use them as its caller ID").
		Label("Additional numbers (DIDs)").Example("442079460001,442079460002")
	schema.Add(d, 6, "domain", &p.Domain, domainRef,
		"The SIP domain in which the phone registers and dials extensions. After a change, set the password again").
		Label("SIP domain").Default("no domain")
	schema.Add(d, 7, "extension", &p.Extension, core.DigitText,
		"The short number by which the other phones of the domain call this phone. Other domains may use the same extension").
		Label("Extension number").Example("100")
	schema.Add(d, 8, "internal", &p.Internal, schema.Bool,
		"Let only the phones of the same domain call this phone's number. Anyone can still call its additional numbers (DIDs)").
		Label("Internal number only")
	d.Group("monthly charges")
	schema.Add(d, 20, "monthly_fee", &p.MonthlyFee, core.MoneyAmount,
		"A fee that is charged to the phone's account at the start of each month").
		Label("Monthly fee").Example("5.00").VOS("monthlyRentFee")
	schema.Add(d, 21, "monthly_min", &p.MonthlyMin, core.MoneyAmount,
		"If the phone's calls cost less than this in a full month, the shortfall is charged at the end of the month").
		Label("Minimum monthly spend").Example("10.00")
	schema.Add(d, 22, "monthly_max", &p.MonthlyMax, core.MoneyAmount,
		"Reject calls once the phone has spent this much in a month, before tax").
		Label("Monthly spending limit").Example("100.00").Default("no limit")
	d.Group("call limits")
	schema.Add(d, 30, "lock_in", &p.LockIn, schema.Bool,
		"Reject all calls to this phone").
		Label("Block incoming calls").Basic()
	schema.Add(d, 31, "lock_out", &p.LockOut, schema.Bool,
		"Reject all calls from this phone").
		Label("Block outgoing calls").Basic()
	schema.Add(d, 32, "max_in", &p.MaxIn, core.CallCount,
		"The highest number of concurrent calls to this phone").
		Label("Incoming call limit").Default("no limit")
	schema.Add(d, 33, "max_out", &p.MaxOut, core.CallCount,
		"The highest number of concurrent calls from this phone").
		Label("Outgoing call limit").Default("no limit")
	schema.Add(d, 34, "max_calls", &p.MaxCalls, core.CallCount,
		"The highest number of incoming and outgoing calls together").
		Label("Concurrent call limit").Default("no limit")
	schema.Add(d, 35, "max_contacts", &p.MaxContacts, contactCount,
		"How many devices may be registered for this phone at the same time").
		Label("Registered device limit").Default("10, or 1 if SS_ENDPOINT_REGISTER_REPLACE is set")
	schema.Add(d, 39, "time_rules", &p.TimeRules, timeRuleRefs,
		"Rules that change limits and number rules during certain hours. The first rule whose hours match applies").
		Label("Time rules")
	p.describeRouting(d)
	p.PhoneServices.describe(d)
	describeLeg(d, &p.Media, &p.Source, &p.NAT, &p.Rules, &p.Profile)
}

// describeRouting describes where calls from the phone may go and how calls to it are rewritten.
func (p *Phone) describeRouting(d *schema.Description) {
	d.Group("route selection")
	p.RouteFilter.Describe(d, 60)
	schema.Add(d, 63, "route_order", &p.Order, routeOrder,
		"The criteria by which routing gateways are sorted, most important first. Choose from \"cost\", \"asr\", "+
			"\"acd\", \"pdd\", \"load\", \"prefix\", \"priority\" and \"share\". Put \"cost\" first for least-cost routing").
		Label("Route order").Example("cost,asr").Default("prefix,priority,share").Inherit("ROUTE_ORDER")
	schema.Add(d, 64, "inbound_caller_plan", &p.InboundCallerPlan, dialPlan,
		"Rules that rewrite the caller number in calls to this phone").
		Label("Incoming caller dial plan").Example("44:0")
	schema.Add(d, 65, "inbound_callee_plan", &p.InboundCalleePlan, dialPlan,
		"Rules that rewrite the called number in calls to this phone").
		Label("Incoming callee dial plan").Example("44:0")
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
	p.Layers.AddTo(&x, 14)
	wire.AddSlice(&x, 30, &p.Credentials, MaxCredentials, core.WireEach[Credential])
	x.End()
}

// Secret is used to verify a phone's response to a digest challenge. It holds the hash of user name, realm and password
// (HA1, RFC 7616 section 3.4.2), never the password itself.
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

// editPhone returns the phone with the given number for modification, or nil. The number is empty for most calls.
func (s *State) editPhone(n string) *Phone {
	if n == "" {
		return nil
	}
	return s.phones.Edit(n)
}

// Ingress returns the phone's settings in the form of a mapping gateway, so that its calls are handled like a
// gateway's.
func (p *Phone) Ingress() *MappingGateway {
	rules := p.Rules
	rules.AllowCaller, rules.CallerWhite = nil, "" // on a phone, these rules filter incoming calls instead
	return &MappingGateway{
		ID: core.PhoneID(p.Number), Account: p.Account, Disabled: p.LockOut, MaxCalls: p.MaxOut, Live: p.LiveOut,
		RouteFilter: p.RouteFilter, Order: p.Order, TimeRules: p.TimeRules, Rules: rules, RateTable: p.RateTable,
		Media: p.Media, Source: p.Source, NAT: p.NAT, Profile: p.Profile,
	}
}

// Device returns the mapping gateway or phone with the given ID (see [core.PhoneID]), or nil. For a phone, the first
// result holds the settings that a phone shares with a mapping gateway. The results must not be modified.
func (s *State) Device(id string) (*MappingGateway, *Phone) {
	if p := s.phones.Get(core.PhoneOf(id)); p != nil {
		return p.Ingress(), p
	}
	return s.mappings.Get(id), nil
}

// Full reports whether the phone has reached MaxCalls.
func (p *Phone) Full() bool { return p.MaxCalls > 0 && p.LiveIn+p.LiveOut >= p.MaxCalls }

func validPhoneNumber(n string) error {
	if n == "" || number.Valid(n) != nil {
		return fmt.Errorf("%q is not a valid number: use digits only", n)
	}
	return nil
}

// CheckPhone checks a phone against the rest of the state. It changes nothing.
func (s *State) CheckPhone(p *Phone) core.Outcome {
	_, o := s.checkPhone(p)
	return o
}

// checkPhone is like CheckPhone, but also returns the phone's compiled dial plans.
func (s *State) checkPhone(p *Phone) (none Plans, _ core.Outcome) {
	if r := checkProtocol(p, SIP, &p.Profile); r.Code != core.OK {
		return none, r
	}
	if r := s.ledger.CheckPayer(s.ledger.FindAccount(p.Account), p.RateTable); r.Code != core.OK {
		return none, r
	}
	if r := s.checkDomain(p); r.Code != core.OK {
		return none, r
	}
	if r := s.checkUsername(p.Login(), p.Subject()); r.Code != core.OK {
		return none, r
	}
	for _, k := range p.Secrets {
		if k.Algorithm != "MD5" && k.Algorithm != "SHA-256" || len(k.HA1) == 0 {
			return none, core.Invalidf("password", "invalid password hash of %d bytes for algorithm %q: use MD5 or SHA-256", len(k.HA1), k.Algorithm)
		}
	}
	if r := s.checkAliases(p); r.Code != core.OK {
		return none, r
	}
	if r := s.checkServices(&p.PhoneServices); r.Code != core.OK {
		return none, r
	}
	plans, err := p.compile()
	if err != nil {
		return none, core.Reject(core.Invalid, err.Error())
	}
	return plans, core.Outcome{}
}

func (s *State) admitPhone(tx *core.Tx, p, old *Phone) core.Outcome {
	plans, o := s.checkPhone(p)
	if o.Code != core.OK {
		return o
	}
	id := core.PhoneID(p.Number)
	samePassword := old == nil || slices.EqualFunc(p.Secrets, old.Secrets, func(a, b Secret) bool { return bytes.Equal(a.HA1, b.HA1) })
	if old == nil { // count live calls left by a deleted phone with the same number
		p.LiveOut = s.calls.CountFrom(id)
		p.LiveIn = s.calls.CountTo(id)
	} else if old.Login() != p.Login() {
		if samePassword {
			p.Secrets = nil // the secrets belong to the previous user name
		}
		delete(s.ix.users, old.Login())
	}
	if old != nil && (!samePassword || old.Login() != p.Login()) {
		s.unbindAll(tx, p.Number)
	}
	if old != nil && (!samePassword || old.Login() != p.Login() || old.Account != p.Account) {
		s.revokeCredentials(tx, p)
	}
	s.ix.users[p.Login()] = p.Number
	s.ix.plansIn[id] = plans
	s.ix.reachPhone(p, old)
	s.ix.noteListing(p.Subject(), &p.Profile)
	s.admitMonth(tx, p, old)
	return core.Outcome{}
}

func (s *State) releasePhone(tx *core.Tx, p *Phone) core.Outcome {
	s.closeMonth(tx, p)
	s.ix.noteListing(p.Subject(), nil)
	s.unbindAll(tx, p.Number)
	delete(s.ix.users, p.Login())
	delete(s.ix.plansIn, core.PhoneID(p.Number))
	s.ix.reachPhone(&Phone{Number: p.Number}, p)
	return core.Outcome{}
}

// Phone returns a phone by its number.
func (s *State) Phone(n string) (Phone, bool) { return table.Copy(s.phones, n) }

// PhoneOf returns the phone that authenticates with the given [LoginName].
func (s *State) PhoneOf(user string) (Phone, bool) { return table.Copy(s.phones, s.ix.users[user]) }

// Phones returns up to limit phones whose numbers sort after the given number, in order.
func (s *State) Phones(after string, limit int) []Phone { return table.Page(s.phones, after, limit) }

// FindPhone returns the stored phone, or nil. The caller must not change the phone or keep the pointer after the
// current log entry has been applied.
func (s *State) FindPhone(id string) *Phone { return s.phones.Get(id) }

// EditPhone returns the stored phone for modification in place, or nil.
func (s *State) EditPhone(_ *core.Tx, id string) *Phone { return s.phones.Edit(id) }

// RegisteredElsewhere reports whether a call from a phone comes from an IP address other than those at which the phone
// is registered. It always returns false if the system allows several devices per phone, or if the phone has no
// registration.
func (s *State) RegisteredElsewhere(phone string, source core.Addr) bool {
	if s.env.Params.ReplaceBindings == core.SeveralDevices {
		return false
	}
	devices := s.Reachable(phone)
	return len(devices) > 0 && !slices.ContainsFunc(devices, func(b *Binding) bool { return b.Flow.Peer.IP == source.IP })
}
