package main

import (
	"bytes"
	"io"
	"os"
	"testing"

	"github.com/andybalholm/brotli"
)

func TestDistIsFresh(t *testing.T) {
	files, err := bundle("..")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if have, err := os.ReadFile(f.Path); err != nil || !bytes.Equal(have, f.Contents) {
			t.Errorf("%s is stale: run go generate ./node/api/console", f.Path)
		}
		if !isScript(f) {
			continue
		}
		compressed, _ := os.ReadFile(f.Path + ".br") // a missing file is stale
		if have, err := io.ReadAll(brotli.NewReader(bytes.NewReader(compressed))); err != nil || !bytes.Equal(have, f.Contents) {
			t.Errorf("%s.br is stale: run go generate ./node/api/console", f.Path)
		}
	}
}
