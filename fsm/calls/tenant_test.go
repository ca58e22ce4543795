package calls

import (
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
)

func TestTenantCannotFillTheLiveCalls(t *testing.T) {
	env := new(core.Env)
	s := New(env, nil, nil, nil, ledger.New(env, nil), nil, nil, nil, nil)
	s.Reindex(nil)
	admits := func(account string, d decision) bool {
		d.account, d.ingress = &ledger.Account{ID: account}, new(directory.MappingGateway)
		s.admission.checkLimits(&d, new(StartCall))
		return d.code == core.OK
	}
	for n := 0; admits("north", decision{}); n++ {
		id := core.CallID{byte(n), byte(n >> 8), byte(n >> 16)}
		s.ix.add(s.live.Put(id, Call{ID: id, Account: "north"}))
	}
	if s.live.Len() != maxLiveCalls/2 || !admits("south", decision{}) || !admits("north", decision{flags: FlagEmergency}) {
		t.Errorf("one tenant has %d calls; want half of the limit, and room for other tenants and emergency calls", s.live.Len())
	}
}
