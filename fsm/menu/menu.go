// Package menu defines voice menus and runs them. A [Menu] is a list of steps, and a [Dialogue] is the position of one
// caller in a menu.
//
// [Run.Advance] is the engine. It takes a dialogue and one input, which is a key or the end of a wait, and computes the
// next position. The package owns no table, plays no sound and knows nothing about calls or money: it asks a [Host].
package menu

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Limits on a menu.
const (
	maxSteps = 64
	maxSay   = 160 // bytes in the phrase of a step, which leaves room for a language and a preceding message
	maxTries = 20
	// LongestAsk is the maximum time that a voice menu waits for an HTTP response. A call cannot reserve more talk time
	// while it waits, so this timeout must be short.
	LongestAsk = 3 * time.Second
)

// Menu is a voice menu. A call begins at the first step.
type Menu struct {
	ID      string
	Steps   []Step
	Account string // pays for dial steps unless the caller has signed in
	Memo    string
}

// Action says what a step does.
type Action uint8

// The actions that a step of an IVR menu can perform.
const (
	Play    Action = 1 + iota // say the phrase
	Collect                   // read keys
	Branch                    // choose a step by the latest keys or answer
	Ask                       // fetch an answer from an HTTP service
	Dial                      // call a number and connect the caller
	HangUp                    // end the call
	Card                      // recognise the caller or read a PIN
	Balance                   // say the balance of the caller's card or account
	TopUp                     // read a PIN and move that card's money to the caller's card or account
	Echo                      // send the caller's audio back
)

// Step is one step of a menu. The help texts in describe explain its fields.
type Step struct {
	Name    string
	Action  Action
	Say     string
	Value   string
	Next    string
	Else    string
	Digits  uint8
	Timeout time.Duration
	Tries   uint8
	Secret  bool
}

var (
	actions = schema.Enum[Action]("", "play", "collect", "branch", "ask", "dial", "hangup", "card", "balance", "topup", "echo").
		Captioned("Play a sound", "Collect digits", "Branch", "Ask an HTTP service", "Dial a number", "Hang up",
			"Sign in with a card", "Say the balance", "Top up from a card", "Echo test")
	stepList   = schema.List(schema.Object("MenuStep", "|", 2, (*Step).describe), maxSteps).Formatted("menu-steps")
	sayText    = schema.Text(maxSay)
	digitCount = schema.Integer[uint8]("digits", 0, core.MaxNumber)
	tryCount   = schema.Integer[uint8]("times", 0, maxTries)
)

// Entity describes the menu as an entity.
var Entity = core.Entity{
	Kind: core.SubjectMenu, Path: "/menus", Key: "id",
	Help: "A voice menu plays sounds, collects digits, asks HTTP services and dials numbers for the callers of an access number",
	New:  func(id string) core.Record { return &Menu{ID: id} },
}

// Subject implements [core.Record].
func (m *Menu) Subject() core.Subject { return core.Subject{Kind: core.SubjectMenu, ID: m.ID} }

// Describe implements [core.Record].
func (m *Menu) Describe(d *schema.Description) {
	d.Group("voice menu")
	schema.Add(d, 1, "steps", &m.Steps, stepList,
		"The steps of the menu. A call begins at the first step").
		Label("Menu steps").Example("hello|play|welcome,bye|hangup|goodbye").Required()
	schema.Add(d, 2, "account", &m.Account, core.AccountRef,
		"The customer account that pays for calls that the menu places. If the caller has signed in with a "+
			"calling card, the card pays instead").
		Label("Paying account").Naming("customer").Basic()
	schema.Add(d, 10, "memo", &m.Memo, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note").Basic()
}

func (s *Step) describe(d *schema.Description) {
	schema.Add(d, 1, "name", &s.Name, core.NameText,
		"The name by which other steps refer to this step. If this step is named choice, later steps can use {choice}"+
			" to insert the digits or the HTTP response that it received").
		Label("Step name").Example("choice").Required()
	schema.Add(d, 2, "action", &s.Action, actions,
		"What the step does").
		Label("Step action").Required()
	schema.Add(d, 3, "say", &s.Say, sayText,
		"The prompts or uploaded sounds that the step plays first, separated by spaces").
		Label("Sounds to play").Example("welcome enter-number").Basic()
	schema.Add(d, 4, "value", &s.Value, core.LongText,
		"The meaning depends on the step's action. For \"branch\", enter which keys lead to which step, such as "+
			"1=sales 2=support. For \"ask\", enter the URL to request. For \"dial\", enter the number to call").
		Label("Cases, URL or number").Example("1=sales 2=support").Basic()
	schema.Add(d, 5, "next", &s.Next, core.NameText,
		"The step that follows if this step succeeds. If a \"dial\" step has no next step, the call ends").
		Label("Next step").Example("choice").Default("the following step").Basic()
	schema.Add(d, 6, "else", &s.Else, core.NameText,
		"The step that follows if this step fails or times out. A \"branch\" step also continues there if the "+
			"caller's input matches none of its choices").
		Label("Step after a failure").Example("choice").Default("ask again or hang up").Basic()
	schema.Add(d, 7, "digits", &s.Digits, digitCount,
		"In a step that collects digits, stop reading keys after this many digits. The caller can finish earlier by pressing #").
		Label("Number of digits").Default("until the # key")
	schema.Add(d, 8, "timeout", &s.Timeout, schema.Duration,
		"How long the step waits for each key press (default 6 s) or for an HTTP response (default 2 s). If the "+
			"step's action is \"echo\", this is the length of the echo test (default 300 s)").
		Label("Step timeout").Within(0, 600)
	schema.Add(d, 9, "tries", &s.Tries, tryCount,
		"How many times a caller may reach this step before the switch hangs up. This prevents endless loops").
		Label("Maximum visits").Default("3")
	schema.Add(d, 10, "secret", &s.Secret, schema.Bool,
		"Treat the collected digits as a secret, such as a PIN. They do not appear in events, and are erased after the menu's next HTTP request").
		Label("Digits are secret")
}

// Fields implements [core.Encodable].
func (m *Menu) Fields(c *wire.Codec) {
	core.WireName(c, &m.ID)
	schema.Wire(c, m)
	c.Extra().End()
}

// HideURLs implements [core.URLRecord].
func (m *Menu) HideURLs() {
	m.Steps = slices.Clone(m.Steps) // the stored menu shares the slice
	for i := range m.Steps {
		m.Steps[i].Value = core.HideURL(m.Steps[i].Value)
	}
}

// Check returns an error if a step is incomplete, refers to an unknown step or is unreachable. It also returns an error
// if the menu could dial a number without an account that pays for the call. It does not check the sounds, because the
// state machine does not know the built-in prompts.
func (m *Menu) Check() error {
	if len(m.Steps) == 0 {
		return errors.New("a menu needs at least one step")
	}
	for i := range m.Steps {
		if err := m.checkStep(i); err != nil {
			return fmt.Errorf("step %q: %w", m.Steps[i].Name, err)
		}
	}
	reached, anonymous := m.reach(true), m.reach(false)
	for i, s := range m.Steps {
		switch {
		case !reached[i]:
			return fmt.Errorf("step %q can never be reached: make another step lead to it, or remove it", s.Name)
		case anonymous[i] && s.Action == Dial && m.Account == "":
			return fmt.Errorf("no account would pay for the number that step %q dials: set the menu's account, or add an earlier step whose action is \"card\"", s.Name)
		case anonymous[i] && (s.Action == Balance || s.Action == TopUp):
			return fmt.Errorf("step %q needs the caller's calling card or account: add an earlier step whose action is \"card\"", s.Name)
		}
	}
	return nil
}

func (m *Menu) checkStep(i int) error {
	s := &m.Steps[i]
	scheme, host := core.SchemeAndHost(s.Value)
	switch needsValue := s.Action == Branch || s.Action == Ask || s.Action == Dial; {
	case s.Name == "" || s.Action == 0:
		return errors.New("enter a name and an action")
	case m.index(s.Name) != i || slices.Contains(callValues[:], s.Name):
		return errors.New("the name is already in use")
	case needsValue != (s.Value != ""):
		return errors.New(`a value is required if the action is "branch", "ask" or "dial", and is not allowed for other actions`)
	case s.Action == Play && s.Say == "", s.Action == Branch && s.Say != "":
		return errors.New(`a sound is required if the action is "play", and is not allowed if the action is "branch"`)
	case strings.ContainsAny(s.Say+s.Value, ",|"):
		return errors.New("the characters , and | are not allowed: separate sounds and cases by spaces")
	case s.Digits > core.MaxNumber || s.Tries > maxTries:
		return fmt.Errorf("a step can collect at most %d digits and allow at most %d tries", core.MaxNumber, maxTries)
	case s.Action == Ask && (scheme != "http" && scheme != "https" || host == "" || strings.ContainsAny(host, "@{") || strings.ContainsAny(s.Value, " #")):
		return errors.New("the value must be a URL such as https://crm.example.com/route?caller={caller}")
	case s.Action == Ask && s.Timeout > LongestAsk:
		return fmt.Errorf("the timeout for an HTTP request can be at most %s", LongestAsk)
	case s.Action == Branch && slices.ContainsFunc(strings.Fields(s.Value), func(c string) bool { return !strings.Contains(strings.Trim(c, "="), "=") }):
		return errors.New("write the cases as DIGITS=STEP (the caller's digits and the next step), such as 1=sales 2=support")
	}
	for _, name := range append(s.cases(), s.Next, s.Else) {
		if name != "" && m.index(name) < 0 {
			return fmt.Errorf("step %q not found", name)
		}
	}
	return cmp.Or(m.checkPlaceholders(s.Say, false), m.checkPlaceholders(s.Value, s.Action == Ask))
}

// checkPlaceholders returns an error if a text contains an unknown {NAME} placeholder. If the argument secrets is
// false, it also rejects placeholders that stand for secret digits entered by the caller.
func (m *Menu) checkPlaceholders(text string, secrets bool) (err error) {
	expand(text, func(name string) string {
		switch i := m.index(name); {
		case slices.Contains(callValues[:], name):
		case i < 0 || m.Steps[i].Action != Collect && m.Steps[i].Action != Ask:
			err = fmt.Errorf("invalid placeholder {%s}: use {caller}, {callee}, {call}, or the name of a step whose action is \"collect\" or \"ask\"", name)
		case m.Steps[i].Secret && !secrets:
			err = fmt.Errorf("the placeholder {%s} holds secret digits, so it can be used only in the URL of a step whose action is \"ask\"", name)
		}
		return ""
	})
	return err
}

// callValues lists the placeholders that every menu has.
var callValues = [...]string{"caller", "callee", "call"}

// expand replaces each {NAME} in a text with value(NAME).
func expand(text string, value func(name string) string) string {
	var b strings.Builder
	for {
		before, rest, found := strings.Cut(text, "{")
		if b.WriteString(before); !found {
			return b.String()
		}
		name, after, _ := strings.Cut(rest, "}")
		b.WriteString(value(name))
		text = after
	}
}

// index returns the position of the step with the given name, or -1.
func (m *Menu) index(name string) int {
	return slices.IndexFunc(m.Steps, func(s Step) bool { return s.Name == name })
}

// cases returns the names of the steps that a branch step chooses from.
func (s *Step) cases() (names []string) {
	if s.Action == Branch {
		for c := range strings.FieldsSeq(s.Value) {
			_, name, _ := strings.Cut(c, "=")
			names = append(names, name)
		}
	}
	return names
}

// after returns the position of the step that follows step i, or -1 if the call ends.
func (m *Menu) after(i int, succeeded bool) int {
	switch s := &m.Steps[i]; {
	case s.Action == HangUp:
	case succeeded && s.Next != "":
		return m.index(s.Next)
	case succeeded && s.Action != Dial && i+1 < len(m.Steps): // after a call, the next step could dial and charge again
		return i + 1
	case !succeeded && s.Else != "":
		return m.index(s.Else)
	case !succeeded && s.readsKeys():
		return i
	}
	return -1
}

func (s *Step) readsKeys() bool { return s.Action == Collect || s.Action == Card || s.Action == TopUp }

// reach reports for each step whether a call can reach it. If signsIn is false, it considers only the paths on which
// the caller never signs in with a calling card.
func (m *Menu) reach(signsIn bool) []bool {
	reached := make([]bool, len(m.Steps))
	var visit func(int)
	visit = func(i int) {
		if i < 0 || reached[i] {
			return
		}
		s := &m.Steps[i]
		reached[i] = true
		if s.Action != Branch && (signsIn || s.Action != Card) {
			visit(m.after(i, true))
		}
		visit(m.after(i, false))
		for _, name := range s.cases() {
			visit(m.index(name))
		}
	}
	visit(0)
	return reached
}
