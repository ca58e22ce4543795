package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"tandem/node/host/retry"
)

// toEnd stands for the last byte of an object.
const toEnd = -1

// firstResume is the pause before a download that has broken off is resumed.
const firstResume = 10 * time.Millisecond

// download reads a range of an object, with a time limit on each read.
type download struct {
	body    io.ReadCloser
	next    int64 // the offset of the next byte
	resume  func(offset int64) (io.ReadCloser, error)
	repeat  func(temporary func(error) bool, try func() error) error
	stalled *time.Timer
	stop    func()
}

// open starts to download the bytes from first to last.
func (c *client) open(ctx context.Context, name string, first, last int64) (io.ReadCloser, error) {
	ctx, stalled, stop := watch(ctx)
	defer stalled.Stop()
	var etag string
	request := func(offset int64) (io.ReadCloser, error) {
		var opts minio.GetObjectOptions
		if last != toEnd {
			opts.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, last))
		} else if offset > 0 {
			opts.Set("Range", fmt.Sprintf("bytes=%d-", offset))
		}
		body, info, header, err := c.s3.GetObject(ctx, c.bucket, c.folder+name, opts)
		switch {
		case err != nil:
			return nil, describe(ctx, http.MethodGet, err)
		case offset > 0 && !strings.HasPrefix(header.Get("Content-Range"), "bytes "+strconv.FormatInt(offset, 10)+"-"):
			return nil, errors.Join(errors.New("the storage has ignored the range of a download"), body.Close())
		case offset > first && info.ETag != etag:
			return nil, errors.Join(errors.New("the object was replaced during its download"), body.Close())
		}
		etag = info.ETag
		return body, nil
	}
	body, err := request(first)
	if err != nil {
		stop()
		return nil, err
	}
	repeat := func(temporary func(error) bool, try func() error) error {
		return retry.Plan{First: firstResume, Patience: timeout, Attempts: attempts}.Do(ctx, temporary, try)
	}
	return &download{body, first, request, repeat, stalled, stop}, nil
}

func (c *client) get(ctx context.Context, name string, offset, size int64) ([]byte, error) {
	body, err := c.open(ctx, name, offset, offset+size-1)
	if status(err) == http.StatusRequestedRangeNotSatisfiable {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, size))
}

// Read implements io.Reader. A broken connection never gives io.ErrUnexpectedEOF, which would mean a truncated object.
func (d *download) Read(p []byte) (int, error) {
	d.stalled.Reset(timeout)
	defer d.stalled.Stop()
	var n int
	var broken, refused error
	err := d.repeat(func(err error) bool { return err != io.EOF && refused == nil }, func() error {
		if broken != nil {
			var body io.ReadCloser
			if body, refused = d.resume(d.next); refused != nil { // the library has already repeated this request
				return refused
			}
			_ = d.body.Close() // it has failed already
			d.body = body
		}
		n, broken = d.body.Read(p)
		if d.next += int64(n); n > 0 && broken != io.EOF {
			return nil // after an error, the next read fails again
		}
		return broken
	})
	if err != nil && err != io.EOF {
		return 0, fmt.Errorf("the download breaks off after %d bytes: %v", d.next, err)
	}
	return n, err
}

// Close implements io.Closer.
func (d *download) Close() error {
	defer d.stop()
	return d.body.Close()
}
