package sim

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// Disk holds the data that survives a node's death: Raft's log, stable store and snapshots. Each incarnation of the
// node works on a [Volume] from Open. Crash disconnects that volume, so that the goroutines of a dead node cannot write
// to its successor's disk.
type Disk struct {
	mu      sync.Mutex
	changed *sync.Cond // signalled when faults or volume changes
	durable *image     // the content that survives a power cut
	visible *image     // the content that the node reads: durable plus the writes in tail
	tail    []write
	volume  *Volume // the current incarnation's volume
	faults  DiskFaults
}

// DiskFaults describes how a disk misbehaves. The zero value is a perfect disk.
type DiskFaults struct {
	SyncLag    time.Duration // delay until an acknowledged write is durable, as if fsync did nothing
	StoreDelay time.Duration // duration of each StoreLogs call
	Hang       bool          // disk operations block while this is true
	FailStore  int           // number of StoreLogs calls that fail; -1: all
	Full       bool          // StoreLogs fails with ENOSPC
}

// write is a change that is already visible, and becomes durable later.
type write struct {
	due time.Time // when the write becomes durable
	do  func(*image)
}

// ErrDisk is the error that StoreLogs returns when a write failure is injected.
var ErrDisk = errors.New("sim disk: input/output error")

// errFull returns the operating system's error for a full disk.
func errFull() error { return &fs.PathError{Op: "write", Path: "sim disk", Err: syscall.ENOSPC} }

// errNotFound is the error for a missing key. Raft recognizes it by its text.
var errNotFound = errors.New("not found")

// NewDisk returns an empty disk. It must be called inside the synctest bubble.
func NewDisk() *Disk {
	d := &Disk{durable: newImage(), visible: newImage()}
	d.changed = sync.NewCond(&d.mu)
	return d
}

// Set replaces the active faults.
func (d *Disk) Set(f DiskFaults) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults = f
	d.changed.Broadcast()
}

// Edit modifies the active faults.
func (d *Disk) Edit(change func(*DiskFaults)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.faults)
	d.changed.Broadcast()
}

// Open returns a volume for a new incarnation of the node, and disconnects the previous volume.
func (d *Disk) Open() *Volume {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.volume = &Volume{d}
	d.changed.Broadcast()
	return d.volume
}

// Copy returns a new disk with the currently visible content, as if the node's data directory had been copied.
func (d *Disk) Copy() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := NewDisk()
	c.durable, c.visible = d.visible.clone(), d.visible.clone()
	return c
}

// Crash simulates a power cut. It disconnects the current volume, discards the writes that were not durable, and
// returns their number.
func (d *Disk) Crash() (lost int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.settle()
	lost = len(d.tail)
	d.tail, d.visible = nil, d.durable.clone()
	d.volume = nil
	d.changed.Broadcast()
	return lost
}

// Format removes everything, as if the disk had been replaced.
func (d *Disk) Format() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.durable, d.visible, d.tail, d.volume = newImage(), newImage(), nil, nil
	d.changed.Broadcast()
}

// Kill simulates a process crash while the machine keeps running. The process loses access to the disk, but its pending
// writes still become durable.
func (d *Disk) Kill() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.volume = nil
	d.changed.Broadcast()
}

// settle makes pending writes durable on the simulated disk, so that they survive a crash. It handles only the writes
// whose simulated sync delay has passed.
func (d *Disk) settle() {
	now := time.Now()
	for len(d.tail) > 0 && !d.tail[0].due.After(now) {
		d.tail[0].do(d.durable)
		d.tail = d.tail[1:]
	}
}

// image is the content of a simulated disk. Its log entries and values may be replaced, but are never modified in
// place.
type image struct {
	logs      map[uint64]raft.Log
	low, high uint64
	values    map[string][]byte
	numbers   map[string]uint64
	snapshots []snapshot // newest first
}

func newImage() *image {
	return &image{logs: map[uint64]raft.Log{}, values: map[string][]byte{}, numbers: map[string]uint64{}}
}

func (i *image) clone() *image {
	return &image{maps.Clone(i.logs), i.low, i.high, maps.Clone(i.values), maps.Clone(i.numbers), slices.Clone(i.snapshots)}
}

func (i *image) store(logs []raft.Log) {
	for _, l := range logs {
		i.logs[l.Index] = l
		i.high = max(i.high, l.Index)
		if i.low == 0 || l.Index < i.low {
			i.low = l.Index
		}
	}
}

func (i *image) remove(low, high uint64) {
	maps.DeleteFunc(i.logs, func(index uint64, _ raft.Log) bool { return low <= index && index <= high })
	i.low, i.high = 0, 0
	for index := range i.logs {
		i.high = max(i.high, index)
		if i.low == 0 || index < i.low {
			i.low = index
		}
	}
}

// Volume gives one run of a simulated node access to its Disk. It implements raft.LogStore and raft.StableStore, and
// its Snapshots method provides the raft.SnapshotStore.
type Volume struct{ d *Disk }

var (
	_ raft.MonotonicLogStore = (*Volume)(nil)
	_ raft.LogStore          = (*Volume)(nil)
	_ raft.StableStore       = (*Volume)(nil)
)

// IsMonotonic implements raft.MonotonicLogStore. As with the production store, Raft therefore deletes its whole log
// when it installs a snapshot.
func (v *Volume) IsMonotonic() bool { return true }

// change applies a write. A dead node's writes are silently dropped. They must not return an error, because Raft panics
// when its stable store fails.
func (v *Volume) change(do func(*image)) error {
	d := v.d
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.faults.Hang && d.volume == v {
		d.changed.Wait()
	}
	if d.volume != v {
		return nil
	}
	do(d.visible)
	d.tail = append(d.tail, write{time.Now().Add(d.faults.SyncLag), do})
	d.settle()
	return nil
}

// read calls f with the disk's current content, as the simulated process sees it.
func (v *Volume) read(f func(*image)) {
	v.d.mu.Lock()
	defer v.d.mu.Unlock()
	f(v.d.visible)
}

// StoreLog implements raft.LogStore.
func (v *Volume) StoreLog(l *raft.Log) error { return v.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (v *Volume) StoreLogs(logs []*raft.Log) error {
	entries := make([]raft.Log, len(logs))
	for i, l := range logs {
		entries[i] = *l
		entries[i].Data, entries[i].Extensions = slices.Clone(l.Data), slices.Clone(l.Extensions)
	}
	delay, err := v.trouble()
	if delay > 0 {
		time.Sleep(delay)
	}
	if err != nil {
		return err
	}
	if err := v.gap(logs); err != nil {
		return err
	}
	return v.change(func(i *image) { i.store(entries) })
}

// gap rejects entries that would leave a gap in the log, as the production store does.
func (v *Volume) gap(logs []*raft.Log) error {
	d := v.d
	d.mu.Lock()
	defer d.mu.Unlock()
	if last := d.visible.high; d.volume == v && last > 0 && len(logs) > 0 && logs[0].Index > last+1 {
		return fmt.Errorf("sim disk: log entry %d cannot follow %d", logs[0].Index, last)
	}
	return nil
}

// trouble returns the delay and the error to inject into the next StoreLogs.
func (v *Volume) trouble() (time.Duration, error) {
	d := v.d
	d.mu.Lock()
	defer d.mu.Unlock()
	f := &d.faults
	if d.volume == v && f.Full {
		return f.StoreDelay, errFull()
	}
	if d.volume != v || f.FailStore == 0 {
		return f.StoreDelay, nil
	}
	if f.FailStore > 0 {
		f.FailStore--
	}
	return f.StoreDelay, ErrDisk
}

// DeleteRange implements raft.LogStore.
func (v *Volume) DeleteRange(low, high uint64) error {
	return v.change(func(i *image) { i.remove(low, high) })
}

// FirstIndex implements raft.LogStore.
func (v *Volume) FirstIndex() (index uint64, err error) {
	v.read(func(i *image) { index = i.low })
	return index, nil
}

// LastIndex implements raft.LogStore.
func (v *Volume) LastIndex() (index uint64, err error) {
	v.read(func(i *image) { index = i.high })
	return index, nil
}

// GetLog implements raft.LogStore.
func (v *Volume) GetLog(index uint64, l *raft.Log) error {
	found := false
	v.read(func(i *image) { *l, found = i.logs[index] })
	if !found {
		return raft.ErrLogNotFound
	}
	return nil
}

// Set implements raft.StableStore.
func (v *Volume) Set(key, value []byte) error {
	k, b := string(key), slices.Clone(value)
	return v.change(func(i *image) { i.values[k] = b })
}

// Get implements raft.StableStore.
func (v *Volume) Get(key []byte) (value []byte, err error) {
	found := false
	v.read(func(i *image) { value, found = i.values[string(key)] })
	if !found {
		return nil, errNotFound
	}
	return slices.Clone(value), nil
}

// SetUint64 implements raft.StableStore.
func (v *Volume) SetUint64(key []byte, value uint64) error {
	k := string(key)
	return v.change(func(i *image) { i.numbers[k] = value })
}

// GetUint64 implements raft.StableStore.
func (v *Volume) GetUint64(key []byte) (value uint64, err error) {
	found := false
	v.read(func(i *image) { value, found = i.numbers[string(key)] })
	if !found {
		return 0, errNotFound
	}
	return value, nil
}
