package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
)

// importTimeout is the default timeout of a rate import. A million prefixes take several seconds.
const importTimeout = 3 * time.Minute

// AllowTimeForFiles extends the default timeout. It is the PreRun function of commands that process large files.
func (a *Session) AllowTimeForFiles(*cobra.Command, []string) {
	if !a.Flags.Set.Changed("timeout") {
		a.Flags.Timeout = importTimeout
	}
}

// File is an open file that the user has named.
type File struct {
	*io.SectionReader
	io.Closer
}

// OpenFile opens a file of at most limit bytes, or the given standard input for "-". It keeps none of the content in
// memory. A pipe is copied to a temporary file, because a request may have to be sent to several nodes.
func OpenFile(name string, stdin io.Reader, limit int64) (File, error) {
	if name == "-" {
		return spool("standard input", stdin, limit)
	}
	f, err := os.Open(name)
	if err != nil {
		return File{}, err
	}
	info, err := f.Stat()
	if err == nil && info.Mode().IsRegular() {
		return within(name, f, info.Size(), limit)
	}
	defer f.Close()
	return spool(name, f, limit)
}

func spool(name string, pipe io.Reader, limit int64) (File, error) {
	f, err := os.CreateTemp("", "tandem-")
	if err != nil {
		return File{}, err
	}
	removed := os.Remove(f.Name()) // the content lasts until f is closed
	size, err := io.Copy(f, io.LimitReader(pipe, limit+1))
	if err = cmp.Or(removed, err); err != nil {
		return File{}, errors.Join(err, f.Close())
	}
	return within(name, f, size, limit)
}

func within(name string, f *os.File, size, limit int64) (File, error) {
	if size > limit {
		return File{}, errors.Join(fmt.Errorf("%s is larger than %d MB, the limit for this kind of file: split the file", name, limit>>20), f.Close())
	}
	return File{io.NewSectionReader(f, 0, size), f}, nil
}

// ReadFile returns the content of the file that [OpenFile] opens.
func ReadFile(name string, stdin io.Reader, limit int64) ([]byte, error) {
	file, err := OpenFile(name, stdin, limit)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content := make([]byte, file.Size())
	_, err = io.ReadFull(file, content)
	return content, err
}
