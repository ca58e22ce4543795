package lists

import (
	"slices"
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/number"
)

func TestPoolHasEveryMember(t *testing.T) {
	records := map[string]core.Record{
		"pool": &NumberList{Numbers: []string{"1"}, Groups: []string{"a", "b"}},
		"a":    &NumberGroup{Numbers: []string{"2", "3"}, Ranges: []number.Range{{First: "099", Last: "100"}}},
		"b":    &NumberGroup{Ranges: []number.Range{{First: "50", Last: "50"}, {First: "70", Last: "71"}}},
	}
	p, err := PoolOf("pool", func(s core.Subject) core.Record { return records[s.ID] })
	var got []string
	for i := range p.Size {
		got = append(got, p.At(i))
	}
	if want := []string{"1", "2", "3", "099", "100", "50", "70", "71"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
