package calls

import (
	"maps"
	"slices"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

const maxLiveCalls = 200_000 // about 0.5 GB with dialogs and SDP

// checkLocks rejects a call whose device is out of service, or whose payer or reseller is locked or has expired.
func (s *admission) checkLocks(d *decision) {
	switch {
	case d.device != nil && d.device.Disabled:
		d.refuse(core.Locked, "gateway %q is disabled", d.mappingGateway)
	case d.timed != nil && d.timed.Closed:
		d.refuse(core.Locked, "gateway %q is closed by time rule %q", d.mappingGateway, d.timed.ID)
	}
	s.eachPayer(d, func(a *ledger.Account, kind string) {
		switch {
		case a.Locked:
			d.refuse(core.Locked, "%s %q is locked", kind, a.ID)
		case a.Overdue:
			d.refuse(core.Locked, "%s %q is locked because an invoice is overdue", kind, a.ID)
		case a.Expired(s.env.Now):
			d.refuse(core.Expired, "%s %q has expired", kind, a.ID)
		}
	})
}

// eachPayer calls f for the paying account and then for each of its resellers, until the call is rejected.
func (s *admission) eachPayer(d *decision, f func(a *ledger.Account, kind string)) {
	if d.code == core.OK {
		f(d.account, "account")
	}
	for a := range s.ledger.ResellersOf(d.account) {
		if d.code == core.OK && a.Resells() {
			f(a, "reseller")
		}
	}
}

// checkSource rejects an INVITE from an address that its phone or account may not use.
func (s *admission) checkSource(d *decision) {
	a, from := d.account, d.start.Source
	switch fence := s.lists.BlockingNetworkList(a.ID, from); {
	case d.phone != nil && s.directory.RegisteredElsewhere(d.phone.Number, from):
		d.refuse(core.WrongAddress, "phone %s is registered from another address", d.phone.Number)
	case fence != "":
		d.refuse(core.WrongAddress, "account %q may not call from this IP address (network list %q)", a.ID, fence)
	case s.ledger.ExcludesSource(a, from):
		d.refuse(core.WrongAddress, "account %q may not call from this IP address", a.ID)
	}
}

// checkCapacity rejects a call that needs a new record while the table of live calls is full.
func (s *admission) checkCapacity(d *decision) {
	if s.calls.live.Len() >= maxLiveCalls && !d.is(KindRedirect|KindExternal) {
		d.refuse(core.Full, "the cluster is at its maximum of %d live calls", s.calls.live.Len())
	}
}

// countWaiting counts the calls for which match is true, among the call c and the calls that were forwarded to start c.
// These calls belong to the same conversation as the call that they wait for, so they must not use up its limits.
func (s *State) countWaiting(c *Call, match func(*Call) bool) (n uint32) {
	for i := 0; c != nil && i <= maxChain; i++ {
		if match(c) && s.imagined[c.ID] == nil { // no counter includes a simulated call
			n++
		}
		c = s.forwardedFrom(c)
	}
	return n
}

func (s *State) forwardedFrom(c *Call) *Call {
	if c.Kinds&hops == 0 {
		return nil
	}
	return s.live.Get(c.Forwarded)
}

// paidBy reports whether an account pays for a live call, as its customer or as a reseller.
func (s *State) paidBy(c *Call, account string) bool {
	_, pays := s.ix.paidBy[account][c.ID]
	return pays
}

// checkLimits applies the limits on calls per second and on concurrent calls. The limits are exact across the cluster,
// because the state machine counts the calls of all nodes.
func (s *admission) checkLimits(d *decision) {
	if a := d.account; s.holdsItsShare(a) {
		d.refuse(core.AccountLimit, "account %q is at its limit of %d concurrent calls", a.ID, a.Live)
	}
	s.eachPayer(d, func(a *ledger.Account, kind string) {
		if a.MaxCPS == 0 && a.MaxCalls == 0 {
			return
		}
		live := uint32(len(s.calls.ix.paidBy[a.ID]))
		waiting := s.calls.countWaiting(d.waiting, func(c *Call) bool { return s.calls.paidBy(c, a.ID) })
		switch {
		case a.MaxCPS > 0 && a.NextCall(s.env.Now).Calls-min(waiting, 1) > a.MaxCPS:
			d.refuse(core.CPSLimit, "%s %q is at its limit of %d calls per second", kind, a.ID, a.MaxCPS)
		case a.MaxCalls > 0 && live-waiting >= a.MaxCalls:
			d.refuse(core.AccountLimit, "%s %q is at its limit of %d concurrent calls", kind, a.ID, live)
		}
	})
	if d.code == core.OK && d.device != nil {
		s.checkDeviceLimits(d)
	}
	if most := int(s.env.Params.MaxCalls); d.code == core.OK && most > 0 && s.calls.live.Len() >= most {
		d.refuse(core.AccountLimit, "the system is at its limit of %d concurrent calls", s.calls.live.Len())
	}
}

func (s *admission) checkDeviceLimits(d *decision) {
	g, p, lines := d.device, d.phone, d.timed.Lines(d.device.MaxCalls)
	waiting := s.calls.countWaiting(d.waiting, func(c *Call) bool { return c.MappingGateway == g.ID })
	switch {
	case p != nil && p.Full() && (d.waiting == nil || p.LiveOut-waiting >= p.MaxCalls): // a busy phone may forward
		d.refuse(core.GatewayLimit, "phone %s has reached its call limit (%d concurrent calls)", p.Number, p.LiveIn+p.LiveOut)
	case g.MaxCPS > 0 && core.RateWindow{Start: g.SecondWindow, Calls: g.SecondCalls}.After(s.env.Now, time.Second).Calls-min(waiting, 1) > g.MaxCPS:
		d.refuse(core.CPSLimit, "gateway %q is at its limit of %d calls per second", g.ID, g.MaxCPS)
	case g.SourceFull(s.env.Now, d.start.Source):
		d.refuse(core.CPSLimit, "gateway %q is at its limit of %d calls per second from one IP address", g.ID, g.MaxCPSByIP)
	case lines > 0 && g.Live-waiting >= lines:
		d.refuse(core.GatewayLimit, "gateway %q is at its limit of %d concurrent calls", g.ID, g.Live)
	}
}

// countStart counts a new call toward the calls-per-second limits of its customer and resellers. A call and the calls that
// forward it count once for each payer.
func (s *State) countStart(tx *core.Tx, c *Call) {
	for payer := range c.payers {
		if s.countWaiting(s.forwardedFrom(c), func(c *Call) bool { return s.paidBy(c, payer) }) == 0 {
			a := s.ledger.EditAccount(tx, payer)
			w := a.NextCall(s.env.Now)
			a.SecondWindow, a.SecondCalls = w.Start, w.Calls
		}
	}
}

// checkEmergencyLimit ends the privileges of emergency calls beyond the allowance of their customer or reseller. A further
// call needs payers that are not locked, have money and are within their limits. The first call of a device is always
// privileged, so that one device cannot lock out another.
func (s *admission) checkEmergencyLimit(d *decision) {
	if !d.is(KindEmergency) || d.is(KindRedirect|KindExternal) || s.calls.ix.emergencyFrom[emergencySourceOf(d.account.ID, d.mappingGateway)] == 0 {
		return
	}
	s.eachPayer(d, func(a *ledger.Account, _ string) {
		if s.calls.EmergencyAllowanceUsed(a.ID) {
			d.flags |= FlagBeyondAllowance
		}
	})
	if d.flags&FlagBeyondAllowance == 0 {
		return
	}
	s.checkLocks(d)
	s.checkLimits(d)
	s.eachPayer(d, func(a *ledger.Account, kind string) {
		if money, limited := s.ledger.Spendable(a); limited && money <= 0 {
			d.refuse(core.NoMoney, "%s %q has no money", kind, a.ID)
		}
	})
	if d.code != core.OK { // this code tells the caller to try another provider
		d.refuse(core.GatewayLimit, "the allowance of emergency calls is used up (see EMERGENCY_CALL_ALLOWANCE), and %s", d.detail)
	}
}

// emergencySource is a source of emergency calls. The ingress is the ID of a mapping gateway or phone, or empty.
type emergencySource struct{ account, mappingGateway string }

// emergencySourceOf identifies a device by its ID alone, so that moving it to another account gains no further call.
func emergencySourceOf(account, mappingGateway string) emergencySource {
	if mappingGateway != "" {
		return emergencySource{mappingGateway: mappingGateway}
	}
	return emergencySource{account: account}
}

// EmergencyAllowanceUsed reports whether a customer or reseller has at least EMERGENCY_CALL_ALLOWANCE live emergency calls.
func (s *State) EmergencyAllowanceUsed(account string) bool {
	return s.ix.emergencyOf[account] >= int(s.env.Params.EmergencyCalls)
}

// EmergencyCalls returns the number of live emergency calls of each customer and reseller that has any.
func (s *State) EmergencyCalls() map[string]int { return maps.Clone(s.ix.emergencyOf) }

// emergencyBound returns the use of the allowance by the account that has the most emergency calls.
func (s *State) emergencyBound() core.Bound {
	most := int(s.env.Params.EmergencyCalls)
	return core.Bound{Name: "emergency_call", Used: min(slices.Max(slices.AppendSeq([]int{0}, maps.Values(s.ix.emergencyOf))), most), Most: most}
}
