package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/ivr"
	"tandem/fsm/ledger"
	"tandem/fsm/menu"
	"tandem/fsm/rates"
	"tandem/fsm/stir"
)

// remove deletes a record unless it is in use.
func (s *State) remove(about core.Subject) core.Outcome {
	var first core.Subject
	use := func(user core.Subject) {
		if first.Kind == 0 || user.Compare(first) < 0 {
			first = user
		}
	}
	search := s.IndirectUsers(about, use)
	for _, kind := range search.Kinds {
		s.env.EachOf(kind, func(r core.Record) {
			if search.Finds(s, r) {
				use(r.Subject())
			}
		})
	}
	if o := s.CheckIndirectUse(about, first); o.Code != core.OK {
		return o
	}
	return s.env.Store(about.Kind).Remove(s.tx, about.ID)
}

// CheckIndirectUse rejects the deletion of a record that has [State.IndirectUsers], and of a DID that rests. The argument first
// is the first of those users, or zero if there is none.
func (s *State) CheckIndirectUse(about, first core.Subject) core.Outcome {
	if !s.env.Since(core.LevelIndirectUse) {
		return core.Outcome{}
	}
	n, isDID := s.env.FindRecord(about).(*dids.DID)
	switch {
	case isDID && first.Kind != 0:
		return core.Reject(core.Conflict, fmt.Sprintf("%s is rented by account %s: release it first", about, first.ID))
	case isDID && s.DIDs.StatusOf(n) == dids.Resting:
		return core.Reject(core.Conflict, fmt.Sprintf("%s rests until %s, because account %s has released it: wait, or allow its reuse without rest",
			about, core.FormatTime(s.DIDs.RestsUntil(n)), n.Previous))
	case first.Kind != 0:
		return core.Reject(core.Conflict, fmt.Sprintf("%s is used by %s %s", about, first.Kind, first.ID))
	}
	return core.Outcome{}
}

// UserSearch describes users that are found only by reading all records of some kinds. A reader can do that in pages, so that
// Apply need not wait.
type UserSearch struct {
	Kinds []core.SubjectKind
	Finds func(*State, core.Record) bool
}

// IndirectUsers calls use for the records that depend on a record without being among its [State.Referrers]. They come in no
// particular order, and can repeat. It returns the search for those that it cannot find quickly.
func (s *State) IndirectUsers(about core.Subject, use func(core.Subject)) (rest UserSearch) {
	switch r := s.env.FindRecord(about).(type) {
	case nil:
	case *dids.DID:
		if s.DIDs.StatusOf(r) == dids.Assigned {
			use(core.Subject{Kind: core.SubjectAccount, ID: r.Account})
		}
	case *directory.Phone: // a DID without a target rings the phone that has its number; a range works without some of its phones
		if n := s.DIDs.Find(r.Number); n != nil && n.Last == "" && n.Account == r.Account && n.Target == (dids.Target{}) {
			use(n.Subject())
		}
	case *rates.ExchangeRate:
		s.currencyUsers(r.ID, use)
	case *exports.Letterhead:
		return s.letterheadUsers(r.ID, use)
	case *stir.TrustList:
		return s.trustUsers(r)
	default:
		if about.Kind == core.SubjectSound {
			return soundUsers(about.ID)
		}
	}
	return rest
}

// currencyUsers finds the letterheads that state taxes in a currency, and the rate tables in use whose prices must be converted
// for a comparison with another such table.
func (s *State) currencyUsers(currency string, use func(core.Subject)) {
	if currency == s.env.Params.BaseCurrency {
		return
	}
	s.env.EachOf(core.SubjectLetterhead, func(r core.Record) {
		if r.(*exports.Letterhead).TaxCurrency == currency {
			use(r.Subject())
		}
	})
	var own []core.Subject
	mixed := false
	s.env.EachOf(core.SubjectRateTable, func(r core.Record) {
		switch {
		case len(s.Referrers(r.Subject())) == 0:
		case r.(*rates.RateTable).Currency == currency:
			own = append(own, r.Subject())
		default:
			mixed = true
		}
	})
	for i := 0; mixed && i < len(own); i++ {
		use(own[i])
	}
}

// letterheadUsers finds the customers whose invoices are issued automatically with a letterhead.
func (s *State) letterheadUsers(id string, use func(core.Subject)) (rest UserSearch) {
	finds := func(s *State, r core.Record) bool {
		a := r.(*ledger.Account)
		return a.Invoicing.Period != ledger.InvoiceManually && cmp.Or(s.Ledger.SellerOf(a), exports.DefaultLetterhead) == id
	}
	if id == exports.DefaultLetterhead {
		return UserSearch{[]core.SubjectKind{core.SubjectAccount}, finds}
	}
	for above := []string{id}; len(above) > 0; above = above[1:] { // a reseller can cause this search, so it reads only its own accounts
		for by := range s.Referrers(core.Subject{Kind: core.SubjectAccount, ID: above[0]}) {
			a, ok := s.env.FindRecord(by).(*ledger.Account)
			if !ok || a.Reseller != above[0] {
				continue
			}
			if finds(s, a) {
				use(by)
			}
			if a.IsReseller && !a.Resells() {
				above = append(above, a.ID)
			}
		}
	}
	return rest
}

// trustUsers finds the mapping gateways that verify signatures, if a trust list is the only one that is enabled.
func (s *State) trustUsers(l *stir.TrustList) UserSearch {
	only := !l.Disabled
	s.env.EachOf(core.SubjectTrustList, func(r core.Record) {
		other := r.(*stir.TrustList)
		only = only && (other.ID == l.ID || other.Disabled)
	})
	if !only {
		return UserSearch{}
	}
	return UserSearch{[]core.SubjectKind{core.SubjectMapping}, func(_ *State, r core.Record) bool {
		return r.(*directory.MappingGateway).Profile.Verify != stir.PolicyOff
	}}
}

// soundUsers finds the menus, gateways and phones that play a sound by its name.
func soundUsers(id string) UserSearch {
	kinds := []core.SubjectKind{core.SubjectMapping, core.SubjectRouting, core.SubjectPhone, core.SubjectMenu}
	return UserSearch{kinds, func(s *State, r core.Record) bool {
		plays := func(p *directory.Profile, greeting string) bool {
			language := cmp.Or(p.Language, s.env.Params.Language)
			return selectsSound(p.HoldMusic, language, id) || selectsSound(greeting, language, id)
		}
		switch r := r.(type) {
		case *directory.MappingGateway:
			return plays(&r.Profile, "")
		case *directory.RoutingGateway:
			return plays(&r.Profile, "")
		case *directory.Phone:
			return plays(&r.Profile, r.Greeting)
		}
		return s.menuSays(r.(*menu.Menu), id)
	}}
}

func (s *State) menuSays(m *menu.Menu, sound string) bool {
	languages := []string{s.env.Params.Language}
	for by := range s.Referrers(m.Subject()) {
		if n, ok := s.env.FindRecord(by).(*ivr.AccessNumber); ok && !slices.Contains(languages, n.Language) {
			languages = append(languages, n.Language)
		}
	}
	for _, step := range m.Steps {
		for item := range strings.FieldsSeq(step.Say) {
			if slices.ContainsFunc(languages, func(language string) bool { return selectsSound(item, language, sound) }) {
				return true
			}
		}
	}
	return false
}

// selectsSound reports whether a name such as "welcome" or "de/welcome" can select an uploaded sound in a language. It follows
// the rules of package media/prompt.
func selectsSound(name, language, id string) bool {
	if own, rest, found := strings.CutLast(name, "/"); found {
		language, name = own, rest
	}
	prefix, ends := strings.CutSuffix(id, name)
	return name != "" && ends && (prefix == "" || prefix == "en." || prefix == language+".")
}
