package calls

import (
	"cmp"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/stir"
)

// request describes a call that is to be decided. Each way of starting a call only builds a request, in a function
// whose name starts with "request". All rules are in the pipeline (see [admission.decide]).
type request struct {
	kinds Kinds
	skips Rules // follows from kinds
	call  core.CallID
	node  core.NodeID // the node that will send the outgoing INVITE
	at    core.Time   // the time whose prices apply
	// start is the INVITE. For a call that the switch dials, it holds only the numbers and the answers of lookup servers.
	start *StartCall

	account        *ledger.Account           // the payer
	mappingGateway string                    // the source that the CDR names; may be empty
	device         *directory.MappingGateway // the mapping gateway or phone that dials; nil: none
	phone          *directory.Phone          // set if the device is a phone
	credential     string                    // see StartCall.Credential; set only if phone is set
	timed          *directory.TimeRule       // the device's time rule in effect; nil: none
	profile        *directory.Profile        // of the caller's leg
	entry          string                    // see Call.Entry
	waiting        *Call                     // the call whose caller waits in the switch for this call; nil: none
	before         *Call                     // for a redirect: the call itself
	gateway        *directory.RoutingGateway // for a test call: the only route

	rawCaller, rawCallee string // as received in the headers that the device selects
	caller, callee       string // as used for routing
	// numbers holds every form of the caller and callee before route selection, such as before and after a dial plan.
	// Number rules check all these forms.
	numbers    number.Parties
	ported     Porting
	forwarder  string           // forwarding number as received; empty: the call was not forwarded
	forwarders []string         // see Call.Forwarders
	origin     directory.Origin // who has supplied the caller number
	identity   stir.Record
	grade      stir.Grade // the outcome of verifying the caller number, on this call or where the number came from
	unchecked  bool       // the caller number comes from a call that was exempt from RuleIdentity
	withheld   bool       // see CDR.Withheld
	marked     bool       // see CDR.Emergency
	flags      CallFlags
}

// begin clears the decision for a new request. The decision is valid only until the next request. With a nil tx, deciding
// changes no counters.
func (s *admission) begin(tx *core.Tx, kind Kinds, b *StartCall, node core.NodeID) *decision {
	d := &s.decision
	*d = decision{}
	d.tx, d.call, d.node, d.at, d.start, d.profile = tx, b.Call, node, s.env.Now, b, &s.noProfile
	d.rawCaller, d.rawCallee, d.grade = b.Caller, b.Callee, d.identity.Grade()
	d.setKinds(kind)
	return d
}

func (r *request) setKinds(k Kinds) {
	if k != r.kinds {
		r.kinds, r.skips = k, k.skips()
	}
}

// is reports whether the call has any of the given kinds.
func (r *request) is(k Kinds) bool { return r.kinds&k != 0 }

func (r *request) applies(rules Rules) bool { return r.skips&rules == 0 }

// fromCarrier reports whether the INVITE comes from a gateway that delivers calls to our numbers.
func (r *request) fromCarrier() bool {
	return r.is(KindTrunk) && (r.device.DeliversDIDs || r.start.Over != "")
}

// phoneNumber returns the number of the phone that dials, or "".
func (r *request) phoneNumber() string {
	if r.phone == nil {
		return ""
	}
	return r.phone.Number
}

// accountID returns the account that the call's CDR names, or "" if the sender is unknown.
func (r *request) accountID() string {
	switch {
	case r.account != nil:
		return r.account.ID
	case r.device != nil:
		return r.device.Account
	}
	return ""
}

// setDevice makes a mapping gateway or phone the source of the call, and its account the payer.
func (s *admission) setDevice(d *decision, g *directory.MappingGateway, p *directory.Phone) {
	d.device, d.phone, d.mappingGateway, d.profile, d.timed = g, p, g.ID, &g.Profile, s.directory.TimeRule(g.TimeRules)
	d.account, d.origin = s.ledger.FindAccount(g.Account), g.Origin()
}

// requestInvite builds the request for an INVITE.
func (s *admission) requestInvite(tx *core.Tx, b *StartCall, node core.NodeID) *decision {
	kind := KindTrunk
	switch {
	case b.Forwarded != core.CallID{}:
		return s.requestHop(tx, b, node)
	case b.Replaces != CallLeg{}:
		kind = KindReplace
	case b.Phone != "":
		kind = KindPhone
	}
	d := s.begin(tx, kind, b, node)
	g, phone := s.senderOf(b)
	if g != nil {
		s.setDevice(d, g, phone)
	}
	if phone != nil {
		d.credential = b.Credential
	}
	switch entry, blocked := s.fraud.SourceBlock(b.Source); {
	case blocked:
		d.hits = append(d.hits, entry)
		d.code, d.detail = core.CallerBlocked, sourceBlocked(entry)
	case g == nil && b.Phone != "":
		d.refuse(core.UnknownSource, "phone %q not found", b.Phone)
	case g == nil && b.MappingGateway != "":
		d.refuse(core.UnknownSource, "mapping gateway %q not found", b.MappingGateway)
	case g == nil:
		d.refuse(core.UnknownSource, "no mapping gateway matches the source IP address")
	case g.Rejects(b.SourceVia) != "":
		d.account = nil // the sender is not this customer, so its attempt must not count against the customer
		d.refuse(core.UnknownSource, "%q %s", g.ID, g.Rejects(b.SourceVia))
	case b.MappingGateway != "" && g.Access.User != "" && len(g.Addrs) > 0 && !core.AnyContains(g.Addrs, b.Source):
		d.refuse(core.WrongAddress, "gateway %q does not accept calls from this IP address", g.ID)
	case b.MappingGateway != "" && s.directory.WrongPort(g, b.Source):
		d.refuse(core.WrongAddress, "gateway %q accepts calls only from port %d", g.ID, g.Port)
	case d.account == nil:
		d.refuse(core.UnknownAccount, "account %q not found", g.Account)
	}
	if b.Over != "" {
		if g := s.directory.FindRoutingGateway(b.Over); g == nil || !g.Login.Transit {
			d.flags |= FlagInbound
		}
	}
	if kind == KindTrunk && (d.flags&FlagInbound != 0 || d.account != nil && d.account.Type == ledger.Carrier) {
		d.setKinds(kind | KindInbound) // the sender can reach only our own numbers
	}
	d.forwarder = b.Identity.Diversion
	d.rawCaller, d.rawCallee = b.Identity.Numbers(d.profile, b.Caller, b.Callee)
	s.readNumbers(d)
	return d
}

// senderOf returns the mapping gateway that has sent an INVITE, or nil. For a phone, see [directory.State.Device].
func (s *domains) senderOf(b *StartCall) (*directory.MappingGateway, *directory.Phone) {
	switch {
	case b.Phone != "":
		if p := s.directory.FindPhone(b.Phone); p != nil {
			return p.Ingress(), p
		}
		return nil, nil
	case b.MappingGateway != "":
		return s.directory.FindMappingGateway(b.MappingGateway), nil
	}
	return s.directory.MappingGatewayAt(directory.ProtocolOf(b.SourceVia), b.Source, number.Dialled(b.Callee)), nil
}

// readNumbers normalises the raw caller and callee. An invalid caller is anonymous, and an invalid callee is rejected.
func (s *admission) readNumbers(d *decision) {
	caller, _ := number.Normalise(d.rawCaller)
	callee, err := number.Normalise(d.rawCallee)
	d.caller, d.callee = caller.Digits, callee.Digits
	if d.account == nil {
		return
	}
	if d.device != nil {
		d.callee = strings.TrimPrefix(d.callee, d.device.TechPrefix)
	}
	if service, sos := number.Service(d.start.Callee); sos && !d.is(hops) {
		d.rawCallee, d.callee = d.start.Callee, s.directory.ServiceNumber(d.profile, service, d.start.Identity.To)
		callee, err = number.Number{}, nil
	}
	err = cmp.Or(err, s.complete(d, caller, callee))
	d.numbers.Caller, d.numbers.Callee = number.Received(d.caller), number.Received(d.callee)
	d.addShownCallers()
	switch {
	case d.code != core.OK:
	case err != nil:
		d.refuse(core.BadNumber, "callee %v", err)
	case d.callee == "":
		d.refuse(core.BadNumber, "callee %q has no digits", d.rawCallee)
	}
}

// setCallee sets a called number that needs no normalisation.
func (r *request) setCallee(n string) { r.callee, r.numbers.Callee = n, number.Received(n) }

// inheritCaller gives the call the caller number of the call c. Whoever has supplied that number to c still vouches for
// it, no matter who pays.
func (r *request) inheritCaller(c *Call) {
	r.caller, r.origin, r.grade = c.Caller, c.Origin, c.Identity.Value().Grade()
	r.numbers.Caller = number.Received(c.givenCaller())
	r.numbers.Caller.Rewrite(c.Caller)
}

// addShownCallers adds the other caller identities that may be forwarded to the callee, so that the deny rules check
// them too. These identities come from the identity headers, and from the From header if its user part contains
// letters. P-Asserted-Identity and Remote-Party-ID are forwarded only from a trusted gateway.
func (r *request) addShownCallers() {
	f, id := &r.numbers.Caller, &r.start.Identity
	if r.caller == "" {
		f.Show(r.start.Caller)
	}
	show := func(user string) {
		f.Show(user)
		if n, err := number.Normalise(user); err == nil && n.Context != "" {
			places, _ := number.ParsePlaces(r.profile.Contexts) // validated when the setting was stored
			whole, _ := n.Whole(places)
			f.Show(whole)
		}
	}
	if r.profile.Trusted {
		show(id.Asserted)
		show(id.RemoteParty)
	}
	show(id.Preferred)
	for _, user := range id.Others {
		show(user)
	}
}
