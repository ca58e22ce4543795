package recording

import (
	"bytes"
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
	"testing"
	"time"

	"tandem/node/data/bucket"
)

// fakeStorage is an S3 server with the bucket "calls". It lists one object at a time, so that paging is tested.
type fakeStorage struct {
	mu      sync.Mutex // guards objects
	objects map[string][]byte
}

func (f *fakeStorage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	body, _ := io.ReadAll(r.Body)
	key, isObject := strings.CutPrefix(r.URL.Path, "/calls/")
	switch {
	case !strings.Contains(r.Header.Get("Authorization"), "Credential=tandem/") || r.Header.Get("X-Amz-Content-Sha256") != fmt.Sprintf("%x", sha256.Sum256(body)):
		http.Error(w, "<Error><Code>InvalidAccessKeyId</Code></Error>", http.StatusForbidden)
	case !isObject:
		keys := slices.DeleteFunc(slices.Sorted(maps.Keys(f.objects)), func(k string) bool {
			return !strings.HasPrefix(k, r.FormValue("prefix")) || k <= r.FormValue("start-after")
		})
		if strings.HasSuffix(r.FormValue("prefix"), "/") {
			keys = keys[:min(len(keys), 1)]
		}
		fmt.Fprint(w, "<ListBucketResult>")
		for _, k := range keys {
			fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", k)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case r.Method == http.MethodPut:
		f.objects[key] = body
	case r.Method == http.MethodDelete:
		delete(f.objects, key)
	case f.objects[key] == nil:
		http.NotFound(w, r)
	default:
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.objects[key]))
	}
}

// storage starts an S3 server. It is SeaweedFS if TANDEM_WEED names that program, as in "make s3", and otherwise a fake.
func storage(t *testing.T) bucket.Bucket {
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	b := bucket.Bucket{URL: "http://127.0.0.1:8333/calls/site", AccessKey: "tandem", SecretKey: "a secret", Transport: transport}
	program := os.Getenv("TANDEM_WEED")
	if program == "" {
		server := httptest.NewServer(&fakeStorage{objects: map[string][]byte{}})
		t.Cleanup(server.Close)
		b.URL = server.URL + "/calls/site"
		return b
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

// A finished part moves to the storage, is played from there when its node is dead, and expires there.
func TestStorage(t *testing.T) {
	w, good, ctx := newWorld(t), storage(t), t.Context()
	if err := good.Put(ctx, "0-foreign", strings.NewReader("x"), 1); err != nil {
		t.Fatal(err)
	}
	tap := w.n1.start()
	for w.cdr.Duration < 40*time.Second { // more than one block
		w.speak(tap, w.cdr.Duration)
		if w.cdr.Duration += 20 * time.Millisecond; w.cdr.Duration%time.Second == 0 {
			w.n1.flush()
		}
	}
	maintain := func(b bucket.Bucket, done uint64, waiting int, problem string) {
		t.Helper()
		w.archives = []Archive{{Sink: "old", Paused: true, Bucket: good}, {Sink: "s3", Bucket: b}}
		w.n1.Maintain(ctx)
		if u := w.n1.Uploads("s3"); u.Done != done || u.Waiting != waiting || !strings.Contains(u.Error, problem) || problem == "" && u.Error != "" {
			t.Fatalf("uploads: %+v", u)
		}
	}
	maintain(good, 0, 0, "") // the part is not finished
	tap.Close()
	w.n1.flush()
	bad := good
	bad.AccessKey = "wrong"
	maintain(bad, 0, 1, "InvalidAccessKeyId")
	before := w.n2.Find(ctx, &w.cdr)
	maintain(good, 1, 0, "")
	w.n1.dead.Store(true)
	before.archives = w.archives
	for _, found := range []*Found{before, w.n2.Find(ctx, &w.cdr)} {
		var wav bytes.Buffer
		if err := found.WriteWAV(ctx, &wav); err != nil || loudness(wav.Bytes()) != strings.Repeat("#", 40) || w.n1.Stats().Bytes != 0 {
			t.Fatalf("played %s, %v; %+v", loudness(wav.Bytes()), err, w.n1.Stats())
		}
	}
	for _, days := range []time.Duration{29, 31} {
		w.ahead.Store(int64(days * 24 * time.Hour))
		w.n2.lastSweep = time.Time{}
		if w.n2.Maintain(ctx); (w.n2.Find(ctx, &w.cdr).Parts() == 1) != (days == 29) || len(w.n2.cfg.Alarms.All()) > 0 {
			t.Errorf("wrong retention after %d days; alarms: %+v", days, w.n2.cfg.Alarms.All())
		}
	}
	if b, err := good.Get(ctx, "0-foreign", 0, 10); err != nil || string(b) != "x" {
		t.Errorf("another object: %q, %v", b, err)
	}
	if b, err := good.Get(ctx, "0-foreign", 1, 10); err != nil || len(b) > 0 {
		t.Errorf("beyond the end: %q, %v", b, err)
	}
}
