package tidy_test

import (
	"cmp"
	"fmt"
	"go/ast"
	"strings"
)

// sizes are the limits of rule 3 for packages and types. Tests and generated files do not count.
type sizes struct {
	lines   int            // maximum lines in a package
	methods int            // maximum methods of a type
	smaller map[string]int // packages with a lower limit of lines
	// exceptions are the packages that are still too large, with their limits. Never add one or raise a number.
	exceptions map[string]int
	slack      int // how far an exception may be above the real size before it has to be lowered
}

var houseSizes = sizes{
	lines: 8000, methods: 120,
	smaller:    map[string]int{"fsm": 2500},
	exceptions: map[string]int{"node/call": 10400}, slack: 200,
}

// checkSizes applies the limits to all packages.
func (h *house) checkSizes(limits sizes) {
	report := func(dir, format string, args ...any) {
		h.findings = append(h.findings, finding{dir, 0, 3, fmt.Sprintf(format, args...)})
	}
	lines := map[string]int{}
	for path, p := range h.packages {
		dir := inner(path)
		var methods map[string]int
		lines[dir], methods = p.size()
		if limit := cmp.Or(limits.exceptions[dir], limits.smaller[dir], limits.lines); lines[dir] > limit {
			report(dir, "%d lines: move a part to another package, %d is the limit", lines[dir], limit)
		}
		for name, n := range methods {
			if n > limits.methods {
				report(dir, "type %s has %d methods: split it by concern, %d is the limit", name, n, limits.methods)
			}
		}
	}
	for dir, limit := range limits.exceptions {
		if lines[dir] <= limits.lines {
			report(dir, "%d lines need no exception: remove it", lines[dir])
		} else if limit > lines[dir]+limits.slack {
			report(dir, "%d lines: lower the exception of %d", lines[dir], limit)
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
