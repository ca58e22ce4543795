package calls

import (
	"cmp"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
)

// LookupAnswer is the response of an external lookup server, such as a number portability database, for one call.
type LookupAnswer struct {
	Lookup  string
	Callee  string // number that was queried, in case a dial plan has changed since
	Routing string // routing number; empty if the callee is not ported
	Blocked bool
	Failure string // why the query failed
}

// String returns a human-readable description of the answer.
func (a LookupAnswer) String() string {
	switch {
	case a.Blocked:
		return a.Lookup + ": blocked"
	case a.Routing != "":
		return a.Lookup + ": ported to " + a.Routing
	}
	return a.Lookup + ": " + cmp.Or(a.Failure, "neither ported nor blocked")
}

// Fields implements [core.Encodable].
func (a *LookupAnswer) Fields(c *wire.Codec) {
	core.WireName(c, &a.Lookup)
	core.WireDigits(c, &a.Callee)
	core.WireDigits(c, &a.Routing)
	c.Bool(&a.Blocked)
	core.WireMemo(c, &a.Failure)
	c.Extra().End()
}

// Question is a query that a node must send to a lookup's server before it proposes a call.
type Question struct {
	directory.Lookup
	Caller, Callee string
}

// Questions returns the lookup queries needed for a call that starts at the given time. Servers charge per query, so it
// returns no queries for a call that would be rejected because of its source or its numbers.
func (s *State) Questions(b *StartCall, at core.Time) []Question {
	return s.admission.questions(b, nil, at)
}

func (s *admission) questions(b *StartCall, order *Dial, at core.Time) []Question {
	if !s.directory.HasRemoteLookups() {
		return nil
	}
	s = s.reader(at)
	d := &decision{call: b.Call, dial: order}
	d.run(b, s.findIngress, s.applyDialPlan, s.checkEntry, s.checkBlacklist)
	return s.questionsOf(d)
}

// questionsOf returns the lookup queries for the numbers in d, or nil if d has already rejected the call.
func (s *admission) questionsOf(d *decision) (all []Question) {
	if d.code != core.OK {
		return nil
	}
	s.eachLookup(d, func(l *directory.Lookup) {
		if _, found := s.lists.TableValue(l.Table, number.Bare(d.callee)); !found && l.URL != "" {
			all = append(all, Question{*l, number.Bare(d.caller), number.Bare(d.callee)})
		}
	})
	return all
}

// eachLookup calls f for each lookup that applies to the call, in order of lookup ID. It stops when the call is
// rejected.
func (s *admission) eachLookup(d *decision, f func(*directory.Lookup)) {
	if !s.directory.HasLookups() || d.flags&FlagEmergency != 0 || s.inside(d) {
		return
	}
	s.directory.LookupsFor(d.ingress.ID, number.Bare(d.callee), func(l *directory.Lookup) bool {
		f(l)
		return d.code == core.OK
	})
}

// applyLookups applies the first routing number that a lookup provides. This number replaces any routing number sent by
// the customer, so that the customer cannot choose the price. The call is rejected with NoRoute if a required lookup
// failed. It is rejected with CalleeBlocked if a lookup blocks the call and the call is not white-listed.
func (s *admission) applyLookups(d *decision, b *StartCall) {
	routing := ""
	s.eachLookup(d, func(l *directory.Lookup) {
		switch a := s.answerOf(l, number.Bare(d.callee), b.Answers); {
		case a.Failure != "" && l.Required:
			d.refuse(core.NoRoute, "lookup %q: %s", l.ID, a.Failure)
		case a.Blocked && d.flags&FlagWhite == 0:
			d.refuse(core.CalleeBlocked, "blocked by lookup %q", l.ID)
		default:
			routing = cmp.Or(routing, a.Routing)
		}
	})
	if routing != "" && s.directory.CalledPhone(d.callee) == nil {
		d.ported = Porting{Routing: routing, Dipped: true}
	}
}

func (s *admission) answerOf(l *directory.Lookup, callee string, answers []LookupAnswer) LookupAnswer {
	if routing, found := s.lists.TableValue(l.Table, callee); found || l.URL == "" {
		return LookupAnswer{Routing: routing}
	}
	for _, a := range answers {
		if a.Lookup == l.ID && a.Callee == callee && number.Valid(a.Routing) == nil {
			return a
		}
	}
	return LookupAnswer{Failure: "its server was not asked for this number"}
}
