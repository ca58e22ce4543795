package directory

import (
	"fmt"

	"tandem/fsm/core"
)

// CalledPhone returns the phone that has n as its number or as an alias, or nil.
func (s *State) CalledPhone(n string) *Phone {
	if own, ok := s.ix.aliases[n]; ok {
		n = own
	}
	return s.phones.Get(n)
}

// checkAliases returns Conflict if the number or an alias of p belongs to another phone, and Full if there would be too
// many aliases in total.
func (s *State) checkAliases(p *Phone) core.Outcome {
	added := 0
	for _, n := range append([]string{p.Number}, p.Aliases...) {
		switch other := s.CalledPhone(n); {
		case other != nil && other.Number != p.Number:
			return core.Reject(core.Conflict, fmt.Sprintf("number %s belongs to another phone", n))
		case other == nil && n != p.Number:
			added++
		}
	}
	if added > 0 && added > s.AliasRoom() {
		return core.Reject(core.Full, fmt.Sprintf("all phones together can have at most %d aliases", maxAllAliases))
	}
	return core.Outcome{}
}

// AliasRoom returns how many more aliases all phones together can have.
func (s *State) AliasRoom() int { return maxAllAliases - len(s.ix.aliases) }

func (p *Phone) inboundRules() *NumberRules {
	return &NumberRules{CallerPlan: p.InboundCallerPlan, CalleePlan: p.InboundCalleePlan}
}

// compile validates the phone's inbound and outbound dial plans and returns the compiled outbound plans.
func (p *Phone) compile() (Plans, error) {
	if _, err := compilePlans(p.inboundRules(), true); err != nil {
		return Plans{}, fmt.Errorf("inbound %w", err)
	}
	return compilePlans(&p.Rules, false)
}

// reachPhone indexes the aliases, extension and inbound dial plans of phone p. It first removes the index entries of
// old, the previous version of the phone, which may be nil.
func (x *indexes) reachPhone(p, old *Phone) {
	if old != nil {
		x.aliases.Replace(p.Number, old.Aliases, nil)
		delete(x.plansToPhone, p.Number)
		delete(x.extensions, extension{old.Domain, old.Extension})
	}
	if p.Extension != "" {
		x.extensions[extension{p.Domain, p.Extension}] = p.Number
	}
	x.aliases.Replace(p.Number, nil, p.Aliases)
	if len(p.InboundCallerPlan)+len(p.InboundCalleePlan) > 0 {
		x.plansToPhone[p.Number] = mustCompile(p.inboundRules(), true)
	}
}
