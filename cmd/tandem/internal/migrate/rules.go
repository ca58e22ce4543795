package migrate

import (
	"fmt"
	"strings"

	"tandem/fsm/number"
	"tandem/node/client"
	"tandem/node/client/vos"
)

// device translates the columns that gateways and phones have in common. It returns the device's row of settings.
func (o *object) device(r *row, settings map[string][]*row) *row {
	rows := settings[r.get("id").text]
	if len(rows) != 1 {
		o.fail(r.get("id"), fmt.Sprintf("expected one row of settings but found %d, so the restrictions are unknown", len(rows)))
		rows = []*row{{}}
	}
	s := rows[0]
	o.set(r.get("capacity"), "max_calls", o.limit(r.get("capacity")))
	o.setCode(s.get("calleee164restrict"), "rules.to_phones", vos.Codes[string]{0: "any", 1: "only", 2: "never"})
	for _, side := range []string{"caller", "callee"} {
		white, black := "rules."+side+"_whitelist", "rules."+side+"_blacklist"
		o.settings[white], o.settings[black] = "", ""
		switch v := s.get(side + "limite164groups"); {
		case len(vos.List(v.text)) == 0:
		case o.allows(v):
			o.settings[white] = o.plan.numberList(o.subject, v)
		default:
			o.settings[black] = o.plan.numberList(o.subject, v)
		}
		if v := s.get(side + "blacklistpolicy"); !v.none() {
			o.doubt(v, "dynamic blacklist policies are not imported")
		}
	}
	return s
}

// caller translates the columns that say where a mapping gateway or a phone may call.
func (o *object) caller(r, settings *row) {
	o.belongsTo(r.get("customer_id"), false)
	o.reach(r.get("calllevel"))
	for _, column := range []string{"maxcalldurationlower", "maxcalldurationupper"} {
		if v := settings.get(column); !v.none() {
			o.doubt(v, "Tandem limits the duration of calls by account; if accepted, set the account's max_duration")
		}
	}
	v := r.get("routinggatewaygroups")
	var groups, others []string
	for _, g := range o.groups(v) {
		groups, others = append(groups, g.id), append(others, g.others...)
	}
	o.set(v, "route_groups", groups)
	o.set(v, "routes", others)
	o.settings["deny_routes"] = !o.allows(v)
}

func (o *object) reach(v value) {
	o.settings["rules.reach"] = "international"
	switch level, _ := vos.CallLevels().Value(o.integer(v)); {
	case level == "internal":
		o.settings["rules.reach"] = level
	case level != "international" && v.column != "":
		o.doubt(v, "Tandem restricts calls by area and not by rate type; if accepted, the call level restricts nothing")
	}
}

// numberRules translates the prefix lists and rewrite rules of a gateway, and returns its dial plan for callees. The
// direction is part of the columns' names: "out" for a mapping gateway, and "in" for a routing gateway.
func (o *object) numberRules(s *row, direction string) number.Plan {
	for _, side := range []string{"caller", "callee"} {
		v, flag := s.get("call"+direction+side+"prefixes"), s.get("call"+direction+side+"prefixesallow")
		if v.text != "" && flag.text == "" {
			o.fail(v, "it is unknown whether these prefixes are allowed or blocked")
		}
		allow, deny, err := vos.Filter(v.text, o.flag(flag))
		o.check(v, err)
		o.set(v, "rules.allow_"+side, allow)
		o.set(v, "rules.deny_"+side, deny)
	}
	mask := s.get("calleeallowlength") // bit n allows the length n
	o.set(mask, "rules.lengths", number.Lengths(uint32(o.integer(mask))).String())
	o.dialPlan(s.get("rewriterules"+direction+"caller"), "rules.caller_plan", direction == "in")
	return o.dialPlan(s.get("rewriterules"+direction+"callee"), "rules.callee_plan", direction == "in")
}

// dialPlan translates rewrite rules. Only numbers that are sent to a carrier may get a plus sign.
func (o *object) dialPlan(v value, path string, sent bool) number.Plan {
	transforms, err := vos.Plan(v.text)
	o.check(v, err)
	if !sent && strings.Contains(v.text, "+") {
		o.fail(v, "only a routing gateway can add a plus sign to a number")
		transforms = nil
	}
	items, rules := []any{}, []number.Rule{}
	for _, t := range transforms {
		items, rules = append(items, map[string]any{"from": t.From, "to": t.To}), append(rules, number.Rule(t))
	}
	o.set(v, path, items)
	plan, err := number.CompileSent(rules)
	o.check(v, err)
	return plan
}

const weakPassword = "the password is too weak for Tandem: change it in VOS3000 and on the device"

// password translates the password with which a device registers with us.
func (o *object) password(v value) {
	if client.WeakPassword(v.text, o.name) != "" {
		o.fail(v, weakPassword)
		return
	}
	o.setPassword(v)
}

// setPassword sets the password of a device, or disables the device. It reports whether the password is set.
func (o *object) setPassword(v value) bool {
	err := o.try("password", v.text)
	if err != nil { // the error may quote the password
		o.fail(v, "the password is too long or has invalid characters")
	}
	return err == nil
}

// identifiedBy records that an address or a user name identifies a device. If two devices share it, neither may carry
// calls, because one account would pay for the calls of the other.
func (o *object) identifiedBy(v value, key string) {
	other := o.plan.owners[key]
	if other == nil || other == o {
		o.plan.owners[key] = o
		return
	}
	other.fail(v, fmt.Sprintf("%s %q has the same %s", o.kind, o.name, key))
	o.omit(v, fmt.Sprintf("%s %q has the same %s", other.kind, other.name, key))
}
