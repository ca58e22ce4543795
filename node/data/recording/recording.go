// Package recording stores the recordings of one node, and plays the recordings and live calls of the whole cluster.
//
// Each node writes one file, called a part, for the time in which it relays a recorded call. A finished part never
// changes. It moves to S3 storage if the cluster has an s3 sink, and is otherwise copied to a second node. It is also
// uploaded to the continuous backup. No catalogue lists the copies: each node asks the others about the parts on its
// disk, and copies those that nobody else has. For playback, a node reads each part from any place that has it.
//
// The package never delays a call: audio that cannot be written in time becomes a gap. It does not decide which calls
// are recorded or erased, or who may hear them. Recording never fills the disk of the Raft log.
//
// Apply decides from the call's ID whether a call is recorded, so every owner of the call comes to the same result.
// Each owner measures time from the answer in log time.
//
//	store := recording.New(cfg)
//	go store.Run(ctx)
//	session.Tap(store.Start(call.ID, call.Answered, answeredAt))
//	found := store.Find(ctx, &cdr)
//	err := found.WriteWAV(ctx, w)
package recording

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/media/record"
	"tandem/node/notify/alarm"
)

const (
	// writeEvery is how often audio is written to disk. A killed process loses at most this much of each recording.
	writeEvery = time.Second
	// FreeFloor is the free disk space in bytes below which nothing is recorded. It keeps room for the Raft log.
	FreeFloor = 1 << 30
	// alarmFor is how long the alarm about lost audio stays raised.
	alarmFor = 5 * time.Minute
)

var errNoDirectory = errors.New("the node has no data directory")

// Peers is the part of the cluster that carries requests between nodes.
type Peers interface {
	Handle(name string, h cluster.Handler)
	Call(ctx context.Context, node, name string, req []byte) ([]byte, error)
}

// Config holds the dependencies of a Store.
type Config struct {
	Node  core.NodeID
	Dir   string // where the parts are stored; if it is empty, this node stores nothing
	Key   []byte // the same on all nodes, for as long as recordings are kept
	Peers Peers
	// Params returns the system parameters, and Now returns the log time.
	Params func() core.Params
	Now    func() core.Time
	// DiskSpace returns the free and total bytes of the file system. If it is nil, the free space is not checked.
	DiskSpace func() (free, total uint64, err error)
	// Archives returns the s3 sinks and the backup sinks, sorted by name.
	Archives func() []Archive
	// Members returns all nodes, sorted by name, and reports whether the feature level allows copies.
	Members func() (all []members.Member, copies bool)
	// Erased identifies the newest erasure. It fails until this node has deleted its recordings of all erased customers.
	Erased func() (core.Time, error)
	// InCharge reports whether this node is the one that maintains the sinks.
	InCharge func() bool
	// Tap starts copying the audio of a call that this node relays.
	Tap    func(context.Context, core.CallID) (*record.Tap, error)
	Alarms *alarm.List
}

// Archive is a sink that holds recordings.
type Archive struct {
	Sink    string
	ID      string      // changes when the sink gets another storage
	Paused  bool        // the archive is read, but nothing is uploaded and nothing expires
	Frozen  bool        // not even an erasure may change the archive
	Busy    bool        // uploads must wait for more urgent data
	Backup  bool        // the sink is a continuous backup, and gets a copy of each part. Parts move to any other sink.
	Node    core.NodeID // if not empty, only this node may use Storage
	Storage Storage
}

// IsKeptBy reports whether a node is the one that deletes recordings from the archive.
func (a Archive) IsKeptBy(node core.NodeID, inCharge bool) bool {
	return a.Node == node || a.Node == "" && inCharge
}

// s3Sinks returns the archives that parts move to.
func (s *Store) s3Sinks() []Archive {
	return slices.DeleteFunc(s.cfg.Archives(), func(a Archive) bool { return a.Backup })
}

// Store records calls on this node. Its methods may be called from any goroutine.
type Store struct {
	cfg  Config
	wake chan struct{} // capacity 1; tells Run that a tap has been added

	own, copies Folder // the parts that this node has recorded, and its copies of other parts

	used      atomic.Int64 // bytes in own
	copied    atomic.Int64 // bytes in copies
	lost      atomic.Int64 // nanoseconds of audio that were not written
	playing   atomic.Int32 // playbacks and live streams that this node serves
	rejected  atomic.Uint64
	lastSweep time.Time // used only by Maintain

	copying, backingUp job
	sent               map[core.NodeID]sentReport // used only by Copy
	nextEviction       time.Time                  // used only by Copy

	mu        sync.Mutex       // guards the maps; never held during I/O
	writing   map[*part]string // the name of each part's current file
	listeners map[string]*listener
	uploads   map[string]Uploads // by sink
	reports   map[core.NodeID]Report
}

// part is a recording in progress. Its mutable fields may be accessed only by the goroutine that executes Run.
type part struct {
	prefix string // see prefixOf
	tap    *record.Tap
	done   chan struct{}  // closed when the last chunk has been written
	writer *record.Writer // nil before the first chunk and after an error
	end    time.Duration  // where the previous chunk ended
}

// New returns a store and registers its handlers with cfg.Peers.
func New(cfg Config) *Store {
	s := &Store{
		cfg: cfg, wake: make(chan struct{}, 1),
		writing: map[*part]string{}, listeners: map[string]*listener{}, uploads: map[string]Uploads{},
		own: Folder(cfg.Dir), copies: Folder(filepath.Join(cfg.Dir, dirCopies)),
		copying: job{fresh: map[string]time.Time{}}, backingUp: job{fresh: map[string]time.Time{}},
		sent: map[core.NodeID]sentReport{}, reports: map[core.NodeID]Report{},
	}
	s.handleRequests()
	return s
}

// suffix ends the name of each part.
const suffix = ".rec"

// partName matches the path of one file of a call recording. The path is the same on disk and in S3. It consists of the
// UTC date on which the call was answered, the first byte of the call's ID, the whole ID, and a random suffix.
var partName = regexp.MustCompile(`^\d{4}-\d\d-\d\d/[0-9a-f]{2}/[0-9a-f]{32}-[A-Z2-7]{8}\.rec$`)

// prefixOf returns the file name prefix that all files of a call's recording share.
func prefixOf(id core.CallID, answered core.Time) string {
	return fmt.Sprintf("%s/%x/%x-", answered.Std().UTC().Format(time.DateOnly), id[:1], id[:])
}

func (s *Store) folders() []Folder { return []Folder{s.own, s.copies} }

// folderOf returns the folder that has a part, if this node has the part.
func (s *Store) folderOf(name string) Folder {
	if s.copies.size(name) > s.own.size(name) {
		return s.copies
	}
	return s.own
}

// bytesIn returns the counter of a folder's size.
func (s *Store) bytesIn(d Folder) *atomic.Int64 {
	if d == s.copies {
		return &s.copied
	}
	return &s.used
}

// remove deletes a part from one of this node's folders.
func (s *Store) remove(d Folder, name string) error {
	size := d.size(name)
	err := os.RemoveAll(d.path(name))
	if err == nil {
		s.bytesIn(d).Add(-size)
	}
	return err
}

// Start begins a new file (part) of a call's recording. The time of the answer is given twice: the argument answered is
// on the cluster's clock, and origin is on this node's clock. The file ends when the returned tap is closed. Start does
// not block.
func (s *Store) Start(id core.CallID, answered core.Time, origin time.Time) *record.Tap {
	p := &part{prefix: prefixOf(id, answered), tap: record.NewTap(origin), done: make(chan struct{})}
	s.mu.Lock()
	s.writing[p] = ""
	s.mu.Unlock()
	s.wakeUp()
	return p.tap
}

func (s *Store) wakeUp() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Run writes the recordings until ctx ends. It uses no CPU time while nothing is recorded.
func (s *Store) Run(ctx context.Context) error {
	for busy := false; ctx.Err() == nil; busy = s.flush() {
		var due <-chan time.Time
		wake := s.wake
		if busy {
			due, wake = time.After(writeEvery), nil
		}
		select {
		case <-ctx.Done():
		case <-wake:
		case <-due:
		}
	}
	return nil
}

// flush writes the buffered audio of each recording, and reports whether any recording or live stream is still active.
func (s *Store) flush() (busy bool) {
	s.mu.Lock()
	parts := slices.Collect(maps.Keys(s.writing))
	s.mu.Unlock()
	spaceErr := s.checkDiskSpace()
	for _, p := range parts {
		c, open := p.tap.Drain(time.Now())
		if p.end != 0 && c.From > p.end {
			s.lose(c.From-p.end, errors.New("the disk is too slow"))
		}
		p.end = c.To
		err := spaceErr
		if err == nil {
			err = s.write(p, c)
		}
		if err != nil {
			s.lose(c.To-c.From, err)
		}
		if !open {
			s.mu.Lock()
			s.finished(s.writing[p])
			delete(s.writing, p)
			s.mu.Unlock()
			close(p.done)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireListeners()
	return len(s.writing)+len(s.listeners) > 0
}

// checkDiskSpace returns an error if there is no space for recordings: the node has no data directory, the recordings
// have reached RECORDING_DISK_LIMIT, or the disk is nearly full.
func (s *Store) checkDiskSpace() error {
	if s.cfg.Dir == "" {
		return errNoDirectory
	}
	if params := s.cfg.Params(); s.used.Load() >= int64(params.RecordingMB)*1e6 {
		return fmt.Errorf("the recordings have reached RECORDING_DISK_LIMIT, which is %d MB", params.RecordingMB)
	}
	if s.hasLessFree(FreeFloor) {
		return fmt.Errorf("the disk has less than %d MB of free space", FreeFloor>>20)
	}
	return nil
}

// hasLessFree reports whether the disk is known to have less than the given number of free bytes.
func (s *Store) hasLessFree(bytes uint64) bool {
	if s.cfg.DiskSpace == nil {
		return false
	}
	free, _, err := s.cfg.DiskSpace()
	return err == nil && free < bytes
}

func (s *Store) lose(d time.Duration, why error) {
	s.lost.Add(int64(d))
	s.cfg.Alarms.Raise(alarm.Alarm{Kind: alarm.Recording, Subject: string(s.cfg.Node), Text: "cannot record calls: " + why.Error(), For: alarmFor})
}

// write appends a chunk of audio to this node's part of a call recording. After a write error, later chunks go to a new
// file.
func (s *Store) write(p *part, c record.Chunk) (err error) {
	if p.writer == nil {
		name := p.prefix + rand.Text()[:8] + suffix
		s.mu.Lock()
		s.finished(s.writing[p])
		s.writing[p] = name
		s.mu.Unlock()
		if err := os.MkdirAll(filepath.Dir(s.own.path(name)), 0o700); err != nil {
			return err
		}
		p.writer, err = record.NewWriter(&appender{s, s.own.path(name), os.O_CREATE | os.O_EXCL}, s.cfg.Key, name)
	}
	if err == nil {
		err = p.writer.Write(c)
	}
	if err != nil {
		p.writer = nil
	}
	return err
}

// appender appends to a recording file. It opens and closes the file for each write, so that recordings do not use up
// the file descriptors that calls need.
type appender struct {
	store  *Store
	path   string
	create int // flags for the first write
}

func (a *appender) Write(b []byte) (int, error) {
	f, err := os.OpenFile(a.path, os.O_WRONLY|os.O_APPEND|a.create, 0o600)
	if err != nil {
		return 0, err
	}
	a.create = 0
	n, err := f.Write(b)
	a.store.used.Add(int64(n))
	return n, errors.Join(err, f.Close())
}

// Stats holds the values that a Store reports as metrics.
type Stats struct {
	Calls    int           // calls that are being recorded
	Bytes    int64         // size of the parts that this node has recorded
	Copies   int64         // size of its copies of other nodes' parts
	Lost     time.Duration // audio that could not be written
	Playing  int           // playbacks and live streams that this node serves
	Rejected uint64        // playbacks and live streams that were rejected because of MaxPlaying
	Report
}

// Stats returns the current metric values.
func (s *Store) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Stats{len(s.writing), s.used.Load(), s.copied.Load(), time.Duration(s.lost.Load()), int(s.playing.Load()), s.rejected.Load(), s.reports[s.cfg.Node]}
}
