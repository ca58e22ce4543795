package directory

import (
	"fmt"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/route"
	"tandem/fsm/schema"
	"tandem/fsm/stir"
)

const maxRules = 1024 // rules per dial plan

// SourcePolicy selects the RTP source validation, which decides from which senders RTP is accepted (see
// "tandem help rtp-relay").
type SourcePolicy uint8

// The source policies.
const (
	SourceAuto SourcePolicy = iota
	SourceStrict
	SourceAny
)

// MediaMode says whether RTP is relayed through the switch.
type MediaMode uint8

// The media modes.
const (
	MediaAuto MediaMode = iota
	MediaOn
	MediaOff
	MediaMustOn
)

// NumberRules holds a gateway's rules for filtering and rewriting caller and callee numbers.
type NumberRules struct {
	AllowCaller []string // allowed prefixes; empty: all
	DenyCaller  []string
	AllowCallee []string
	DenyCallee  []string
	CallerPlan  []Transform // the longest match takes precedence
	CalleePlan  []Transform
	lists.NumberLists
	Lengths   uint64 // bit mask of allowed callee lengths; 0: all
	Rights    lists.Rights
	SameArea  Restriction
	ToPhones  Restriction
	DenyPairs []Pair
	// Prefix filters for the number that forwarded the call, as given by Diversion or History-Info.
	AllowForwarder, DenyForwarder []string
	// CallerTable and CalleeTable name the number tables that translate the caller and callee. The tables work on the
	// switch's internal number format, so they apply after a mapping gateway's dial plan and before a routing
	// gateway's.
	CallerTable, CalleeTable string

	Identities []stir.Grade // accepted outcomes of STIR/SHAKEN verification; empty: all
}

// Restricts reports whether the rules can reject a call.
func (r *NumberRules) Restricts() bool {
	prefixes := len(r.AllowCaller) + len(r.DenyCaller) + len(r.AllowCallee) + len(r.DenyCallee) + len(r.AllowForwarder) + len(r.DenyForwarder)
	return prefixes+len(r.DenyPairs)+len(r.Identities) > 0 || r.FiltersNumbers() || r.Lengths != 0 || r.Rights.Restricts() ||
		r.SameArea != Unrestricted || r.ToPhones != Unrestricted
}

// Restriction filters calls by a property, such as whether the callee is a phone of this switch. It allows all calls,
// only calls with the property, or only calls without it.
type Restriction uint8

// The values of a Restriction. Only accepts only the calls that have a given property, and Never rejects such calls.
const (
	Unrestricted Restriction = iota
	Only
	Never
)

// Refuses reports whether the restriction rejects a call. A restriction requires or forbids some property of a call,
// and the callback reports whether the call has that property. If r is Unrestricted, the callback is not called.
func (r Restriction) Refuses(property func() bool) bool {
	return r != Unrestricted && property() == (r == Never)
}

// Pair is a caller prefix combined with a callee prefix.
type Pair struct{ Caller, Callee string }

func (p *Pair) describe(d *schema.Description) {
	schema.Add(d, 1, "caller", &p.Caller, core.PrefixText,
		"This entry applies to calls whose caller number starts with this prefix").
		Label("Caller prefix").Example("8625")
	schema.Add(d, 2, "callee", &p.Callee, core.PrefixText,
		"This entry applies to calls whose called number starts with this prefix").
		Label("Callee prefix").Example("8610")
}

// Transform is one dial plan rule. Package number defines the syntax.
type Transform struct {
	From string
	To   string
}

func (t *Transform) describe(d *schema.Description) {
	schema.Add(d, 1, "from", &t.From, core.LongText,
		"The digits with which a number must start for the rule to apply. A question mark (?) matches one digit, "+
			"and an asterisk (*) matches any digits").
		Label("Number starts with").Example("0")
	schema.Add(d, 2, "to", &t.To, core.LongText,
		"The digits that replace the matched part. If empty, the matched part is removed").
		Label("Replace with").Example("44")
}

// The groups of settings that gateways and phones have in common.
var (
	rulesPart   = schema.Part{Name: "rules", Title: "NumberRules", Base: 200}
	profilePart = schema.Part{Name: "profile", Title: "Profile", Base: 300}
)

var (
	mediaMode = schema.Enum[MediaMode]("auto", "on", "off", "must-on").
			Captioned("Automatic", "Relay", "Do not relay", "Always relay")
	sourcePolicy = schema.Enum[SourcePolicy]("auto", "strict", "any").
			Captioned("Automatic", "Only the address in the SDP", "Any sender")
	routeOrder    = schema.Scalar(schema.Shape{Kind: schema.KindString}, route.WireOrder, route.Order.String, route.ParseOrder).Formatted("route-order")
	dialPlan      = schema.List(schema.Object("Transform", ":", 2, (*Transform).describe), maxRules)
	numberLengths = schema.Scalar(schema.Shape{Kind: schema.KindString}, wire.Uint, number.Lengths.String, number.ParseLengths)
	restriction   = schema.Enum[Restriction]("any", "only", "never").
			Captioned("No restriction", "Accept only these calls", "Reject these calls")
	pairList = schema.List(schema.Object("Pair", ":", 2, (*Pair).describe), maxRules)
)

// describeLeg describes three groups of settings: media handling, number rules and the SIP profile. These groups come
// last in the descriptions of mapping gateways, routing gateways and phones.
func describeLeg(d *schema.Description, media *MediaMode, source *SourcePolicy, nat *bool, rules *NumberRules, profile *Profile) {
	d.Group("audio and media")
	schema.Add(d, 120, "media", media, mediaMode,
		"Whether the switch relays the audio (RTP). The audio bypasses the switch only if both gateways of the "+
			"call are set to \"off\", or if one is set to \"off\" and the other to \"auto\"").
		Label("Media relay").Default("auto").VOS("rtpForwardType")
	schema.Add(d, 121, "rtp_source", source, sourcePolicy,
		"The addresses from which the switch accepts this device's RTP. The value \"strict\" accepts only the "+
			"address in the SDP. The value \"auto\" also accepts a device behind NAT. The value \"any\" accepts the first"+
			" address that sends RTP").
		Label("RTP source validation").Default("auto")
	schema.Add(d, 122, "nat", nat, schema.Bool,
		"During a call, send SIP requests to the device's source address instead of the address in its Contact header").
		Label("Device is behind NAT")
	d.Part(rulesPart)
	rules.Describe(d)
	d.Part(profilePart)
	profile.Describe(d)
}

// Describe implements [schema.Record].
func (r *NumberRules) Describe(d *schema.Description) {
	d.Group("number rules")
	schema.Add(d, 1, "allow_caller", &r.AllowCaller, core.PrefixList,
		"Accept only calls whose caller number starts with one of these prefixes").
		Label("Allowed caller prefixes").Example("44,49").Default("all numbers")
	schema.Add(d, 2, "deny_caller", &r.DenyCaller, core.PrefixList,
		"Reject calls whose caller number starts with one of these prefixes").
		Label("Blocked caller prefixes").Example("4470,449")
	schema.Add(d, 3, "allow_callee", &r.AllowCallee, core.PrefixList,
		"Accept only calls to numbers that start with one of these prefixes").
		Label("Allowed callee prefixes").Example("44,49").Default("all numbers")
	schema.Add(d, 4, "deny_callee", &r.DenyCallee, core.PrefixList,
		"Reject calls to numbers that start with one of these prefixes").
		Label("Blocked callee prefixes").Example("4470,449")
	schema.Add(d, 5, "caller_plan", &r.CallerPlan, dialPlan,
		"Rules that rewrite the caller number. Each rule replaces a prefix, and the longest match applies").
		Label("Caller dial plan").Example("00:,0:44")
	schema.Add(d, 6, "callee_plan", &r.CalleePlan, dialPlan,
		"Rules that rewrite the called number. Each rule replaces a prefix, and the longest match applies").
		Label("Callee dial plan").Example("00:,0:44")
	r.NumberLists.Describe(d, 7)
	schema.Add(d, 11, "lengths", (*number.Lengths)(&r.Lengths), numberLengths,
		"Accept only called numbers of these lengths").
		Label("Allowed callee lengths").Example("3-15,17").Default("any length")
	r.Rights.Describe(d, 12)
	schema.Add(d, 15, "same_area", &r.SameArea, restriction,
		"Restrict calls whose caller and callee are in the same area. You can accept only these calls, or reject them").
		Label("Calls within one area").Default("any")
	schema.Add(d, 16, "to_phones", &r.ToPhones, restriction,
		"Restrict calls to phones that are registered on this switch. You can accept only these calls, or reject them").
		Label("Calls to own phones").Default("any")
	schema.Add(d, 17, "deny_pairs", &r.DenyPairs, pairList,
		"Reject calls by the combination of caller and callee. Each entry has a caller prefix and a callee "+
			"prefix, and rejects the calls that match both").
		Label("Blocked prefix pairs").Example("8625:8610")
	schema.Add(d, 18, "allow_forwarder", &r.AllowForwarder, core.PrefixList,
		"Accept a forwarded call only if the number that forwarded it starts with one of these prefixes").
		Label("Allowed forwarder prefixes").Example("4420").Default("all numbers")
	schema.Add(d, 19, "deny_forwarder", &r.DenyForwarder, core.PrefixList,
		"Reject a forwarded call if the number that forwarded it starts with one of these prefixes").
		Label("Blocked forwarder prefixes").Example("4470")
	schema.Add(d, 20, "caller_table", &r.CallerTable, lists.NumberTableRef,
		"If the caller number is in this number table, replace it with the value from the table").
		Label("Caller translation table")
	schema.Add(d, 21, "callee_table", &r.CalleeTable, lists.NumberTableRef,
		"If the called number is in this number table, replace it with the value from the table").
		Label("Callee translation table")
	schema.Add(d, 50, "accept_identity", &r.Identities, stir.GradeList,
		"Accept only calls whose STIR/SHAKEN verification has one of these outcomes. A, B and C stand for a valid "+
			"signature with that attestation").
		Label("Accepted STIR/SHAKEN results").Example("A,B").Default("all calls")
}

// Plans are a gateway's compiled dial plans.
type Plans struct{ caller, callee number.Plan }

// Apply rewrites the caller and callee numbers with the dial plans. Rules that make a random choice give the same
// result on every node, because the seed is the call ID and the name of the record that owns the dial plans.
func (p Plans) Apply(call core.CallID, owner, caller, callee string) (string, string) {
	caller, _ = p.caller.Apply(caller, number.Seed(call[:], owner+" caller"))
	callee, _ = p.callee.Apply(callee, number.Seed(call[:], owner+" callee"))
	return caller, callee
}

// longestEmergencyCode is the maximum length of a short emergency number such as 999. A dial plan rule that would
// rewrite only part of such a number is ignored.
const longestEmergencyCode = 3

// applyPlans applies the dial plans p to a call and returns the rewritten caller and callee. It ignores a rule that
// would replace only part of an emergency number such as 999. Emergency calls bypass all checks, so such a rule could
// send an unchecked call to an ordinary number.
func (s *State) applyPlans(p Plans, call core.CallID, owner string, n *number.Parties) (caller, callee string) {
	dialled := n.Callee.Current
	caller, callee = p.Apply(call, owner, n.Caller.Current, dialled)
	if len(dialled) <= longestEmergencyCode && !strings.HasSuffix(callee, dialled) && s.lists.Emergency(dialled) {
		if rest := p.callee.Rest(dialled); rest != "" && rest != dialled {
			callee = dialled
		}
	}
	return caller, callee
}

// Receive rewrites the numbers of an incoming call with the given dial plans. The plans belong to a mapping gateway, a
// phone or a time rule.
func (s *State) Receive(p Plans, call core.CallID, owner string, n *number.Parties) {
	caller, callee := s.applyPlans(p, call, owner, n)
	n.Caller.Rewrite(caller)
	n.Callee.Rewrite(callee)
	if n.Routing.Current != "" {
		_, routing := p.Apply(call, owner, "", n.Routing.Current)
		n.Routing.Rewrite(routing)
	}
}

// send rewrites the numbers of an outgoing call with the given dial plans. The plans belong to a routing gateway or to
// its time rule.
func (s *State) send(p Plans, call core.CallID, owner string, n *number.Parties) {
	caller, callee := s.applyPlans(p, call, owner, n)
	if caller != n.Caller.Current {
		n.Caller.Send(caller, "") // callers have no steering prefix
	}
	if callee != n.Callee.Current {
		n.SendCallee(callee, p.callee.Rest(n.Callee.Current))
	}
}

// compilePlans validates number rules and compiles their dial plans. Pass sent=true for the rules of a routing gateway,
// whose rewritten numbers go to the carrier.
func compilePlans(r *NumberRules, sent bool) (p Plans, err error) {
	if err := r.Rights.Check(); err != nil {
		return p, fmt.Errorf("rules.%w", err)
	}
	compile := number.Compile[Transform]
	if sent {
		compile = number.CompileSent[Transform]
	}
	if p.caller, err = compile(r.CallerPlan); err != nil {
		return p, fmt.Errorf("rules.caller_plan: %w", err)
	}
	if p.callee, err = compile(r.CalleePlan); err != nil {
		return p, fmt.Errorf("rules.callee_plan: %w", err)
	}
	return p, nil
}

// mustCompile compiles dial plans that were validated when they were stored. It panics on error.
func mustCompile(r *NumberRules, sent bool) Plans {
	p, err := compilePlans(r, sent)
	if err != nil {
		panic("fsm: stored dial plan: " + err.Error())
	}
	return p
}

// ReceiveFrom rewrites the numbers of a call with the dial plans and number tables of the mapping gateway or phone that has the given
// ID and rules. It then applies the plans and tables of the time rule, which may be nil.
func (s *State) ReceiveFrom(id string, r *NumberRules, timed *TimeRule, call core.CallID, n *number.Parties) {
	if len(r.CallerPlan)+len(r.CalleePlan) > 0 {
		s.Receive(s.ix.plansIn[id], call, "mapping_gateway", n)
	}
	s.Translate(r, n)
	if timed != nil {
		s.Receive(s.ix.plansTimed[timed.ID], call, timed.ID, n)
		s.Translate(&timed.Rules, n)
	}
}

// ReceivedAs returns what a device makes of a callee without a time rule, and under each of its time rules.
func (s *State) ReceivedAs(g *MappingGateway, callee string) []string {
	under := func(timed *TimeRule) string {
		n := number.Parties{Callee: number.Received(callee)}
		s.ReceiveFrom(g.ID, &g.Rules, timed, core.CallID{}, &n)
		return n.Callee.Current
	}
	all := []string{under(nil)}
	for _, id := range g.TimeRules {
		all = append(all, under(s.timeRules.Get(id)))
	}
	return all
}

// InboundPlans returns the dial plans for calls to a phone.
func (s *State) InboundPlans(number string) Plans { return s.ix.plansToPhone[number] }
