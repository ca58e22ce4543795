package directory

import (
	"cmp"

	"tandem/fsm/core"
	"tandem/fsm/headers"
	"tandem/fsm/number"
)

const maxHeaderRules = 10_000

func admitHeaderRule(_ *core.Tx, r, _ *headers.Rule) core.Outcome { return r.Check() }

// PinnedProfile returns a copy of a profile that contains its header rules as they are now.
func (s *State) PinnedProfile(p Profile) Profile {
	if p.Carry.Rules != "" {
		p.Carry.Pinned = headers.Pin(p.Carry.Rules, s.headerRules.Get)
	}
	return p
}

// PinnedEgress is like [Headers.Pinned] for the profile in e. It returns e itself if the profile has no header rules.
func (s *State) PinnedEgress(e *Egress) *Egress {
	if e.Profile.Carry.Rules != "" {
		e = new(*e)
		e.Profile = s.PinnedProfile(e.Profile)
	}
	return e
}

// noteListing records whether a routing gateway or phone has a pass list. Pass nil if the record is being deleted.
func (x *indexes) noteListing(about core.Subject, p *Profile) {
	if delete(x.listing, about); p != nil && p.Carry.Listing() {
		x.listing[about] = true
	}
}

// AnyPassList reports whether any routing gateway or phone has a pass list. If none has, a call need not save the
// headers that only a pass list would let through.
func (s *State) AnyPassList() bool { return len(s.ix.listing) > 0 }

// ServiceNumber returns the emergency number that is used to route a call to a service such as "sos.fire". It is the
// number in the sender's profile, or else the user part of To if that is an emergency number, or else an emergency
// number of the switch.
func (s *State) ServiceNumber(sender *Profile, service, to string) string {
	dialled, _ := number.Normalise(to) // an invalid number has no digits
	if !s.lists.Emergency(dialled.Digits) {
		dialled.Digits = s.lists.AnyEmergency()
	}
	return cmp.Or(sender.Carry.ServiceNumber(service), dialled.Digits)
}
