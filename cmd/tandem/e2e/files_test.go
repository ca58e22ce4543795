//go:build e2e

package e2e_test

import (
	"fmt"
	"strings"
	"testing"
)

// A list with more numbers than one command holds is added, exported, moved to another list and emptied again.
func TestLargeNumberList(t *testing.T) {
	l := initialized(t)
	for _, m := range l.nodes {
		l.start(m)
	}
	l.ready()
	var numbers strings.Builder
	for i := range 200_000 {
		fmt.Fprintf(&numbers, "+%d\r\n", 33140000000+7*i)
	}
	file := l.file("numbers.txt", "\ufeffNumber\r\n%s", numbers.String())
	says := func(want string, args ...string) {
		t.Helper()
		if out := l.must(append([]string{"number"}, args...)...); !strings.Contains(out, want) {
			t.Errorf("tandem number %s: %.300s, want %s", strings.Join(args, " "), out, want)
		}
	}
	l.must("number", "list", "create", "large", "--numbers", "112")
	says("now has 200001", "list", "add", "large", "--file", file)
	says("nothing to change", "list", "add", "large", "33140000007")
	says("large", "show", "33141399993")
	says("now has 200000", "list", "drop", "large", "33140000007")

	exported := l.must("number", "list", "export", "large")
	l.must("number", "list", "create", "copy")
	says("now has 200000", "list", "add", "copy", "--file", l.file("export.csv", "%s", exported))
	if again := l.must("number", "list", "export", "copy"); again != exported {
		t.Errorf("the export has changed: %.100s", again)
	}
	says("now has 1", "list", "drop", "large", "--file", file)
	if left := l.must("number", "list", "export", "large"); strings.TrimSpace(left) != "number\n112" {
		t.Errorf("the list still has %.100s", left)
	}
}
