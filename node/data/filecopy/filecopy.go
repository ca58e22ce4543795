// Package filecopy copies a finished file from one node to another. The sealed history and the recordings both use it.
//
// The node that has the file announces its size and hash. The receiver pulls the file in small chunks, writes it under a
// temporary name, checks the hash, and makes it durable. The package never decides which files are copied, or where to.
//
//	content := filecopy.Pull(ctx, size, func(ctx context.Context, offset int64) ([]byte, error) { ... }) // answered by Chunk
//	err := filecopy.WithPartial(dir, func(f *os.File) error {
//		_, _, err := filecopy.Write(f, filecopy.From(content, size), &sum)
//		...
//	})
package filecopy

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"time"
)

const (
	// chunkBytes is the size of one response. It is small, because other messages wait behind it on the connection.
	chunkBytes = 256 << 10
	// requestTime is the timeout of one request.
	requestTime = 10 * time.Second
	// slowest is the lowest rate of a copy that is still waited for, in bytes per second.
	slowest = 100_000
)

// ErrWrongHash means that a file is not the file that was announced.
var ErrWrongHash = errors.New("the file does not have the expected hash")

// Timeout returns how long another node may take to copy a file of the given size in bytes.
func Timeout(size int64) time.Duration { return requestTime + time.Duration(size/slowest)*time.Second }

// Chunk returns the chunk at an offset of a file that has the given size.
func Chunk(f io.ReaderAt, offset, size int64) ([]byte, error) {
	b := make([]byte, max(0, min(chunkBytes, size-offset)))
	_, err := f.ReadAt(b, offset)
	return b, err
}

// Pull returns the content of a file on another node. The function fetch asks that node for the [Chunk] at an offset.
func Pull(ctx context.Context, size int64, fetch func(ctx context.Context, offset int64) ([]byte, error)) io.Reader {
	offset, unread := int64(0), []byte(nil)
	return readerFunc(func(b []byte) (n int, err error) {
		if len(unread) == 0 && offset < size {
			ctx, cancel := context.WithTimeout(ctx, requestTime)
			defer cancel()
			if unread, err = fetch(ctx, offset); err != nil {
				return 0, err
			}
			offset += int64(len(unread))
		}
		if len(unread) == 0 {
			return 0, io.EOF
		}
		n = copy(b, unread)
		unread = unread[n:]
		return n, nil
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// WithPartial calls use with a new file in dir, and deletes the file unless use has renamed it.
func WithPartial(dir string, use func(*os.File) error) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, "")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	return cmp.Or(f.Chmod(0o640), use(f))
}

// From returns a function for [Write] that copies content. It stops early if the content is longer than size bytes.
func From(content io.Reader, size int64) func(io.Writer) error {
	return func(out io.Writer) error {
		_, err := io.Copy(out, io.LimitReader(content, size+1))
		return err
	}
}

// Write fills a new file durably, and returns its size and its SHA-256. If want is not nil, the file must have that
// hash; otherwise the error is [ErrWrongHash].
func Write(f *os.File, write func(io.Writer) error, want *[32]byte) (size int64, sum [32]byte, err error) {
	hash := sha256.New()
	if err := write(io.MultiWriter(f, hash)); err != nil {
		return 0, sum, err
	}
	if hash.Sum(sum[:0]); want != nil && sum != *want {
		return 0, sum, ErrWrongHash
	}
	size, err = f.Seek(0, io.SeekCurrent)
	return size, sum, cmp.Or(err, f.Sync())
}

// Describe makes a file durable, and returns the size and the SHA-256 with which it is announced.
func Describe(f *os.File) (size int64, sum [32]byte, err error) {
	hash := sha256.New()
	size, err = io.Copy(hash, f)
	return size, [32]byte(hash.Sum(nil)), cmp.Or(err, f.Sync())
}
