package backup_test

import (
	"context"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"tandem/cluster"
	"tandem/node/data/backup"
)

func objects(dir, kind string) []string {
	names, _ := filepath.Glob(dir + "/c1-" + kind + "-*")
	return names
}

func damage(name string) error { return os.WriteFile(name, []byte("something else"), 0o600) }

// readNewest reads what a restore of the newest moment of the only timeline needs.
func readNewest(ctx context.Context, r backup.Repository) error {
	tracks, err := r.Tracks(ctx)
	if err != nil {
		return err
	}
	p, err := tracks[0].End()
	if err != nil {
		return err
	}
	base := p.Bases[len(p.Bases)-1]
	in, err := r.OpenBase(ctx, base)
	if err != nil {
		return err
	}
	defer in.Close()
	if _, err := backup.Read(in, r.Keys(), backup.Sink{}); err != nil {
		return err
	}
	return r.Replay(ctx, p, base, math.MaxInt64, nil, func(cluster.Entry) error { return nil })
}

// flaky is a storage whose downloads of some objects break off, or do not begin.
type flaky struct {
	backup.Storage
	kind   string
	begins bool
}

func (s flaky) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	switch {
	case !strings.Contains(name, s.kind):
		return s.Storage.Open(ctx, name)
	case s.begins:
		return io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF)), nil
	}
	return nil, errors.New("503 SlowDown")
}

func TestGapDamageAndOutageDiffer(t *testing.T) {
	atBothLevels(t, func(t *testing.T, o *origin) {
		dir := t.TempDir()
		s := o.shipper(backup.Directory(dir), 1)
		o.ship(s, 50)
		expect := func(r backup.Repository, want error) {
			t.Helper()
			err := readNewest(t.Context(), r)
			for _, kind := range []error{backup.ErrGap, backup.ErrDamaged, backup.ErrUnavailable} {
				if errors.Is(err, kind) != (kind == want) {
					t.Errorf("got %v, want %v", err, want)
				}
			}
			b, breaks := errors.AsType[*backup.Break](err)
			if breaks == (want == backup.ErrUnavailable) || breaks && (b.Reached != minute(20) || b.Stored != minute(50)) {
				t.Errorf("%v names the wrong times", err)
			}
		}
		for _, storage := range []flaky{{s.Storage, "log", false}, {s.Storage, "log", true}, {s.Storage, "base", false}, {s.Storage, "base", true}} {
			r := s.Repository
			r.Storage = storage
			expect(r, backup.ErrUnavailable)
		}
		third := objects(dir, "log")[2]
		if err := damage(third); err != nil {
			t.Fatal(err)
		}
		expect(s.Repository, backup.ErrDamaged)
		if err := os.Remove(third); err != nil {
			t.Fatal(err)
		}
		expect(s.Repository, backup.ErrGap)
	})
}

func TestShipperRepairsDefects(t *testing.T) {
	for name, c := range map[string]struct {
		kind    string
		object  int
		harm    func(string) error
		reached uint64 // the restorable minute until the repair
	}{
		"missing piece":      {"log", 1, os.Remove, 10},
		"missing last piece": {"log", 3, os.Remove, 30},
		"damaged piece":      {"log", 2, damage, 20},
		"missing base":       {"base", 0, os.Remove, 0},
		"damaged base":       {"base", 0, damage, 0},
		"missing segment":    {"history", 0, os.Remove, 0},
		"damaged segment":    {"history", 0, damage, 0},
	} {
		t.Run(name, func(t *testing.T) {
			atBothLevels(t, func(t *testing.T, o *origin) {
				dir, g := t.TempDir(), o.seal(1, 0)
				s := o.shipper(backup.Directory(dir), 1)
				round := func() {
					time.Sleep(time.Minute)
					_, err := s.ShipLog(t.Context())
					if err := errors.Join(err, s.Verify(t.Context())); err != nil {
						t.Fatal(err)
					}
				}
				o.ship(s, 30)
				if round(); s.Defect() != "" {
					t.Fatal("an intact backup has a defect")
				}
				o.ship(s, 40)
				names := objects(dir, c.kind)
				if c.object == 3 {
					c.object = len(names) - 1
				}
				if err := c.harm(names[c.object]); err != nil {
					t.Fatal(err)
				}
				if round(); s.Defect() == "" || s.Restorable() > minute(c.reached)+1 {
					t.Fatalf("the defect is %q, and %v is restorable", s.Defect(), s.Restorable().Std())
				}
				o.ship(s, 50)
				o.supplies(s, g, g)
				s.Defect()
				if round(); readNewest(t.Context(), s.Repository) != nil || s.Defect() != "" || c.kind == "log" && len(objects(dir, "base")) != 2 {
					t.Errorf("after the repair: %v, %q, %v", readNewest(t.Context(), s.Repository), s.Defect(), objects(dir, "base"))
				}
			})
		})
	}
}

func TestUnmountedDirectoryIsNoDefect(t *testing.T) {
	o, dir := newOrigin(t), t.TempDir()
	s := o.shipper(backup.Directory(dir), 1)
	o.ship(s, 20)
	s.Storage = backup.Directory(filepath.Join(dir, "unmounted"))
	if err := s.Verify(t.Context()); !errors.Is(err, backup.ErrUnavailable) || s.Defect() != "" {
		t.Errorf("%v, and the defect %q", err, s.Defect())
	}
}

// forgetful is a storage that acknowledges uploads and keeps none.
type forgetful struct{ backup.Storage }

func (forgetful) Put(context.Context, string, io.ReaderAt, int64) error { return nil }

func TestOnlyUploadsThatAreReadBackCount(t *testing.T) {
	o := newOrigin(t)
	s := o.shipper(backup.Directory(t.TempDir()), 1)
	o.ship(s, 20)
	s.Storage, o.last = forgetful{s.Storage}, 30
	if _, err := s.ShipLog(t.Context()); err == nil || s.Restorable() != minute(20) {
		t.Errorf("%v is restorable: %v", s.Restorable().Std(), err)
	}
}

// counted is a storage that counts its downloads.
type counted struct {
	backup.Storage
	opened *int
}

func (s counted) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	*s.opened++
	return s.Storage.Open(ctx, name)
}

func TestVerificationIsBounded(t *testing.T) {
	atBothLevels(t, func(t *testing.T, o *origin) {
		var opened int
		s := o.shipper(counted{backup.Directory(t.TempDir()), &opened}, 1)
		o.ship(s, 10)
		for ; o.last < 160; o.last++ {
			if _, err := s.ShipLog(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		_, err := s.ShipLog(t.Context())
		for _, want := range []int{120, 30} { // the base and 149 pieces
			opened = 0
			if err := errors.Join(err, s.Verify(t.Context()), s.Verify(t.Context())); err != nil || opened != want {
				t.Errorf("%d downloads in a minute, want %d: %v", opened, want, err)
			}
			time.Sleep(time.Minute)
		}
	})
}
