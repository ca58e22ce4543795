package fsm

import (
	"fmt"
	"iter"
	"strings"

	"tandem/billing"
)

// An agent is a client with customers of its own. A reseller buys their calls at its own
// rate table and sells them at theirs. An agent on commission buys nothing: its customers
// pay whomever it would pay, and it earns a part of that.
//
// Whoever sells keeps books of their own in the ledger. What a reseller's customers pay in
// and spend never touches its balance, so it cannot make money by crediting them.

// maxAgents is how many agents may stand between a customer and the house.
const maxAgents = 4

// Resells reports whether the account is an agent that buys and sells its customers' calls.
func (a *Account) Resells() bool { return a.IsAgent && a.Commission == 0 }

// CustomerSince returns since when the account is where it is. Earlier records under its name are
// of another seller's time, or of another account, and none of its agents' business.
func (a *Account) CustomerSince() Time { return max(a.Created, a.Moved) }

// agentsOf yields the agents above an account, the nearest first.
func (s *State) agentsOf(a *Account) iter.Seq[*Account] {
	return func(yield func(*Account) bool) {
		for i, at := 0, a; i < maxAgents && at.Agent != ""; i++ {
			if at = s.accounts.get(at.Agent); at == nil || !yield(at) {
				return
			}
		}
	}
}

// InBranch reports whether an account is an agent itself or anywhere below it.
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

// Resold reports whether an account buys from a reseller, and not from the house.
func (s *State) Resold(a *Account) bool { return s.sellerOf(a) != "" }

// sellerOf returns the reseller that an account buys from; empty: the house.
func (s *State) sellerOf(a *Account) string {
	for above := range s.agentsOf(a) {
		if above.Resells() {
			return above.ID
		}
	}
	return ""
}

// admitBranch checks the place of an account among agents. An agent with customers stays
// where and what it is, so a look upwards is enough to rule out cycles and long chains.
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

// book is an account of the ledger that is about to be debited or credited.
type book struct {
	name    string
	balance *billing.Balance
}

func (a *Account) book() book { return book{a.ledger(), &a.Balance} }

// bookOf returns an account of the house, or the one that a reseller has in its place.
func (s *State) bookOf(seller, house, currency string) book {
	name := bookName(seller, house)
	return book{name, s.house(name, currency)}
}

// bookName makes such as "agent:north:revenue" of "house:revenue".
func bookName(seller, house string) string {
	if seller == "" {
		return house
	}
	return "agent:" + seller + strings.TrimPrefix(house, "house")
}

// post is transfer between two books. A negative amount moves the other way.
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
