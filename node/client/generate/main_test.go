package main

import (
	"bytes"
	"os"
	"testing"
)

func TestFresh(t *testing.T) {
	want, err := source()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile("../entities.go"); err != nil || !bytes.Equal(got, want) {
		t.Errorf("entities.go is not what the descriptions say (%v): make generate", err)
	}
}
