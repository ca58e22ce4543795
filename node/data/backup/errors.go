package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"tandem/fsm/core"
)

// A continuous backup that cannot be read has a gap, or is damaged ([ErrDamaged]), or its storage fails.
var (
	// ErrGap means that an object is missing.
	ErrGap = errors.New("the log has a gap")
	// ErrUnavailable means that the storage has failed to answer. It says nothing about the backup, which may be intact.
	ErrUnavailable = errors.New("the storage cannot be read at the moment")
)

// Break is the error of a log that cannot be followed up to its newest stored moment.
type Break struct {
	Reached core.Time // the newest moment before the break
	Stored  core.Time // the newest moment for which the storage has a piece
	Err     error
}

// Error implements error.
func (b *Break) Error() string {
	return fmt.Sprintf("the log can be restored only up to %s, although pieces up to %s are stored: %v", formatTime(b.Reached), formatTime(b.Stored), b.Err)
}

// Unwrap returns the cause of the break.
func (b *Break) Unwrap() error { return b.Err }

func formatTime(t core.Time) string { return t.Std().Format(time.RFC3339Nano) }

// Defective reports whether err means that an object is missing or damaged.
func Defective(err error) bool { return errors.Is(err, ErrDamaged) || errors.Is(err, fs.ErrNotExist) }

// storageError marks every error of a storage as temporary, except that an object does not exist.
func storageError(err error) error {
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// download is the content of an object. It tells a broken connection from the end of a truncated object.
type download struct {
	io.ReadCloser
	total  *int64 // counts the bytes, unless it is nil
	failed error
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	if d.total != nil {
		*d.total += int64(n)
	}
	if err != nil && err != io.EOF {
		d.failed = storageError(err)
		return n, d.failed
	}
	return n, err
}
