package bucket_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/signer"

	"tandem/node/data/bucket/buckettest"
)

// In "make s3", this shows that a real server deletes versions as the mock does.
func TestStorageKeepsNoVersions(t *testing.T) {
	b := buckettest.Start(t)
	send := func(method, path, body string) []byte {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), method, strings.TrimSuffix(b.URL, "site")+path, strings.NewReader(body))
		must(t, err)
		req.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
		res, err := b.Transport.RoundTrip(signer.SignV4(*req, b.AccessKey, b.SecretKey, "", "us-east-1"))
		must(t, err)
		answer, err := io.ReadAll(res.Body)
		if must(t, err, res.Body.Close()); res.StatusCode/100 != 2 {
			t.Fatalf("%s %s: %s", method, path, answer)
		}
		return answer
	}
	must(t, put(t, b, "a/1", "from before versioning"))
	send(http.MethodPut, "?versioning=", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	send(http.MethodPut, "site/a/3", "left by another client")
	if send(http.MethodDelete, "site/a/3", ""); !bytes.Contains(send(http.MethodGet, "?prefix=site%2Fa%2F3&versions=", ""), []byte("<DeleteMarker>")) {
		t.Fatal("the bucket is not versioned")
	}
	exercise(t, b)
	must(t, put(t, b, "a/2", "replaced"), b.Delete(t.Context(), "a/10"))
	if left := send(http.MethodGet, "?prefix=site%2Fa&versions=", ""); bytes.Count(left, []byte("<VersionId>")) != 1 {
		t.Errorf("only one version of a/2 should remain: %s", left)
	}
}
