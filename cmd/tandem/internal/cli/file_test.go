package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestReadFileInSteps(t *testing.T) {
	file, text := filepath.Join(t.TempDir(), "deck.csv"), bytes.Repeat([]byte("49\n"), readStep)
	for _, size := range []int{0, readStep - 1, readStep, 2*readStep + 1} {
		if err := os.WriteFile(file, text[:size], 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := new(Session).ReadFile(file); err != nil || !bytes.Equal(got, text[:size]) {
			t.Errorf("read %d of %d bytes: %v", len(got), size, err)
		}
	}
}
