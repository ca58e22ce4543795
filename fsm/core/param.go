package core

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/number"
	"tandem/fsm/route"
	"tandem/fsm/schema"
)

// ErrParameter is returned when no system parameter has the given name.
var ErrParameter = errors.New("unknown parameter")

// ParameterKind is the type of a parameter's value.
type ParameterKind uint8

// The kinds of parameters.
const (
	ParameterFlag     ParameterKind = 1 + iota // 0 or 1
	ParameterCount                             // a whole number
	ParameterTime                              // a duration as a whole number of Unit
	ParameterMoney                             // an amount of money
	ParameterChoice                            // one of Choices
	ParameterLengths                           // number lengths; see number.ParseLengths
	ParameterNetworks                          // comma-separated IP networks
	ParameterZone                              // a time zone, see ParseZone
	ParameterName                              // letters, digits and . _ -
	ParameterOrder                             // route ranking keys; see route.ParseOrder
	ParameterText                              // one word that is safe inside a SIP header, such as a URL
)

// maxParameterText is the maximum length of a ParameterText, in bytes.
const maxParameterText = 128

// None is the value that disables an optional parameter.
const None = "None"

// Parameter describes one system parameter.
type Parameter struct {
	Name       string
	Aliases    []string // other names under which it can be read and set
	Group      string
	Kind       ParameterKind
	Unit       string // such as "s", "ms", "min" or "calls"; may be empty
	Min, Max   int64  // range of a count or time parameter
	Optional   bool   // can be disabled by setting it to None
	Choices    []string
	Default    string
	VOSDefault string // VOS3000's default; empty if undocumented or not in VOS3000
	Label      string // caption in forms, in two to five words
	About      string // what changes when the parameter is set
	Example    string // a valid value, for parameters that have a syntax
	Level      schema.Level
	Since      Gate // the parameter cannot be set before this gate opens

	former string // the default before LevelNoSecondSwitch; empty: the same as Default

	none  int64              // value stored in Params for None
	check func(string) error // validates a ParameterText
	field func(*Params) any  // returns a pointer to the parameter's field in Params
}

// LookupParameter returns the parameter with the given name or alias, ignoring case. If there is no such parameter, the
// error wraps [ErrParameter].
func LookupParameter(name string) (Parameter, error) {
	key := strings.ToUpper(strings.TrimSpace(name))
	for _, p := range registry {
		if p.Name == key || slices.Contains(p.Aliases, key) {
			return p, nil
		}
	}
	return Parameter{}, unknownParameter(name)
}

func unknownParameter(name string) error {
	return fmt.Errorf("parameter %.*q: %w", MaxName, name, ErrParameter)
}

// ParseParameter validates a value for the named parameter. It returns the canonical name and the normalised value, as
// the state stores them. For an invalid value, the error describes the valid values.
func ParseParameter(name, value string) (canonical, normalised string, err error) {
	p, err := LookupParameter(name)
	if err != nil {
		return "", "", err
	}
	normalised, err = p.Parse(value)
	return p.Name, normalised, err
}

// Parse validates a value and returns it in the normalised form that the state stores. The error names the parameter
// and describes the valid values.
func (p *Parameter) Parse(value string) (string, error) {
	v, err := p.parse(value)
	if err != nil {
		return "", fmt.Errorf("parameter %s: %.*q: %w", p.Name, MaxMemo, value, err)
	}
	return v.text, nil
}

// parsed is a parameter value, both as normalised text and in the Go type for its kind.
type parsed struct {
	text     string
	n        int64 // flag, count, time, amount, lengths or choice index
	networks []Prefix
	zone     Zone
	order    route.Order
}

func (p *Parameter) parse(value string) (parsed, error) {
	value = strings.TrimSpace(value)
	if p.Optional && (value == "" || strings.EqualFold(value, None) || strings.EqualFold(value, "off") && p.Kind != ParameterFlag) {
		return parsed{text: None, n: p.none}, nil
	}
	switch p.Kind {
	case ParameterFlag:
		return parseFlag(value)
	case ParameterMoney:
		a, err := billing.ParseAmount(value)
		if p.Max > 0 && (a < 0 || a > billing.Amount(p.Max)*billing.Unit) {
			err = fmt.Errorf("must be an amount from 0 to %d", p.Max)
		}
		return parsed{text: a.String(), n: int64(a)}, err
	case ParameterChoice:
		for i, choice := range p.Choices {
			if strings.EqualFold(choice, value) {
				return parsed{text: choice, n: int64(i)}, nil
			}
		}
		return parsed{}, fmt.Errorf("must be one of %s", strings.Join(p.Choices, ", "))
	case ParameterLengths:
		l, err := number.ParseLengths(value)
		return parsed{text: l.String(), n: int64(l)}, err
	case ParameterNetworks:
		return parseNetworks(value)
	case ParameterZone:
		z, err := ParseZone(value)
		return parsed{text: z.String(), zone: z}, err
	case ParameterOrder:
		o, err := route.ParseOrder(value)
		return parsed{text: o.String(), order: o}, err
	case ParameterText:
		unsafe := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`";\<>,`, r) }
		if len(value) > maxParameterText || strings.ContainsFunc(value, unsafe) {
			return parsed{}, errors.New("must be " + p.Range())
		}
		return parsed{text: value}, p.check(value)
	case ParameterName:
		if !IsName(value) || strings.EqualFold(value, None) {
			return parsed{}, errors.New("must consist of " + p.Range())
		}
		return parsed{text: value}, nil
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < p.Min || n > p.Max {
		return parsed{}, errors.New("must be " + p.Range())
	}
	return parsed{text: strconv.FormatInt(n, 10), n: n}, nil
}

// Range returns a human-readable description of the valid values.
func (p *Parameter) Range() string {
	var s string
	switch p.Kind {
	case ParameterFlag:
		s = "0 or 1"
	case ParameterMoney:
		s = "an amount"
	case ParameterChoice:
		s = strings.Join(p.Choices, ", ")
	case ParameterLengths:
		s = fmt.Sprintf("lengths from 1 to %d, such as 15 or 3-15,17", number.MaxDigits)
	case ParameterNetworks:
		s = "networks, such as 192.0.2.0/24, 2001:db8::/32"
	case ParameterZone:
		s = "a time zone with its offsets"
	case ParameterOrder:
		s = "a comma-separated list of: " + strings.Join(route.KeyNames(), ", ")
	case ParameterText:
		s = fmt.Sprintf("up to %d characters without spaces, quotes, commas or semicolons, such as %s", maxParameterText, p.Example)
	case ParameterName:
		s = fmt.Sprintf("up to %d letters, digits and . _ -", MaxName)
	default:
		s = strings.TrimSpace(fmt.Sprintf("a whole number from %d to %d %s", p.Min, p.Max, p.Unit))
	}
	if p.Optional {
		s += ", or " + None
	}
	return s
}

func parseFlag(value string) (parsed, error) {
	switch strings.ToLower(value) {
	case "1", "on", "yes", "true":
		return parsed{text: "1", n: 1}, nil
	case "0", "off", "no", "false":
		return parsed{text: "0"}, nil
	}
	return parsed{}, errors.New("must be 0 or 1")
}

func parseNetworks(value string) (parsed, error) {
	var v parsed
	var texts []string
	for text := range strings.SplitSeq(value, ",") {
		network, err := ParsePrefix(strings.TrimSpace(text))
		if err != nil {
			return parsed{}, err
		}
		v.networks = append(v.networks, network)
		texts = append(texts, network.String())
	}
	if len(v.networks) > MaxAddrs {
		return parsed{}, fmt.Errorf("too many networks: %d, but the limit is %d", len(v.networks), MaxAddrs)
	}
	v.text = strings.Join(texts, ", ")
	return v, nil
}

// DefaultParams returns the default values of all parameters.
func DefaultParams() Params {
	var p Params
	for _, r := range Registry() {
		v, err := r.parse(r.Default)
		if err != nil {
			panic(fmt.Sprintf("fsm: default of parameter %s: %v", r.Name, err))
		}
		r.assign(&p, v)
	}
	return p
}

// ParamsOf returns the default parameters, overridden by the given name and value pairs.
func ParamsOf(values iter.Seq2[string, string]) (Params, error) {
	p := DefaultParams()
	for name, value := range values {
		var err error
		if p, err = p.With(name, value); err != nil {
			return Params{}, err
		}
	}
	return p, nil
}

// With returns a copy of p in which the parameter with the given name or alias is set to value.
func (p Params) With(name, value string) (Params, error) {
	r, err := LookupParameter(name)
	if err != nil {
		return p, err
	}
	v, err := r.parse(value)
	if err != nil {
		return p, fmt.Errorf("parameter %s: %.*q: %w", r.Name, MaxMemo, value, err)
	}
	r.assign(&p, v)
	return p, nil
}

// assign stores a value in the field that belongs to the parameter.
func (p *Parameter) assign(params *Params, v parsed) {
	switch f := p.field(params).(type) {
	case *bool:
		*f = v.n == 1
	case *uint32:
		*f = uint32(v.n)
	case *time.Duration:
		*f = time.Duration(v.n) * p.unit()
	case *billing.Amount:
		*f = billing.Amount(v.n)
	case *billing.RoundingMode:
		*f = billing.RoundingMode(v.n)
	case *Audience:
		*f = Audience(v.n)
	case *number.Lengths:
		*f = number.Lengths(v.n)
	case *[]Prefix:
		*f = v.networks
	case *route.Order:
		*f = v.order
	case *Zone:
		*f = v.zone
	case *string:
		if *f = v.text; v.text == None {
			*f = ""
		}
	default:
		panic(fmt.Sprintf("fsm: parameter %s has a field of type %T", p.Name, f))
	}
}

func (p *Parameter) unit() time.Duration {
	switch p.Unit {
	case "ms":
		return time.Millisecond
	case "min":
		return time.Minute
	}
	return time.Second
}

// unlimited is the value that stands for None (no limit) in numeric parameters where 0 is a valid limit.
const unlimited = math.MaxUint32
