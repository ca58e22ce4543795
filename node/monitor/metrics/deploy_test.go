package metrics

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The alert rules and dashboards that we ship use only existing metrics and labels, and apply rate functions only to
// counters. An acceptance test runs them in a real Prometheus.
func TestShippedQueriesFitTheMetrics(t *testing.T) {
	boards, _ := filepath.Glob("../../../deploy/grafana/*.json")
	use := regexp.MustCompile(`(rate\(|increase\()?(tandem_\w+)`)
	label := regexp.MustCompile(`(\w+)=\\?"|by \(([^)]+)\)|\{\{(\w+)\}\}`)
	uses, known := 0, all()
	for _, file := range append(boards, "../../../deploy/prometheus/rules.yml") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			labels := []string{"job", "instance"}
			for _, found := range use.FindAllStringSubmatch(line, -1) {
				i := slices.IndexFunc(known, func(m metric) bool { return m.name == found[2] })
				if uses++; i < 0 || found[1] != "" && known[i].kind != counter {
					t.Fatalf("%s: %s: no such metric, or no counter", file, found[0])
				}
				labels = append(labels, known[i].labels...)
			}
			for _, found := range label.FindAllStringSubmatch(line, -1) {
				for name := range strings.SplitSeq(strings.Join(found[1:], ""), ", ") {
					if !slices.Contains(labels, name) {
						t.Errorf("%s: no label %q: %s", file, name, line)
					}
				}
			}
		}
	}
	if uses < 40 {
		t.Errorf("only %d metrics found", uses)
	}
}
