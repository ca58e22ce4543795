package directory

import (
	"cmp"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/stir"
)

// Question is a query that a node must send to a lookup's server before it proposes a call.
type Question struct {
	Lookup
	Caller, Callee string
	Attest         stir.Attestation // the attestation that we ask a signing service for; 0: the call needs no signature
}

// LookupAnswer is the response of an external lookup server, such as a number portability database, for one call.
type LookupAnswer struct {
	Lookup  string
	Callee  string // the number that was queried; a dial plan change may have made it outdated
	Routing string // routing number; empty if the callee is not ported
	Blocked bool
	Failure string // why the query failed

	Categories           []string // the categories into which a blacklist puts the call
	NewCaller, NewCallee string   // the numbers that the server wants the call to have; empty: unchanged
	Identity             string   // the Identity header from a signing service
}

// String returns a human-readable description of the answer.
func (a LookupAnswer) String() string {
	var parts []string
	say := func(said bool, text string) {
		if said {
			parts = append(parts, text)
		}
	}
	say(a.Blocked, "blocked")
	say(a.Routing != "" && !a.Blocked, "ported to "+a.Routing)
	say(len(a.Categories) > 0, "categories "+strings.Join(a.Categories, " "))
	say(a.NewCaller != "", "new caller "+a.NewCaller)
	say(a.NewCallee != "", "new callee "+a.NewCallee)
	say(a.Identity != "", "signed")
	return a.Lookup + ": " + cmp.Or(strings.Join(parts, ", "), a.Failure, "neither ported nor blocked")
}

// Fields implements [core.Encodable].
func (a *LookupAnswer) Fields(c *wire.Codec) {
	core.WireName(c, &a.Lookup)
	core.WireDigits(c, &a.Callee)
	core.WireDigits(c, &a.Routing)
	c.Bool(&a.Blocked)
	core.WireMemo(c, &a.Failure)
	x := c.Extra()
	wire.AddSlice(&x, 1, &a.Categories, stir.MaxCategories, core.WireName)
	wire.Add(&x, 2, &a.NewCaller, core.WireDigits)
	wire.Add(&x, 3, &a.NewCallee, core.WireDigits)
	wire.Add(&x, 4, &a.Identity, stir.WireHeader)
	x.End()
}

// LookupAnswerOf returns what a lookup says about a callee. It prefers the lookup's number table to the answers of
// servers. It applies the lookup's settings: a blocked category blocks the call, and values that the server is not
// allowed to set are dropped.
func (s *State) LookupAnswerOf(l *Lookup, callee string, answers []LookupAnswer) LookupAnswer {
	if routing, found := s.lists.TableValue(l.Table, callee); found || l.URL == "" {
		if !s.env.Since(core.LevelRoutingNumbers) {
			return LookupAnswer{Routing: routing}
		}
		whole, err := number.Routing(routing, callee)
		if err != nil {
			return LookupAnswer{Failure: err.Error()}
		}
		return LookupAnswer{Routing: whole}
	}
	for _, a := range answers {
		if a.Lookup != l.ID || a.Callee != callee || cmp.Or(number.Valid(a.Routing), number.Valid(a.NewCaller), number.Valid(a.NewCallee)) != nil {
			continue
		}
		a.Blocked = a.Blocked || slices.ContainsFunc(a.Categories, func(category string) bool {
			return slices.ContainsFunc(l.Block, func(blocked string) bool { return strings.EqualFold(blocked, category) })
		})
		if l.Rewrite&RewriteCaller == 0 {
			a.NewCaller = ""
		}
		if l.Rewrite&RewriteCallee == 0 || a.NewCallee == callee {
			a.NewCallee = ""
		}
		if !l.Signs {
			a.Identity = ""
		}
		return a
	}
	return LookupAnswer{Failure: "the lookup server was not queried for this number"}
}

// Merge adds the answer of another lookup to a. The categories are combined. Each other field keeps the first value
// that a lookup has returned.
func (a *LookupAnswer) Merge(next *LookupAnswer) {
	a.Routing, a.Identity = cmp.Or(a.Routing, next.Routing), cmp.Or(a.Identity, next.Identity)
	a.NewCaller, a.NewCallee = cmp.Or(a.NewCaller, next.NewCaller), cmp.Or(a.NewCallee, next.NewCallee)
	for _, category := range next.Categories {
		if len(a.Categories) < stir.MaxCategories && !slices.Contains(a.Categories, category) {
			a.Categories = append(a.Categories, category)
		}
	}
}
