package fraud

import (
	"strconv"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

func TestTenantCannotFillTheBlacklist(t *testing.T) {
	env := new(core.Env)
	s := New(env, nil, nil, ledger.New(env, nil), nil)
	for i, account := range []string{"north", "north", "south"} {
		s.Reindex(nil)
		for n := range maxBlacklistEntries {
			s.blockNumber(Key{Number: strconv.Itoa(3*n + i)}, Evidence{}, time.Hour, Attempt{Account: account}, "")
		}
		if want := []int{2, 2, 3}[i] * maxBlacklistEntries / 4; s.blacklist.Len() != want {
			t.Errorf("after %s: %d entries, want %d", account, s.blacklist.Len(), want)
		}
	}
}
