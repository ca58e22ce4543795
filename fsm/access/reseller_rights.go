package access

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
)

// RoleAgent is the role of an API token that is restricted to an agent's branch.
const RoleAgent = "agent"

// maxCustomers limits the records that may refer to one agent. It is checked when an agent's token adds a customer.
const maxCustomers = 10_000

// agentSettings lists the settings that a reseller may change in its customers' records. Only the switch's operator may
// change routing.
var agentSettings = map[core.SubjectKind][]string{
	core.SubjectAccount: {
		"language", "time_zone", "address",
		"name", "type", "currency", "agent", "rate_table", "credit", "allow_debt", "advance", "max_spend", "low_balance", "taxes",
		"locked", "expiry", "access_ips", "max_calls", "max_cps", "max_duration", "allow_callee", "block_callee",
		"is_agent", "commission",
	},
	core.SubjectPhone: {
		"account", "password", "rate_table", "lock_in", "lock_out", "max_in", "max_out", "max_calls", "max_contacts", "nat",
		"monthly_fee", "monthly_min", "monthly_max",
	},
	core.SubjectMapping:   {"account", "rate_table", "addrs", "port", "tech_prefix", "username", "password", "disabled", "max_calls", "nat"},
	core.SubjectRateTable: {"currency", "rounding", "split", "agent", "deck"},
}

// AccountOf returns the ID of the account that a record belongs to, or "" if there is none. An account belongs to
// itself.
func (s *State) AccountOf(about core.Subject) string { return accountOf(s.env.Record(about)) }

func accountOf(record core.Record) string {
	switch r := record.(type) {
	case *ledger.Account:
		return r.ID
	case *directory.Phone:
		return r.Account
	case *directory.MappingGateway:
		return r.Account
	case *rates.RateTable:
		return r.Agent
	case *ledger.Subscription:
		return r.Account
	}
	return ""
}

// branch yields, in no particular order, an agent and all records that refer to it or to an account below it.
func (s *State) branch(agent string) iter.Seq[core.Subject] {
	return func(yield func(core.Subject) bool) {
		for todo := []core.Subject{{Kind: core.SubjectAccount, ID: agent}}; len(todo) > 0 && yield(todo[0]); todo = todo[1:] {
			if at := todo[0]; at.Kind == core.SubjectAccount {
				for by := range s.env.ReferrersOf(at) {
					todo = append(todo, by)
				}
			}
		}
	}
}

// BranchRecords is like fsm.State.Records but returns only records in an agent's branch.
func (s *State) BranchRecords(agent string, e *core.Entity, after string, limit int) (out []core.Record) {
	var found []core.Subject
	for at := range s.branch(agent) {
		if at.Kind == e.Kind && at.ID > after {
			found = append(found, at)
		}
	}
	slices.SortFunc(found, core.Subject.Compare)
	for _, about := range found[:min(len(found), limit)] {
		if r := s.env.Record(about); r != nil {
			out = append(out, r)
		}
	}
	return out
}

// CheckAgent rejects a command that the reseller may not send, with [core.Forbidden] or [core.Full]. The update holds
// the settings of a Put and is nil for other commands. An empty agent stands for the operator, who is not restricted.
func (s *State) CheckAgent(agent string, do core.Body, about core.Subject, update *core.Update) core.Outcome {
	if agent == "" {
		return core.Outcome{}
	}
	if why := s.beyondAgent(agent, do.Kind(), about, update); why != "" {
		return core.Reject(core.Forbidden, fmt.Sprintf("agent %q: %s", agent, why))
	}
	if why := s.agentLimit(agent, about); why != "" {
		return core.Reject(core.Full, fmt.Sprintf("agent %q: %s", agent, why))
	}
	return core.Outcome{}
}

// beyondAgent returns the reason why an agent may not make a change, or "" if it may. The state machine decides this
// rather than the API, because an account may leave the branch while the command is in flight.
func (s *State) beyondAgent(agent string, do core.Kind, about core.Subject, b *core.Update) string {
	a := s.ledger.FindAccount(agent)
	if a == nil || !a.Resells() {
		return "only a reseller changes its customers"
	}
	if a.Locked || a.Expired(s.env.Now) {
		return "its account is locked or has expired"
	}
	old := s.env.Record(about)
	if do == core.KindPut && old == nil && agentSettings[about.Kind] != nil {
		return cmp.Or(s.creationBeyond(a, b.Record), s.settingBeyondAgent(a, b))
	}
	if agentSettings[about.Kind] != nil && s.manages(a, about.Kind, accountOf(old)) {
		switch do {
		case core.KindTopUp, core.KindSetRate, core.KindRollbackRates, core.KindActivateRates:
			return ""
		case core.KindDelete:
			return notAllotted(a, old)
		case core.KindPut:
			return s.settingBeyondAgent(a, b)
		}
	}
	return fmt.Sprintf("%s is not one of its customers, or theirs", about)
}

// manages reports whether a reseller may change records of the given kind that belong to an account. Of its own records
// it may change only rate tables, which hold the prices for its customers.
func (s *State) manages(a *ledger.Account, kind core.SubjectKind, account string) bool {
	return s.ledger.InBranch(a.ID, account) && (account != a.ID || kind == core.SubjectRateTable)
}

func (s *State) creationBeyond(a *ledger.Account, r core.Record) string {
	switch about := r.Subject(); {
	case about.Kind != core.SubjectPhone && !inNamespace(a, about.ID):
		return fmt.Sprintf("the names of what it creates begin with %q", a.ID+".")
	case about.Kind != core.SubjectAccount && !s.manages(a, about.Kind, accountOf(r)):
		return "a new phone or gateway needs one of its customers as its account, a new rate table the setting agent"
	}
	return notAllotted(a, r)
}

// inNamespace reports whether an agent may use a name, which must start with the agent's ID and a dot. Names are
// global, so an unrestricted agent could take a name that the switch's operator has used or is about to use.
func inNamespace(a *ledger.Account, name string) bool { return strings.HasPrefix(name, a.ID+".") }

// notAllotted returns an error message if a record has a number or address that the switch's operator has not allotted
// to the reseller, and "" otherwise. This matters because a phone receives all calls to its number, and a mapping
// gateway claims all calls from its addresses.
func notAllotted(a *ledger.Account, record core.Record) string {
	switch r := record.(type) {
	case *directory.Phone:
		if len(a.AgentNumbers) == 0 || !number.Permitted(a.AgentNumbers, nil, r.Number) {
			return fmt.Sprintf("%s is not among the agent_numbers that the provider has set", r.Number)
		}
	case *directory.MappingGateway:
		outside := func(p core.Prefix) bool {
			return !slices.ContainsFunc(a.AgentNetworks, func(n core.Prefix) bool { return n.Bits <= p.Bits && n.Contains(core.Addr{IP: p.IP}) })
		}
		if len(r.Addrs) == 0 || slices.ContainsFunc(r.Addrs, outside) {
			return "a gateway needs addrs within the agent_networks that the provider has set"
		}
	}
	return ""
}

func (s *State) settingBeyondAgent(a *ledger.Account, b *core.Update) string {
	about := b.Record.Subject()
	old := s.env.Record(about)
	if given, ok := b.Record.(*ledger.Account); ok && old == nil && given.Agent == "" {
		return "a new customer needs the setting agent"
	}
	for _, f := range schema.Of(b.Record).Where(b.Changes).Unlike(schema.Of(cmp.Or(old, s.env.Blank(about)))) {
		switch value := f.String(); {
		case !slices.Contains(agentSettings[about.Kind], f.Name):
			return fmt.Sprintf("%s is set by the provider", f.Name)
		case f.Name == "agent" && !s.ledger.InBranch(a.ID, value):
			return "the setting agent has to name itself, or an agent below it"
		case f.Name == "agent" && len(s.env.ReferrersOf(core.Subject{Kind: core.SubjectAccount, ID: value})) >= maxCustomers:
			return fmt.Sprintf("%q has %d customers", value, maxCustomers)
		case f.Name == "account" && !s.manages(a, about.Kind, value):
			return fmt.Sprintf("it has no customer %q", value)
		case f.Name == "username" && value != "" && !inNamespace(a, value):
			return fmt.Sprintf("its usernames begin with %q", a.ID+".")
		case f.Name == "addrs" && notAllotted(a, b.Record) != "":
			return notAllotted(a, b.Record)
		case (f.Name == "port" || f.Name == "tech_prefix" || f.Name == "username") && notAllotted(a, old) != "":
			return notAllotted(a, old) // these settings select among the gateways that share an address
		case f.Name == "rate_table" && value != "" && value != a.RateTable &&
			!s.ledger.InBranch(a.ID, s.AccountOf(core.Subject{Kind: core.SubjectRateTable, ID: value})):
			return fmt.Sprintf("it has no rate table %q", value)
		}
	}
	return ""
}

// OutsideReferrer implements [rates.Resellers]. It returns the name of a record that uses the rate table but does not
// belong to a customer of the table's agent, or "" if there is none.
func (s *State) OutsideReferrer(t *rates.RateTable) string {
	if t.Agent == "" {
		return ""
	}
	return s.env.FirstReferrer(t.Subject(), func(by core.Subject) bool {
		account := s.AccountOf(by)
		return account == t.Agent || !s.ledger.InBranch(t.Agent, account)
	})
}

// AgentMaySet reports whether a reseller may change the named setting in its customers' records.
func AgentMaySet(kind core.SubjectKind, setting string) bool {
	return slices.Contains(agentSettings[kind], setting)
}
