package calls

import (
	"strings"
	"time"

	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// PastCall holds the parts of a CDR that decide about the route of its call.
type PastCall struct {
	Seq                     uint64
	Started                 core.Time
	Talk                    time.Duration
	Mode                    cdrs.BillingMode
	Account, MappingGateway string
	RawCaller, RawCallee    string
	Callee                  string
	Ported                  Porting
}

// SoughtCarrier reports whether the call of a CDR was sent to a carrier, or was rejected for lack of a route.
func SoughtCarrier(r *CDR) bool {
	routed := r.RoutingGateway != "" && !strings.Contains(r.RoutingGateway, ":") // phones and DIDs have a colon
	return (routed || r.Reason == core.EndNoRoute) && r.Account != "" && r.DID == "" && r.Amends == 0 && r.Aggregate == 0
}

// PastCallOf returns a PastCall that shares no memory with the CDR.
func PastCallOf(r *CDR) PastCall {
	c := PastCall{
		Seq: r.Seq, Started: r.Started, Talk: r.Duration, Mode: r.Mode, Account: r.Account, MappingGateway: r.MappingGateway,
		RawCaller: r.RawCaller, RawCallee: r.RawCallee, Callee: r.Callee, Ported: r.Ported,
	}
	for _, text := range []*string{&c.Account, &c.MappingGateway, &c.RawCaller, &c.RawCallee, &c.Callee, &c.Ported.Routing} {
		*text = strings.Clone(*text)
	}
	return c
}

// rerouteSteps are the steps of the pipeline that depend on settings and prices. They leave out the checks of balances, call
// limits and blacklists, whose outcome at one moment says nothing about a whole day.
var rerouteSteps = []step{
	{0, (*admission).findPayerOfDID},
	{RuleDevicePolicy, (*admission).checkDeviceRules},
	{0, (*admission).checkPolicies},
	{RuleLockedRates, (*admission).checkLockedRates},
	{0, (*admission).findPrice},
	{0, (*admission).priceResellers},
	{0, (*admission).findRoutes},
	{0, (*admission).findSteering},
}

// Reroute returns for each call the route that it would try first if it were repeated a day after its start, or "" if it would
// be rejected. It skips the gateways that the given node cannot reach, or none if the node is "". The calls must be in the order of
// their starts. Reroute changes nothing, and calls yield after each call.
func (s *State) Reroute(past []PastCall, node core.NodeID, yield func()) []string {
	r, first := s.admission.reader(0), make([]string, len(past))
	for i := range past {
		c := &past[i]
		r.env.Now, r.env.Head.Calls = max(r.env.Now, c.Started.Add(24*time.Hour)), c.Seq // the serial number shares the load
		d := r.run(r.requestPast(c, node), planSteps, []step{{RuleLocks, (*admission).checkLocks}})
		if d.code == core.OK && d.applies(RuleLookups) && !d.is(KindOnNet) {
			d.port(c.Ported)
		}
		if r.run(d, rerouteSteps); d.code == core.OK {
			first[i] = d.routes[0].Gateway
		}
		yield()
	}
	return first
}

// requestPast builds the request that repeats a past call.
func (s *admission) requestPast(c *PastCall, node core.NodeID) *decision {
	g, phone := s.directory.Device(c.MappingGateway)
	kind := KindOriginate
	switch {
	case c.Mode == cdrs.ModeCard:
		kind = KindCard
	case c.Mode == cdrs.ModeBound:
		kind = KindBoundNumber
	case phone != nil:
		kind = KindPhone
	case g != nil:
		kind = KindTrunk
	}
	d := s.begin(nil, kind, &StartCall{Caller: c.RawCaller, Callee: c.RawCallee}, node)
	if d.replayed, d.account = true, s.ledger.FindAccount(c.Account); g != nil {
		s.setDevice(d, g, phone)
	}
	deleted := g == nil && c.MappingGateway != "" && !strings.HasPrefix(c.MappingGateway, core.DIDLabel(""))
	if deleted || d.account == nil || d.account.Type != ledger.Customer {
		d.code = core.UnknownSource
		return d
	}
	s.readNumbers(d)
	return d
}
