package events

import (
	"slices"
	"testing"
	"testing/quick"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

var (
	started = core.Notice{Type: core.NoticeCallStarted, Account: "acme"}
	paid    = core.Notice{Type: core.NoticeBalance, Account: "other"}
)

// readAll returns the ids of all events after a position, and "gap" for each gap.
func readAll(f *Feed, after Position, filter Filter) (ids []string) {
	for after != f.End() {
		list, next := f.Read(after, filter)
		for _, e := range list {
			if e.Type == "gap" {
				e.ID = e.Type
			}
			ids = append(ids, e.ID)
		}
		after = next
	}
	return ids
}

func TestResume(t *testing.T) {
	f := New(2)
	f.Reset(4)
	f.Publish(5, 1, []core.Notice{started, paid, started})
	f.Publish(7, 2, []core.Notice{paid})
	for _, c := range []struct {
		after  string
		filter Filter
		want   []string
	}{
		{"2-4-0", Filter{}, []string{"2-5-1", "2-5-2", "2-5-3", "2-7-1"}},
		{"2-5-2", Filter{}, []string{"2-5-3", "2-7-1"}},
		{"2-5-0", Filter{}, []string{"2-7-1"}},
		{"2-3-0", Filter{Topics: []string{"balance"}}, []string{"gap", "2-5-2", "2-7-1"}},
		{"1-6-0", Filter{Accounts: []string{"acme"}}, []string{"gap", "2-5-1", "2-5-3"}},
	} {
		after, _ := ParsePosition(c.after)
		if got := readAll(f, after, c.filter); !slices.Equal(got, c.want) {
			t.Errorf("after %s: %v, want %v", c.after, got, c.want)
		}
	}
	ahead := Position{2, 9, 1}
	if list, next := f.Read(ahead, Filter{}); len(list) > 0 || next != ahead {
		t.Errorf("a node that lags takes its reader back to %v", next)
	}
}

func TestFloodOfOneTopic(t *testing.T) {
	f, one, index := New(1), []core.Notice{started}, uint64(1)
	begin := f.End()
	f.Publish(index, 1, []core.Notice{paid})
	publish := func() { index++; f.Publish(index, 1, one) }
	for range maxKept {
		publish()
	}
	if n := testing.AllocsPerRun(9, publish); n > 0 {
		t.Errorf("%v allocations for an event", n)
	}
	if got := readAll(f, begin, Filter{Topics: []string{"balance"}}); !slices.Equal(got, []string{"1-1-1"}) {
		t.Errorf("balances: %v", got)
	}
	if got := readAll(f, begin, Filter{}); len(got) != maxKept+2 || !slices.Equal(got[:3], []string{"gap", "1-1-1", "1-12-1"}) {
		t.Errorf("%d events, first %v", len(got), got[:3])
	}
}

// If a field is added to core.Notice, it must also be added to noticeFields.
func TestNoticeIsKeptWhole(t *testing.T) {
	same := func(n core.Notice) bool {
		var back core.Notice
		c := wire.Encoder(nil)
		noticeFields(c, &n)
		noticeFields(wire.Decoder(c.Buffer()), &back)
		return back == n
	}
	if err := quick.Check(same, nil); err != nil {
		t.Error(err)
	}
}
