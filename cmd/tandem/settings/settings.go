// Package settings makes flags of the settings of entities, and texts of what changed in
// them: the setting rate_table is the flag --rate-table, and its description is the help.
//
// It never talks to the API, and it has no list of settings: what a description gains,
// the command line gains.
//
//	settings.Bind(cmd.Flags(), entity)
//	...
//	named, secrets, err := settings.Given(cmd.Flags(), entity)
package settings

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Bind adds a flag for each setting of some entities, in the order of their descriptions.
// Settings of the same name share one.
func Bind(fs *pflag.FlagSet, entities ...*core.Entity) {
	fs.SortFlags = false
	for _, e := range entities {
		for _, f := range e.Fields() {
			switch old := fs.Lookup(f.Flag()); {
			case old == nil:
				if added := fs.VarPF(&Flag{Field: f}, f.Flag(), "", usage(f)); f.Kind == schema.KindBoolean {
					added.NoOptDefVal = "true"
				}
			case old.Usage != usage(f):
				old.Usage = fmt.Sprintf("%s: %s\n%s: %s", entities[0].Name(), old.Usage, e.Name(), usage(f))
			}
		}
	}
}

func usage(f *schema.Field) string {
	switch {
	case f.Secret:
		return f.Doc() + " (-: from standard input; new: make one and show it)"
	case f.Values != nil:
		return f.Doc() + " (" + strings.Join(f.Values, ", ") + ")"
	}
	return f.Doc()
}

// Flag is the value of a flag that [Bind] has made. It keeps the text until the entity is known.
type Flag struct {
	Field *schema.Field
	text  string
}

// Set implements pflag.Value. The flag of a list may be repeated.
func (f *Flag) Set(text string) error {
	if f.Field.Items > 0 && f.text != "" {
		text = f.text + "," + text
	}
	f.text = text
	return nil
}

// String implements pflag.Value.
func (f *Flag) String() string { return f.text }

// Type implements pflag.Value: the placeholder in the help.
func (f *Flag) Type() string {
	if f.Field.Items > 0 {
		return "list"
	}
	words := map[schema.Kind]string{schema.KindString: "text", schema.KindEnum: "choice", schema.KindBoolean: "bool", schema.KindInteger: "number"}
	return cmp.Or(words[f.Field.Kind], string(f.Field.Kind))
}

// Given returns the settings of an entity that flags name, and apart from them the texts of
// secrets by name. The error names the first flag that is wrong.
func Given(fs *pflag.FlagSet, e *core.Entity) (named schema.Fields, secrets map[string]string, err error) {
	fields, secrets := e.Fields(), map[string]string{}
	fs.VisitAll(func(each *pflag.Flag) {
		given, ok := each.Value.(*Flag)
		if !ok || !each.Changed || err != nil {
			return
		}
		switch f := fields.Named(given.Field.Name); {
		case f == nil:
			err = fmt.Errorf("--%s is no setting of a %s", each.Name, e.Name())
		case f.Secret:
			secrets[f.Name] = given.text
		default:
			named = append(named, f)
			if err = cmp.Or(f.Parse(given.text), f.Check()); err != nil {
				if at, ok := errors.AsType[*schema.Error](err); ok {
					err = at.Err
				}
				err = fmt.Errorf("--%s: %w", each.Name, err)
			}
		}
	})
	return named, secrets, err
}

// Change is a setting whose value is another one.
type Change struct {
	Name string `json:"name"`
	Old  string `json:"old"`
	New  string `json:"new"`
}

// Diff lists those of the settings after that were different before.
func Diff(before, after schema.Fields) (out []Change) {
	for _, f := range after.Unlike(before) {
		out = append(out, Change{Name: f.Name, Old: before.Named(f.Name).String(), New: f.String()})
	}
	return out
}

// Undo returns the flags that bring the old values back.
func Undo(changes []Change) string {
	args := make([]string, len(changes))
	for i, c := range changes {
		args[i] = "--" + strings.ReplaceAll(c.Name, "_", "-") + "=" + Quote(c.Old)
	}
	return strings.Join(args, " ")
}

// Quote quotes an argument for a shell, when that is needed.
func Quote(s string) string {
	plain := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_.,:/+@=%", r)
	}
	if s != "" && strings.TrimFunc(s, plain) == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
