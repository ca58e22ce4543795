package config

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// Error is what is wrong with a file: where, what, and the lines around it with
// a caret below the key.
type Error struct {
	File    string
	Line    int // from 1; 0: unknown
	Key     string
	Entry   int // of [[address]], from 1; 0: the key is in a table that is there once
	Problem string
	Excerpt string // several lines; may be empty
	Cause   error  // may be nil
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

func (e *Error) Error() string {
	at := e.File
	if e.Line > 0 {
		at += ":" + strconv.Itoa(e.Line)
	}
	parts := slices.DeleteFunc([]string{at, e.Key, e.Problem}, func(s string) bool { return s == "" })
	text := strings.Join(parts, ": ")
	if e.Excerpt != "" {
		text += "\n" + e.Excerpt
	}
	return text
}

// In says where in its file an error is that was found after the file had been read. Errors
// of other kinds stay as they are.
func In(path string, err error) error {
	var at *Error
	if errors.As(err, &at) && at.File == "" {
		text, _ := os.ReadFile(path) // without it the key still says where
		at.Locate(path, text)
	}
	return err
}

// Locate finds the key of the error in the text of its file.
func (e *Error) Locate(path string, text []byte) {
	e.File = path
	e.Line, e.Excerpt = find(string(text), e.Key, max(e.Entry, 1))
}

// Located says where in a file the TOML decoder found an error, and what is wrong
// in words of the file.
func Located(name string, err error) *Error {
	var strict *toml.StrictMissingError
	if errors.As(err, &strict) && len(strict.Errors) > 0 {
		first := strict.Errors[0]
		row, _ := first.Position()
		return &Error{
			File: name, Line: row, Key: strings.Join(first.Key(), "."),
			Problem: "unknown key", Excerpt: first.String(),
		}
	}
	var bad *toml.DecodeError
	if errors.As(err, &bad) {
		row, _ := bad.Position()
		said := strings.TrimPrefix(bad.Error(), "toml: ")
		problem := inWords(said)
		return &Error{
			File: name, Line: row, Key: strings.Join(bad.Key(), "."),
			Problem: problem, Excerpt: strings.Replace(bad.String(), said, problem, 1),
		}
	}
	return &Error{File: name, Problem: err.Error()}
}

// inWords turns the decoder's "cannot decode TOML string into struct field
// config.Cluster.Expect of type int" into "is of the kind string, want a whole
// number".
func inWords(said string) string {
	rest, ok := strings.CutPrefix(said, "cannot decode TOML ")
	got, target, cut := strings.Cut(rest, " into ")
	if !ok || !cut {
		return said
	}
	if i := strings.LastIndex(target, " of type "); i >= 0 {
		target = target[i+len(" of type "):]
	}
	problem := "is of the kind " + got
	switch {
	case strings.HasPrefix(target, "[]"):
		problem += ", want a list"
	case strings.HasPrefix(target, "int"), strings.HasPrefix(target, "uint"):
		problem += ", want a whole number"
	case target == "bool":
		problem += ", want true or false"
	case target == "string":
		problem += ", want a text in quotes"
	case strings.HasPrefix(target, "struct"), strings.HasPrefix(target, "map["):
		problem += ", want a table"
	}
	return problem
}

// find returns the line of a key ("table.key") in the nth table of that name, and an
// excerpt with a caret below it. A key that is not written down is missing in its table.
func find(text, key string, nth int) (int, string) {
	table, name, _ := strings.Cut(key, ".")
	name, _, _ = strings.Cut(name, "[")          // an element is found by its list,
	name = name[strings.LastIndex(name, ".")+1:] // and a key of an inner table by itself
	in, head := false, 0
	for i, line := range strings.Split(text, "\n") {
		trimmed := strings.TrimSpace(line)
		if strings.HasPrefix(trimmed, "[") && !strings.HasPrefix(strings.TrimLeft(trimmed, "["), table+".") {
			title, _, _ := strings.Cut(trimmed, "#")
			if in = strings.Trim(title, "[] \t") == table; in {
				nth--
			}
			if in = in && nth == 0; in {
				head = i + 1
			}
			continue
		}
		if k, _, ok := strings.Cut(trimmed, "="); in && ok && strings.TrimSpace(k) == name {
			col := strings.Index(line, name)
			return i + 1, fmt.Sprintf("%d| %s\n%s%s", i+1, line,
				strings.Repeat(" ", len(strconv.Itoa(i+1))+2+col), strings.Repeat("^", len(name)))
		}
	}
	return head, ""
}
