package state

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestTransitions compares every pair of state and event with the tables in the package comment.
func TestTransitions(t *testing.T) {
	checkTable(t, "Call", (*Call).On)
	checkTable(t, "Progress", (*Progress).On)
	checkTable(t, "Fast", (*Fast).On)
	checkTable(t, "Control", (*Control).On)
	checkTable(t, "Master", (*Master).On)
	checkTable(t, "LocalCaps", (*LocalCaps).On)
	checkTable(t, "RemoteCaps", (*RemoteCaps).On)
	checkTable(t, "Send", (*Send).On)
	checkTable(t, "Receive", (*Receive).On)
	checkTable(t, "Mode", (*Mode).On)
	checkTable(t, "Dialog", (*Dialog).On)
	checkTable(t, "Request", (*Request).On)
	checkTable(t, "Save", (*Save).On)
}

func checkTable[S, E ~uint8](t *testing.T, name string, on func(*S, E)) {
	t.Helper()
	states, events := constants(t, name, name), constants(t, name, name+"Event")
	rows := findLines(t, `//\t`+name+` +`+strings.Join(states, " +")+`\n((?://\t.*\n)+)`)
	if len(rows) != len(events) {
		t.Fatalf("the table of %s has %d rows for %d events", name, len(rows), len(events))
	}
	for e, event := range events {
		got := []string{"//", event}
		for from := range states {
			s := S(from)
			if on(&s, E(e)); s == S(from) {
				got = append(got, ".")
			} else {
				got = append(got, states[s])
			}
		}
		if want := strings.Fields(rows[e]); !slices.Equal(got, want) {
			t.Errorf("%s: the code gives %v, but the table has %v", name, got[1:], want[1:])
		}
	}
}

// constants returns the names of an enumeration's values in order, without their prefix.
func constants(t *testing.T, prefix, typeName string) (names []string) {
	t.Helper()
	for _, line := range findLines(t, `(\t\w+ +`+typeName+` = iota.*\n(?:\t.*\n)+)`) {
		names = append(names, strings.TrimPrefix(strings.Fields(line)[0], prefix))
	}
	return names
}

// findLines searches the package's source code, and returns the lines that match the first group of a pattern.
func findLines(t *testing.T, pattern string) []string {
	t.Helper()
	files, _ := filepath.Glob("*.go") // the pattern is valid
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if m := regexp.MustCompile(pattern).FindSubmatch(source); m != nil {
			return slices.Collect(strings.Lines(string(m[1])))
		}
	}
	t.Fatalf("nothing in the package matches %s", pattern)
	return nil
}
