package cluster

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
)

// Shortage names a resource for which an operation on a file can wait. The empty value means that nothing is lacking.
type Shortage string

// The resources that can be short.
const (
	NoSpace       Shortage = "disk space"
	NoDescriptors Shortage = "file descriptors"
)

// ShortageOf returns the resource that an operation on a file has lacked. Such an error has destroyed nothing and says
// nothing about the stored data, so the operation must be repeated later instead of ending the node (RULES.md, rule 7).
// A failed fsync is never a shortage, because it may have lost written data whatever its cause.
func ShortageOf(err error) Shortage {
	switch {
	case !errors.As(err, new(*fs.PathError)) || syncFailed(err):
		return ""
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return NoSpace
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		return NoDescriptors
	}
	return ""
}

// syncFailed reports whether any of the errors that err wraps comes from an fsync.
func syncFailed(err error) bool {
	switch err := err.(type) {
	case nil:
		return false
	case *fs.PathError:
		return err.Op == "sync"
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(err.Unwrap(), syncFailed)
	}
	return syncFailed(errors.Unwrap(err))
}
