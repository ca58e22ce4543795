package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/monitor/readiness"
)

// maxUsersShown limits the list of the objects that use an object.
const maxUsersShown = 50

func (s *server) addReadiness(api huma.API) {
	op := func(path, id, summary string) huma.Operation {
		return openapi.Tagged("routes", openapi.Operation(api, http.MethodGet, path, id, summary))
	}
	openapi.Register(api, op("/readiness", "get-readiness", "Show whether an object can work, what it lacks and what uses it"), s.readinessOf)
	openapi.Register(api, op("/findings", "list-findings", "List what is missing in all objects"), s.listFindings)
}

// sight says which objects the sender of a request may read.
type sight struct {
	kinds    [core.SubjectKinds]bool
	reseller string
}

func (s *server) sightOf(ctx context.Context) *sight {
	who := requesterFrom(ctx)
	v := &sight{reseller: who.token.Reseller}
	for kind := range core.SubjectKinds {
		e := fsm.EntityOf(kind)
		v.kinds[kind] = e == nil || s.allows(who, http.MethodGet, readiness.PathOf(e))
	}
	return v
}

func (v *sight) sees(st *fsm.State, about core.Subject) bool {
	return v.kinds[about.Kind] && (v.reseller == "" || st.Ledger.InBranch(v.reseller, st.Access.AccountOf(about)))
}

// gaps converts gaps to the form that the API returns. It links only to objects that the user may read. A
// reseller gets no warnings about other objects, which belong to its provider.
func (v *sight) gaps(st *fsm.State, gaps []core.Gap) []client.Gap {
	out := []client.Gap{}
	for _, g := range gaps {
		switch {
		case g.At == core.Subject{Kind: core.SubjectLetterhead, ID: v.reseller} && g.Setting != "channel":
			shown := readiness.Show(st, g)
			shown.Link = "/company"
			out = append(out, shown)
		case v.sees(st, g.At):
			out = append(out, readiness.Show(st, g))
		case v.reseller == "":
			out = append(out, client.Gap{Blocks: g.Blocks, Problem: g.Problem, Fix: "Ask an administrator."})
		case g.Blocks:
			out = append(out, client.Gap{Blocks: true, Problem: g.Problem, Fix: "Ask your provider."})
		}
	}
	return out
}

func objectName(about core.Subject) client.ObjectName {
	return client.ObjectName{Entity: about.Kind.String(), Path: readiness.PathOf(fsm.EntityOf(about.Kind)), ID: about.ID}
}

type getReadiness struct {
	Reading
	Entity string `query:"entity" required:"true" maxLength:"64" example:"routing gateway" doc:"Kind of the object, as named by GET /schemas"`
	ID     string `query:"id" required:"true" maxLength:"64" doc:"ID of the object"`
}

func (s *server) readinessOf(ctx context.Context, in *getReadiness) (out *object[client.Readiness], _ error) {
	e := fsm.EntityNamed(in.Entity)
	if e == nil {
		return nil, problem.BadField("query.entity", problem.Shown(in.Entity), "is not a kind of object, such as account or routing gateway")
	}
	v, about := s.sightOf(ctx), core.Subject{Kind: e.Kind, ID: in.ID}
	report, found := readiness.New(s.cfg.State.View, s.cfg.Repair).Of(about)
	s.cfg.State.View(func(st *fsm.State) {
		if !found || !v.sees(st, about) {
			return
		}
		r := client.Readiness{Ready: core.RejectBlocked(report.Gaps).Code == core.OK, Gaps: v.gaps(st, report.Gaps), UsedBy: []client.ObjectName{}}
		for _, user := range report.UsedBy {
			if !v.sees(st, user) {
				continue
			}
			if r.MoreUsers = len(r.UsedBy) == maxUsersShown; r.MoreUsers {
				break
			}
			r.UsedBy = append(r.UsedBy, objectName(user))
		}
		if v.reseller == "" { // the reason could name an object of the provider
			r.NoDelete = st.CheckIndirectUse(about, report.FirstIndirect).Detail
		}
		for _, w := range deletionWarnings(st, new(requesterFrom(ctx)), about) {
			r.DeleteWarnings = append(r.DeleteWarnings, w.text)
		}
		out = &object[client.Readiness]{Index: st.Index(), Body: r}
	})
	if out == nil {
		return nil, problem.Missing(about)
	}
	return out, nil
}

func (s *server) listFindings(ctx context.Context, _ *Reading) (*page[client.SettingFinding], error) {
	v := s.sightOf(ctx)
	var index uint64
	var items []client.SettingFinding
	s.cfg.State.View(func(st *fsm.State) { index = st.Index() })
	for _, report := range readiness.New(s.cfg.State.View, s.cfg.Repair).All() {
		s.cfg.State.View(func(st *fsm.State) {
			if report.About.ID != "" && !v.sees(st, report.About) {
				return
			}
			for _, g := range v.gaps(st, report.Gaps) {
				items = append(items, client.SettingFinding{ObjectName: objectName(report.About), Gap: g})
			}
		})
	}
	return singlePage(items, index), nil
}
