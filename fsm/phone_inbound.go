package fsm

import "fmt"

// calledPhone returns the phone that a number rings, or nil.
func (s *State) calledPhone(n string) *Phone {
	if own, ok := s.ix.aliases[n]; ok {
		n = own
	}
	return s.phones.get(n)
}

// checkAliases refuses a phone that has a number of another one.
func (s *State) checkAliases(p *Phone) Result {
	added := 0
	for _, n := range append([]string{p.Number}, p.Aliases...) {
		switch other := s.calledPhone(n); {
		case other != nil && other.Number != p.Number:
			return refuse(Conflict, fmt.Sprintf("number %s belongs to another phone", n))
		case other == nil && n != p.Number:
			added++
		}
	}
	if added > 0 && len(s.ix.aliases)+added > maxAllAliases {
		return refuse(Full, fmt.Sprintf("%d aliases of all phones", maxAllAliases))
	}
	return Result{}
}

func (p *Phone) inboundRules() *NumberRules {
	return &NumberRules{CallerPlan: p.InboundCallerPlan, CalleePlan: p.InboundCalleePlan}
}

// compile checks the dial plans of both directions, and returns those of the phone's own calls.
func (p *Phone) compile() (plans, error) {
	if _, err := compilePlans(p.inboundRules(), true); err != nil {
		return plans{}, fmt.Errorf("inbound %w", err)
	}
	return compilePlans(&p.Rules, false)
}

// reachPhone indexes how calls reach a phone, in place of old, which may be nil.
func (x *indexes) reachPhone(p, old *Phone) {
	if old != nil {
		x.aliases.replace(p.Number, old.Aliases, nil)
		delete(x.plansToPhone, p.Number)
	}
	x.aliases.replace(p.Number, nil, p.Aliases)
	if len(p.InboundCallerPlan)+len(p.InboundCalleePlan) > 0 {
		x.plansToPhone[p.Number] = mustCompile(p.inboundRules(), true)
	}
}
