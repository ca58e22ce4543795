// Package settings turns the settings of entities into command-line flags, and describes changes to settings. For
// example, the setting rate_table becomes the flag --rate-table, and its description becomes the flag's help.
//
// It never calls the API and has no list of settings of its own. A setting that is added to an entity's description
// gets a flag automatically.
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

// Bind adds a flag for each setting of the given entities, in the order in which the settings are described. Settings
// with the same name share one flag.
func Bind(fs *pflag.FlagSet, entities ...*core.Entity) {
	fs.SortFlags = false
	for _, e := range entities {
		for _, f := range e.Fields() {
			switch old := fs.Lookup(f.Flag()); {
			case old == nil:
				BindFields(fs, schema.Fields{f})
			case old.Usage != usage(f):
				old.Usage = fmt.Sprintf("%s: %s\n%s: %s", entities[0].Name(), old.Usage, e.Name(), usage(f))
			}
		}
	}
}

// BindFields adds a flag for each field, in the given order.
func BindFields(fs *pflag.FlagSet, fields schema.Fields) {
	fs.SortFlags = false
	for _, f := range fields {
		if added := fs.VarPF(&Flag{Field: f}, f.Flag(), "", usage(f)); f.Kind == schema.KindBoolean {
			added.NoOptDefVal = "true"
		}
	}
}

func usage(f *schema.Field) string {
	switch {
	case f.Secret && f.Format == "pem":
		return f.Doc() + " (- reads it from standard input)"
	case f.Secret:
		return f.Doc() + " (- reads it from standard input; new generates and prints one)"
	case f.Values != nil:
		return f.Doc() + " (" + strings.Join(f.Values, ", ") + ")"
	case f.Required:
		return f.Doc() + " (required)"
	}
	return f.Doc()
}

// Flag is the value of a command-line flag added by [Bind]. It keeps the text unparsed, because the kind of object that
// the setting belongs to may not be known yet.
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

// Type implements pflag.Value. It returns the placeholder that the help shows.
func (f *Flag) Type() string {
	if f.Field.Items > 0 {
		return "list"
	}
	words := map[schema.Kind]string{schema.KindString: "text", schema.KindEnum: "choice", schema.KindBoolean: "bool", schema.KindInteger: "number"}
	return cmp.Or(words[f.Field.Kind], string(f.Field.Kind))
}

// Given returns the settings of an entity that were set by flags. Secrets are returned separately, as text by setting
// name. The error names the first invalid flag.
func Given(fs *pflag.FlagSet, e *core.Entity) (named schema.Fields, secrets map[string]string, err error) {
	fields, secrets := e.Fields(), map[string]string{}
	fs.VisitAll(func(each *pflag.Flag) {
		given, ok := each.Value.(*Flag)
		if !ok || !each.Changed || err != nil {
			return
		}
		switch f := fields.Named(given.Field.Name); {
		case f == nil:
			err = fmt.Errorf("--%s does not apply to a %s", each.Name, e.Name())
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

// Change describes a setting whose value has changed.
type Change struct {
	Name string `json:"name"`
	Old  string `json:"old"`
	New  string `json:"new"`
}

// Diff compares two versions of a record's settings, and lists the settings whose values have changed.
func Diff(before, after schema.Fields) (out []Change) {
	for _, f := range after.Unlike(before) {
		out = append(out, Change{Name: f.Name, Old: before.Named(f.Name).String(), New: f.String()})
	}
	return out
}

// Undo returns the flags that restore the old values.
func Undo(changes []Change) string {
	args := make([]string, len(changes))
	for i, c := range changes {
		args[i] = "--" + strings.ReplaceAll(c.Name, "_", "-") + "=" + Quote(c.Old)
	}
	return strings.Join(args, " ")
}

// Argument is like [Quote] for the last argument of a command line, which must not be taken for a flag.
func Argument(s string) string {
	if strings.HasPrefix(s, "-") {
		return "-- " + Quote(s)
	}
	return Quote(s)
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
