package dids

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// check returns an error if a new or changed record conflicts with the rest of the state. It changes nothing.
func (s *State) check(next *DID, _ core.Finder) error {
	n, old := *next, cmp.Or(s.dids.Get(next.Number), &DID{})
	if n.released(old) {
		n.Target, n.Fallback = Target{}, Target{}
	}
	if err := n.checkRange(); err != nil {
		return err
	}
	if other := s.overlapping(n.span(), n.span().first); other.first != 0 {
		return fmt.Errorf("number: overlaps DID %s, which is already in the inventory", other.id())
	}
	if n.FallbackAfter != 0 && (n.FallbackAfter < time.Second || n.FallbackAfter > 2*time.Minute) {
		return errors.New("fallback_after: must be between 1s and 2m")
	}
	return cmp.Or(s.checkCustomer(&n, old), s.checkPrices(&n), s.checkTargets(&n, old))
}

func (n *DID) released(old *DID) bool { return n.Account == "" && old.Account != "" }

func (n *DID) checkRange() error {
	if n.Last != "" && (len(n.Last) != len(n.Number) || valueOf(n.Last) < valueOf(n.Number)) {
		return fmt.Errorf("last: must have as many digits as the first number %s, and must not be lower", n.Number)
	}
	return validNumber(n.Number)
}

// checkCustomer checks that the DID may be assigned to its customer, or reserved for one.
func (s *State) checkCustomer(n, old *DID) error {
	if a := s.ledger.FindAccount(n.ReservedFor); a != nil && a.Type != ledger.Customer {
		return fmt.Errorf("reserved_for: %q is not a customer account", a.ID)
	}
	if n.Account == "" {
		return nil
	}
	was := *old
	was.NoRest = n.NoRest
	switch {
	case n.Gone:
		return errors.New("gone: a DID that is gone cannot have a customer: clear one of the two settings")
	case n.Account == old.Account:
	case n.ReservedFor != "" && n.ReservedFor != n.Account:
		return fmt.Errorf("account: the DID is reserved for %q: clear reserved_for first", n.ReservedFor)
	case old.Account != "" && !n.NoRest && s.env.Params.DIDRestDays > 0:
		return fmt.Errorf("account: the DID belongs to %q, and must rest before another customer gets it: release it first, or set no_rest", old.Account)
	case old.Previous != n.Account && s.RestsUntil(&was) > s.env.Now:
		return fmt.Errorf("account: the DID rests until %s: wait, or set no_rest", core.FormatTime(s.RestsUntil(&was)))
	}
	return nil
}

// checkPrices checks that each party can pay, or be paid, in the currency of its prices.
func (s *State) checkPrices(n *DID) error {
	currency := n.Currency
	if a := s.ledger.FindAccount(n.Account); a != nil {
		if o := s.ledger.CheckPayer(a, n.RateTable); o.Code != core.OK {
			return errors.New(o.Detail)
		}
		if currency = cmp.Or(currency, a.Currency); currency != a.Currency {
			return fmt.Errorf("currency: the prices are in %s, but account %q is in %s", currency, a.ID, a.Currency)
		}
	}
	supplier := s.ledger.FindAccount(n.Supplier)
	switch {
	case n.Offered && n.Currency == "":
		return errors.New("currency: is required for a DID that is offered in the portal")
	case supplier == nil && n.Cost != Prices{}:
		return errors.New("supplier: is required for a DID that has costs")
	case supplier != nil && supplier.Type != ledger.Carrier:
		return fmt.Errorf("supplier: %q is not a carrier account", supplier.ID)
	case supplier != nil:
		if err := s.checkTable("cost_rate_table", n.Cost.RateTable, supplier.Currency); err != nil {
			return err
		}
	}
	if t := s.rates.FindRateTable(n.RateTable); t != nil && currency != "" && t.Currency != currency {
		return fmt.Errorf("rate_table: %q is in %s, but the prices of the DID are in %s", t.ID, t.Currency, currency)
	}
	return s.checkTable("reseller_rate_table", n.ResellerPrices().RateTable, currency)
}

// checkTable checks a rate table with the prices that a reseller or the switch's operator pays. A reseller must not be
// able to edit such a table.
func (s *State) checkTable(setting, id, currency string) error {
	switch t := s.rates.FindRateTable(id); {
	case t == nil:
	case t.Reseller != "":
		return fmt.Errorf("%s: choose a rate table of the provider, because %q belongs to reseller %q", setting, id, t.Reseller)
	case currency != "" && t.Currency != currency:
		return fmt.Errorf("%s: %q is in %s, but must be in %s", setting, id, t.Currency, currency)
	}
	return nil
}

func (s *State) checkTargets(n, old *DID) error {
	switch {
	case n.Target == Target{} && n.Fallback != Target{}:
		return errors.New("gateway: a DID with a fallback also needs a target")
	case n.Target != Target{} && n.Account == "":
		return errors.New("account: is required for a DID that has a target")
	case n.Account == old.Account && n.Target == old.Target && n.Fallback == old.Fallback:
		return nil // a phone that has moved to another customer must not block other changes
	}
	for _, t := range [...]Target{n.Target, n.Fallback} {
		// The previous customer would still get the calls, and the new customer would pay for them.
		if owner, _ := s.ownerOf(t); n.Account != old.Account && t != (Target{}) && (t == old.Target || t == old.Fallback) && owner != n.Account {
			return fmt.Errorf("account: calls would still go to %s, as they did for %q: change or clear that target, or release the DID first",
				cmp.Or(t.Gateway, t.Phone, t.Menu, t.Forward), old.Account)
		}
	}
	return cmp.Or(s.checkTarget("", n, n.Target), s.checkTarget("fallback_", n, n.Fallback))
}

// checkTarget checks one target of a DID. The names of the target's settings start with the given prefix.
func (s *State) checkTarget(prefix string, n *DID, t Target) error {
	chosen := cmp.Or(t.Gateway, t.Phone, t.Menu, t.Forward)
	switch {
	case len(t.Gateway+t.Phone+t.Menu+t.Forward) > len(chosen):
		return fmt.Errorf("%[1]sgateway: set only one of %[1]sgateway, %[1]sphone, %[1]saccess_number and %[1]sforward", prefix)
	case t.Forward != "" && n.span().first <= valueOf(t.Forward) && valueOf(t.Forward) <= n.span().last:
		return fmt.Errorf("%sforward: a DID cannot be forwarded to itself", prefix)
	case chosen == "" || s.Usable(n.Account, t):
		return nil
	case s.receivesCopies(t):
		return fmt.Errorf("%sgateway: %q receives copies of calls, and takes no calls", prefix, chosen)
	case t.Gateway != "":
		return fmt.Errorf("%sgateway: %q belongs to another customer than %q", prefix, chosen, n.Account)
	case t.Phone != "":
		return fmt.Errorf("%sphone: %s belongs to another customer than %q: use %[1]sforward to reach it", prefix, chosen, n.Account)
	}
	return fmt.Errorf("%saccess_number: %s is a callback number, which does not answer calls", prefix, chosen)
}

// Usable reports whether the DIDs of a customer may send calls to a target. They may not use the gateways and phones of
// other customers, because the customer could then call these other customers without paying.
func (s *State) Usable(account string, t Target) bool {
	if s.receivesCopies(t) {
		return false
	}
	owner, exists := s.ownerOf(t)
	return t.Forward != "" || exists && (owner == account || t.Menu != "" || t.Gateway != "" && s.ledger.FindAccount(owner).Type == ledger.Carrier)
}

func (s *State) receivesCopies(t Target) bool {
	g := s.directory.FindRoutingGateway(t.Gateway)
	return g != nil && g.Stream.Copies
}

// ownerOf returns the account of a gateway, phone or access number, and reports whether the target exists.
func (s *State) ownerOf(t Target) (account string, exists bool) {
	if g := s.directory.FindRoutingGateway(t.Gateway); g != nil {
		return g.Account, true
	}
	if p := s.directory.FindPhone(t.Phone); p != nil {
		return p.Account, true
	}
	return s.menus.MenuOwner(t.Menu)
}
