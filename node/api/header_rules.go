package api

import (
	"cmp"
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/headers"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/trial"
	"tandem/node/client"
	"tandem/node/data/trace"
)

func (s *server) addHeaderRules(api huma.API) {
	resource[*headers.Rule, client.HeaderRuleSettings, client.HeaderRule]{server: s, tag: "routes", roles: []string{client.RoleRouting, client.RoleBilling}}.serve(api)
	openapi.Register(api, openapi.Tagged("routes", openapi.Operation(api, http.MethodPost, "/routes/try", "try-message",
		"Show how a SIP message would cross the switch with the current header rules", client.RoleOperator, client.RoleRouting)), s.try)
}

type tryMessage struct{ Body client.TrialRequest }

func (s *server) try(ctx context.Context, in *tryMessage) (out *object[client.Trial], err error) {
	var notes []string
	if (in.Body.Message == "") == (in.Body.Call == "") {
		return nil, problem.BadField("body.message", "", "enter either a SIP message or a call")
	}
	if in.Body.Call != "" {
		r, err := s.recordOf(ctx, "body.call", in.Body.Call)
		if err != nil {
			return nil, err
		}
		if r.MappingGateway == "" {
			return nil, problem.NotFound("mapping gateway of call %s", in.Body.Call)
		}
		in.Body.MappingGateway = cmp.Or(in.Body.MappingGateway, r.MappingGateway)
		messages, _ := s.messagesOf(ctx, &r, trace.Query{}) // InviteOf notes a missing INVITE
		in.Body.Message, notes = trial.InviteOf(&r, messages)
	}
	out = new(object[client.Trial])
	s.cfg.State.View(func(st *fsm.State) {
		out.Index = st.Index()
		out.Body, err = trial.Run(st, in.Body, s.logTime(st))
	})
	out.Body.Notes = append(notes, out.Body.Notes...)
	return out, err
}
