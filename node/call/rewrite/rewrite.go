// Package rewrite runs header rules on SIP messages. It sends nothing and has no clock, so the same rules, message and
// facts give the same result on every node.
//
// [Compile] prepares the rules that a call has pinned, and [Program.Run] applies them to one message. A rule whose
// result would be invalid or too large leaves the message unchanged.
package rewrite

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"tandem/fsm/headers"
	"tandem/fsm/schema"
	"tandem/sip"
)

// Limits on the result of a rule.
const (
	maxValue      = 4 << 10  // bytes in the value of a header
	maxStructural = 512      // bytes in From, To, the Request-URI or the reason phrase
	maxHeaders    = 200      // headers to which a rule may add another
	maxSize       = 16 << 10 // bytes to which a rule may let all headers grow
)

// Message is the part of a request or response that rules can read.
type Message struct {
	Method  sip.Method // for a response, the method of its request
	Status  int        // 0 for a request
	First   bool       // the INVITE that starts the call
	CallID  string
	Line    string // the Request-URI, or the reason phrase of a response
	From    string
	To      string
	Headers sip.Headers // Run replaces this slice and never writes to it
}

// Facts are the values of a call that rules can use.
type Facts struct {
	Call, Account, Mapping, Routing string
	Caller, Callee, Source, OurHost string
	// Emergency keeps rules from changing the destination of the call and the headers that an emergency service needs.
	Emergency bool
	Stored    headers.Values // Run adds to the stored values
}

// Outcome is the effect of one rule on one message.
type Outcome uint8

// The outcomes.
const (
	Skipped  Outcome = iota // the rule is for other messages, or its condition is not met
	Unneeded                // no value matches
	Applied
	Failed // the result would be invalid or too large
	Exempt // the rule must not touch an emergency call
)

// Program is a list of compiled rules.
type Program []rule

type rule struct {
	headers.Rule
	match, when *regexp.Regexp
}

// Compile prepares the result of [headers.Pin].
func Compile(pinned string) (Program, error) {
	rules, err := headers.Unpin(pinned)
	p := make(Program, len(rules))
	for i := 0; i < len(rules) && err == nil; i++ {
		p[i].Rule = rules[i]
		if p[i].match, err = regexp.Compile(rules[i].Match); err == nil {
			p[i].when, err = regexp.Compile(rules[i].WhenMatches)
		}
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

// Run applies the rules of one direction in order, and reports the outcome of each. It returns the first rule that
// rejects the call, or nil. The rules after that rule still run.
func (p Program) Run(direction headers.Direction, m *Message, f *Facts, report func(*headers.Rule, Outcome)) (rejecting *headers.Rule) {
	for i := range p {
		r := &p[i]
		if r.Direction != direction {
			continue
		}
		outcome := (&run{rule: r, m: m, f: f}).apply()
		if outcome == Applied && r.Action == headers.Reject && rejecting == nil {
			rejecting = &r.Rule
		}
		report(&r.Rule, outcome)
	}
	return rejecting
}

// run holds the state of applying one rule to one message.
type run struct {
	*rule
	m     *Message
	f     *Facts
	known map[string]string // the variables that were looked up; a peer can send thousands of values to edit
}

func (r *run) apply() Outcome {
	switch {
	case !r.selects():
		return Skipped
	case r.f.Emergency && r.hinders():
		return Exempt
	case !r.Writes():
		return r.read()
	}
	changed := *r.m
	outcome := r.write(&changed)
	if size := changed.Headers.Size(); size > maxSize && size > r.m.Headers.Size() {
		return Failed
	}
	if outcome == Applied {
		*r.m = changed
	}
	return outcome
}

// selects reports whether the rule applies to this kind of message, and whether its condition is met.
func (r *run) selects() bool {
	m := r.m
	method, _ := headers.Match(r.Methods, string(m.Method))
	status := slices.ContainsFunc(strings.Fields(r.Statuses), func(pattern string) bool {
		return slices.EqualFunc([]byte(pattern), []byte(strconv.Itoa(m.Status)), func(p, digit byte) bool { return p == 'x' || p == digit })
	})
	switch {
	case r.Messages == headers.FirstInvite && !m.First,
		r.Messages == headers.Requests && m.Status != 0,
		r.Messages == headers.Responses && m.Status == 0,
		r.Methods != "" && !method, r.Statuses != "" && !status:
		return false
	case r.When == "":
		return true
	}
	text, _ := r.expand(r.When, nil)
	return (r.when.MatchString(text) && (text != "" || r.WhenMatches != "")) != r.WhenNot
}

// hinders reports whether the rule could prevent an emergency call from reaching its destination.
func (r *run) hinders() bool {
	redirects := r.Direction == headers.Incoming && (strings.EqualFold(r.Header, headers.RequestURI) || strings.EqualFold(r.Header, "To"))
	return r.Action == headers.Reject || r.Writes() && redirects
}

// leaves reports whether the rule must not touch a header, although its name matches.
func (r *run) leaves(h sip.Header) bool {
	traits := headers.Header(h.Name, h.Value).Traits
	needed := traits&headers.Emergency != 0 || r.Action == headers.Remove && r.Part == headers.Whole && strings.EqualFold(h.Name, "P-Asserted-Identity")
	return traits&headers.Secret != 0 || r.Writes() && (traits&headers.Protected != 0 || r.f.Emergency && needed)
}

// read carries out a rule that stores a value or rejects the call.
func (r *run) read() Outcome {
	var groups []string
	for _, value := range r.values(r.Header, r.Part) {
		if text, present := get(r.Header, value, r.Part, r.Param); present && groups == nil {
			groups = r.groups(text)
		}
	}
	switch {
	case groups == nil && r.Header != "":
		return Unneeded
	case r.Action == headers.Reject:
		return Applied
	}
	template, ok := r.Value, true
	if template == "" {
		template = "{value}"
	}
	value, complete := r.expand(template, groups)
	if !complete {
		return Unneeded
	}
	if r.f.Stored, ok = r.f.Stored.With(r.StoreAs, clip(value, headers.MaxValue)); !ok {
		return Failed
	}
	return Applied
}

// groups returns the text followed by the groups of the rule's regular expression, or nil if the text does not match.
func (r *run) groups(text string) []string {
	groups := r.match.FindStringSubmatch(text)
	if groups != nil {
		groups[0] = text
	}
	return groups
}

// structural returns the field of the message that a name such as "From" stands for, or nil.
func (m *Message) structural(name string) *string {
	switch {
	case strings.EqualFold(name, "From"):
		return &m.From
	case strings.EqualFold(name, "To"):
		return &m.To
	case strings.EqualFold(name, headers.RequestURI) && m.Status == 0, strings.EqualFold(name, headers.ReasonPhrase) && m.Status != 0:
		return &m.Line
	}
	return nil
}

// values returns the values of the headers that match a pattern. If a part is wanted, lists are split at their commas.
func (r *run) values(pattern string, part headers.Part) (values []string) {
	if field := r.m.structural(pattern); field != nil {
		return []string{*field}
	}
	if strings.EqualFold(pattern, "Call-ID") {
		return []string{r.m.CallID}
	}
	for _, h := range r.m.Headers {
		if headers.Matches(pattern, h.Name) && headers.Header(h.Name, "").Traits&headers.Secret == 0 {
			values = append(values, entries(h, part)...)
		}
	}
	return values
}

func entries(h sip.Header, part headers.Part) []string {
	if part == headers.Whole {
		return []string{h.Value}
	}
	return sip.Headers{h}.List(h.Name)
}

func parseAs(name, value string) Address {
	if strings.EqualFold(name, headers.RequestURI) {
		return ParseURI(value)
	}
	return Parse(value)
}

func get(name, value string, part headers.Part, param string) (text string, present bool) {
	if part == headers.Whole {
		return value, true
	}
	a := parseAs(name, value)
	return a.Get(part, param)
}

// write carries out a rule that changes the message.
func (r *run) write(m *Message) Outcome {
	if field := m.structural(r.Header); field != nil {
		return r.writeStructural(field)
	}
	outcome, found := Unneeded, false
	m.Headers = make(sip.Headers, 0, len(r.m.Headers)+1)
	for _, h := range r.m.Headers {
		matches := headers.Matches(r.Header, h.Name)
		if found = found || matches; matches && !r.leaves(h) {
			values, effect := entries(h, r.Part), Unneeded
			for i := range values {
				var o Outcome
				values[i], o = r.edit(values[i])
				effect = max(effect, o)
			}
			if outcome = max(outcome, effect); effect == Applied {
				if h.Value = strings.Join(values, ", "); h.Value == "" {
					continue
				} else if len(h.Value) > maxValue {
					return Failed
				}
			}
		}
		m.Headers = append(m.Headers, h)
	}
	if r.Part != headers.Whole || r.Action != headers.Add && (r.Action != headers.Set || found || r.Match != "") {
		return outcome
	}
	value, complete := r.expand(r.Value, nil)
	switch {
	case !complete:
		return Unneeded
	case len(value) > maxValue || len(m.Headers) >= maxHeaders:
		return Failed
	}
	m.Headers.Add(r.Header, value)
	return Applied
}

// writeStructural changes From, To or the first line. The result must be a valid address with the same tag.
func (r *run) writeStructural(field *string) Outcome {
	value, outcome := r.edit(*field)
	if outcome != Applied {
		return outcome
	}
	var err error
	if strings.EqualFold(r.Header, headers.RequestURI) {
		if _, err = sip.ParseURI(value); strings.ContainsAny(value, " \t<>\"?") {
			return Failed
		}
	} else if !strings.EqualFold(r.Header, headers.ReasonPhrase) {
		before, after := Parse(*field), Parse(value)
		after.Remove(headers.HeaderParam, "tag")
		if tag, ok := before.Get(headers.HeaderParam, "tag"); ok {
			after.parts[headers.HeaderParam] += ";tag=" + tag
		}
		if value = after.String(); after.bare || strings.Count(after.parts[headers.HeaderParam], `"`)%2 != 0 {
			return Failed
		}
		_, err = sip.ParseAddress(value)
	}
	if err != nil || value == "" || len(value) > maxStructural {
		return Failed
	}
	*field = value
	return Applied
}

// edit applies the rule to one value of a header. An empty result means that the header is removed.
func (r *run) edit(value string) (string, Outcome) {
	text, present := get(r.Header, value, r.Part, r.Param)
	groups := r.groups(text)
	if groups == nil || r.Action == headers.Add && present || r.Action >= headers.Replace && !present {
		return value, Unneeded
	}
	next, complete := r.expand(r.Value, groups)
	switch {
	case !complete:
		return value, Unneeded
	case r.Part == headers.Whole:
		return next, Applied
	}
	a := parseAs(r.Header, value)
	if r.Action == headers.Remove {
		a.Remove(r.Part, r.Param)
	} else if !a.Set(r.Part, r.Param, next) {
		return value, Failed
	}
	return a.String(), Applied
}

// expand fills in a template. The result has no control characters, so it cannot end a line. It is complete unless a
// variable has no value in this call, or nothing is left of the template.
func (r *run) expand(template string, groups []string) (text string, complete bool) {
	complete = true
	text, _ = headers.Expand(template, func(variable string) string { // validated when the rule was saved
		if n, err := strconv.Atoi(strings.Replace(variable, "value", "0", 1)); err == nil && n < len(groups) {
			return groups[n]
		}
		value, known := r.known[variable]
		if !known {
			if value = r.variable(variable); r.known == nil {
				r.known = map[string]string{}
			}
			r.known[variable] = value
		}
		complete = complete && value != ""
		return value
	})
	text = strings.TrimSpace(strings.Map(func(c rune) rune {
		if schema.Unprintable(c) || c == utf8.RuneError {
			return -1
		}
		return c
	}, text))
	return text, complete && (text != "" || template == "")
}

func (r *run) variable(variable string) string {
	kind, name, _ := strings.Cut(variable, ".")
	part := headers.Whole
	switch f := r.f; kind {
	case "caller":
		return f.Caller
	case "callee":
		return f.Callee
	case "account":
		return f.Account
	case "mapping_gateway":
		return f.Mapping
	case "routing_gateway":
		return f.Routing
	case "call":
		return f.Call
	case "source":
		return f.Source
	case "our_host":
		return f.OurHost
	case "method":
		return string(r.m.Method)
	case "status":
		return strings.TrimPrefix(strconv.Itoa(r.m.Status), "0")
	case "emergency":
		return map[bool]string{true: "yes"}[f.Emergency]
	case "stored":
		return f.Stored.Map()[name]
	case "user":
		part = headers.User
	case "host":
		part = headers.Host
	case "display":
		part = headers.Display
	}
	for _, value := range r.values(name, part) {
		if text, present := get(name, value, part, ""); present {
			return text
		}
	}
	return ""
}

// clip cuts s to at most limit bytes, at the boundary of a character.
func clip(s string, limit int) string { return strings.ToValidUTF8(s[:min(len(s), limit)], "") }
