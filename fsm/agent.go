package fsm

import (
	"fmt"
	"iter"
	"strings"

	"tandem/billing"
)

// An agent is a customer that has customers of its own. There are two kinds. A reseller buys its customers' calls at
// the prices of its own rate table and sells them at the prices of their rate tables. A commission agent buys nothing:
// its customers pay the seller that the agent itself would pay, and the agent earns a share of those fees.
//
// Each seller has its own accounts in the ledger. The payments and charges of a reseller's customers never touch the
// reseller's balance, so it cannot create money by crediting them.

// maxAgents is the maximum number of agents between a customer and the house (the operator of the switch).
const maxAgents = 4

// Resells reports whether the account is a reseller: an agent that buys and sells its customers' calls instead of
// earning a commission.
func (a *Account) Resells() bool { return a.IsAgent && a.Commission == 0 }

// CustomerSince returns when the account was created or last changed its agent. Earlier records under its name belong
// to another seller or another account, and its current agents must not see them.
func (a *Account) CustomerSince() Time { return max(a.Created, a.Moved) }

// agentsOf yields the agents above an account, starting with the nearest.
func (s *State) agentsOf(a *Account) iter.Seq[*Account] {
	return func(yield func(*Account) bool) {
		for i, at := 0, a; i < maxAgents && at.Agent != ""; i++ {
			if at = s.accounts.get(at.Agent); at == nil || !yield(at) {
				return
			}
		}
	}
}

// InBranch reports whether account is in the branch of agent, which consists of the agent and all accounts below it.
func (s *State) InBranch(agent, account string) bool {
	a := s.accounts.get(account)
	if a == nil {
		return false
	}
	for above := range s.agentsOf(a) {
		if above.ID == agent {
			return true
		}
	}
	return account == agent
}

// Resold reports whether an account buys from a reseller rather than from the house.
func (s *State) Resold(a *Account) bool { return s.sellerOf(a) != "" }

// sellerOf returns the reseller that an account buys from, or "" if it buys from the house.
func (s *State) sellerOf(a *Account) string {
	for above := range s.agentsOf(a) {
		if above.Resells() {
			return above.ID
		}
	}
	return ""
}

// admitBranch validates an account's position in the agent hierarchy. An agent that has customers cannot change its own
// agent or its kind, so checking the agents above the account is enough to rule out cycles and overlong chains.
func (s *State) admitBranch(a, old *Account) Result {
	switch {
	case (a.IsAgent || a.Agent != "") && a.Type != Client:
		return invalid("type", "only clients are agents or have one")
	case a.Commission != 0 && !a.IsAgent:
		return invalid("commission", "is for agents: set is_agent, too")
	case a.Agent == a.ID:
		return invalid("agent", "an account cannot be its own")
	}
	if old.IsAgent && (!a.IsAgent || a.Resells() != old.Resells() || a.Agent != old.Agent || a.Currency != old.Currency) {
		if customer := s.ix.referrers.first(a.Subject(), func(by Subject) bool { return by.Kind == SubjectAccount }); customer != "" {
			return refuse(Conflict, fmt.Sprintf("agent %q has customers, such as %s: its own agent, its currency and whether it resells stay", a.ID, customer))
		}
	}
	depth := 0
	for above := range s.agentsOf(a) {
		switch depth++; {
		case !above.IsAgent:
			return invalid("agent", "%q is none: set is_agent there first", above.ID)
		case above.Currency != a.Currency:
			return invalid("currency", "agent %q has %s, and so has its whole branch", above.ID, above.Currency)
		case depth == maxAgents && a.IsAgent:
			return invalid("is_agent", "%d agents are above it, which is the most that a customer may have", depth)
		}
	}
	if a.Agent != old.Agent && (old.Live > 0 || s.sellerOf(a) != s.sellerOf(old) && (old.Balance.Funds != 0 || old.Arrears != 0)) {
		return refuse(Conflict, fmt.Sprintf("account %q has calls, or money with its present seller: its agent stays until both are zero", a.ID))
	}
	if a.Agent != old.Agent && s.misfit(a) != "" {
		return refuse(Conflict, fmt.Sprintf("%s of account %q has a rate table of its present agent", s.misfit(a), a.ID))
	}
	return s.checkOwnPrices(a, a.RateTable)
}

// book is a ledger account that is about to be debited or credited.
type book struct {
	name    string
	balance *billing.Balance
}

func (a *Account) book() book { return book{a.ledger(), &a.Balance} }

// bookOf returns the named house account or, if seller is not empty, that reseller's equivalent account.
func (s *State) bookOf(seller, house, currency string) book {
	name := bookName(seller, house)
	return book{name, s.house(name, currency)}
}

// bookName returns a seller's name for a house account. For example, "house:revenue" becomes "agent:north:revenue" for
// the reseller "north".
func bookName(seller, house string) string {
	if seller == "" {
		return house
	}
	return "agent:" + seller + strings.TrimPrefix(house, "house")
}

// post records a transfer between two ledger accounts and returns its sequence number. A negative amount reverses the
// direction.
func (s *State) post(t Transfer, debit, credit book) (uint64, error) {
	if t.Amount < 0 {
		t.Amount, debit, credit = -t.Amount, credit, debit
	}
	t.Debit, t.Credit = debit.name, credit.name
	seq, err := s.transfer(t, debit.balance, credit.balance)
	if seq != 0 {
		s.notifyBalance(&t, debit, -t.Amount)
		s.notifyBalance(&t, credit, t.Amount)
	}
	return seq, err
}
