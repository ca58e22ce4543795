package fsm

import (
	"slices"
	"strings"

	"tandem/fsm/core"
)

// Params returns the current values of the system parameters.
func (s *State) Params() core.Params { return s.env.Params }

// ParameterValue returns the value that was set for the named parameter. It returns false if the parameter is at its
// default.
func (s *State) ParameterValue(name string) (string, bool) { return s.env.ParameterValue(name) }

// ParameterDefault returns the default value of a parameter at the cluster's feature level.
func (s *State) ParameterDefault(p *core.Parameter) string { return s.env.DefaultOf(p) }

// DefaultIsProvisional reports whether storing a parameter's default differs from leaving the parameter unset.
func (s *State) DefaultIsProvisional(p *core.Parameter) bool { return s.env.DefaultIsProvisional(p) }

// Counts holds the number of records of each kind, for metrics.
type Counts struct {
	Accounts, MappingGateways, RoutingGateways, RateTables, RateRows int
	Calls, Ended, BlacklistEntries, Windows, Results, Keys, Members  int
	Phones, Bindings                                                 int
	CDRs, Transfers, Changes                                         uint64 // latest sequence numbers
	Evicted                                                          uint64 // dynamic blacklist counters that this replica evicted for lack of room
}

// Counts returns the number of records of each kind.
func (s *State) Counts() Counts {
	records := func(kind core.SubjectKind) int {
		used, _ := s.env.Store(kind).Usage()
		return used
	}
	c := Counts{
		Accounts: records(core.SubjectAccount), MappingGateways: records(core.SubjectMapping), RoutingGateways: records(core.SubjectRouting),
		RateTables: records(core.SubjectRateTable), RateRows: s.Rates.CountRows(), Phones: records(core.SubjectPhone), Bindings: s.Directory.CountBindings(),
		Members: s.Members.Count(), Results: s.results.Len(), Keys: s.keys.Len(), CDRs: s.env.Head.CDRs, Transfers: s.env.Head.Transfers,
		Changes: s.env.Head.Changes,
	}
	c.Calls, c.Ended = s.Calls.Count()
	c.BlacklistEntries, c.Windows, c.Evicted = s.Fraud.CountEntries()
	return c
}

// Bounds returns the usage of every limit on the size of the state.
func (s *State) Bounds() []core.Bound {
	all := slices.Concat(s.Lists.Bounds(), s.Rates.Bounds(), s.Directory.Bounds(), s.Fraud.Bounds(), s.Calls.Bounds(),
		s.Voicemail.Bounds(), s.Cards.Bounds(), s.IVR.Bounds(), s.Stir.Bounds(), s.Invoices.Bounds())
	all = append(all, s.Checkout.Bounds()...)
	for _, e := range entities {
		used, most := s.env.Store(e.Kind).Usage()
		all = append(all, core.Bound{Name: strings.ToLower(strings.ReplaceAll(e.Name(), " ", "_")), Used: used, Most: most})
	}
	return all
}
