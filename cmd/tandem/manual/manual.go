// Package manual holds the operator's manual: one short Markdown page a topic, in the
// binary, so that it fits the program that shows it.
//
// The first line of a page is its title, the paragraph below says what it is about.
// Commands stand in fenced blocks, one a line: those marked "sh" are run by a test, in
// the order of the page, against the cluster of deploy/examples/three-nodes; those marked
// "console" need other machines, and a test checks that they exist with all their flags.
//
// The package never prints anything: its caller does.
package manual

import (
	"embed"
	"path"
	"slices"
	"strings"
)

//go:embed *.md
var files embed.FS

// order is how the pages are listed: as a newcomer needs them.
var order = []string{
	"start", "console", "network", "trunks", "phones", "apply", "routing", "rates", "money", "agents", "reports", "numbers", "porting", "blacklist", "fraud",
	"calls", "control", "sinks", "events", "cluster", "backup", "security", "alarms", "monitoring", "chaos", "api", "vos3000",
}

// Page is one topic.
type Page struct {
	Topic string // what "tandem help" is asked for
	Title string
	Text  string // Markdown, with the title
}

// Pages returns all pages in the order in which they are read.
func Pages() []Page {
	found, err := files.ReadDir(".")
	if err != nil {
		panic("manual: embedded pages: " + err.Error())
	}
	out := []Page{settingsPage()}
	for _, f := range found {
		text, err := files.ReadFile(f.Name())
		if err != nil {
			panic("manual: embedded pages: " + err.Error())
		}
		title, _, _ := strings.Cut(strings.TrimPrefix(string(text), "# "), "\n")
		out = append(out, Page{Topic: strings.TrimSuffix(f.Name(), path.Ext(f.Name())), Title: title, Text: string(text)})
	}
	place := func(p Page) int {
		if i := slices.Index(order, p.Topic); i >= 0 {
			return i
		}
		return len(order)
	}
	slices.SortStableFunc(out, func(a, b Page) int { return place(a) - place(b) })
	return out
}

// Find returns the page of a topic.
func Find(topic string) (Page, bool) {
	pages := Pages()
	i := slices.IndexFunc(pages, func(p Page) bool { return p.Topic == topic })
	if i < 0 {
		return Page{}, false
	}
	return pages[i], true
}

// Block is a fenced block of a page.
type Block struct {
	Kind string // "sh", "console", "toml" and so on
	Line int    // of its first line in the page, from 1
	Text string
}

// Blocks returns the fenced blocks of a page.
func (p Page) Blocks() []Block {
	var out []Block
	inside := false
	for i, line := range strings.Split(p.Text, "\n") {
		kind, fence := strings.CutPrefix(line, "```")
		switch {
		case fence && !inside:
			out = append(out, Block{Kind: kind, Line: i + 2})
			inside = true
		case fence:
			inside = false
		case inside:
			out[len(out)-1].Text += line + "\n"
		}
	}
	return out
}
