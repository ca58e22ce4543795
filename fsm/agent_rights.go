package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// RoleAgent is the role of an API token that is restricted to an agent's branch.
const RoleAgent = "agent"

// maxCustomers limits the records that may refer to one agent. It is checked when an agent's token adds a customer.
const maxCustomers = 10_000

// agentSettings lists the settings that a reseller may change in its customers' records. Only the house may change
// routing.
var agentSettings = map[SubjectKind][]string{
	SubjectAccount: {
		"language", "time_zone", "address",
		"name", "type", "currency", "agent", "rate_table", "credit", "allow_debt", "advance", "max_spend", "low_balance", "taxes",
		"locked", "expiry", "access_ips", "max_calls", "max_cps", "max_duration", "allow_callee", "block_callee",
		"is_agent", "commission",
	},
	SubjectPhone: {
		"account", "password", "rate_table", "lock_in", "lock_out", "max_in", "max_out", "max_calls", "max_contacts", "nat",
		"monthly_fee", "monthly_min", "monthly_max",
	},
	SubjectMapping:   {"account", "rate_table", "addrs", "port", "tech_prefix", "username", "password", "disabled", "max_calls", "nat"},
	SubjectRateTable: {"currency", "rounding", "split", "agent", "deck"},
}

// AccountOf returns the ID of the account that a record belongs to, or "" if there is none. An account belongs to
// itself.
func (s *State) AccountOf(about Subject) string { return accountOf(s.Record(about)) }

func accountOf(record Record) string {
	switch r := record.(type) {
	case *Account:
		return r.ID
	case *Phone:
		return r.Account
	case *MappingGateway:
		return r.Account
	case *RateTable:
		return r.Agent
	case *Subscription:
		return r.Account
	}
	return ""
}

// branch yields, in no particular order, an agent and all records that refer to it or to an account below it.
func (s *State) branch(agent string) iter.Seq[Subject] {
	return func(yield func(Subject) bool) {
		for todo := []Subject{{SubjectAccount, agent}}; len(todo) > 0 && yield(todo[0]); todo = todo[1:] {
			if at := todo[0]; at.Kind == SubjectAccount {
				for by := range s.ix.referrers[reference{"account", at.ID}] {
					todo = append(todo, by)
				}
			}
		}
	}
}

// BranchRecords is like [State.Records] but returns only records in an agent's branch.
func (s *State) BranchRecords(agent string, e *Entity, after string, limit int) (out []Record) {
	var found []Subject
	for at := range s.branch(agent) {
		if at.Kind == e.Kind && at.ID > after {
			found = append(found, at)
		}
	}
	slices.SortFunc(found, Subject.compare)
	for _, about := range found[:min(len(found), limit)] {
		if r := s.Record(about); r != nil {
			out = append(out, r)
		}
	}
	return out
}

// AgentMay returns the rejection that a command from the agent would get now, or the zero Result if the command is
// allowed.
func (s *State) AgentMay(agent string, do Body) Result {
	return s.reader().checkAgent(agent, do, subjectOf(do))
}

func (s *State) checkAgent(agent string, do Body, about Subject) Result {
	if agent == "" {
		return Result{}
	}
	if why := s.beyondAgent(agent, do, about); why != "" {
		return refuse(Forbidden, clip(fmt.Sprintf("agent %q: %s", agent, why)))
	}
	if why := s.agentLimit(agent, about); why != "" {
		return refuse(Full, clip(fmt.Sprintf("agent %q: %s", agent, why)))
	}
	return Result{}
}

// beyondAgent returns the reason why an agent may not make a change, or "" if it may. The state machine decides this
// rather than the API, because an account may leave the branch while the command is in flight.
func (s *State) beyondAgent(agent string, do Body, about Subject) string {
	a := s.accounts.get(agent)
	if a == nil || !a.Resells() {
		return "only a reseller changes its customers"
	}
	if a.Locked || a.expired(s.now) {
		return "its account is locked or has expired"
	}
	old := s.Record(about)
	if b, ok := do.(*Put); ok && old == nil && agentSettings[about.Kind] != nil {
		return cmp.Or(s.creationBeyond(a, b.Record), s.settingBeyondAgent(a, b))
	}
	if agentSettings[about.Kind] != nil && s.manages(a, about.Kind, accountOf(old)) {
		switch b := do.(type) {
		case *TopUp, *SetRate, *RollbackRates, *ActivateRates:
			return ""
		case *Delete:
			return a.notAllotted(old)
		case *Put:
			return s.settingBeyondAgent(a, b)
		}
	}
	return fmt.Sprintf("%s is not one of its customers, or theirs", about)
}

// manages reports whether a reseller may change records of the given kind that belong to an account. Of its own records
// it may change only rate tables, which hold the prices for its customers.
func (s *State) manages(a *Account, kind SubjectKind, account string) bool {
	return s.InBranch(a.ID, account) && (account != a.ID || kind == SubjectRateTable)
}

func (s *State) creationBeyond(a *Account, r Record) string {
	switch about := r.Subject(); {
	case about.Kind != SubjectPhone && !a.inNamespace(about.ID):
		return fmt.Sprintf("the names of what it creates begin with %q", a.ID+".")
	case about.Kind != SubjectAccount && !s.manages(a, about.Kind, accountOf(r)):
		return "a new phone or gateway needs one of its customers as its account, a new rate table the setting agent"
	}
	return a.notAllotted(r)
}

// inNamespace reports whether an agent may use a name, which must start with the agent's ID and a dot. Names are
// global, so an unrestricted agent could take a name that the house has used or is about to use.
func (a *Account) inNamespace(name string) bool { return strings.HasPrefix(name, a.ID+".") }

// notAllotted returns an error message if a record has a number or address that the house has not allotted to the
// reseller, and "" otherwise. This matters because a phone receives all calls to its number, and a mapping gateway
// claims all calls from its addresses.
func (a *Account) notAllotted(record Record) string {
	switch r := record.(type) {
	case *Phone:
		if len(a.AgentNumbers) == 0 || !number.Permitted(a.AgentNumbers, nil, r.Number) {
			return fmt.Sprintf("%s is not among the agent_numbers that the provider has set", r.Number)
		}
	case *MappingGateway:
		outside := func(p Prefix) bool {
			return !slices.ContainsFunc(a.AgentNetworks, func(n Prefix) bool { return n.Bits <= p.Bits && n.Contains(Addr{IP: p.IP}) })
		}
		if len(r.Addrs) == 0 || slices.ContainsFunc(r.Addrs, outside) {
			return "a gateway needs addrs within the agent_networks that the provider has set"
		}
	}
	return ""
}

func (s *State) settingBeyondAgent(a *Account, b *Put) string {
	about := b.Record.Subject()
	old := s.Record(about)
	if given, ok := b.Record.(*Account); ok && old == nil && given.Agent == "" {
		return "a new customer needs the setting agent"
	}
	for _, f := range schema.Of(b.Record).Where(b.changes).Unlike(schema.Of(cmp.Or(old, about.blank()))) {
		switch value := f.String(); {
		case !slices.Contains(agentSettings[about.Kind], f.Name):
			return fmt.Sprintf("%s is set by the provider", f.Name)
		case f.Name == "agent" && !s.InBranch(a.ID, value):
			return "the setting agent has to name itself, or an agent below it"
		case f.Name == "agent" && len(s.ix.referrers[reference{"account", value}]) >= maxCustomers:
			return fmt.Sprintf("%q has %d customers", value, maxCustomers)
		case f.Name == "account" && !s.manages(a, about.Kind, value):
			return fmt.Sprintf("it has no customer %q", value)
		case f.Name == "username" && value != "" && !a.inNamespace(value):
			return fmt.Sprintf("its usernames begin with %q", a.ID+".")
		case f.Name == "addrs" && a.notAllotted(b.Record) != "":
			return a.notAllotted(b.Record)
		case (f.Name == "port" || f.Name == "tech_prefix" || f.Name == "username") && a.notAllotted(old) != "":
			return a.notAllotted(old) // these settings separate its calls from other gateways' at that address
		case f.Name == "rate_table" && value != "" && value != a.RateTable && !s.InBranch(a.ID, s.AccountOf(Subject{SubjectRateTable, value})):
			return fmt.Sprintf("it has no rate table %q", value)
		}
	}
	return ""
}

// checkOwnPrices rejects an agent's rate table for any account that is not below that agent. Otherwise the agent could
// set the prices that it, or an account outside its branch, pays.
func (s *State) checkOwnPrices(a *Account, table string) Result {
	if t := s.prices.get(table); t != nil && t.Agent != "" && !s.InBranch(t.Agent, a.Agent) {
		return invalid("rate_table", "%q belongs to agent %q, and is for its customers alone", table, t.Agent)
	}
	return Result{}
}

// outsider returns the name of a record that uses the rate table but does not belong to a customer of the table's
// agent, or "" if there is none.
func (s *State) outsider(t *RateTable) string {
	if t.Agent == "" {
		return ""
	}
	return s.ix.referrers.first(t.Subject(), func(by Subject) bool {
		account := s.AccountOf(by)
		return account == t.Agent || !s.InBranch(t.Agent, account)
	})
}
