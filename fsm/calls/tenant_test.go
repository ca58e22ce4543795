package calls

import (
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

func TestTenantCannotFillTheLiveCalls(t *testing.T) {
	env := new(core.Env)
	s := New(env, nil, nil, nil, ledger.New(env, nil), nil, nil, nil, nil)
	s.Reindex(nil)
	admits := func(account string, kind Kinds) bool {
		d := s.admission.begin(nil, kind, new(StartCall), "")
		d.account = &ledger.Account{ID: account}
		s.admission.run(d, []step{{0, (*admission).checkCapacity}, {RuleLimits, (*admission).checkLimits}})
		return d.code == core.OK
	}
	for n := 0; admits("north", KindTrunk); n++ {
		id := core.CallID{byte(n), byte(n >> 8), byte(n >> 16)}
		s.ix.add(s.live.Put(id, Call{ID: id, Account: "north"}))
	}
	if s.live.Len() != maxLiveCalls/2 || !admits("south", KindTrunk) || !admits("north", KindTrunk|KindEmergency) {
		t.Errorf("one tenant has %d calls; want half of the limit, and room for other tenants and emergency calls", s.live.Len())
	}
}
