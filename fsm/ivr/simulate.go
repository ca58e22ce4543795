package ivr

import (
	"fmt"
	"slices"

	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/menu"
)

// SimulateDial returns the call that the voice menu of the call c would place to the given number. The caller enters the PIN
// of the card with the given ID, if the menu asks for one. That card must have been used before, so that it has an account.
// SimulateDial changes nothing; see [calls.Scenario].
func (s *State) SimulateDial(c *calls.Call, card, callee string, at core.Time) (*calls.MenuCall, core.Outcome) {
	h, d := s.hostOf(nil, c, nil), *c.Control.Dialogue
	has := func(a menu.Action) bool {
		return h.menu != nil && slices.ContainsFunc(h.menu.Steps, func(step menu.Step) bool { return step.Action == a })
	}
	if d.Target = callee; d.Bound && h.number.SecondPayer == "" { // a callback has signed the party in
		d.Payer, d.Card = s.cards.PayerOf(d.Caller)
	}
	switch k := s.cards.FindCard(card); {
	case !has(menu.Dial):
		return nil, core.Reject(core.Conflict, fmt.Sprintf("the service at %s dials no numbers", d.Access))
	case !has(menu.Card) || d.Payer != "" || h.Recognise(&d):
	case k == nil:
		return nil, core.Reject(core.UnknownAccount, "the caller is not recognised by its number, and must enter the PIN of a calling card")
	case s.cards.StatusAt(k, at) != cards.Active:
		return nil, core.Reject(core.Locked, fmt.Sprintf("card %s is %s", card, s.cards.StatusAt(k, at)))
	default:
		d.Payer, d.Card, d.Bound = k.Account(), card, false
	}
	if h.limited && d.Bound {
		return nil, core.Reject(core.CallerForbidden, "a short-lived credential cannot use the account of a bound number")
	}
	return h.outgoing(&d), core.Outcome{}
}
