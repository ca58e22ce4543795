package bucket_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"testing"

	"tandem/node/data/bucket"
	"tandem/node/data/bucket/buckettest"
)

func TestStorageStreams(t *testing.T) {
	content := bytes.Repeat([]byte("tandem"), 1<<20) // more than Get returns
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
