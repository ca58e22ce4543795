package main

import (
	"bytes"
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/fsm"
)

func commandTree() *cobra.Command {
	root := (&app{&cli.Session{Env: func(string) string { return "" }}}).root()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	return root
}

func TestTopLevelCommands(t *testing.T) {
	root := commandTree()
	if visible := slices.DeleteFunc(slices.Clone(root.Commands()), func(c *cobra.Command) bool { return c.Hidden }); len(visible) > 25 {
		t.Errorf("%d top-level commands, want at most 25", len(visible))
	}
	for _, e := range fsm.Entities() {
		path, _ := e.Command()
		if c, _, _ := root.Find(strings.Fields(path + " list")); c.CommandPath() != "tandem "+path+" list" {
			t.Errorf("%s: tandem %s list not found", e.Name(), path)
		}
	}
}

func TestHints(t *testing.T) {
	for args, want := range map[string]string{
		"trunk create x --port 5060": "next: tandem gateway --help",
		"customers --help":           "--type customer",
		"billing":                    "next: tandem invoice",
		"LCR":                        "Least-cost routing",
		"alarm-rule list":            "next: tandem alarm rule",
		"token":                      "next: tandem user token",
		"doctor --output json":       "next: tandem config doctor",
		"bench --cps 100":            "next: tandem lab bench",
		"acount":                     "next: tandem account",
		"account delete x":           "next: tandem account rm",
		"import":                     "tandem rate import",
		"zzz":                        "next: tandem --help",
	} {
		if out, code := run("127.0.0.1:1", words(args)...); code != cli.ExitUsage || !strings.Contains(out, want) {
			t.Errorf("%s: exit %d, want %q:\n%s", args, code, want, out)
		}
	}
}

// quoted matches the words after "tandem" in a command line, but not after a path or an option such as "-u tandem".
var quoted = regexp.MustCompile("(?m)(?:^[ \t]*|[`\"(]|[:;,$|] +|\\b(?:bin/|(?:run|see|See|with|and|or|then|by|of|sudo) ))tandem((?: [a-z][a-z0-9-]*)+)")

// Every command line that is quoted in a Go string, a document or a deployment file must name an existing command.
// Only an upgrade step may name the command that it removes.
func TestQuotedCommands(t *testing.T) {
	root, checked := commandTree(), 0
	removed := slices.Concat(stepsSince(readText(t, changelogFile), "")...)
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && slices.Contains([]string{".git", "node_modules", "dist", "bin", "testdata"}, d.Name()) {
			return fs.SkipDir
		}
		if strings.HasSuffix(path, "_test.go") || !slices.Contains([]string{".go", ".md", ".yml", ".sh", ".service", ".toml"}, filepath.Ext(path)) {
			return nil
		}
		text, err := os.ReadFile(path)
		if filepath.Ext(path) == ".go" {
			text = stringsOf(text)
		}
		for _, m := range quoted.FindAllSubmatch(text, -1) {
			if (d.Name() == "CHANGELOG.md" || d.Name() == "upgrading.md") && slices.Contains(removed, "tandem"+string(m[1])) {
				continue
			}
			checked++
			args := strings.Fields(string(m[1]))
			// A command group that runs without a subcommand may be followed by the rest of a sentence.
			c, rest, _ := root.Find(args)
			if len(rest) > 0 && (c == root || c.HasSubCommands() && !slices.Contains(connectives, rest[0])) {
				t.Errorf("%s: tandem%s: %q has no command %q", path, m[1], c.CommandPath(), rest[0])
			}
		}
		return err
	})
	if err != nil || checked < 300 {
		t.Errorf("checked %d command lines: %v", checked, err)
	}
}

var connectives = strings.Fields("and or to on for in shows lists")

// stringsOf returns the values of the string literals in a Go file, one per line. It omits literals that are
// converted to bytes, because those are labels for keys and hashes.
func stringsOf(source []byte) (out []byte) {
	source = bytes.ReplaceAll(source, []byte(`[]byte("tandem`), []byte(`[]byte("`))
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	for {
		switch _, kind, literal := s.Scan(); kind {
		case token.EOF:
			return out
		case token.STRING:
			text, _ := strconv.Unquote(literal) // the compiler has accepted the literal
			out = append(out, text+"\n"...)
		}
	}
}
