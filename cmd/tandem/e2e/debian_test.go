//go:build e2e

package e2e_test

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// The Debian package is installed, upgraded, removed and purged in a temporary copy of this system, which is an overlay
// file system in a private mount namespace. The test requires root.
func TestDebianPackage(t *testing.T) {
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, version := range []string{"1.0.0", "1.1.0"} {
		build := exec.Command(filepath.Join("..", "..", "..", "deploy", "debian", "build"), program, version, filepath.Join(dir, version+".deb"))
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	script, err := filepath.Abs(filepath.Join("testdata", "debian.sh"))
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("unshare", "-m", "bash", script, dir).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
