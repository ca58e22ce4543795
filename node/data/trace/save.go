package trace

import (
	"bytes"
	"errors"
	"slices"
	"time"
)

// SaveEvery is how often [Store.Save] should be called. A crash loses the messages of at most this period.
const SaveEvery = time.Second

// freeFloor is the free disk space, in bytes, below which nothing is saved. The Raft log and the CDRs need the rest.
const freeFloor = 1 << 30

// Limits is the budget of the files. If either field is zero, messages are kept only in memory.
type Limits struct {
	Bytes int64
	Age   time.Duration
	// Tentative means that the limits may be out of date. No file is then deleted, and saving stops at the limit.
	Tentative bool
}

// Save writes the new messages of calls to disk, and deletes the files that exceed the limits. Messages that cannot be
// written are counted in [Stats] and are not retried. Save never syncs, so that it does not compete with the Raft log.
func (s *Store) Save(limits Limits) {
	if s.cfg.Dir == "" {
		return
	}
	defer s.takeTurn()()
	if limits.Age == 0 {
		limits.Bytes = 0
	}
	s.drained = s.drained[:0]
	for i := range s.stripes {
		s.drained = s.stripes[i].drain(s.drained)
	}
	if limits.Bytes > 0 && len(s.drained) > 0 {
		s.report(s.write(s.selectCalls(), limits))
	}
	if !limits.Tentative {
		s.trim(limits.Bytes, time.Now().Add(-limits.Age).UnixNano())
	}
}

// selectCalls returns the drained records that belong on disk, oldest first.
func (s *Store) selectCalls() []record {
	s.batch = s.batch[:0]
	for r := range records(s.drained) {
		if r.nanos() >= s.floor.Load() && s.belongsToCall(r[header:]) {
			s.batch = append(s.batch, r)
		}
	}
	slices.SortFunc(s.batch, record.compare)
	return s.batch
}

// belongsToCall reports whether a message is part of a call. Registrations, presence and keep-alives would otherwise
// use up the budget. Only a request shows whether a transaction is inside a dialog, so its Call-ID is remembered for
// the response.
func (s *Store) belongsToCall(raw []byte) bool {
	cseq := headerOf(raw, "CSeq", "")
	switch string(cseq[bytes.LastIndexByte(cseq, ' ')+1:]) {
	case "REGISTER", "SUBSCRIBE", "PUBLISH":
		return false
	case "OPTIONS", "NOTIFY", "MESSAGE":
		key := keyOf(callIDOf(raw))
		dialog := &s.dialogs[int(key)%len(s.dialogs)]
		if !hasPrefix(raw, "SIP/") && bytes.Contains(headerOf(raw, "To", "t"), []byte("tag=")) {
			*dialog = key
		}
		return *dialog == key
	}
	return true
}

// write appends sorted records to the files, block by block.
func (s *Store) write(batch []record, limits Limits) error {
	defer func() { s.unwritten.Add(uint64(len(batch))) }()
	if s.cfg.DiskSpace != nil {
		if free, _, err := s.cfg.DiskSpace(); err == nil && free < freeFloor {
			return errors.New("the disk has less than 1 GiB of free space")
		}
	}
	for len(batch) > 0 && (!limits.Tentative || s.Size() < limits.Bytes) {
		f := s.fileFor(batch[0].nanos(), min(limits.Bytes/minFiles, maxFileBytes))
		before := f.size()
		n, err := s.writer.appendBlock(f, batch)
		s.size.Add(f.size() - before)
		if err != nil {
			return err
		}
		batch = batch[n:]
	}
	return nil
}

// fileFor returns the file for a block that begins at the given time. It starts a new file if necessary.
func (s *Store) fileFor(nanos, maxBytes int64) *file {
	if f := s.current; f == nil || !f.covers(nanos) || f.size() >= maxBytes {
		s.lastFile++
		s.current = newFile(s.cfg.Dir, nanos, s.lastFile)
		s.files = append(s.files, s.current)
	}
	return s.current
}

// Size returns the total size of the files, in bytes.
func (s *Store) Size() int64 { return s.size.Load() }

// Shrink deletes the oldest files until at most the given number of bytes remain. It does not limit later growth.
func (s *Store) Shrink(bytes int64) {
	defer s.takeTurn()()
	s.trim(bytes, 0)
}

// DropBefore makes all messages older than t unreadable, in memory and on disk. It deletes whole files, so the messages
// of up to one hour after t may go as well. Repeating it with the same time deletes nothing more. If a file cannot be
// deleted, the failure is logged and [Store.Save] tries again.
func (s *Store) DropBefore(t time.Time) {
	defer s.takeTurn()()
	if t.After(time.Unix(0, s.floor.Load())) {
		s.floor.Store(t.UnixNano())
	}
	s.trim(s.Size(), 0)
}

// trim deletes the files that begin before the given time or before the floor, and the oldest files beyond maxBytes.
func (s *Store) trim(maxBytes, nanos int64) {
	nanos = max(nanos, s.floor.Load())
	s.files = slices.DeleteFunc(s.files, func(f *file) bool {
		if f.first >= nanos && s.Size() <= maxBytes {
			return false
		}
		if f == s.current {
			s.current = nil
		}
		if err := f.remove(); err != nil {
			s.report(err)
			return false
		}
		s.size.Add(-f.size())
		return true
	})
}

// takeTurn waits until no other goroutine changes the files. It returns the function that ends the turn.
func (s *Store) takeTurn() (end func()) {
	s.turn <- struct{}{}
	return func() { <-s.turn }
}

// report logs a disk error, at most once a minute.
func (s *Store) report(err error) {
	if err != nil && time.Since(s.reported) >= time.Minute {
		s.reported = time.Now()
		s.cfg.Logger.Warn("cannot update the SIP traces on disk; calls are not affected", "err", err)
	}
}
