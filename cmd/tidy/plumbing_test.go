package tidy_test

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// plumbing is a job that has one home.
type plumbing struct {
	home, job string
	library   string              // the library that only the home imports
	isCopy    func(ast.Node) bool // recognises code that does the job itself
	// exempt lists the code that may do the job itself, by reason. Each entry is a package and a function, or a folder.
	exempt map[string][]string
}

var plumbings = []plumbing{
	{home: "node/host/outbound", job: "outgoing HTTP", isCopy: opensHTTP, exempt: map[string][]string{
		"programs of users import the package, so it imports nothing of a node": {"node/client/"},
	}},
	{home: "node/host/retry", job: "a growing pause", library: "github.com/cenkalti/backoff", isCopy: doublesPause, exempt: map[string][]string{
		"the timer belongs to a protocol or to the state machine": {"billing/", "fsm/", "sip/", "cluster/", "node/failover/repair/"},
		"the loop restarts a part of Tandem":                      {"chaos/contain/", "node/failover/watchdog/"},
	}},
	{home: "node/host/durable", job: "replacing a file", library: "github.com/google/renameio", isCopy: renames, exempt: map[string][]string{
		"the package may not import a node": {"chaos/live/"},
		"a directory or an existing file is moved": {
			"cluster/store/", "cmd/tandem/lab/local/", "node/data/cdr rename", "node/data/cdr tidyFile",
			"node/host/setup Rotate", "node/host/setup make", "node/host/setup Finish", "node/host/setup Run", "cmd/tandem writeMigration",
		},
		"a received file is checked and read before it may get its name": {"node/data/recording keep"},
		"bbolt creates the file, and keeps it open":                      {"node/data/stats create"},
	}},
}

// checkPlumbing checks rule 32: outgoing HTTP, retries and atomic writes each have one home.
func (h *repository) checkPlumbing(p *pkg) {
	path := inner(p.ImportPath)
	for _, job := range plumbings {
		if path == job.home || listed(job.exempt, path, "") {
			continue
		}
		for _, f := range p.product() {
			for _, d := range f.syntax.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok && listed(job.exempt, path, fn.Name.Name) {
					continue
				}
				for n := range ast.Preorder(d) {
					spec, imports := n.(*ast.ImportSpec)
					if job.isCopy(n) || imports && within(strings.Trim(spec.Path.Value, `"`), job.library) {
						h.report(f, n.Pos(), 32, "%s has one home: use %s", job.job, job.home)
					}
				}
			}
		}
	}
}

// opensHTTP recognises a new transport, the default transport, and a client that falls back to the default transport.
func opensHTTP(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		return is(n, "http.DefaultTransport", "http.DefaultClient", "http.Get", "http.Head", "http.Post", "http.PostForm")
	case *ast.CallExpr:
		return is(n, "new(http.Transport)", "new(http.Client)")
	case *ast.ValueSpec:
		return is(n.Type, "http.Transport", "http.Client")
	case *ast.CompositeLit:
		return is(n.Type, "http.Transport") || is(n.Type, "http.Client") && !slices.ContainsFunc(n.Elts, func(e ast.Expr) bool {
			field, ok := e.(*ast.KeyValueExpr)
			return ok && is(field.Key, "Transport")
		})
	}
	return false
}

var pauseName = regexp.MustCompile(`(?i)^(pause|wait|delay|backoff|retry|sleep)$`)

// doublesPause recognises an assignment that doubles a variable which is named like a pause.
func doublesPause(n ast.Node) bool {
	assign, ok := n.(*ast.AssignStmt)
	if !ok || assign.Tok == token.DEFINE || len(assign.Lhs) != len(assign.Rhs) {
		return false
	}
	for i, left := range assign.Lhs {
		name, value := types.ExprString(left), types.ExprString(assign.Rhs[i])
		grows := assign.Tok == token.MUL_ASSIGN || assign.Tok == token.SHL_ASSIGN || strings.Contains(value, "2 * "+name) || strings.Contains(value, name+" * 2")
		if grows && pauseName.MatchString(name) {
			return true
		}
	}
	return false
}

func renames(n ast.Node) bool {
	name, ok := n.(*ast.SelectorExpr)
	return ok && is(name, "os.Rename")
}

// is reports whether an expression, which may be nil, is spelled like one of the texts.
func is(e ast.Expr, texts ...string) bool {
	return e != nil && slices.Contains(texts, types.ExprString(e))
}
