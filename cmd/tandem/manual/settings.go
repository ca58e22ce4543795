package manual

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/schema"
)

// settingsPage generates the reference of settings from their descriptions.
func settingsPage() Page {
	var b strings.Builder
	b.WriteString("# Settings of accounts, gateways and other objects\n\n" +
		"The tables show the names that the API and `tandem apply` use. On the command line, `profile.no_fax` becomes `--no-fax`.\n" +
		"A change affects only the settings that you give. An empty value (`null` in the API) restores the default.\n")
	parts := map[schema.Part]bool{}
	for _, e := range fsm.Entities() {
		fmt.Fprintf(&b, "\n## %s\n\n%s.\n", e.Name(), e.Help)
		if e.Path != "" {
			fmt.Fprintf(&b, "Its TOML table is `[[%s]]`, and the key `%s` holds its name.\n", strings.ReplaceAll(e.Name(), " ", "_"), e.Key)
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
	return NewPage("settings", Reference, b.String())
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
