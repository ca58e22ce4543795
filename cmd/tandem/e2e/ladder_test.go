//go:build e2e

package e2e_test

import (
	"bufio"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// A row is one test case of the signalling matrix. It is written as a ladder, which lists the messages of all parties
// in order, one per line. Each party's steps become a SIPp scenario. The files in testdata/matrix begin with a guide to
// the syntax.
type row struct {
	name        string
	where       string            // file and line
	bothWays    bool              // run twice: with x as caller and y as carrier, and then swapped
	only        string            // transport; empty: UDP and TCP
	exact       bool              // SIPp does not absorb retransmissions, so the ladder must list them all
	longTimeout bool              // a minute may pass without a message
	numbers     string            // prefix of the called number, which selects the rate
	each        []string          // the row runs once for each of these values, which replaces {each}
	twice       string            // parties that receive two calls, both of which follow the ladder
	settings    map[string]string // JSON by object: "account", or a party for its gateway
	cdrs        []string          // the expected CDRs
	steps       []step
}

// step is one line of a ladder.
type step struct {
	line  string // as written
	party string
	verb  string // ">", "<", "pause", "start", "press"
	what  string // method or status; or the milliseconds to pause, the party to start, or the digit to press
	of    string // method that a response belongs to; empty: the last request's method
	args  []string
	more  []string // headers for a sent message, or checks for a received message
}

func (s *step) response() bool { return s.what[0] >= '0' && s.what[0] <= '9' || s.what[0] == '{' }

// refusal reports whether the step is a response with a status of 300 or more. The ACK for such a response belongs to
// the INVITE transaction, so ladders do not show it.
func (s *step) refusal() bool { return s.response() && s.what >= "300" }

// arg returns the value of an argument NAME=VALUE, or what a bare NAME means.
func (s *step) arg(name string) (value string, given bool) {
	for _, a := range s.args {
		key, value, _ := strings.Cut(a, "=")
		if key == name {
			return value, true
		}
	}
	return "", false
}

func (s *step) has(name string) bool { _, ok := s.arg(name); return ok }

// readRows reads a file of ladders. A fragment is a group of lines that several rows share.
func readRows(t *testing.T, file, text string, fragments map[string][]step) []*row {
	t.Helper()
	var rows []*row
	var r *row
	var steps *[]step // the list to which lines are currently added
	fragment := ""
	keep := func() {
		if fragment != "" {
			fragments[fragment], fragment = *steps, ""
		}
	}
	lines := bufio.NewScanner(strings.NewReader(text))
	for n := 1; lines.Scan(); n++ {
		line := strings.TrimRight(lines.Text(), " ")
		words := strings.Fields(line)
		bad := func(what string) { t.Fatalf("%s:%d: %s: %q", file, n, what, line) }
		switch {
		case len(words) == 0 || words[0][0] == '#':
		case words[0] == "--":
			keep()
			fragment, r, steps = words[1], nil, new([]step)
		case words[0] == "==":
			keep()
			r = &row{name: strings.Join(words[1:], "-"), where: fmt.Sprintf("%s:%d", file, n), numbers: "1", settings: map[string]string{}}
			rows, steps = append(rows, r), &r.steps
		case steps == nil:
			bad("outside of a row")
		case line[0] == ' ':
			if len(*steps) == 0 {
				bad("belongs to no message")
			}
			last := &(*steps)[len(*steps)-1]
			last.more = append(slices.Clone(last.more), strings.TrimSpace(line))
		case r != nil && r.setting(words, line):
		case len(words) == 1:
			part, ok := fragments[words[0]]
			if !ok {
				bad("no such fragment")
			}
			*steps = append(*steps, part...)
		case len(words) < 3 || !slices.Contains([]string{">", "<", "pause", "start", "press"}, words[1]):
			bad("no step")
		default:
			s := step{line: line, party: words[0], verb: words[1], what: words[2], args: words[3:]}
			if s.response() && len(s.args) > 0 && s.args[0] == strings.ToUpper(s.args[0]) {
				s.of, s.args = s.args[0], s.args[1:]
			}
			*steps = append(*steps, s)
		}
	}
	keep()
	return rows
}

// setting parses a line that sets an option of the row.
func (r *row) setting(words []string, line string) bool {
	rest := strings.TrimSpace(strings.TrimPrefix(line, words[0]))
	switch {
	case words[0] == "both-ways":
		r.bothWays = true
	case words[0] == "exact":
		r.exact = true
	case words[0] == "patient":
		r.longTimeout = true
	case words[0] == "only":
		r.only = rest
	case words[0] == "numbers":
		r.numbers = rest
	case words[0] == "each":
		r.each = words[1:]
	case words[0] == "twice":
		r.twice = rest
	case words[0] == "cdr":
		r.cdrs = append(r.cdrs, rest)
	case strings.HasPrefix(rest, "{"):
		r.settings[words[0]] = rest
	default:
		return false
	}
	return true
}

// one returns a copy of the row for one of its {each} values.
func (r *row) one(value string) *row {
	fill := func(text string) string { return strings.ReplaceAll(text, "{each}", value) }
	out := *r
	out.name += "-" + value
	out.cdrs, out.steps, out.settings = nil, nil, map[string]string{}
	for _, c := range r.cdrs {
		out.cdrs = append(out.cdrs, fill(c))
	}
	for object, text := range r.settings {
		out.settings[object] = fill(text)
	}
	for _, s := range r.steps {
		s.what, s.line = fill(s.what), fill(s.line)
		s.more, s.args = slices.Clone(s.more), slices.Clone(s.args)
		for i := range s.more {
			s.more[i] = fill(s.more[i])
		}
		for i := range s.args {
			s.args[i] = fill(s.args[i])
		}
		out.steps = append(out.steps, s)
	}
	return &out
}

// turned returns the ladder with x and y as caller and carrier, or the other way round.
func (r *row) turned(x, y string) *row {
	names := strings.NewReplacer("{x}", "{"+x+"}", "{y}", "{"+y+"}", "{by}", map[string]string{"a": "caller", "b": "callee"}[x])
	out := *r
	out.cdrs, out.steps = nil, nil
	for _, c := range r.cdrs {
		out.cdrs = append(out.cdrs, names.Replace(c))
	}
	for _, s := range r.steps {
		switch s.party {
		case "x":
			s.party = x
		case "y":
			s.party = y
		}
		s.more = slices.Clone(s.more)
		for i := range s.more {
			s.more[i] = names.Replace(s.more[i])
		}
		out.steps = append(out.steps, s)
	}
	out.settings = map[string]string{}
	for object, text := range r.settings {
		object = map[string]string{"x": x, "y": y}[object] + strings.Trim(object, "xy")
		out.settings[object] = text
	}
	return &out
}

// parties returns all parties that send or receive a message.
func (r *row) parties() []string {
	var list []string
	for _, s := range r.steps {
		if !slices.Contains(list, s.party) {
			list = append(list, s.party)
		}
	}
	return list
}
