package config

import (
	"embed"
	"encoding"
	"fmt"
	"io/fs"
	"reflect"
	"strings"
)

// examples has complete configuration files of single nodes, one .toml for each kind of
// network.
//
//go:embed examples/*.toml
var examples embed.FS

// Key is what can be written into the file.
type Key struct {
	Name    string `json:"name"`              // "sip.port"; of a table: "sip"
	Kind    string `json:"kind"`              // "text", "number", ...
	Default string `json:"default,omitempty"` // of one that is not written down
	Doc     string `json:"doc"`
}

// Keys returns all keys in the order of the file, each table before what is in it. They
// are read off the type that files are decoded into.
func Keys() []Key {
	var out []Key
	for _, table := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		name, of := table.Tag.Get("toml"), table.Type
		kind := "[" + name + "]"
		if of.Kind() == reflect.Slice {
			kind, of = "[["+name+"]]", of.Elem()
		}
		out = append(out, Key{Name: name, Kind: kind, Doc: table.Tag.Get("doc")})
		for _, f := range reflect.VisibleFields(of) {
			out = append(out, Key{
				Name: name + "." + f.Tag.Get("toml"), Kind: kindOf(f.Type), Default: f.Tag.Get("default"), Doc: f.Tag.Get("doc"),
			})
		}
	}
	return out
}

// kindOf says what to write behind the "=".
func kindOf(t reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return "duration"
	case t.Kind() == reflect.Slice:
		return "list"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.String:
		return "text"
	}
	return "number"
}

// Examples lists the names of the examples.
func Examples() []string {
	files, err := fs.Glob(examples, "examples/*.toml")
	if err != nil {
		panic("config: " + err.Error()) // the pattern is a constant
	}
	for i, f := range files {
		files[i] = strings.TrimSuffix(strings.TrimPrefix(f, "examples/"), ".toml")
	}
	return files
}

// Example returns a complete file.
func Example(name string) ([]byte, error) {
	text, err := examples.ReadFile("examples/" + name + ".toml")
	if err != nil {
		return nil, fmt.Errorf("no example %q: there are %s", name, strings.Join(Examples(), ", "))
	}
	return text, nil
}
