package calls

import (
	"cmp"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/number"
)

// applyNumberingPlans removes a trunk prefix that follows the callee's country code, because carriers forgive it and would
// reach a number that neither the rules nor the prices have seen. It also makes the deny rules see each number as a carrier
// may correct it. Our own numbers follow no public plan.
func (s *admission) applyNumberingPlans(d *decision) {
	if !s.env.Since(core.LevelNumberPlans) {
		return
	}
	n := &d.numbers
	if n.Routing.Planned = true; d.phone == nil {
		s.lists.Plan(&n.Caller)
	}
	s.lists.Plan(&n.Callee)
	if d.is(KindDelivery | KindVoicemail | KindReplace) {
		return
	}
	switch short, overlong := s.withoutTrunk(d); {
	case short == n.Callee.Number || s.ownNumber(n.Callee.Number) || s.namesTrunk(d):
	case overlong && !d.is(KindExternal):
		d.refuse(core.BadNumber, "callee %q has a trunk prefix after its country code, and too many digits", n.Callee.Number)
	default:
		d.replaceCallee(short)
	}
}

// withoutTrunk applies [number.DropTrunk] to the callee. The customer may have dialled a steering prefix, whose digits must
// not be mistaken for a country code: 9 00 44 is no call to Turkey.
func (s *admission) withoutTrunk(d *decision) (_ string, overlong bool) {
	n := d.numbers.Callee.Number
	if prefix, _ := number.Longest(s.directory.RouteIndex().Removed, n); prefix != "" && d.numbers.Callee.Steering == "" &&
		len(prefix)+1 != number.TrunkEnd(n) && !number.Possible(number.International(n)) {
		rest := n[len(prefix):]
		if short, overlong := number.DropTrunk(rest); short != rest || number.Possible(number.International(rest)) || strings.HasPrefix(rest, "0") {
			return prefix + short, overlong
		}
	}
	return number.DropTrunk(n)
}

// ownNumber reports whether n is a phone, a DID, an access number or an emergency number.
func (s *admission) ownNumber(n string) bool {
	return s.directory.CalledPhone(n) != nil || s.dids.Find(n) != nil || s.calls.services.AccessOf(n).Found || s.lists.Emergency(n)
}

// namesTrunk reports whether the prefix of a routing gateway or of the selling rate includes the callee's apparent trunk
// prefix. The operator then has a private plan, or has chosen what such numbers cost.
func (s *admission) namesTrunk(d *decision) bool {
	f := &d.numbers.Callee
	end, sale := number.TrunkEnd(f.Number), s.saleOf(d)
	if s.directory.RouteIndex().Longest(f.Current) >= len(f.Steering)+end {
		return true
	}
	sale.To = number.Plain(f.Number)
	p, _ := s.rates.Sell(cmp.Or(s.gatewayTable(d), d.account.RateTable), sale, d.at)
	return len(p.Prefix) >= len(sale.TechPrefix)+end
}

// replaceCallee makes n the called number, and keeps the steering prefix.
func (d *decision) replaceCallee(n string) {
	f := &d.numbers.Callee
	steering := f.Steering
	f.Rewrite(n)
	f.Current, f.Steering, d.callee = steering+n, steering, steering+n
}
