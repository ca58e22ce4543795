// Package buckettest provides S3 storage for tests: a server that keeps its objects in memory and can simulate faults,
// or a real SeaweedFS process. It never uses a network other than loopback, and only tests may import it.
//
//	b := buckettest.Start(t)               // on a TCP port; real SeaweedFS in "make s3"
//	b := new(buckettest.Server).Bucket()   // without sockets, for virtual time
package buckettest

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"tandem/node/data/bucket"
	"tandem/node/host/outbound"
)

func client(folder string, transport http.RoundTripper) bucket.Bucket {
	return bucket.Bucket{URL: folder, AccessKey: "tandem", SecretKey: "a secret", Transport: transport}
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
	transport := outbound.Transport(outbound.Config{Idle: 2})
	t.Cleanup(transport.CloseIdleConnections)
	program := os.Getenv("TANDEM_WEED")
	if program == "" {
		server := httptest.NewServer(&Server{})
		t.Cleanup(server.Close)
		return client(server.URL+"/calls/site", transport)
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
	b := client("http://127.0.0.1:8333/calls/site", transport)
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
