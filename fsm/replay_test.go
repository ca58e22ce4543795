package fsm_test

import (
	"bytes"
	"compress/gzip"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// fileReplays holds the replays of a feature level, in the level's directory.
const fileReplays = "replays.gz"

// replays holds logs, and everything that the release of one feature level has made of them. Package gob stores the
// names of the fields, so they must not change.
type replays struct {
	Jobs []string // the release's scheduled jobs
	Logs []recordedLog
}

// recordedLog is the log of one cluster, from its start.
type recordedLog struct {
	Name    string
	HashKey [16]byte
	Entries []recordedEntry
}

// recordedEntry is a log entry with its outputs, or a restore of the cluster.
type recordedEntry struct {
	Generation uint32 // if not 0, this generation begins, and the other fields are empty
	Index      uint64
	Entry      []byte
	Skip       []string
	Outputs    outputs
}

// outputs holds the outputs of one log entry in their stored encodings, and the hash of the state after it.
type outputs struct {
	Results, CDRs, Transfers, Audit, Events [][]byte
	Hash                                    []byte
}

// Each log that a release has recorded must give the same outputs and states, entry by entry. A difference means that this
// program can neither replay that release's log nor run in one cluster with it. A changed outcome needs a higher feature
// level (RULES.md, rule 10), even if only the text of a rejection changes.
//
// This command measures how much of the code the logs execute:
//
//	go test ./fsm -run EarlierReplays -coverpkg ./fsm/...,./billing
func TestEarlierReplays(t *testing.T) {
	if *freeze != "" {
		freezeReplays(t, *freeze)
	}
	for level, dir := range recordedLevels(t) {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			var all replays
			readPacked(t, filepath.Join(dir, fileReplays), &all)
			p := newPlayer(level)
			for i := range all.Logs {
				if err := p.verify(&all.Logs[i]); err != nil {
					t.Fatalf("log %s: %v", all.Logs[i].Name, err)
				}
			}
			if missing := p.missing(all.Jobs); len(missing) > 0 {
				t.Errorf("the logs do not cover %s", strings.Join(missing, ", "))
			}
		})
	}
}

// player applies recorded logs as the release of one feature level, and notes the kinds of work that they contain.
type player struct {
	features fsm.Features
	covered  map[string]bool
}

func newPlayer(level uint16) *player {
	p := &player{covered: map[string]bool{}}
	p.features = fsm.Features{Level: level, Bug: func(_ uint64, step core.Step, _ *core.Command) {
		if step.Job != "" { // the job is about to change a record
			p.covered["the job "+step.Job] = true
		}
	}}
	return p
}

// The cases that the logs must contain, besides all commands and jobs.
const (
	caseAmendment = "a late report that amends a CDR"
	caseDeferral  = "a call whose end is skipped"
	caseUnsettled = "a late report about an unsettled call"
)

// missing returns the kinds of command that were never accepted, the jobs that never changed a record, and the cases
// that never occurred.
func (p *player) missing(jobs []string) []string {
	want := []string{caseAmendment, caseDeferral, caseUnsettled}
	for _, job := range jobs {
		want = append(want, "the job "+job)
	}
	for k := core.Kind(1); k <= core.LastKind; k++ {
		if k.Level() <= p.features.Level {
			want = append(want, "the command "+k.String())
		}
	}
	return slices.DeleteFunc(want, func(name string) bool { return p.covered[name] })
}

// verify replays a log, and returns an error that names the first entry with other outputs. Halfway through, it continues
// from a snapshot, as a restarted node would.
func (p *player) verify(log *recordedLog) (err error) {
	s := fsm.New(fsm.Config{HashKey: log.HashKey, Features: p.features})
	for i := range log.Entries {
		r := &log.Entries[i]
		if i == len(log.Entries)/2 {
			if s, err = p.restart(s); err != nil {
				return fmt.Errorf("snapshot before entry %d: %w", r.Index, err)
			}
		}
		got, err := p.apply(s, r)
		if err == nil {
			err = got.compare(&r.Outputs)
		}
		if err != nil {
			e, _ := fsm.DecodeEntry(r.Entry) // the state owns the first copy
			return fmt.Errorf("entry %d at level %d: %w\nthe entry: %s", r.Index, s.Level(), err, describeEntry(e))
		}
	}
	return s.Check()
}

func (p *player) restart(s *fsm.State) (*fsm.State, error) {
	v := s.Snapshot()
	defer v.Release()
	var b bytes.Buffer
	if _, err := v.WriteTo(&b); err != nil {
		return nil, err
	}
	return p.features.Restore(&b)
}

// apply applies one recorded entry.
func (p *player) apply(s *fsm.State, r *recordedEntry) (outputs, error) {
	if r.Generation != 0 {
		return outputs{}, s.BeginGeneration(r.Generation)
	}
	e, err := fsm.DecodeEntry(r.Entry)
	if err != nil {
		return outputs{}, err
	}
	e.Skip = r.Skip
	bodies := make([]core.Body, len(e.Commands))
	for i := range e.Commands {
		bodies[i], _, _ = fsm.Asked(&e.Commands[i])
		if unsettled(s, bodies[i]) {
			p.covered[caseUnsettled] = true
		}
	}
	out := s.Apply(r.Index, e)
	for i, body := range bodies {
		if out.Results[i].Code == core.OK {
			p.covered["the command "+body.Kind().String()], p.covered["the command "+e.Commands[i].Body.Kind().String()] = true, true
		}
		if unsettled(s, body) {
			p.covered[caseDeferral] = true
		}
	}
	if slices.ContainsFunc(out.CDRs, func(c calls.CDR) bool { return c.Amends != 0 }) {
		p.covered[caseAmendment] = true
	}
	hash := s.Hash()
	o := outputs{
		Results: encodeAll(out.Results), CDRs: encodeAll(out.CDRs), Transfers: encodeAll(out.Transfers), Audit: encodeAll(out.Changes),
		Hash: hash[:8], // half of it is enough, and hashes cannot be compressed
	}
	for _, v := range out.Events {
		o.Events = append(o.Events, fmt.Appendf(nil, "kind %d call %x node %q id %q reason %d party %d version %d",
			v.Kind, bytes.TrimRight(v.Call[:], "\x00"), v.Node, v.ID, v.Reason, v.Party, v.Version))
	}
	return o, nil
}

// unsettled reports whether a command ends a call whose settlement is deferred.
func unsettled(s *fsm.State, body core.Body) bool {
	end, ok := body.(*calls.EndCall)
	if !ok {
		return false
	}
	c := s.Calls.Find(end.Call)
	return c != nil && c.Unsettled != nil
}

// encodable is a pointer to a T that has a stored encoding.
type encodable[T any] interface {
	*T
	core.Encodable
}

func encodeAll[T any, P encodable[T]](items []T) (all [][]byte) {
	for i := range items {
		all = append(all, core.Encode(nil, P(&items[i])))
	}
	return all
}

// decoded returns an encoded T as JSON.
func decoded[T any, P encodable[T]](b []byte) string {
	var item T
	err := core.Decode(b, P(&item))
	text, bad := json.Marshal(&item)
	if err := errors.Join(err, bad); err != nil {
		return fmt.Sprintf("%x (%v)", b, err)
	}
	return string(text)
}

// compare returns an error that shows the first output that differs from the recorded one.
func (got *outputs) compare(want *outputs) error {
	for _, part := range []struct {
		name      string
		got, want [][]byte
		show      func([]byte) string
	}{
		{"CDR", got.CDRs, want.CDRs, decoded[calls.CDR]},
		{"transfer", got.Transfers, want.Transfers, decoded[ledger.Transfer]},
		{"result", got.Results, want.Results, decoded[fsm.Result]},
		{"audit row", got.Audit, want.Audit, decoded[access.Audited]},
		{"event", got.Events, want.Events, func(b []byte) string { return string(b) }},
	} {
		if len(part.got) != len(part.want) {
			return fmt.Errorf("%d %ss instead of %d", len(part.got), part.name, len(part.want))
		}
		for i := range part.got {
			if !bytes.Equal(part.got[i], part.want[i]) {
				return fmt.Errorf("%s %d differs\nrecorded: %s\nreplayed: %s", part.name, i+1, part.show(part.want[i]), part.show(part.got[i]))
			}
		}
	}
	if !bytes.Equal(got.Hash, want.Hash) {
		return errors.New("the outputs are the same, but the state differs")
	}
	return nil
}

func describeEntry(e fsm.Entry) string {
	var b strings.Builder
	for i := range e.Commands {
		fields, _ := json.Marshal(&e.Commands[i]) // the name is enough if that fails
		fmt.Fprintf(&b, "\n  %s %.2000s", fsm.Describe(&e.Commands[i]), fields)
	}
	return b.String()
}

// readPacked decodes a compressed file of package gob.
func readPacked(t *testing.T, file string, into any) {
	t.Helper()
	b, err := os.ReadFile(file)
	unpacked, bad := gzip.NewReader(bytes.NewReader(b))
	if err = errors.Join(err, bad); err == nil {
		err = gob.NewDecoder(unpacked).Decode(into)
	}
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
}

// Level 1 has also recorded all its transcripts, with only the hash of the state after each entry.
func TestEarlierOutcomes(t *testing.T) {
	var all []struct {
		Name   string
		Log    []byte
		Hashes []core.Hash
	}
	readPacked(t, "testdata/versions/level-1/outcomes.gz", &all)
	for _, r := range all {
		t.Run(r.Name, func(t *testing.T) {
			replay(t, 1, r.Log, func(s *fsm.State, e fsm.Entry) {
				if s.Hash() != r.Hashes[s.Index()-1] {
					t.Fatalf("entry %d leads to another state: %s", s.Index(), describeEntry(e))
				}
			})
		})
	}
}

// replay applies a log of framed entries as the release of a feature level, and calls after for each applied entry.
func replay(t *testing.T, level uint16, log []byte, after func(*fsm.State, fsm.Entry)) *fsm.State {
	s := fsm.New(fsm.Config{HashKey: [16]byte{1}, Features: fsm.Features{Level: level}})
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
