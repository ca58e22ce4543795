package fsm_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/numtable"
	"tandem/fsm/rates"
)

// An import can end without an activation in several ways. None of them may leave rows behind, and the state must be
// restorable even if the table gets a calendar that lacks the periods of those rows.
func TestUnfinishedRateImportLeavesNothing(t *testing.T) {
	chunk := func(n uint32, prefix, period string) core.Body {
		return &rates.ImportRates{Table: "new", Version: 1, Chunk: n, Rows: rates.PackRates([]rates.RateRow{{Prefix: prefix, Price: 1, Period: period}})}
	}
	otherCalendar := &fsm.Put{Record: &rates.RateTable{ID: "new", Currency: "USD", Calendar: "uk"}}
	for name, c := range map[string]struct {
		later bool // the import times out before the command
		then  core.Body
		want  core.Code
	}{
		"invalid chunk":   {then: chunk(1, "449", "weekend"), want: core.Invalid},
		"calendar change": {then: otherCalendar},
		"timeout":         {later: true, then: &fsm.Tick{}},
	} {
		t.Run(name, func(t *testing.T) {
			s, now := fsm.New(fsm.Config{}), core.Time(1e15)
			apply := func(b core.Body, want core.Code) {
				t.Helper()
				if r := s.Apply(s.Index()+1, fsm.Entry{At: now, Commands: []core.Command{{Body: b}}}).Results[0]; r.Code != want {
					t.Fatalf("%s: got %s (%s), want %s", b.Kind(), r.Code, r.Detail, want)
				}
			}
			apply(&fsm.Put{Record: &rates.Calendar{ID: "work", Periods: []rates.Period{{Name: "peak", Hours: "mon-fri 08:00-18:00"}}}}, core.OK)
			apply(&fsm.Put{Record: &rates.Calendar{ID: "uk", Periods: []rates.Period{{Name: "weekend", Hours: "sat,sun"}}}}, core.OK)
			apply(&fsm.Put{Record: &rates.RateTable{ID: "new", Currency: "USD", Calendar: "work"}}, core.OK)
			apply(chunk(0, "441", "peak"), core.OK)
			s = restored(t, s) // the timeout must survive a restart
			if c.later {
				now = now.Add(core.ImportTimeout)
			}
			apply(c.then, c.want)
			if versions, rows := s.Rates.RateVersions("new"), s.Counts().RateRows; len(versions) != 0 || rows != 0 {
				t.Errorf("left behind: versions %v, %d rows", versions, rows)
			}
			apply(otherCalendar, core.OK)
			restored(t, s)
		})
	}
}

func TestUnfinishedNumberImportLeavesNothing(t *testing.T) {
	s, now := fsm.New(fsm.Config{}), core.Time(1e15)
	apply := func(b core.Body) core.Code {
		return s.Apply(s.Index()+1, fsm.Entry{At: now, Commands: []core.Command{{Body: b}}}).Results[0].Code
	}
	var rows numtable.Sorter
	if err := rows.Add(numtable.Row{First: "4930111"}); err != nil {
		t.Fatal(err)
	}
	good, bad := slices.Collect(numtable.Merge(rows.Runs()))[0], numtable.Chunk{0xff}
	apply(&fsm.Put{Record: &lists.NumberTable{ID: "ported"}})
	staged := func() uint64 {
		return s.Record(core.Subject{Kind: core.SubjectNumberTable, ID: "ported"}).(*lists.NumberTable).Staged.Version
	}
	for i, step := range []struct {
		version uint64
		chunk   uint32
		data    numtable.Chunk
		want    core.Code
		staged  uint64
	}{
		{1, 0, good, core.OK, 1},
		{2, 0, bad, core.Invalid, 1}, // a rejected import does not disturb another one
		{1, 1, bad, core.Invalid, 0},
		{3, 0, good, core.OK, 3},
	} {
		got := apply(&lists.ImportNumbers{Table: "ported", Version: step.version, Chunk: step.chunk, Data: step.data})
		if got != step.want || staged() != step.staged {
			t.Fatalf("step %d: got %s with version %d staged, want %s with version %d", i, got, staged(), step.want, step.staged)
		}
	}
	s, now = restored(t, s), now.Add(core.ImportTimeout)
	if apply(&fsm.Tick{}); staged() != 0 {
		t.Errorf("version %d is still staged after the timeout", staged())
	}
}

// Setting the first individual rate of a table creates a version that is numbered by the log index. An import may
// already be using that number.
func TestFirstRateLeavesImportAlone(t *testing.T) {
	s := fsm.New(fsm.Config{})
	for _, b := range []core.Body{
		&fsm.Put{Record: &rates.RateTable{ID: "new", Currency: "USD"}},
		&rates.ImportRates{Table: "new", Version: 3, Rows: rates.PackRates([]rates.RateRow{{Prefix: "44", Price: 1}})},
		&rates.SetRate{Table: "new", Row: rates.RateRow{Prefix: "49", Price: 1}},
		&rates.ActivateRates{Table: "new", Version: 3, Rows: 1},
	} {
		if r := s.Apply(s.Index()+1, fsm.Entry{Commands: []core.Command{{Body: b}}}).Results[0]; r.Code != core.OK {
			t.Fatalf("%s: %s", b.Kind(), r.Detail)
		}
	}
}

// restored returns a copy of a state that has gone through a snapshot.
func restored(t *testing.T, s *fsm.State) *fsm.State {
	t.Helper()
	var b bytes.Buffer
	view := s.Snapshot()
	defer view.Release()
	if _, err := view.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	back, err := fsm.Restore(&b)
	if err != nil {
		t.Fatal(err)
	}
	if err := back.Check(); err != nil || back.Hash() != s.Hash() {
		t.Fatalf("the restored state differs: %v", err)
	}
	return back
}

func TestCheckFindsAnUnknownPeriod(t *testing.T) {
	s, do := busy(t, 0)
	do(core.OK, &fsm.Put{Record: &rates.Calendar{ID: "work", Periods: []rates.Period{{Name: "peak", Hours: "mon-fri 08:00-18:00"}}}})
	do(core.OK, &fsm.Put{Record: &rates.RateTable{ID: "new", Currency: "USD", Calendar: "work"}})
	rows := []rates.RateRow{{Prefix: "44", First: 1, Next: 1}, {Prefix: "49", First: 1, Next: 1, Period: "peak"}}
	do(core.OK, &rates.ImportRates{Table: "new", Version: 1, Rows: rates.PackRates(rows)})
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	calendar, _ := s.Rates.Calendar("work")
	calendar.Periods[0].Name = "day" // the copy shares its periods with the state
	if err := s.Check(); !errors.Is(err, core.ErrInvariant) {
		t.Errorf("Check returned %v, want a violated invariant", err)
	}
}
