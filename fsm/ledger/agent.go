package ledger

import (
	"fmt"
	"iter"

	"tandem/fsm/core"
)

// An agent is a customer that has customers of its own. There are two kinds of agent. A reseller pays for its
// customers' calls at the prices of its own rate table, and charges each customer at the prices of that customer's rate
// table. A commission agent does not pay for its customers' calls. Instead, those customers pay the agent's own seller
// directly, and the agent earns a share of the fees.
//
// A seller is either a reseller or the operator of the switch (the house). Each seller has its own accounts in the
// ledger. The payments and charges of a reseller's customers never touch the reseller's balance, so a reseller cannot
// create money by crediting its customers.

// MaxAgents is the maximum number of agents between a customer and the house (the operator of the switch).
const MaxAgents = 4

// Resells reports whether the account is a reseller. A reseller buys calls and sells them to its customers, unlike a
// commission agent, which only earns a commission on them.
func (a *Account) Resells() bool { return a.IsAgent && a.Commission == 0 }

// CustomerSince returns when the account was created or last moved to another reseller or commission agent. Older
// records with this account ID must be hidden from the account's current resellers and commission agents. Those records
// date from before the move, or belong to a deleted account that had the same ID.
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

// InBranch reports whether an account is in the branch of a reseller or commission agent. A branch consists of that
// reseller or agent and all its direct and indirect customers.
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

// SellerOf returns the reseller that an account buys from, or "" if it buys directly from the switch's operator.
func (s *State) SellerOf(a *Account) string {
	for above := range s.AgentsOf(a) {
		if above.Resells() {
			return above.ID
		}
	}
	return ""
}

// admitBranch validates the position of an account in the hierarchy of resellers and commission agents. To rule out
// cycles and chains that are too long, it only needs to check the ancestors of the account. The reason is that an
// account with customers can neither move to another parent nor switch between reseller and commission agent.
func (s *State) admitBranch(a, old *Account) core.Outcome {
	switch {
	case (a.IsAgent || a.Agent != "") && a.Type != Client:
		return core.Invalidf("type", "only a customer account can be a reseller or belong to one")
	case a.Commission != 0 && !a.IsAgent:
		return core.Invalidf("commission", "applies only to resellers: also set is_agent")
	case a.Agent == a.ID:
		return core.Invalidf("agent", "an account cannot be its own reseller")
	}
	if old.IsAgent && (!a.IsAgent || a.Resells() != old.Resells() || a.Agent != old.Agent || a.Currency != old.Currency) {
		if customer := s.env.FirstReferrer(a.Subject(), func(by core.Subject) bool { return by.Kind == core.SubjectAccount }); customer != "" {
			return core.Reject(core.Conflict, fmt.Sprintf("reseller %q has customers, such as %s, so its reseller settings and currency cannot be changed",
				a.ID, customer))
		}
	}
	depth := 0
	for above := range s.AgentsOf(a) {
		switch depth++; {
		case !above.IsAgent:
			return core.Invalidf("agent", "%q is not a reseller: set is_agent on that account first", above.ID)
		case above.Currency != a.Currency:
			return core.Invalidf("currency", "reseller %q uses %s, and its customers must use the same currency", above.ID, above.Currency)
		case depth == MaxAgents && a.IsAgent:
			return core.Invalidf("is_agent", "the account already has %d levels of resellers above it, which is the limit", depth)
		}
	}
	if a.Agent != old.Agent && (s.paysForCalls(old) || s.SellerOf(a) != s.SellerOf(old) && old.holdsMoney()) {
		return core.Reject(core.Conflict, fmt.Sprintf("cannot move account %q to another reseller while it has live calls, a balance, call credit or arrears", a.ID))
	}
	if a.Agent != old.Agent && s.incompatibleReferrer(a) != "" {
		return core.Reject(core.Conflict, fmt.Sprintf("%s of account %q uses a rate table of the current reseller: assign another rate table first", s.incompatibleReferrer(a), a.ID))
	}
	return s.checkOwnPrices(a, a.RateTable)
}

// checkOwnPrices returns Invalid if the rate table belongs to a reseller and the account is not a direct or indirect
// customer of that reseller. Otherwise a reseller could set the prices that it pays, or the prices of unrelated
// accounts.
func (s *State) checkOwnPrices(a *Account, table string) core.Outcome {
	if t := s.rates.FindRateTable(table); t != nil && t.Agent != "" && !s.InBranch(t.Agent, a.Agent) {
		return core.Invalidf("rate_table", "%q belongs to reseller %q, and only that reseller's customers can use it", table, t.Agent)
	}
	return core.Outcome{}
}
