package headers

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"tandem/cluster/wire"
)

// Limits on the values that rules store for one call.
const (
	maxValues = 16
	MaxValue  = 256 // bytes; longer values are cut
)

// Values are the values that header rules have stored for a call. Each line has the form "name=value", and the lines
// are sorted.
type Values string

// Fields implements [core.Encodable].
func (v *Values) Fields(c *wire.Codec) { c.String((*string)(v), maxValues*(maxName+MaxValue+2)) }

// All yields the names and values, sorted by name.
func (v Values) All() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for line := range strings.SplitSeq(string(v), "\n") {
			if name, value, ok := strings.Cut(line, "="); ok && !yield(name, value) {
				return
			}
		}
	}
}

// Map returns the values by name, or nil if there are none.
func (v Values) Map() map[string]string {
	if v == "" {
		return nil
	}
	return maps.Collect(v.All())
}

// With returns v with one value added or replaced. The value must be one line of at most MaxValue bytes. With returns
// v and false if there is no room for another name.
func (v Values) With(name, value string) (Values, bool) {
	all := maps.Collect(v.All())
	if all[name] = value; len(all) > maxValues {
		return v, false
	}
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		lines = append(lines, name+"="+all[name])
	}
	return Values(strings.Join(lines, "\n")), true
}

// Expand replaces each variable of a template, such as {caller}, with the result of lookup. Two opening braces stand
// for one literal brace. Expand fails if a closing brace is missing.
func Expand(template string, lookup func(variable string) string) (string, error) {
	var b strings.Builder
	for {
		text, rest, found := strings.Cut(template, "{")
		if b.WriteString(text); !found {
			return b.String(), nil
		}
		if template, found = strings.CutPrefix(rest, "{"); found {
			b.WriteByte('{')
			continue
		}
		if text, template, found = strings.Cut(rest, "}"); !found {
			return "", errors.New("a closing brace is missing; write {{ for a literal brace")
		}
		b.WriteString(lookup(text))
	}
}

// variables lists the variables that describe a call or a message.
const variables = "caller callee account mapping_gateway routing_gateway call source our_host emergency method status"

// checkTemplate checks the variables of a template. It may use the given number of groups of a regular expression,
// and {value} if matched is true.
func checkTemplate(template string, groups int, matched bool) (problem error) {
	_, err := Expand(template, func(variable string) string {
		switch kind, name, _ := strings.Cut(variable, "."); {
		case problem != nil, slices.Contains(strings.Fields(variables), variable), variable == "value" && matched:
		case len(variable) == 1 && variable >= "1" && variable <= "9":
			if int(variable[0]-'0') > groups {
				problem = fmt.Errorf("{%s} refers to a capture group that the regular expression in match does not have", variable)
			}
		case kind == "stored" && ValidName(name):
		case kind == "header", kind == "user", kind == "host", kind == "display":
			problem = validHeader(name, false)
		default:
			problem = fmt.Errorf("unknown variable {%s}: use one of %s, header.NAME, user.NAME, host.NAME, display.NAME or stored.NAME",
				variable, strings.ReplaceAll(variables, " ", ", "))
		}
		return ""
	})
	if err != nil {
		return err
	}
	return problem
}
