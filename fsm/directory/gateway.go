package directory

import (
	"fmt"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/route"
	"tandem/fsm/schema"
)

const maxRules = 1024 // rules per dial plan

// SourcePolicy selects the RTP source validation, which decides from which senders RTP is accepted (RULES.md, Media
// sources).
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
	CallerWhite string // IDs of number lists; with a white list, only its numbers pass
	CallerBlack string
	CalleeWhite string
	CalleeBlack string
	Lengths     uint64 // bit mask of allowed callee lengths; 0: all
	Rights      lists.Rights
	SameArea    Restriction
	ToPhones    Restriction
	DenyPairs   []Pair
	// Prefix filters for the number that forwarded the call, as given by Diversion or History-Info.
	AllowForwarder, DenyForwarder []string
	// Number tables that translate numbers in the switch's internal format. They apply after a mapping gateway's dial
	// plan, and before a routing gateway's dial plan.
	CallerTable, CalleeTable string
}

// Restriction filters calls by a property, such as whether the callee is a phone of this switch. It allows all calls,
// only calls with the property, or only calls without it.
type Restriction uint8

// The restrictions.
const (
	Unrestricted Restriction = iota
	Only
	Never
)

// Refuses reports whether the restriction rejects a call. It calls property only if there is a restriction.
func (r Restriction) Refuses(property func() bool) bool {
	return r != Unrestricted && property() == (r == Never)
}

// Pair is a caller prefix combined with a callee prefix.
type Pair struct{ Caller, Callee string }

func (p *Pair) describe(d *schema.Description) {
	schema.Add(d, 1, "caller", &p.Caller, core.DigitText, "What the caller begins with")
	schema.Add(d, 2, "callee", &p.Callee, core.DigitText, "What the callee begins with")
}

// Transform is one dial plan rule. Package number defines the syntax.
type Transform struct {
	From string
	To   string
}

func (t *Transform) describe(d *schema.Description) {
	schema.Add(d, 1, "from", &t.From, core.LongText, "What the number begins with")
	schema.Add(d, 2, "to", &t.To, core.LongText, "What replaces it")
}

// The groups of settings that gateways and phones have in common.
var (
	rulesPart   = schema.Part{Name: "rules", Title: "NumberRules", Base: 200}
	profilePart = schema.Part{Name: "profile", Title: "Profile", Base: 300}
)

var (
	mediaMode     = schema.Enum[MediaMode]("auto", "on", "off", "must-on")
	sourcePolicy  = schema.Enum[SourcePolicy]("auto", "strict", "any")
	routeOrder    = schema.Scalar(schema.Shape{Kind: schema.KindString}, route.WireOrder, route.Order.String, route.ParseOrder)
	dialPlan      = schema.List(schema.Object("Transform", ":", 2, (*Transform).describe), maxRules)
	numberLengths = schema.Scalar(schema.Shape{Kind: schema.KindString}, wire.Uint, number.Lengths.String, number.ParseLengths)
	restriction   = schema.Enum[Restriction]("any", "only", "never")
	pairList      = schema.List(schema.Object("Pair", ":", 2, (*Pair).describe), maxRules)
)

// describeLeg describes the media, number rule and profile settings, which come last in mapping gateways, routing
// gateways and phones.
func describeLeg(d *schema.Description, media *MediaMode, source *SourcePolicy, nat *bool, rules *NumberRules, profile *Profile) {
	d.Group("media")
	schema.Add(d, 120, "media", media, mediaMode, "Whether RTP passes through us").VOS("rtpForwardType")
	schema.Add(d, 121, "source", source, sourcePolicy, "Which senders of RTP are believed")
	schema.Add(d, 122, "nat", nat, schema.Bool, "Requests within a dialog go to where its messages come from")
	d.Part(rulesPart)
	rules.Describe(d)
	d.Part(profilePart)
	profile.Describe(d)
}

// Describe implements [schema.Record].
func (r *NumberRules) Describe(d *schema.Description) {
	d.Group("numbers")
	schema.Add(d, 1, "allow_caller", &r.AllowCaller, core.PrefixList, "Prefixes of the callers that pass").Default("all")
	schema.Add(d, 2, "deny_caller", &r.DenyCaller, core.PrefixList, "Prefixes of callers that are refused")
	schema.Add(d, 3, "allow_callee", &r.AllowCallee, core.PrefixList, "Prefixes of the callees that pass").Default("all")
	schema.Add(d, 4, "deny_callee", &r.DenyCallee, core.PrefixList, "Prefixes of callees that are refused")
	schema.Add(d, 5, "caller_plan", &r.CallerPlan, dialPlan, "How the caller is rewritten, such as 00:,0:44")
	schema.Add(d, 6, "callee_plan", &r.CalleePlan, dialPlan, "How the callee is rewritten, such as 00:,0:44")
	schema.Add(d, 7, "caller_white", &r.CallerWhite, core.ListRef, "Number list: these callers only")
	schema.Add(d, 8, "caller_black", &r.CallerBlack, core.ListRef, "Number list: not these callers")
	schema.Add(d, 9, "callee_white", &r.CalleeWhite, core.ListRef, "Number list: these callees only")
	schema.Add(d, 10, "callee_black", &r.CalleeBlack, core.ListRef, "Number list: not these callees")
	schema.Add(d, 11, "lengths", (*number.Lengths)(&r.Lengths), numberLengths, "Allowed lengths of the callee, such as 3-15,17").Default("all")
	r.Rights.Describe(d, 12)
	schema.Add(d, 15, "same_area", &r.SameArea, restriction, "Calls whose caller and callee are at home in one area")
	schema.Add(d, 16, "to_phones", &r.ToPhones, restriction, "Calls to phones of this switch")
	schema.Add(d, 17, "deny_pairs", &r.DenyPairs, pairList, "Prefixes of callers with those of the callees that they may not call, such as 8625:8610")
	schema.Add(d, 18, "allow_forwarder", &r.AllowForwarder, core.PrefixList, "Prefixes of the numbers whose forwarded calls pass").Default("all")
	schema.Add(d, 19, "deny_forwarder", &r.DenyForwarder, core.PrefixList, "Prefixes of numbers whose forwarded calls are refused")
	schema.Add(d, 20, "caller_table", &r.CallerTable, lists.NumberTableRef, "Number table: a caller in it is replaced by its value")
	schema.Add(d, 21, "callee_table", &r.CalleeTable, lists.NumberTableRef, "Number table: a callee in it is replaced by its value")
}

// Plans are a gateway's compiled dial plans.
type Plans struct{ caller, callee number.Plan }

// Apply rewrites the caller and callee. Random choices are seeded from the call ID and the plans' owner, so they are
// deterministic.
func (p Plans) Apply(call core.CallID, owner, caller, callee string) (string, string) {
	caller, _ = p.caller.Apply(caller, number.Seed(call[:], owner+" caller"))
	callee, _ = p.callee.Apply(callee, number.Seed(call[:], owner+" callee"))
	return caller, callee
}

// compilePlans validates number rules and compiles their dial plans. The argument sent is true for a routing gateway,
// whose rewritten numbers are sent to the carrier.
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

// IngressPlans returns the dial plans for the calls of a mapping gateway or phone, given its ingress ID.
func (s *State) IngressPlans(id string) Plans { return s.ix.plansIn[id] }

// TimedPlans returns the dial plans of a time rule.
func (s *State) TimedPlans(id string) Plans { return s.ix.plansTimed[id] }

// InboundPlans returns the dial plans for calls to a phone.
func (s *State) InboundPlans(number string) Plans { return s.ix.plansToPhone[number] }
