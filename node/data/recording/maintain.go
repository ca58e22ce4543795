package recording

import (
	"cmp"
	"context"
	"slices"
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
		err := cmp.Or(s.sweep(ctx, s.own), s.sweep(ctx, s.copies))
		for _, a := range archives {
			if a.IsKeptBy(s.cfg.Node, s.cfg.InCharge()) {
				err = cmp.Or(err, s.sweepArchive(ctx, a), prune(ctx, a.Storage, "", s.firstDay(), partName.MatchString))
			}
		}
		if err != nil && ctx.Err() == nil {
			s.cfg.Alarms.Raise(alarm.Alarm{
				Kind: alarm.Recording, Subject: string(s.cfg.Node) + "/retention", Text: "cannot delete expired recordings: " + err.Error(),
				Meaning: "recordings are kept for longer than RECORDING_DAYS_KEPT", Next: "check the permissions: tandem help recording", For: sweepEvery,
			})
		}
	}
	if i := slices.IndexFunc(archives, func(a Archive) bool { return !a.Backup }); i >= 0 {
		s.upload(ctx, archives[i])
	}
}

// sweep deletes the expired recordings of a folder, a whole day at a time, and the temporary files that a crash has left
// behind. It then measures the size of the remaining recordings.
func (s *Store) sweep(ctx context.Context, d Folder) error {
	failed := d.expire(s.firstDay())
	before, size := s.bytesIn(d).Load(), int64(0)
	err := eachPage(ctx, d, "", "", func(names []string) error {
		for _, name := range names {
			size += d.size(name)
		}
		return nil
	})
	s.bytesIn(d).Add(size - before) // keeps the bytes that were written in the meantime
	return cmp.Or(failed, err)
}

// sweepArchive deletes the expired recording files in a sink. It leaves all other objects alone.
func (s *Store) sweepArchive(ctx context.Context, a Archive) error {
	first := s.firstDay()
	if d, ok := a.Storage.(Mounted); ok {
		return d.expire(first)
	}
	return eachPage(ctx, a.Storage, "", "", func(names []string) error {
		expired, _ := slices.BinarySearch(names, first)
		_, err := forEach(names[:expired], func(name string) error { return a.Storage.Delete(ctx, name) })
		if err == nil && expired < len(names) {
			return errEnough
		}
		return err
	})
}

// upload moves the finished recording files and the copies to an s3 sink. A file may be uploaded twice under the same
// name, which is harmless.
func (s *Store) upload(ctx context.Context, a Archive) {
	var names []string
	var err error
	for _, d := range s.folders() {
		err = cmp.Or(err, eachPage(ctx, d, "", "", func(page []string) error {
			if names = append(names, s.settled(nil, page)...); len(names) >= maxBatch {
				return errEnough
			}
			return nil
		}))
	}
	names = names[:min(len(names), maxBatch)]
	done, failed := forEach(names, func(name string) error { return s.move(ctx, a, name) })
	err = cmp.Or(failed, err)
	s.mu.Lock()
	defer s.mu.Unlock()
	status := Uploads{Done: s.uploads[a.Sink].Done + uint64(done), Waiting: len(names) - done}
	if err != nil {
		status.Error = err.Error()
	}
	s.uploads[a.Sink] = status
}

func (s *Store) move(ctx context.Context, a Archive, name string) error {
	erasure, err := s.cfg.Erased()
	if err == nil {
		err = s.putLocal(ctx, a.Storage, name, erasure)
	}
	if err != nil {
		return err
	}
	return s.remove(s.folderOf(name), name)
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
