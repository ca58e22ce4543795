package ivr

import (
	"strconv"
	"testing"

	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/menu"
)

func TestTenantCannotFillTheCounters(t *testing.T) {
	env := core.NewEnv([16]byte{})
	s := New(env, nil, nil, cards.New(env, nil), nil)
	s.Reindex(nil)
	for n := range maxCounters {
		s.findCard(&menu.Dialogue{Caller: strconv.Itoa(n)}, strconv.Itoa(n), "north")
	}
	if _, failure := s.findCard(&menu.Dialogue{}, "pbx", "south"); failure != "invalid-pin" {
		t.Errorf("another tenant gets %q after %d counters were used", failure, s.counters.Len())
	}
}
