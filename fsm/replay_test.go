package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"tandem/cluster/wire"
	"tandem/fsm"
)

// TestReplay applies the recorded log of a feature level and compares the hashes
// that it led to. A difference means that a replica which replays its log, or
// runs beside an older program, comes to another state: such a change of any
// outcome belongs behind a higher level (RULES.md, rule 10). Before the first release
// -update may record anew.
func TestReplay(t *testing.T) {
	const log, hashes = "testdata/replay/level-1.log", "testdata/replay/level-1.hashes"
	if *update {
		record(t, log)
	}
	b, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	replay(t, b, func(s *fsm.State) {
		if s.Index()%50 == 0 {
			fmt.Fprintf(&got, "%d %x\n", s.Index(), s.Hash())
		}
	})
	if *update {
		if err := os.WriteFile(hashes, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(hashes)
	if err != nil {
		t.Fatal(err)
	}
	if got.String() != string(want) {
		t.Errorf("the log leads to another state\n%s", firstDifference(string(want), got.String()))
	}
}

// record writes the log of a random story.
func record(t *testing.T, file string) {
	p := newStory(t)
	var log bytes.Buffer
	p.tap = func(entry []byte) { log.Write(wire.AppendFrame(nil, 1, 0, entry)) }
	p.setUp()
	for _, line := range []string{"account blue table=std", "ingress blue-in account=blue addr=192.0.2.12", "topup acme 9", "topup blue 5"} {
		p.run(line)
	}
	r := rand.New(rand.NewPCG(2026, 11))
	for range 700 {
		p.run(draw(r))
	}
	if err := os.MkdirAll("testdata/replay", 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, log.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// replay applies a recorded log, and calls after behind each entry.
func replay(t *testing.T, log []byte, after func(*fsm.State)) *fsm.State {
	s := fsm.New(fsm.Config{HashKey: [16]byte{1}})
	for index := uint64(1); len(log) > 0; index++ {
		f, rest, err := wire.ReadFrame(log, 1)
		if log = rest; err != nil {
			t.Fatal(err)
		}
		e, err := fsm.DecodeEntry(f.Payload)
		if err != nil {
			t.Fatalf("entry %d: %v", index, err)
		}
		s.Apply(index, e)
		after(s)
	}
	return s
}
