package number

import (
	"fmt"
	"regexp"
	"regexp/syntax"

	"tandem/fsm/unicode15"
)

// Limits on regular expressions, which every replica evaluates for every call. RE2's running time is at most the size
// of the program times the length of the number.
const (
	maxExpressions  = 16 // maximum number of regular expressions in one dial plan
	maxInstructions = 256
)

// expression is a compiled rule with a regular expression.
type expression struct {
	from *regexp.Regexp
	to   string
}

// addExpression compiles a rule whose From begins with ~.
func (p *Plan) addExpression(source Rule, plus bool) error {
	if len(p.expressions) == maxExpressions {
		return fmt.Errorf("a dial plan can have at most %d regular expressions", maxExpressions)
	}
	tree, err := unicode15.ParseExpression(source.From[1:])
	if err != nil {
		return err
	}
	if program, err := syntax.Compile(tree.Simplify()); err != nil || len(program.Inst) > maxInstructions {
		return fmt.Errorf("the regular expression is too complex (more than %d steps per digit): split it into several rules", maxInstructions)
	}
	from, err := regexp.Compile("^(?:" + tree.String() + ")$")
	if err != nil {
		return err
	}
	for i, to := 0, source.To; i < len(to); i++ {
		switch c := to[i]; {
		case isSymbol(c), c == '+' && i == 0 && plus:
		case c != '$':
			return fmt.Errorf("%q: %w", c, ErrSymbol)
		case i+1 == len(to) || to[i+1] < '1' || int(to[i+1]-'0') > min(from.NumSubexp(), 9):
			return fmt.Errorf("the $ at position %d must be followed by a group number, as in $1; the pattern has %d "+
				"groups in parentheses", i+1, from.NumSubexp())
		}
	}
	p.expressions = append(p.expressions, expression{from, source.To})
	return nil
}

func (e expression) rewrite(groups []string) string {
	var buf [MaxDigits]byte
	out := buf[:0]
	for i := 0; i < len(e.to); i++ {
		if e.to[i] == '$' {
			i++
			out = push(out, groups[e.to[i]-'0'])
		} else {
			out = pushByte(out, e.to[i])
		}
	}
	return string(out)
}
