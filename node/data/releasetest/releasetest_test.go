package releasetest_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/node/data/releasetest"
)

// The files of a release are evidence of what operators have on their disks. If a test of them fails, repair the program.
func TestFilesAreUnchanged(t *testing.T) {
	sums := map[string]string{
		"0.1.0/calls.json":    "287fce859298a67b0bcfbb9c34ff212e800b4a64368f3d41253cb83c51768940",
		"0.1.0/data.tar.gz":   "d5587e87f6e1aa2be8ab64800016d37bbd56a53090274df2a01c9b82415d0ee2",
		"0.1.0/reported.json": "cb7af0744c1eece71e5a42ecb3a4568da3917f562b9e5d2c070229be232a9564",
	}
	files, _ := filepath.Glob("testdata/releases/*/*")
	for _, file := range files {
		name := strings.TrimPrefix(file, "testdata/releases/")
		b, err := os.ReadFile(file)
		if got := fmt.Sprintf("%x", sha256.Sum256(b)); err != nil || got != sums[name] {
			t.Errorf("%s has the checksum %s instead of %q (%v)", name, got, sums[name], err)
		}
		delete(sums, name)
	}
	for name := range sums {
		t.Errorf("%s is missing", name)
	}
}

func TestVerify(t *testing.T) {
	want := releasetest.Report{"/cdrs": json.RawMessage(`{"items": [{"seq": 9007199254740993, "fee": "0.60"}]}`)}
	for response, problem := range map[string]string{
		`{"items": [{"seq": 9007199254740993, "fee": "0.60", "new": 1}], "next": ""}`: "<nil>",
		`{"items": [{"seq": 9007199254740993, "fee": "0.66"}]}`:                       "/cdrs .items[0].fee is 0.66, but the release reported 0.60",
		`{"items": [{"seq": 9007199254740992, "fee": "0.60"}]}`:                       ".seq is 9007199254740992",
		`{"items": [{"seq": 9007199254740993}]}`:                                      ".fee is <nil>",
		`{"items": [{"seq": 9007199254740993, "fee": "0.60"}, {}]}`:                   "has 2 items",
		`{}`: "has 0 items",
	} {
		err := want.Verify(t.Context(), func(context.Context, string) (json.RawMessage, error) { return []byte(response), nil })
		if !strings.Contains(fmt.Sprint(err), problem) {
			t.Errorf("%s: got %v, want %s", response, err, problem)
		}
	}
}
