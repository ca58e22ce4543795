package tidy_test

import (
	"fmt"
	"go/ast"
	"strings"
)

// sizes are the advisory limits of rule 3 for packages and types, and the firm limit of rule 15. Tests and generated files do not count.
type sizes struct {
	lines   int // lines in a package
	methods int // methods of a type
	foreign int // assignments by a part of node/call to the fields of another part; lower it, but never raise it
}

var sizeLimits = sizes{lines: 8000, methods: 120, foreign: 77}

// warningPrefix starts the text of a finding that does not fail the test.
const warningPrefix = "warning: "

// checkSizes warns of large packages and types.
func (h *repository) checkSizes(limits sizes) {
	for path, p := range h.packages {
		warn := func(format string, args ...any) {
			h.findings = append(h.findings, finding{inner(path), 0, 3, warningPrefix + fmt.Sprintf(format, args...)})
		}
		lines, methods := p.size()
		if lines > limits.lines {
			warn("%d lines: check that the package still has one purpose", lines)
		}
		for name, n := range methods {
			if n > limits.methods {
				warn("type %s has %d methods: check that it still has one purpose", name, n)
			}
		}
	}
}

// size returns the number of production lines in p and the number of methods of each of its types.
func (p *pkg) size() (lines int, methods map[string]int) {
	methods = map[string]int{}
	for _, f := range p.product() {
		if ast.IsGenerated(f.syntax) {
			continue
		}
		lines += f.lines
		for _, d := range f.syntax.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv != nil {
				name, _, _ := strings.Cut(strings.Trim(receiver(fn), "*."), "[")
				methods[name]++
			}
		}
	}
	return lines, methods
}
