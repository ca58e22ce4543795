package listing

import (
	"slices"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// Records gives access to the records of a list. A list uses it instead of the state, so that it cannot reveal another
// account's record, not even in a cursor.
type Records interface {
	// IDs returns the IDs that sort after the given ID, in order. It returns fewer than limit only at the end. Visit may skip
	// some of them.
	IDs(after string, limit int) []string
	// Visit calls visit for each of the given records that exists and belongs to the list. Apply waits meanwhile. The function
	// must not change or keep the record.
	Visit(ids []string, visit func(*fsm.State, core.Record))
}

// Scope holds the [Records] of one request. It is not safe for concurrent use.
type Scope struct {
	View     func(func(*fsm.State))
	Kind     core.SubjectKind
	Reseller string // if not empty, only the records of this reseller and its customers
	Account  string // if not empty, only the records of this account

	collected bool
	ids       []string // sorted
}

// IDs implements [Records].
func (s *Scope) IDs(after string, limit int) (ids []string) {
	switch {
	case s.Reseller == "" && s.Account == "":
		s.View(func(st *fsm.State) { ids = st.IDs(s.Kind, after, limit) })
		return ids
	case s.Account != "" && s.Kind == core.SubjectDID:
		s.View(func(st *fsm.State) { ids = st.DIDs.Rented(s.Account, after, limit) })
		return ids
	case !s.collected:
		s.collect()
	}
	i, found := slices.BinarySearch(s.ids, after)
	if found {
		i++
	}
	return s.ids[i:min(i+limit, len(s.ids))]
}

// collect finds the records of the account or the reseller, which the state does not keep in order.
func (s *Scope) collect() {
	if s.Account != "" {
		s.View(func(st *fsm.State) { s.ids = st.AppendIDsOf(nil, s.Account, s.Kind) })
	} else {
		s.collectBranch()
	}
	slices.Sort(s.ids)
	s.ids, s.collected = slices.Compact(s.ids), true
}

// collectBranch visits the reseller and the accounts below it, a page of them at a time.
func (s *Scope) collectBranch() {
	if s.Kind == core.SubjectLetterhead { // it has the ID of its reseller
		s.ids = []string{s.Reseller}
		return
	}
	accounts := []string{s.Reseller}
	for i := 0; i < len(accounts); {
		s.View(func(st *fsm.State) {
			for end := i + table.MaxPage; i < min(end, len(accounts)); i++ {
				s.ids = st.AppendIDsOf(s.ids, accounts[i], s.Kind)
				if a := st.Ledger.FindAccount(accounts[i]); a != nil && a.IsReseller {
					accounts = append(accounts, slices.DeleteFunc(st.AppendIDsOf(nil, a.ID, core.SubjectAccount), func(id string) bool { return id == a.ID })...)
				}
			}
		})
	}
}

// Visit implements [Records]. It checks the owner of each record again, because a record can move at any time.
func (s *Scope) Visit(ids []string, visit func(*fsm.State, core.Record)) {
	s.View(func(st *fsm.State) {
		if s.Reseller != "" && s.Account != "" && !st.Ledger.InBranch(s.Reseller, s.Account) {
			return
		}
		st.VisitRecords(s.Kind, ids, func(r core.Record) {
			if (s.Account == "" || st.BelongsTo(s.Account, r)) && (s.Reseller == "" || st.Ledger.InBranch(s.Reseller, st.Access.AccountOf(r.Subject()))) {
				visit(st, r)
			}
		})
	})
}

// Page returns copies of up to limit records whose IDs sort after the given ID, without the secrets in their URLs.
func (s *Scope) Page(after string, limit int) (page []core.Record) {
	for len(page) < limit {
		ids := s.IDs(after, limit-len(page))
		if len(ids) == 0 {
			break
		}
		s.Visit(ids, func(_ *fsm.State, r core.Record) {
			page = append(page, clone(r))
			core.HideURLs(page[len(page)-1])
		})
		after = ids[len(ids)-1]
	}
	return page
}
