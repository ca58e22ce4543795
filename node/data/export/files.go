package export

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/klauspost/compress/flate"

	"tandem/fsm"
	"tandem/node/host/charset"
)

// Limits on the input, which are far above what an export contains.
const (
	maxLine      = 64 << 20
	maxWholeFile = 1 << 30
)

// ErrDamaged means that a file of an export is missing, or differs from its description in the manifest.
var ErrDamaged = errors.New("the export is damaged or incomplete")

// Files is an export that is open for reading.
type Files struct {
	Manifest Manifest
	// Progress, if not nil, receives the number of bytes that have been read, and the size of all files.
	Progress func(done, total uint64)

	fs          fs.FS
	close       func() error
	listed      map[string]File // the files of the manifest, or else the files that exist
	done, total uint64
}

// Open opens a ZIP file or a directory, and reads its manifest.
func Open(name string) (*Files, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	f := &Files{fs: os.DirFS(name), close: func() error { return nil }}
	if !info.IsDir() {
		z, err := zip.OpenReader(name)
		if err != nil {
			return nil, fmt.Errorf("%s is neither a directory nor a complete ZIP file: %w", name, err)
		}
		z.RegisterDecompressor(zip.Deflate, flate.NewReader)
		f.fs, f.close = z, z.Close
	}
	if err = f.readManifest(); err == nil {
		err = f.list()
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Close closes the ZIP file.
func (f *Files) Close() error { return f.close() }

// ByHand reports whether a person or another system has written the files.
func (f *Files) ByHand() bool { return f.Manifest.Files == nil }

func (f *Files) readManifest() error {
	text, err := fs.ReadFile(f.fs, manifestFile)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf(`%s not found: for files that you have written yourself, create it with the content {"format": %d}`, manifestFile, Format)
	}
	if err == nil {
		text, err = charset.Text(text)
	}
	m := &f.Manifest
	if err == nil {
		err = json.Unmarshal(text, m)
	}
	switch {
	case m.Format > Format || m.Level > fsm.Level:
		err = fmt.Errorf("format %d and feature level %d need a newer release of Tandem", m.Format, m.Level)
	case err != nil:
	case m.Format < 1:
		err = fmt.Errorf("format: must be %d", Format)
	case f.ByHand() && (m.HashKey != "" || m.Cluster != nil):
		err = fmt.Errorf("files: the list is missing: %w", ErrDamaged)
	case !f.ByHand() && (m.Level == 0 || m.At.IsZero()):
		err = errors.New("level and at are required")
	}
	if err != nil {
		return fmt.Errorf("%s: %w", manifestFile, err)
	}
	return nil
}

// list finds the files. It rejects data that the manifest does not list, because it would be silently left out.
func (f *Files) list() error {
	f.listed = map[string]File{}
	for _, file := range f.Manifest.Files {
		f.listed[file.Name], f.total = file, f.total+uint64(file.Bytes)
	}
	return fs.WalkDir(f.fs, ".", func(name string, entry fs.DirEntry, err error) error {
		switch _, known := f.listed[name]; {
		case err != nil:
			return err
		case name != "." && strings.HasPrefix(entry.Name(), ".") && entry.IsDir():
			return fs.SkipDir
		case known || entry.IsDir() || name == manifestFile || strings.HasPrefix(entry.Name(), "."):
		case f.ByHand():
			info, err := entry.Info()
			if err == nil {
				f.listed[name], f.total = File{Name: name}, f.total+uint64(info.Size())
			}
			return err
		case path.Ext(name) == ".jsonl" || path.Ext(name) == parquetEnding:
			return fmt.Errorf("%s is not listed in %s", name, manifestFile)
		}
		return nil
	})
}

// Verify compares all files with their checksums.
func (f *Files) Verify(ctx context.Context) error {
	for _, file := range f.Manifest.Files {
		if err := f.read(ctx, file.Name, func(io.Reader) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

func (f *Files) has(name string) bool {
	_, ok := f.listed[name]
	return ok
}

// read passes the content of a file to use. A wrong checksum takes precedence over the error of use.
func (f *Files) read(ctx context.Context, name string, use func(io.Reader) error) error {
	file, err := f.fs.Open(name)
	if err != nil || !f.has(name) {
		return fmt.Errorf("%s: %w: %w", name, ErrDamaged, cmp.Or(err, fs.ErrNotExist))
	}
	defer file.Close()
	sum := sha256.New()
	in := io.TeeReader(file, writerFunc(func(p []byte) (int, error) {
		if f.done += uint64(len(p)); f.Progress != nil {
			f.Progress(min(f.done, f.total), f.total)
		}
		sum.Write(p) // never fails
		return len(p), ctx.Err()
	}))
	if err = use(in); f.ByHand() {
		return err
	}
	if _, err := io.Copy(io.Discard, in); err != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("%s: %w: %w", name, ErrDamaged, err))
	}
	if !strings.EqualFold(hex.EncodeToString(sum.Sum(nil)), f.listed[name].SHA256) {
		return fmt.Errorf("%s: %w: the file does not have the checksum that %s states", name, ErrDamaged, manifestFile)
	}
	return err
}

func (f *Files) whole(ctx context.Context, name string) ([]byte, error) {
	var content bytes.Buffer
	err := f.read(ctx, name, func(in io.Reader) error {
		_, err := content.ReadFrom(io.LimitReader(in, maxWholeFile))
		return err
	})
	return content.Bytes(), err
}

// lines calls visit for each line that is not blank. A file that is not listed has no lines.
func (f *Files) lines(ctx context.Context, name string, visit func(number int, line []byte) error) error {
	if !f.has(name) {
		return nil
	}
	return f.read(ctx, name, func(in io.Reader) error {
		lines, err := charset.NewLines(in, "", maxLine)
		for err == nil {
			var line []byte
			if line, err = lines.Next(); err == io.EOF {
				return nil
			}
			if err == nil && len(bytes.TrimSpace(line)) > 0 {
				err = visit(lines.Number, line)
			}
		}
		if errors.Is(err, charset.ErrLong) {
			err = fmt.Errorf("the line is longer than %d MiB", maxLine>>20)
		}
		return lineError(name, lines.Number, err)
	})
}

func lineError(file string, line int, err error) error {
	return fmt.Errorf("%s, line %d: %w", file, line, err)
}
