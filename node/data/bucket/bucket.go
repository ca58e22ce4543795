// Package bucket stores objects in S3-compatible storage. It uses four operations of the S3 API with path-style URLs,
// and signs them with AWS Signature Version 4. It never retries a request or follows a redirect.
//
//	b := bucket.Bucket{URL: "https://s3.example.com/bucket/folder", AccessKey: id, SecretKey: secret, Transport: t}
//	err := b.Put(ctx, "name", file, size)
package bucket

import (
	"cmp"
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
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

const (
	// timeout is the time limit of an S3 request. For an upload, the time needed to send the data at the rate
	// slowestUpload (bytes per second) is added.
	timeout       = 30 * time.Second
	slowestUpload = 100_000
	// maxAnswer limits the size of a response in bytes.
	maxAnswer = 4 << 20
)

// Bucket is a folder in an S3 bucket.
type Bucket struct {
	URL                  string // SCHEME://HOST[:PORT]/BUCKET[/FOLDER]
	Region               string // empty means us-east-1
	AccessKey, SecretKey string
	Transport            http.RoundTripper
}

// Validate returns an error if the URL names no bucket.
func (b Bucket) Validate() error {
	_, _, err := b.locate()
	return err
}

// locate splits the URL into the bucket's URL and the prefix of all object keys.
func (b Bucket) locate() (root *url.URL, folder string, err error) {
	u, err := url.Parse(b.URL)
	if err != nil || u.RawQuery != "" || strings.Trim(u.Path, "/") == "" || u.EscapedPath() != u.Path {
		return nil, "", errors.New("must have the form https://HOST/BUCKET or https://HOST/BUCKET/FOLDER, without special characters")
	}
	name, folder, _ := strings.Cut(strings.Trim(u.Path, "/")+"/", "/")
	u.Path = "/" + name
	return u, folder, nil
}

// Put stores an object, or replaces it. The storage verifies the SHA-256 sum of the content.
func (b Bucket) Put(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	_, err := b.do(ctx, operation{method: http.MethodPut, name: name, body: io.NewSectionReader(content, 0, size)})
	return err
}

// Get returns up to size bytes of an object, starting at an offset. It returns no bytes beyond the end of the object.
func (b Bucket) Get(ctx context.Context, name string, offset, size int64) ([]byte, error) {
	return b.do(ctx, operation{method: http.MethodGet, name: name, span: fmt.Sprintf("bytes=%d-%d", offset, offset+size-1)})
}

// Open starts to download an object of any size. The error matches fs.ErrNotExist if the object does not exist. A read
// fails if ctx ends or the storage sends nothing for 30 seconds.
func (b Bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	stalled := time.AfterFunc(timeout, cancel)
	defer stalled.Stop()
	body, err := b.send(ctx, operation{method: http.MethodGet, name: name})
	if err != nil {
		cancel()
		return nil, err
	}
	return download{body, stalled, cancel}, nil
}

// download is the body of a response, with a time limit on each read.
type download struct {
	body    io.ReadCloser
	stalled *time.Timer
	cancel  context.CancelFunc
}

func (d download) Read(p []byte) (int, error) {
	d.stalled.Reset(timeout)
	defer d.stalled.Stop()
	return d.body.Read(p)
}

func (d download) Close() error {
	defer d.cancel()
	return d.body.Close()
}

// Delete removes an object. It succeeds if the object does not exist.
func (b Bucket) Delete(ctx context.Context, name string) error {
	_, err := b.do(ctx, operation{method: http.MethodDelete, name: name})
	return err
}

// List returns up to 1,000 object names that begin with prefix, in sorted order. If after is not empty, the list starts
// after that name.
func (b Bucket) List(ctx context.Context, prefix, after string) (names []string, err error) {
	_, folder, _ := b.locate() // do reports the error
	query := url.Values{"list-type": {"2"}, "prefix": {folder + prefix}}
	if after != "" {
		query.Set("start-after", folder+after)
	}
	answer, err := b.do(ctx, operation{method: http.MethodGet, query: query})
	if err != nil {
		return nil, err
	}
	var result struct {
		XMLName xml.Name `xml:"ListBucketResult"`
		Keys    []string `xml:"Contents>Key"`
	}
	if err := xml.Unmarshal(answer, &result); err != nil {
		return nil, fmt.Errorf("the server's list of objects is malformed: %w", err)
	}
	for _, key := range result.Keys {
		names = append(names, strings.TrimPrefix(key, folder))
	}
	return names, nil
}

// operation is one request to the storage.
type operation struct {
	method string
	name   string // the object; empty for the bucket
	query  url.Values
	span   string            // the Range header
	body   *io.SectionReader // may be nil
}

func (b Bucket) do(ctx context.Context, op operation) ([]byte, error) {
	limit := timeout
	if op.body != nil {
		limit += time.Duration(op.body.Size()/slowestUpload) * time.Second
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	body, err := b.send(ctx, op)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, maxAnswer))
}

// send sends a request and returns the body of a successful response.
func (b Bucket) send(ctx context.Context, op operation) (io.ReadCloser, error) {
	req, err := b.request(ctx, op)
	if err != nil {
		return nil, err
	}
	res, err := b.Transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if res.StatusCode/100 == 2 {
		return res.Body, nil
	}
	defer res.Body.Close()
	if op.span != "" && res.StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return http.NoBody, nil
	}
	var problem struct{ Code string }
	_ = xml.NewDecoder(io.LimitReader(res.Body, maxAnswer)).Decode(&problem) // without a code, the status must do
	err = fmt.Errorf("the storage answered %s with status %d %.64q", op.method, res.StatusCode, problem.Code)
	if problem.Code == "NoSuchKey" {
		err = fmt.Errorf("%w: %w", err, fs.ErrNotExist)
	}
	return nil, err
}

// request builds and signs the HTTP request of an operation.
func (b Bucket) request(ctx context.Context, op operation) (*http.Request, error) {
	u, folder, err := b.locate()
	if err != nil {
		return nil, fmt.Errorf("the URL %w", err)
	}
	u.RawQuery = op.query.Encode()
	if op.name != "" {
		u.Path += "/" + folder + op.name
	}
	req, err := http.NewRequestWithContext(ctx, op.method, u.String(), nil)
	if err != nil {
		return nil, err
	}
	hash := sha256.New()
	if op.body != nil && op.body.Size() > 0 {
		if _, err := io.Copy(hash, op.body); err != nil {
			return nil, err
		}
		req.Body, req.ContentLength = io.NopCloser(io.NewSectionReader(op.body, 0, op.body.Size())), op.body.Size()
	}
	sum := hex.EncodeToString(hash.Sum(nil))
	if req.Header.Set("X-Amz-Content-Sha256", sum); op.span != "" {
		req.Header.Set("Range", op.span)
	}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true }) // S3 escapes a path only once
	keys := aws.Credentials{AccessKeyID: b.AccessKey, SecretAccessKey: b.SecretKey}
	return req, signer.SignHTTP(ctx, keys, req, sum, "s3", cmp.Or(b.Region, "us-east-1"), time.Now())
}
