package console

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/office/report"
)

// textsOf returns the texts of settings that forms translate. A default that is a single word or a number is a literal
// value and is not translated.
func textsOf(fields schema.Fields) (texts []string) {
	for _, f := range fields {
		texts = slices.Concat(texts, []string{f.Label, f.Help}, f.Captions, textsOf(f.Members))
		if f.Group != "" {
			texts = append(texts, strings.ToUpper(f.Group[:1])+f.Group[1:])
		}
		if strings.Contains(strings.TrimSuffix(f.Default, " s"), " ") {
			texts = append(texts, f.Default)
		}
	}
	return texts
}

// Every entity, setting, parameter and report is translated.
func TestChineseSettings(t *testing.T) {
	raw, err := dist.ReadFile("dist/zh-CN.json")
	if err != nil {
		t.Fatal(err)
	}
	var chinese map[string]string
	if err := json.Unmarshal(raw, &chinese); err != nil {
		t.Fatal(err)
	}
	var texts []string
	for _, e := range fsm.Entities() {
		texts = append(append(texts, e.Help), textsOf(e.Fields())...)
	}
	for _, p := range core.Registry() {
		texts = append(texts, p.Label, p.About)
	}
	for _, kind := range report.Kinds() {
		texts = append(texts, kind.Title, kind.Help)
	}
	slices.Sort(texts)
	for _, text := range slices.Compact(texts) {
		if chinese[text] == "" {
			t.Errorf("%q is missing in src/zh/settings.json", text)
		}
	}
}

// The filter of the CDR list offers every end reason.
func TestResultFilter(t *testing.T) {
	source, err := os.ReadFile("src/screens/cdrs.tsx")
	if err != nil {
		t.Fatal(err)
	}
	_, list, _ := strings.Cut(string(source), "const reasons = `")
	list, _, _ = strings.Cut(list, "`")
	var want []string
	for r := core.EndNormal; r <= core.LastEndReason; r++ {
		want = append(want, r.String())
	}
	if slices.Sort(want); !slices.Equal(strings.Fields(list), want) {
		t.Errorf("the reasons in cdrs.tsx must be %v", want)
	}
}
