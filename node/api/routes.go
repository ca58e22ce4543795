package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/rates"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s routingAPI) addRoutes(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("routes", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodPost, "/routes/simulate", "simulate-route", "Say what would become of a call, without making it"), s.simulate)
	openapi.Register(api, op(http.MethodGet, "/routes/quality", "list-quality", "Compare routing gateways by their recent calls"), s.quality)
	openapi.Register(api, op(http.MethodPost, "/gateways/routing/{id}/resume", "resume-routing-gateway",
		"End a Retry-After or a demotion for poor quality", client.RoleOperator, client.RoleRouting), s.resume)
	openapi.Register(api, op(http.MethodPost, "/gateways/routing/{id}/ping", "ping-routing-gateway",
		"Send OPTIONS to each address of a gateway", client.RoleOperator, client.RoleRouting), s.ping)
	routing := []string{client.RoleRouting}
	resource[*directory.GatewayGroup, client.GatewayGroupSettings, client.GatewayGroup]{
		server: s.server, tag: "routes", roles: routing,
		status: func(_ *fsm.State, g *directory.GatewayGroup, out *client.GatewayGroup) { out.Live = g.Live },
	}.serve(api)
	resource[*directory.TimeRule, client.TimeRuleSettings, client.TimeRule]{server: s.server, tag: "routes", roles: routing}.serve(api)
	resource[*rates.ExchangeRate, client.ExchangeRateSettings, client.ExchangeRate]{
		server: s.server, tag: "routes", roles: []string{client.RoleBilling},
		status: func(_ *fsm.State, x *rates.ExchangeRate, out *client.ExchangeRate) { out.Current = x.At(now()) },
	}.serve(api)
}

// logTime returns the present log time, which in an idle cluster is later than the state's.
func (s *server) logTime(st *fsm.State) core.Time {
	if s.cfg.Now == nil {
		return st.At()
	}
	return max(s.cfg.Now(), st.At())
}

func (s routingAPI) resume(ctx context.Context, in *deleteNamed) (*object[client.Done], error) {
	return s.remove(ctx, in.Key, &directory.GatewayHealth{Gateway: in.ID})
}

func (s routingAPI) ping(ctx context.Context, in *Named) (*page[client.Ping], error) {
	about := core.Subject{Kind: core.SubjectRouting, ID: in.ID}
	var g *directory.RoutingGateway
	s.cfg.State.View(func(st *fsm.State) { g, _ = st.Record(about).(*directory.RoutingGateway) })
	if g == nil {
		return nil, missing(about)
	}
	if s.cfg.Ping == nil {
		return nil, problem.New(http.StatusConflict, client.CodeElsewhere, "node %s sends no SIP", s.cfg.Node).WithHint("ask a full node")
	}
	pings, err := s.cfg.Ping(ctx, g)
	if err != nil {
		return nil, s.unavailable(err)
	}
	if len(pings) == 0 {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "host %q of %s has no address", g.Host, about).WithHint("check the name, and the name servers of node %s", s.cfg.Node)
	}
	items := make([]client.Ping, len(pings))
	for i, p := range pings {
		answer := cmp.Or(map[int]string{0: "not sent", 408: "none"}[p.Status], fmt.Sprint(p.Status))
		items[i] = client.Ping{Node: s.cfg.Node, Address: p.Addr.String(), Answer: answer, Took: client.Seconds(p.Took.Round(time.Microsecond))}
	}
	return listed(ctx, items, "", 0), nil
}

type listQuality struct {
	Reading
	Gateway string `query:"gateway" maxLength:"64" doc:"This gateway by destination, in place of all gateways"`
}

func (s routingAPI) quality(ctx context.Context, in *listQuality) (out *page[client.Quality], err error) {
	s.cfg.State.View(func(st *fsm.State) {
		now := s.logTime(st)
		if _, ok := st.Directory.RoutingGateway(in.Gateway); !ok && in.Gateway != "" {
			err = missing(core.Subject{Kind: core.SubjectRouting, ID: in.Gateway})
			return
		}
		var items []client.Quality
		for _, q := range st.Directory.Qualities(in.Gateway, now) {
			if g, ok := st.Directory.RoutingGateway(q.Gateway); ok {
				items = append(items, client.Quality{Gateway: g.ID, Destination: q.Destination, Trouble: view.Trouble(st, &g, now), Measured: view.Measured(&q)})
			}
		}
		out = listed(ctx, items, "", st.Index())
	})
	return out, err
}

type simulate struct{ Body client.SimulateRequest }

// simulate runs the state machine's own decision, for a call that arrives at this node now.
func (s routingAPI) simulate(ctx context.Context, in *simulate) (out *object[client.Simulation], err error) {
	start := calls.StartCall{SourceVia: "udp", Caller: in.Body.Caller, Callee: in.Body.Callee}
	s.cfg.State.View(func(st *fsm.State) { err = identify(st, &in.Body, &start) })
	if err != nil {
		return nil, err
	}
	var questions []calls.Question
	s.cfg.State.View(func(st *fsm.State) { questions = st.Calls.Questions(&start, s.logTime(st)) })
	start.Answers = s.lookUp(ctx, questions)
	s.cfg.State.View(func(st *fsm.State) {
		x := st.Calls.Simulate(start, core.NodeID(s.cfg.Node), s.logTime(st))
		out = &object[client.Simulation]{Index: st.Index(), Body: view.Simulation(st, &x)}
	})
	for _, a := range start.Answers {
		out.Body.Lookups = append(out.Body.Lookups, a.String())
	}
	return out, nil
}

// identify makes a simulated call come from where one of the asked ingress would.
func identify(st *fsm.State, in *client.SimulateRequest, start *calls.StartCall) error {
	if in.Source != "" {
		a, err := core.ParseAddr(in.Source)
		if err != nil {
			return problem.BadField("body.source", in.Source, "%v", err)
		}
		start.Source = core.Addr{IP: a.IP, Port: cmp.Or(a.Port, core.SIPPort)}
	}
	if in.Ingress == "" && in.Source == "" {
		in.Ingress = firstIngress(st, in.Account)
	}
	if phone, ok := strings.CutPrefix(in.Ingress, "phone:"); ok {
		start.Phone = phone
		return nil
	}
	if in.Ingress == "" && in.Source != "" {
		return nil
	}
	g, err := ingressOf(st, in)
	if err != nil {
		return err
	}
	start.Ingress = g.ID
	if in.Source == "" && len(g.Addrs) > 0 {
		start.Source = core.AddrFrom16(g.Addrs[0].IP, cmp.Or(g.Port, core.SIPPort))
	}
	if callee := strings.TrimPrefix(start.Callee, "+"); !strings.HasPrefix(callee, g.TechPrefix) {
		start.Callee = g.TechPrefix + callee
	}
	return nil
}

// firstIngress names the first mapping gateway of an account, else its first phone, or "".
func firstIngress(st *fsm.State, account string) string {
	if gateways := st.RecordsOf(account, fsm.EntityOf(core.SubjectMapping), "", 1); len(gateways) > 0 {
		return gateways[0].Subject().ID
	}
	if phones := st.RecordsOf(account, fsm.EntityOf(core.SubjectPhone), "", 1); len(phones) > 0 {
		return "phone:" + phones[0].Subject().ID
	}
	return ""
}

// ingressOf returns the mapping gateway that a request names, or says what it lacks.
func ingressOf(st *fsm.State, in *client.SimulateRequest) (*directory.MappingGateway, error) {
	if g, ok := st.Directory.MappingGateway(in.Ingress); ok {
		return &g, nil
	}
	switch _, ok := st.Ledger.Account(in.Account); {
	case in.Ingress != "":
		return nil, missing(core.Subject{Kind: core.SubjectMapping, ID: in.Ingress})
	case in.Account == "":
		return nil, problem.BadField("body.ingress", "", "ingress, source or account is needed")
	case !ok:
		return nil, missing(core.Subject{Kind: core.SubjectAccount, ID: in.Account})
	}
	return nil, problem.New(http.StatusConflict, client.CodeConflict, "account %q has no mapping gateway or phone: its calls come from nowhere", in.Account).
		WithHint("tandem gateway create --role mapping --account %s", in.Account)
}

// lookUp asks the servers of lookups, as a node does before it proposes a call.
func (s *server) lookUp(ctx context.Context, questions []calls.Question) []calls.LookupAnswer {
	if s.cfg.Lookups == nil || len(questions) == 0 {
		return nil
	}
	// A client that goes away must not cut the answer of a blacklist short.
	return s.cfg.Lookups(context.WithoutCancel(ctx), questions)
}
