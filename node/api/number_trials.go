package api

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

type testNumber struct {
	Named
	Reading
	Number string `path:"number" maxLength:"128"`
}

type previewNumber struct {
	Named
	Number string `path:"number" maxLength:"128"`
	Body   client.Plan
}

func (s *server) addNumberTrials(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("number lists", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodPost, "/dial-plans/test", "test-dial-plan", "Test a dial plan on a number without saving the plan"), testDialPlan)
	for _, e := range []*core.Entity{fsm.EntityOf(core.SubjectNumberList), fsm.EntityOf(core.SubjectNumberGroup)} {
		path, name := e.Path+"/{id}/test/{number}", strings.ReplaceAll(e.Name(), " ", "-")
		test := op(http.MethodGet, path, "test-"+name, "Check whether a "+e.Name()+" contains a number")
		openapi.Register(api, test, func(_ context.Context, in *testNumber) (*object[client.NumberMatch], error) {
			return s.testNumber(core.Subject{Kind: e.Kind, ID: in.ID}, in.Number)
		})
		preview := op(http.MethodPost, path, "preview-"+name, "Check whether a "+e.Name()+" would contain a number after some changes",
			client.RoleOperator, client.RoleRouting, client.RoleBilling)
		openapi.Register(api, previewing(preview), func(ctx context.Context, in *previewNumber) (*object[client.NumberMatch], error) {
			return s.previewNumber(ctx, core.Subject{Kind: e.Kind, ID: in.ID}, in)
		})
	}
}

func (s *server) previewNumber(ctx context.Context, set core.Subject, in *previewNumber) (out *object[client.NumberMatch], _ error) {
	index, err := s.inPreview(ctx, func(inner *server) (err error) {
		if err = inner.carryOut(ctx, &in.Body); err == nil {
			out, err = inner.testNumber(set, in.Number)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	out.Index = index
	return out, nil
}

func (s *server) testNumber(set core.Subject, text string) (*object[client.NumberMatch], error) {
	n, err := number.ParseKeys(text)
	if err != nil {
		return nil, problem.BadField("path.number", "", "%v", err)
	}
	out := &object[client.NumberMatch]{}
	s.cfg.State.View(func(st *fsm.State) {
		if st.Record(set) == nil {
			err = problem.Missing(set)
		}
		out.Index, out.Body = st.Index(), client.NumberMatch{Number: n, Matches: st.Lists.ContainsNumber(set, n)}
	})
	return out, err
}

func testDialPlan(_ context.Context, in *struct{ Body client.DialPlanTrial }) (*object[client.NumberMatch], error) {
	n, err := number.ParseKeys(in.Body.Number)
	if err != nil {
		return nil, problem.BadField("body.number", "", "%v", err)
	}
	var rules []number.Rule
	for _, r := range in.Body.Rules {
		rules = append(rules, number.Rule{From: r.From, To: r.To})
	}
	plan, err := number.CompileSent(rules)
	if err != nil {
		return nil, problem.BadField("body.rules", "", "%v", err).WithHint("tandem help numbers")
	}
	out := &object[client.NumberMatch]{Body: client.NumberMatch{Number: n}}
	out.Body.Result, out.Body.Matches = plan.Apply(n, rand.Uint64())
	return out, nil
}
