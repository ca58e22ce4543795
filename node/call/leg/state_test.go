package leg

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestTransitions compares every pair of state and input with the table in the package comment.
func TestTransitions(t *testing.T) {
	source, err := os.ReadFile("state.go")
	doc, errDoc := os.ReadFile("doc.go")
	if err := errors.Join(err, errDoc); err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile(`(?m)^//\t.*`).FindAllString(string(doc), -1)
	if len(rows) != int(Closed)+2 {
		t.Fatalf("the table has %d lines", len(rows))
	}
	for _, declared := range regexp.MustCompile(`input = "(\w+)"`).FindAllSubmatch(source, -1) {
		in := input(declared[1])
		column := strings.Index(rows[0], " "+string(in)) + 1
		for from := range Closed + 1 {
			row := rows[from+1]
			want, _, _ := strings.Cut(row[column:], " ")
			l := Leg{state: from}
			l.apply(in)
			got := l.State().String()
			if err := l.Fault(); l.State() == from {
				got = map[bool]string{true: "."}[err == nil]
			}
			if got != want || strings.Fields(row)[1] != from.String() {
				t.Errorf("%s in state %s gives %q, want %q", in, from, got, want)
			}
		}
	}
}
