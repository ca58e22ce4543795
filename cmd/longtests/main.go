// Command longtests prints a pattern for "go test -run" that selects those tests of a package which -short shortens.
// `make long` runs only them, because the others have run in full in `make test`. The command reads the test files of
// one folder and follows names, so it may select a test too many. It does not see into other packages, except that it
// knows that the properties of rapid are shortened.
//
//	go run ./cmd/longtests ./fsm
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"log"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: longtests FOLDER")
	}
	pattern, err := shortened(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(pattern)
}

// shortened returns the pattern for the test files in dir.
func shortened(dir string) (string, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return "", err
	}
	used := users{}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return "", err
		}
		used.addFile(file)
	}
	reached := map[string]bool{}
	for _, root := range []string{".Short", "rapid.Check", "rapid.MakeCheck"} {
		used.mark(root, reached)
	}
	if reached["TestMain"] || reached["init"] {
		return ".", nil
	}
	isTest := regexp.MustCompile(`^(Test|Fuzz|Example)`).MatchString
	tests := slices.DeleteFunc(slices.Sorted(maps.Keys(reached)), func(name string) bool { return !isTest(name) })
	if len(tests) == 0 {
		return "", fmt.Errorf("no test in %s depends on -short", dir)
	}
	return "^(" + strings.Join(tests, "|") + ")$", nil
}

// users lists for each name the functions, methods and variables that mention it. The name of a method starts with a dot.
type users map[string][]string

func (u users) addFile(file *ast.File) {
	for _, decl := range file.Decls {
		switch d := decl.(type) {
		case *ast.FuncDecl:
			name := d.Name.Name
			if d.Recv != nil {
				name = "." + name
			}
			if d.Body != nil {
				u.add(name, d.Body)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if v, ok := spec.(*ast.ValueSpec); ok {
					for _, name := range v.Names {
						u.add(name.Name, v)
					}
				}
			}
		}
	}
}

func (u users) add(user string, code ast.Node) {
	ast.Inspect(code, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Ident:
			u[n.Name] = append(u[n.Name], user)
		case *ast.SelectorExpr:
			u["."+n.Sel.Name] = append(u["."+n.Sel.Name], user)
			if x, ok := n.X.(*ast.Ident); ok {
				u[x.Name+"."+n.Sel.Name] = append(u[x.Name+"."+n.Sel.Name], user)
			}
			u.add(user, n.X)
			return false
		}
		return true
	})
}

// mark adds to reached everything that depends on a name.
func (u users) mark(name string, reached map[string]bool) {
	for _, user := range u[name] {
		if !reached[user] {
			reached[user] = true
			u.mark(user, reached)
		}
	}
}
