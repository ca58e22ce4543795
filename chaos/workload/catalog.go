package workload

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/fonts"
	"tandem/fsm/schema"
	"tandem/fsm/sounds"
	"tandem/fsm/stir"
)

//go:embed catalog.txt
var catalogText string

// item is a record or a system parameter from catalog.txt.
type item struct {
	entity     *core.Entity // nil for a parameter
	id         string
	usual      string
	variations []string
}

func parseCatalog() (items []item) {
	for line := range strings.Lines(catalogText) {
		switch words := strings.Fields(line); {
		case len(words) == 0 || words[0] == "#":
		case line[0] == '\t':
			last := &items[len(items)-1]
			last.variations = append(last.variations, strings.Split(strings.TrimSpace(line), " | ")...)
		default:
			items = append(items, item{entity: fsm.EntityNamed(spaced(words[0])), id: words[1], usual: strings.Join(words[2:], " ")})
		}
	}
	return items
}

func spaced(text string) string { return strings.ReplaceAll(text, "_", " ") }

func (it *item) subject() core.Subject { return core.Subject{Kind: it.entity.Kind, ID: it.id} }

// record builds the record of a catalog item from space-separated name=value settings. It also returns the fields that
// were set. It panics if a name is unknown or a value is invalid.
func (it *item) record(settings string, now core.Time) (r core.Record, named schema.Fields) {
	r = it.entity.New(it.id)
	if font, ok := r.(*fonts.Font); ok {
		font.Size, font.Part = 4, "OTTO" // a file cannot be written in the catalog
	}
	if sound, ok := r.(*sounds.Sound); ok {
		sound.Audio = strings.Repeat("\xd5", 4000) // audio samples cannot be written in the catalog
	}
	if key, ok := r.(*stir.SigningKey); ok {
		key.Key = "sealed" // a secret cannot be parsed from text
	}
	if provider, ok := r.(*checkout.Provider); ok {
		provider.Secret, provider.APIKey = "sealed", "sealed"
	}
	if sink, ok := r.(*exports.Sink); ok && sink.ID == "lake" {
		sink.Password = "sealed"
	}
	fields := schema.Of(r)
	for setting := range strings.FieldsSeq(settings) {
		name, value, _ := strings.Cut(setting, "=")
		f := fields.Named(name)
		if f == nil {
			panic(fmt.Sprintf("workload: %s has no setting %q", it.subject(), name))
		}
		if err := f.Parse(absolute(spaced(value), now)); err != nil {
			panic(fmt.Sprintf("workload: %s, %s: %v", it.subject(), setting, err))
		}
		if !slices.Contains(named, f) {
			named = append(named, f)
		}
	}
	return r, named
}

// absolute converts a relative time at the start of a value, such as "+5s", to an absolute time.
func absolute(value string, now core.Time) string {
	first, _, _ := strings.Cut(value, "=")
	if d, err := time.ParseDuration(first); err == nil && first[0] == '+' {
		return now.Add(d).Std().Format(time.RFC3339) + value[len(first):]
	}
	return value
}

// create returns the command that creates a configuration item, or resets it to the workload's standard settings.
func (it *item) create(now core.Time) core.Body {
	if it.entity == nil {
		return &core.SetParameter{Name: it.id, Value: it.usual}
	}
	r, _ := it.record(it.usual, now)
	return &fsm.Put{Record: r}
}

// vary returns a command that changes an item. The command either patches the current settings with one of the item's
// variations, or replaces the whole record. Replacing the record drops earlier variations, so that restrictions do not
// pile up.
func (g *Generator) vary(s *fsm.State, it *item) core.Body {
	if len(it.variations) == 0 || g.oneIn(5) {
		return it.create(s.At())
	}
	variation := pick(g, it.variations...)
	if it.entity == nil {
		return &core.SetParameter{Name: it.id, Value: variation}
	}
	if s.Record(it.subject()) != nil && g.oneIn(2) {
		_, named := it.record(variation, s.At())
		return fsm.Patch(it.subject(), named)
	}
	r, _ := it.record(it.usual+" "+variation, s.At())
	return &fsm.Put{Record: r}
}

// item returns a random catalog item of the given kind.
func (g *Generator) item(kind core.SubjectKind) *item {
	for {
		if it := g.anyItem(); it.entity != nil && it.entity.Kind == kind {
			return it
		}
	}
}

func (g *Generator) anyItem() *item { return &g.items[g.rng.IntN(len(g.items))] }

// changeSetting returns commands that change a setting of a randomly chosen record. Records with many possible changes
// are chosen more often.
func (g *Generator) changeSetting(s *fsm.State) []core.Body {
	for {
		if it := g.anyItem(); g.rng.IntN(8) <= len(it.variations) {
			return g.authored(s, it.id, g.vary(s, it))
		}
	}
}

// deleteRecord deletes a record, which is rejected while the record is in use.
func (g *Generator) deleteRecord(s *fsm.State) []core.Body {
	it := g.anyItem()
	if it.entity == nil {
		return nil
	}
	b := &fsm.Delete{Entity: it.entity.Kind, ID: it.id}
	if b.Entity == core.SubjectSubscription {
		it.id += "x" // the checkers identify a recurring fee by its subscription's name and its day
	}
	return g.authored(s, b.ID, b)
}

// recreate brings back the deleted records.
func (g *Generator) recreate(s *fsm.State) (out []core.Body) {
	for _, it := range g.items {
		if it.entity != nil && s.Record(it.subject()) == nil {
			out = append(out, it.create(s.At()))
		}
	}
	return out
}
