package api

import (
	"cmp"
	"context"
	"errors"
	"mime"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/ledger"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/stats"
	"tandem/node/office/report"
	"tandem/node/office/report/export"
)

// reports serves reports. One can take a core for seconds, so they wait for their turn:
// the staff's in one queue, and those of customers and agents in another.
type reports struct {
	server          *server
	staff, confined chan struct{} // capacity 1
}

func (s callsAPI) addReports(api huma.API) {
	x := reports{s.server, make(chan struct{}, 1), make(chan struct{}, 1)}
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("reports", openapi.Operation(api, method, path, id, summary, roles...))
	}
	file := op(http.MethodGet, "/reports/{id}/file", "export-report", "Make a report or a statement as CSV, XLSX or PDF")
	file.Responses["200"] = &huma.Response{Description: "The file", Content: map[string]*huma.MediaType{}}
	for _, mediaType := range export.Types {
		file.Responses["200"].Content[mediaType] = &huma.MediaType{}
	}
	openapi.Register(api, op(http.MethodGet, "/reports", "list-reports", "List the reports that can be made"), x.list)
	openapi.Register(api, op(http.MethodGet, "/reports/{id}", "get-report", "Make a report or a statement"), x.get)
	huma.Register(api, file, x.file)
	openapi.Register(api, op(http.MethodDelete, "/statistics", "rebuild-statistics", "Drop this node's sums, and count its records again", client.RoleOperator), x.rebuild)
	s.addReportSettings(api)
}

func (s *server) reportMaker() report.Maker {
	return report.Maker{State: s.cfg.State, Stats: s.cfg.Stats}
}

// reportsFor returns the reports that the asker may have, and the account that it is confined to.
func reportsFor(ctx context.Context) (kinds []client.ReportKind, own string) {
	allowed, own := []string{"statement", "bill", "profit"}, confinedTo(ctx)
	if p, confined := portalOf(asking(ctx)); confined {
		if allowed, own = []string{"statement", "bill"}, p.ID; p.Type == ledger.Vendor {
			allowed[1] = "settlement"
		}
	}
	if own == "" {
		return report.Kinds(), ""
	}
	for _, k := range report.Kinds() {
		if k.Name == "profit" {
			k.By = []string{"customer", "destination", "day"}
		} else if k.By != nil {
			k.By = []string{"destination", "day"}
		}
		if slices.Contains(allowed, k.Name) {
			kinds = append(kinds, k)
		}
	}
	return kinds, own
}

func (x reports) list(ctx context.Context, _ *Reading) (*page[client.ReportKind], error) {
	kinds, _ := reportsFor(ctx)
	return listed(ctx, kinds, "", 0), nil
}

// Reporting is what a report is asked for with.
type Reporting struct {
	Named
	Reading
	client.ReportQuery
}

// narrow confines the query of a customer, a carrier or an agent, and returns the asker's queue.
func (x reports) narrow(ctx context.Context, in *Reporting) (chan struct{}, error) {
	kinds, own := reportsFor(ctx)
	i := slices.IndexFunc(kinds, func(k client.ReportKind) bool { return k.Name == in.ID })
	switch {
	case i < 0:
		return nil, problem.NotFound("report %q", in.ID).WithHint("tandem report --help")
	case own == "":
		return x.staff, nil
	case in.By != "" && !slices.Contains(kinds[i].By, in.By):
		return nil, problem.BadField("query.by", in.By, "is not possible for your account")
	}
	in.ReportQuery = client.ReportQuery{
		By: in.By, Period: in.Period, From: in.From, To: in.To, Zone: in.Zone, Sort: in.Sort, Limit: in.Limit, Account: cmp.Or(in.Account, own),
	}
	allowed := in.Account == own
	if confinedTo(ctx) != "" {
		x.server.cfg.State.View(func(st *fsm.State) { allowed = st.Ledger.InBranch(own, in.Account) })
	}
	if !allowed {
		return nil, problem.NotFound("the account").WithHint("you see account %q only, and its customers if it is an agent", own)
	}
	if in.ID == "profit" {
		in.Agent, in.Account = in.Account, ""
	}
	return x.confined, nil
}

// make makes a report when it is the asker's turn, and hands it to use.
func (x reports) make(ctx context.Context, in *Reporting, use func(*client.Report) error) error {
	queue, err := x.narrow(ctx, in)
	if err != nil {
		return err
	}
	select {
	case queue <- struct{}{}:
		defer func() { <-queue }()
	case <-ctx.Done():
		return x.server.reportProblem(ctx.Err())
	}
	maker, agent := x.server.reportMaker(), confinedTo(ctx)
	maker.ForAgent = agent != "" && agent != in.Account+in.Agent
	r, err := maker.Make(ctx, in.ID, in.ReportQuery)
	if err == nil {
		err = use(r)
	}
	return x.server.reportProblem(err)
}

// reportProblem turns an error of reports or statistics, which may be nil, into a problem.
func (s *server) reportProblem(err error) error {
	switch wrong, _ := errors.AsType[*report.QueryError](err); {
	case err == nil:
		return nil
	case wrong != nil:
		return problem.BadField("query."+wrong.Field, wrong.Value, "%s", wrong.Problem)
	case report.TooLarge(err):
		return problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "%v", err).WithHint("ask for one account, less time, a whole month, or whole days with zone UTC")
	case errors.Is(err, export.ErrTooLong):
		return problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "%v", err).WithHint("take xlsx or csv")
	case errors.Is(err, stats.ErrDamaged):
		return problem.New(http.StatusInternalServerError, client.CodeInternal, "%v", err).WithHint("tandem report rebuild")
	case errors.Is(err, report.ErrIncomplete), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		p := problem.New(http.StatusServiceUnavailable, client.CodeBusy, "no report was made: %v", err).WithHint("try again later, or ask another node")
		p.RetryAfter = retryAfter
		return p
	}
	return s.unavailable(err)
}

func (x reports) get(ctx context.Context, in *Reporting) (*struct{ Body client.Report }, error) {
	out := new(struct{ Body client.Report })
	return out, x.make(ctx, in, func(r *client.Report) error {
		out.Body = *r
		return nil
	})
}

type exportReport struct {
	Reporting
	Format string `query:"format" enum:"csv,xlsx,pdf" default:"pdf"`
}

func (x reports) file(ctx context.Context, in *exportReport) (*huma.StreamResponse, error) {
	var file export.File
	err := x.make(ctx, &in.Reporting, func(r *client.Report) (err error) {
		if r.Partial && in.Format == "csv" { // it has no place for the warning
			return report.ErrIncomplete
		}
		file, err = export.As(in.Format, r)
		return err
	})
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		ctx.SetHeader("Content-Type", file.Type)
		ctx.SetHeader("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": file.Name}))
		_, _ = ctx.BodyWriter().Write(file.Data) // fails only if the client has disconnected
	}}, err
}

func (x reports) rebuild(ctx context.Context, _ *struct{}) (*object[client.Done], error) {
	var done client.Done
	var counts fsm.Counts
	x.server.cfg.State.View(func(st *fsm.State) { done.Index, done.At, counts = st.Index(), view.Time(st.At()), st.Counts() })
	sums := x.server.cfg.Stats
	err := sums.Rebuild(ctx)
	done.Count = sums.Backlog(counts.CDRs, counts.Transfers)
	return &object[client.Done]{Index: done.Index, Body: done}, x.server.reportProblem(err)
}
