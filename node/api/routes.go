package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/rates"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/objectfile"
)

func (s *server) addRoutes(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("routes", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodPost, "/routes/simulate", "simulate-route", "Simulate the routing and pricing of a call without placing it"), s.simulate)
	openapi.Register(api, previewing(op(http.MethodPost, "/routes/preview", "preview-routes",
		"Show which calls of the last day would take another route after some changes", client.RoleRouting, client.RoleBilling)), s.previewRoutes)
	openapi.Register(api, op(http.MethodGet, "/routes/quality", "list-quality", "Compare the quality of routing gateways over their recent calls"), s.quality)
	openapi.Register(api, op(http.MethodPost, "/gateways/routing/{id}/resume", "resume-routing-gateway",
		"Return a gateway to service after a Retry-After or a demotion for poor quality", client.RoleOperator, client.RoleRouting), s.resume)
	openapi.Register(api, op(http.MethodPost, "/gateways/routing/{id}/ping", "ping-routing-gateway",
		"Check each address of a gateway, by OPTIONS for SIP and by a TCP connection for H.323", client.RoleOperator, client.RoleRouting), s.ping)
	routing := []string{client.RoleRouting}
	resource[*directory.GatewayGroup, client.GatewayGroupSettings, client.GatewayGroup]{
		server: s, tag: "routes", roles: routing,
		status: func(_ *fsm.State, g *directory.GatewayGroup, out *client.GatewayGroup) { out.Live = g.Live },
	}.serve(api)
	resource[*directory.TimeRule, client.TimeRuleSettings, client.TimeRule]{server: s, tag: "routes", roles: append(routing, client.RoleBilling)}.serve(api)
	resource[*rates.ExchangeRate, client.ExchangeRateSettings, client.ExchangeRate]{
		server: s, tag: "routes", roles: []string{client.RoleBilling},
		status: func(_ *fsm.State, x *rates.ExchangeRate, out *client.ExchangeRate) { out.Current = x.At(now()) },
	}.serve(api)
	s.addObjectFiles(api, "routes", client.ExchangeRateFiles, objectfile.ExchangeRates(), client.RoleBilling)
}

// logTime returns the time on the cluster's clock. In an idle cluster, this is later than the last log entry's time.
func (s *server) logTime(st *fsm.State) core.Time { return max(s.now(), st.At()) }

func (s *server) resume(ctx context.Context, in *deleteNamed) (*object[client.Done], error) {
	return s.commitAndConfirm(ctx, in.Key, &directory.GatewayHealth{Gateway: in.ID})
}

func (s *server) ping(ctx context.Context, in *Named) (*page[client.Ping], error) {
	about := core.Subject{Kind: core.SubjectRouting, ID: in.ID}
	var g *directory.RoutingGateway
	s.cfg.State.View(func(st *fsm.State) { g, _ = st.Record(about).(*directory.RoutingGateway) })
	if g == nil {
		return nil, problem.Missing(about)
	}
	if g.Stream.URL != "" {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "%s is a WebSocket server, which has no health check", about).
			WithHint("tandem help voice-agents")
	}
	if s.cfg.Ping == nil {
		return nil, problem.New(http.StatusConflict, client.CodeElsewhere, "node %s does not handle SIP", s.cfg.Node).WithHint("use a node that is not a witness")
	}
	pings, err := s.cfg.Ping(ctx, g)
	if err != nil {
		return nil, s.unavailable(err)
	}
	if len(pings) == 0 && g.Login.Dynamic {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "%s has not registered, so its address is unknown", about).
			WithHint("check the registrar or gatekeeper address, user name and password on the device")
	}
	if len(pings) == 0 {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "host name %q of %s does not resolve", g.Host, about).WithHint("check the host name and the DNS servers of node %s", s.cfg.Node)
	}
	items := make([]client.Ping, len(pings))
	for i, p := range pings {
		answer := cmp.Or(map[int]string{0: "not sent", 408: "none"}[p.Status], fmt.Sprint(p.Status))
		if g.Protocol == directory.H323 && p.Status != 0 {
			answer = cmp.Or(map[int]string{200: "connected"}[p.Status], "no connection")
		}
		items[i] = client.Ping{Node: s.cfg.Node, Address: p.Addr.String(), Answer: answer, Took: client.Seconds(p.Took.Round(time.Microsecond))}
	}
	return listed(ctx, items, "", 0), nil
}

type listQuality struct {
	Reading
	Gateway string `query:"gateway" maxLength:"64" doc:"Show this gateway's quality by destination, instead of all gateways"`
}

func (s *server) quality(ctx context.Context, in *listQuality) (out *page[client.Quality], err error) {
	s.cfg.State.View(func(st *fsm.State) {
		now := s.logTime(st)
		if _, ok := st.Directory.RoutingGateway(in.Gateway); !ok && in.Gateway != "" {
			err = problem.Missing(core.Subject{Kind: core.SubjectRouting, ID: in.Gateway})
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

// lookUp sends the given queries to the external number lookup servers, in the same way as for a real call.
func (s *server) lookUp(ctx context.Context, questions []directory.Question) []directory.LookupAnswer {
	if s.cfg.Lookups == nil || len(questions) == 0 {
		return nil
	}
	// A client that disconnects must not cancel a blacklist lookup that is in progress.
	return s.cfg.Lookups(context.WithoutCancel(ctx), questions)
}
