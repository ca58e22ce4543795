package sim_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
	"tandem/node/data/backup"
	"tandem/node/data/branch"
	restoring "tandem/node/data/recovery"
	"tandem/node/notify/alarm"
)

// TestDrillSwarm makes the mistakes of operators, and follows the manual after each of them. Every acknowledged payment and
// CDR must then be present exactly once, unless the product has said that it may be missing. Each run ends with the loss of
// all disks, so it also checks the backup that the mistakes have left behind.
func TestDrillSwarm(t *testing.T) {
	swarm(t, 6, func(t *testing.T, seed uint64) {
		d := newDrill(t, seed)
		defer d.close()
		mistakes := []func(){d.oldDisks, d.recoverAndReturn, d.badBucket, d.restoreOnEachNode, d.copyBeside, d.oldDisk}
		// Any 36 consecutive seeds try each pair of mistakes.
		for _, i := range []int{int(seed-1) % len(mistakes), (int(seed-1)/len(mistakes) + int(seed)) % len(mistakes)} {
			d.work(d.nodes...)
			mistakes[i]()
			d.rejoin()
			d.check(d.nodes[0], 0)
		}
		d.work(d.nodes...)
		d.checkSink()
		d.loseEverything()
	})
}

// oldDisk returns one node to a snapshot of its disk, which loses nothing.
func (d *drill) oldDisk() {
	d.t.Log("an old disk on one node")
	s := d.nodes[d.rng.IntN(len(d.nodes))]
	rollBack := d.snapshot(s)
	d.work(d.nodes...)
	rollBack()
}

// oldDisks returns all nodes to snapshots of their disks.
func (d *drill) oldDisks() {
	d.t.Log("old disks on all nodes")
	rollBack := d.snapshot(d.nodes...)
	d.work(d.nodes...)
	time.Sleep(3 * backup.ShipEvery) // a loss that has reached no sink leaves no trace
	rollBack()
	d.await("the old disks serve", d.nodes...)
	d.work(d.nodes...)
	time.Sleep(time.Minute)
	var said []alarms.Alarm
	d.nodes[0].running().View(func(s *fsm.State) {
		said = slices.DeleteFunc(s.Alarms.List(), func(a alarms.Alarm) bool { return a.Cause.Kind != alarms.RollbackAlarm })
	})
	var since time.Time
	for _, a := range said {
		for word := range strings.FieldsSeq(a.Cause.Meaning) {
			if at, err := time.Parse(time.RFC3339, word); err == nil && (since.IsZero() || at.Before(since)) {
				since = at
			}
		}
		d.do(&alarms.SetAlarm{ID: a.ID, State: alarms.AlarmClosed})
	}
	if since.IsZero() {
		d.check(d.nodes[0], 0)
		return
	}
	d.check(d.nodes[0], core.Time(since.UnixMicro()))
}

// recoverAndReturn recovers from one node while the others are cut off or down, and then lets them return.
func (d *drill) recoverAndReturn() {
	d.t.Log("a recovery, and the return of the old nodes")
	survivor, old := d.oneAndOthers()
	before := generationOf(survivor)
	d.isolate(survivor)
	d.kill(survivor)
	down := d.rng.IntN(2) == 0
	if down {
		d.kill(old...)
	}
	if _, err := restoring.Recover(d.t.Context(), d.config(survivor), restoring.Plan{Meet: d.meetFrom(survivor)}, quiet); err != nil {
		d.t.Fatalf("recover: %v", err)
	}
	d.await("the survivor serves", survivor)
	if d.work(survivor); generationOf(survivor) <= before {
		d.t.Fatalf("branches: the survivor uses the numbers of generation %d again", before)
	}
	if !down {
		d.await("the old nodes serve", old...)
		d.work(old...)
	}
	d.Net.Heal()
	d.await("the old nodes serve", old...)
	time.Sleep(10 * time.Second)
	for _, s := range old {
		start := &calls.StartCall{Call: core.CallID{1, byte(d.rng.Uint32())}, Source: core.Addr{IP: customer.As16(), Port: 5060}, SourceVia: "udp", Caller: "4930123", Callee: "8610123"}
		if r, err := d.propose(s, start); err != nil || r.Code != core.Replaced {
			d.t.Fatalf("branches: the old node %s answers a call with %v (%v), although its successor holds the same money", s.Host.Name(), r.Code, err)
		}
	}
	d.wantAlarm(d.nodes...)
	d.merge(survivor, old[0])
	d.empty(old...)
}

// restoreOnEachNode restores the backup on all nodes while they cannot reach each other.
func (d *drill) restoreOnEachNode() {
	d.t.Log("a restore on each node")
	time.Sleep(3 * backup.ShipEvery)
	d.empty(d.nodes...)
	d.isolate(d.nodes...)
	for _, s := range d.nodes {
		d.restore(s, restoring.Gone)
	}
	d.rivals = true
	d.await("each node serves", d.nodes...)
	for _, s := range d.nodes {
		d.work(s)
	}
	d.Net.Heal()
	time.Sleep(10 * time.Second)
	d.wantAlarm(d.nodes...)
	kept, others := d.oneAndOthers()
	for _, s := range d.nodes {
		d.wantCalls(s)
	}
	d.merge(others[0], kept) // the operator first chooses another branch
	for _, s := range others {
		d.merge(kept, s)
	}
	d.empty(others...)
}

// copyBeside runs a copy on one of the machines, and throws it away.
func (d *drill) copyBeside() {
	d.t.Log("a copy beside the original")
	copied, original := d.oneAndOthers()
	time.Sleep(3 * backup.ShipEvery)
	d.empty(copied)
	d.isolate(copied) // only the backup shows that the original runs
	if _, err := restoring.Restore(d.t.Context(), d.config(copied), d.source(copied, restoring.Gone), nil, quiet); !errors.Is(err, restoring.ErrOriginalRuns) {
		d.t.Fatalf("branches: a restore beside the original ends with %v", err)
	}
	d.Net.Heal()
	d.restore(copied, restoring.Kept)
	d.await("the copy and the original serve", d.nodes...)
	d.work(original...)
	for _, name := range d.work(copied) {
		d.lost[name] = true
		delete(d.acknowledged, name)
	}
	time.Sleep(3 * backup.ShipEvery)
	d.wantCalls(original[0])
	d.empty(copied)
}

// badBucket loses a piece of the log, or shows it late or again. Half of the time, all disks are lost meanwhile.
func (d *drill) badBucket() {
	d.t.Log("a bucket that loses, delays or repeats objects")
	var piece string
	for i := range 6 { // more work follows the piece than a restore may lose
		d.work(d.nodes...)
		if time.Sleep(backup.ShipEvery); i == 0 {
			pieces := d.newestPieces()
			piece = pieces[len(pieces)-1]
		}
	}
	time.Sleep(3 * backup.ShipEvery)
	aside := filepath.Join(d.t.TempDir(), "piece")
	d.must(os.Rename(piece, aside))
	if d.rng.IntN(2) == 0 {
		d.loseEverything()
	}
	if time.Sleep(time.Duration(d.rng.IntN(180)) * time.Second); d.rng.IntN(2) == 0 {
		d.must(os.Rename(aside, piece))
	}
}

// loseEverything destroys all disks, and restores the newest moment. The nodes start in any order.
func (d *drill) loseEverything() {
	d.t.Log("the loss of all disks")
	d.empty(d.nodes...)
	first, others := d.oneAndOthers()
	if d.rng.IntN(2) == 0 {
		for _, s := range others {
			s.Start()
		}
	}
	since := d.restore(first, restoring.Gone)
	d.rejoin()
	d.check(first, since)
	d.do(&invoices.SetNumbers{Confirm: true})
}

// restore restores the newest moment on an empty node. It follows the advice of a refusal, and returns the time after which
// the product says that everything is lost.
func (d *drill) restore(s *softswitch, original restoring.Original) core.Time {
	from := d.source(s, original)
	for {
		r, err := restoring.Restore(d.t.Context(), d.config(s), from, nil, quiet)
		if gap, ok := errors.AsType[*backup.Break](err); ok && from.At.IsZero() {
			from.At = gap.Reached.Std()
			continue
		}
		if err != nil {
			d.t.Fatalf("restore: %v", err)
		}
		if early := d.written.Sub(r.At); early > 3*backup.ShipEvery && from.At.IsZero() {
			d.t.Fatalf("losses: a restore has succeeded with a state that is %v too old", early)
		}
		return core.Time(r.At.UnixMicro())
	}
}

// source returns the newest moment of the backup. Once rivals have written to it, the operator names the timeline.
func (d *drill) source(s *softswitch, original restoring.Original) restoring.Source {
	from := restoring.Source{Storage: backup.Directory(d.backup), Original: original, Meet: d.meetFrom(s)}
	_, _, err := restoring.Rehearse(d.t.Context(), d.config(s), from, quiet)
	if choice, ok := errors.AsType[*restoring.Ambiguity](err); ok && d.rivals {
		from.Timeline = slices.MaxFunc(choice.Tracks, func(a, b backup.Track) int { return int(a.Newest - b.Newest) }).String()
	}
	return from
}

// merge books everything that the branch of another node has booked. It does so twice.
func (d *drill) merge(into, from *softswitch) {
	for range 2 {
		page, err := into.running().Branches().Bookings(d.t.Context(), from.running().Branches().Card().Branches.Current().ID, branch.Cursor{})
		if err != nil || page.More {
			d.t.Fatalf("merge: %v", err)
		}
		var bodies []core.Body
		for _, p := range page.Payments {
			if !p.Booked {
				bodies = append(bodies, &p.TopUp)
			}
		}
		for _, c := range page.Calls {
			if c.Adopt.Due() {
				bodies = append(bodies, &c.Adopt)
			}
		}
		for _, b := range bodies {
			if r, err := d.propose(into, b); err != nil || r.Code != core.OK {
				d.t.Fatalf("merge: %s: %v", r.Detail, err)
			}
		}
	}
}

func generationOf(s *softswitch) (n uint32) {
	s.running().View(func(st *fsm.State) { n = st.Generation() })
	return n
}

func (d *drill) wantAlarm(nodes ...*softswitch) {
	for _, s := range nodes {
		if !slices.ContainsFunc(s.running().Alarms(d.t.Context()), func(a alarm.Alarm) bool { return a.Kind == alarm.Branch && a.Degrades() }) {
			d.t.Fatalf("branches: %s does not report the other branch", s.Host.Name())
		}
	}
}

func (d *drill) wantCalls(s *softswitch) {
	s.running().View(func(st *fsm.State) {
		if !st.Performs(core.AllDuties) {
			d.t.Errorf("branches: %s has stopped: %+v", s.Host.Name(), st.Standing())
		}
	})
}

func (d *drill) oneAndOthers() (one *softswitch, others []*softswitch) {
	others = slices.Clone(d.nodes)
	d.rng.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return others[0], others[1:]
}
