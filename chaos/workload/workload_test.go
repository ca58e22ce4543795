package workload

import (
	"slices"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
)

func apply(s *fsm.State, body core.Body) (fsm.Entry, fsm.Result) {
	e := fsm.Entry{At: core.Time(Start().UnixMicro()), Commands: []core.Command{{Body: body}}}
	return e, s.Apply(s.Index()+1, e).Results[0]
}

// A variation that is always rejected would test nothing.
func TestEachVariationIsAccepted(t *testing.T) {
	items, s := parseCatalog(), fsm.New(fsm.Config{})
	apply(s, &members.NodeUp{Node: "n2", Incarnation: 1, Level: fsm.Level})
	for _, it := range items {
		apply(s, it.create(s.At()))
	}
	for _, it := range items {
		for _, variation := range it.variations {
			var body core.Body = &core.SetParameter{Name: it.id, Value: variation}
			if it.entity != nil {
				record, _ := it.record(it.usual+" "+variation, s.At())
				body = &fsm.Put{Record: record}
			}
			if _, r := apply(s, body); r.Code != core.OK {
				t.Errorf("%s with %s: %s: %s", it.id, variation, r.Code, r.Detail)
			}
			apply(s, it.create(s.At()))
		}
	}
}

func TestCoverageCountsOnlyAcceptedCommands(t *testing.T) {
	var c Coverage
	s := fsm.New(fsm.Config{})
	for _, body := range []core.Body{&fsm.Tick{}, &ledger.TopUp{Account: "nobody"}, New(1).item(core.SubjectSound).create(0)} {
		e, r := apply(s, body)
		c.Add(e, []fsm.Result{r})
	}
	for name, want := range map[string]bool{"command Tick": false, "entity sound": false, "command TopUp": true, "entity token": true} {
		if got := slices.Contains(c.Missing(), name); got != want {
			t.Errorf("%s: missing is %v, want %v", name, got, want)
		}
	}
}
