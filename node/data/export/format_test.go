package export

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
)

// described is a file with the members of its lines.
type described struct {
	name, doc string
	members   []member
	kind      *kind // nil unless the file holds records of the state
}

func describedFiles() (all []described) {
	for _, k := range newKinds() {
		d := described{name: k.file(), doc: k.doc, members: k.fields, kind: k}
		if k.entity != nil {
			d.members = []member{{name: k.entity.Key, form: &form{name: "text"}}}
			for _, s := range k.secrets {
				d.members = append(d.members, member{name: s.name, form: s.form})
			}
			if len(k.fields) > 0 {
				d.members = append(d.members, member{name: stateMember, form: objectForm(k.fields)})
			}
		} else if k.keyForm != nil {
			d.members = append([]member{{name: "key", form: k.keyForm}}, k.fields...)
		}
		if k.Kind != core.RecordFontPart {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b described) int { return strings.Compare(a.name, b.name) })
	of := func(v any) []member { return formOf(reflect.TypeOf(v)).members }
	return append(all,
		described{name: "history/cdrs.jsonl", doc: "The CDRs, for an import without Parquet files", members: of(cdrs.CDR{})},
		described{name: "history/transfers.jsonl", doc: "The ledger, for an import without Parquet files", members: of(ledger.Transfer{})},
		described{name: "history/audit.jsonl", doc: "The audit trail, for an import without Parquet files", members: of(access.Audited{})},
		described{name: manifestFile, doc: "The member `cluster` holds the counters of the whole cluster", members: of(core.Header{})},
	)
}

// walk calls visit for each exported value that is not an object or a list.
func walk(path string, f *form, visit func(path string, f *form)) {
	switch {
	case f == nil:
	case f.item != nil:
		walk(path+"[]", f.item, visit)
	case f.members == nil:
		visit(path, f)
	}
	for i := 0; f != nil && i < len(f.members); i++ {
		walk(strings.TrimPrefix(path+"."+f.members[i].name, "."), f.members[i].form, visit)
	}
}

// A new kind of record needs a decision: newKinds panics unless it is exported or left out.
func TestEveryKindIsExportedOrLeftOut(t *testing.T) {
	kinds := newKinds()
	for _, l := range fsm.Layouts() {
		if _, listed := files[l.Kind]; (kinds[l.Kind] == nil) == (leftOut[l.Kind].why == "") || listed && kinds[l.Kind] == nil {
			t.Errorf("kind %d must be either exported or left out with a reason", l.Kind)
		}
	}
}

// Renaming a Go field or a value of an enumeration would change the format. The record only grows. A new field needs a
// decision too: if it holds a secret or belongs to live calls, list it in kinds.go before you record it.
func TestFormatIsRecorded(t *testing.T) {
	const name = "testdata/format-1.txt"
	current := map[string]bool{}
	for _, d := range describedFiles() {
		walk("", objectForm(d.members), func(path string, f *form) {
			current[fmt.Sprintf("%s %s %s", d.name, path, f.name)] = true
			for _, value := range f.values {
				current[fmt.Sprintf("%s %s = %s", d.name, path, value)] = true
			}
		})
		for i := 0; d.kind != nil && i < len(d.kind.settings); i++ {
			f := d.kind.settings[i]
			current[fmt.Sprintf("%s %s setting %s", d.name, f.Path(), f.Kind)] = true
		}
	}
	recorded, _ := os.ReadFile(name)
	added := maps.Clone(current)
	for line := range strings.Lines(string(recorded)) {
		line = strings.TrimSuffix(line, "\n")
		if delete(added, line); !current[line] {
			t.Errorf("earlier exports have %q, which the import no longer reads", line)
		}
	}
	if *update && !t.Failed() {
		must(0, os.WriteFile(name, []byte(strings.Join(slices.Sorted(maps.Keys(current)), "\n")+"\n"), 0o644))(t)
	} else if len(added) > 0 {
		t.Errorf("check these new fields, and record them with -update:\n%s", strings.Join(slices.Sorted(maps.Keys(added)), "\n"))
	}
}

// notation describes the members of an object for the manual. A text has no remark.
func notation(members []member) string {
	var parts []string
	for _, m := range members {
		f, name := m.form, m.name
		for ; f != nil && f.item != nil; f = f.item {
			name += "[]"
		}
		switch {
		case f == nil:
		case f.members != nil:
			parts = append(parts, fmt.Sprintf("`%s` {%s}", name, notation(f.members)))
		case f.values != nil && len(f.values) <= 12:
			parts = append(parts, fmt.Sprintf("`%s` (%s)", name, strings.Join(f.values, ", ")))
		case f.name == "text":
			parts = append(parts, "`"+name+"`")
		default:
			parts = append(parts, fmt.Sprintf("`%s` (%s)", name, f.name))
		}
	}
	return strings.Join(parts, ", ")
}

func wrapped(text string) string {
	var out strings.Builder
	column := 0
	for _, word := range strings.Fields(text) {
		if column+len(word) >= 120 {
			out.WriteString("\n ")
			column = 1
		}
		if column > 0 {
			out.WriteByte(' ')
		}
		out.WriteString(word)
		column += len(word) + 1
	}
	return out.String() + "\n"
}

func TestManualListsTheFiles(t *testing.T) {
	const name, heading = "../../../cmd/tandem/manual/export-files.md", "## Records that are left out\n"
	page := string(must(os.ReadFile(name))(t))
	want, _, _ := strings.Cut(page, heading)
	want += heading + "\n| Records | Reason |\n|---|---|\n"
	for _, kind := range slices.SortedFunc(maps.Keys(leftOut), func(a, b table.Kind) int { return strings.Compare(leftOut[a].what, leftOut[b].what) }) {
		want += fmt.Sprintf("| %s | %s. |\n", leftOut[kind].what, leftOut[kind].why)
	}
	want += "\n## Files and their fields\n\nBraces enclose the fields of an object, and `[]` marks a list. A field without a remark is a text.\n\n"
	for _, d := range describedFiles() {
		settings := ""
		if d.kind != nil && len(d.kind.settings) > 0 {
			settings = "its settings, "
		}
		want += wrapped(fmt.Sprintf("* **%s**: %s. Fields: %s%s.", d.name, d.doc, settings, notation(d.members)))
	}
	if *update {
		must(0, os.WriteFile(name, []byte(want), 0o644))(t)
	} else if page != want {
		t.Errorf("%s is out of date: run this test with -update", name)
	}
}
