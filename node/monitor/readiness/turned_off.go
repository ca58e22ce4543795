package readiness

import (
	"fmt"
	"strings"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/node/client"
)

// turnedOff collects the settings of one object that have no effect.
type turnedOff []client.TurnedOff

func (t *turnedOff) add(off bool, setting, by string) {
	if off {
		*t = append(*t, client.TurnedOff{Setting: setting, By: by})
	}
}

// TurnedOff returns the settings of an object that are set, but that a parameter or another of its settings turns off.
func TurnedOff(s *fsm.State, r core.Record) []client.TurnedOff {
	var t turnedOff
	switch p := s.Params(); r := r.(type) {
	case *ledger.Account:
		t.account(&p, r)
	case *directory.MappingGateway:
		t.profile(&p, &r.Profile)
	case *directory.Phone:
		t.profile(&p, &r.Profile)
	case *directory.RoutingGateway:
		t.profile(&p, &r.Profile)
		t.routingGateway(s, &p, r)
	}
	return t
}

func (t *turnedOff) account(p *core.Params, a *ledger.Account) {
	unchecked := a.Type == ledger.Carrier && !p.VerifyCarrier
	t.add(unchecked && a.Locked, "locked", "SERVER_VERIFY_CLEARING_CUSTOMER")
	t.add(unchecked && a.Expiry != 0, "expiry", "SERVER_VERIFY_CLEARING_CUSTOMER")
	t.add(!p.CheckAccessIP && len(a.AccessIPs) > 0, "access_ips", "SS_ACCESS_IP_CHECK")
	t.add(!p.LimitAccounts && a.MaxDuration != 0, "max_duration", "SS_ENABLE_CALL_LIMIT")
	t.add(a.AllowDebt && a.Balance.Credit != 0, "credit", "allow_debt")
	t.add(a.AllowDebt && a.AdvanceAmount != 0, "advance", "allow_debt")
	t.add(a.AllowDebt && a.Advance != 0 && a.MaxSpend == 0, "advance_time", "allow_debt")
}

func (t *turnedOff) profile(p *core.Params, device *directory.Profile) {
	t.add(p.RTPTimeout+p.SideTimeout == 0 && device.Interrupt.WatchesOneSide(), "rtp_timeout_side", "RTP_TIMEOUT")
}

func (t *turnedOff) routingGateway(s *fsm.State, p *core.Params, g *directory.RoutingGateway) {
	group, _ := s.Record(core.Subject{Kind: core.SubjectGatewayGroup, ID: g.Group}).(*directory.GatewayGroup)
	t.add(g.Reserve != 0 && (group == nil || group.MaxCalls == 0), "reserve", "group")
	t.add(g.Pool.MaxCalls != 0 && g.Pool.List == "", "pool_max_calls", "caller_pool")
	t.add(!g.Check.IsZero() && g.NoCheck, "health_check_addr", "no_health_check")
	t.add(!g.Check.IsZero() && p.OptionsPeriod == 0, "health_check_addr", "SS_SIP_OPTIONS_CHECK_PERIOD")
	if p.SwitchLimit == 0 {
		set, _ := schema.InUse(g, g)
		for _, f := range set {
			t.add(f.Name == "error_codes" || strings.HasPrefix(f.Name, "after_") && f.String() == "on", f.Name, "SS_GATEWAY_SWITCH_LIMIT")
		}
	}
}

// withoutEffect reports the settings of any object that are set and have no effect.
func (c *check) withoutEffect(r core.Record, misplaced schema.Fields) {
	for _, off := range TurnedOff(c.State, r) {
		if _, err := core.LookupParameter(off.By); err == nil {
			c.add(core.Caution(core.Subject{Kind: core.SubjectParameter, ID: off.By}, "",
				fmt.Sprintf("Its setting %s has no effect, because the parameter %s turns it off.", off.Setting, off.By), "Change the parameter."))
			continue
		}
		c.warn(off.By, fmt.Sprintf("Its setting %s has no effect with the present value of its setting %s.", off.Setting, off.By), "Change one of the two settings.")
	}
	for _, f := range misplaced {
		c.warn(f.Name, fmt.Sprintf("Its setting %s has no effect, because it applies only to the role %s.", f.Name, f.Roles[0]), "Clear the setting.")
	}
}
