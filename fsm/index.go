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

// indexes are what follows from the records. They are in no snapshot, and a
// restored state builds them anew: nothing here may depend on how the records
// came about.
type indexes struct {
	referrers     referrers
	sources       sourceIndex
	routes        *routeIndex       // nil: to be built
	plansIn       map[string]plans  // of mapping gateways
	out           map[string]outlet // of routing gateways
	plansTimed    map[string]plans  // of time rules
	pooled        map[string]int    // live calls by their number of a caller pool
	watched       map[watchKey]int  // live calls that a fraud rule counts
	rates         map[versionKey]*Rates
	changed       map[versionKey]*changed
	activation    schedule[dueKey[string], struct{}]     // of pending versions, by table
	rateImports   schedule[dueKey[versionKey], struct{}] // timeouts of rate imports
	numberImports schedule[dueKey[string], struct{}]     // timeouts of number imports, by table
	rateRows      int
	listed        int                 // numbers in all lists
	purchases     map[string][]uint64 // of an account, in order of use
	lapses        schedule[dueKey[purchaseKey], struct{}]
	owned         callSets[NodeID]
	served        map[process]int  // live calls
	paidBy        callSets[string] // by client and by reseller
	surplus       map[string]*surplusIndex
	starved       map[string]callSets[string] // by reseller and client: those whose grant is the last for lack of money
	payments      paymentIndex
	silent        callSets[NodeID]
	sums          sums
	lastGrants    map[string]int // live calls of an account whose grant is the last
	ended         tombstoneQueue
	orphans       tombstoneQueue // those of them that may have legs to be notified
	blacklist     schedule[dueKey[fraud.Key], struct{}]
	addresses     int // blocked ones, not numbers
	keys          schedule[dueKey[string], struct{}]
	keysOf        map[string]*schedule[dueKey[string], struct{}] // by token
	logins        map[string]string                              // mapping gateways by whom they authenticate as
	users         map[string]string                              // numbers of phones by whom they authenticate as
	bound         map[string][]string                            // ids of bindings by number, in order
	expiring      schedule[dueKey[bindingKey], struct{}]
	watch         watch
	meters        schedule[dueKey[meterKey], struct{}] // each once, by its review
	trail         int                                  // bytes of records in the audit trail

	numberBytes  int              // of all number tables
	areas        claims           // by prefix
	aliases      claims           // phones by their further numbers
	plansToPhone map[string]plans // of the phones that have any
	sketch       schedule[dueKey[uint32], struct{}]

	subscriptions map[string][]string                 // of an account, in order of use
	bookings      schedule[dueKey[Subject], struct{}] // of subscriptions and phones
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

// add enters a live call; remove takes it out, and has to see it as add did.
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

// addKey enters an administrative key.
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

// callSets are sets of calls by owner or by account.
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

// of returns the calls of an owner in order.
func (s callSets[K]) of(n K) []CallID { return slices.SortedFunc(maps.Keys(s[n]), CallID.compare) }

// sourceIndex finds the ingress of an address: the most specific network first,
// in it the gateways of that port before those of any port, and of them the one
// with the longest tech prefix.
type sourceIndex struct {
	nets map[Prefix][]source
	bits []uint8 // lengths of networks that are there, longest first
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

// tie returns another gateway that g could not be distinguished from.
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

// find returns the ingress of a call, or "".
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

// distinct returns networks with their host bits cleared, each once.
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

// contains reports whether one of the networks has the address.
func contains(list []Prefix, a Addr) bool {
	for _, p := range list {
		if masked(p) == masked(Prefix{a.IP, p.Bits}) {
			return true
		}
	}
	return false
}

// routeIndex finds routing gateways by prefix. It is built at the first call
// after a change.
type routeIndex struct {
	*route.Index
	vendors []string // clearing accounts
	// By route.Ref. These numbers differ between replicas, and decide nothing.
	vendorOf []uint16 // position in vendors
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
