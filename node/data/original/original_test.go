package original_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/cdr"
	"tandem/node/data/cdr/cdrtest"
	"tandem/node/data/original"
)

// firstRun returns the output of n log entries with one call each, after an entry without rows.
func firstRun(n int) []fsm.Applied {
	traffic := cdrtest.NewTraffic(core.Time(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()), time.Second)
	run, link := []fsm.Applied{{Index: 1}}, core.Hash{}
	for range n {
		a := fsm.Applied{Index: uint64(len(run) + 1)}
		a.CDRs, a.Transfers = traffic.Next(1)
		a.CDRs[0].Index = a.Index
		a.CDRs[0].Link = cdrs.Chain{}.Link(link, a.CDRs[0])
		for i := range a.Transfers {
			a.Transfers[i].Index, a.Transfers[i].Memo = a.Index, "call of a customer"
		}
		run, link = append(run, a), a.CDRs[0].Link
	}
	return run
}

// store writes the rows of a run into a directory after edit has changed them. It seals the first half.
func store(t *testing.T, run []fsm.Applied, edit func(*cdrs.CDR, []ledger.Transfer)) string {
	dir := t.TempDir()
	s, err := cdr.Open(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	for i, half := range [][]fsm.Applied{run[1 : len(run)/2], run[len(run)/2:]} {
		var rows []cdrs.CDR
		var transfers []ledger.Transfer
		for _, a := range half {
			rows, transfers = append(rows, a.CDRs...), append(transfers, a.Transfers...)
			if i == 1 {
				edit(&rows[len(rows)-1], transfers[len(transfers)-len(a.Transfers):])
			}
		}
		if err = s.Fill(rows, transfers); err == nil && i == 0 {
			err = cdrtest.Seal(ctx, s)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if stop(); <-done != nil {
		t.Fatal("the store has failed")
	}
	return dir
}

// replay compares a run with the rows in dir, and returns the first entry that differs.
func replay(t *testing.T, dir string, run []fsm.Applied) (index uint64, difference string, compared uint64) {
	parts, err := cdr.ReadOriginals(dir)
	rows := original.NewRows(parts)
	var newest history.Positions
	for i := 0; i < len(run) && err == nil; i++ {
		if err = rows.Load(run[i].Index, newest); err == nil {
			if difference = rows.Compare(&run[i]); difference != "" {
				return run[i].Index, difference, rows.Compared
			}
		}
		newest[history.CDRs] += uint64(len(run[i].CDRs))
		newest[history.Transfers] += uint64(len(run[i].Transfers))
	}
	if err := errors.Join(err, rows.Load(math.MaxUint64, newest)); err != nil || !rows.Exhausted() {
		t.Fatalf("rows are left: %v", err)
	}
	return 0, "", rows.Compared
}

// changes lists what a build without a feature level can do to an entry with a charged call.
var changes = map[string]func(a *fsm.Applied){
	"fee":              func(a *fsm.Applied) { a.CDRs[0].Fee++; a.CDRs[0].Link[0]++ },
	"duration":         func(a *fsm.Applied) { a.CDRs[0].Duration++; a.CDRs[0].Link[0]++ },
	"any other field":  func(a *fsm.Applied) { a.CDRs[0].Link[0]++ },
	"transfer":         func(a *fsm.Applied) { a.Transfers[0].Amount++ },
	"missing transfer": func(a *fsm.Applied) { a.Transfers = a.Transfers[:len(a.Transfers)-1] },
	"nothing booked":   func(a *fsm.Applied) { a.CDRs, a.Transfers = nil, nil },
	"further transfer": func(a *fsm.Applied) {
		more := a.Transfers[len(a.Transfers)-1]
		more.Seq++
		a.Transfers = append(a.Transfers, more)
	},
}

// changed returns a copy of a run in which change has edited the first charged call from position from on.
func changed(run []fsm.Applied, from int, change func(*fsm.Applied)) (_ []fsm.Applied, index uint64) {
	run = slices.Clone(run)
	a := &run[from+slices.IndexFunc(run[from:], func(a fsm.Applied) bool { return len(a.Transfers) > 0 })]
	a.CDRs, a.Transfers = slices.Clone(a.CDRs), slices.Clone(a.Transfers)
	change(a)
	return run, a.Index
}

func TestRowsNameTheEntryThatDiffers(t *testing.T) {
	run := firstRun(2600)
	dir := store(t, run, func(*cdrs.CDR, []ledger.Transfer) {})
	var all uint64
	for _, a := range run {
		all += uint64(len(a.CDRs) + len(a.Transfers))
	}
	if _, difference, compared := replay(t, dir, run); difference != "" || compared != all {
		t.Errorf("compared %d of %d rows: %s", compared, all, difference)
	}
	for name, change := range changes {
		for _, from := range []int{1, 1290, 2500} { // sealed, near the end of the segment, and in the tail
			other, want := changed(run, from, change)
			if index, difference, _ := replay(t, dir, other); index != want {
				t.Errorf("%s in entry %d: found at %d: %s", name, want, index, difference)
			}
		}
	}
	other, _ := changed(run, 1, changes["fee"])
	if _, difference, _ := replay(t, dir, other); !strings.Contains(difference, "has the amount") {
		t.Error(difference)
	}
}

func TestErasedAndPurgedRowsAreNoDifference(t *testing.T) {
	run := firstRun(200)
	for name, edit := range map[string]history.Edit{
		"erased":    {Order: history.Order{Last: history.Positions{999, 999, 999}}},
		"purged":    {DropUncharged: true},
		"shortened": {Shorten: 4},
	} {
		edited := false
		dir := store(t, run, func(r *cdrs.CDR, transfers []ledger.Transfer) {
			before := string(core.Encode(nil, r))
			edit.Order.Erase.Account = r.Account
			edit.CDR(r)
			for i := range transfers {
				edit.Transfer(&transfers[i])
			}
			edited = edited || before != string(core.Encode(nil, r))
		})
		if _, difference, _ := replay(t, dir, run); difference != "" || !edited {
			t.Errorf("%s (%t): %s", name, edited, difference)
		}
	}
}

func TestDigestNamesTheEntryThatDiffers(t *testing.T) {
	run, journal := firstRun(100), original.Journal{}
	for i := range run {
		journal.Add(&run[i])
	}
	var d original.Digest
	if err := core.Decode(core.Encode(nil, new(journal.Digest(10, 90))), &d); err != nil {
		t.Fatal(err)
	}
	for name, change := range changes {
		for from, covered := range map[int]bool{1: false, 50: true, 91: false} {
			other, index := changed(run, from, change)
			for i := range other {
				if differs := d.Compare(&other[i]) != ""; differs != (covered && other[i].Index == index) {
					t.Errorf("%s in entry %d: entry %d differs: %t", name, index, other[i].Index, differs)
				}
			}
		}
	}
}

// A digest must not claim that an entry has booked nothing only because the journal does not know the entry.
func TestDigestCoversOnlyKnownEntries(t *testing.T) {
	var journal original.Journal
	journal.Reset(100)
	if d := journal.Digest(0, 101); d.Covers(100) || !d.Covers(101) {
		t.Error("the digest covers the entries of a snapshot")
	}
	entry := func(index uint64) *fsm.Applied {
		return &fsm.Applied{Index: index, CDRs: []cdrs.CDR{{Link: core.Hash{255}}}, Transfers: []ledger.Transfer{{Amount: math.MinInt64}}}
	}
	const first, last = 1 << 60, 1<<60 + 40_000
	for index := uint64(first); index <= last; index++ {
		journal.Add(entry(index))
	}
	d, covered := journal.Digest(first, last), 0
	for index := uint64(first); index <= last; index++ {
		if d.Compare(entry(index)) != "" {
			t.Fatalf("entry %d differs", index)
		} else if d.Covers(index) {
			covered++
		}
	}
	if size := len(core.Encode(nil, &d)); covered == 0 || size > 65_000 {
		t.Errorf("the digest covers %d entries in %d bytes", covered, size)
	}
}
