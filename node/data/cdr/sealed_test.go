package cdr_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/cdr"
	"tandem/node/data/cdr/cdrtest"
)

var newYear = core.Time(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro())

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t testing.TB, dir string) (_ *cdr.Store, stop func()) {
	s, err := cdr.Open(dir, nil)
	must(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	stop = sync.OnceFunc(func() { cancel(); must(t, <-done) })
	t.Cleanup(stop)
	return s, stop
}

func scanAll(t testing.TB, s *cdr.Store, q cdr.Query) (rows []cdrs.CDR, err error) {
	q.OldestFirst = true
	err = s.Scan(t.Context(), q, func(r *cdrs.CDR) error {
		rows = append(rows, *r)
		return nil
	})
	return rows, err
}

func files(t *testing.T, s *cdr.Store, pattern string) []string {
	names, err := filepath.Glob(filepath.Join(s.Dir(), pattern))
	must(t, err)
	return names
}

// The filters on bytes, columns and indexes must let every row pass that the query matches.
func TestQueriesAgreeBeforeAndAfterSealing(t *testing.T) {
	s, _ := open(t, t.TempDir())
	rows, transfers := cdrtest.NewTraffic(newYear, 8*time.Second).Next(12_000)
	rows[5].Resellers, rows[6].SIPCallIDA = []billing.Share{{Account: "north"}, {Account: "west"}}, "short-1"
	rows[7].Mode, rows[7].Caller, rows[7].Callee, rows[7].RawCallee = cdrs.ModeIllegal, "", "", "+972-5955"
	rows[8].Mode, rows[8].Ended = cdrs.ModeExternal, 5
	rows[9].Answered, rows[9].MediaB.Audio = rows[9].Started, cdrs.AudioStats{Watched: 9000, Silence: 9000}
	for i := 1; i < len(rows); i++ {
		rows[i].Link = cdrs.Chain{}.Link(rows[i-1].Link, rows[i])
	}
	must(t, s.Fill(rows, transfers))
	r := rows[9000]
	for _, sealed := range []bool{false, true} {
		if sealed {
			must(t, cdrtest.Seal(t.Context(), s))
		}
		for _, q := range []cdr.Query{
			{}, {Number: r.Callee}, {Number: r.Caller}, {Number: "9725955"}, {Part: r.Callee[3:8]}, {Part: "972-"}, {Part: "short-1"},
			{Part: r.SIPCallIDA}, {Part: r.SIPCallIDB}, {Part: hex.EncodeToString(r.Call[:])}, {Account: r.Account, Answered: true},
			{Account: "west"}, {Account: r.Carrier}, {Gateway: r.RoutingGateway}, {Mode: "illegal"}, {Reason: core.EndNormal},
			{Source: r.Source.Host()}, {MinDuration: time.Minute}, {From: r.Ended, To: r.Ended + 1}, {From: rows[8].At, To: rows[8].At + 1},
			{Audio: cdr.AudioFilter{Verdict: "bad"}}, {Audio: cdr.AudioFilter{Verdict: "good"}}, {Audio: cdr.AudioFilter{Verdict: "unknown"}},
			{Audio: cdr.AudioFilter{Fault: "carrier"}}, {Audio: cdr.AudioFilter{MaxMOS: 100}},
		} {
			got, err := scanAll(t, s, q)
			want := slices.DeleteFunc(slices.Clone(rows), func(r cdrs.CDR) bool { return !q.Matches(&r) })
			if err != nil || len(want) == 0 || !reflect.DeepEqual(got, want) {
				t.Errorf("sealed %v, %+v: %d rows, want %d; %v", sealed, q, len(got), len(want), err)
			}
		}
		if _, got, err := s.Range(t.Context(), cdr.Span{}, cdr.Span{First: 1, Last: 1e6}, 1e6); !slices.Equal(got, transfers) {
			t.Errorf("sealed %v: %d transfers, want %d; %v", sealed, len(got), len(transfers), err)
		}
	}
	if tail, segments := files(t, s, "tail/*"), files(t, s, "cdrs/*"); len(tail) != 0 || len(segments) != 2 {
		t.Errorf("two days have left %v and %v", tail, segments)
	}
}

func TestDamageBecomesAGap(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"bit":       func(b []byte) []byte { b[len(b)/2] ^= 1; return b },
		"sector":    func(b []byte) []byte { clear(b[:512]); return b },
		"truncated": func(b []byte) []byte { return b[:len(b)/2] },
		"deleted":   func([]byte) []byte { return nil },
	} {
		for _, pattern := range []string{"tail/cdrs*", "cdrs/*", "index/0-*"} {
			for _, restart := range []bool{false, true} {
				t.Run(name+" "+pattern, func(t *testing.T) { testDamage(t, pattern, damage, restart) })
			}
		}
	}
}

func testDamage(t *testing.T, pattern string, damage func([]byte) []byte, restart bool) {
	s, stop := open(t, t.TempDir())
	rows, _ := cdrtest.NewTraffic(newYear, time.Second).Next(200)
	must(t, errors.Join(s.Fill(rows[:100], nil), cdrtest.Seal(t.Context(), s), s.Fill(rows[100:], nil)))
	c, path := s.Catalogue(), files(t, s, pattern)[0]
	good, err := os.ReadFile(path)
	must(t, errors.Join(err, os.Remove(path)))
	if bad := damage(bytes.Clone(good)); bad != nil {
		must(t, os.WriteFile(path, bad, 0o600))
	}
	if restart {
		stop()
		s, _ = open(t, s.Dir())
	}
	s.Follow(c, history.Positions{history.CDRs: 200})
	got, err := scanAll(t, s, cdr.Query{})
	if missing := s.MissingRows(); int(missing)+len(got) != 200 || errors.Is(err, cdr.ErrMissing) != (missing > 0) || (missing == 0) != (pattern[0] == 'i') {
		t.Fatalf("%d rows read and %d missing: %v", len(got), missing, err)
	}
	if g := c.Find(history.CDRs, 1); !s.Has(g) {
		if err := s.Install(g, bytes.NewReader(damage(bytes.Clone(good)))); !errors.Is(err, cdr.ErrWrongHash) {
			t.Errorf("installing a bad copy: %v", err)
		}
		must(t, s.Install(g, bytes.NewReader(good)))
	}
	must(t, s.Fill(rows, nil))
	for i := 0; i < len(rows); i += 7 {
		if got, err := scanAll(t, s, cdr.Query{Number: rows[i].Callee}); len(got) != 1 || err != nil {
			t.Fatalf("after the repair, CDR %d is found %d times: %v", i+1, len(got), err)
		}
	}
}

func TestEditedRowIsNotSealed(t *testing.T) {
	s, stop := open(t, t.TempDir())
	rows, _ := cdrtest.NewTraffic(newYear, time.Second).Next(10)
	edited := slices.Clone(rows)
	edited[4].Fee++
	must(t, s.Fill(edited, nil))
	if err := cdrtest.Seal(t.Context(), s); !errors.Is(err, cdr.ErrMissing) || s.Damage().Count != 1 {
		t.Fatalf("sealing: %v; damage %v", err, s.Damage())
	}
	must(t, s.Fill(rows, nil))
	stop()
	s, _ = open(t, s.Dir())
	must(t, cdrtest.Seal(t.Context(), s))
}

func TestScanSurvivesSealingAndStopsWithItsClient(t *testing.T) {
	s, _ := open(t, t.TempDir())
	must(t, s.Fill(cdrtest.NewTraffic(newYear, time.Minute).Next(6000)))
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	var last uint64
	err := s.Scan(ctx, cdr.Query{OldestFirst: true}, func(r *cdrs.CDR) error {
		switch last++; {
		case r.Seq != last:
			t.Fatalf("CDR %d instead of %d", r.Seq, last)
		case last == 10:
			return cdrtest.Seal(ctx, s)
		case last == 3000:
			leave()
		}
		return nil
	})
	if !errors.Is(err, context.Canceled) || last < 3000 || last == 6000 {
		t.Errorf("%v after %d rows", err, last)
	}
}

func TestAdoptsOnlyLaterRevisionsOfItsOwn(t *testing.T) {
	s, _ := open(t, t.TempDir())
	must(t, errors.Join(s.Fill(cdrtest.NewTraffic(newYear, time.Second).Next(50)), cdrtest.Seal(t.Context(), s)))
	content := func(g *history.Segment) io.Reader {
		f, err := s.OpenLocal(g)
		must(t, err)
		t.Cleanup(func() { f.Close() })
		return f
	}
	old := s.Catalogue().Find(history.CDRs, 1)
	later, err := s.Rewrite(t.Context(), old, &history.Edit{Shorten: 3})
	must(t, err)
	if g, err := s.Adopt(t.Context(), old, content(later), false); err != nil || *g != *later {
		t.Errorf("adopted %+v, want %+v: %v", g, later, err)
	}
	if _, err := s.Adopt(t.Context(), later, content(old), false); err == nil {
		t.Error("an earlier revision was adopted")
	}
	s.Follow(&history.Catalogue{Key: [16]byte{1}}, history.Positions{})
	if _, err := s.Adopt(t.Context(), old, content(later), false); err == nil {
		t.Error("another cluster's file was adopted")
	}
}

func TestExpiredRowsAreDeleted(t *testing.T) {
	s, _ := open(t, t.TempDir())
	rows, _ := cdrtest.NewTraffic(newYear, time.Hour).Next(60)
	must(t, errors.Join(s.Fill(rows[:40], nil), cdrtest.Seal(t.Context(), s), s.Fill(rows[40:], nil)))
	s.Follow(&history.Catalogue{Expired: history.Positions{50}}, history.Positions{60})
	must(t, errors.Join(s.Tidy(t.Context()), s.Fill(rows, nil)))
	if got, err := scanAll(t, s, cdr.Query{}); !reflect.DeepEqual(got, rows[50:]) || err != nil || s.MissingRows() != 0 {
		t.Errorf("%d rows, %d missing, %v", len(got), s.MissingRows(), err)
	}
	left := files(t, s, "*/*")
	if b, _ := os.ReadFile(left[0]); len(left) != 1 || bytes.Contains(b, []byte(rows[49].Callee)) {
		t.Errorf("expired rows remain in %v", left)
	}
}
