package cdr

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

func TestPurge(t *testing.T) {
	const flood = purgeRows + 1000
	var chain cdrs.Chain
	scanner := core.AddrFrom4([4]byte{203, 0, 113, 9}, 5060)
	rows := []calls.CDR{
		{Mode: cdrs.ModeMapping, Answered: midnight, Fee: 1, Source: scanner},
		{Mode: cdrs.ModeNone, Unsold: time.Second, Source: scanner},
		{Mode: cdrs.ModeIllegal, Source: core.AddrFrom4([4]byte{192, 0, 2, 1}, 5060)},
		{Mode: cdrs.ModeNone, Source: scanner},
	}
	for range flood + 1 {
		rows = append(rows, calls.CDR{Mode: cdrs.ModeIllegal, Source: scanner, RawCaller: "100", RawCallee: "972595551234"})
	}
	var link core.Hash
	for i := range rows {
		r := &rows[i]
		if r.Seq, r.Ended = uint64(i+1), midnight; i == len(rows)-1 {
			r.Ended = midnight.Add(24 * time.Hour)
		}
		link = chain.Link(link, *r)
		r.Link = link
	}
	dir := t.TempDir()
	s, stop := start(t, dir)
	if err := s.Fill(rows, nil); err != nil {
		t.Fatal(err)
	}
	before, _ := s.Size()
	p := core.Purge{From: midnight, To: midnight.Add(time.Hour), Source: scanner.Host(), Last: uint64(len(rows))}
	if n, err := s.Purgeable(t.Context(), &p); n != flood || err != nil {
		t.Errorf("%d illegal calls are selected, %v", n, err)
	}
	p.Unanswered = true
	for _, want := range []uint64{flood + 1, 0} {
		if n, err := s.Purge(t.Context(), &p, chain); n != want || err != nil {
			t.Fatalf("%d CDRs were purged, want %d; %v", n, want, err)
		}
	}
	if after, _ := s.Size(); after >= before {
		t.Errorf("the files had %d bytes and now have %d", before, after)
	}
	stop()

	s, _ = start(t, dir)
	page, err := s.Search(t.Context(), Query{})
	if diff := cmp.Diff([]uint64{p.Last, 3, 2, 1}, sequences(page.CDRs)); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	left, _, err := s.Range(t.Context(), Span{1, p.Last}, Span{}, len(rows))
	if err != nil || len(left) != len(rows) || chain.Verify(core.Hash{}, left) != nil {
		t.Fatalf("another node cannot verify the %d rows; %v", len(left), err)
	}
	left[0] = calls.CDR{Seq: 1, Mode: cdrs.ModePurged, Ended: midnight, Link: left[0].Link}
	if chain.Verify(core.Hash{}, left) == nil {
		t.Error("a forged placeholder is accepted")
	}
}
