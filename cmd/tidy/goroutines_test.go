package tidy_test

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

// uncontained lists the functions whose goroutines and timers do not go through package contain, by reason. Each entry
// is a package and a function, or a folder. A panic in one of these goroutines ends the process (RULES.md, rule 25).
var uncontained = map[string][]string{
	"the node cannot continue without the work, so another node must take over": {
		"cluster/", "node/failover/", "node/host/group Critical", "media newOffloader",
	},
	"the loop contains the panics of each call, packet, connection or request": {
		"media attach", "media newFastEngine", "media New", "node/api/web Serve", "sip Run", "sip run", "sip/h323 start",
		"node/call Run",
	},
	"the function only closes, cancels, wakes or reports something": {
		"node/api/web enter", "node/api/web report", "node/data/cdr Sync", "node/edge/acme Serve", "node/notify/mail client",
		"node/office/report/mailing withGrace", "node/data/branch newVisit", "node/data/branch Serve",
		"sip upgrade", "sip/h323 after", "sip/h323 Resume", "node/data/bucket watch", "node/notify/upload connect",
	},
	"the code runs in a tool or a test, or injects faults": {
		"media Run", "node/client/", "node/data/recovery/", "node/host/faults/", "node/data/replica/replicatest/",
		"node/notify/mail/mailtest/", "node/notify/upload/uploadtest/", "sip/h323/h323test/", "sip/siptest/", "node/call/stream/streamtest/",
	},
}

// checkGoroutines checks rule 23: each goroutine and timer of a node contains its panics.
func (h *repository) checkGoroutines(p *pkg) {
	path := inner(p.ImportPath)
	if top, _, _ := strings.Cut(path, "/"); !slices.Contains([]string{"node", "sip", "media", "cluster"}, top) {
		return
	}
	for _, f := range p.product() {
		for _, d := range f.syntax.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && !listed(uncontained, path, fn.Name.Name) {
				h.checkStarts(f, fn)
			}
		}
	}
}

// listed reports whether a table of exceptions names a function or one of its folders.
func listed(exceptions map[string][]string, path, function string) bool {
	for _, entries := range exceptions {
		if slices.ContainsFunc(entries, func(e string) bool { return e == path+" "+function || strings.HasPrefix(path+"/", e) }) {
			return true
		}
	}
	return false
}

func (h *repository) checkStarts(f *file, fn *ast.FuncDecl) {
	groups := map[string]bool{}
	ast.Inspect(fn, func(n ast.Node) bool {
		starts := false
		switch n := n.(type) {
		case *ast.ValueSpec:
			groups[n.Names[0].Name+".Go"] = n.Type != nil && types.ExprString(n.Type) == "contain.Group"
		case *ast.GoStmt:
			starts = true
		case *ast.CallExpr:
			name := types.ExprString(n.Fun)
			starts = strings.HasSuffix(name, ".AfterFunc") || strings.HasSuffix(name, ".Go") && !groups[name]
		}
		if starts && !containsPanics(n) {
			h.report(f, n.Pos(), 23, "a panic in this goroutine of %s ends the process: use package contain", fn.Name.Name)
		}
		return true
	})
}

// containsPanics reports whether the code uses package contain, directly or through a helper named contained.
func containsPanics(code ast.Node) bool {
	for n := range ast.Preorder(code) {
		if id, ok := n.(*ast.Ident); ok && (id.Name == "contain" || id.Name == "contained") {
			return true
		}
	}
	return false
}
