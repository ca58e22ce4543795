package dids

import (
	"fmt"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// Command is a command that changes the inventory.
type Command interface {
	core.Body
	// Subject returns the record under which the command is listed in the audit trail.
	Subject() core.Subject
	apply(*core.Tx, *State) core.Outcome
}

// Apply applies a command.
func (s *State) Apply(tx *core.Tx, b Command) core.Outcome { return b.apply(tx, s) }

// Action says what an [Order] does.
type Action uint8

// The actions of an order.
const (
	Pick    Action = 1 + iota // rent a DID that is offered
	Route                     // replace the target and the fallback
	Release                   // stop renting the DID
)

// String returns the name of the action, such as "pick".
func (a Action) String() string {
	return core.EnumName([]string{"none", "pick", "route", "release"}, int(a))
}

// shortestRental is how long a customer must keep a DID before it may release it. Without this limit, a customer could
// put the whole inventory into the state Resting by picking and releasing one number after the other.
const shortestRental = 24 * time.Hour

// Order is a request that a customer makes in the portal. It is limited by the settings of the customer's account.
type Order struct {
	Number           string
	Account          string
	Action           Action
	Target, Fallback Target // for Route
}

// Kind returns [core.KindOrderDID].
func (*Order) Kind() core.Kind { return core.KindOrderDID }

// Subject implements [Command].
func (b *Order) Subject() core.Subject { return core.Subject{Kind: core.SubjectDID, ID: b.Number} }

// Fields implements [core.Encodable].
func (b *Order) Fields(c *wire.Codec) {
	core.WireName(c, &b.Number)
	core.WireName(c, &b.Account)
	wire.Enum(c, &b.Action, Release)
	b.Target.Fields(c)
	b.Fallback.Fields(c)
	c.Extra().End()
}

func (b *Order) apply(tx *core.Tx, s *State) core.Outcome {
	a, old := s.ledger.FindAccount(b.Account), s.dids.Get(b.Number)
	switch {
	case b.Action == 0:
		return core.Invalidf("action", "is required")
	case a == nil:
		return core.Missing(core.Subject{Kind: core.SubjectAccount, ID: b.Account})
	case b.Action == Route && !a.RouteDIDs, b.Action != Route && a.MaxDIDs == 0:
		return core.Reject(core.Forbidden, fmt.Sprintf("only the provider can make this change to the DIDs of account %q", a.ID))
	case old == nil, b.Action == Pick && !s.offeredTo(old, a), b.Action != Pick && old.Account != a.ID:
		return core.Missing(b.Subject()) // do not reveal the numbers of other customers
	}
	n := *old
	var o core.Outcome
	switch b.Action {
	case Pick:
		n.Account = a.ID
		o = s.mayPick(&n, a)
	case Route:
		n.Target, n.Fallback = b.Target, b.Fallback
		if o = s.mayRoute(old, "target", b.Target); o.Code == core.OK {
			o = s.mayRoute(old, "fallback", b.Fallback)
		}
	case Release:
		n.Account = ""
		if s.env.Now.Sub(n.Since) < shortestRental {
			o = core.Reject(core.Conflict, fmt.Sprintf("DID %s was assigned less than a day ago: release it after %s", n.Number, core.FormatTime(n.Since.Add(shortestRental))))
		}
	}
	if o.Code != core.OK {
		return o
	}
	if o = s.env.Store(core.SubjectDID).Put(tx, &core.Update{Record: &n}); o.Code == core.OK && b.Action == Pick {
		picked := s.dids.Edit(n.Number)
		picked.Awaits = AwaitsSupply
		s.review(tx, picked)
	}
	return o
}

// offeredTo reports whether a DID is offered to the given customer.
func (s *State) offeredTo(n *DID, a *ledger.Account) bool {
	status := s.StatusOf(n)
	return n.Offered && (status == Free || status == Reserved || status == Resting && n.Previous == a.ID) &&
		(n.ReservedFor == "" || n.ReservedFor == a.ID) && n.Currency == a.Currency && s.ledger.CheckPayer(a, n.RateTable).Code == core.OK
}

// mayPick checks the customer's limit, and that the customer and its resellers can pay the first fees.
func (s *State) mayPick(n *DID, customer *ledger.Account) (o core.Outcome) {
	if s.counts[customer.ID] >= int(customer.MaxDIDs) {
		return core.Reject(core.Full, fmt.Sprintf("account %q has reached its limit of %d DIDs: release a DID, or ask the provider for more", customer.ID, customer.MaxDIDs))
	}
	s.eachPayer(n, func(a *ledger.Account, p Prices) {
		switch {
		case o.Code != core.OK:
		case a.Locked || a.Overdue || a.Expired(s.env.Now):
			o = core.Reject(core.Conflict, fmt.Sprintf("account %q is locked or has expired: ask the provider", a.ID))
		case !s.coversStart(n, a, p):
			o = core.Reject(core.Conflict, fmt.Sprintf("account %q cannot pay the set-up fee and the first month of DID %s: top it up first", a.ID, n.Number))
		}
	})
	return o
}

func (s *State) coversStart(n *DID, a *ledger.Account, p Prices) bool {
	return !a.CannotPayArrears() && s.ledger.CoversFees(a, p.Setup, s.firstMonth(n, a, p, n.WholeMonth))
}

// Overdrawn returns the customer or reseller that could not pay the first fees if a DID were assigned now, or "".
func (s *State) Overdrawn(n *DID) (account string) {
	s.eachPayer(n, func(a *ledger.Account, p Prices) {
		if account == "" && s.env.Now >= n.FeesFrom && (p.Setup > 0 || p.Monthly > 0) && !s.coversStart(n, a, p) {
			account = a.ID
		}
	})
	return account
}

// mayRoute checks that a customer sends calls only to its own gateways, phones and menus. The customer may also keep a
// target that the switch's operator has set.
func (s *State) mayRoute(old *DID, field string, t Target) core.Outcome {
	if t == (Target{}) || t == old.Target || t == old.Fallback {
		return core.Outcome{}
	}
	if t.Forward != "" {
		return core.Reject(core.Forbidden, "only the provider can forward a DID to another number")
	}
	if owner, _ := s.ownerOf(t); owner != old.Account || len(t.Gateway+t.Phone+t.Menu) > max(len(t.Gateway), len(t.Phone), len(t.Menu)) {
		return core.Invalidf(field, "choose one gateway, phone or access number of account %q", old.Account)
	}
	return core.Outcome{}
}
