package directory

import (
	"cmp"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// DIDs is the interface through which the directory reaches the inventory of DIDs. It belongs to package dids, which
// this package may not import.
type DIDs interface {
	// Holder returns the customer that rents a number, or "" if there is none.
	Holder(number string) string
}

// OwnsCaller reports whether a caller number belongs to an account. A DID that a customer rents belongs only to that
// customer. Any other number belongs to the account if it is the number of one of its phones, or is on its list of own
// numbers.
func (s *State) OwnsCaller(a *ledger.Account, caller string) bool {
	if holder := s.dids.Holder(caller); holder != "" {
		return holder == a.ID
	}
	p := s.CalledPhone(caller)
	return p != nil && p.Account == a.ID || s.lists.Listed(a.OwnNumbers, caller)
}

// Delivers reports whether an enabled gateway can deliver the calls of a supplier to DIDs. The gateway must belong to
// the supplier, or to a customer account, which may be the same company. If the supplier is empty, any gateway counts.
func (s *State) Delivers(supplier string) bool { return s.DeliversWithout(supplier, "") }

// DeliversWithout is like [State.Delivers], but ignores the gateways of one account.
func (s *State) DeliversWithout(supplier, ignored string) bool {
	if supplier != ignored && s.ix.delivering[supplier] > 0 {
		return true
	}
	for account := range s.ix.delivering {
		if account != ignored && (supplier == "" || s.ledger.FindAccount(account).Type == ledger.Customer) {
			return true
		}
	}
	return false
}

// StopsDelivering returns the account whose last gateway for DIDs stops delivering if a record changes from old to next, or "".
// Either record may be nil, or may be something other than a gateway.
func (s *State) StopsDelivering(old, next core.Record) string {
	deliverer := func(r core.Record) string {
		if g, is := r.(interface{ deliverer() string }); is {
			return g.deliverer()
		}
		return ""
	}
	if account := deliverer(old); account != deliverer(next) && s.ix.delivering[account] == 1 {
		return account
	}
	return ""
}

// deliverer returns the gateway's account if the gateway delivers calls to DIDs, or else "".
func (g *MappingGateway) deliverer() string {
	if g.Disabled || !g.DeliversDIDs {
		return ""
	}
	return g.Account
}

// deliverer returns the gateway's account if calls to DIDs can arrive over our registration with it, or else "".
func (g *RoutingGateway) deliverer() string {
	if g.Disabled || !g.Login.Register || g.Login.MappingGateway == "" {
		return ""
	}
	return g.Account
}

func (s *State) countDelivering(account string, n int) {
	if s.ix.delivering[account] += n; account == "" || s.ix.delivering[account] == 0 {
		delete(s.ix.delivering, account)
	}
}

// HasPhoneWithin reports whether an account has a phone in a range of numbers. It examines only the first 16 phones.
func (s *State) HasPhoneWithin(account, first, last string) bool {
	own := func(number string) bool {
		p := s.phones.Get(number)
		return p != nil && p.Account == account && len(number) == len(first) && number <= last
	}
	found, left := own(first), 16
	table.Ranked(s.phones).Above(&first, func(number string) bool {
		found, left = found || own(number), left-1
		return !found && left > 0 && number < last
	})
	return found
}

// Hop returns a route on which the switch sends an INVITE to itself on behalf of a DID. The argument is the route's ID.
func Hop(id string) *Egress {
	return &Egress{
		Gateway: id, Via: "udp", Media: MediaMustOn, Profile: ForwardingProfile(false),
		Forward: ForwardAlways, Ring: longestForward, FirstTry: forwardResponse,
	}
}

// WithFallback returns a copy of a route after which the next route is tried, even if the callee is busy or does not
// answer. The route rings for the given time, or for 20 s if that time is 0.
func (e Egress) WithFallback(ring time.Duration) *Egress {
	e.Ring = cmp.Or(ring, defaultForwardAfter)
	if e.Forward == "" {
		p := &e.Profile
		p.AfterRing = SwitchOn
		p.AfterBusy = SwitchOn
		p.AfterTimeout = SwitchOn
		p.AfterSDP = SwitchOn
		p.AfterRTP = SwitchOn
	}
	return &e
}

func (g *MappingGateway) describeDIDs(d *schema.Description) {
	d.Group("DIDs and caller numbers")
	schema.Add(d, 101, "delivers_dids", &g.DeliversDIDs, schema.Bool,
		"A carrier sends the calls to our DIDs through this gateway. The DID's customer pays for such a call, and the "+
			"gateway's account does not. If the account is a carrier, the gateway can call only DIDs").
		Label("Delivers calls to DIDs")
	schema.Add(d, 102, "own_callers", &g.OwnCallers, schema.Bool,
		"Reject a call unless its caller number is a DID or phone of the gateway's account, or is on the account's list of own numbers").
		Label("Only own caller numbers")
}
