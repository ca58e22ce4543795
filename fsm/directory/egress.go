package directory

import (
	"reflect"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/route"
)

// Egress holds the settings for sending calls to a routing gateway or phone, as they were when a call started. It is
// shared between calls and must not be modified.
type Egress struct {
	Gateway  string
	Phone    string        // the number of the phone that Gateway names, if any
	Carrier  string        // carrier account
	Addrs    []core.Addr   // alternative addresses, tried in order
	Host     string        // host name to resolve when Addrs is empty
	URL      string        // the WebSocket server of a voice agent; empty for other routes
	Via      string        // transport, such as "udp", "tcp" or ViaH323
	Ring     time.Duration // ring timeout; 0 means the system default
	FirstTry time.Duration // timeout for the first 1xx; 0 means the system default
	Source   SourcePolicy
	NAT      bool
	Limit    time.Duration // maximum talk time; 0 means no limit
	// Limited is set if the gateway has limits. Route failover to such a gateway must first claim capacity with
	// SeizeGateway.
	Limited bool
	// The next three fields apply to phones. They hold the phone's contact (the Request-URI), the proxies on the path
	// to the phone, and the connection over which it registered. State.FlowOwner tells which node can use that
	// connection.
	Contact string
	Path    []string
	Flow    Flow
	// Registered is the Contact URI of a routing gateway that has registered by SIP. Path and Flow are then set as for a
	// phone. The called number replaces the URI's user part, unless KeepUser is set.
	Registered string
	KeepUser   bool
	Media      MediaMode
	Profile    Profile
	// Forward is the reason why the called phone forwards the call, if it does. To forward a call, the switch sends an
	// INVITE to itself. This starts a second call, which is charged to the phone's account.
	Forward  ForwardReason
	Forwards bool // the phone may forward the call if this contact or target does not answer
	Together bool // this forwarding target rings at the same time as the other targets of its list
}

// Parallel reports whether this route rings at the same time as the adjacent routes in the call's route plan.
func (e *Egress) Parallel() bool { return e.Contact != "" || e.Together }

// Superseded reports whether route e is obsolete. A call may ring several routes in parallel and then be forwarded to
// another destination, which makes the parallel routes obsolete. The argument is the final entry of the call's route
// plan.
func (e *Egress) Superseded(last *Egress) bool {
	return e.Contact != "" && last.Contact == "" || e.Together && !last.Together
}

// LimitReached reports which limit prevents gateway g from taking another call. It returns Usable if none does.
//
// During route failover, the last argument is the gateway that the call is leaving; otherwise it is nil. The call is
// not counted against that gateway, because both gateways may share one group limit.
func (s *State) LimitReached(g *RoutingGateway, timed *TimeRule, from *RoutingGateway) route.Reason {
	switch lines := timed.Lines(g.MaxCalls); {
	case timed != nil && timed.Closed:
		return route.Closed
	case lines > 0 && g.Live >= lines && from != g:
		return route.LinesBusy
	case g.MaxCPS > 0 && core.RateWindow{Start: g.SecondWindow, Calls: g.SecondCalls}.After(s.env.Now, g.CPSPeriod).Calls > g.MaxCPS:
		return route.CPSReached
	case g.Group != "" && s.groupFull(g, from):
		return route.GroupBusy
	}
	return route.Usable
}

// Translate looks up the caller and callee in the number tables that r specifies, and replaces them with the results.
func (s *State) Translate(r *NumberRules, p *number.Parties) {
	p.Caller.Rewrite(s.lists.Translate(r.CallerTable, p.Caller.Current))
	if callee := s.lists.Translate(r.CalleeTable, p.Callee.Current); callee != p.Callee.Current {
		p.Callee.Rewrite(callee)
		p.Translated = callee
	}
}

// Send applies a routing gateway's number tables and dial plans to the caller and callee of a call. The result holds
// both the earlier and the rewritten forms of the numbers.
func (s *State) Send(g *RoutingGateway, call core.CallID, p number.Parties) number.Parties {
	p.Translated = ""
	if timed := s.TimeRule(g.TimeRules); timed != nil {
		s.Translate(&timed.Rules, &p)
		s.send(s.ix.plansTimed[timed.ID], call, timed.ID, &p)
	}
	s.Translate(&g.Rules, &p)
	if len(g.Rules.CallerPlan)+len(g.Rules.CalleePlan) > 0 {
		s.send(s.ix.out[g.ID].plans, call, g.ID, &p)
	}
	p.Callee.Leave()
	return p
}

// SentTo returns the caller and callee as rewritten by a routing gateway's number tables and dial plans.
func (s *State) SentTo(g *RoutingGateway, call core.CallID, caller, callee string) (string, string) {
	p := s.Send(g, call, number.Parties{Caller: number.Received(caller), Callee: number.Received(callee)})
	return p.Caller.Current, p.Callee.Current
}

// RouteData holds the values that are precomputed from a routing gateway's settings, such as its compiled dial plans.
type RouteData struct {
	plans  Plans
	Egress *Egress
	Ruled  bool // has number rules or time rules; most gateways have neither
}

func (g *RoutingGateway) routeData(p Plans) RouteData {
	return RouteData{p, g.egress(), len(g.TimeRules) > 0 || !reflect.ValueOf(g.Rules).IsZero()}
}

// egress returns the subset of a routing gateway's settings that is needed to send a call to the gateway.
func (g *RoutingGateway) egress() *Egress {
	addrs := g.Targets()
	if g.Registration.Active() {
		addrs = []core.Addr{g.Registration.Server}
	}
	return &Egress{
		Gateway: g.ID, Carrier: g.Account, Addrs: addrs, Host: g.Host, URL: g.Stream.URL, Via: g.Transport(),
		Ring: g.Ring, FirstTry: g.FirstTry, Source: g.Source, NAT: g.NAT, Limit: g.MaxDuration,
		Media: g.Media, Profile: g.Profile.over(g.Protocol),
		Limited: g.MaxCalls > 0 || g.MaxCPS > 0 || g.Group != "" || len(g.TimeRules) > 0 || g.Pool.MaxCalls > 0,
	}
}

// RouteDataOf returns the precomputed routing data of the routing gateway with the given ID.
func (s *State) RouteDataOf(id string) RouteData { return s.ix.out[id] }
