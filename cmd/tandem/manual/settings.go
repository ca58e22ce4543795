package manual

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/schema"
)

const settingsTitle = "All settings of accounts, gateways, phones and lists"

// settingsPage is made of the descriptions, so that it cannot go stale.
func settingsPage() Page {
	var b strings.Builder
	b.WriteString("# " + settingsTitle + "\n\n" +
		"A setting has one name: `profile.no_fax` in the API and in files for `tandem apply` is `--no-fax` on the command line.\n" +
		"A change touches only the settings that it names; an empty value (`null` in the API) brings the default back.\n")
	parts := map[schema.Part]bool{}
	for _, e := range fsm.Entities() {
		fmt.Fprintf(&b, "\n## %s\n\n%s.\n", e.Name(), e.Help)
		if e.Path != "" {
			fmt.Fprintf(&b, "In files it is `[[%s]]`, named by `%s`.\n", strings.ReplaceAll(e.Name(), " ", "_"), e.Key)
		}
		b.WriteString("\n| Setting | Value | Meaning | VOS3000 |\n|---|---|---|---|\n")
		var rows []string
		for _, f := range e.Fields() {
			if parts[f.Part] {
				rows = append(rows, fmt.Sprintf("| `%s.*` | | as above | |\n", f.Part.Name))
			} else {
				rows = append(rows, fmt.Sprintf("| `%s` | %s | %s | %s |\n", f.Path(), valueOf(f), f.Doc(), f.VOS))
			}
		}
		b.WriteString(strings.Join(slices.Compact(rows), ""))
		for _, f := range e.Fields() {
			parts[f.Part] = f.Part.Name != ""
		}
	}
	return Page{Topic: "settings", Title: settingsTitle, Text: b.String()}
}

func valueOf(f *schema.Field) string {
	text := cmp.Or(strings.Join(f.Values, ", "), f.Ref, f.Unit, string(f.Kind))
	if f.Items > 0 {
		text = fmt.Sprintf("up to %d: %s", f.Items, text)
	}
	if f.Required {
		text += " (required)"
	}
	return text
}
