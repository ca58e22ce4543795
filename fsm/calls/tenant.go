package calls

import (
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// MeteredCaller returns the account whose budget limits the rate of a new call. It returns "" if the operator decides the
// rate, by creating a mapping gateway for its own customer or carrier, or by setting max_cps on any mapping gateway.
func (s *State) MeteredCaller(b *StartCall) string {
	g, _ := s.senderOf(b)
	if g == nil || b.Phone == "" && (g.MaxCPS > 0 || s.ledger.TenantOf(g.Account).Branch == g.Account) {
		return ""
	}
	return g.Account
}

// PartyAccount returns the account of the party on one leg of a live call, or "" if there is no such call.
func (s *State) PartyAccount(id core.CallID, leg Legs) string {
	c := s.live.Get(id)
	if c == nil {
		return ""
	}
	if account, _ := s.directory.MayTransfer(c.side(leg)); leg == LegB && account != "" {
		return account
	}
	return c.Account
}

// EmergencyTransfer reports whether a transfer involves an emergency call, or would dial an emergency number.
func (s *State) EmergencyTransfer(b *ReferCall, at core.Time) bool {
	c := s.live.Get(b.Call)
	if c == nil {
		return false
	}
	to, _ := b.dial(s, c)
	r := s.admission.reader(at)
	kinds := c.Kinds | r.run(r.requestDial(nil, &dialOrder{Dial: to, kind: KindTransfer}), callerSteps).kinds
	if other := s.live.Get(b.Replaces); other != nil {
		kinds |= other.Kinds
	}
	return kinds&KindEmergency != 0
}

// holdsItsShare reports whether the tenant of an account has as many live calls as the cluster has room left. This is the
// rule of [core.Shares].
func (s *admission) holdsItsShare(a *ledger.Account) bool {
	free := maxLiveCalls - s.calls.live.Len()
	return free <= maxLiveCalls/2 && max(int(a.Live), len(s.calls.ix.paidBy[s.ledger.TenantOf(a.ID).Branch])) >= free
}
