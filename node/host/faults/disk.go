package faults

import (
	"io/fs"
	"syscall"
	"time"

	"tandem/chaos"
	"tandem/cluster/outbox"
)

// write runs a disk write and applies the active disk faults to it. The write may be slow, hang, or fail with EIO or
// ENOSPC. ENOSPC is possible only if the first argument is true, which means that the write needs more disk space. The
// errors have the same form as the operating system's errors.
func (f *Faults) write(grows bool, do func() error) error {
	for {
		var slow time.Duration
		var err error
		hangs, changed := false, f.next()
		f.mine(func(x chaos.Fault) {
			switch x.Kind {
			case chaos.SlowDisk:
				slow += x.Size
			case chaos.HangDisk:
				hangs = true
			case chaos.FullDisk:
				if grows {
					err = &fs.PathError{Op: "write", Path: "disk", Err: syscall.ENOSPC}
				}
			case chaos.FailDisk:
				if text := x.String(); !f.failed[text] {
					f.failed[text] = true
					err = &fs.PathError{Op: "sync", Path: "disk", Err: syscall.EIO}
				}
			}
		}, chaos.SlowDisk, chaos.HangDisk, chaos.FailDisk, chaos.FullDisk)
		if hangs {
			<-changed // closed when the faults change, at the latest when they expire
			continue
		}
		time.Sleep(slow)
		if err != nil {
			return err
		}
		return do()
	}
}

// Outbox wraps the store of the settlement queue so that disk faults apply to it.
func (f *Faults) Outbox(s outbox.Store) outbox.Store { return queue{s, f} }

type queue struct {
	outbox.Store
	f *Faults
}

// Append implements outbox.Store.
func (q queue) Append(value []byte) (id uint64, err error) {
	err = q.f.write(true, func() error {
		id, err = q.Store.Append(value)
		return err
	})
	return id, err
}
