package migrate

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/client/vos"
)

// noCarrier is the account of the routing gateways that have no clearing account.
const noCarrier = "vos-no-carrier"

// gatewayGroup is a translated gateway group.
type gatewayGroup struct {
	*object
	lines  int64
	others []string // members that are in another group in Tandem, where a gateway has only one group
}

func (p *Plan) addGatewayGroups() {
	for _, r := range p.source["e_gatewaygroup"] {
		g := &gatewayGroup{object: p.add("gateway group", r.get("name").text)}
		g.lines = g.limit(r.get("capacity"))
		g.set(r.get("capacity"), "max_calls", g.lines)
		g.rest(r)
		p.gatewayGroups[g.name] = g
	}
}

// groups returns the gateway groups in v. Groups with a call limit come first.
func (o *object) groups(v value) (groups []*gatewayGroup) {
	for _, name := range vos.List(v.text) {
		if g := o.plan.gatewayGroups[name]; g != nil && !g.disabled {
			groups = append(groups, g)
		} else {
			o.fail(v, fmt.Sprintf("the gateway group %q is missing or disabled", name))
		}
	}
	slices.SortStableFunc(groups, func(a, b *gatewayGroup) int { return cmp.Compare(b.lines, a.lines) })
	return groups
}

func (p *Plan) addGateway(entity string, r *row) *object {
	o := p.add(entity, r.get("name").text)
	o.whenDisabled = map[string]any{"disabled": true, "note": vos.NoteDisabled} // the note keeps panels from enabling it
	o.settings["disabled"] = code(o.subject, r.get("locktype"), vos.DeviceLocks()) != vos.Lock{}
	o.settings["note"] = "" // an earlier import's note must not remain if the name does not fit
	o.describe(r.get("name"), "note", vos.Note(o.name))
	o.settings["username"] = "" // this also discards the password of an earlier import
	o.setCode(r.get("rtpforwardtype"), "media", vos.MediaModes())
	return o
}

// registers lets a gateway register with us under its name.
func (o *object) registers(r *row) {
	if o.id != o.name {
		o.omit(r.get("name"), "the name of a dynamic gateway is its user name, which may contain only letters, digits and . _ -")
	}
	o.settings["username"] = o.name
	o.identifiedBy(r.get("name"), "user name "+o.name)
	o.password(r.get("password"))
}

func (p *Plan) addMappingGateways() {
	settings := p.source.by("e_gatewaymappingsetting", "gatewaymapping_id")
	for _, r := range p.source["e_gatewaymapping"] {
		o := p.addGateway("mapping gateway", r)
		s := o.device(r, settings)
		o.caller(r, s)
		o.numberRules(s, "out")
		switch v := r.get("registertype"); o.integer(v) {
		case vos.Static:
			o.sources(r.get("remoteips"))
		case vos.Dynamic:
			o.settings["addrs"] = []any{}
			o.registers(r)
		default:
			o.omit(v, "only static and dynamic gateways are imported")
		}
		if groups := o.groups(r.get("gatewaygroups")); len(groups) > 0 && groups[0].lines > 0 {
			o.doubt(r.get("gatewaygroups"), "mapping gateways cannot share the call limit of a group")
		}
		o.rest(r)
		o.rest(s)
	}
}

// sources translates the addresses of a static mapping gateway.
func (o *object) sources(v value) {
	var networks []string
	for _, text := range vos.List(v.text) {
		network, err := parseNetwork(text)
		if err != nil {
			o.fail(v, fmt.Sprintf("%q is not an IP address or a network", text))
			continue
		}
		networks = append(networks, network.String())
		o.identifiedBy(v, "address "+network.String())
	}
	if o.set(v, "addrs", networks); len(networks) == 0 || o.settings["addrs"] == nil {
		o.omit(v, "the gateway has no usable addresses")
	}
}

func (p *Plan) addRoutingGateways() {
	settings := p.source.by("e_gatewayroutingsetting", "gatewayrouting_id")
	for _, r := range p.source["e_gatewayrouting"] {
		o := p.addGateway("routing gateway", r)
		o.keepLock = true
		s := o.device(r, settings)
		o.carrier(r.get("clearingcustomer_id"))
		o.prefixes(r.get("prefix"))
		o.setCode(r.get("prefixstyle"), "mode", vos.PrefixStyles())
		o.setCode(r.get("protocol"), "protocol", vos.Protocols())
		o.set(r.get("priority"), "priority", o.integer(r.get("priority")))
		if level := r.get("calllevel"); !level.zero() {
			o.reach(level)
		}
		p.routes[o.name] = o.numberRules(s, "in")
		if v := s.get("clearingaccountusecalloute164"); !v.zero() && s.get("rewriterulesincallee").text != "" {
			o.doubt(v, "Tandem leaves an added tech prefix out when it looks up the cost; accept this if the costs of the CDRs agree")
		}
		o.target(r)
		o.routeLimits(s)
		o.join(r.get("gatewaygroups"))
		o.rest(r)
		o.rest(s)
	}
}

func (o *object) carrier(v value) {
	if !v.none() {
		o.belongsTo(v, true)
		return
	}
	if p := o.plan; p.byID[core.Subject{Kind: core.SubjectAccount, ID: noCarrier}] == nil {
		a := p.add("account", noCarrier)
		a.owner, a.settings = noCarrier, map[string]any{"type": client.AccountCarrier, "currency": p.options.Currency, "note": noteWaiting}
	}
	o.owner, o.settings["account"] = noCarrier, noCarrier
}

func (o *object) prefixes(v value) {
	o.settings["prefixes"] = []any{""} // all numbers
	prefixes, err := vos.Prefixes(v.text)
	if o.check(v, err); len(prefixes) > 0 {
		o.set(v, "prefixes", prefixes)
	}
}

// target translates the address of a routing gateway.
func (o *object) target(r *row) {
	kind, v := r.get("iptype"), r.get("remoteips")
	port := o.integer(r.get("signalport"))
	o.settings["addrs"], o.settings["host"], o.settings["dynamic"] = []any{}, "", false
	switch o.integer(kind) {
	case vos.Static:
		o.settings["register"] = false
	case vos.Dynamic:
		o.settings["register"], o.settings["dynamic"] = false, true
		if o.registers(r); o.settings["password"] == nil {
			o.omit(kind, "a dynamic routing gateway needs a password")
		}
		return
	case vos.Registered:
		o.doubt(kind, "registering would take the registration away from VOS3000; if accepted, calls are sent with the password only")
		o.set(r.get("name"), "username", o.name)
		if o.try("password", r.get("password").text) != nil || r.get("password").text == "" {
			o.omit(r.get("password"), "the password is empty or invalid")
		}
	default:
		o.omit(kind, "the type of registration is unknown")
	}
	addrs := vos.List(v.text)
	for i, host := range addrs {
		if ip, err := netip.ParseAddr(host); err == nil && ip.Is6() {
			host = "[" + host + "]"
		}
		if port > 0 {
			addrs[i] = fmt.Sprintf("%s:%d", host, port)
		}
	}
	if len(addrs) == 0 || o.try("addrs", addrs) != nil && (len(addrs) > 1 || o.try("host", addrs[0]) != nil) {
		o.omit(v, "the gateway needs IP addresses or one host name, and a valid port")
	}
}

// routeLimits translates the limits on duration and cost. VOS3000 can turn the limits on cost off, but no documented
// column says so. They are therefore always enforced.
func (o *object) routeLimits(s *row) {
	lower, upper := s.get("maxcalldurationlower"), s.get("maxcalldurationupper")
	if shortest, longest := max(o.integer(lower), 0), max(o.integer(upper), 0); shortest > longest || shortest == 0 && longest > 0 {
		o.fail(lower, "the lower limit on the duration does not fit the upper limit")
	} else if o.set(upper, "max_duration", longest); o.settings["max_duration"] != nil {
		o.set(lower, "duration_spread", longest-shortest)
	}
	o.settings["check_rate"] = o.flag(s.get("feeraterestrict"))
	o.settings["min_margin"], o.settings["max_rate"] = int64(0), "0"
	if v := s.get("minprofitpercent"); o.try("min_margin", o.integer(v)) != nil {
		o.doubt(v, "the margin is out of range; if accepted, the gateway has no minimum margin")
	}
	if v := s.get("maxsecondrates"); !v.none() {
		if price, err := vos.Price(v.float(), 1); err != nil || o.try("max_rate", price.String()) != nil {
			o.doubt(v, "the rate is out of range; if accepted, the gateway has no maximum rate")
		}
	}
}

// join puts a routing gateway into its groups.
func (o *object) join(v value) {
	o.settings["group"] = ""
	groups := o.groups(v)
	for i, g := range groups {
		if i == 0 {
			o.settings["group"] = g.id
			continue
		}
		if g.lines > 0 {
			o.doubt(v, fmt.Sprintf("a gateway can share the call limit of only one group; if accepted, %q does not limit it", g.name))
		}
		for _, d := range o.plan.options.Cluster.denials {
			if d.misses(o.id, groups[0].id, g.id) {
				o.fail(v, fmt.Sprintf("%s denies the group %q but could use this gateway: add %s to its routes in Tandem", d.device, g.name, o.id))
			}
		}
		if !o.omitted {
			g.others = append(g.others, o.id)
		}
	}
}
