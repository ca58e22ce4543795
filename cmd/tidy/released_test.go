package tidy_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The recorded files are evidence of what a release has done, and of what operators have on their disks. If a test of
// them fails, repair the program.
func TestReleasedFilesAreUnchanged(t *testing.T) {
	sums := map[string]string{
		"fsm/testdata/versions/level-1/log":                           "a2da317ea709e5b3c9f6ef75c020b48f35bff12129717671a5e2bf80ff85f2b0",
		"fsm/testdata/versions/level-1/outcomes.gz":                   "4457e43b4647bc46c40db29fd5cbf015a8317804a825d581665f465acf87cd48",
		"fsm/testdata/versions/level-1/records.json":                  "409dc6f9938002cd56b31b44df3d9fb70b35b2e653227e2380cc67effe1d7eab",
		"fsm/testdata/versions/level-1/replays.gz":                    "227905f2fc9d003ababa2e62b9dcb4c1a24ef2e88727358156fa300658d5452f",
		"fsm/testdata/versions/level-1/settings.json":                 "98f96a642099978e4ecc74383659da2f598bba0e3941808b32d5a886a11c7276",
		"fsm/testdata/versions/level-1/snapshot":                      "14264ec2760c381f1ec5b87548e2c8cce9dfcbe8f0f06778df1fa343307aebe9",
		"node/data/releasetest/testdata/releases/0.1.0/calls.json":    "287fce859298a67b0bcfbb9c34ff212e800b4a64368f3d41253cb83c51768940",
		"node/data/releasetest/testdata/releases/0.1.0/data.tar.gz":   "d5587e87f6e1aa2be8ab64800016d37bbd56a53090274df2a01c9b82415d0ee2",
		"node/data/releasetest/testdata/releases/0.1.0/reported.json": "cb7af0744c1eece71e5a42ecb3a4568da3917f562b9e5d2c070229be232a9564",
	}
	for _, folder := range []string{"fsm/testdata/versions", "node/data/releasetest/testdata/releases"} {
		files, _ := filepath.Glob("../../" + folder + "/*/*")
		for _, file := range files {
			name := strings.TrimPrefix(file, "../../")
			b, err := os.ReadFile(file)
			if got := fmt.Sprintf("%x", sha256.Sum256(b)); err != nil || got != sums[name] {
				t.Errorf("%s has the checksum %s instead of %q (%v)", name, got, sums[name], err)
			}
			delete(sums, name)
		}
	}
	for name := range sums {
		t.Errorf("%s is missing", name)
	}
}
