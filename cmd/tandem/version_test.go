package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
)

// A test binary has neither a commit nor a version from the linker, like a plain build of a source archive.
func TestVersionOfPlainBuild(t *testing.T) {
	out, code := run("127.0.0.1:1", "version")
	if !regexp.MustCompile(`^tandem \d+\.\d+\.\d+(-[a-z0-9]+)?\n$`).MatchString(out) || code != 0 {
		t.Errorf("exit %d: %q", code, out)
	}
}

func TestVersionNamesTheCommit(t *testing.T) {
	const hash = "1a2b3c4d5e6f708192a3b4c5d6e7f8091a2b3c4d"
	for _, tt := range []struct{ release, revision, modified, want string }{
		{"0.2.0-dev", "", "", "0.2.0-dev"},
		{"0.2.0-dev", hash, "false", "0.2.0-dev+1a2b3c4d5e6f"},
		{"0.2.0-dev", hash, "true", "0.2.0-dev+1a2b3c4d5e6f.dirty"},
		{"0.2.0", "", "", "0.2.0"},
		{"0.2.0", hash, "false", "0.2.0"},
		{"0.2.0", hash, "true", "0.2.0+1a2b3c4d5e6f.dirty"},
	} {
		commit := commitOf([]debug.BuildSetting{{Key: "vcs.revision", Value: tt.revision}, {Key: "vcs.modified", Value: tt.modified}})
		if got := versionAt(tt.release, commit); got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}

// The bill of materials has every module that the compiler reports.
func TestBillOfMaterials(t *testing.T) {
	out, code := run("127.0.0.1:1", "version", "--sbom")
	var bom struct {
		Format     string     `json:"bomFormat"`
		Components []material `json:"components"`
	}
	if err := json.Unmarshal([]byte(out), &bom); err != nil || code != 0 || bom.Format != "CycloneDX" {
		t.Fatalf("exit %d, %v:\n%s", code, err, out)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	listed, err := exec.Command("go", "version", "-m", self).Output()
	if err != nil {
		t.Fatal(err)
	}
	modules := 0
	for line := range strings.Lines(string(listed)) {
		f := strings.Fields(line)
		if len(f) < 3 || f[0] != "dep" {
			continue
		}
		if modules++; !strings.Contains(out, `"pkg:golang/`+f[1]+"@"+f[2]+`"`) {
			t.Errorf("%s %s is missing", f[1], f[2])
		}
	}
	if modules < 20 || len(bom.Components) != modules+1 { // plus one for the standard library
		t.Errorf("%d modules, %d components", modules, len(bom.Components))
	}
}

func TestManPages(t *testing.T) {
	dir := t.TempDir()
	if out, code := run("127.0.0.1:1", "man", dir); code != 0 {
		t.Fatal(out)
	}
	for name, want := range map[string]string{
		"tandem.1": "tandem-account", "tandem-account.1": "--currency", "tandem-phones.7": ".SH DESCRIPTION",
		"tandem-rate.1": "tandem rate table show ID [flags]",
	} {
		if text, err := os.ReadFile(filepath.Join(dir, name)); err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: %v", name, want, err)
		}
	}
}
