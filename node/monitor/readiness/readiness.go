// Package readiness says whether an object can work, what it lacks and what uses it. The console's pages, the command
// line and "tandem config doctor" all show its results.
//
// It never changes anything and raises no alarm. A setting that can never work does not belong here: the state machine
// rejects it when it is saved. The gaps that hold back an invoice or a fee come from packages invoices and dids, because
// Apply decides by them.
//
//	report, found := readiness.New(replica.View, repair.Available()).Of(subject)
package readiness

import (
	"cmp"
	"slices"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

const (
	// maxFindings limits the findings for each type of record, so that thousands of similar phones do not hide other
	// findings.
	maxFindings = 200
	// maxUsers limits how many users of one record are read. A million DIDs can refer to one carrier.
	maxUsers = 10_000
	// recordsPerView limits how many records are examined while Apply waits.
	recordsPerView = 100
)

// Report is the readiness of one object.
type Report struct {
	About core.Subject
	Gaps  []core.Gap
	Users
}

// Users are the objects that use an object.
type Users struct {
	UsedBy        []core.Subject // sorted; at most maxUsers
	FirstIndirect core.Subject   // the first of the [fsm.State.IndirectUsers], or zero
}

// Examiner examines objects for one request. It is not safe for concurrent use.
type Examiner struct {
	view      func(func(*fsm.State))
	repair    error
	routes    routes
	misplaced [core.SubjectKinds]func(core.Record) schema.Fields // made at their first use
	// sold holds the currencies of the customers. Only [Examiner.All] sets it, because that reads every account.
	sold []string
}

// New returns an examiner that reads the replicated state through view. The argument repair is the reason why this node
// cannot move TCP connections, or nil if it can.
func New(view func(func(*fsm.State)), repair error) *Examiner {
	return &Examiner{view: view, repair: repair}
}

// Of returns the readiness of an object, and reports whether the object exists.
func (e *Examiner) Of(about core.Subject) (out Report, found bool) {
	if about.Kind == core.SubjectMapping || about.Kind == core.SubjectPhone {
		e.readRoutes()
	}
	e.view(func(s *fsm.State) {
		if r := s.Record(about); r != nil {
			out, found = e.examine(s, r), true
		}
	})
	out.Users = e.UsersOf(about)
	return out, found
}

// UsersOf returns the objects that use an object.
func (e *Examiner) UsersOf(about core.Subject) (out Users) {
	indirect := func(user core.Subject) {
		if out.FirstIndirect.Kind == 0 || user.Compare(out.FirstIndirect) < 0 {
			out.FirstIndirect = user
		}
		if len(out.UsedBy) < maxUsers {
			out.UsedBy = append(out.UsedBy, user)
		}
	}
	var search fsm.UserSearch
	e.view(func(s *fsm.State) {
		for user := range s.Referrers(about) {
			if out.UsedBy = append(out.UsedBy, user); len(out.UsedBy) == maxUsers {
				break
			}
		}
		search = s.IndirectUsers(about, indirect)
	})
	for _, kind := range search.Kinds {
		e.each(kind, table.MaxPage, func(s *fsm.State, r core.Record) bool {
			if search.Finds(s, r) {
				indirect(r.Subject())
			}
			return len(out.UsedBy) < maxUsers || out.FirstIndirect.Kind == 0
		})
	}
	slices.SortFunc(out.UsedBy, core.Subject.Compare)
	out.UsedBy = slices.Compact(out.UsedBy)
	return out
}

// All returns the reports of all objects that have gaps, without their users. A gap of the whole cluster has a report
// with an empty ID.
func (e *Examiner) All() (all []Report) {
	e.readRoutes()
	stopping := map[core.Subject]bool{}
	repeats := func(g core.Gap) (repeated bool) { // one customer stands for all that a reseller stops
		if g.Problem == stoppedByReseller {
			repeated, stopping[g.At] = stopping[g.At], true
		}
		return repeated
	}
	for kind := range core.SubjectKinds {
		if checks[kind] == nil || kind == core.SubjectAlarmRule { // each built-in rule would repeat the same gap
			continue
		}
		found := 0
		e.each(kind, recordsPerView, func(s *fsm.State, r core.Record) bool {
			a, account := r.(*ledger.Account) // accounts come first, so the gateways see all currencies
			if account && a.Type == ledger.Customer && !slices.Contains(e.sold, a.Currency) {
				e.sold = append(e.sold, a.Currency)
			}
			if found < maxFindings {
				report := e.examine(s, r)
				if report.Gaps = slices.DeleteFunc(report.Gaps, repeats); len(report.Gaps) > 0 {
					all, found = append(all, report), found+len(report.Gaps)
				}
			}
			return found < maxFindings || account
		})
	}
	e.view(func(s *fsm.State) {
		c := check{State: s, about: core.Subject{Kind: core.SubjectSink}}
		if c.backup(); len(c.gaps) > 0 {
			all = append(all, Report{About: c.about, Gaps: c.gaps})
		}
	})
	return all
}

func (e *Examiner) examine(s *fsm.State, r core.Record) Report {
	c := check{State: s, routes: &e.routes, sold: e.sold, repair: e.repair, about: r.Subject()}
	checks[c.about.Kind](&c, r)
	if e.misplaced[c.about.Kind] == nil {
		e.misplaced[c.about.Kind] = access.MisplacedFinder(fsm.EntityOf(c.about.Kind))
	}
	c.withoutEffect(r, e.misplaced[c.about.Kind](r))
	rank := map[bool]int{false: 1}
	slices.SortStableFunc(c.gaps, func(a, b core.Gap) int { return cmp.Compare(rank[a.Blocks], rank[b.Blocks]) })
	return Report{About: c.about, Gaps: c.gaps}
}

func (e *Examiner) readRoutes() {
	e.routes = routes{byID: map[string][]route{}, byGroup: map[string][]route{}}
	e.each(core.SubjectRouting, table.MaxPage, func(_ *fsm.State, r core.Record) bool {
		if g := r.(*directory.RoutingGateway); !g.Disabled && len(g.Prefixes) > 0 {
			e.routes.add(route{g.ID, g.Group, codecsOf(&g.Profile)})
		}
		return true
	})
}

// each passes the records of one kind to visit until it returns false. It releases the state after each page. The function
// must not change or keep the record.
func (e *Examiner) each(kind core.SubjectKind, pageSize int, visit func(*fsm.State, core.Record) bool) {
	for after, more := "", true; more; {
		e.view(func(s *fsm.State) {
			ids := s.IDs(kind, after, pageSize)
			s.VisitRecords(kind, ids, func(r core.Record) { after, more = r.Subject().ID, more && visit(s, r) })
			more = more && len(ids) == pageSize
		})
	}
}
