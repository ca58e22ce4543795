package view

import (
	"cmp"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/node/call/codecs"
	"tandem/node/client"
)

// Simulation converts the calls of a scenario to their API representation. The argument offered is the codec that the caller
// offers, or empty.
func Simulation(st *fsm.State, all []calls.Explored, offered string) (out client.Simulation) {
	shown := make([]client.SimulatedCall, len(all))
	for i := range all {
		shown[i] = simulatedCall(st, &all[i].Explanation, offered)
		if x := &all[i]; x.Route >= 0 {
			shown[x.From].Candidates[x.Route].Follows = i
		}
	}
	for i := len(shown) - 1; i >= 0; i-- { // a call comes before the calls that follow from it
		shown[i].DeadEnd = all[i].Code == core.OK && !slices.ContainsFunc(shown[i].Candidates, func(c client.Candidate) bool {
			return c.Follows == 0 || all[c.Follows].Code == core.OK && !shown[c.Follows].DeadEnd
		})
	}
	out.SimulatedCall = shown[0]
	for i := 1; i < len(all); i++ {
		out.Following = append(out.Following, client.FollowingCall{From: all[i].From, Cause: all[i].Cause, SimulatedCall: shown[i]})
	}
	return out
}

func simulatedCall(st *fsm.State, x *calls.Explanation, offered string) client.SimulatedCall {
	out := client.SimulatedCall{
		Code: x.Code.String(), Detail: x.Detail, SIPStatus: x.Refusal.Status, MappingGateway: x.MappingGateway, Account: x.Account, DID: x.DID,
		Caller: x.Caller, Callee: x.Callee, Routing: x.Ported.Routing, Quota: client.Seconds(x.Talk), Prepaid: client.Seconds(x.Prepaid),
		Candidates: []client.Candidate{}, Skipped: showSkipped(x.Skipped), Order: x.Order.String(), Emergency: x.Emergency,
	}
	if x.Kinds != 0 {
		out.Kinds = strings.Split(x.Kinds.String(), ", ")
	}
	for rule := calls.Rules(1); rule <= calls.AllRules; rule <<= 1 {
		if !x.Kinds.Applies(rule) {
			out.Exempt = append(out.Exempt, rule.String())
		}
	}
	if a, ok := st.Ledger.Account(x.Account); ok {
		out.Currency, out.Available = a.Currency, a.Balance.Available()
		out.Affords = client.Seconds(x.Affords)
		if a.Type == ledger.Carrier {
			out.Available = 0
			if left, capped := a.Headroom(); capped {
				out.Available = left
			}
		}
	}
	if g, ok := st.Directory.MappingGateway(x.MappingGateway); ok {
		out.Protocol = g.Protocol.String()
	}
	if x.RateTable != "" {
		out.Rate = showCallRate(x.RateTable, x.RateVer, x.RatePrefix, x.Area, x.RatePeriod, x.Rate)
	}
	for i := range x.Candidates {
		out.Candidates = append(out.Candidates, candidate(st, x, i, offered))
	}
	return out
}

// candidate converts the route with the given index of a simulated call.
func candidate(st *fsm.State, x *calls.Explanation, i int, offered string) client.Candidate {
	c, m := &x.Candidates[i], &x.Merits[i]
	shown := client.Candidate{
		Gateway: c.Gateway, Carrier: c.Carrier, Prefix: c.Prefix, Priority: c.Priority, Caller: c.Caller, Callee: c.Callee,
		Host: c.Host, Cost: c.Cost.Price, CostUnknown: c.CostUnknown, CostClass: c.Cost.Class, Protocol: directory.ProtocolOf(c.Via).String(),
		Quality: Measured(&m.Quality), Profit: m.Profit, Trouble: m.Trouble,
	}
	shown.Target, shown.Name = targetOf(st, x, c)
	shown.CallerCodec, shown.Codec = codecs.Path{From: &x.Profile, To: &c.Profile}.Predict(offered, codecs.Relays(x.Media, c.Media))
	for _, a := range c.Addrs {
		shown.Addrs = append(shown.Addrs, a.String())
	}
	if g, ok := st.Directory.RoutingGateway(c.Gateway); ok {
		shown.Live, shown.MaxCalls, shown.Backup = g.Live, g.MaxCalls, g.Backup
	}
	if carrier, _ := st.Ledger.Account(c.Carrier); x.DID == "" && (carrier.Prepaid || carrier.MaxOwed > 0) {
		to := number.Resolve(x.Callee, cmp.Or(c.Translated, x.Ported.Routing), "").Marked(x.Emergency && st.Since(core.LevelEmergencyPrices))
		shown.Affords = new(client.Seconds(st.Calls.CarrierTime(&carrier, to, c.Caller, st.At()).Affords))
	}
	return shown
}

// targetOf says what a route leads to.
func targetOf(st *fsm.State, x *calls.Explanation, c *calls.Candidate) (target, name string) {
	switch {
	case x.Kinds&calls.KindExternal != 0:
		return client.TargetExternal, ""
	case c.Service == calls.ServiceVoicemail:
		return client.TargetVoicemail, x.Callee
	case c.Service == calls.ServiceReplace:
		return client.TargetReplace, ""
	case c.Service == calls.ServiceMenu:
		a, _ := st.Record(core.Subject{Kind: core.SubjectAccessNumber, ID: c.Callee}).(*ivr.AccessNumber)
		switch {
		case a != nil && a.Menu != "":
			return client.TargetMenu, a.Menu
		case a != nil && a.Service == ivr.ServiceEcho:
			return client.TargetEcho, c.Callee
		}
		return client.TargetCards, c.Callee
	case c.Hop == calls.KindOnNetDID:
		return client.TargetDID, c.Callee
	case c.Hop == calls.KindDelivery:
		return client.TargetDelivery, c.Callee
	case c.Forward != "":
		return client.TargetForward, c.Callee
	case c.Phone != "":
		return client.TargetPhone, c.Phone
	case c.URL != "":
		return client.TargetAgent, c.Gateway
	case x.DID != "":
		return client.TargetTrunk, c.Gateway
	}
	return client.TargetCarrier, c.Gateway
}

// CarrierSimulation returns the talk time that can be bought from a carrier. The request must name a carrier's account
// and a valid callee, and must not name a mapping gateway or source address. Otherwise CarrierSimulation returns false.
func CarrierSimulation(st *fsm.State, in *client.SimulateRequest, now core.Time) (_ client.Simulation, ok bool) {
	carrier, _ := st.Ledger.Account(in.Account)
	callee, err := number.Normalise(in.Callee)
	if carrier.Type != ledger.Carrier || in.MappingGateway != "" || in.Source != "" || err != nil {
		return client.Simulation{}, false
	}
	caller, _ := number.Normalise(in.Caller) // an invalid caller is anonymous
	x := st.Calls.CarrierTime(&carrier, number.Plain(callee.Digits), caller.Digits, now)
	return client.Simulation{SimulatedCall: simulatedCall(st, &x, "")}, true
}
