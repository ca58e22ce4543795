package call

import (
	"reflect"
	"testing"
	"time"

	"tandem/fsm/core"
)

// Every deadline must be listed in Call.deadlines, or it would never wake the shard. Some part of the call must handle
// it, or the shard would spin.
func TestEveryDeadlineIsServed(t *testing.T) {
	var count func(reflect.Type) int
	count = func(of reflect.Type) (n int) {
		switch {
		case of == reflect.TypeFor[deadline]():
			return 1
		case of.Kind() == reflect.Array:
			return of.Len() * count(of.Elem())
		case of.Kind() == reflect.Struct:
			for f := range of.Fields() {
				n += count(f.Type)
			}
		}
		return n
	}
	c := newCall(core.CallID{}, &kit{cfg: &Config{Gateways: &fake{params: func() *core.Params { return &core.Params{} }}}}, nil)
	c.phase = over
	now, listed := time.Now(), map[*deadline]bool{}
	for i, d := range c.deadlines() {
		listed[d] = true
		d.set(now)
		if c.advance(now.Add(-1)); !c.nextDeadline().Equal(now) {
			t.Errorf("deadline %d passed early", i)
		}
		if c.advance(now); !c.nextDeadline().IsZero() {
			t.Fatalf("no part acts on deadline %d", i)
		}
	}
	if want := count(reflect.TypeFor[Call]()); len(listed) != want {
		t.Errorf("%d of %d deadlines are listed", len(listed), want)
	}
}
