package number

import (
	"errors"
	"fmt"
	"math/bits"
	"strings"
)

// maxTargets is the maximum number of targets in one rule.
const maxTargets = 32

// compile validates and compiles one rule. If plus is set, a target may begin with "+".
func compile(source Rule, plus bool) (rule, error) {
	r := rule{pattern: pattern{lengths: allLengths}}
	if err := r.compileFrom(source.From); err != nil {
		return rule{}, err
	}
	targets := strings.Split(source.To, ",")
	if len(targets) > maxTargets {
		return rule{}, fmt.Errorf("the rule has too many replacements: %d, but the limit is %d", len(targets), maxTargets)
	}
	for _, text := range targets {
		target, err := r.compileTarget(text, plus)
		if err != nil {
			return rule{}, err
		}
		r.targets = append(r.targets, target)
	}
	return r, nil
}

// compileFrom parses the From side of a rule: a pattern and its length conditions.
func (p *pattern) compileFrom(from string) error {
	text, conditions, _ := strings.Cut(from, "/")
	symbols, err := parse(text, "*?")
	if err != nil {
		return err
	}
	var parts [2]strings.Builder
	part := &parts[0]
	for _, s := range symbols {
		switch {
		case s.mark && s.c == '*' && p.star:
			return errors.New("a pattern can have only one *")
		case s.mark && s.c == '*':
			p.star, part = true, &parts[1]
		default:
			part.WriteByte(s.c)
		}
	}
	p.head, p.tail = parts[0].String(), parts[1].String()
	if p.size() > MaxDigits {
		return fmt.Errorf("the pattern has %d symbols, but the limit is %d: %w", p.size(), MaxDigits, ErrLong)
	}
	if conditions == "" {
		if strings.Contains(from, "/") {
			return errors.New("a length condition must come after a slash, as in /E11 for exactly 11 digits")
		}
		return nil
	}
	for condition := range strings.SplitSeq(conditions, "/") {
		lengths, err := parseCondition(condition)
		if err != nil {
			return err
		}
		p.lengths &= lengths
	}
	if p.lengths&between(p.size(), MaxDigits) == 0 {
		return errors.New("no number can match both the pattern and its length condition")
	}
	return nil
}

// parseCondition parses a length condition such as "L9" and returns the lengths that satisfy it.
func parseCondition(s string) (Lengths, error) {
	if s == "" {
		return 0, errors.New("a length condition must come after a slash, as in /E11 for exactly 11 digits")
	}
	n, err := parseLength(s[1:])
	if err != nil {
		return 0, fmt.Errorf("condition %q: %w", s, err)
	}
	switch s[0] {
	case 'L':
		return between(0, n-1), nil
	case 'E':
		return between(n, n), nil
	case 'G':
		return between(n+1, MaxDigits), nil
	case 'F':
		return allLengths &^ between(n, n), nil
	}
	return 0, fmt.Errorf("invalid condition %q: write L (shorter), E (equal), G (longer) or F (not equal) followed by a length, such as E11 for exactly 11 digits", s)
}

// compileTarget parses and compiles one replacement pattern from the right side of a dial plan rule.
func (r *rule) compileTarget(text string, plus bool) (string, error) {
	var out strings.Builder
	plain, plussed := text, false
	if plus {
		plain, plussed = strings.CutPrefix(text, "+")
	}
	symbols, err := parse(plain, "*?$")
	if err != nil {
		return "", err
	}
	for _, s := range symbols {
		switch {
		case s.mark && s.c == keep && !r.star && out.Len() >= len(r.head):
			return "", fmt.Errorf("the $ at position %d of %q cannot copy a digit, because the pattern has no digit at that position", out.Len()+1, text)
		case s.mark && s.c == '*':
			out.WriteByte(matched)
		default:
			out.WriteByte(s.c)
		}
	}
	if out.Len() > MaxDigits {
		return "", fmt.Errorf("the replacement has %d symbols, but the limit is %d: %w", out.Len(), MaxDigits, ErrLong)
	}
	if plussed {
		return "+" + out.String(), nil
	}
	return out.String(), nil
}

// symbol is one character of a rule: either a literal or, if mark is set, a special character such as * or ?.
type symbol struct {
	c    byte
	mark bool
}

// parse splits one side of a rule into symbols. The characters in marks are special unless a backslash precedes them.
func parse(text, marks string) ([]symbol, error) {
	var out []symbol
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '\\':
			i++
			if i == len(text) || !isSymbol(text[i]) {
				return nil, fmt.Errorf("%q: a \\ must be followed by a digit, * or #", text)
			}
			out = append(out, symbol{c: text[i]})
		case strings.IndexByte(marks, c) >= 0:
			out = append(out, symbol{c, true})
		case isSymbol(c):
			out = append(out, symbol{c: c})
		case isSeparator(c):
		default:
			return nil, fmt.Errorf("%q: %q: %w", text, c, ErrSymbol)
		}
	}
	return out, nil
}

func (l Lengths) count() int { return bits.OnesCount64(uint64(l)) }
