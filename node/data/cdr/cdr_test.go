package cdr

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// start runs a store in dir; the function it returns stops it.
func start(t *testing.T, dir string) (*Store, func()) {
	t.Helper()
	s, err := Open(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	stopped := false
	stop := func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(stop)
	return s, stop
}

var midnight = core.Time(time.Date(2026, 11, 21, 0, 0, 0, 0, time.UTC).UnixMicro())

// record returns the nth CDR. The CDRs are ten minutes apart, so a day has 144.
func record(n uint64) calls.CDR {
	at := midnight.Add(time.Duration(n) * 10 * time.Minute)
	return calls.CDR{
		Seq: n, Account: fmt.Sprintf("acme%d", n%3), Carrier: "telco", MappingGateway: "in", RoutingGateway: "out",
		Caller: "4420", Callee: fmt.Sprintf("86%d", n), Started: at, Ended: at, Reason: core.EndNormal,
	}
}

// TestSyncWaitsForRowsOnTheirWay appends an entry without rows while older rows are still being written. Sync must
// still wait for the older rows, or a snapshot would discard their log entries too early.
func TestSyncWaitsForRowsOnTheirWay(t *testing.T) {
	s, _ := start(t, t.TempDir())
	s.tails[history.CDRs].writing.Lock() // the disk is busy
	if err := s.Append(applied(1, 1)); err != nil {
		t.Fatal(err)
	}
	for taken := false; !taken; time.Sleep(time.Millisecond) {
		s.mu.Lock()
		taken = s.pending.rows() == 0
		s.mu.Unlock()
	}
	if err := s.Append(applied(2)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := s.Sync(ctx, 2); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("synced while a row is on its way: %v", err)
	}
	if cdrs, transfers := s.Missing(1, 1); cdrs != nil || transfers != nil {
		t.Errorf("cdrs %v and transfers %v are on their way and not missing", cdrs, transfers)
	}
	if cdrs, _ := s.Missing(9, 0); !slices.Equal(cdrs, []Span{{2, 9}}) { // after an installed snapshot
		t.Errorf("missing are %v, want 2 to 9", cdrs)
	}
	s.tails[history.CDRs].writing.Unlock()
	if err := s.Sync(t.Context(), 2); err != nil {
		t.Error(err)
	}
}

func applied(index uint64, seqs ...uint64) *fsm.Applied {
	a := &fsm.Applied{Index: index}
	for _, n := range seqs {
		r := record(n)
		a.CDRs = append(a.CDRs, r)
		a.Transfers = append(a.Transfers, ledger.Transfer{
			Seq: n, At: r.Ended, Debit: "customer:" + r.Account, Credit: "house:revenue", Amount: 5, CDR: n,
		})
	}
	return a
}

func fill(t *testing.T, s *Store, from, to uint64) {
	t.Helper()
	for n := from; n <= to; n++ {
		if err := s.Append(applied(n, n)); err != nil {
			t.Fatal(err)
		}
	}
}

func sequences(rows []calls.CDR) []uint64 {
	out := []uint64{}
	for _, r := range rows {
		out = append(out, r.Seq)
	}
	return out
}

// A search returns all rows that were appended before it, newest first and across all days, with no gaps between pages.
func TestSearchPages(t *testing.T) {
	s, _ := start(t, t.TempDir())
	const last = 500 // over four days
	fill(t, s, 1, last)
	q := Query{Limit: 64}
	want := uint64(last)
	for pages := 0; ; pages++ {
		page, err := s.Search(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range page.CDRs {
			if diff := cmp.Diff(record(want), r); diff != "" {
				t.Fatalf("row %d (-want +got):\n%s", want, diff)
			}
			want--
		}
		if page.Next == 0 {
			break
		}
		q.Before = page.Next
		if pages > 10 {
			t.Fatal("the cursor does not move")
		}
	}
	if want != 0 {
		t.Errorf("the pages end at %d", want+1)
	}
}

// Calls that end around midnight may be settled in any order. Each CDR can be found by its number and appears on
// exactly one page.
func TestRowsOfMidnight(t *testing.T) {
	s, _ := start(t, t.TempDir())
	a := applied(1, 1, 2, 3, 4, 5, 6)
	for i, after := range []time.Duration{-2, 1, -1, 2, -3, 3} {
		a.CDRs[i].Ended = midnight.Add(after * time.Second)
	}
	if err := s.Append(a); err != nil {
		t.Fatal(err)
	}
	for _, r := range a.CDRs {
		if _, ok, err := s.Get(t.Context(), r.Seq); !ok || err != nil {
			t.Errorf("Get(%d) = %v, %v", r.Seq, ok, err)
		}
	}
	for limit := 1; limit < 7; limit++ {
		var found []uint64
		for q := (Query{Limit: limit}); ; {
			page, err := s.Search(t.Context(), q)
			if err != nil {
				t.Fatal(err)
			}
			found = append(found, sequences(page.CDRs)...)
			if q.Before = page.Next; q.Before == 0 || len(found) > 6 {
				break
			}
		}
		if diff := cmp.Diff([]uint64{6, 5, 4, 3, 2, 1}, found); diff != "" {
			t.Errorf("pages of %d (-want +got):\n%s", limit, diff)
		}
	}
}

func TestSearchFilters(t *testing.T) {
	s, _ := start(t, t.TempDir())
	fill(t, s, 1, 300)
	day := func(d, hours int) core.Time {
		return midnight.Add(time.Duration(d)*24*time.Hour + time.Duration(hours)*time.Hour)
	}
	tests := []struct {
		name string
		q    Query
		want []uint64
	}{
		{"number", Query{Number: "8642"}, []uint64{42}},
		{"unknown number", Query{Number: "864"}, []uint64{4}},
		{"time", Query{From: day(1, 0), To: day(1, 1)}, []uint64{149, 148, 147, 146, 145, 144}},
		{"account and time", Query{Account: "acme0", From: day(1, 0), To: day(1, 1)}, []uint64{147, 144}},
		{"carrier", Query{Account: "telco", Limit: 2}, []uint64{300, 299}},
		{"gateway", Query{Gateway: "out", Before: 10, Limit: 2}, []uint64{9, 8}},
		{"reason", Query{Reason: core.EndBusy}, []uint64{}},
		{"answered", Query{Answered: true}, []uint64{}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			page, err := s.Search(t.Context(), tt.q)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tt.want, sequences(page.CDRs)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// When the log is replayed after a restart, stored rows are not written twice, and all rows that Sync confirmed are
// present.
func TestRestartAndReplay(t *testing.T) {
	dir := t.TempDir()
	s, stop := start(t, dir)
	fill(t, s, 1, 20)
	if err := s.Sync(t.Context(), 20); err != nil {
		t.Fatal(err)
	}
	stop()
	if err := s.Append(applied(21, 21)); !errors.Is(err, ErrClosed) {
		t.Errorf("append after the end: %v", err)
	}

	s, _ = start(t, dir)
	fill(t, s, 11, 30)
	page, err := s.Search(t.Context(), Query{Limit: 100})
	if err != nil {
		t.Fatal(err)
	}
	if len(page.CDRs) != 30 {
		t.Errorf("%d rows, want 30", len(page.CDRs))
	}
	ledger, _, err := s.Ledger(t.Context(), "house:revenue", 0, 0, 0, 100)
	if err != nil || len(ledger) != 30 {
		t.Errorf("%d transfers (%v), want 30", len(ledger), err)
	}
}

// Installing a snapshot leaves a gap in the rows. The store detects the gap, even after a restart, and rows from a peer
// fill it.
func TestGapsAreKnownAndFilled(t *testing.T) {
	peer, _ := start(t, t.TempDir())
	fill(t, peer, 1, 300)

	dir := t.TempDir()
	s, stop := start(t, dir)
	fill(t, s, 1, 100)
	fill(t, s, 250, 300)
	if err := s.SyncAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	stop()
	s, _ = start(t, dir)
	cdrs, transfers := s.Missing(310, 300)
	if diff := cmp.Diff([]Span{{101, 249}, {301, 310}}, cdrs); diff != "" {
		t.Errorf("missing cdrs (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]Span{{101, 249}}, transfers); diff != "" {
		t.Errorf("missing transfers (-want +got):\n%s", diff)
	}
	rows, moves, err := peer.Range(t.Context(), cdrs[0], transfers[0], 1000)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Fill(rows, moves); err != nil {
		t.Fatal(err)
	}
	if cdrs, transfers = s.Missing(300, 300); len(cdrs)+len(transfers) != 0 {
		t.Errorf("still missing: %v %v", cdrs, transfers)
	}
}

func TestGet(t *testing.T) {
	s, _ := start(t, t.TempDir())
	fill(t, s, 5, 9)
	for seq, want := range map[uint64]bool{4: false, 5: true, 9: true, 10: false} {
		if _, ok, err := s.Get(t.Context(), seq); ok != want || errors.Is(err, ErrMissing) != (seq < 5) {
			t.Errorf("Get(%d) = %v, %v", seq, ok, err)
		}
	}
}

func TestSpans(t *testing.T) {
	var s spans
	for _, r := range []Span{{5, 6}, {1, 1}, {9, 9}, {7, 8}, {20, 30}, {25, 40}, {3, 3}} {
		s.add(r)
	}
	if diff := cmp.Diff(spans{{1, 1}, {3, 3}, {5, 9}, {20, 40}}, s); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]Span{{2, 2}, {4, 4}, {10, 19}, {41, 42}}, s.gaps(1, 42)); diff != "" {
		t.Errorf("gaps (-want +got):\n%s", diff)
	}
	for n, want := range map[uint64]bool{1: true, 2: false, 9: true, 10: false, 40: true, 41: false} {
		if s.has(n) != want {
			t.Errorf("has(%d) = %v", n, !want)
		}
	}
}

func BenchmarkAppend(b *testing.B) {
	s, err := Open(b.TempDir(), nil)
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithCancel(b.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	n := uint64(0)
	for b.Loop() {
		n++
		if err := s.Append(applied(n, n)); err != nil {
			b.Fatal(err)
		}
	}
	if err := s.Sync(ctx, n); err != nil {
		b.Fatal(err)
	}
	cancel()
	<-done
}

func TestSearchByModeSourceAndDuration(t *testing.T) {
	s, _ := start(t, t.TempDir())
	a := applied(1, 1, 2, 3)
	a.CDRs[0].Duration, a.CDRs[1].Duration = 5*time.Second, time.Minute
	a.CDRs[2] = calls.CDR{
		Seq: 3, Ended: midnight, Mode: cdrs.ModeIllegal, RawCaller: "scanner", RawCallee: "+972-595551234",
		Source: core.AddrFrom4([4]byte{203, 0, 113, 9}, 5071),
	}
	if err := s.Append(a); err != nil {
		t.Fatal(err)
	}
	_, callee := a.CDRs[2].Numbers()
	network, _ := core.ParsePrefix("203.0.113.0/24")
	for name, tt := range map[string]struct {
		q    Query
		want []uint64
	}{
		"number of an illegal call": {Query{Number: callee}, []uint64{3}},
		"mode":                      {Query{Mode: "illegal"}, []uint64{3}},
		"source":                    {Query{Source: network}, []uint64{3}},
		"long calls":                {Query{MinDuration: time.Minute}, []uint64{2}},
		"short calls":               {Query{MinDuration: time.Second, MaxDuration: 5 * time.Second}, []uint64{1}},
	} {
		page, err := s.Search(t.Context(), tt.q)
		if diff := cmp.Diff(tt.want, sequences(page.CDRs)); diff != "" || err != nil {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}

// A scan rests in proportion to the calls that wait, up to a limit.
func TestScanYieldsToCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, stop := start(t, t.TempDir())
		defer stop()
		fill(t, s, 1, 500)
		for waiting, slowdown := range map[int]time.Duration{0: 1, runtime.GOMAXPROCS(0): 3, 1 << 20: 1 + maxRest} {
			s.YieldTo(func() int { return waiting })
			began, work := time.Now(), time.Duration(0)
			err := s.Scan(t.Context(), Query{}, func(*calls.CDR) error {
				time.Sleep(workSlice / 4)
				work += workSlice / 4
				return nil
			})
			if got := time.Since(began).Round(work) / work; err != nil || got != slowdown {
				t.Errorf("with %d calls waiting, the scan takes %d times as long, want %d (%v)", waiting, got, slowdown, err)
			}
			began = time.Now()
			err = s.cdrs.(*stream[calls.CDR]).read(t.Context(), &history.Segment{First: 1, Last: 500}, origin{}, func(*calls.CDR) error {
				time.Sleep(workSlice / 4)
				return nil
			})
			if got, want := time.Since(began).Round(work)/work, min(slowdown, 1+maxUpkeepRest); err != nil || got != want {
				t.Errorf("with %d calls waiting, sealing takes %d times as long, want %d (%v)", waiting, got, want, err)
			}
		}
	})
}

func TestScanRestsWithoutWaitingCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, stop := start(t, t.TempDir())
		defer stop()
		fill(t, s, 1, 500)
		s.YieldTo(func() int { return 0 })
		began, work := time.Now(), 500*workSlice/4
		err := s.cdrs.scan(t.Context(), selection{span: Span{1, 500}, minRest: scrubRest}, func(*calls.CDR) error {
			time.Sleep(workSlice / 4)
			return nil
		})
		if got := time.Since(began).Round(work) / work; err != nil || got != 1+scrubRest {
			t.Errorf("the scan takes %d times as long, want %d (%v)", got, 1+scrubRest, err)
		}
	})
}

func TestOnlyDeferrableScansYieldToRepairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, stop := start(t, t.TempDir())
		defer stop()
		fill(t, s, 1, 500)
		s.YieldTo(func() int { return 0 })
		for _, c := range []struct {
			selection
			slowdown time.Duration
		}{{selection{deferrable: true}, 1 + maxUpkeepRest}, {selection{query: true}, 1}, {selection{}, 1}} {
			began, work := time.Now(), 500*workSlice/4
			c.span = Span{1, 500}
			err := s.cdrs.scan(t.Context(), c.selection, func(*calls.CDR) error {
				s.NoteRepair()
				time.Sleep(workSlice / 4)
				return nil
			})
			if got := time.Since(began).Round(work) / work; err != nil || got != c.slowdown {
				t.Errorf("%+v takes %d times as long (%v)", c, got, err)
			}
		}
		if time.Sleep(repairPriority); s.Repairing() {
			t.Error("a repair that has stopped keeps its priority")
		}
	})
}
