package main

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/schema"
)

var printedUndo = regexp.MustCompile(`(?s)\n  undo: ((?:[^'\\\n]|\\.|'[^']*')*)`)

// The results of a cell.
const (
	cellRefused = "refused"
	cellNoUndo  = "without an undo"
	cellUndone  = "undone"
	cellFailed  = "failed"
)

// cellCounts counts cells by their results.
type cellCounts map[string]int

// cell runs a command and then the undo that it prints, which must restore all objects.
func (s *sandbox) cell(count cellCounts, situation, line string) (result string) {
	s.t.Helper()
	defer func() { count[result]++ }()
	before := s.objects()
	out, code := s.run(line)
	undo := printedUndo.FindStringSubmatch(out)
	switch {
	case code != 0:
		return cellRefused
	case undo == nil:
		return cellNoUndo
	}
	out, code = s.run(undo[1])
	if changes := s.changesSince(before); code != 0 || len(changes) > 0 {
		s.t.Errorf("%s (%s)\nundo: %s\n%s%s", line, situation, undo[1], out, strings.Join(changes, "\n"))
		return cellFailed
	}
	return cellUndone
}

// Every function that prints an undo must be listed in undoCases or entityUndos.
func TestEachUndoHasACase(t *testing.T) {
	files, _ := filepath.Glob("*.go") // the pattern is valid
	found := map[string]bool{}
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok {
				ast.Inspect(f, func(n ast.Node) bool {
					if setsUndo(n) {
						found[f.Name.Name] = true
					}
					return true
				})
			}
		}
	}
	listed := slices.Clone(entityUndos)
	for _, c := range undoCases {
		listed = append(listed, strings.Fields(c.functions)...)
	}
	slices.Sort(listed)
	if got := slices.Sorted(maps.Keys(found)); !slices.Equal(got, slices.Compact(listed)) {
		t.Errorf("these functions print an undo:\n%v\nbut undoCases has cases for:\n%v", got, listed)
	}
}

// setsUndo reports whether a piece of syntax sets the field Undo, or prints an undo in another way.
func setsUndo(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.KeyValueExpr:
		key, ok := n.Key.(*ast.Ident)
		return ok && key.Name == "Undo"
	case *ast.AssignStmt:
		return slices.ContainsFunc(n.Lhs, func(e ast.Expr) bool {
			field, ok := e.(*ast.SelectorExpr)
			return ok && field.Sel.Name == "Undo"
		})
	case *ast.BasicLit:
		return strings.Contains(n.Value, "undo:")
	}
	return false
}

// Each command of undoCases runs in each of its situations: without flags, and with each value of each of its flags.
func TestUndo(t *testing.T) {
	s, root, total := newBusiness(t), commandTree(), cellCounts{}
	restore := s.save()
	for _, c := range undoCases {
		for _, line := range c.commands {
			cmd, _, err := root.Find(shellWords(line))
			s.check(err)
			count, variants := cellCounts{}, []string{""}
			cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
				values, known := c.flags[f.Name]
				if !known && f.Name != "table" && f.Name != "help-all" { // --table is the same as the first argument
					t.Errorf("%s --%s: undoCases has no value for this flag", cmd.CommandPath(), f.Name)
				}
				for _, v := range values {
					variants = append(variants, " --"+f.Name+"="+v)
				}
			})
			for _, situation := range append([]string{""}, c.situations...) {
				restore()
				s.must(situation)
				again := s.save()
				for _, flag := range variants {
					again()
					total[s.cell(count, situation, line+flag)]++
				}
			}
			if count[cellUndone] == 0 {
				t.Errorf("%s was never undone: %v", line, count)
			}
		}
	}
	t.Log(total)
}

// Each flag of each entity is given to create, and to set for an object that lacks the setting and for one that has it. The
// object is also removed with each setting. A short test takes only a part of the flags.
func TestUndoOfEntities(t *testing.T) {
	s, total := newBusiness(t), cellCounts{}
	restore := s.save()
	for _, cmd := range creatingCommands(commandTree()) {
		noun := strings.TrimPrefix(cmd.Parent().CommandPath(), "tandem ")
		if len(sampleObjects[noun]) == 0 {
			t.Errorf("sampleObjects has no object for %s", noun)
		}
		for _, sample := range sampleObjects[noun] {
			id, _, _ := strings.Cut(sample, " ")
			create, set, remove := noun+" create "+sample, noun+" set "+id, noun+" rm "+id+" --yes"
			count := cellCounts{}
			restore()
			s.cell(count, "new", create)
			restore()
			if out, code := s.run(create); code != 0 {
				t.Errorf("%s: %s", create, out)
				continue
			}
			existing := s.save()
			s.cell(count, "plain", remove)
			for i, flag := range sampleFlags(t, cmd) {
				if testing.Short() && i%8 != 0 {
					continue
				}
				restore()
				s.cell(count, "new", create+flag)
				if existing(); s.cell(count, "existing", set+flag) == cellRefused {
					continue
				}
				existing()
				s.run(set + flag)
				changed := s.save()
				name, _, _ := strings.Cut(flag, "=")
				s.cell(count, "after"+flag, set+name+"=''")
				changed()
				s.cell(count, "after"+flag, remove)
			}
			if count[cellUndone]+count[cellNoUndo] < 2 {
				t.Errorf("%s: nearly all commands were refused: %v", noun, count)
			}
			for result, n := range count {
				total[result] += n
			}
		}
	}
	t.Log(total)
}

// creatingCommands returns the commands below c that create an entity from its settings.
func creatingCommands(c *cobra.Command) (all []*cobra.Command) {
	fromSettings := false
	c.Flags().VisitAll(func(f *pflag.Flag) {
		_, ok := f.Value.(*settings.Flag)
		fromSettings = fromSettings || ok
	})
	if c.Name() == "create" && fromSettings {
		return []*cobra.Command{c}
	}
	for _, below := range c.Commands() {
		if !below.Hidden {
			all = append(all, creatingCommands(below)...)
		}
	}
	return all
}

// sampleFlags returns each flag of a command with a value. The value of a setting follows from its description.
func sampleFlags(t *testing.T, cmd *cobra.Command) (all []string) {
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		value, known := shorthandValues[f.Name]
		switch setting, ok := f.Value.(*settings.Flag); {
		case f.Name == "role" && !ok || f.Name == "help" || f.Name == "help-all":
			return
		case ok:
			value = sampleValue(setting.Field)
		case !known:
			t.Errorf("%s --%s: shorthandValues has no value for this flag", cmd.CommandPath(), f.Name)
		}
		all = append(all, " --"+f.Name+"="+settings.Quote(value))
	})
	return all
}

func sampleValue(f *schema.Field) string {
	switch {
	case f.Secret:
		return "a-long-enough-secret-1"
	case f.Ref != "":
		return cmp.Or(referredObjects[f.RefRole], referredObjects[f.Ref], "spare")
	case f.Values != nil:
		return f.Values[len(f.Values)-1]
	}
	return cmp.Or(f.Example, map[schema.Kind]string{
		schema.KindBoolean: "true", schema.KindInteger: "7", schema.KindDuration: "90s", schema.KindAmount: "1.5", schema.KindTime: "2090-01-01T00:00:00Z",
	}[f.Kind], "it's a text")
}
