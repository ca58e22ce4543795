package readiness

import (
	"fmt"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/number"
	"tandem/fsm/rates"
)

const setPassword = "Set a password."

type route struct {
	id, group string
	codecs    []string
}

// routes holds the routing gateways that can carry outbound calls.
type routes struct {
	all           []route
	byID, byGroup map[string][]route
}

func (rs *routes) add(r route) {
	rs.all, rs.byID[r.id], rs.byGroup[r.group] = append(rs.all, r), []route{r}, append(rs.byGroup[r.group], r)
}

// has reports whether a filter allows a route that matches. If the filter lists the allowed routes, it looks at no others.
func (rs *routes) has(filter *lists.RouteFilter, match func(route) bool) bool {
	in := func(list []route) bool {
		return slices.ContainsFunc(list, func(r route) bool { return match(r) && filter.MayUse(r.id, r.group) })
	}
	if filter.DenyRoutes || !filter.FiltersRoutes() {
		return in(rs.all)
	}
	return slices.ContainsFunc(filter.Routes, func(id string) bool { return in(rs.byID[id]) }) ||
		slices.ContainsFunc(filter.RouteGroups, func(group string) bool { return in(rs.byGroup[group]) })
}

func codecsOf(p *directory.Profile) []string {
	codecs, _ := directory.ParseCodecs(strings.ToLower(p.Codecs)) // validated when the setting was saved
	return codecs
}

func (c *check) routingGateway(g *directory.RoutingGateway) {
	if g.Disabled {
		return
	}
	c.numberRules(&g.Rules)
	c.failover(g.Protocol)
	switch {
	case g.RegistersBySIP() && g.Login.Password == "":
		c.block("password", "It has no password, so it cannot register.", setPassword)
	case g.Stream.URL != "" && g.Login.Password == "":
		c.warn("password", "It has no password, so its connections are not signed.", setPassword)
	case g.Login.Dynamic:
		c.dynamicGateway(g.AsDynamic())
	case g.Login.User != "" && g.Login.Password == "" && g.Protocol == directory.SIP:
		c.block("password", "It has a username but no password, so it cannot answer the carrier's challenge.", setPassword)
	}
	switch a := c.Ledger.FindAccount(g.Account); {
	case g.Stream.Copies:
	case a.Type == ledger.Customer:
		c.needsUser(core.SubjectDID, "gateway", "Send the calls of a DID to it.")
	case len(g.Prefixes) == 0:
		c.warn("prefixes", "It has no prefixes, so it registers but carries no outbound calls.", "Add prefixes if it should carry outbound calls.")
	case g.CheckRate, a.RateTable != "" && !g.AllowUnknownCost && c.Since(core.LevelUnknownCost):
		c.prices(a, "")
		c.exchangeRates(g, a)
	}
}

// exchangeRates checks that the prices of a gateway's carrier can be compared with those of all customers.
func (c *check) exchangeRates(g *directory.RoutingGateway, carrier *ledger.Account) {
	for _, to := range c.sold {
		if _, known := c.Rates.Convert(0, carrier.Currency, to); !known && !g.AllowUnknownCost && c.Since(core.LevelUnknownCost) {
			c.add(core.Caution(core.Subject{Kind: core.SubjectExchangeRate}, "",
				fmt.Sprintf("It is skipped for customers in %s, because no exchange rate converts %s to that currency.", to, carrier.Currency),
				"Add the exchange rate."))
		}
	}
}

func (c *check) mappingGateway(g *directory.MappingGateway) {
	if g.Disabled {
		return
	}
	c.numberRules(&g.Rules)
	c.failover(g.Protocol)
	if g.Dynamic() {
		c.dynamicGateway(g.AsDynamic())
	} else if g.Access.User != "" && g.Access.Realm == "" {
		c.block("password", "It has a username but no password, so it cannot authenticate.", setPassword)
	}
	c.sharedAddress(g)
	everywhere := func(p core.Prefix) bool { return strings.HasSuffix(p.String(), "/0") }
	if g.Access.User == "" && slices.ContainsFunc(g.Addrs, everywhere) {
		c.warn("addrs", "It accepts calls from every address without a password.", "List the customer's addresses.")
	}
	if a := c.Ledger.FindAccount(g.Account); a.Type == ledger.Customer { // a carrier's gateway calls only DIDs
		c.prices(a, g.RateTable)
		c.outbound(&g.RouteFilter, &g.Profile)
	}
}

func (c *check) phone(p *directory.Phone) {
	c.numberRules(&p.Rules)
	if len(p.Secrets) == 0 {
		c.block("password", "It has no password, so it cannot register.", setPassword)
	}
	if !p.LockOut {
		c.prices(c.Ledger.FindAccount(p.Account), p.RateTable)
		c.outbound(&p.RouteFilter, &p.Profile)
	}
	c.priceOfPhone(p)
	c.sharedAddress(p)
}

// sharedAddress checks that the calls of a device with a password cannot be mistaken for a trunk's calls.
func (c *check) sharedAddress(device core.Record) {
	if trunk, shared := c.Directory.TrunkBeside(device); trunk != nil {
		g, gateway := device.(*directory.MappingGateway)
		if gateway && c.Directory.NeedsPassword(&directory.Claim{Source: core.Addr{IP: shared.IP, Port: g.Port}, Callee: g.TechPrefix}) {
			return // its address and port identify it
		}
		c.add(core.Caution(trunk.Subject(), "port",
			fmt.Sprintf("It shares the address %s with mapping gateway %q, which needs no password. That gateway pays for each call that does not name this device.", shared, trunk.ID),
			"Set the source port of that gateway."))
	}
}

// priceOfPhone checks that the trunks of a phone's own account can call it. Only calls between phones need no rate.
func (c *check) priceOfPhone(p *directory.Phone) {
	a := c.Ledger.FindAccount(p.Account)
	account, t := check{State: c.State, about: a.Subject()}, c.Rates.FindRateTable(a.RateTable)
	if t == nil || t.Active == 0 || p.LockIn || p.Internal || !account.usedBy(core.SubjectMapping) {
		return
	}
	if _, _, priced := c.Rates.LookupRate(t.ID, rates.QueryFor(number.Plain(p.Number), ""), c.At()); !priced {
		c.add(core.Caution(t.Subject(), "", "The account's trunks cannot call it, because their rate table has no price for its number.",
			"Add a price for the number, which may be 0."))
	}
}

// outbound checks that a mapping gateway or phone can use a routing gateway.
func (c *check) outbound(filter *lists.RouteFilter, p *directory.Profile) {
	own := codecsOf(p)
	usable := func(r route) bool {
		shared := func(codec string) bool { return slices.Contains(own, codec) }
		return len(own) == 0 || len(r.codecs) == 0 || slices.ContainsFunc(r.codecs, shared)
	}
	warn := func(problem, fix string) {
		c.add(core.Caution(core.Subject{Kind: core.SubjectRouting}, "", problem, fix))
	}
	switch {
	case len(c.routes.all) == 0:
		warn("It can call only phones, because there is no enabled routing gateway with prefixes.", "Add or enable a routing gateway.")
	case !c.routes.has(filter, func(route) bool { return true }):
		warn("It can call only phones, because it is not allowed to use any enabled routing gateway.",
			"Enable a routing gateway that it may use, or change its routes.")
	case !c.routes.has(filter, usable):
		c.warn("codecs", "It can call only phones, because it has no codec in common with its routing gateways.", "Allow a common codec on both gateways.")
	}
}

// failover checks that the calls of a gateway survive a node failover.
func (c *check) failover(p directory.Protocol) {
	if p != directory.H323 {
		return
	}
	cluster := core.Subject{Kind: core.SubjectCluster}
	for _, a := range c.Members.Addresses() {
		if a.Move == members.MoveReinvite {
			c.add(core.Caution(cluster, "",
				fmt.Sprintf("Its H.323 calls on the service address %s end when their node fails, because that address cannot move.", a.IP),
				"Use service addresses that move by netlink or by a hook."))
			return
		}
	}
	if c.repair != nil {
		c.add(core.Caution(cluster, "",
			fmt.Sprintf("Its H.323 calls end when their node fails, because this node cannot move TCP connections: %v.", c.repair),
			"Run the nodes with the capabilities CAP_NET_ADMIN and CAP_NET_RAW, as the systemd unit does."))
	}
}

// dynamicGateway examines a gateway that registers with this switch.
func (c *check) dynamicGateway(g directory.DynamicGateway) {
	switch {
	case g.Secured && g.Password == "":
		c.block("password", "Its password was saved for SIP, so it cannot register with H.323.", "Set the password again.")
	case !g.Secured && len(g.Networks) == 0:
		c.block("password", "It has neither a password nor a list of addresses, so it cannot register.", setPassword)
	}
}

func (c *check) numberRules(rules *directory.NumberRules) {
	for _, l := range [...]struct{ side, allow, deny string }{
		{"caller", rules.CallerWhite, rules.CallerBlack}, {"callee", rules.CalleeWhite, rules.CalleeBlack},
	} {
		switch list := (core.Subject{Kind: core.SubjectNumberList, ID: l.allow}); {
		case l.allow == "":
		case l.allow == l.deny:
			c.block(l.side+"_whitelist", fmt.Sprintf("Its list of allowed %ss, %q, is also its deny list, so no call passes.", l.side, l.allow),
				"Use different lists to allow and to deny numbers.")
		case c.emptyList(list):
			c.add(core.Blocker(list, "numbers", fmt.Sprintf("Its list of allowed %ss, %q, is empty, so no call passes.", l.side, l.allow),
				"Add numbers to the list, or choose another list."))
		}
	}
}
