package config

import (
	"embed"
	"encoding"
	"fmt"
	"io/fs"
	"reflect"
	"strings"
)

// examples holds complete configuration files for single nodes, one .toml file for each kind of
// network.
//
//go:embed examples/*.toml
var examples embed.FS

// Key describes a key or a table of the configuration file.
type Key struct {
	Name    string `json:"name"`              // such as "sip.port", or "sip" for a table
	Kind    string `json:"kind"`              // "text", "number", ...
	Default string `json:"default,omitempty"` // the value used if the key is omitted
	Doc     string `json:"doc"`
}

// Keys returns all keys in file order, with each table before its keys. They are derived from the struct tags of
// Config.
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
			if !f.IsExported() {
				continue
			}
			out = append(out, Key{
				Name: name + "." + f.Tag.Get("toml"), Kind: kindOf(f.Type), Default: f.Tag.Get("default"), Doc: f.Tag.Get("doc"),
			})
		}
	}
	return out
}

// kindOf describes the kind of value that a key of type t takes, such as "number".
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

// Examples returns the names of the example configurations.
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

// Example returns the contents of the named example configuration.
func Example(name string) ([]byte, error) {
	text, err := examples.ReadFile("examples/" + name + ".toml")
	if err != nil {
		return nil, fmt.Errorf("example %q not found: choose one of %s", name, strings.Join(Examples(), ", "))
	}
	return text, nil
}
