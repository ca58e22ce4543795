package ledger

import (
	"fmt"
	"iter"

	"tandem/fsm/core"
)

// An agent is a customer that has customers of its own. There are two kinds of agent. A reseller pays for its
// customers' calls at the prices of its own rate table, and charges each customer at the prices of that customer's rate
// table. A commission agent does not pay for its customers' calls. Its customers pay the agent's own seller directly,
// and the agent earns a share of those fees.
//
// A seller is either a reseller or the operator of the switch (the house). Each seller has its own accounts in the
// ledger. The payments and charges of a reseller's customers never touch the reseller's balance, so a reseller cannot
// create money by crediting its customers.

// MaxAgents is the maximum number of agents between a customer and the house (the operator of the switch).
const MaxAgents = 4

// Resells reports whether the account is a reseller: an agent that buys and sells its customers' calls instead of
// earning a commission.
func (a *Account) Resells() bool { return a.IsAgent && a.Commission == 0 }

// CustomerSince returns when the account was created or last moved to another agent. Earlier records with the same
// account ID belong to another seller or to a deleted account, so the account's current agents must not see them.
func (a *Account) CustomerSince() core.Time { return max(a.Created, a.Moved) }

// AgentsOf yields the agents above an account, starting with the nearest.
func (s *State) AgentsOf(a *Account) iter.Seq[*Account] {
	return func(yield func(*Account) bool) {
		for i, at := 0, a; i < MaxAgents && at.Agent != ""; i++ {
			if at = s.accounts.Get(at.Agent); at == nil || !yield(at) {
				return
			}
		}
	}
}

// InBranch reports whether account is in the branch of agent, which consists of the agent and all accounts below it.
func (s *State) InBranch(agent, account string) bool {
	a := s.accounts.Get(account)
	if a == nil {
		return false
	}
	for above := range s.AgentsOf(a) {
		if above.ID == agent {
			return true
		}
	}
	return account == agent
}

// Resold reports whether an account buys from a reseller rather than from the house.
func (s *State) Resold(a *Account) bool { return s.SellerOf(a) != "" }

// SellerOf returns the reseller that an account buys from, or "" if it buys from the house.
func (s *State) SellerOf(a *Account) string {
	for above := range s.AgentsOf(a) {
		if above.Resells() {
			return above.ID
		}
	}
	return ""
}

// admitBranch validates an account's position in the agent hierarchy. An agent that has customers cannot change its own
// agent or its kind, so checking the agents above the account is enough to rule out cycles and overlong chains.
func (s *State) admitBranch(a, old *Account) core.Outcome {
	switch {
	case (a.IsAgent || a.Agent != "") && a.Type != Client:
		return core.Invalidf("type", "only clients are agents or have one")
	case a.Commission != 0 && !a.IsAgent:
		return core.Invalidf("commission", "is for agents: set is_agent, too")
	case a.Agent == a.ID:
		return core.Invalidf("agent", "an account cannot be its own")
	}
	if old.IsAgent && (!a.IsAgent || a.Resells() != old.Resells() || a.Agent != old.Agent || a.Currency != old.Currency) {
		if customer := s.env.FirstReferrer(a.Subject(), func(by core.Subject) bool { return by.Kind == core.SubjectAccount }); customer != "" {
			return core.Reject(core.Conflict, fmt.Sprintf("agent %q has customers, such as %s: its own agent, its currency and whether it resells stay",
				a.ID, customer))
		}
	}
	depth := 0
	for above := range s.AgentsOf(a) {
		switch depth++; {
		case !above.IsAgent:
			return core.Invalidf("agent", "%q is none: set is_agent there first", above.ID)
		case above.Currency != a.Currency:
			return core.Invalidf("currency", "agent %q has %s, and so has its whole branch", above.ID, above.Currency)
		case depth == MaxAgents && a.IsAgent:
			return core.Invalidf("is_agent", "%d agents are above it, which is the most that a customer may have", depth)
		}
	}
	if a.Agent != old.Agent && (old.Live > 0 || s.SellerOf(a) != s.SellerOf(old) && (old.Balance.Funds != 0 || old.Arrears != 0)) {
		return core.Reject(core.Conflict, fmt.Sprintf("account %q has calls, or money with its present seller: its agent stays until both are zero", a.ID))
	}
	if a.Agent != old.Agent && s.incompatibleReferrer(a) != "" {
		return core.Reject(core.Conflict, fmt.Sprintf("%s of account %q has a rate table of its present agent", s.incompatibleReferrer(a), a.ID))
	}
	return s.checkOwnPrices(a, a.RateTable)
}

// checkOwnPrices returns Invalid if the rate table belongs to an agent and account a is not a direct or indirect
// customer of that agent. Otherwise an agent could set its own prices, or the prices of unrelated accounts.
func (s *State) checkOwnPrices(a *Account, table string) core.Outcome {
	if t := s.rates.FindRateTable(table); t != nil && t.Agent != "" && !s.InBranch(t.Agent, a.Agent) {
		return core.Invalidf("rate_table", "%q belongs to agent %q, and is for its customers alone", table, t.Agent)
	}
	return core.Outcome{}
}
