// Package buckettest provides S3 storage for tests: a server that keeps its objects in memory and can simulate an
// outage, or a real SeaweedFS process. It never uses a network other than loopback, and only tests may import it.
//
//	b := buckettest.Start(t)               // on a TCP port; real SeaweedFS in "make s3"
//	b := new(buckettest.Server).Bucket()   // without sockets, for virtual time
package buckettest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tandem/node/data/bucket"
)

// Server is an S3 server that keeps the bucket "calls" in memory. It lists a folder one object at a time, so that
// paging is tested. The zero value is ready for use.
type Server struct {
	// Down makes the server answer every request with status 503.
	Down atomic.Bool

	mu      sync.Mutex // guards objects
	objects map[string][]byte
}

// Bucket returns a client that reaches the server without a network.
func (s *Server) Bucket() bucket.Bucket { return client("http://s3.example.com", s) }

func client(server string, transport http.RoundTripper) bucket.Bucket {
	return bucket.Bucket{URL: server + "/calls/site", AccessKey: "tandem", SecretKey: "a secret", Transport: transport}
}

// RoundTrip implements http.RoundTripper.
func (s *Server) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	if r = r.Clone(r.Context()); r.Body == nil {
		r.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w.Result(), nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a truncated body has the wrong hash
	key, isObject := strings.CutPrefix(r.URL.Path, "/calls/")
	switch {
	case s.Down.Load():
		http.Error(w, "<Error><Code>ServiceUnavailable</Code></Error>", http.StatusServiceUnavailable)
	case !strings.Contains(r.Header.Get("Authorization"), "Credential=tandem/") || r.Header.Get("X-Amz-Content-Sha256") != fmt.Sprintf("%x", sha256.Sum256(body)):
		http.Error(w, "<Error><Code>InvalidAccessKeyId</Code></Error>", http.StatusForbidden)
	case !isObject:
		fmt.Fprint(w, "<ListBucketResult>")
		for _, k := range s.list(r.FormValue("prefix"), r.FormValue("start-after")) {
			fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", k)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	default:
		switch content := s.apply(r.Method, key, body); {
		case r.Method != http.MethodGet:
		case content == nil:
			http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
		default:
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
		}
	}
}

func (s *Server) list(prefix, after string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(k string) bool {
		return !strings.HasPrefix(k, prefix) || k <= after
	})
	if strings.HasSuffix(prefix, "/") {
		keys = keys[:min(len(keys), 1)]
	}
	return keys
}

// apply applies a request to an object and returns the object's content.
func (s *Server) apply(method, key string, body []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch method {
	case http.MethodPut:
		if s.objects == nil {
			s.objects = map[string][]byte{}
		}
		s.objects[key] = body
	case http.MethodDelete:
		delete(s.objects, key)
	}
	return s.objects[key]
}

// T is the part of testing.TB that Start uses.
type T interface {
	Cleanup(func())
	Context() context.Context
	Fatal(...any)
	TempDir() string
}

// Start runs S3 storage on loopback until the test ends. The storage is SeaweedFS on its default ports if TANDEM_WEED
// names that program, as in "make s3", and otherwise a [Server].
func Start(t T) bucket.Bucket {
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	program := os.Getenv("TANDEM_WEED")
	if program == "" {
		server := httptest.NewServer(&Server{})
		t.Cleanup(server.Close)
		return client(server.URL, transport)
	}
	dir := t.TempDir()
	const users = `{"identities": [{"name": "t", "credentials": [{"accessKey": "tandem", "secretKey": "a secret"}], "actions": ["Admin"]}]}`
	if err := os.WriteFile(filepath.Join(dir, "s3.json"), []byte(users), 0o600); err != nil {
		t.Fatal(err)
	}
	weed := exec.CommandContext(t.Context(), program, "server", "-ip=127.0.0.1", "-dir=.", "-master.volumeSizeLimitMB=16", "-s3", "-s3.config=s3.json")
	weed.Dir = dir
	if err := weed.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = weed.Wait() })
	b := client("http://127.0.0.1:8333", transport)
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Second) {
		err := b.Put(t.Context(), "0-foreign", strings.NewReader("x"), 1) // the first upload creates the bucket
		if err == nil {
			return b
		}
		if time.Now().After(deadline) {
			t.Fatal("SeaweedFS does not start: ", err)
		}
	}
}
