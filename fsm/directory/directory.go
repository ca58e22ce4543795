// Package directory owns the endpoints of calls: mapping gateways (inbound trunks), routing gateways (outbound trunks),
// gateway groups, phones with their registrations, time rules and number lookups. It also keeps their call counters and
// quality statistics.
//
// It does not route or admit calls. Package calls does that with the facts that it reads from [State].
package directory

import (
	"errors"
	"fmt"

	"tandem/fsm/core"
	"tandem/fsm/headers"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/table"
)

const maxGateways = 20_000 // applies to mapping gateways, routing gateways and gateway groups separately

// State holds the gateways and phones.
type State struct {
	env     *core.Env
	members *members.State
	lists   *lists.State
	rates   *rates.State
	ledger  *ledger.State

	mappings      table.Table[string, MappingGateway]
	routings      table.Table[string, RoutingGateway]
	gatewayGroups table.Table[string, GatewayGroup]
	timeRules     table.Table[string, TimeRule]
	domains       table.Table[string, Domain]
	headerRules   table.Table[string, headers.Rule]
	phones        table.Table[string, Phone]
	bindings      table.Table[bindingKey, Binding]
	meters        table.Table[meterKey, meter]
	lookups       table.Table[string, Lookup]
	calls         Calls
	dids          DIDs

	ix indexes
}

// indexes are derived from the tables. They are not part of a snapshot, so they must not depend on the order in which
// the records were written.
type indexes struct {
	blacklists map[string]map[Blacklists]int  // number of mapping gateways, by account and black lists
	delivering map[string]int                 // number of enabled gateways that deliver calls to DIDs, by account
	egresses   map[string]map[string]struct{} // IDs of the routing gateways, by account
	troubled   map[string]struct{}            // see TroubledGateways

	meterShares  core.Shares
	sources      sourceIndex
	ownPorts     sourceIndex           // the mapping gateways with a password that name their IP address and port
	routes       *RouteIndex           // nil until built on first use
	listing      map[core.Subject]bool // the routing gateways and phones that have a pass list
	plansIn      map[string]Plans      // dial plans by mapping gateway
	out          map[string]RouteData  // data derived from each routing gateway's settings, by gateway ID
	plansTimed   map[string]Plans      // dial plans by time rule
	plansToPhone map[string]Plans      // dial plans for calls to a phone, for the phones that have any
	logins       map[string]string     // mapping gateway IDs by authentication user name
	users        map[string]string     // phone numbers by login name
	extensions   map[extension]string  // phone numbers by domain and extension
	aliases      lists.Claims          // phones by their additional numbers
	bound        map[string][]string   // sorted binding IDs by phone number
	expiring     core.Schedule[bindingKey]
	dynamic      map[string]string           // IDs of the routing gateways that register with us, by user name
	lapsing      core.Schedule[core.Subject] // when the registration of each gateway expires
	meters       core.Schedule[meterKey]     // when each quality meter is next checked for being empty
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env, members *members.State, lists *lists.State, rates *rates.State, ledger *ledger.State) *State {
	s := &State{env: env, members: members, lists: lists, rates: rates, ledger: ledger}
	s.mappings = core.AddStore(env, core.RecordMapping, MappingGatewayEntity, core.StoreRules[MappingGateway]{
		Limit: maxGateways, ValidID: core.ValidName, Admit: s.admitMappingGateway, Release: s.releaseMappingGateway,
	})
	s.routings = core.AddStore(env, core.RecordRouting, RoutingGatewayEntity, core.StoreRules[RoutingGateway]{
		Limit: maxGateways, ValidID: core.ValidName, Admit: s.admitRoutingGateway, Release: s.releaseRoutingGateway,
		Workable: (*RoutingGateway).workable,
	})
	s.gatewayGroups = core.AddStore(env, core.RecordGatewayGroup, GatewayGroupEntity, core.StoreRules[GatewayGroup]{
		Limit: maxGateways, ValidID: core.ValidName, Shared: true,
	})
	s.timeRules = core.AddStore(env, core.RecordTimeRule, TimeRuleEntity, core.StoreRules[TimeRule]{
		Limit: maxTimeRules, ValidID: core.ValidName, Admit: s.admitTimeRule, Release: s.releaseTimeRule,
	})
	s.headerRules = core.AddStore(env, core.RecordHeaderRule, headers.RuleEntity, core.StoreRules[headers.Rule]{
		Limit: maxHeaderRules, ValidID: core.ValidName, Admit: admitHeaderRule,
	})
	s.phones = core.AddStore(env, core.RecordPhone, PhoneEntity, core.StoreRules[Phone]{
		Limit: maxPhones, ValidID: validPhoneNumber, Admit: s.admitPhone, Release: s.releasePhone,
	})
	s.bindings = table.Add(&env.Tables, table.Shape[bindingKey, Binding]{
		Kind: core.RecordBinding, Key: (*bindingKey).Fields, Value: (*Binding).Fields, Order: bindingKey.compare,
	})
	s.meters = table.Add(&env.Tables, table.Shape[meterKey, meter]{
		Kind: core.RecordMeter, Key: (*meterKey).Fields, Value: (*meter).Fields, Order: meterKey.compare,
	})
	s.lookups = core.AddStore(env, core.RecordLookup, LookupEntity, core.StoreRules[Lookup]{
		Limit: MaxLookups, ValidID: core.ValidName, Admit: s.admitLookup,
	})
	s.domains = core.AddStore(env, core.RecordDomain, DomainEntity, core.StoreRules[Domain]{
		Limit: maxDomains, ValidID: validDomain, Admit: s.admitDomain,
	})
	return s
}

// Connect gives the state access to the live calls. It must be called before any other method.
func (s *State) Connect(calls Calls, dids DIDs) { s.calls, s.dids = calls, dids }

// Reindex builds the indexes from the tables. It must be called after the tables have been loaded. The ledger must be
// reindexed first, because phones add their monthly charges to the ledger's schedule.
func (s *State) Reindex(tx *core.Tx) {
	s.ix = indexes{
		sources: sourceIndex{nets: map[core.Prefix][]source{}}, out: map[string]RouteData{}, listing: map[core.Subject]bool{},
		plansIn: map[string]Plans{}, plansTimed: map[string]Plans{}, plansToPhone: map[string]Plans{},
		logins: map[string]string{}, users: map[string]string{}, aliases: lists.Claims{}, bound: map[string][]string{},
		expiring: core.NewSchedule(bindingKey.compare), meters: core.NewSchedule(meterKey.compare), blacklists: map[string]map[Blacklists]int{},
		extensions: map[extension]string{}, dynamic: map[string]string{}, lapsing: core.NewSchedule(compareSubjects),
		delivering: map[string]int{}, ownPorts: sourceIndex{nets: map[core.Prefix][]source{}},
		egresses: map[string]map[string]struct{}{}, troubled: map[string]struct{}{},
	}
	s.mappings.Each(func(id string, g *MappingGateway) {
		s.ix.known(g)
		s.countDelivering(g.deliverer(), +1)
		s.ix.plansIn[id] = mustCompile(&g.Rules, false)
	})
	s.routings.Each(func(id string, g *RoutingGateway) {
		s.ix.noteListing(g.Subject(), &g.Profile)
		s.ix.out[id] = g.routeData(mustCompile(&g.Rules, true))
		s.ix.replaceDynamic(g, g)
		s.ix.own(g)
		s.noteTrouble(g)
		s.countDelivering(g.deliverer(), +1)
	})
	for _, gateway := range s.registeredGateways() {
		s.ix.lapsing.Add(s.bindingOf(gateway).Expires, gateway)
	}
	s.timeRules.Each(func(id string, t *TimeRule) { s.ix.plansTimed[id] = mustCompile(&t.Rules, false) })
	s.phones.Each(func(n string, p *Phone) {
		s.ix.users[p.Login()] = n
		s.ix.plansIn[core.PhoneID(n)] = mustCompile(&p.Rules, false)
		s.ix.reachPhone(p, nil)
		s.ix.noteListing(p.Subject(), &p.Profile)
		s.ledger.ScheduleBooking(tx, p.MonthEnd, p.Subject())
	})
	s.bindings.Each(func(k bindingKey, b *Binding) {
		s.ix.bind(k)
		s.ix.expiring.Add(b.Expires, k)
	})
	s.meters.Each(func(k meterKey, m *meter) {
		s.ix.meters.Add(m.Review, k)
		s.ix.meterShares.Add(m.Branch, 1)
	})
}

// Verify checks the loaded records for faults that would make Reindex or a command panic.
func (s *State) Verify() error {
	var errs []error
	note := func(r core.Record, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", r.Subject(), err))
		}
	}
	compiles := func(r core.Record, rules *NumberRules, sent bool) {
		_, err := compilePlans(rules, sent)
		note(r, err)
	}
	gateways := map[string]bool{} // the names under which gateways may have contacts
	s.mappings.Each(func(_ string, g *MappingGateway) {
		compiles(g, &g.Rules, false)
		gateways[SubscriberName(g.credentials().user)] = true
	})
	s.timeRules.Each(func(_ string, t *TimeRule) { compiles(t, &t.Rules, false) })
	s.routings.Each(func(_ string, g *RoutingGateway) {
		compiles(g, &g.Rules, true)
		gateways[SubscriberName(g.credentials().user)] = true
		_, err := number.Prefixes(g.Prefixes)
		note(g, err)
	})
	s.phones.Each(func(_ string, p *Phone) {
		_, err := p.compile()
		note(p, err)
	})
	s.bindings.Each(func(k bindingKey, b *Binding) {
		if b.Number != k.Number || b.ID != k.ID || s.phones.Get(k.Number) == nil && !gateways[k.Number] {
			errs = append(errs, fmt.Errorf("the stored registration %s of phone %s is invalid", k.ID, k.Number))
		}
	})
	return errors.Join(errs...)
}

// CheckCounters verifies the live call counters of gateways, gateway groups and phones. The arguments hold the actual
// number of live calls for each source and each destination. The error wraps [core.ErrInvariant].
func (s *State) CheckCounters(ingresses, egresses map[string]uint32) error {
	first := ""
	s.mappings.Each(func(id string, g *MappingGateway) {
		if g.Live != ingresses[id] {
			first = core.MinNonEmpty(first, fmt.Sprintf("mapping gateway %s counts %d live calls, but has %d", id, g.Live, ingresses[id]))
		}
	})
	grouped := map[string]uint32{}
	s.routings.Each(func(id string, g *RoutingGateway) {
		grouped[g.Group] += g.Live
		if g.Live != egresses[id] {
			first = core.MinNonEmpty(first, fmt.Sprintf("routing gateway %s counts %d live calls, but has %d", id, g.Live, egresses[id]))
		}
	})
	s.gatewayGroups.Each(func(id string, g *GatewayGroup) {
		if g.Live != grouped[id] {
			first = core.MinNonEmpty(first, fmt.Sprintf("gateway group %s counts %d live calls, but has %d", id, g.Live, grouped[id]))
		}
	})
	s.phones.Each(func(n string, p *Phone) {
		if in, out := egresses[core.PhoneID(n)], ingresses[core.PhoneID(n)]; p.LiveIn != in || p.LiveOut != out {
			first = core.MinNonEmpty(first, fmt.Sprintf("phone %s counts %d incoming and %d outgoing calls, but has %d and %d", n, p.LiveIn, p.LiveOut, in, out))
		}
	})
	return core.InvariantError(first)
}

// Expire processes the records that have expired or become due at the current log time. Each invocation does a bounded
// amount of work.
func (s *State) Expire(tx *core.Tx) {
	s.expireBindings(tx)
	s.expireGateways(tx)
	s.ix.meters.Expire(s.env, s.env.Now, s.reviewMeter)
}

// WantsTick reports whether any registration is active. If so, the replicated clock (log time) must keep advancing, so
// that the registration can expire.
func (s *State) WantsTick() bool { return s.ix.expiring.Len()+s.ix.lapsing.Len() > 0 }

// Bounds returns the current usage of the capacity limits in this package, other than the limits on the number of
// configuration records.
func (s *State) Bounds() []core.Bound {
	return []core.Bound{
		{Name: "phone_alias", Used: len(s.ix.aliases), Most: maxAllAliases},
		{Name: "quality_meter", Used: s.meters.Len(), Most: maxMeters},
	}
}

// Reader returns a shallow copy of the state that uses the given environment and dependencies. A read-only query can
// use the copy to run the same code as Apply at a different log time. The copy must not be used to change records, and
// must not be kept after the query.
func (s *State) Reader(env *core.Env, lists *lists.State, rates *rates.State, ledger *ledger.State) *State {
	r := *s
	r.env, r.lists, r.rates, r.ledger = env, lists, rates, ledger
	return &r
}
