package main

import (
	"bytes"
	"os"
	"testing"
)

func TestFresh(t *testing.T) {
	for name, source := range sources {
		want, err := source()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile("../" + name); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is not what the descriptions say (%v): make generate", name, err)
		}
	}
}
