package directory

import (
	"slices"
	"strings"

	"tandem/fsm/number"
	"tandem/fsm/table"
)

// PhoneNumbers returns, in order, up to limit phone numbers and aliases that are in range r and sort after the given
// number.
func (s *State) PhoneNumbers(r number.Range, after string, limit int) []string {
	var found []string
	take := func(n string) {
		if n > after && r.Has(n) {
			found = append(found, n)
		}
	}
	table.Ranked(s.phones).Above(new(max(after, r.First[:len(r.First)-1])), func(n string) bool {
		take(n)
		return n < r.Last && len(found) < limit
	})
	for n := range s.ix.aliases {
		take(n)
	}
	slices.Sort(found)
	return found[:min(len(found), limit)]
}

// Matches reports whether the caller starts with the pair's caller prefix and the callee starts with its callee prefix.
// Each number may match in any of its forms, such as before or after a dial plan.
func (p Pair) Matches(parties *number.Parties) bool {
	begins := func(f *number.Forms, prefix string) bool {
		return strings.HasPrefix(f.Received, prefix) || number.Any(f.All(), func(n number.Form) bool { return n.Under([]string{prefix}) })
	}
	return begins(&parties.Caller, p.Caller) && (begins(&parties.Callee, p.Callee) || begins(&parties.Routing, p.Callee))
}
