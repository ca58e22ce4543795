package recording

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm/core"
	"tandem/node/notify/alarm"
)

const (
	// MaintainEvery is how often [Store.Maintain] should run.
	MaintainEvery = 5 * time.Second
	// sweepEvery is how often expired recordings are deleted.
	sweepEvery = time.Hour
	// parallel is the number of concurrent requests to S3 storage.
	parallel = 8
	// maxBatch limits the uploads of one round, so that a long backlog does not delay the deletion of expired
	// recordings.
	maxBatch = 10_000
)

// Uploads is the status of this node's uploads to one sink.
type Uploads struct {
	Done    uint64 // parts that were uploaded since the process started
	Waiting int    // finished parts that are still on the disk, counted up to 10,000
	Error   string // why the latest round failed, if it did
}

// Uploads returns the status of this node's uploads to a sink.
func (s *Store) Uploads(sink string) Uploads {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.uploads[sink]
}

// Expired reports whether the recording of a call that was answered at the given time is past its retention period.
func (s *Store) Expired(answered core.Time) bool {
	return prefixOf(core.CallID{}, answered) < s.firstDay()
}

// firstDay returns the oldest day whose recordings are kept, as YYYY-MM-DD. File names begin with their day, so the
// names of expired files sort before the result.
func (s *Store) firstDay() string {
	return s.cfg.Now().Std().UTC().AddDate(0, 0, -int(s.cfg.Params().RecordingDays)).Format(time.DateOnly)
}

// Maintain deletes expired recordings once per hour. It also moves finished recording files to the first S3 sink that
// is not paused. It must be called from one goroutine, and only while the node's state is up to date.
func (s *Store) Maintain(ctx context.Context) {
	if s.cfg.Dir == "" {
		return
	}
	archives := slices.DeleteFunc(s.cfg.Archives(), func(a Archive) bool { return a.Paused })
	if s.lastSweep.IsZero() || time.Since(s.lastSweep) >= sweepEvery {
		s.lastSweep = time.Now()
		err := s.sweep()
		for _, a := range archives {
			if s.cfg.InCharge() {
				err = cmp.Or(err, s.sweepArchive(ctx, a), a.Bucket.Prune(ctx, "", s.firstDay(), partName.MatchString))
			}
		}
		if err != nil && ctx.Err() == nil {
			s.cfg.Alarms.Raise(alarm.Alarm{
				Kind: alarm.Recording, Subject: string(s.cfg.Node) + "/retention", Text: "cannot delete expired recordings: " + err.Error(),
				Meaning: "recordings are kept for longer than RECORDING_DAYS_KEPT", Next: "check the permissions: tandem help recording", For: sweepEvery,
			})
		}
	}
	if len(archives) > 0 {
		s.upload(ctx, archives[0])
	}
}

// Delete removes a call's recording from the given nodes and from all S3 sinks. It fails if any of them cannot be
// reached, and can be repeated.
func (s *Store) Delete(ctx context.Context, call core.CallID, answered core.Time, nodes []core.NodeID) error {
	for _, node := range nodes { // first, because files move from the nodes to the sinks
		if _, err := s.ask(ctx, node, rpcDelete, request{Call: call, Answered: answered}); err != nil {
			return fmt.Errorf("node %s: %w", node, err)
		}
	}
	for _, a := range s.cfg.Archives() {
		names, err := a.Bucket.List(ctx, prefixOf(call, answered), "")
		if err == nil {
			_, err = forEach(names, func(name string) error { return a.Bucket.Delete(ctx, name) })
		}
		if err == nil {
			err = a.Bucket.Prune(ctx, prefixOf(call, answered), "", partName.MatchString)
		}
		if err != nil {
			return fmt.Errorf("sink %s: %w", a.Sink, err)
		}
	}
	return nil
}

func (s *Store) deleteParts(ctx context.Context, prefix string) error {
	names, err := s.list(ctx, prefix)
	for name := range strings.FieldsSeq(string(names)) {
		err = cmp.Or(err, os.RemoveAll(s.path(name))) // the next sweep corrects the used space
	}
	return err
}

// eachPart visits the recording files (parts) on the disk, oldest day first, until the function returns false.
func (s *Store) eachPart(visit func(name string, e fs.DirEntry) bool) {
	_ = fs.WalkDir(os.DirFS(s.cfg.Dir), ".", func(name string, e fs.DirEntry, err error) error { // skips what it cannot read
		if err == nil && partName.MatchString(name) && !visit(name, e) {
			return fs.SkipAll
		}
		return nil
	})
}

// sweep deletes expired recordings from the disk, a whole day at a time. It then measures the size of the remaining
// recordings.
func (s *Store) sweep() (failed error) {
	days, _ := os.ReadDir(s.cfg.Dir) // the directory does not exist before the first recording
	for _, day := range days {
		if _, err := time.Parse(time.DateOnly, day.Name()); err == nil && day.Name() < s.firstDay() {
			failed = cmp.Or(failed, os.RemoveAll(s.path(day.Name())))
		}
	}
	before, size := s.used.Load(), int64(0)
	s.eachPart(func(_ string, e fs.DirEntry) bool {
		if info, err := e.Info(); err == nil {
			size += info.Size()
		}
		return true
	})
	s.used.Add(size - before) // keeps the bytes that were written in the meantime
	return failed
}

// sweepArchive deletes the expired recording files in S3 storage. It leaves all other objects alone.
func (s *Store) sweepArchive(ctx context.Context, a Archive) error {
	for after, first := "", s.firstDay(); after < first; {
		names, err := a.Bucket.List(ctx, "", after)
		if err != nil || len(names) == 0 {
			return err
		}
		if after >= names[len(names)-1] {
			return errors.New("the storage does not list its objects in alphabetical order")
		}
		after = names[len(names)-1]
		names = slices.DeleteFunc(names, func(name string) bool { return name >= first || !partName.MatchString(name) })
		if _, err := forEach(names, func(name string) error { return a.Bucket.Delete(ctx, name) }); err != nil {
			return err
		}
	}
	return nil
}

// upload moves the finished recording files to S3 storage. After a crash, a file may be uploaded again under the same
// name, which is harmless.
func (s *Store) upload(ctx context.Context, a Archive) {
	var names []string
	s.eachPart(func(name string, _ fs.DirEntry) bool {
		names = append(names, name)
		return len(names) < maxBatch
	})
	open := map[string]bool{}
	s.mu.Lock() // after the walk, because a part is entered here before its file is created
	for name := range maps.Values(s.writing) {
		open[name] = true
	}
	s.mu.Unlock()
	names = slices.DeleteFunc(names, func(name string) bool { return open[name] })
	done, err := forEach(names, func(name string) error { return s.move(ctx, a, name) })
	s.mu.Lock()
	defer s.mu.Unlock()
	status := Uploads{Done: s.uploads[a.Sink].Done + uint64(done), Waiting: len(names) - done}
	if err != nil {
		status.Error = err.Error()
	}
	s.uploads[a.Sink] = status
}

func (s *Store) move(ctx context.Context, a Archive, name string) error {
	f, err := os.Open(s.path(name))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil {
		err = a.Bucket.Put(ctx, name, f, info.Size())
	}
	if err == nil {
		err = os.Remove(s.path(name))
	}
	if err == nil {
		s.used.Add(-info.Size())
	}
	return err
}

// forEach runs the callback for each file name, several names at a time. It continues after an error, so that one
// damaged file does not block the others. It gives up only if all names in one concurrent batch fail. It returns the
// number of successes and the first error.
func forEach(names []string, do func(name string) error) (done int, first error) {
	for group := range slices.Chunk(names, parallel) {
		errs, before := make([]error, len(group)), done
		var running contain.Group
		for i, name := range group {
			running.Go(func() { errs[i] = do(name) })
		}
		running.Wait()
		for _, err := range errs {
			first = cmp.Or(first, err)
			if err == nil {
				done++
			}
		}
		if done == before {
			break
		}
	}
	return done, first
}
