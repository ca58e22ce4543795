package directory

import (
	"slices"
	"strings"

	"tandem/fsm/lists"
	"tandem/fsm/number"
)

// NumberFacts holds everything that the state knows about a number.
type NumberFacts struct {
	lists.NumberListings
	Owner NumberOwner // Phone is empty if the number does not belong to this switch
}

// NumberOwner identifies the phone and account that a number belongs to.
type NumberOwner struct{ Number, Phone, Account string }

// NumberFacts looks a number up in all areas, lists and tables.
func (s *State) NumberFacts(n string) NumberFacts {
	return NumberFacts{s.lists.Listings(n), s.ownerOf(n)}
}

func (s *State) ownerOf(n string) NumberOwner {
	if p := s.CalledPhone(n); p != nil {
		return NumberOwner{n, p.Number, p.Account}
	}
	return NumberOwner{Number: n}
}

// NumberOwners returns, in order, up to limit phone numbers and aliases that are in range r and sort after the given
// number.
func (s *State) NumberOwners(r number.Range, after string, limit int) (out []NumberOwner) {
	var found []string
	take := func(n string) {
		if n > after && r.Has(n) {
			found = append(found, n)
		}
	}
	s.phones.Ranked().Above(new(max(after, r.First[:len(r.First)-1])), func(n string) bool {
		take(n)
		return n < r.Last && len(found) < limit
	})
	for n := range s.ix.aliases {
		take(n)
	}
	slices.Sort(found)
	for _, n := range found[:min(len(found), limit)] {
		out = append(out, s.ownerOf(n))
	}
	return out
}

// Matches reports whether the caller starts with the pair's caller prefix and the callee starts with its callee prefix.
// Each number may match in any of its forms, such as before or after a dial plan.
func (p Pair) Matches(parties *number.Parties) bool {
	begins := func(f *number.Forms, prefix string) bool {
		return strings.HasPrefix(f.Received, prefix) || number.Any(f.All(), func(n number.Form) bool { return n.Under([]string{prefix}) })
	}
	return begins(&parties.Caller, p.Caller) && (begins(&parties.Callee, p.Callee) || begins(&parties.Routing, p.Callee))
}
