package buckettest

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tandem/node/data/bucket"
)

// Server is an S3 server that keeps the bucket "calls" in memory. So that paging is tested, each listing begins with an
// empty page, and a folder is listed one object at a time. The zero value is ready for use.
type Server struct {
	// Down makes the server answer every request with status 503.
	Down atomic.Bool
	// Versioned makes the bucket keep the old versions of replaced and deleted objects.
	Versioned atomic.Bool
	// Hosted puts the bucket's name into the host name, so that the whole path is an object's key.
	Hosted bool
	// SessionToken is the token that requests must carry.
	SessionToken string
	// Intercept sees each request first, unless it is nil. It returns true if it has answered the request.
	Intercept func(http.ResponseWriter, *http.Request) bool

	mu      sync.Mutex           // guards the fields below
	objects map[string][]version // by key; oldest version first, never empty
	serial  int                  // of the latest version
}

// version is one version of an object. A delete marker has no content.
type version struct {
	id      string
	serial  int
	content []byte
}

// Bucket returns a client that reaches the server without a network.
func (s *Server) Bucket() bucket.Bucket {
	b := client("http://s3.example.com/calls/site", s)
	if b.SessionToken = s.SessionToken; s.Hosted {
		b.URL = "http://calls.s3.example.com/site"
	}
	return b
}

// Hidden returns the number of old versions and delete markers.
func (s *Server) Hidden() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, versions := range s.objects {
		if n += len(versions); s.current(key) != nil {
			n--
		}
	}
	return n
}

// Hide deletes an object as a client that knows nothing of versions does. The name is relative to the client's folder.
func (s *Server) Hide(name string) { s.change(http.Header{}, "site/"+name, nil) }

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

// Refuse answers a request with an error of the S3 API.
func Refuse(w http.ResponseWriter, status int, code string) {
	http.Error(w, "<Error><Code>"+code+"</Code></Error>", status)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.Intercept != nil && s.Intercept(w, r) {
		return
	}
	body, _ := io.ReadAll(r.Body) // a truncated body has the wrong hash
	key, inBucket := strings.CutPrefix(r.URL.Path, "/calls/")
	if s.Hosted {
		key, inBucket = strings.CutPrefix(r.URL.Path, "/")
	}
	switch query := r.URL.Query(); {
	case s.Down.Load():
		Refuse(w, http.StatusServiceUnavailable, "ServiceUnavailable")
	case !strings.Contains(r.Header.Get("Authorization"), "Credential=tandem/") || r.Header.Get("X-Amz-Security-Token") != s.SessionToken:
		Refuse(w, http.StatusForbidden, "InvalidAccessKeyId")
	case r.Header.Get("X-Amz-Content-Sha256") != fmt.Sprintf("%x", sha256.Sum256(body)):
		Refuse(w, http.StatusBadRequest, "XAmzContentSHA256Mismatch")
	case !inBucket && r.URL.Path == "/":
		fmt.Fprint(w, "<ListAllMyBucketsResult></ListAllMyBucketsResult>")
	case !inBucket:
		Refuse(w, http.StatusNotFound, "NoSuchBucket")
	case key == "" && query.Has("versioning"):
		s.Versioned.Store(true)
	case key == "" && query.Has("versions"):
		s.listVersions(w, query)
	case key == "":
		s.list(w, query)
	case r.Method == http.MethodPut:
		s.change(w.Header(), key, body)
	case r.Method == http.MethodDelete && query.Has("versionId"):
		s.deleteVersion(key, query.Get("versionId"))
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodDelete:
		s.change(w.Header(), key, nil)
		w.WriteHeader(http.StatusNoContent)
	default:
		s.get(w, r, key)
	}
}

// current returns the content of an object, or nil. The caller must hold s.mu.
func (s *Server) current(key string) []byte {
	if versions := s.objects[key]; len(versions) > 0 {
		return versions[len(versions)-1].content
	}
	return nil
}

func (s *Server) get(w http.ResponseWriter, r *http.Request, key string) {
	s.mu.Lock()
	content := s.current(key)
	s.mu.Unlock()
	if content == nil {
		Refuse(w, http.StatusNotFound, "NoSuchKey")
		return
	}
	w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sha256.Sum256(content)))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
}

// change replaces an object, or deletes it if content is nil.
func (s *Server) change(response http.Header, key string, content []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.objects == nil {
		s.objects = map[string][]version{}
	}
	switch s.serial++; {
	case s.Versioned.Load():
		v := version{strconv.Itoa(s.serial), s.serial, content}
		s.objects[key] = append(s.objects[key], v)
		if response.Set("X-Amz-Version-Id", v.id); content == nil {
			response.Set("X-Amz-Delete-Marker", "true")
		}
	case content == nil:
		delete(s.objects, key)
	default:
		s.objects[key] = []version{{"null", s.serial, content}}
	}
}

func (s *Server) deleteVersion(key, id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if left := slices.DeleteFunc(s.objects[key], func(v version) bool { return v.id == id }); len(left) > 0 {
		s.objects[key] = left
	} else {
		delete(s.objects, key)
	}
}

// keys returns the sorted keys for a listing, starting at a key. The caller must hold s.mu.
func (s *Server) keys(prefix, from string) []string {
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(s.objects)), func(k string) bool { return !strings.HasPrefix(k, prefix) || k < from })
	slices.Sort(keys)
	return keys
}

// list answers ListObjectsV2. A continuation token is ">" and the last key of the previous page.
func (s *Server) list(w io.Writer, query url.Values) {
	s.mu.Lock()
	defer s.mu.Unlock()
	token, prefix, size := query.Get("continuation-token"), query.Get("prefix"), 1000
	after := cmp.Or(strings.TrimPrefix(token, ">"), query.Get("start-after"))
	keys := slices.DeleteFunc(s.keys(prefix, after), func(k string) bool { return k == after || s.current(k) == nil })
	if token == "" {
		size = 0
	} else if strings.HasSuffix(prefix, "/") {
		size = 1
	}
	fmt.Fprint(w, "<ListBucketResult>")
	for _, after = range keys[:min(len(keys), size)] {
		fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", after)
	}
	if len(keys) > size {
		fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>&gt;%s</NextContinuationToken>", after)
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

// listVersions answers ListObjectVersions, two entries at a time. Its version marker is the serial of the last entry.
func (s *Server) listVersions(w io.Writer, query url.Values) {
	s.mu.Lock()
	defer s.mu.Unlock()
	from, left := query.Get("key-marker"), 2
	before, _ := strconv.Atoi(query.Get("version-id-marker"))
	fmt.Fprint(w, "<ListVersionsResult>")
	defer fmt.Fprint(w, "</ListVersionsResult>")
	for _, key := range s.keys(query.Get("prefix"), from) {
		for i, v := range slices.Backward(s.objects[key]) {
			if key == from && v.serial >= before {
				continue
			}
			kind := "Version"
			if v.content == nil {
				kind = "DeleteMarker"
			}
			fmt.Fprintf(w, "<%s><Key>%s</Key><VersionId>%s</VersionId><IsLatest>%v</IsLatest></%[1]s>", kind, key, v.id, i == len(s.objects[key])-1)
			if left--; left == 0 {
				fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextKeyMarker>%s</NextKeyMarker><NextVersionIdMarker>%d</NextVersionIdMarker>", key, v.serial)
				return
			}
		}
	}
}
