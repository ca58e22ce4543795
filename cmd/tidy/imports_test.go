package tidy_test

import (
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// folders lists all allowed top-level folders. The folders that git ignores (bin, data) are not part of the layout.
var folders = []string{
	"cmd", "billing", "fsm", "sip", "media", "cluster", "node", "chaos", "deploy",
	".ci", ".git", ".github", "bin", "data",
}

// imports lists the packages of this module that a package may import, in addition to its own sub-packages. The row
// with the longest matching path applies. ARCHITECTURE.md gives a reason for each row.
var imports = map[string][]string{
	"billing":        {},
	"fsm":            {"billing", "cluster/wire", "chaos/plant"},
	"cluster/wire":   {},
	"cluster/format": {},
	"cluster/memory": {},
	"media":          {"chaos/contain", "sip/ipscope"},
	"sip":            {"chaos/contain", "sip/ipscope"},
	"sip/ipscope":    {},
	"sip/siptest":    {"sip", "media"},
	"cluster":        {"cluster/format", "cluster/wire", "chaos/plant", "chaos/contain"},
	"node":           {"cluster/format", "cluster/memory", "fsm", "cluster/wire", "billing", "sip", "sip/ipscope", "media", "cluster", "chaos", "chaos/plant", "chaos/contain"},
	"chaos":          {"fsm", "billing", "cluster/wire"},
	"chaos/plant":    {},
	"chaos/contain":  {},
	"chaos/sim":      {"chaos", "chaos/workload", "node", "cluster", "sip"},
	"chaos/workload": {"fsm", "billing", "cluster/memory"},
	"chaos/live":     {"chaos"},
	"deploy/chaos":   {},
	"cmd":            {"cluster/format", "node", "chaos", "chaos/live", "deploy/chaos", "fsm", "billing", "cmd/tandem/lab/load", "cmd/tandem/lab/dialler", "cmd/compare/browsers"},

	"cmd/tandem/lab/load":    {"media", "chaos"},
	"cmd/tandem/lab/dialler": {"sip"},
	"cmd/compare/browsers":   {"sip", "cmd/tandem/lab/dialler"},
}

// orders lists the children of fsm and node from high to low. A package may import the packages in its own child
// folder and in the folders after it. The parent package may import all of them, and none of them may import it.
var orders = map[string][]string{
	"fsm": {
		"rating", "history", "access", "checkout", "certificates", "invoices", "fonts", "exports", "alarms", "voicemail", "ivr", "calls", "cdrs", "sounds", "cards", "menu", "fraud", "dids",
		"directory", "headers", "ledger", "rates", "stir", "lists", "members", "internal", "core",
		"table", "route", "number", "numtable", "schema", "unicode15",
	},
	"node": {"open", "api", "monitor", "office", "edge", "failover", "commit", "call", "data", "notify", "host", "client"},
}

// homes lists the packages that may import each library. The longest matching path applies.
var homes = map[string][]string{
	"":                                {"node", "cmd"},
	"github.com/cilium/ebpf":          {"media", "node", "cmd"},
	"github.com/vishvananda/netlink":  {"media", "node", "cmd"},
	"github.com/pion":                 {"media", "sip/siptest", "cmd/tandem/lab/dialler", "cmd/compare/browsers"},
	"github.com/thesyncim/gopus":      {"media"},
	"github.com/emiago/sipgo":         {"sip", "cmd/tandem/lab/load"},
	"github.com/google/renameio":      {"node", "chaos/live"},
	"github.com/gobwas/ws":            {"sip", "node"},
	"github.com/icholy/digest":        {"sip"},
	"github.com/hashicorp/raft":       {"cluster", "chaos/sim"}, // the simulated disk implements Raft's stores
	"github.com/hashicorp/go-hclog":   {"cluster"},              // Raft requires an hclog logger
	"github.com/hashicorp/memberlist": {"cluster"},
	"go.etcd.io/bbolt":                {"cluster", "node"},
	"github.com/klauspost/compress":   {"cluster", "node", "chaos/sim"},
	"golang.org/x/sys":                {"cluster", "media", "sip", "node", "cmd", "cmd/tandem/lab/dialler", "cmd/compare/browsers"}, // system calls
	"golang.org/x/net":                {"media", "sip", "node"},                                                                     // batched datagrams
}

// testLibraries lists the libraries that only tests may import.
var testLibraries = []string{
	"github.com/google/go-cmp", "pgregory.net/rapid", "go.uber.org/goleak",
	"github.com/shopspring/decimal", "github.com/anishathalye/porcupine", "github.com/chromedp", "github.com/stripe/stripe-go",
}

// impure lists the imports, including their sub-packages, that rule 8 forbids in the pure packages.
var impure = []string{
	"os", "io/fs", "net", "context", "sync", "log", "math/rand", "crypto/rand", "runtime", "unsafe",
}

// clock lists the names in package time that rule 8 forbids.
var clock = []string{
	"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker", "Local", "LoadLocation",
}

// checkFolders checks the first part of rule 2: the layout of the top-level folders.
func (h *repository) checkFolders() {
	entries, err := os.ReadDir(h.root)
	if err != nil {
		h.findings = append(h.findings, finding{h.root, 0, 2, err.Error()})
		return
	}
	for _, e := range entries {
		if e.IsDir() && !slices.Contains(folders, e.Name()) {
			h.findings = append(h.findings, finding{e.Name(), 0, 2, "no such top-level folder: the layout is fixed"})
		}
	}
}

// checkReasons checks the last part of rule 2: ARCHITECTURE.md has a line for each row of the import table.
func (h *repository) checkReasons() {
	const name = "ARCHITECTURE.md"
	text, err := os.ReadFile(filepath.Join(h.root, name))
	if err != nil {
		h.findings = append(h.findings, finding{name, 0, 2, err.Error()})
		return
	}
	rows := map[string]bool{}
	for path := range h.packages {
		if row, ok := longest(imports, inner(path)); ok {
			rows[row] = true
		}
	}
	for row := range rows {
		if !strings.Contains(string(text), "| `"+row+"` |") {
			h.findings = append(h.findings, finding{name, 0, 2, "no line for " + row + ": say what it may import and why"})
		}
	}
}

// checkImports checks rule 2: each package imports only the packages and libraries that are allowed for it.
func (h *repository) checkImports(p *pkg) {
	from := inner(p.ImportPath)
	row, ok := longest(imports, from)
	for _, f := range p.files {
		if f.extern {
			continue // external test packages may import anything
		}
		if !ok {
			h.report(f, f.syntax.Package, 2, "package %s has no row in the import table", from)
			continue
		}
		if orders[row] != nil && from != row && rank(from) == 0 {
			h.report(f, f.syntax.Package, 2, "package %s has no place in the import order of %s", from, row)
			continue
		}
		for _, spec := range f.syntax.Imports {
			path, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				continue // the parser has already validated the path
			}
			if why := refuse(from, row, path, f.test); why != "" {
				h.report(f, spec.Pos(), 2, "%s imports %s: %s", from, path, why)
			}
		}
	}
}

// refuse returns the reason why the package from may not import path under the given row, or "" if it may.
func refuse(from, row, path string, test bool) string {
	switch {
	case path == "testing" || strings.HasPrefix(path, "testing/"):
		if !test {
			return "package testing is for _test files"
		}
	case within(path, module):
		return refuseOwn(from, row, inner(path), test)
	case standard(path):
	case slices.ContainsFunc(testLibraries, func(l string) bool { return within(path, l) }):
		if !test {
			return "a library for tests"
		}
	default:
		home, _ := longest(homes, path)
		if !slices.Contains(homes[home], row) {
			return "the library's home is " + strings.Join(homes[home], ", ")
		}
	}
	return ""
}

// refuseOwn is like refuse, for importing a package of this module.
func refuseOwn(from, row, to string, test bool) string {
	target, _ := longest(imports, to)
	switch {
	case target == "chaos/sim" && !test && row != target:
		return "the simulator is for _test packages only"
	case target == "sip/siptest" && test:
		return ""
	case target == row && rank(to) < rank(from):
		return "a package imports only those after it in the order " + row + ", " + strings.Join(orders[row], ", ")
	case target == row, slices.Contains(imports[row], target):
		return ""
	case len(imports[row]) == 0:
		return row + " imports nothing of this module"
	}
	return row + " may import " + strings.Join(imports[row], ", ")
}

// rank returns the position of a package in its entry of orders, counted from 1. It returns 0 for the parent package
// and for packages that no order lists.
func rank(path string) int {
	parent, rest, _ := strings.Cut(path, "/")
	child, _, _ := strings.Cut(rest, "/")
	return slices.Index(orders[parent], child) + 1
}

// reach returns the import paths of the packages of this module that the given
// folders reach through their imports, themselves included.
func (h *repository) reach(roots ...string) map[string]bool {
	seen := map[string]bool{}
	var walk func(path string)
	walk = func(path string) {
		p := h.packages[path]
		if p == nil || seen[path] {
			return
		}
		seen[path] = true
		for _, i := range p.Imports {
			walk(i)
		}
	}
	for path := range h.packages {
		if slices.ContainsFunc(roots, func(r string) bool { return within(inner(path), r) }) {
			walk(path)
		}
	}
	return seen
}

// checkPurity checks rule 8: the state machine and its dependencies use no clock, randomness or I/O. Files with the
// build tag plants are exempt, because they are not part of the product.
func (h *repository) checkPurity(p *pkg) {
	for _, f := range p.product() {
		if planted(f) {
			continue
		}
		for _, spec := range f.syntax.Imports {
			path, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				continue
			}
			switch {
			case slices.ContainsFunc(impure, func(i string) bool { return within(path, i) }):
				h.report(f, spec.Pos(), 8, "%s is pure and may not import %s", inner(p.ImportPath), path)
			case !standard(path) && !within(path, module):
				h.report(f, spec.Pos(), 8, "%s is pure and imports only std and this module, not %s", inner(p.ImportPath), path)
			case path == "time" && spec.Name != nil && spec.Name.Name == ".":
				h.report(f, spec.Pos(), 8, "import time by its name")
			}
		}
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok || !slices.Contains(clock, sel.Sel.Name) {
				return true
			}
			if id, ok := sel.X.(*ast.Ident); ok {
				if name, ok := p.info.Uses[id].(*types.PkgName); ok && name.Imported().Path() == "time" {
					h.report(f, sel.Pos(), 8, "time.%s in a pure package: take the time as an argument", sel.Sel.Name)
				}
			}
			return true
		})
	}
}

// planted reports whether a file is built only with the tag plants.
func planted(f *file) bool {
	return slices.ContainsFunc(f.syntax.Comments, func(g *ast.CommentGroup) bool {
		return g.Pos() < f.syntax.Package && g.List[0].Text == "//go:build plants"
	})
}

// within reports whether path is dir or lies below it.
func within(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, dir+"/")
}

// standard reports whether path is in Go's standard library.
func standard(path string) bool {
	first, _, _ := strings.Cut(path, "/")
	return !strings.Contains(first, ".")
}

// longest returns the longest key of table that path lies within.
func longest(table map[string][]string, path string) (key string, ok bool) {
	for k := range table {
		if (k == "" || within(path, k)) && (!ok || len(k) > len(key)) {
			key, ok = k, true
		}
	}
	return key, ok
}
