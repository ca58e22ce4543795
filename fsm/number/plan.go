package number

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Rule is one line of a dial plan. From is a pattern that matches the start of a number. To replaces the matched part,
// and the rest of the number is appended.
//
// In From, a digit matches itself, ? matches any one symbol, and * matches zero or more symbols. A pattern has at most
// one *. Conditions on the length of the whole number may follow, and all of them must hold: /L9 means shorter than 9,
// /E9 exactly 9, /G9 longer than 9, and /F9 not 9. An empty From matches every number.
//
// In To, a digit stands for itself, ? for a random digit, $ for the number's digit at the same position, and * for the
// text that the * in From matched. To may list several targets separated by commas, and each call uses one of them.
//
// On both sides, \* and \# are literal symbols. Visual separators are ignored, so "-" is the same as an empty string.
//
// A From that begins with ~ is a regular expression (RE2) that must match the whole number. To is then the whole
// result, with $1 to $9 for the groups. These rules are tried before all others, in the order in which they are
// written.
type Rule struct{ From, To string }

// Plan is a compiled dial plan. It is immutable; the zero Plan changes nothing.
type Plan struct {
	expressions []expression
	rules       []rule // the first matching rule applies
}

// rule is a compiled Rule.
type rule struct {
	pattern
	targets []string
}

// pattern is the compiled left side (From) of a dial plan rule, which selects the numbers that the rule rewrites.
type pattern struct {
	head, tail string // the parts before and after the *; ? matches any symbol
	star       bool
	lengths    Lengths // never empty
}

// Special characters in compiled patterns and targets. None of them can occur in a number.
const (
	anySymbol = '?' // in a pattern: matches any one symbol
	random    = '?' // in a target: a random digit
	keep      = '$' // in a target: the number's digit at the same position
	matched   = 'm' // in a target: the text that the pattern's * matched
)

// Compile validates and compiles a dial plan. R is any struct with the fields of [Rule]. The error identifies the
// invalid rule by its position and text.
func Compile[R ~struct{ From, To string }](rules []R) (Plan, error) {
	return compileAll(rules, false)
}

// CompileSent is like [Compile], but for outgoing numbers. Targets may begin with +, which some carriers require.
func CompileSent[R ~struct{ From, To string }](rules []R) (Plan, error) {
	return compileAll(rules, true)
}

func compileAll[R ~struct{ From, To string }](rules []R, plus bool) (Plan, error) {
	var p Plan
	first := make(map[pattern]int, len(rules))
	for i := range rules {
		source := Rule(rules[i])
		if strings.HasPrefix(source.From, "~") {
			if err := p.addExpression(source, plus); err != nil {
				return Plan{}, fmt.Errorf("rule %d, %q to %q: %w", i+1, source.From, source.To, err)
			}
			continue
		}
		r, err := compile(source, plus)
		if err != nil {
			return Plan{}, fmt.Errorf("rule %d, %q to %q: %w", i+1, source.From, source.To, err)
		}
		if before, taken := first[r.pattern]; taken {
			return Plan{}, fmt.Errorf("rule %d, %q to %q: rule %d already matches the same numbers, so remove one of the two rules", i+1, source.From, source.To, before+1)
		}
		p.rules, first[r.pattern] = append(p.rules, r), i
	}
	slices.SortStableFunc(p.rules, prefer)
	return p, nil
}

// prefer orders rules that may match the same number. Longer patterns come first, then patterns with fewer wildcards,
// then patterns that allow fewer lengths. Remaining ties keep the written order.
func prefer(a, b rule) int {
	return cmp.Or(
		cmp.Compare(b.size(), a.size()),
		cmp.Compare(a.wildcards(), b.wildcards()),
		cmp.Compare(a.lengths.count(), b.lengths.count()),
	)
}

func (p *pattern) size() int { return len(p.head) + len(p.tail) }

func (p *pattern) wildcards() int {
	n := strings.Count(p.head, string(anySymbol)) + strings.Count(p.tail, string(anySymbol))
	if p.star {
		n++
	}
	return n
}

// match reports whether the pattern matches the start of n. It returns the length of the match and the text that the
// pattern's * matched.
func (p *pattern) match(n string) (end int, star string, ok bool) {
	if !p.lengths.Allow(n) || !begins(n, p.head) {
		return 0, "", false
	}
	if !p.star {
		return len(p.head), "", true
	}
	// The wildcard * matches as many digits as possible, so the search for the rest of the pattern starts at the end of
	// the number.
	for at := len(n) - len(p.tail); at >= len(p.head); at-- {
		if begins(n[at:], p.tail) {
			return at + len(p.tail), n[len(p.head):at], true
		}
	}
	return 0, "", false
}

// begins reports whether n begins with pattern, which may contain ? but no wildcard *.
func begins(n, pattern string) bool {
	if len(n) < len(pattern) {
		return false
	}
	for i := range len(pattern) {
		if pattern[i] != n[i] && pattern[i] != anySymbol {
			return false
		}
	}
	return true
}

// Apply rewrites a number with the best matching rule, and reports whether any rule matched. Regular expressions come
// first, then the longest pattern. Random choices depend only on seed (see [Seed]). The result is truncated to
// MaxDigits symbols.
func (p Plan) Apply(n string, seed uint64) (string, bool) {
	for _, e := range p.expressions {
		if groups := e.from.FindStringSubmatch(n); groups != nil {
			return e.rewrite(groups), true
		}
	}
	for i := range p.rules {
		r := &p.rules[i]
		if end, star, ok := r.match(n); ok {
			return r.rewrite(n, end, star, seed), true
		}
	}
	return n, false
}

// Rest returns the trailing digits of a number that the best matching dial plan rule leaves unchanged. If the rule is a
// pattern, they are the digits after the pattern's fixed prefix. If it is a regular expression, they are the last
// capture group. If no rule matches, Rest returns the whole number.
func (p Plan) Rest(n string) string {
	for _, e := range p.expressions {
		if groups := e.from.FindStringSubmatch(n); groups != nil {
			return groups[len(groups)-1]
		}
	}
	for i := range p.rules {
		if _, _, ok := p.rules[i].match(n); ok {
			return n[len(p.rules[i].head):]
		}
	}
	return n
}

// Removed returns the prefixes that the dial plan removes from numbers. A prefix also counts as removed if the plan
// replaces it with an international prefix, or with a tech prefix that ends in #.
func (p Plan) Removed() (prefixes []string) {
	for _, r := range p.rules {
		to := strings.Trim(r.targets[0], "+"+string(matched))
		if r.head != "" && Valid(r.head) == nil && International(to[strings.LastIndexByte(to, '#')+1:]) == "" {
			prefixes = append(prefixes, r.head)
		}
	}
	return prefixes
}

// rewrite replaces the matched part of the number, n[:end], with one of the rule's targets and returns the result.
func (r *rule) rewrite(n string, end int, star string, seed uint64) string {
	rng := generator(seed)
	target := r.targets[0]
	if len(r.targets) > 1 {
		target = r.targets[rng.below(uint64(len(r.targets)))]
	}
	var buf [MaxDigits]byte
	out := buf[:0]
	if strings.HasPrefix(target, "+") {
		out, target = pushByte(out, '+'), target[1:]
	}
	for i := range len(target) {
		switch c := target[i]; c {
		case random:
			out = pushByte(out, '0'+byte(rng.below(10)))
		case keep:
			if i < end {
				out = pushByte(out, n[i])
			}
		case matched:
			out = push(out, star)
		default:
			out = pushByte(out, c)
		}
	}
	return string(push(out, n[end:]))
}

// push appends as much of s as fits in the capacity of out.
func push(out []byte, s string) []byte { return append(out, s[:min(len(s), cap(out)-len(out))]...) }

// pushByte appends c if there is room for it.
func pushByte(out []byte, c byte) []byte {
	if len(out) == cap(out) {
		return out
	}
	return append(out, c)
}
