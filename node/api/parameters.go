package api

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s *server) addParameters(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("parameters", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodGet, "/params", "list-parameters", "List the system parameters"), s.parameters)
	openapi.Register(api, op(http.MethodGet, "/params/{id}", "get-parameter", "Show a system parameter by its name or alias"), s.parameter)
	set := op(http.MethodPut, "/params/{id}", "set-parameter", "Change a system parameter", client.RoleAdmin)
	openapi.Register(api, set, s.setParameter)
	s.editors[core.SubjectParameter] = editor{write: &set}
}

// parameters lists all system parameters in a single page, because the list is short.
func (s *server) parameters(ctx context.Context, _ *Reading) (*page[client.Parameter], error) {
	registry := core.Registry()
	items := make([]client.Parameter, 0, len(registry))
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		index = st.Index()
		for i := range registry {
			items = append(items, view.Parameter(st, &registry[i]))
		}
	})
	return listed(ctx, items, "", index), nil
}

func (s *server) parameter(_ context.Context, in *getNamed) (*object[client.Parameter], error) {
	return s.findParameter(in.ID)
}

func (s *server) findParameter(name string) (*object[client.Parameter], error) {
	p, err := core.LookupParameter(name)
	if err != nil {
		return nil, problem.NotFound("parameter %q", name).WithHint("tandem param list")
	}
	out := &object[client.Parameter]{}
	s.cfg.State.View(func(st *fsm.State) {
		out.Index, out.Body = st.Index(), view.Parameter(st, &p)
	})
	return out, nil
}

type setParameter struct {
	Named
	Keyed
	Body client.ParameterValue
}

func (s *server) setParameter(ctx context.Context, in *setParameter) (*object[client.Parameter], error) {
	p, err := core.LookupParameter(in.ID)
	if err != nil {
		return nil, problem.NotFound("parameter %q", in.ID).WithHint("tandem param list")
	}
	if p.Kind == core.ParameterZone { // the user may give just the name of the time zone
		if z, err := ZoneOffsets(in.Body.Value, time.Now()); err == nil {
			in.Body.Value = z.String()
		}
	}
	if _, err := p.Parse(in.Body.Value); err != nil {
		return nil, problem.BadField("body.value", in.Body.Value, "%v", err).WithHint("allowed values for %s: %s", p.Name, p.Range())
	}
	if err := s.checkRetention(p.Name, in.Body.Value); err != nil && !in.Body.Confirm {
		return nil, err
	}
	r, err := s.commit(ctx, in.Key, &core.SetParameter{Name: p.Name, Value: in.Body.Value})
	if err != nil {
		return nil, err
	}
	out, err := s.findParameter(p.Name)
	if err == nil {
		out.Index = r.Index
	}
	return out, err
}
