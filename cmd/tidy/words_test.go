package tidy_test

import (
	"fmt"
	"go/ast"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// retired maps obsolete project jargon to the terms of GLOSSARY.md that replace it. The old words must not appear in
// names, comments, strings or documents.
var retired = map[string]string{
	"agenda": "schedule", "bury": "tombstone", "estate": "addresses and calls", "exhume": "tombstone",
	"heir": "failover target", "herald": "exit notifier", "inquest": "failure detector", "lane": "priority class",
	"plea": "vote request", "pledge": "fencing vote", "stranger": "unknown source", "stray": "unmatched",
	"tally": "count", "watchman": "watchdog",
}

// vague lists words that are fine in a sentence, but too vague as part of an identifier.
var vague = map[string]string{
	"figure": "statistics", "guard": "admission control or watchdog", "life": "incarnation or lifetime",
	"news": "status", "spare": "free or fallback", "told": "notified",
}

// ambiguous are names that mean something else in SIP or Go. The packages that decide about
// money and addresses do not use them.
var ambiguous = map[string]string{
	"hold": "reservation", "Hold": "reservation", "held": "reserved", "Held": "reserved", "slice": "quota", "Line": "service address",
}

var (
	word = regexp.MustCompile(`[A-Z]?[a-z]+`)
	// featureNumber matches a reference to a numbered list of features that is not in the repository.
	featureNumber = regexp.MustCompile(`[( ]F[0-9]{1,3}[),.]`)
)

// frozenName is an RPC's name, which has to stay for rolling upgrades.
const frozenName = `"cluster.pledge"`

// checkWords checks rule 25: the code uses the standard terms of the field, each with one meaning.
func (h *repository) checkWords(f *file) {
	if f.name == "cmd/tidy/words_test.go" {
		return
	}
	h.checkText(f.name)
	dir := filepath.Dir(f.name)
	ast.Inspect(f.syntax, func(n ast.Node) bool {
		if id, ok := n.(*ast.Ident); ok {
			for _, advice := range advise(vague, id.Name) {
				h.report(f, id.Pos(), 25, "%s", advice)
			}
			if term := ambiguous[id.Name]; term != "" && (dir == "billing" || within(dir, "fsm")) {
				h.report(f, id.Pos(), 25, "%q: say %s", id.Name, term)
			}
		}
		return true
	})
}

// checkDocuments applies rule 25 to the Markdown files, deep enough to include the manual.
func (h *repository) checkDocuments() {
	for depth := range 5 {
		names, _ := fs.Glob(os.DirFS(h.root), strings.Repeat("*/", depth)+"*.md") // the pattern is valid
		for _, name := range names {
			if !within(name, "cmd/tidy/testdata") {
				h.checkText(name)
			}
		}
	}
}

func (h *repository) checkText(name string) {
	text, err := os.ReadFile(filepath.Join(h.root, name))
	if err != nil {
		h.findings = append(h.findings, finding{name, 0, 25, err.Error()})
	}
	for i, line := range strings.Split(strings.ReplaceAll(string(text), frozenName, ""), "\n") {
		for _, advice := range advise(retired, line) {
			h.findings = append(h.findings, finding{name, i + 1, 25, advice})
		}
		if strings.Contains(line, "F") && featureNumber.MatchString(line) {
			h.findings = append(h.findings, finding{name, i + 1, 25, "a feature's number: name the feature"})
		}
	}
}

// advise returns the suggested replacement for each word of a text that is in terms, in the singular or plural.
func advise(terms map[string]string, text string) (advice []string) {
	lower := strings.ToLower(text)
	for old, term := range terms {
		if !strings.Contains(lower, old) {
			continue // much cheaper than splitting the text into words
		}
		for _, w := range word.FindAllString(text, -1) {
			if w = strings.ToLower(w); w == old || w == old+"s" {
				advice = append(advice, fmt.Sprintf("%q: say %s", w, term))
			}
		}
	}
	return advice
}
