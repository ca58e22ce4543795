package fsm_test

import (
	"bytes"
	"compress/gzip"
	"encoding/gob"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/core"
)

// recording holds the log of a test story and the state's hash after each log entry.
type recording struct {
	Name   string
	Log    []byte
	Hashes []core.Hash
}

// The logs that earlier versions recorded must lead to the same states, entry by entry. A difference means that this
// program cannot run in the same cluster as that version. Any change of an outcome must require a higher feature level
// (RULES.md, rule 10).
func TestEarlierOutcomes(t *testing.T) {
	if *freeze != "" {
		freezeOutcomes(t, *freeze)
	}
	files, _ := filepath.Glob("testdata/versions/*/outcomes.gz")
	if len(files) == 0 {
		t.Fatal("no earlier version")
	}
	for _, file := range files {
		b, err := os.ReadFile(file)
		unpacked, bad := gzip.NewReader(bytes.NewReader(b))
		if err := errors.Join(err, bad); err != nil {
			t.Fatal(err)
		}
		var all []recording
		if err := gob.NewDecoder(unpacked).Decode(&all); err != nil {
			t.Fatal(err)
		}
		for _, r := range all {
			t.Run(r.Name, func(t *testing.T) {
				replay(t, r.Log, func(s *fsm.State, e fsm.Entry) {
					if s.Hash() != r.Hashes[s.Index()-1] {
						commands, _ := json.Marshal(e.Commands)
						t.Fatalf("%s: entry %d leads to another state at level %d: %s", file, s.Index(), s.Level(), commands)
					}
				})
			})
		}
	}
}

// freezeOutcomes records the logs of all test transcripts and of one random transcript.
func freezeOutcomes(t *testing.T, dir string) {
	var all []recording
	record := func(name, text string, random int) {
		r, p := recording{Name: name}, newStory(t)
		p.tap = func(entry []byte) { r.Log = wire.AppendFrame(r.Log, 1, 0, entry) }
		for line := range strings.SplitSeq(text, "\n") {
			if line != "" && line[0] != '#' && !strings.HasPrefix(line, answerIndent) {
				p.run(line)
			}
		}
		for rng := rand.New(rand.NewPCG(2026, uint64(len(all)))); random > 0; random-- {
			p.run(draw(rng))
		}
		replay(t, r.Log, func(s *fsm.State, _ fsm.Entry) { r.Hashes = append(r.Hashes, s.Hash()) })
		all = append(all, r)
	}
	files, _ := filepath.Glob("testdata/*.txt")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		record(filepath.Base(file), string(text), 0)
	}
	record("random", "setup\naccount blue table=std\nmapping_gateway blue-in account=blue addr=192.0.2.12\ntopup acme 9\ntopup blue 5\n", 2000)
	var b bytes.Buffer
	packed := gzip.NewWriter(&b)
	if err := errors.Join(gob.NewEncoder(packed).Encode(all), packed.Close(), os.MkdirAll(dir, 0o755), os.WriteFile(dir+"/outcomes.gz", b.Bytes(), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// replay applies a recorded log, and calls the function after for each entry once it is applied.
func replay(t *testing.T, log []byte, after func(*fsm.State, fsm.Entry)) *fsm.State {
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
		after(s, e)
	}
	return s
}
