package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFilesHaveALimit(t *testing.T) {
	const limit = 1 << 20
	name := filepath.Join(t.TempDir(), "deck.csv")
	for _, size := range []int{0, limit, limit + 1} {
		text := strings.Repeat("4", size)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, from := range []string{name, "-"} {
			got, err := ReadFile(from, strings.NewReader(text), limit)
			if size <= limit && (err != nil || string(got) != text) || size > limit && (err == nil || !strings.Contains(err.Error(), "larger than 1 MB")) {
				t.Errorf("%s: read %d of %d bytes: %v", from, len(got), size, err)
			}
		}
	}
}

func TestOpenFileReadsNothing(t *testing.T) {
	const huge = 8 << 30
	name := filepath.Join(t.TempDir(), "sparse.csv")
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(name, huge); err != nil {
		t.Fatal(err)
	}
	file, err := OpenFile(name, nil, huge)
	if err != nil || file.Size() != huge || file.Close() != nil {
		t.Errorf("%+v, %v", file, err)
	}
}
