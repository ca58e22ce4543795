package fsm_test

import (
	"bytes"
	"compress/gzip"
	"encoding/gob"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/chaos/workload"
	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/fsm/rating"
)

// A feature level is recorded once, when it is released. Afterwards, add its files to cmd/tidy/released_test.go.
//
//	go test ./fsm -run Earlier -freeze testdata/versions/level-N
var freeze = flag.String("freeze", "", "record this version's bytes and outcomes in a new directory below testdata/versions")

func TestMain(m *testing.M) {
	if flag.Parse(); *freeze != "" {
		if err := os.Mkdir(*freeze, 0o755); err != nil {
			fmt.Fprintln(os.Stderr, "-freeze needs a new directory, because a recorded level never changes:", err)
			os.Exit(1)
		}
	}
	m.Run()
}

// recordedLevels returns the directories in testdata/versions by their feature level.
func recordedLevels(t *testing.T) map[uint16]string {
	dirs, _ := filepath.Glob("testdata/versions/*")
	levels := map[uint16]string{}
	for _, dir := range dirs {
		var level uint16
		if _, err := fmt.Sscanf(filepath.Base(dir), "level-%d", &level); err != nil {
			t.Fatalf("%s: %v", dir, err)
		}
		levels[level] = dir
	}
	if len(levels) == 0 {
		t.Fatal("no level is recorded")
	}
	return levels
}

// freezeReplays records the outputs of this version for the logs of the previous level, for all transcripts and for
// random commands. TestEarlierReplays then names each new command or job that needs a transcript.
//
// The logs of level 1 are a selection from those that the tests of fsm, chaos, node/api and node/call have applied in that
// release. They were chosen for the statements that they execute, and for their kinds of result, CDR and transfer.
// One more log has fees that lie exactly on the threshold of each rounding mode.
func freezeReplays(t *testing.T, dir string) {
	var previous replays
	readPacked(t, filepath.Join(recordedLevels(t)[max(fsm.Level-1, 1)], fileReplays), &previous)
	logs := previous.Logs
	files, _ := filepath.Glob("testdata/*.txt")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		logs = append(logs, transcriptLog(t, filepath.Base(file), string(text)))
	}
	random := "setup\naccount blue table=std\nmapping_gateway blue-in account=blue addr=192.0.2.12\ntopup acme 9\ntopup blue 5\n"
	for rng, i := rand.New(rand.NewPCG(2026, uint64(fsm.Level))), 0; i < 2000; i++ {
		random += draw(rng) + "\n"
	}
	logs = append(logs, transcriptLog(t, "random", random), workloadLog(t), lateReportsLog(t))
	for i := range logs {
		if err := raiseLog(&logs[i]); err != nil {
			t.Fatalf("log %s: %v", logs[i].Name, err)
		}
	}
	writeReplays(t, dir, logs)
}

// transcriptLog returns the log entries of a transcript.
func transcriptLog(t *testing.T, name, text string) recordedLog {
	return storyLog(t, name, func(p *story) {
		for line := range strings.SplitSeq(text, "\n") {
			if line != "" && line[0] != '#' && !strings.HasPrefix(line, answerIndent) {
				p.run(line)
			}
		}
	})
}

// workloadLog returns a log of random operations of operators, with calls between them.
func workloadLog(t *testing.T) recordedLog {
	return storyLog(t, "workload", func(p *story) {
		g := workload.New(uint64(fsm.Level))
		g.NoWorker, p.now, p.unchecked = true, core.Time(workload.Start().UnixMicro()), true
		up := &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level, Addresses: []members.ServiceAddress{{IP: "10.0.1.1"}}}
		for _, body := range append([]core.Body{up}, g.Setup()...) {
			p.apply(core.Command{Body: body})
		}
		for range 3000 {
			g.CDRs, p.now = p.cdrs, p.now.Add(100*time.Millisecond)
			for _, body := range g.Next(p.state) {
				p.apply(core.Command{Body: body})
			}
		}
	})
}

// lateReportsLog returns a log of calls about which nodes report after their end, and which are then rated again.
func lateReportsLog(t *testing.T) recordedLog {
	return storyLog(t, "late reports", func(p *story) {
		p.setUp()
		p.run("topup acme 1000")
		for r, i := rand.New(rand.NewPCG(2027, uint64(fsm.Level))), 0; i < 100; i++ {
			id := fmt.Sprint("c", i)
			end := []string{"by=caller", "by=callee", "by=caller how=decision reason=reaped"}[i%3]
			for _, line := range []string{"start " + id, "answer " + id, "+4s", "beat", "+3s", "end " + id + " " + end} {
				p.run(line)
			}
			for _, late := range drawLateReports(r, []report{{call: id, body: p.last.Body}}) {
				p.now = p.now.Add(time.Second)
				p.apply(core.Command{Body: late.body})
			}
		}
		x := &cell{story: p}
		x.must("+1h\nprice std 49:0.06/1/1")
		run := x.rerate(ofTable("std"))
		x.order("ok", x.plan(rating.Selection{Reverses: run}))
		x.order("ok", &rating.Steer{Run: run + 1})
		x.order("ok", &rating.Steer{Run: run + 1, Resume: true})
		x.order("ok", x.batch(10))
	})
}

// storyLog returns the log entries that play writes.
func storyLog(t *testing.T, name string, play func(*story)) recordedLog {
	log, p := recordedLog{Name: fmt.Sprintf("%s of level %d", name, fsm.Level), HashKey: [16]byte{1}}, newStory(t)
	p.tap = func(entry []byte) {
		log.Entries = append(log.Entries, recordedEntry{Index: p.index + 1, Entry: entry, Skip: p.skip})
	}
	play(p)
	return log
}

// raiseLog changes a log so that its nodes support the newest feature level, and its first entry activates that level.
func raiseLog(log *recordedLog) error {
	for i := range log.Entries {
		r := &log.Entries[i]
		if r.Generation != 0 {
			continue
		}
		e, err := fsm.DecodeEntry(r.Entry)
		if err != nil {
			return err
		}
		if i == 0 {
			e.Commands = append(e.Commands, core.Command{Body: &fsm.RaiseFeatureLevel{Level: fsm.Level}})
		}
		encoded := make([][]byte, len(e.Commands))
		for j := range e.Commands {
			if up, ok := e.Commands[j].Body.(*members.NodeUp); ok && up.Level == fsm.Level-1 {
				up.Level = fsm.Level
			}
			if encoded[j], err = fsm.AppendCommand(nil, &e.Commands[j]); err != nil {
				return err
			}
		}
		r.Entry = wire.AppendEntry(nil, int64(e.At), encoded)
	}
	return nil
}

// writeReplays applies the logs, and stores them with their outputs.
func writeReplays(t *testing.T, dir string, logs []recordedLog) {
	p := newPlayer(fsm.Level)
	for _, log := range logs {
		s := fsm.New(fsm.Config{HashKey: log.HashKey})
		for i := range log.Entries {
			var err error
			if log.Entries[i].Outputs, err = p.apply(s, &log.Entries[i]); err != nil {
				t.Fatalf("log %s, entry %d: %v", log.Name, log.Entries[i].Index, err)
			}
		}
	}
	var b bytes.Buffer
	packed, _ := gzip.NewWriterLevel(&b, gzip.BestCompression) // the level is valid
	err := gob.NewEncoder(packed).Encode(replays{Jobs: fsm.JobNames(), Logs: logs})
	if err = errors.Join(err, packed.Close()); err == nil {
		err = os.WriteFile(filepath.Join(dir, fileReplays), b.Bytes(), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}
