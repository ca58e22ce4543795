package fsm

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"tandem/fsm/fraud"
	"tandem/fsm/numtable"
	"tandem/fsm/route"
)

// indexes holds lookup structures derived from the records. Snapshots do not contain them and a restored state rebuilds
// them, so an index must depend only on the current records, not on their history.
type indexes struct {
	referrers     referrers
	sources       sourceIndex
	routes        *routeIndex       // nil until built on first use
	plansIn       map[string]plans  // dial plans by mapping gateway
	out           map[string]outlet // by routing gateway
	plansTimed    map[string]plans  // dial plans by time rule
	pooled        map[string]int    // live call count by caller pool number
	watched       map[watchKey]int  // live call count by fraud rule and account
	rates         map[versionKey]*Rates
	changed       map[versionKey]*changed
	activation    schedule[dueKey[string], struct{}]     // pending rate versions, keyed by rate table
	rateImports   schedule[dueKey[versionKey], struct{}] // timeouts of rate imports
	numberImports schedule[dueKey[string], struct{}]     // timeouts of number imports, by table
	rateRows      int
	listed        int                 // total entries in all number lists and groups
	purchases     map[string][]uint64 // by account, in order of use
	lapses        schedule[dueKey[purchaseKey], struct{}]
	owned         callSets[NodeID]
	served        map[process]int  // live call count by process
	paidBy        callSets[string] // live calls by paying customer or reseller
	surplus       map[string]*surplusIndex
	starved       map[string]callSets[string] // calls on their last grant for lack of money, by reseller and customer
	payments      paymentIndex
	silent        callSets[NodeID]
	sums          sums
	lastGrants    map[string]int // number of live calls on their last grant, by account
	ended         tombstoneQueue
	orphans       tombstoneQueue // ended calls whose legs may still need to be notified
	blacklist     schedule[dueKey[fraud.Key], struct{}]
	addresses     int // blacklist entries that block an address rather than a number
	keys          schedule[dueKey[string], struct{}]
	keysOf        map[string]*schedule[dueKey[string], struct{}] // idempotency keys by token
	logins        map[string]string                              // mapping gateway IDs by authentication user name
	users         map[string]string                              // phone numbers by authentication user name
	bound         map[string][]string                            // sorted binding IDs by phone number
	expiring      schedule[dueKey[bindingKey], struct{}]
	watch         watch
	meters        schedule[dueKey[meterKey], struct{}] // one entry per meter, ordered by review time
	trail         int                                  // size of the audit trail's records in bytes

	numberBytes  int              // total size of all number tables
	areas        claims           // areas by prefix
	aliases      claims           // phones by their additional numbers
	plansToPhone map[string]plans // only for phones that have such dial plans
	sketch       schedule[dueKey[uint32], struct{}]

	subscriptions map[string][]string                 // by account, in order of use
	bookings      schedule[dueKey[Subject], struct{}] // upcoming bookings of subscriptions and phones
	externals     schedule[dueKey[CallID], struct{}]
}

// process is one incarnation of a node.
type process struct {
	node        NodeID
	incarnation uint64
}

// dueKey orders a schedule by time, then by key.
type dueKey[K any] struct {
	at  Time
	key K
}

func byDue[K any](compare func(a, b K) int) func(a, b dueKey[K]) int {
	return func(a, b dueKey[K]) int { return cmp.Or(cmp.Compare(a.at, b.at), compare(a.key, b.key)) }
}

// reindex builds all indexes from the records.
func (s *State) reindex() {
	s.ix = indexes{
		referrers:  referrers{},
		sources:    sourceIndex{nets: map[Prefix][]source{}},
		plansIn:    map[string]plans{},
		out:        map[string]outlet{},
		rates:      map[versionKey]*Rates{},
		changed:    map[versionKey]*changed{},
		owned:      callSets[NodeID]{},
		served:     map[process]int{},
		paidBy:     callSets[string]{},
		surplus:    map[string]*surplusIndex{},
		starved:    map[string]callSets[string]{},
		payments:   paymentIndex{references: map[paymentReference]uint64{}},
		silent:     callSets[NodeID]{},
		purchases:  map[string][]uint64{},
		lastGrants: map[string]int{},
		logins:     map[string]string{},
		users:      map[string]string{},
		bound:      map[string][]string{},
		keysOf:     map[string]*schedule[dueKey[string], struct{}]{},
	}
	s.ix.blacklist.order = byDue(fraud.Key.Compare)
	s.ix.lapses.order = byDue(purchaseKey.compare)
	s.ix.activation.order = byDue(strings.Compare)
	s.ix.rateImports.order, s.ix.numberImports.order = byDue(versionKey.compare), byDue(strings.Compare)
	s.ix.keys.order = byDue(strings.Compare)
	s.ix.expiring.order = byDue(bindingKey.compare)
	s.ix.sums = s.sumUp()
	s.resolve()
	for _, e := range entities {
		e.store.(store).each(s, func(_ string, r Record) { s.ix.referrers.add(r) })
	}
	s.mappings.each(func(id string, g *MappingGateway) {
		s.ix.known(g)
		s.ix.plansIn[id] = mustCompile(&g.Rules, false)
	})
	s.routings.each(func(id string, g *RoutingGateway) { s.ix.out[id] = g.outlet(mustCompile(&g.Rules, true)) })
	s.phones.each(func(n string, p *Phone) {
		s.ix.users[p.user()] = n
		s.ix.plansIn[phonePrefix+n] = mustCompile(&p.Rules, false)
	})
	s.bindings.each(func(k bindingKey, b *Binding) {
		s.ix.bind(k)
		s.ix.expiring.push(dueKey[bindingKey]{b.Expires, k}, struct{}{})
	})
	s.versions.each(func(k versionKey, v *rateVersion) {
		s.ix.rateRows += int(v.Rows)
		s.ix.rateImports.push(dueKey[versionKey]{v.At.Add(ImportTimeout), k}, struct{}{})
	})
	s.numberTables.each(func(_ string, t *NumberTable) { s.scheduleNumberImport(t) })
	s.changes.each(func(k changeKey, _ *rateChange) { s.ix.noteChange(k) })
	s.prices.each(func(id string, t *RateTable) {
		for _, p := range t.Pending {
			s.ix.activation.push(dueKey[string]{p.From, id}, struct{}{})
		}
	})
	s.trail.each(func(_ uint64, a *Audited) { s.ix.trail += a.size() })
	s.groups.each(func(_ string, g *NumberGroup) { s.ix.listed += g.size() })
	s.lists.each(func(_ string, l *NumberList) { s.ix.listed += len(l.Numbers) })
	s.ended.each(func(id CallID, t *tombstone) { s.ix.ended.due = append(s.ix.ended.due, dueKey[CallID]{t.At, id}) })
	slices.SortFunc(s.ix.ended.due, byDue(CallID.compare))
	for _, due := range s.ix.ended.due {
		if s.ended.get(due.key).Last != nil {
			s.ix.orphans.push(due.at, due.key)
		}
	}
	s.keys.each(func(k string, r *adminResult) { s.ix.addKey(k, r.At) })
	s.blacklist.each(func(k fraud.Key, b *BlacklistEntry) {
		if b.List == Addresses {
			s.ix.addresses++
		}
		if b.Until != 0 {
			s.ix.blacklist.push(dueKey[fraud.Key]{b.Until, k}, struct{}{})
		}
	})
	s.purchases.each(func(_ purchaseKey, p *Purchase) { s.ix.addPurchase(p, s.purchases) })
	s.payments.each(s.ix.payments.add)
	s.reindexBookings()
	s.reindexFraud()
	s.reindexRouting()
	s.calls.each(func(_ CallID, c *Call) { s.ix.add(c) })
}

func (s *State) reindexRouting() {
	s.ix.plansTimed, s.ix.pooled, s.ix.watched = map[string]plans{}, map[string]int{}, map[watchKey]int{}
	s.timeRules.each(func(id string, t *TimeRule) { s.ix.plansTimed[id] = mustCompile(&t.Rules, false) })
	s.calls.each(func(_ CallID, c *Call) { s.ix.usePooled(c) })
	s.ix.meters.order = byDue(meterKey.compare)
	s.meters.each(func(k meterKey, m *meter) { s.ix.meters.push(dueKey[meterKey]{m.Review, k}, struct{}{}) })
	s.ix.areas, s.ix.aliases, s.ix.plansToPhone = claims{}, claims{}, map[string]plans{}
	s.areas.each(func(id string, a *Area) { s.ix.areas.replace(id, nil, a.Prefixes) })
	s.phones.each(func(_ string, p *Phone) { s.ix.reachPhone(p, nil) })
	s.numberChunks.each(func(_ chunkKey, c *numtable.Chunk) { s.ix.numberBytes += len(*c) })
	s.ix.sketch.order = byDue(cmp.Compare[uint32])
	s.sketch.each(func(n uint32, p *fraud.SketchPage) { s.ix.sketch.push(dueKey[uint32]{Time(p.Until), n}, struct{}{}) })
}

// add adds a live call to the indexes. When remove is called for the call, its indexed fields must have the same values
// as they had for add.
func (x *indexes) add(c *Call) {
	x.owned.add(c.Owner, c.ID)
	x.putSurplus(c)
	x.served[process{c.Owner, c.Incarnation}]++
	for payer := range c.payers {
		x.paidBy.add(payer, c.ID)
		if payer != c.Account && c.LastGrant && c.Granted < c.MaxLength {
			if x.starved[payer] == nil {
				x.starved[payer] = callSets[string]{}
			}
			x.starved[payer].add(c.Account, c.ID)
		}
	}
	for _, rule := range c.FraudRules {
		x.watched[watchKey{rule, c.Account}]++
	}
	if c.LastGrant {
		x.lastGrants[c.Account]++
	}
	if c.Flags&FlagSilent != 0 {
		x.silent.add(c.Owner, c.ID)
	}
}

func (x *indexes) remove(c *Call) {
	x.owned.remove(c.Owner, c.ID)
	decrement(x.served, process{c.Owner, c.Incarnation})
	for payer := range c.payers {
		x.paidBy.remove(payer, c.ID)
		x.removeSurplus(payer, c.ID)
		if x.starved[payer].remove(c.Account, c.ID); len(x.starved[payer]) == 0 {
			delete(x.starved, payer)
		}
	}
	for _, rule := range c.FraudRules {
		decrement(x.watched, watchKey{rule, c.Account})
	}
	if c.LastGrant {
		decrement(x.lastGrants, c.Account)
	}
	if c.Flags&FlagSilent != 0 {
		x.silent.remove(c.Owner, c.ID)
	}
}

func decrement[K comparable](counts map[K]int, k K) {
	if n := counts[k]; n > 1 {
		counts[k] = n - 1
	} else {
		delete(counts, k)
	}
}

// addKey indexes the idempotency key of an administrative command.
func (x *indexes) addKey(key string, at Time) {
	token := tokenOf(key)
	own := x.keysOf[token]
	if own == nil {
		own = &schedule[dueKey[string], struct{}]{order: x.keys.order}
		x.keysOf[token] = own
	}
	due := dueKey[string]{at, key}
	own.push(due, struct{}{})
	x.keys.push(due, struct{}{})
}

// callSets holds sets of calls, keyed by owner node or by account.
type callSets[K comparable] map[K]map[CallID]struct{}

func (s callSets[K]) add(n K, id CallID) {
	if s[n] == nil {
		s[n] = map[CallID]struct{}{}
	}
	s[n][id] = struct{}{}
}

func (s callSets[K]) remove(n K, id CallID) {
	if delete(s[n], id); len(s[n]) == 0 {
		delete(s, n)
	}
}

// of returns the sorted IDs of the calls under key n.
func (s callSets[K]) of(n K) []CallID { return slices.SortedFunc(maps.Keys(s[n]), CallID.compare) }

// sourceIndex finds the mapping gateway for a source address. The most specific network wins. Within a network, a
// gateway with a matching port is preferred to a gateway that accepts any port. After that, the longest tech prefix
// wins.
type sourceIndex struct {
	nets map[Prefix][]source
	bits []uint8 // network prefix lengths in use, longest first
}

type source struct {
	gateway string
	port    uint16
	tech    string
}

func (x *sourceIndex) add(g *MappingGateway) {
	for _, p := range distinct(g.Addrs) {
		x.nets[p] = append(x.nets[p], source{g.ID, g.Port, g.TechPrefix})
		if !slices.Contains(x.bits, p.Bits) {
			x.bits = append(x.bits, p.Bits)
			slices.Sort(x.bits)
			slices.Reverse(x.bits)
		}
	}
}

func (x *sourceIndex) remove(g *MappingGateway) {
	for _, p := range distinct(g.Addrs) {
		x.nets[p] = slices.DeleteFunc(x.nets[p], func(s source) bool { return s.gateway == g.ID })
		if len(x.nets[p]) == 0 {
			delete(x.nets, p)
		}
	}
}

// tie returns the ID of another gateway with the same network, port and tech prefix as g, or "" if there is none.
func (x *sourceIndex) tie(g *MappingGateway) (other string) {
	for _, p := range distinct(g.Addrs) {
		for _, s := range x.nets[p] {
			if s.gateway != g.ID && s.port == g.Port && s.tech == g.TechPrefix {
				other = earlier(other, s.gateway)
			}
		}
	}
	return other
}

// find returns the ID of the mapping gateway for a call's source address and callee, or "" if none matches.
func (x *sourceIndex) find(from Addr, callee string) string {
	for _, bits := range x.bits {
		var best *source
		list := x.nets[masked(Prefix{from.IP, bits})]
		for i := range list {
			s := &list[i]
			if s.port != 0 && s.port != from.Port || !strings.HasPrefix(callee, s.tech) {
				continue
			}
			if best == nil || s.port > best.port || s.port == best.port && len(s.tech) > len(best.tech) {
				best = s
			}
		}
		if best != nil {
			return best.gateway
		}
	}
	return ""
}

// distinct returns the networks with their host bits cleared and duplicates removed.
func distinct(list []Prefix) []Prefix {
	out := make([]Prefix, 0, len(list))
	for _, p := range list {
		if p = masked(p); !slices.Contains(out, p) {
			out = append(out, p)
		}
	}
	return out
}

func masked(p Prefix) Prefix {
	p.Bits = min(p.Bits, 128)
	for i := range p.IP {
		if keep := int(p.Bits) - 8*i; keep < 8 {
			p.IP[i] &= ^byte(0) << (8 - max(keep, 0))
		}
	}
	return p
}

// contains reports whether any network in list contains the address.
func contains(list []Prefix, a Addr) bool {
	for _, p := range list {
		if masked(p) == masked(Prefix{a.IP, p.Bits}) {
			return true
		}
	}
	return false
}

// routeIndex finds routing gateways by prefix. After a gateway changes, the next call rebuilds the index.
type routeIndex struct {
	*route.Index
	vendors []string // carrier account IDs
	// The following slices are indexed by route.Ref. Those numbers differ between replicas and must not affect any
	// decision.
	vendorOf []uint16 // index into vendors
	outlets  []outlet
}

func (s *State) routeIndex() *routeIndex {
	if s.ix.routes != nil {
		return s.ix.routes
	}
	x, numbers := new(routeIndex), map[string]uint16{}
	gateways := make([]route.Gateway, 0, s.routings.len())
	s.routings.each(func(id string, g *RoutingGateway) {
		if _, known := numbers[g.Account]; !known {
			numbers[g.Account], x.vendors = uint16(len(x.vendors)), append(x.vendors, g.Account)
		}
		x.vendorOf, x.outlets = append(x.vendorOf, numbers[g.Account]), append(x.outlets, s.ix.out[id])
		gateways = append(gateways, route.Gateway{
			ID: id, Prefixes: g.Prefixes, Terminate: g.Mode == PrefixTerminate, Fixed: len(g.TimeRules) == 0, Priority: g.Priority,
		})
	})
	var err error
	if x.Index, err = route.NewIndex(gateways); err != nil {
		panic("fsm: stored gateways: " + err.Error())
	}
	s.ix.routes = x
	return x
}
