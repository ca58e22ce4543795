package directory

import (
	"cmp"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
)

// LookupAnswer is the response of an external lookup server, such as a number portability database, for one call.
type LookupAnswer struct {
	Lookup  string
	Callee  string // the number that was queried; a dial plan change may have made it outdated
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
	Lookup
	Caller, Callee string
}

// AnswerOf returns what a lookup says about a callee. It prefers the lookup's number table to the answers of servers.
func (s *State) AnswerOf(l *Lookup, callee string, answers []LookupAnswer) LookupAnswer {
	if routing, found := s.lists.TableValue(l.Table, callee); found || l.URL == "" {
		return LookupAnswer{Routing: routing}
	}
	for _, a := range answers {
		if a.Lookup == l.ID && a.Callee == callee && number.Valid(a.Routing) == nil {
			return a
		}
	}
	return LookupAnswer{Failure: "the lookup server was not queried for this number"}
}
