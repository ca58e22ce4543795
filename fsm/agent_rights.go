package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/fsm/schema"
)

// RoleAgent is the role of a token that is confined to the branch of an agent.
const RoleAgent = "agent"

// maxCustomers bounds the records that refer to one agent when its token adds a customer.
const maxCustomers = 10_000

// agentSettings are what a reseller may change below itself. Phone numbers, addresses and
// routes are shared by everybody, so only the house gives them out.
var agentSettings = map[SubjectKind][]string{
	SubjectAccount: {
		"name", "type", "currency", "agent", "rate_table", "credit", "allow_debt", "advance", "max_spend", "low_balance", "taxes",
		"locked", "expiry", "access_ips", "max_calls", "max_cps", "max_duration", "allow_callee", "block_callee",
	},
	SubjectPhone: {"password", "rate_table", "lock_in", "lock_out", "max_in", "max_out", "max_calls", "monthly_fee", "monthly_min", "monthly_max"},
}

// AccountOf returns the account that a record is or belongs to; empty: none.
func (s *State) AccountOf(about Subject) string {
	switch r := s.Record(about).(type) {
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

// BranchRecords is [State.Records] within the branch of an agent.
func (s *State) BranchRecords(agent string, e *Entity, after string, limit int) (out []Record) {
	var found []Subject
	for todo := []Subject{{SubjectAccount, agent}}; len(todo) > 0; todo = todo[1:] {
		at := todo[0]
		if at.Kind == e.Kind && at.ID > after {
			found = append(found, at)
		}
		if at.Kind == SubjectAccount {
			for by := range s.ix.referrers[reference{"account", at.ID}] {
				todo = append(todo, by)
			}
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

// beyondAgent says why an agent may not ask for a change, or "". It is decided here and not
// by the API, since an account may leave the branch while the command is under way.
func (s *State) beyondAgent(agent string, do Body, about Subject) string {
	a, account := s.accounts.get(agent), s.AccountOf(about)
	if a == nil || !a.Resells() {
		return "only a reseller changes its customers"
	}
	below := account != agent && s.InBranch(agent, account)
	switch b := do.(type) {
	case *TopUp, *Delete:
		if below && about.Kind == SubjectAccount {
			return ""
		}
	case *SetRate, *RollbackRates:
		if s.InBranch(agent, account) {
			return ""
		}
	case *Put:
		if below || account == "" && about.Kind == SubjectAccount {
			return s.settingBeyondAgent(a, b)
		}
	}
	return fmt.Sprintf("%s is not one of its customers, or theirs", about)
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
		case f.Name == "rate_table" && value != "" && value != a.RateTable && !s.InBranch(a.ID, s.AccountOf(Subject{SubjectRateTable, value})):
			return fmt.Sprintf("it has no rate table %q", value)
		}
	}
	return ""
}

// checkOwnPrices refuses a table by which an agent would set what it, or anybody outside its branch, pays.
func (s *State) checkOwnPrices(a *Account, table string) Result {
	if t := s.prices.get(table); t != nil && t.Agent != "" && !s.InBranch(t.Agent, a.Agent) {
		return invalid("rate_table", "%q belongs to agent %q, and is for its customers alone", table, t.Agent)
	}
	return Result{}
}

// outsider names a user of a table that is no customer of the table's agent, or "".
func (s *State) outsider(t *RateTable) string {
	if t.Agent == "" {
		return ""
	}
	return s.ix.referrers.first(t.Subject(), func(by Subject) bool {
		account := s.AccountOf(by)
		return account == t.Agent || !s.InBranch(t.Agent, account)
	})
}
