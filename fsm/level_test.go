package fsm_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/internal/upgrade"
	"tandem/fsm/table"
)

// storyAt returns a story with the usual objects, whose cluster is at the given feature level.
func storyAt(t *testing.T, level uint16) *story {
	p := newStory(t)
	p.state = fsm.New(fsm.Config{HashKey: [16]byte{1}, Level: level})
	p.setUp()
	return p
}

// Only a removal or the expiry lifts a block. Each case adds two entries with the same key.
func TestSecondBlockWeakensNothing(t *testing.T) {
	type block struct {
		lasts time.Duration // 0: for ever
		both  bool
	}
	for name, c := range map[string]struct {
		lines      string
		old, fixed block
	}{
		"permanent, then a memo": {"block 4490 forever\nblock 4490 memo=ticket", block{lasts: time.Hour}, block{}},
		"long, then short":       {"block 4490 for=9h\nblock 4490 for=1m", block{lasts: time.Minute}, block{lasts: 9 * time.Hour}},
		"short, then long":       {"block 4490 for=1m\nblock 4490 for=9h", block{lasts: 9 * time.Hour}, block{lasts: 9 * time.Hour}},
		"short, then permanent":  {"block 4490 for=1m\nblock 4490 forever", block{}, block{}},
		"both directions":        {"block 4490 both forever\nblock 4490 forever", block{}, block{both: true}},
		"after the expiry":       {"block 4490 both for=1m\n+1m\nblock 4490 for=5m", block{lasts: 5 * time.Minute}, block{lasts: 5 * time.Minute}},
		"called number":          {"block 4490 list=no-answer forever\nblock 4490 list=no-answer", block{lasts: time.Hour}, block{}},
		"of a gateway":           {"block 4490 scope=carrier-out forever\nblock 4490 scope=carrier-out", block{lasts: time.Hour}, block{}},
		"address":                {"block 192.0.2.9 list=address forever\nblock 192.0.2.9 list=address", block{lasts: time.Hour}, block{}},
		"network":                {"block 192.0.2.0/24 list=address for=9h\nblock 192.0.2.0/24 list=address", block{lasts: time.Hour}, block{lasts: 9 * time.Hour}},
		"by hand after a ban":    {"block 192.0.2.9 list=address seen=n1 for=9h\nblock 192.0.2.9 list=address", block{lasts: time.Hour}, block{lasts: 9 * time.Hour}},
		"automatic after both": {
			"param SS_BLACK_LIST_CALLER_MALICIOUS_CALL_LIMIT 2\nblock 442079460001 account=acme both for=1m\naccount acme table=std locked\nstart c1\nstart c2\nstart c3",
			block{lasts: time.Hour}, block{lasts: time.Hour, both: true},
		},
	} {
		for level, want := range map[uint16]block{1: c.old, 2: c.fixed} {
			p := storyAt(t, level)
			for line := range strings.SplitSeq(c.lines, "\n") {
				p.run(line)
			}
			entries := p.state.Fraud.BlacklistEntries(0, nil, 2)
			if len(entries) != 1 {
				t.Fatalf("%s: %+v", name, entries)
			}
			got := block{both: entries[0].Both}
			if until := entries[0].Until; until != 0 {
				got.lasts = until.Sub(p.now)
			}
			if got != want {
				t.Errorf("%s at level %d: got %+v, want %+v", name, level, got, want)
			}
		}
	}
}

func TestSecondBlockKeepsTheMemo(t *testing.T) {
	p := funded(t)
	for _, line := range []string{"block 4490 memo=fraud", "block 4490 forever"} {
		if p.must(line); p.state.Fraud.BlacklistEntriesOf("4490")[0].Memo != "fraud" {
			t.Errorf("%s has lost the memo", line)
		}
	}
}

func TestLevelChangesAreListedUntilTheLevelRises(t *testing.T) {
	p := storyAt(t, 1)
	listed := func(to uint16, want int) {
		t.Helper()
		if got := p.state.LevelChanges(to); len(got) != want {
			t.Errorf("from level %d to %d: %+v", p.state.Level(), to, got)
		}
	}
	listed(2, 0)
	p.must("block 4490 forever")
	listed(1, 0)
	listed(2, 1)
	p.must("node n2 inc=2 level=1")
	if p.must("level to=1"); p.state.PossibleLevel() != 1 || p.state.RaisedAt() != 0 {
		t.Errorf("level %d is possible, and the level rose at %d", p.state.PossibleLevel(), p.state.RaisedAt())
	}
	p.must("node n2 inc=3\nlevel to=2")
	raised := p.state.Index()
	if p.must("level to=2"); p.state.PossibleLevel() != 2 || copyOf(t, p.state).RaisedAt() != raised {
		t.Errorf("level %d is possible, and the level rose at %d instead of %d", p.state.PossibleLevel(), p.state.RaisedAt(), raised)
	}
	listed(2, 0)
}

func TestViewHasTheHashOfItsMoment(t *testing.T) {
	p := funded(t)
	p.must("start c1")
	want, view := p.state.Hash(), p.state.Snapshot()
	defer view.Release()
	if p.must("answer c1\n+5s\nend c1"); view.Hash() != want || p.state.Hash() == want {
		t.Errorf("the view has the hash %x instead of %x", view.Hash(), want)
	}
}

// A snapshot holds some blacklist entries in a layout that was retired two releases ago, and had only the number.
func TestRetiredRecordsAreConverted(t *testing.T) {
	const oldest, older table.Kind = 250, 251
	p := funded(t)
	p.must("block 4402 forever")
	current := snapshotBytes(t, p.state)
	p.must("block 4401 forever\nblock 4403 forever")
	later := fsm.Features{Converters: []upgrade.Converter{
		{From: oldest, To: older, Convert: func(in, out *wire.Codec) {
			var number string
			core.WireDigits(in, &number)
			number = "44" + number
			core.WireDigits(out, &number)
		}},
		{From: older, To: core.RecordBlacklistEntry, Convert: func(in, out *wire.Codec) {
			b := fraud.BlacklistEntry{List: fraud.Malicious, Manual: true, Since: p.now}
			core.WireDigits(in, &b.Number)
			k := b.Key()
			k.Fields(out)
			b.Fields(out)
		}},
	}}
	with := func(numbers ...string) io.Reader {
		end := wire.AppendFrame(nil, table.FrameVersion, uint8(core.RecordEnd), nil)
		b := slices.Clone(bytes.TrimSuffix(current, end))
		for _, n := range numbers {
			c := wire.Encoder(nil)
			core.WireDigits(c, &n)
			b = wire.AppendFrame(b, table.FrameVersion, uint8(oldest), c.Buffer())
		}
		return bytes.NewReader(append(b, end...))
	}
	s, err := later.Restore(with("01", "03"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := s.Fraud.BlacklistEntries(0, nil, 9), p.state.Fraud.BlacklistEntries(0, nil, 9); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if copyOf(t, s).Hash() != s.Hash() {
		t.Error("the hash leaves out the converted records")
	}
	if _, err := later.Restore(with("02")); !errors.Is(err, table.ErrSnapshot) {
		t.Errorf("two records with one key: %v", err)
	}
	if _, err := fsm.Restore(with("01")); !errors.Is(err, table.ErrSnapshot) {
		t.Errorf("without the converters: %v", err)
	}
}
