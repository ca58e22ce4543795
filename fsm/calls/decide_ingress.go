package calls

import (
	"cmp"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
)

// proven looks up the mapping gateway of a call whose sender is already identified, for example by a password. It
// rejects the call with UnknownSource if the gateway does not exist. It rejects the call with WrongAddress if the
// gateway may not call from the call's source IP address.
func (s *admission) proven(d *decision, b *StartCall) {
	d.ingress = s.directory.FindMappingGateway(b.Ingress)
	switch g := d.ingress; {
	case g == nil:
		d.refuse(core.UnknownSource, "mapping gateway %q not found", b.Ingress)
	case g.Access.User != "" && len(g.Addrs) > 0 && !core.AnyContains(g.Addrs, b.Source):
		d.refuse(core.WrongAddress, "gateway %q does not accept calls from this IP address", g.ID)
	}
}

// findIngress identifies the sender of the INVITE (a mapping gateway or phone) and the sender's account. It also
// normalises the caller and callee numbers.
func (s *admission) findIngress(d *decision, b *StartCall) {
	if b.Forwarded != (core.CallID{}) {
		s.findForwarder(d, b)
		return
	}
	callee, err := number.Normalise(b.Callee)
	// An invalid caller number is treated as anonymous. The CDR still shows it as it was received.
	caller, _ := number.Normalise(b.Caller)
	d.rawCaller, d.rawCallee, d.forwarder = b.Caller, b.Callee, b.Identity.Diversion
	d.caller, d.callee = caller.Digits, callee.Digits
	if d.dial != nil {
		if s.findPayer(d); d.code != core.OK {
			return
		}
	} else if b.Phone != "" {
		if d.phone = s.directory.FindPhone(b.Phone); d.phone == nil {
			d.refuse(core.UnknownSource, "phone %q not found", b.Phone)
			return
		}
		d.ingress = d.phone.Ingress()
	} else if b.Ingress != "" {
		if s.proven(d, b); d.ingress == nil {
			return
		}
	} else if d.ingress = s.directory.IngressAt(directory.ProtocolOf(b.SourceVia), b.Source, number.Dialled(b.Callee)); d.ingress == nil {
		d.refuse(core.UnknownSource, "no mapping gateway matches the source IP address")
		return
	}
	if why := d.ingress.Rejects(b.SourceVia); d.dial == nil && why != "" {
		d.refuse(core.UnknownSource, "%q %s", d.ingress.ID, why)
		return
	}
	d.account = s.ledger.FindAccount(d.ingress.Account)
	if b.Over != "" {
		if g := s.directory.FindRoutingGateway(b.Over); g == nil || !g.Login.Transit {
			d.flags |= FlagInbound
		}
	}
	if d.rawCaller, d.rawCallee = b.Identity.Numbers(&d.ingress.Profile, b.Caller, b.Callee); d.rawCallee != b.Callee {
		callee, err = number.Normalise(d.rawCallee)
		d.callee = callee.Digits
	}
	if d.rawCaller != b.Caller {
		caller, _ = number.Normalise(d.rawCaller)
		d.caller = caller.Digits
	}
	d.callee = strings.TrimPrefix(d.callee, d.ingress.TechPrefix)
	if service, sos := number.Service(b.Callee); sos {
		d.rawCallee, d.callee, err = b.Callee, s.directory.Headers().ServiceNumber(&d.ingress.Profile, service, b.Identity.To), nil
		callee = number.Number{}
	}
	err = cmp.Or(err, s.complete(d, caller, callee))
	d.numbers.Caller, d.numbers.Callee = number.Received(d.caller), number.Received(d.callee)
	d.addShownCallers(b)
	switch {
	case d.code != core.OK:
	case d.account == nil:
		d.refuse(core.UnknownAccount, "account %q not found", d.ingress.Account)
	case err != nil:
		d.refuse(core.BadNumber, "callee %v", err)
	case d.callee == "":
		d.refuse(core.BadNumber, "callee %q has no digits", d.rawCallee)
	}
}

// addShownCallers adds the other caller identities that may be forwarded to the callee, so that the deny rules check
// them too. These identities come from the identity headers, and from the From header if its user part contains
// letters. P-Asserted-Identity and Remote-Party-ID are forwarded only from a trusted gateway.
func (d *decision) addShownCallers(b *StartCall) {
	f := &d.numbers.Caller
	if d.caller == "" {
		f.Show(b.Caller)
	}
	show := func(user string) {
		f.Show(user)
		if n, err := number.Normalise(user); err == nil && n.Context != "" {
			places, _ := number.ParsePlaces(d.ingress.Profile.Contexts) // validated when the setting was stored
			whole, _ := n.Whole(places)
			f.Show(whole)
		}
	}
	if d.ingress.Profile.Trusted {
		show(b.Identity.Asserted)
		show(b.Identity.RemoteParty)
	}
	show(b.Identity.Preferred)
	for _, user := range b.Identity.Others {
		show(user)
	}
}

// findPayer finds the mapping gateway or phone that pays for a call that the switch itself originates. If the request
// names only an account, findPayer uses an empty mapping gateway without rules. It rejects the call with NotFound if
// the gateway, phone or account does not exist.
func (s *admission) findPayer(d *decision) {
	to := d.dial
	if number, ok := strings.CutPrefix(to.Ingress, core.PhonePrefix); ok {
		d.phone = s.directory.FindPhone(number)
	}
	if d.phone != nil {
		d.ingress = d.phone.Ingress()
	} else if d.ingress = s.directory.FindMappingGateway(to.Ingress); to.Ingress == "" {
		d.ingress = &directory.MappingGateway{Account: to.Account}
	}
	switch a := s.ledger.FindAccount(to.Account); {
	case a == nil || a.Type == ledger.Vendor:
		d.refuse(core.NotFound, "customer account %q not found", to.Account)
	case d.ingress == nil || d.ingress.Account != to.Account:
		d.refuse(core.NotFound, "account %q has no mapping gateway %q", to.Account, to.Ingress)
	case to.Gateway != "" && s.directory.FindRoutingGateway(to.Gateway) == nil:
		d.refuse(core.NotFound, "routing gateway %q not found", to.Gateway)
	}
}
