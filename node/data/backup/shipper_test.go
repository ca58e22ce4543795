package backup_test

import (
	"context"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tandem/cluster"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/backup"
	"tandem/node/data/bucket/buckettest"
	"tandem/node/data/original"
)

// origin is a node whose log has one entry for each minute.
type origin struct {
	t               *testing.T
	last, compacted uint64
	raisedAt        uint64
	keys            [][]byte
	body            []byte // of the entries that have not been read yet
	bodies          map[uint64][]byte
	catalogue       *history.Catalogue
	missing         *history.Segment // no node has its file
	lacks           uint64           // rows that a base does not have
	reads           int
	branches        core.Ancestry // empty at feature level 1
	cursor          uint64
	forked          uint64 // the entries after this index differ from those of other origins, unless it is 0
}

func minute(n uint64) core.Time { return core.Time(0).Add(time.Duration(n) * time.Minute) }

func (o *origin) LogTime() core.Time { return minute(o.last) }

func (o *origin) RaisedAt() uint64 { return o.raisedAt }

func (o *origin) Digest(_, last uint64) (d original.Digest) {
	d.State.Index = last
	return d
}

func (o *origin) Committed(_ context.Context, after uint64, visit func(cluster.Entry) bool) (uint64, error) {
	if after < o.compacted {
		return o.last, cluster.ErrCompacted
	}
	for i := after + 1; i <= o.last; i++ {
		if _, known := o.bodies[i]; !known {
			o.bodies[i] = o.body
		}
		e := cluster.Entry{Index: i, At: int64(minute(i)), Commands: []cluster.Envelope{{Body: o.bodies[i]}}}
		if o.forked != 0 && i > o.forked {
			e.Commands[0].Incarnation = o.forked
		}
		if !visit(e) {
			return i, nil
		}
	}
	return o.last, nil
}

func (o *origin) WriteBase(_ context.Context, w io.Writer) (backup.Manifest, error) {
	out := backup.NewWriter(w, o.keys[0], backup.Head{})
	out.Lacks(o.lacks)
	return out.Close(o.last, o.LogTime().Std())
}

func newOrigin(t *testing.T) *origin {
	return &origin{t: t, keys: [][]byte{key}, catalogue: new(history.Catalogue), bodies: map[uint64][]byte{}}
}

func (o *origin) shipper(s backup.Storage, generation uint32) *backup.Shipper {
	return &backup.Shipper{
		Repository: backup.Repository{Storage: s, ClusterID: "c1", Keys: func() [][]byte { return o.keys }},
		Timeline:   backup.Timeline{Began: 1, Generation: generation}, Origin: o, Keep: 3 * time.Hour, Spool: o.t.TempDir(),
		Place: func() backup.Place { return backup.Place{Branches: o.branches, Cursor: o.cursor} },
	}
}

// ship backs up after every ten minutes, up to the given minute.
func (o *origin) ship(s *backup.Shipper, until uint64) {
	o.t.Helper()
	for o.last < until {
		o.last, o.cursor = o.last+10, o.cursor+1
		for more := true; more; {
			var err error
			if more, err = s.ShipLog(o.t.Context()); err != nil {
				o.t.Fatal(err)
			}
		}
		if err := errors.Join(s.Maintain(o.t.Context()), s.ShipHistory(o.t.Context())); err != nil || s.Restorable() != o.LogTime() {
			o.t.Fatalf("minute %d is not restorable: %v", o.last, err)
		}
	}
}

// covers checks the first and last minute of each period, and that a replay yields each entry once.
func (o *origin) covers(s *backup.Shipper, want ...uint64) []backup.Period {
	o.t.Helper()
	tracks, err := s.Tracks(o.t.Context())
	periods := backup.PeriodsOf(tracks)
	var got []uint64
	for _, p := range periods {
		index := p.Bases[0].Last
		err = errors.Join(err, s.Replay(o.t.Context(), p, p.Bases[0], p.To, nil, func(e cluster.Entry) error {
			if index++; e.Index != index {
				o.t.Fatalf("entry %d in place of %d", e.Index, index)
			}
			return nil
		}))
		got = append(got, p.Bases[0].Last, index)
	}
	if err != nil || !slices.Equal(got, want) {
		o.t.Fatalf("the periods are %v, want %v: %v", got, want, err)
	}
	return periods
}

func TestRiseOfTheLevelStartsABase(t *testing.T) {
	o := newOrigin(t)
	s := o.shipper(new(buckettest.Server).Bucket(), 1)
	o.ship(s, 20)
	o.raisedAt = 25
	o.ship(s, 50)
	if bases := o.covers(s, 10, 50)[0].Bases; len(bases) != 2 || bases[1].Last != 30 {
		t.Errorf("%+v", bases)
	}
}

// atBothLevels runs a test with plain pieces, and with chained ones.
func atBothLevels(t *testing.T, test func(*testing.T, *origin)) {
	for level, branches := range map[string]core.Ancestry{"level 1": nil, "level 2": {{ID: 1}}} {
		t.Run(level, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(t)
				o.branches = branches
				test(t, o)
			})
		})
	}
}

func TestShipperContinues(t *testing.T) { atBothLevels(t, testShipperContinues) }

func testShipperContinues(t *testing.T, o *origin) {
	server := new(buckettest.Server)
	first, second := o.shipper(server.Bucket(), 1), o.shipper(server.Bucket(), 1)
	o.ship(first, 20)
	o.ship(second, 40)
	o.ship(first, 50) // has not noticed that it was replaced
	if p := o.covers(second, 10, 50); len(p[0].Bases) != 1 {
		t.Errorf("a change of the node has caused a base: %+v", p[0].Bases)
	}
	server.Down.Store(true)
	o.last, o.body = 60, make([]byte, cluster.MaxCommand) // the backlog needs two pieces
	if _, err := second.ShipLog(t.Context()); err == nil || second.Restorable() != minute(40) {
		t.Fatalf("during an outage: %v", err)
	}
	server.Down.Store(false)
	o.ship(second, 70)
	if p := o.covers(second, 10, 70); p[0].Log[len(p[0].Log)-1].After <= 60 {
		t.Errorf("a piece exceeds its limit: %+v", p[0].Log)
	}
	o.body, o.compacted = nil, 75
	o.ship(second, 90)
	o.keys = [][]byte{[]byte("a new key"), key}
	o.ship(second, 110)
	p := o.covers(second, 10, 70, 80, 110)[1]
	o.keys = o.keys[:1]
	for i, want := range []error{backup.ErrForeign, nil} {
		if err := second.Replay(t.Context(), p, p.Bases[i], p.To, nil, func(cluster.Entry) error { return nil }); !errors.Is(err, want) {
			t.Errorf("base %d without the old key: %v", i, err)
		}
	}
}

func TestRetention(t *testing.T) {
	o, dir := newOrigin(t), backup.Directory(t.TempDir())
	old, restored, foreign := o.shipper(dir, 1), o.shipper(dir, 2), o.shipper(dir, 1)
	foreign.ClusterID = "c2"
	o.ship(foreign, 10)
	o.ship(old, 100)
	o.ship(restored, 300)
	o.covers(restored, 80, 100, 110, 300)
	o.ship(restored, 500)
	o.covers(restored, 230, 500)
	o.covers(foreign, 10, 10)
	if left, _ := filepath.Glob(string(dir) + "/c1-*-" + old.Timeline.String() + "-*"); len(left) > 0 {
		t.Errorf("the old timeline still has %v", left)
	}
}

func TestDamagedLog(t *testing.T) {
	o, dir := newOrigin(t), t.TempDir()
	s := o.shipper(backup.Directory(dir), 1)
	o.ship(s, 40)
	p := o.covers(s, 10, 40)[0]
	files, _ := filepath.Glob(dir + "/c1-log-*")
	good, _ := os.ReadFile(files[2])
	other, _ := os.ReadFile(files[1])
	for name, content := range map[string][]byte{"empty": nil, "truncated": good[:len(good)-1], "swapped": other} {
		if err := os.WriteFile(files[2], content, 0o600); err != nil {
			t.Fatal(err)
		}
		for until, want := range map[core.Time]error{minute(20): nil, math.MaxInt64: backup.ErrDamaged} {
			if err := s.Replay(t.Context(), p, p.Bases[0], until, nil, func(cluster.Entry) error { return nil }); !errors.Is(err, want) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	if err := os.Remove(files[2]); err != nil {
		t.Fatal(err)
	}
	o.covers(s, 10, 20)
}

func TestOnlyCompleteBasesCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOrigin(t)
		s := o.shipper(new(buckettest.Server).Bucket(), 1)
		o.ship(s, 60)
		if o.last, o.lacks = 80, 1; s.Maintain(t.Context()) == nil {
			t.Error("a base hides rows that the log has")
		}
		s.Storage = new(buckettest.Server).Bucket() // someone has emptied the bucket
		time.Sleep(time.Minute)
		if _, err := s.ShipLog(t.Context()); err != nil || s.Restorable() != 0 {
			t.Errorf("restorable without a base: %v", err)
		}
	})
}

func TestIncompleteFirstBaseIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, storage := newOrigin(t), new(buckettest.Server).Bucket()
		o.lacks = 1
		o.ship(o.shipper(storage, 1), 1)
		o.lacks = 0
		s := o.shipper(storage, 1)
		o.ship(s, 20)
		tracks, err := s.Tracks(t.Context())
		if periods := backup.PeriodsOf(tracks); len(periods) != 1 || len(periods[0].Bases) != 2 {
			t.Errorf("got %+v, %v, want two bases", periods, err)
		}
	})
}
