package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// These regular expressions correspond to the expressions in src/lib/server-text.ts.
var (
	commandLine = regexp.MustCompile(`(^|: )(tandem|systemctl|journalctl|chronyc|ip) .*$| \(--[^)]*\)`)
	verb        = regexp.MustCompile(`%[][\d.*]*[a-z]`)
)

var (
	// prose matches a text with two words, or with one word next to a value.
	prose = regexp.MustCompile(`\b[a-z]{2,} \S|\S [a-z]{2,}\b`)
	// fieldPrefix matches the name of the field with which an error of the state machine can begin. The API removes it.
	fieldPrefix = regexp.MustCompile(`^(%s|%\[1\]s)?[a-z_.]*: `)
	// location matches the name of a field in a request.
	location = regexp.MustCompile(`^(body|query|path)\.`)
	// validating matches the packages whose errors say what is wrong with a user's input.
	validating = regexp.MustCompile(`/(billing|fsm/[a-z]+|node/api/(internal/(listing|openid)|reset)|node/office/(deck|numberfile|objectfile|report|report/export|tabular))/\w+\.go$`)
	// delivering matches the packages whose errors appear as the last error of a sink or a backup.
	delivering = regexp.MustCompile(`/node/(office/sink(/target)?|data/(backup|bucket)|host/outbound)/\w+\.go$`)
	// damage matches the errors about damaged data, which go to the node's log.
	damage = regexp.MustCompile(`\bstored\b|inconsistent|invariant|chunk|snapshot|version %d|record|add up to|^(reserve|extend|release|post|credit) `)
)

// translations returns the Chinese texts in the files that match a pattern.
func translations(t *testing.T, pattern string) map[string]string {
	t.Helper()
	chinese := map[string]string{}
	files, _ := filepath.Glob("src/zh/" + pattern) // the pattern is valid
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if err == nil {
			err = json.Unmarshal(raw, &chinese)
		}
		if err != nil {
			t.Fatal(file, err)
		}
	}
	return chinese
}

// Each error, hint, alarm text, note of a report and sentence that explains a charge has a translation. Each key in
// src/zh/server*.json is a string in the Go sources.
func TestChineseServerTexts(t *testing.T) {
	chinese, texts := translations(t, "*.json"), serverTexts(t)
	for text, required := range texts {
		if required && chinese[text] == "" && prose.MatchString(text) {
			t.Errorf("add %q to src/zh/server-errors.json", text)
		}
	}
	placeholder := regexp.MustCompile(`\{\d\}`)
	for text, translation := range translations(t, "server*.json") {
		if _, found := texts[text]; !found {
			t.Errorf("src/zh/server*.json: the server no longer has the text %q", text)
		}
		var want []string
		for i := range verb.FindAllString(strings.ReplaceAll(text, "%%", ""), -1) {
			want = append(want, fmt.Sprintf("{%d}", i))
		}
		if got := slices.Sorted(slices.Values(placeholder.FindAllString(translation, -1))); !slices.Equal(got, want) {
			t.Errorf("src/zh/server*.json: %q needs the placeholders %v, but has %v", text, want, got)
		}
	}
}

// serverTexts returns all strings in the server's sources. The value is true for the strings that must be translated.
func serverTexts(t *testing.T) map[string]bool {
	t.Helper()
	texts := map[string]bool{}
	visit := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		alarms := strings.Contains(path, "/node/monitor/") || strings.Contains(path, "/node/notify/alarm/")
		charges := strings.Contains(path, "/node/api/internal/explain/") || strings.HasSuffix(path, "/billing/talk/rules.go")
		for n := range ast.Preorder(file) {
			if e, ok := n.(ast.Expr); ok && !texts[keyOf(e)] {
				texts[keyOf(e)] = charges && strings.HasSuffix(keyOf(e), ".")
			}
			for _, e := range requiredIn(n, alarms) {
				texts[keyOf(e)] = true
			}
			for _, text := range errorsIn(n, path) {
				texts[text] = true
			}
		}
		return nil
	}
	for _, dir := range []string{"billing", "fsm", "media/kernel", "node"} {
		if err := filepath.WalkDir(filepath.Join("../../..", dir), visit); err != nil {
			t.Fatal(err)
		}
	}
	return texts
}

// errorsIn returns the key of the error or note for users that n makes, if any.
func errorsIn(n ast.Node, path string) []string {
	if literal, ok := n.(*ast.CompositeLit); ok && strings.HasSuffix(types.ExprString(cmp.Or(literal.Type, ast.Expr(literal))), "QueryError") && len(literal.Elts) == 3 {
		return []string{keyOf(literal.Elts[2])}
	}
	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return nil
	}
	first := keyOf(call.Args[0])
	switch name := types.ExprString(call.Fun); {
	case name == "problem.NotFound":
		return []string{first + " not found"}
	case name == "problem.New", name == "problem.BadField", strings.HasSuffix(name, ".Add") && len(call.Args) > 2 && location.MatchString(first):
		return []string{keyOf(call.Args[2])}
	case slices.Contains([]string{"Reject", "Invalidf"}, strings.TrimPrefix(name, "core.")) && len(call.Args) > 1:
		return []string{fieldPrefix.ReplaceAllString(keyOf(call.Args[1]), "")}
	case (strings.HasSuffix(name, ".refuse") || name == "e.reject") && strings.Contains(path, "/fsm/calls/") && len(call.Args) > 1:
		return []string{keyOf(call.Args[map[bool]int{false: 1, true: 2}[name == "e.reject"]])}
	case name == "j.note", name == "fmt.Sprintf" && strings.HasSuffix(path, "/problem/plain.go"):
		return []string{first}
	case (name == "errors.New" || name == "fmt.Errorf") && validating.MatchString(path) && !damage.MatchString(first):
		return []string{fieldPrefix.ReplaceAllString(first, "")}
	case (name == "errors.New" || name == "fmt.Errorf") && delivering.MatchString(path):
		return []string{first}
	}
	return nil
}

// requiredIn returns the hint or the problem that n sets, or, in the packages that define alarms, the alarm texts that n sets.
func requiredIn(n ast.Node, alarms bool) []ast.Expr {
	switch n := n.(type) {
	case *ast.CallExpr:
		if f, ok := n.Fun.(*ast.SelectorExpr); ok && f.Sel.Name == "WithHint" {
			return n.Args[:1]
		}
	case *ast.AssignStmt: // why an online payment is unmatched
		if last := len(n.Lhs) - 1; len(n.Rhs) == last+1 && types.ExprString(n.Lhs[last]) == "p.Problem" {
			return n.Rhs[last:]
		}
	case *ast.KeyValueExpr:
		if k, ok := n.Key.(*ast.Ident); ok && alarms && slices.Contains([]string{"text", "meaning", "next"}, strings.ToLower(k.Name)) {
			return []ast.Expr{n.Value}
		}
	case *ast.CompositeLit:
		if alarms && n.Type == nil && len(n.Elts) == 4 { // a row of alarm.Kinds
			return n.Elts[2:]
		}
	}
	return nil
}

// keyOf returns the key under which the console looks up the text that e produces.
func keyOf(e ast.Expr) string {
	return strings.ReplaceAll(commandLine.ReplaceAllString(formatOf(e), ""), "NAME", "%s")
}

// formatOf returns e as a format string, with %s for each part that is not a literal.
func formatOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return text
		}
	case *ast.BinaryExpr:
		return formatOf(e.X) + formatOf(e.Y)
	case *ast.CallExpr:
		if f, ok := e.Fun.(*ast.SelectorExpr); ok && f.Sel.Name == "Sprintf" {
			return formatOf(e.Args[0])
		}
	}
	return "%s"
}
