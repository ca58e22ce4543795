package bucket_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"tandem/node/data/bucket"
	"tandem/node/data/bucket/buckettest"
)

func TestStorageStreams(t *testing.T) {
	content := bytes.Repeat([]byte("tandem"), 1<<20)
	for _, b := range []bucket.Bucket{buckettest.Start(t), new(buckettest.Server).Bucket()} {
		if _, err := b.Open(t.Context(), "large"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a missing object: %v", err)
		}
		if err := b.Put(t.Context(), "large", bytes.NewReader(content), int64(len(content))); err != nil {
			t.Fatal(err)
		}
		r, err := b.Open(t.Context(), "large")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); errors.Join(err, r.Close()) != nil || !bytes.Equal(got, content) {
			t.Errorf("read %d bytes: %v", len(got), err)
		}
		b.AccessKey = "wrong"
		if _, err := b.Open(t.Context(), "large"); err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a wrong key: %v", err)
		}
	}
}

func put(t *testing.T, b bucket.Bucket, name, content string) error {
	return b.Put(t.Context(), name, strings.NewReader(content), int64(len(content)))
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func expectNames(t *testing.T, b bucket.Bucket, prefix, after string, want ...string) {
	t.Helper()
	if got, err := b.List(t.Context(), prefix, after); err != nil || !slices.Equal(got, want) {
		t.Errorf("%s lists %q after %q as %q, %v; want %q", b.URL, prefix, after, got, err, want)
	}
}

// exercise uses every operation on a bucket that has no names that begin with "a".
func exercise(t *testing.T, b bucket.Bucket) {
	t.Helper()
	b.Proofs = new(bucket.Proofs)
	must(t, put(t, b, "a/1", "old"), put(t, b, "a/1", "new"), put(t, b, "a/10", ""), put(t, b, "a/2", "two"))
	expectNames(t, b, "a/", "", "a/1", "a/10", "a/2")
	expectNames(t, b, "a", "a/1", "a/10", "a/2")
	if got, err := b.Get(t.Context(), "a/1", 1, 10); err != nil || string(got) != "ew" {
		t.Errorf("%s: read %q, %v", b.URL, got, err)
	}
	must(t, b.Delete(t.Context(), "a/1"), b.Delete(t.Context(), "a/1"), b.Prune(t.Context(), "a", "", func(string) bool { return true }))
	expectNames(t, b, "a", "", "a/10", "a/2")
	expectNames(t, b, "tandem-test", "")
}

// transport is a function that serves as an http.RoundTripper.
type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestURLStyles(t *testing.T) {
	for url, hosted := range map[string]bool{
		"http://storage:9000/calls":                                    false,
		"http://[::1]:9000/calls/a/b/":                                 false,
		"https://minio.s3.example.com/calls/site":                      false,
		"https://s3.eu-central-1.amazonaws.com/calls/site":             false,
		"https://s3.dualstack.eu-central-1.amazonaws.com/calls":        false,
		"https://storage.googleapis.com/calls":                         false,
		"https://calls.oss-cn-hangzhou.aliyuncs.com/site":              true,
		"https://calls.obs.cn-north-4.myhuaweicloud.com/site/a":        true,
		"https://calls.storage.example.com:8443":                       true,
		"https://calls.storage.example.com/v1":                         true,
		"https://calls.storage.googleapis.com/site":                    true,
		"https://s3-calls.s3.eu-central-1.amazonaws.com/site":          true,
		"https://calls.s3.dualstack.eu-central-1.amazonaws.com/site/a": true,
	} {
		s := &buckettest.Server{Hosted: hosted, SessionToken: "temporary"}
		s.Versioned.Store(true)
		s.Intercept = func(_ http.ResponseWriter, r *http.Request) bool { // the server is in memory, whatever the host
			if want := strings.TrimSuffix(url, "/") + "/"; r.Method == http.MethodPut && !strings.HasPrefix(r.URL.String(), want) {
				t.Errorf("an upload for %s went to %s", url, r.URL)
			}
			return false
		}
		b := s.Bucket()
		b.URL = url
		if exercise(t, b); s.Hidden() > 0 {
			t.Errorf("%s keeps %d old versions", url, s.Hidden())
		}
	}
	for _, url := range []string{"https://storage", "https://s3.example.com", "https://s3.example.com/calls?a=b", "https://s3.example.com/calls/a b", "ftp://s3.example.com/calls"} {
		if (bucket.Bucket{URL: url}).Validate() == nil {
			t.Errorf("%s is accepted", url)
		}
	}
}

// The consoles of providers create a folder as an empty object, which a listing in path style would download.
func TestHostedFolderIsAnObject(t *testing.T) {
	b := (&buckettest.Server{Hosted: true}).Bucket()
	root := b
	root.URL = strings.TrimSuffix(b.URL, "site")
	must(t, put(t, root, "site/", ""))
	exercise(t, b)
}

func TestLongListing(t *testing.T) {
	b := new(buckettest.Server).Bucket()
	var names []string
	for i := range 1002 {
		names = append(names, fmt.Sprintf("log-%04d", i))
		must(t, put(t, b, names[i], "x"))
	}
	expectNames(t, b, "log-", "", names[:1000]...)
	expectNames(t, b, "log-", names[999], names[1000:]...)
}

func TestFaultsAreNotResults(t *testing.T) {
	for name, answer := range map[string]func(http.ResponseWriter){
		"a proxy's page":   func(w http.ResponseWriter) { http.Error(w, "<html>no route</html>", http.StatusNotFound) },
		"no bucket":        func(w http.ResponseWriter) { buckettest.Refuse(w, http.StatusNotFound, "NoSuchBucket") },
		"an outage":        func(w http.ResponseWriter) { buckettest.Refuse(w, http.StatusServiceUnavailable, "SlowDown") },
		"a redirect":       func(w http.ResponseWriter) { w.Header().Set("Location", "/"); w.WriteHeader(http.StatusFound) },
		"another document": func(w http.ResponseWriter) { fmt.Fprint(w, "<html></html>") },
		"half a listing":   func(w http.ResponseWriter) { fmt.Fprint(w, "<ListBucketResult>") },
		"no token": func(w http.ResponseWriter) {
			fmt.Fprint(w, "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>")
		},
		"endless pages": func(w http.ResponseWriter) {
			time.Sleep(7 * time.Second)
			fmt.Fprint(w, "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>x</NextContinuationToken></ListBucketResult>")
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := (&buckettest.Server{Intercept: func(w http.ResponseWriter, _ *http.Request) bool { answer(w); return true }}).Bucket()
			if names, err := b.List(t.Context(), "", ""); err == nil || errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s: listed %q, %v", name, names, err)
			}
			if _, err := b.Get(t.Context(), "a", 1, 1); err == nil || errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s: a download gave %v", name, err)
			}
		})
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := new(buckettest.Server).Bucket().List(ctx, "", ""); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled listing: %v", err)
	}
}

// breakOff makes a response end with an error after n bytes.
func breakOff(res *http.Response, n int64) {
	res.Body = io.NopCloser(io.MultiReader(io.LimitReader(res.Body, n), iotest.ErrReader(io.ErrUnexpectedEOF)))
}

func TestRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, requests := new(buckettest.Server), 0
		s.Versioned.Store(true)
		s.Intercept = func(w http.ResponseWriter, _ *http.Request) bool {
			status := map[int]int{1: http.StatusServiceUnavailable, 2: http.StatusTooManyRequests}[requests%4]
			if status != 0 {
				buckettest.Refuse(w, status, "")
			}
			return status != 0
		}
		b := s.Bucket()
		b.Transport = transport(func(r *http.Request) (*http.Response, error) {
			requests++
			res, err := s.RoundTrip(r)
			if requests%4 == 3 && r.Method == http.MethodGet {
				breakOff(res, 1)
			} else if requests%4 == 3 {
				return nil, io.ErrUnexpectedEOF // the server has carried out the request
			}
			return res, err
		})
		if exercise(t, b); s.Hidden() > 0 {
			t.Errorf("%d old versions remain", s.Hidden())
		}
	})
}

func TestBrokenDownload(t *testing.T) {
	s := new(buckettest.Server)
	b, each := s.Bucket(), int64(0)
	b.Transport = transport(func(r *http.Request) (*http.Response, error) {
		res, err := s.RoundTrip(r)
		if res.ContentLength > each {
			breakOff(res, each)
		}
		return res, err
	})
	const content = "a piece of the log"
	for _, c := range []struct {
		each      int64
		meanwhile string
		complete  bool
	}{{2, content, true}, {0, content, false}, {2, strings.ToUpper(content), false}} {
		each = c.each
		must(t, put(t, s.Bucket(), "a", content))
		r, err := b.Open(t.Context(), "a")
		must(t, err, put(t, s.Bucket(), "a", c.meanwhile))
		got, err := io.ReadAll(r)
		if must(t, r.Close()); (err == nil) != c.complete || c.complete && string(got) != content || errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%+v: read %q, %v", c, got, err)
		}
	}
}

func TestVersions(t *testing.T) {
	s, denied := new(buckettest.Server), false
	s.Intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if denied && r.URL.Query().Has("versionId") {
			buckettest.Refuse(w, http.StatusForbidden, "AccessDenied")
			return true
		}
		return false
	}
	b, ctx := s.Bucket(), t.Context()
	b.Proofs = new(bucket.Proofs)
	expect := func(hidden int, errs ...error) {
		t.Helper()
		if must(t, errs...); s.Hidden() != hidden {
			t.Fatalf("%d hidden versions, want %d", s.Hidden(), hidden)
		}
	}
	expect(0, put(t, b, "a", "1"), put(t, b, "b", "1"), put(t, b, "c", "1"), put(t, b, "d", "1"), put(t, b, "e", "1"), put(t, b, "f", "1"))
	s.Versioned.Store(true) // after the test of the bucket
	expect(0, put(t, b, "a", "2"), b.Delete(ctx, "b"))

	b.Proofs = new(bucket.Proofs)
	s.Hide("c")
	s.Hide("d")
	s.Hide("e")
	expect(4, b.Prune(ctx, "", "e", func(name string) bool { return name != "d" }))
	denied = true
	for _, err := range []error{put(t, b, "a", "3"), b.Delete(ctx, "f"), b.Prune(ctx, "d", "", func(string) bool { return true })} {
		if err == nil || !strings.Contains(err.Error(), "s3:DeleteObjectVersion") {
			t.Errorf("without the right to delete versions: %v", err)
		}
	}
	expectNames(t, b, "", "", "a", "f") // the caller finds f again
	denied = false
	expect(0, b.Prune(ctx, "", "", func(string) bool { return true }))
	if got, err := b.Get(ctx, "a", 0, 1); err != nil || string(got) != "3" {
		t.Errorf("the current version: %q, %v", got, err)
	}
}

// A bucket without versions needs no permissions for them, even if its server names versions.
func TestNoVersions(t *testing.T) {
	for version, status := range map[string]int{"": http.StatusForbidden, "null": http.StatusForbidden, "7e": http.StatusNotImplemented} {
		exercise(t, (&buckettest.Server{Intercept: func(w http.ResponseWriter, r *http.Request) bool {
			if w.Header().Set("X-Amz-Version-Id", version); r.URL.Query().Has("versions") {
				buckettest.Refuse(w, status, "")
				return true
			}
			return false
		}}).Bucket())
	}
}

func TestProof(t *testing.T) {
	for _, c := range []struct{ request, answer, want string }{
		{"PUT", "denied", "cannot store"}, {"PUT", "", "cannot list"},
		{"LIST", "denied", "cannot list"}, {"LIST", "<ListBucketResult/>", "cannot list"},
		{"GET", "denied", "cannot read"}, {"GET", "other", "cannot read"},
		{"DELETE", "denied", "cannot delete"}, {"DELETE", "", "cannot delete"},
	} {
		synctest.Test(t, func(t *testing.T) {
			broken := true
			s := &buckettest.Server{Intercept: func(w http.ResponseWriter, r *http.Request) bool {
				request := r.Method
				if r.URL.Query().Has("list-type") {
					request = "LIST"
				}
				if !broken || request != c.request {
					return false
				} else if c.answer == "denied" {
					buckettest.Refuse(w, http.StatusForbidden, "AccessDenied")
				} else {
					fmt.Fprint(w, c.answer)
				}
				return true
			}}
			b := s.Bucket()
			b.Proofs = new(bucket.Proofs)
			fails := func(name string) {
				t.Helper()
				if err := put(t, b, name, "x"); err == nil || !strings.Contains(err.Error(), c.want) {
					t.Errorf("%+v: %v", c, err)
				}
			}
			fails("a")
			fails("b")
			broken = false
			must(t, put(t, b, "c", "x"))
			expectNames(t, b, "", "", "c")
			broken = true
			time.Sleep(time.Hour)
			if fails("d"); c.request != "DELETE" {
				must(t, b.Delete(t.Context(), "c"))
			}
		})
	}
}
