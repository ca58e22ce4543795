//go:build e2e

package e2e_test

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// The deb and rpm packages are installed, upgraded and removed in a temporary copy of this system, which is an overlay
// file system in a private mount namespace. The test requires root.
func TestPackages(t *testing.T) {
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	run := func(name string, args ...string) {
		t.Helper()
		if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s %v: %v\n%s", name, args, err, out)
		}
	}
	pack := func(version, dir, umask string) {
		t.Helper()
		run("sh", "-c", `umask $0 && make -C ../../.. package "$@"`, umask, "PROGRAM="+program, "NATIVE="+program, "VERSION="+version, "DIST="+dir)
	}
	dir, again := t.TempDir(), t.TempDir()
	pack("v1.0.0-rc1", dir, "022")
	pack("v1.0.0-rc1", again, "077")
	run("diff", "-r", dir, again) // the packages are reproducible
	pack("v1.0.0", dir, "022")
	for _, format := range []string{"deb", "rpm"} {
		run("unshare", "-m", "bash", filepath.Join("testdata", "package.sh"), dir, format)
	}
}
