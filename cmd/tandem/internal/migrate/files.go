package migrate

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"tandem/cmd/tandem/internal/objects"
	"tandem/fsm/access"
	"tandem/fsm/schema"
	"tandem/node/client"
	"tandem/node/office/tabular"
)

// Count says how many objects of one kind a plan has.
type Count struct {
	Kind     string
	Ready    int
	Disabled int
	LeftOut  int
}

// Counts counts the plan's objects by kind.
func (p *Plan) Counts() (counts []Count) {
	for _, o := range p.objects {
		i := slices.IndexFunc(counts, func(c Count) bool { return c.Kind == o.kind })
		if i < 0 {
			i, counts = len(counts), append(counts, Count{Kind: o.kind})
		}
		switch {
		case !o.written():
			counts[i].LeftOut++
		case o.disabled:
			counts[i].Disabled++
		default:
			counts[i].Ready++
		}
	}
	return counts
}

// Write writes objects.toml with its rate decks, findings.csv and balances.csv into an empty directory. Only the owner
// may read the files, because they contain passwords.
func (p *Plan) Write(dir string) error {
	files := map[string][]byte{"findings.csv": p.findingsFile(), "balances.csv": p.balancesFile()}
	var doc bytes.Buffer
	p.options.writeSwitches(&doc)
	for _, o := range p.objects {
		if !o.written() {
			continue
		}
		if o.id != o.name {
			fmt.Fprintf(&doc, "# %q\n", o.name)
		}
		if o.disabled {
			doc.WriteString("# Disabled: see findings.csv.\n")
		}
		fmt.Fprintf(&doc, "[[%s]]\n%s = '%s'\n", strings.ReplaceAll(o.kind, " ", "_"), o.entity.Key, o.id)
		if o.owner != "" {
			fmt.Fprintf(&doc, "until_moved = '%s'\n", o.owner)
		}
		if o.keepLock && !o.disabled {
			doc.WriteString("keep_lock = true\n")
		}
		if o.weakPassword {
			doc.WriteString(client.AcceptWeakPassword + " = true\n")
		}
		if o.disabled {
			fmt.Fprintf(&doc, "update_only = ['%s']\n", strings.Join(o.disablingSettings(), "', '"))
		}
		if o.ownGroups != "" {
			fmt.Fprintf(&doc, "replace_groups = '%s'\n", o.ownGroups)
		} else if o.mirrorsBlocks() {
			doc.WriteString("replace_members = true\n")
		}
		if o.deck != nil {
			name := "rates-" + o.id + ".csv"
			files[name] = o.deck
			fmt.Fprintf(&doc, "rates_file = '%s'\n", name)
		}
		if err := o.writeSettings(&doc); err != nil {
			return fmt.Errorf("%s %q: %w", o.kind, o.name, err)
		}
	}
	files["objects.toml"] = doc.Bytes()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// mirrorsBlocks reports whether a block that was removed in VOS3000 is also removed from the object. That applies to the lists
// and groups that the import has created, and to the objects of a customer that waits for its move. Carriers are
// in use on both switches, so they keep their blocks as they keep their lock.
func (o *object) mirrorsBlocks() bool {
	return o.kind == "number list" || o.kind == "number group" ||
		o.owner != "" && !o.keepLock && slices.ContainsFunc(o.entity.Fields(), func(f *schema.Field) bool {
			_, given := o.settings[f.Path()]
			return given && access.ListsBlocks(o.entity.Kind, f)
		})
}

// disablingSettings returns the names of the only settings that a disabled object may change in the cluster. Its other
// settings lack the values that were not understood, so they could remove a price or a restriction that is in use.
func (o *object) disablingSettings() []string {
	names := slices.Sorted(maps.Keys(o.whenDisabled))
	if o.settings["is_reseller"] == true { // without it, the cluster would reject the account's customers
		names = append(names, "is_reseller")
	}
	return names
}

// writeSettings writes one line for each setting. It also writes empty settings, so that a later import removes the
// values that have been removed in VOS3000.
func (o *object) writeSettings(doc *bytes.Buffer) error {
	for _, path := range slices.Sorted(maps.Keys(o.settings)) {
		if err := objects.WriteSetting(doc, path, o.settings[path]); err != nil {
			return err
		}
	}
	return doc.WriteByte('\n')
}

func (p *Plan) findingsFile() []byte {
	b := tabular.AppendCSV(nil, []string{"effect", "kind", "name", "column", "value", "why"})
	for _, review := range []bool{true, false} {
		for _, f := range p.Findings {
			if f.NeedsReview() == review {
				b = tabular.AppendCSV(b, []string{f.Effect, f.Kind, f.Name, f.Column, f.Value, f.Why})
			}
		}
	}
	return b
}

func (p *Plan) balancesFile() []byte {
	b := tabular.AppendCSV(nil, []string{"account", "id", "type", "reseller", "balance", "disabled"})
	for _, r := range p.source["e_customer"] {
		a := p.accounts[r.get("id").text]
		reseller, _ := a.settings["reseller"].(string)
		b = tabular.AppendCSV(b, []string{a.name, a.id, fmt.Sprint(a.settings["type"]), reseller, a.balance.String(), strconv.FormatBool(a.disabled)})
	}
	return b
}
