package calls

import (
	"cmp"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
)

// proven looks up the mapping gateway of a call that was identified by something other than its source address. It
// rejects the call with UnknownSource if the gateway does not exist, and with WrongAddress if the gateway may not call
// from that source.
func (s *admission) proven(d *decision, b *StartCall) {
	d.ingress = s.directory.FindMappingGateway(b.Ingress)
	switch g := d.ingress; {
	case g == nil:
		d.refuse(core.UnknownSource, "mapping gateway %q is not there", b.Ingress)
	case g.Access.User != "" && len(g.Addrs) > 0 && !core.AnyContains(g.Addrs, b.Source):
		d.refuse(core.WrongAddress, "gateway %q may not call from there", g.ID)
	}
}

// findIngress identifies the mapping gateway or phone that sent the INVITE and its account, and normalises the caller
// and callee numbers.
func (s *admission) findIngress(d *decision, b *StartCall) {
	callee, err := number.Normalise(b.Callee)
	// A caller that is not a valid number is treated as anonymous. The raw text still goes into the CDR.
	caller, _ := number.Normalise(b.Caller)
	d.rawCaller, d.rawCallee, d.forwarder = b.Caller, b.Callee, b.Identity.Diversion
	d.caller, d.callee = caller.Digits, callee.Digits
	if d.dial != nil {
		if s.findPayer(d); d.code != core.OK {
			return
		}
	} else if b.Phone != "" {
		if d.phone = s.directory.FindPhone(b.Phone); d.phone == nil {
			d.refuse(core.UnknownSource, "phone %q is not there", b.Phone)
			return
		}
		d.ingress = d.phone.Ingress()
	} else if b.Ingress != "" {
		if s.proven(d, b); d.ingress == nil {
			return
		}
	} else if d.ingress = s.directory.IngressAt(b.Source, callee.Digits); d.ingress == nil {
		d.refuse(core.UnknownSource, "no ingress has this address")
		return
	}
	d.account = s.ledger.FindAccount(d.ingress.Account)
	if b.Over != "" {
		if g := s.directory.FindRoutingGateway(b.Over); g == nil || !g.Login.Transit {
			d.flags |= FlagInbound
		}
	}
	if d.rawCaller, d.rawCallee = b.named(&d.ingress.Profile); d.rawCallee != b.Callee {
		callee, err = number.Normalise(d.rawCallee)
		d.callee = callee.Digits
	}
	if d.rawCaller != b.Caller {
		caller, _ = number.Normalise(d.rawCaller)
		d.caller = caller.Digits
	}
	d.callee = strings.TrimPrefix(d.callee, d.ingress.TechPrefix)
	err = cmp.Or(err, s.complete(d, caller, callee))
	d.givenCaller, d.givenCallee = d.caller, d.callee
	if !fraud.Countable(d.caller) {
		d.flags |= FlagUncounted
	}
	switch {
	case d.code != core.OK:
	case d.account == nil:
		d.refuse(core.UnknownAccount, "account %q is not there", d.ingress.Account)
	case err != nil:
		d.refuse(core.BadNumber, "callee %v", err)
	case d.callee == "":
		d.refuse(core.BadNumber, "callee %q: no digits", d.rawCallee)
	}
}

// findPayer looks up the mapping gateway or phone that is named in the Dial of an originated call. If the Dial names
// only an account, it uses an empty mapping gateway without rules. It rejects the call with NotFound if a named record
// does not exist.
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
		d.refuse(core.NotFound, "client account %q is not there", to.Account)
	case d.ingress == nil || d.ingress.Account != to.Account:
		d.refuse(core.NotFound, "account %q has no ingress %q", to.Account, to.Ingress)
	case to.Gateway != "" && s.directory.FindRoutingGateway(to.Gateway) == nil:
		d.refuse(core.NotFound, "routing gateway %q is not there", to.Gateway)
	}
}
