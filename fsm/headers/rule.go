package headers

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/unicode15"
)

// Rule changes one header, or one part of a URI, in the messages to or from the gateways that list the rule.
type Rule struct {
	ID        string
	Direction Direction
	Action    Action
	Header    string
	Part      Part
	Param     string
	Match     string // RE2
	Value     string // a template; see [Expand]
	StoreAs   string
	Status    uint16 // of a rejection; 0 means 403

	Messages    Scope
	Methods     string // one per line
	Statuses    string // one per line; x matches any digit
	When        string // a template
	WhenMatches string // RE2
	WhenNot     bool
	Note        string
}

// Direction says whether a rule changes the messages from a gateway or the messages to it.
type Direction uint8

// The directions.
const (
	Incoming Direction = 1 + iota
	Outgoing
)

// Action is what a rule does.
type Action uint8

// The actions.
const (
	Add     Action = 1 + iota // appends a header, or adds a parameter that is missing
	Set                       // replaces the target, or adds it if it is missing
	Replace                   // replaces the target only if it is present
	Remove
	Store
	Reject
)

// Part is the part of a header that a rule reads or changes.
type Part uint8

// The parts of a header such as `"Name" <sip:user;user-param@host:port;uri-param>;header-param`.
const (
	Whole Part = iota
	Display
	User
	Host
	Port
	UserParam
	URIParam
	HeaderParam
)

// Scope selects the messages to which a rule applies.
type Scope uint8

// The scopes.
const (
	FirstInvite Scope = iota
	Requests
	Responses
	AllMessages
)

// maxProgram limits the instructions of a compiled regular expression. The time for a match grows with this number.
const maxProgram = 500

var (
	direction = schema.Enum[Direction]("", "incoming", "outgoing").Captioned("Messages from the gateway", "Messages to the gateway")
	action    = schema.Enum[Action]("", "add", "set", "replace", "remove", "store", "reject").
			Captioned("Add", "Replace or add", "Replace if present", "Remove", "Store in the CDR", "Reject the call")
	part = schema.Enum[Part]("value", "display", "user", "host", "port", "user-param", "uri-param", "header-param").
		Captioned("Whole value", "Display name", "User part", "Host", "Port", "Parameter of the user part", "Parameter of the URI", "Parameter of the header")
	scope = schema.Enum[Scope]("invite", "requests", "responses", "all").
		Captioned("The first INVITE", "All requests", "All responses", "All messages")
	pattern    = schema.Text(maxName).Checked(validPattern)
	plainName  = schema.Text(maxName).Checked(madeOf("-._+", "ticket"))
	expression = schema.Text(maxText).Checked(validExpression)
	template   = schema.Text(maxText)
	rejection  = schema.Integer[uint16]("", 0, 699)
	methods    = schema.Lines(schema.OneOf("INVITE", "ACK", "BYE", "CANCEL", "INFO", "UPDATE", "PRACK", "OPTIONS", "REFER", "NOTIFY"), 10, nil)
	statuses   = schema.Lines(schema.Text(3).Checked(validStatus), 16, nil)
)

// RuleEntity describes the header rule as an entity.
var RuleEntity = core.Entity{
	Kind: core.SubjectHeaderRule, Path: "/header-rules", Key: "id",
	Help: "A header rule adds, replaces, removes or stores a SIP header or a part of a URI, for the gateways that list the rule",
	New:  func(id string) core.Record { return &Rule{ID: id} },
}

// Subject implements [core.Record].
func (r *Rule) Subject() core.Subject { return core.Subject{Kind: core.SubjectHeaderRule, ID: r.ID} }

// Describe implements [core.Record].
func (r *Rule) Describe(d *schema.Description) {
	d.Group("what the rule does")
	schema.Add(d, 1, "direction", &r.Direction, direction,
		"Incoming rules run before the switch reads a message from the gateway. Outgoing rules run last, just before a message is sent to the gateway").
		Label("Message direction").Required()
	schema.Add(d, 2, "action", &r.Action, action,
		"What the rule does with the header. An outgoing rule that rejects a call makes the switch try the next route").
		Label("Rule action").Required()
	schema.Add(d, 3, "header", &r.Header, pattern,
		"The name of the header. Use Request-URI or Reason-Phrase for the first line of a message. A rule that removes "+
			"or rejects accepts a trailing asterisk, as in X-*").
		Label("Header name").Example("P-Charge-Info").Basic()
	schema.Add(d, 4, "part", &r.Part, part,
		"The part of the header that the rule reads or changes").
		Label("Part of the header").Default("value").Basic()
	schema.Add(d, 5, "param", &r.Param, plainName,
		"The name of the parameter, if the part is a parameter").
		Label("Parameter name").Example("cpc")
	schema.Add(d, 6, "match", &r.Match, expression,
		"Act only on values that match this regular expression (RE2). The new value can use its groups as {1} to {9}").
		Label("Value must match").Example(`^0(\d+)$`).Default("any value")
	schema.Add(d, 7, "value", &r.Value, template,
		"The new value, or the value to store. It can contain variables such as {caller}, {callee}, {account}, {header.NAME} and {stored.NAME}").
		Label("New value").Example("<sip:+{caller}@example.com>").Basic()
	schema.Add(d, 8, "store_as", &r.StoreAs, plainName,
		"The name under which the value appears in the CDR. Later rules can use the value as {stored.NAME}").
		Label("Name in the CDR").Example("ticket").Basic()
	schema.Add(d, 9, "status", &r.Status, rejection,
		"The SIP status with which the rule rejects a call").
		Label("Rejection status").Default("403").Within(400, 699)
	d.Group("when the rule applies")
	schema.Add(d, 20, "messages", &r.Messages, scope,
		"The messages of a call to which the rule applies").
		Label("Apply to messages").Default("invite").Basic()
	schema.Add(d, 21, "methods", &r.Methods, methods,
		"Apply the rule only to these requests, or to the responses to them").
		Label("SIP methods").Example("INVITE,BYE").Default("all methods")
	schema.Add(d, 22, "statuses", &r.Statuses, statuses,
		"Apply the rule only to responses with these status codes. An x matches any digit").
		Label("SIP status codes").Example("18x,603").Default("all status codes")
	schema.Add(d, 23, "when", &r.When, template,
		"Apply the rule only if this text is not empty after its variables have been replaced").
		Label("Condition text").Example("{header.Diversion}").Default("no condition")
	schema.Add(d, 24, "when_matches", &r.WhenMatches, expression,
		"Apply the rule only if the condition text matches this regular expression (RE2)").
		Label("Condition must match").Example("^1800")
	schema.Add(d, 25, "when_not", &r.WhenNot, schema.Bool,
		"Apply the rule only if the condition is not met").
		Label("Invert the condition")
	schema.Add(d, 40, "note", &r.Note, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note")
}

// Fields implements [core.Encodable].
func (r *Rule) Fields(c *wire.Codec) {
	core.WireName(c, &r.ID)
	schema.Wire(c, r)
	c.Extra().End()
}

func validExpression(s string) error {
	parsed, err := unicode15.ParseExpression(s)
	if err != nil {
		return err
	}
	if program, err := syntax.Compile(parsed.Simplify()); err != nil || len(program.Inst) > maxProgram {
		return errors.New("the regular expression is too complex: use smaller repeat counts")
	}
	return nil
}

func validStatus(s string) error {
	if len(s) != 3 || s[0] < '1' || s[0] > '6' || strings.Trim(s, "0123456789x") != "" {
		return fmt.Errorf("%q is not a status code such as 486, or a group such as 4xx", s)
	}
	return nil
}

// Check validates the combination of a rule's settings. It assumes that each single setting is valid.
func (r *Rule) Check() core.Outcome {
	for _, check := range []func() (string, error){r.checkTarget, r.checkStructure, r.checkAction, r.checkCondition} {
		if setting, err := check(); err != nil {
			return core.Invalidf(setting, "%v", err)
		}
	}
	return core.Outcome{}
}

// Writes reports whether the rule changes messages.
func (r *Rule) Writes() bool { return r.Action != Store && r.Action != Reject }

func (r *Rule) checkTarget() (setting string, err error) {
	switch wild := strings.HasSuffix(r.Header, "*"); {
	case (r.Part >= UserParam) != (r.Param != ""):
		return "param", errors.New("a parameter name is required if the part is user-param, uri-param or header-param, and is not allowed otherwise")
	case r.Header == "" && (r.Writes() || r.Part != Whole || r.Match != ""):
		return "header", errors.New("enter the header that the rule applies to")
	case wild && (r.Action != Remove && r.Action != Reject || r.Part != Whole):
		return "header", errors.New("an asterisk works only in a rule that removes whole headers or rejects a call")
	case wild || r.Header == "":
		return "", nil
	}
	return "header", validHeader(r.Header, r.Writes())
}

// checkStructure rejects changes that would break a dialog, or send a call to a number that was not checked and priced.
func (r *Rule) checkStructure() (setting string, err error) {
	uri, phrase := strings.EqualFold(r.Header, RequestURI), strings.EqualFold(r.Header, ReasonPhrase)
	routes := r.Part == User || r.Part == Whole || r.Part >= UserParam && Matches("rn", r.Param)
	switch {
	case phrase && (r.Part != Whole || r.Messages != Responses):
		return "header", errors.New("to use Reason-Phrase, set part to \"value\" and messages to \"responses\"")
	case uri && (r.Part == Display || r.Part == HeaderParam):
		return "part", errors.New("the Request-URI has no display name and no header parameters")
	case !r.Writes() || !Structural(r.Header):
	case !phrase && r.Messages != FirstInvite:
		return "messages", fmt.Errorf("%s can be changed only in the first INVITE, because it identifies the dialog afterwards", r.Header)
	case r.Part == Whole && (r.Action == Add || r.Action == Remove):
		return "action", fmt.Errorf("a message has exactly one %s: use the action set", r.Header)
	case r.Part == HeaderParam && Matches("tag", r.Param):
		return "param", errors.New("the tag cannot be changed, because it identifies the dialog")
	case uri && routes && r.Direction == Outgoing:
		return "part", errors.New("a rule cannot change the called number in an outgoing Request-URI: use the gateway's dial plan, " +
			"so that blacklists and prices apply to the new number")
	}
	return "", nil
}

func (r *Rule) checkAction() (setting string, err error) {
	switch {
	case r.Action == Store && r.StoreAs == "":
		return "store_as", errors.New("enter the name under which the value is stored in the CDR")
	case r.Action != Store && r.StoreAs != "":
		return "store_as", errors.New("applies only to the action store")
	case r.Action == Store && r.Header == "" && r.Value == "":
		return "header", errors.New("enter the header or the value to store")
	case r.Action != Reject && r.Status != 0:
		return "status", errors.New("only a rule that rejects a call has a status")
	case r.Status == 401 || r.Status == 407 || r.Status == 422:
		return "status", fmt.Errorf("%d asks the caller to repeat the request: choose another status, such as 403", r.Status)
	case r.Action == Reject && r.Messages != FirstInvite:
		return "messages", errors.New("only the first INVITE can be rejected")
	case r.Action == Add && (r.Part != Whole && r.Part < UserParam || r.Match != ""):
		return "action", errors.New("the action add works only for a whole header or a parameter, and cannot be combined with match: use the action set")
	case r.Action == Remove && r.Part == Host:
		return "part", errors.New("a URI needs a host: use the action set")
	case (r.Action == Remove || r.Action == Reject) && r.Value != "":
		return "value", errors.New("leave the value empty if the action is remove or reject")
	case r.Writes() && r.Action != Remove && r.Value == "" && r.Part < UserParam:
		return "value", errors.New("enter the new value, or use the action remove")
	}
	groups := 0
	if match, err := regexp.Compile(r.Match); err == nil {
		groups = match.NumSubexp()
	}
	return "value", checkTemplate(r.Value, groups, true)
}

func (r *Rule) checkCondition() (setting string, err error) {
	switch {
	case r.Statuses != "" && r.Messages != Responses:
		return "statuses", errors.New("to select status codes, set messages to \"responses\"")
	case r.Methods != "" && r.Messages == FirstInvite:
		return "methods", errors.New("to select methods, set messages to \"requests\", \"responses\" or \"all\"")
	case r.When == "" && (r.WhenMatches != "" || r.WhenNot):
		return "when", errors.New("enter the text to test, such as {callee}")
	}
	return "when", checkTemplate(r.When, 0, false)
}

// Rejection returns the SIP status with which the rule rejects a call.
func (r *Rule) Rejection() int { return int(cmp.Or(r.Status, 403)) }

// MaxPinned is the maximum length in bytes of the result of [Pin].
const MaxPinned = maxRules * 2048

// Pin encodes the rules that a gateway lists. A call keeps the result, so that it uses the same rules on every node,
// even if they are changed while it lasts.
func Pin(ids string, find func(id string) *Rule) string {
	c := wire.Encoder(nil)
	for id := range strings.SplitSeq(ids, "\n") {
		if found := find(id); found != nil {
			r := *found
			r.Note = ""
			r.Fields(c)
		}
	}
	return string(c.Buffer())
}

// Unpin decodes the result of [Pin].
func Unpin(pinned string) (rules []Rule, _ error) {
	c := wire.Decoder([]byte(pinned))
	for c.Len() > 0 && c.Err() == nil {
		rules = append(rules, Rule{})
		rules[len(rules)-1].Fields(c)
	}
	return rules, c.Finish()
}
