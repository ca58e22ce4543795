package panel

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"strings"

	"tandem/node/client"
	"tandem/node/client/vos"
)

// unlimited is the capacity of a gateway without a limit on its calls.
const unlimited = -1

// The codes for the defaults of settings.
const (
	autoMedia     = 0
	sipProtocol   = 1
	continueStyle = 1
	international = 5
)

// gatewayLocks translates lockType to the setting "disabled". A gateway carries calls in only one direction, and the web
// interface defines only these two codes for it.
func gatewayLocks() vos.Codes[bool] { return vos.Codes[bool]{0: false, 3: true} }

func (x *exchange) mappings() entity[client.MappingGateway] {
	return entity[client.MappingGateway]{
		key: "name", get: x.api.MappingGateway, list: x.api.MappingGateways, patch: x.api.PatchMappingGateway,
		show: x.showMapping, translate: translateMapping,
		permit: func(ctx context.Context, g client.MappingGateway, _ object) error {
			return x.checkMoved(ctx, g.Account)
		},
	}
}

func (x *exchange) routings() entity[client.RoutingGateway] {
	return entity[client.RoutingGateway]{
		key: "name", get: x.api.RoutingGateway, list: x.api.RoutingGateways, patch: x.api.PatchRoutingGateway,
		show: x.showRouting, translate: translateRouting,
		permit: func(ctx context.Context, g client.RoutingGateway, changed object) error {
			if len(changed) == 1 && changed["lockType"] != nil { // an import leaves this lock unchanged
				return nil
			}
			return x.checkMoved(ctx, g.Account)
		},
	}
}

// checkMoved rejects a change to a gateway whose account is still in VOS3000, because the next import would undo it.
func (x *exchange) checkMoved(ctx context.Context, account string) error {
	owner, _, err := x.api.Account(ctx, account)
	switch {
	case resultOf(err) == forbidden:
		return forbidden.errorf("the API token cannot check whether the gateway's account has moved: add accounts:read to its scopes")
	case vos.Held(owner.Note):
		return conflict.errorf("the gateway's account is marked %q: change the gateway in VOS3000 until the account has moved", owner.Note)
	}
	return err
}

func (x *exchange) getGatewayMapping(ctx context.Context) error {
	return x.mappings().query(ctx, x, "infoGatewayMappings")
}

func (x *exchange) getGatewayRouting(ctx context.Context) error {
	return x.routings().query(ctx, x, "infoGatewayRoutings")
}

func (x *exchange) modifyGatewayMapping(ctx context.Context) error {
	return x.mappings().modify(ctx, x.in)
}

func (x *exchange) modifyGatewayRouting(ctx context.Context) error {
	return x.routings().modify(ctx, x.in)
}

func (x *exchange) showMapping(ctx context.Context, g client.MappingGateway) (object, error) {
	owner, err := x.labelOf(ctx, g.Account)
	var groups []string
	for _, id := range g.RouteGroups {
		groups = append(groups, vos.Name(id, ""))
	}
	o := object{
		"name":                      vos.Name(g.ID, g.Note),
		"account":                   owner.account,
		"lockType":                  gatewayLocks().Code(g.Disabled, 0),
		"capacity":                  cmp.Or(int64(g.MaxCalls), unlimited),
		"callLevel":                 vos.CallLevels().Code(g.Rules.Reach, international),
		"registerType":              vos.Static,
		"remoteIps":                 strings.Join(g.Addrs, ","),
		"rtpForwardType":            vos.MediaModes().Code(g.Media, autoMedia),
		"routingGatewayGroups":      strings.Join(groups, ","),
		"routingGatewayGroupsAllow": !g.DenyRoutes,
		"memo":                      g.Note,
	}
	if len(g.Addrs) == 0 {
		o["registerType"] = vos.Dynamic
	}
	for _, p := range parties("Out", g.Rules) {
		p.show(o)
	}
	return versioned(o, object{"accountName": owner.name}), err
}

func (x *exchange) showRouting(ctx context.Context, g client.RoutingGateway) (object, error) {
	owner, err := x.labelOf(ctx, g.Account)
	o := object{
		"name":            vos.Name(g.ID, g.Note),
		"clearingAccount": owner.account,
		"lockType":        gatewayLocks().Code(g.Disabled, 0),
		"capacity":        cmp.Or(int64(g.MaxCalls), unlimited),
		"priority":        g.Priority,
		"prefix":          strings.Join(g.Prefixes, ","),
		"prefixStyle":     vos.PrefixStyles().Code(g.Mode, continueStyle),
		"protocol":        vos.Protocols().Code(g.Protocol, sipProtocol),
		"registerType":    vos.Static,
		"remoteIp":        g.Host,
		"rtpForwardType":  vos.MediaModes().Code(g.Media, autoMedia),
		"gatewayGroups":   vos.Name(g.Group, ""),
		"memo":            g.Note,
	}
	switch {
	case g.Dynamic:
		o["registerType"] = vos.Dynamic
	case g.Register:
		o["registerType"] = vos.Registered
	}
	if len(g.Addrs) > 0 {
		o["remoteIp"] = hostOf(g.Addrs[0])
		if at, err := netip.ParseAddrPort(g.Addrs[0]); err == nil {
			o["signalPort"] = at.Port()
		}
	}
	for _, p := range parties("In", g.Rules) {
		p.show(o)
	}
	return versioned(o, nil), err
}

func translateMapping(e edit, old client.MappingGateway) {
	translateGateway(e, old.ID, old.Note, parties("Out", old.Rules))
	set(e, "remoteIps", "addrs", parseSources)
}

func parseSources(text string) ([]string, error) {
	addrs := vos.List(text)
	if len(addrs) == 0 {
		return nil, errors.New("must not be empty, because a user name would then be accepted from any address; lock the gateway to stop all calls")
	}
	return addrs, nil
}

func translateRouting(e edit, old client.RoutingGateway) {
	translateGateway(e, old.ID, old.Note, parties("In", old.Rules))
	set(e, "priority", "priority", parseInteger)
}

// translateGateway translates the fields that both kinds of gateway have.
func translateGateway(e edit, id, note string, both []party) {
	set(e, "lockType", "disabled", coded(gatewayLocks()))
	set(e, "capacity", "max_calls", parseCapacity)
	e.memo(id, note)
	rules := e
	rules.patch = client.Patch{}
	e.patch["rules"] = rules.patch
	for _, p := range both {
		p.translateFilter(rules)
		p.translatePlan(rules)
	}
}

// parseCapacity rejects 0, which may mean no calls to a panel, but means no limit to Tandem.
func parseCapacity(text string) (int64, error) {
	n, err := parseInteger(text)
	if err != nil || n < 1 && n != unlimited {
		return 0, errors.New("must be at least 1, or -1 for no limit; lock the gateway to stop all calls")
	}
	return max(n, 0), nil
}

// party holds a gateway's rules for either the caller number or the callee number.
type party struct {
	name                 string // as in the names of the settings
	listField, planField string
	allow, deny          []string
	plan                 []client.Transform
}

// parties returns the rules for both numbers. The direction is "Out" for a mapping gateway and "In" for a routing gateway.
func parties(direction string, r client.NumberRules) []party {
	list, plan := "call"+strings.ToLower(direction), "rewriteRules"+direction
	return []party{
		{"caller", list + "CallerPrefixes", plan + "Caller", r.AllowCaller, r.DenyCaller, r.CallerPlan},
		{"callee", list + "CalleePrefixes", plan + "Callee", r.AllowCallee, r.DenyCallee, r.CalleePlan},
	}
}

// hiddenRules explains why a panel may not overwrite rules that it could not read.
const hiddenRules = "the gateway's current rules have no VOS3000 syntax: change them in Tandem's console"

// show adds the rules to a gateway's fields. It leaves out rules that have no VOS3000 syntax. It also leaves out the
// flag of an empty list, which is not stored: a panel would send a guessed flag back with its first prefixes.
func (p party) show(o object) {
	if text, allowed, err := vos.FormatFilter(p.allow, p.deny); err == nil {
		o[p.listField] = text
		if text != "" {
			o[p.listField+"Allow"] = allowed
		}
	}
	if text, err := vos.FormatPlan(p.plan); err == nil {
		o[p.planField] = text
	}
}

func (p party) translatePlan(e edit) {
	if _, err := vos.FormatPlan(p.plan); err != nil {
		e.forbid(p.planField, hiddenRules)
	}
	set(e, p.planField, p.name+"_plan", vos.Plan)
}

// translateFilter translates a prefix list and its flag. Tandem cannot store the flag of an empty list. A request that
// relies on such a flag is rejected, because prefixes that are meant to be blocked could become allowed.
func (p party) translateFilter(e edit) {
	flag := p.listField + "Allow"
	if !e.has(p.listField) && !e.has(flag) {
		return
	}
	text, allowed, err := vos.FormatFilter(p.allow, p.deny)
	switch {
	case err != nil:
		e.check(p.listField, errors.New(hiddenRules))
	case text == "" && e.sent[flag] == nil:
		e.check(flag, errors.New("must be sent with the first prefixes, to say whether they are allowed or blocked"))
	}
	if e.has(p.listField) {
		text = e.text(p.listField)
	}
	if e.has(flag) {
		allowed = read(e.params, flag, parseFlag)
	}
	allow, deny, err := vos.Filter(text, allowed)
	e.check(p.listField, err)
	if !allowed && len(p.allow)+len(p.deny)+len(allow)+len(deny) == 0 {
		e.check(flag, errors.New("cannot be stored for an empty list, which restricts nothing: send it with the first prefixes"))
	}
	e.patch["allow_"+p.name], e.patch["deny_"+p.name] = allow, deny
}
