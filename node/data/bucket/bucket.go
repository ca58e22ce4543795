// Package bucket stores objects in S3-compatible storage, with the library minio-go. It repeats a request after a broken
// connection or a temporary error, and leaves no old versions of the objects that it replaces or deletes. It never
// follows a redirect, and never looks for credentials.
//
// An error matches fs.ErrNotExist only if the storage itself has said that the object does not exist. Any other error
// says nothing about the object.
//
//	b := bucket.Bucket{URL: "https://s3.example.com/bucket/folder", AccessKey: id, SecretKey: secret, Transport: t}
//	err := b.Put(ctx, "name", file, size)
package bucket

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// timeout is the time limit of an S3 request with its repetitions. For an upload, the time needed to send the data at
	// the rate slowestUpload (bytes per second) is added.
	timeout       = 30 * time.Second
	slowestUpload = 100_000
	// attempts is how often a request is sent. The pauses between the attempts are random, and grow up to a second.
	attempts = 6
	// pageSize is the largest number of entries in one response to a listing, and in the result of [Bucket.List].
	pageSize = 1000
)

// Bucket is a folder in an S3 bucket.
type Bucket struct {
	URL                  string // SCHEME://HOST[:PORT]/BUCKET[/FOLDER] or SCHEME://BUCKET.HOST[:PORT][/FOLDER]
	Region               string // empty means the region in the name of an Amazon host, or us-east-1
	AccessKey, SecretKey string
	SessionToken         string // only for temporary credentials
	Transport            http.RoundTripper
	// Proofs makes Put fail until the storage has passed a test. It must be set if anything relies on the uploads.
	Proofs *Proofs
}

// Validate returns an error if the URL names no bucket.
func (b Bucket) Validate() error {
	_, err := b.readings(b.Transport)
	return err
}

// Put stores an object, or replaces it and deletes its old versions. The storage verifies the SHA-256 sum of the content.
func (b Bucket) Put(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	c, err := b.client()
	if err != nil {
		return err
	}
	if c.versioned, err = b.Proofs.prove(ctx, b); err != nil {
		return err
	}
	return c.put(ctx, name, io.NewSectionReader(content, 0, size))
}

// Get returns up to size bytes of an object, starting at an offset. It returns no bytes beyond the end of the object.
func (b Bucket) Get(ctx context.Context, name string, offset, size int64) ([]byte, error) {
	c, err := b.client()
	if err != nil {
		return nil, err
	}
	return c.get(ctx, name, offset, size)
}

// Open starts to download an object of any size. The error matches fs.ErrNotExist if the object does not exist. After a
// broken connection, the download continues where it was. A read fails if ctx ends or the storage sends nothing for 30
// seconds.
func (b Bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	c, err := b.client()
	if err != nil {
		return nil, err
	}
	return c.open(ctx, name, 0, toEnd)
}

// Delete removes an object with all its versions. It succeeds if the object does not exist.
func (b Bucket) Delete(ctx context.Context, name string) error {
	c, err := b.client()
	if err != nil {
		return err
	}
	c.versioned, _ = b.Proofs.prove(ctx, b) // a full bucket fails the test, and only deletions make room
	return c.delete(ctx, name)
}

// List returns the first 1,000 object names that begin with prefix, in sorted order. If after is not empty, the list
// starts after that name. A shorter list is complete.
func (b Bucket) List(ctx context.Context, prefix, after string) (names []string, err error) {
	c, err := b.client()
	if err != nil {
		return nil, err
	}
	return c.names(ctx, prefix, after)
}

// Prune deletes what a versioned bucket still holds of replaced and deleted objects, and leaves all current objects
// alone. It considers the names that begin with prefix, sort before the name end unless that is empty, and for which
// unneeded returns true. Such versions remain after an interruption, and after Tandem 0.1.0 has used the bucket.
func (b Bucket) Prune(ctx context.Context, prefix, end string, unneeded func(name string) bool) error {
	c, err := b.client()
	if err != nil {
		return err
	}
	if versioned, err := b.Proofs.prove(ctx, b); !versioned && b.Proofs != nil {
		return err
	}
	return c.unlessUnversioned(c.deleteVersions(ctx, prefix, end, func(v minio.ObjectInfo) bool { return hidden(v) && unneeded(v.Key) }))
}
