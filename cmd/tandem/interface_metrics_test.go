package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strconv"
	"strings"
	"testing"
)

// addMetrics reads the table of metrics from its source, because a scrape has only the metrics that currently have a
// value. A row of that table is {NAME, HELP, TYPE, LABELS}. The unit is part of a metric's name or help text.
func (l listing) addMetrics(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "../../node/monitor/metrics/names.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]string{} // by the name of the constant
	for n := range ast.Preorder(file) {
		if c, ok := n.(*ast.ValueSpec); ok && len(c.Values) == 1 {
			names[c.Names[0].Name] = strings.Join(stringsIn(c.Values[0]), "")
		}
	}
	for n := range ast.Preorder(file) {
		row, ok := n.(*ast.CompositeLit)
		if !ok || len(row.Elts) != 4 {
			continue
		}
		if name := names[types.ExprString(row.Elts[0])]; name != "" {
			l.add("metric", name, "", append(unitsIn(strings.Join(stringsIn(row.Elts[1]), "")), types.ExprString(row.Elts[2]))...)
			l.add("metric", name, "", each("label", stringsIn(row.Elts[3]))...)
		}
	}
}

// stringsIn returns the string literals of an expression.
func stringsIn(e ast.Expr) (out []string) {
	for n := range ast.Preorder(e) {
		if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			text, _ := strconv.Unquote(literal.Value) // the parser has accepted the literal
			out = append(out, text)
		}
	}
	return out
}
