package main

import (
	"bytes"
	"os"
	"testing"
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
	}
}
