package bucket

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7"
)

// maxListing limits the size of one page of a listing, in bytes.
const maxListing = 4 << 20

// client carries out one operation of a [Bucket], on one goroutine. It is also the library's HTTP transport, so that it
// sees what the library does not report.
type client struct {
	reading             // for the requests about one object
	readings  []reading // for listings
	transport http.RoundTripper
	upload    *io.SectionReader // the content of the latest PUT
	versioned bool              // the storage has named a version
	marked    bool              // the storage has answered a deletion with a delete marker
}

func (b Bucket) client() (_ *client, err error) {
	c := &client{transport: b.Transport}
	if c.readings, err = b.readings(c); err != nil {
		return nil, fmt.Errorf("the URL %w", err)
	}
	c.reading = c.readings[0]
	return c, nil
}

// RoundTrip implements http.RoundTripper.
func (c *client) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Body != nil { // net/http may still be reading the body of the previous attempt
		req = req.Clone(req.Context())
		req.Body = io.NopCloser(io.NewSectionReader(c.upload, 0, c.upload.Size()))
	}
	res, err := c.transport.RoundTrip(req)
	if err != nil || res.StatusCode/100 != 2 {
		return res, err
	}
	version := res.Header.Get("X-Amz-Version-Id")
	c.marked = c.marked || res.Header.Get("X-Amz-Delete-Marker") == "true"
	c.versioned = c.versioned || c.marked || version != "" && version != "null"
	// The library fails a download unless it can parse these times, and a deletion unless it has this status.
	res.Header.Set("Last-Modified", time.Time{}.Format(http.TimeFormat))
	res.Header.Del("Expires")
	switch query := req.URL.Query(); {
	case req.Method == http.MethodDelete:
		res.StatusCode = http.StatusNoContent
	case query.Has("list-type"):
		return onlyDocument(res, "ListBucketResult")
	case query.Has("versions"):
		return onlyDocument(res, "ListVersionsResult")
	}
	return res, nil
}

// onlyDocument reads a response, and removes its body unless that is a whole XML document with the given root. The library
// would take any other document for an empty listing, and would not repeat a request whose response breaks off.
func onlyDocument(res *http.Response, root string) (*http.Response, error) {
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxListing))
	if err != nil {
		return nil, err
	}
	var document struct{ XMLName xml.Name }
	if xml.Unmarshal(body, &document) != nil || document.XMLName.Local != root {
		body = nil
	}
	res.Body = io.NopCloser(bytes.NewReader(body))
	return res, nil
}

func (c *client) put(ctx context.Context, name string, content *io.SectionReader) error {
	hash := sha256.New()
	if _, err := io.Copy(hash, content); err != nil {
		return err
	}
	c.upload = io.NewSectionReader(content, 0, content.Size())
	limited, cancel := context.WithTimeout(ctx, timeout+time.Duration(content.Size()/slowestUpload)*time.Second)
	defer cancel()
	whole := minio.PutObjectOptions{DisableContentSha256: true} // one sum for the whole content; not all servers take signed chunks
	_, err := c.s3.PutObject(limited, c.bucket, c.folder+name, content, content.Size(), "", hex.EncodeToString(hash.Sum(nil)), whole)
	if err != nil || !c.versioned {
		return describe(limited, http.MethodPut, err)
	}
	// The newest version stays even if it is not ours. Otherwise two uploads could delete each other.
	return c.unlessUnversioned(c.deleteVersionsOf(ctx, name, func(v minio.ObjectInfo) bool { return !v.IsLatest }))
}

func (c *client) delete(ctx context.Context, name string) error {
	every := func(minio.ObjectInfo) bool { return true }
	if c.versioned { // after a delete marker, no listing would lead the caller to try again
		if err := c.deleteVersionsOf(ctx, name, every); status(err) != http.StatusNotImplemented {
			return err
		}
	}
	if err := c.remove(ctx, name, ""); err != nil || !c.versioned {
		return err
	}
	return c.unlessUnversioned(c.deleteVersionsOf(ctx, name, every))
}

// remove sends one DELETE request. The version may be empty.
func (c *client) remove(ctx context.Context, name, version string) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := c.s3.RemoveObject(ctx, c.bucket, c.folder+name, minio.RemoveObjectOptions{VersionID: version})
	if err = describe(ctx, http.MethodDelete, err); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// refusal is an error response of the storage. It leaves out the server's message, which may repeat the credentials.
type refusal struct {
	request string
	status  int
	code    string
}

func (r refusal) Error() string {
	return fmt.Sprintf("the storage answered %s with status %d %.64q", r.request, r.status, r.code)
}

// Is matches fs.ErrNotExist if the object of the request does not exist.
func (r refusal) Is(target error) bool {
	return target == fs.ErrNotExist && (r.code == minio.NoSuchKey || r.code == minio.NoSuchVersion)
}

// status returns the HTTP status of a refusal, or 0 for any other error.
func status(err error) int {
	r, _ := errors.AsType[refusal](err)
	return r.status
}

// describe converts the library's error for a request that was made with ctx.
func describe(ctx context.Context, request string, err error) error {
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if answer, ok := errors.AsType[minio.ErrorResponse](err); ok && answer.StatusCode != 0 {
		if answer.XMLName.Local == "" { // the library has guessed the code, for example NoSuchKey from a proxy's page
			answer.Code = ""
		}
		return refusal{request, answer.StatusCode, answer.Code}
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err
	}
	return err
}

var errStalled = fmt.Errorf("the storage has sent nothing for %v", timeout)

// watch returns a context that ends with errStalled when the timer fires. The caller must call stop.
func watch(ctx context.Context) (_ context.Context, stalled *time.Timer, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stalled = time.AfterFunc(timeout, func() { cancel(errStalled) })
	return ctx, stalled, func() {
		stalled.Stop()
		cancel(nil)
	}
}
