package sim_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/s2"

	"tandem/chaos"
	"tandem/chaos/sim"
	"tandem/chaos/workload"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// recovery is the time allowed after each fault for the cluster to accept new calls again and to take over the calls of
// a failed node.
const recovery = 3 * time.Second

// promise tells the checkers which faults were injected and which limits apply to the run.
func (x *exchange) promise() {
	var witnesses []string
	for _, s := range x.nodes {
		if s.witness.Load() {
			witnesses = append(witnesses, s.Host.Name())
		}
	}
	x.recorder.Promise(chaos.Windows(x.Struck(x.start), x.mayVote(), recovery+time.Duration(x.moveTime.Load()), witnesses...), x.limits)
}

// mayVote returns the names of the nodes that can be part of a majority.
func (x *exchange) mayVote() (names []string) {
	for _, s := range x.nodes {
		if !s.barred.Load() {
			names = append(names, s.Host.Name())
		}
	}
	return names
}

// judge checks the parts of the callers' reports that the history does not record.
func (d *day) judge() {
	d.t.Helper()
	placed, answered := 0, 0
	for _, r := range d.reports {
		placed, answered = placed+r.Placed, answered+r.Answered
		for _, p := range r.Problems {
			d.t.Error(p)
		}
	}
	if placed != len(d.outcomes) {
		d.t.Errorf("%d of %d calls never came to an end", placed-len(d.outcomes), placed)
	}
	if answered == 0 || answered*10 < placed*7 && d.limits.Refusals == nil && !d.random {
		d.t.Errorf("only %d of %d calls were answered", answered, placed)
	}
	d.overcharged()
}

func (d *day) began(o verdict) time.Duration { return o.Start.Sub(d.start) }

// overcharged checks the CDRs of calls whose BYE no node received. Such a call must not be charged beyond its last sign
// of activity, which is recorded every few seconds (RULES.md, rule 12).
func (d *day) overcharged() {
	d.t.Helper()
	h := d.recorder.History()
	byCall := map[string]calls.CDR{}
	for _, c := range h.Finals[0].CDRs {
		byCall[c.SIPCallIDA] = c
	}
	for _, o := range d.outcomes {
		if c := byCall[o.CallID]; o.ByeLost && c.Relayed() > o.Talk+proof {
			d.t.Errorf("CDR %d of call %s, whose BYE nobody heard after %v, is charged for %v, reason %v", c.Seq, o.CallID, o.Talk, c.Relayed(), c.Reason)
		}
	}
}

// proof is the maximum age of a call's last sign of activity.
const proof = 10 * time.Second

// replay feeds each node's newest snapshot, and the log entries after it, to a new state machine. The state hashes must
// match the node's hashes, and the results must match what the clients received.
func (d *day) replay() {
	d.t.Helper()
	replies := d.recorder.History().Answers
	for _, s := range d.nodes {
		n := s.running()
		if n == nil {
			d.t.Errorf("%s does not run", s.Host.Name())
			continue
		}
		var index uint64
		var want core.Hash
		n.View(func(state *fsm.State) { index, want = state.Index(), state.Hash() })
		state, err := begin(s.Incarnation().Volume, d.features, !s.buggy.Load())
		if err != nil {
			d.t.Errorf("%s: %v", s.Host.Name(), err)
			continue
		}
		for _, v := range chaos.Replay(&chaos.Twin{State: state, Features: d.features, OnApply: d.covered.Add, Describe: workload.Describe}, entries(s.Incarnation().Volume), index, replies) {
			d.t.Errorf("%v (on %s)", v, s.Host.Name())
		}
		if got := state.Hash(); state.Index() != index || got != want {
			violated(d.t, "replay", "%s: the log leads to %x at %d, the node has %x at %d", s.Host.Name(), got, state.Index(), want, index)
		}
	}
}

// snapshotHead is the size of the header that package cluster writes before the state machine's data.
const snapshotHead = 20

// begin returns the state of the newest snapshot. It returns an empty state if there is no snapshot, or if whole is set and
// the log is complete.
func begin(v *sim.Volume, features fsm.Features, whole bool) (*fsm.State, error) {
	list, err := v.Snapshots().List()
	first, errFirst := v.FirstIndex()
	if err := errors.Join(err, errFirst); err != nil {
		return nil, err
	}
	if len(list) == 0 || whole && first == 1 {
		mac := hmac.New(sha256.New, []byte("a secret of thirty-two bytes or so"))
		mac.Write([]byte("tandem state hash"))
		return fsm.New(fsm.Config{HashKey: [16]byte(mac.Sum(nil)[:16]), Features: features, Level: features.Oldest()}), nil
	}
	_, r, err := v.Snapshots().Open(list[0].ID)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if _, err := io.CopyN(io.Discard, r, snapshotHead); err != nil {
		return nil, err
	}
	return features.Restore(r)
}

// entries reads the log of a disk.
func entries(v *sim.Volume) func(uint64) (fsm.Entry, bool, error) {
	return func(index uint64) (fsm.Entry, bool, error) {
		var l raft.Log
		if err := v.GetLog(index, &l); err != nil || l.Type != raft.LogCommand || len(l.Data) == 0 {
			return fsm.Entry{}, false, err
		}
		plain, err := s2.Decode(nil, l.Data)
		if err != nil {
			return fsm.Entry{}, false, err
		}
		e, err := fsm.DecodeEntry(plain)
		return e, true, err
	}
}

// violated reports the failure of a check that is not one of the checkers of package chaos. TestSeeds in chaos/plant
// requires a planted bug for each such check.
func violated(t testing.TB, check, format string, args ...any) {
	t.Helper()
	t.Errorf("%s: %s", check, fmt.Sprintf(format, args...))
}
