package store

import (
	"errors"
	"os"
	"syscall"
)

// allocate reserves disk space for a file, if the file system supports that.
func allocate(f *os.File, size int64) error {
	err := syscall.Fallocate(int(f.Fd()), 0, 0, size)
	if err != nil && !errors.Is(err, syscall.EOPNOTSUPP) && !errors.Is(err, syscall.ENOSYS) {
		return &os.PathError{Op: "allocate", Path: f.Name(), Err: err}
	}
	return nil
}

// datasync flushes a file's written data to the disk.
func datasync(f *os.File) error { return syscall.Fdatasync(int(f.Fd())) }
