package cdr

import (
	"errors"
	"os"
	"slices"
	"testing"

	"tandem/fsm/calls"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
)

func callees(t *testing.T, s *Store, span Span) (numbers []string) {
	t.Helper()
	if err := s.EachCDR(t.Context(), span, Party{}, func(r *calls.CDR) error { numbers = append(numbers, r.Callee); return nil }); err != nil {
		t.Fatal(err)
	}
	return numbers
}

func TestLatestRowsAreReadFromMemory(t *testing.T) {
	s, _ := start(t, t.TempDir())
	for index, seqs := range [][]uint64{{1, 2}, {3, 4}, {5, 6}} {
		if err := s.Append(applied(uint64(index+1), seqs...)); err != nil {
			t.Fatal(err)
		}
		if err := s.SyncAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		<-s.Written()
	}
	if got, want := callees(t, s, Span{2, 6}), []string{"862", "863", "864", "865", "866"}; !slices.Equal(got, want) {
		t.Errorf("a late reader gets %q, want %q", got, want)
	}
	for _, stream := range []history.Stream{history.CDRs, history.Transfers} {
		if err := os.Remove(s.tails[stream].path(0)); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if got, want := callees(t, s, Span{5, 6}), []string{"865", "866"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	var seqs []uint64
	err := s.EachTransfer(t.Context(), Span{6, 6}, "", func(r *ledger.Transfer) error { seqs = append(seqs, r.Seq); return nil })
	if err != nil || !slices.Equal(seqs, []uint64{6}) {
		t.Errorf("got the transfers %v (%v), want only 6", seqs, err)
	}
}

// Rows that a repair has replaced do not come back from memory.
func TestDiscardedRowsAreReadFromDisk(t *testing.T) {
	s, _ := start(t, t.TempDir())
	if err := errors.Join(s.Append(applied(1, 1)), s.SyncAll(t.Context())); err != nil {
		t.Fatal(err)
	}
	s.Discard(history.CDRs, Span{1, 1}, errors.New("outvoted"))
	repaired := record(1)
	repaired.Callee = "44"
	if err := s.Fill([]calls.CDR{repaired}, nil); err != nil {
		t.Fatal(err)
	}
	if got := callees(t, s, Span{1, 1}); !slices.Equal(got, []string{"44"}) {
		t.Errorf("got %q", got)
	}
}

// The stored row counts, because an erasure may have changed it.
func TestReplayedRowsAreReadFromDisk(t *testing.T) {
	s, _ := start(t, t.TempDir())
	erased := record(1)
	erased.Callee = "86"
	if err := s.Fill([]calls.CDR{erased}, nil); err != nil {
		t.Fatal(err)
	}
	if err := s.Append(applied(1, 1, 2)); err != nil {
		t.Fatal(err)
	}
	if got, want := callees(t, s, Span{1, 2}), []string{"86", "862"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
