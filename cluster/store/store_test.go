package store

import (
	"os"
	"path/filepath"
	"testing"
)

func TestUsed(t *testing.T) {
	if used, err := Used(t.TempDir()); used != "" || err != nil {
		t.Errorf("empty directory: %q, %v", used, err)
	}
	for _, name := range []string{"raft", "raft.db"} {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, nil, fileMode); err != nil {
			t.Fatal(err)
		}
		if used, err := Used(filepath.Dir(path)); used != path || err != nil {
			t.Errorf("%s: %q, %v", name, used, err)
		}
	}
}
