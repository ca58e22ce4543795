package ivr

import (
	"cmp"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/menu"
	"tandem/fsm/schema"
)

// Service says what an access number does with its calls.
type Service uint8

// The services that an access number can provide.
const (
	ServiceMenu Service = 1 + iota
	ServiceCards
	ServiceCallback
	ServiceEcho
)

// AccessNumber is a number whose calls go to a service of the switch instead of a gateway or phone.
type AccessNumber struct {
	Number      string
	Service     Service
	Menu        string
	Language    string
	Free        bool
	ExitPrefix  string
	FirstPayer  string
	SecondPayer string
	Memo        string
}

var (
	services = schema.Enum[Service]("", "menu", "cards", "callback", "echo").
			Captioned("Voice menu", "Calling cards", "Callback", "Echo test")
	menuRef = schema.Ref("menu")
)

// AccessNumberEntity describes the access number as an entity.
var AccessNumberEntity = core.Entity{
	Kind: core.SubjectAccessNumber, Path: "/access-numbers", Key: "number",
	Help: "An access number is answered by the switch itself, with a voice menu, calling cards, a callback or an echo test",
	New:  func(id string) core.Record { return &AccessNumber{Number: id} },
}

// Subject implements [core.Record].
func (a *AccessNumber) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectAccessNumber, ID: a.Number}
}

// Describe implements [core.Record].
func (a *AccessNumber) Describe(d *schema.Description) {
	d.Group("voice menu")
	schema.Add(d, 1, "service", &a.Service, services,
		"The service that answers calls to this number: a voice menu, calling cards, a callback or an echo test").
		Label("Service for callers").Required()
	schema.Add(d, 2, "menu", &a.Menu, menuRef,
		"The voice menu that callers hear. The calling card, callback and echo test services each have a built-in"+
			" menu, which is used if you leave this empty").
		Label("Voice menu").Basic()
	schema.Add(d, 3, "language", &a.Language, core.NameText,
		"Play the prompts that were uploaded for this language").
		Label("Prompt language").Example("de").Default("en").Basic()
	schema.Add(d, 4, "free", &a.Free, schema.Bool,
		"Never charge calls to this number. Otherwise a call is charged if the caller's rate table has a rate for the number").
		Label("Free of charge").Basic()
	schema.Add(d, 5, "exit_prefix", &a.ExitPrefix, core.DigitText,
		"Remove this international prefix from the start of the numbers that the menu dials").
		Label("International prefix").Example("00").Basic()
	d.Group("callback payers")
	schema.Add(d, 20, "first_payer", &a.FirstPayer, core.AccountRef,
		"In a callback, the customer account that pays for the first call, from the switch to the caller").
		Label("Payer of first leg").Default("the caller's card or account").Naming("customer")
	schema.Add(d, 21, "second_payer", &a.SecondPayer, core.AccountRef,
		"In a callback, the switch calls the caller back, and the caller then dials a destination. This customer "+
			"account pays for the call to that destination").
		Label("Payer of second leg").Default("the caller's card or account").Naming("customer")
	schema.Add(d, 30, "memo", &a.Memo, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note")
}

// Fields implements [core.Encodable].
func (a *AccessNumber) Fields(c *wire.Codec) {
	core.WireName(c, &a.Number)
	schema.Wire(c, a)
	c.Extra().End()
}

func (s *State) admitNumber(_ *core.Tx, a, old *AccessNumber) core.Outcome {
	switch {
	case a.Service == ServiceMenu && a.Menu == "":
		return core.Invalidf("menu", "choose the menu that callers hear")
	case a.Service != ServiceCallback && a.FirstPayer+a.SecondPayer != "":
		return core.Invalidf("service", "first_payer and second_payer apply only to callbacks")
	case old == nil && s.directory.CalledPhone(a.Number) != nil:
		return core.Invalidf("number", "%s is the number of a phone", a.Number)
	}
	return cmp.Or(s.checkPayer("first_payer", a.FirstPayer), s.checkPayer("second_payer", a.SecondPayer))
}

// AccessOf implements [calls.Services].
func (s *State) AccessOf(callee string) calls.Access {
	a := s.numbers.Get(callee)
	if a == nil {
		return calls.Access{}
	}
	return calls.Access{Found: true, Free: a.Free || a.Service == ServiceCallback, CallsBack: a.Service == ServiceCallback}
}

// BatchOf implements [calls.Services].
func (s *State) BatchOf(account string) *cards.Batch { return s.cards.BatchOf(account) }

// The built-in menus.
var (
	cardMenu = menu.Menu{Steps: []menu.Step{
		{Name: "pin", Action: menu.Card},
		{Name: "balance", Action: menu.Balance},
		{Name: "number", Action: menu.Collect, Say: "enter-number"},
		{Name: "dial", Action: menu.Dial, Value: "{number}", Next: "balance", Else: "number"},
	}}
	callbackMenu = menu.Menu{Steps: []menu.Step{
		{Name: "number", Action: menu.Collect, Say: "enter-number"},
		{Name: "dial", Action: menu.Dial, Value: "{number}", Next: "number", Else: "number"},
	}}
	echoMenu = menu.Menu{Steps: []menu.Step{{Name: "echo", Action: menu.Echo, Say: "echo-test beep"}}}
)

// menuOf returns the menu that the callers of an access number hear, or nil if a is nil.
func (s *State) menuOf(a *AccessNumber) *menu.Menu {
	switch {
	case a == nil:
		return nil
	case a.Menu != "":
		return s.menus.Get(a.Menu)
	case a.Service == ServiceCallback:
		return new(callbackMenu)
	case a.Service == ServiceEcho:
		return new(echoMenu)
	}
	return new(cardMenu)
}

// MenuOwner implements [dids.Menus].
func (s *State) MenuOwner(access string) (account string, answers bool) {
	a := s.numbers.Get(access)
	if a == nil || a.Service == ServiceCallback {
		return "", false
	}
	return s.menuOf(a).Account, true
}

// MenusOf returns the access numbers whose menus belong to an account, in order.
func (s *State) MenusOf(account string) (numbers []string) {
	s.numbers.Each(func(number string, _ *AccessNumber) {
		if owner, _ := s.MenuOwner(number); owner == account {
			numbers = append(numbers, number)
		}
	})
	slices.Sort(numbers)
	return numbers
}
