package api

import (
	"cmp"
	"context"
	"errors"
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/ledger"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/progress"
	"tandem/node/api/internal/rights"
	"tandem/node/api/privacy"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/stats"
	"tandem/node/office/report"
	"tandem/node/office/report/export"
)

// reports handles report requests. A report can occupy a CPU core for seconds, so requests are queued. The staff has
// one queue, and customers and resellers share another.
type reports struct {
	server          *server
	staff, confined chan struct{} // capacity 1
}

func (s *server) addReports(api huma.API) {
	x := reports{s, make(chan struct{}, 1), make(chan struct{}, 1)}
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("reports", openapi.Operation(api, method, path, id, summary, roles...))
	}
	file := op(http.MethodGet, "/reports/{id}/file", "export-report", "Export a report or statement as CSV, XLSX or PDF")
	file.Responses["200"] = &huma.Response{Description: "The file", Content: map[string]*huma.MediaType{}}
	for _, mediaType := range export.Types {
		file.Responses["200"].Content[mediaType] = &huma.MediaType{}
	}
	openapi.Register(api, op(http.MethodGet, "/reports", "list-reports", "List the available reports"), x.list)
	openapi.Register(api, op(http.MethodGet, "/reports/{id}", "get-report", "Run a report or statement"), x.get)
	huma.Register(api, file, x.file)
	openapi.Register(api, op(http.MethodDelete, "/statistics", "rebuild-statistics", "Rebuild this node's statistics from its CDRs", client.RoleOperator), x.rebuild)
	s.addReportSettings(api)
}

func (s *server) reportMaker() report.Maker {
	return report.Maker{State: s.cfg.State, Stats: s.cfg.Stats, CDRs: s.cfg.CDRs}
}

// reportsFor returns the reports that the API user may request, and the account to which the user is restricted.
func reportsFor(ctx context.Context) (kinds []client.ReportKind, own string) {
	allowed, own := []string{"statement", "bill", "profit"}, confinedTo(ctx)
	if p, confined := portalOf(requesterFrom(ctx)); confined {
		allowed, own = []string{"statement", "bill"}, p.ID
		if p.Type == ledger.Carrier {
			allowed[1] = "settlement"
		}
	}
	if who := requesterFrom(ctx); who.token.Role == access.RoleCustom {
		return slices.DeleteFunc(report.Kinds(), func(k client.ReportKind) bool { return !rights.SeesReport(who.rights, k.Name) }), ""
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

// Reporting holds the parameters of a report request.
type Reporting struct {
	Named
	Reading
	client.ReportQuery
}

// narrow restricts a report query to the user's own customer, carrier or reseller account. It returns the queue in
// which this user's reports wait to be generated.
func (x reports) narrow(ctx context.Context, in *Reporting) (chan struct{}, error) {
	kinds, own := reportsFor(ctx)
	i := slices.IndexFunc(kinds, func(k client.ReportKind) bool { return k.Name == in.ID })
	switch {
	case i < 0:
		return nil, problem.NotFound("report %q", in.ID).WithHint("tandem report --help")
	case own == "":
		return x.staff, nil
	case in.By != "" && !slices.Contains(kinds[i].By, in.By):
		return nil, problem.BadField("query.by", in.By, "is not available for your account. The groupings are %s", cmp.Or(strings.Join(kinds[i].By, ", "), "fixed"))
	}
	in.ReportQuery = client.ReportQuery{
		By: in.By, Period: in.Period, From: in.From, To: in.To, Zone: in.Zone, Sort: in.Sort, Limit: in.Limit, Account: cmp.Or(in.Account, own),
	}
	allowed := in.Account == own
	if confinedTo(ctx) != "" {
		x.server.cfg.State.View(func(st *fsm.State) { allowed = st.Ledger.InBranch(own, in.Account) })
	}
	if !allowed {
		return nil, problem.NotFound("account").WithHint("you can see only account %q, and its customers if it is a reseller", own)
	}
	if in.ID == "profit" {
		in.Reseller, in.Account = in.Account, ""
	}
	return x.confined, nil
}

// make waits for the user's turn in the report queue, generates the report, and passes it to the callback.
func (x reports) make(ctx context.Context, in *Reporting, use func(*client.Report) error) error {
	queue, err := x.narrow(ctx, in)
	if err != nil {
		return err
	}
	progress.Begin(ctx)
	select {
	case queue <- struct{}{}:
		defer func() { <-queue }()
	case <-ctx.Done():
		return x.server.reportProblem(ctx.Err())
	}
	maker, reseller := x.server.reportMaker(), confinedTo(ctx)
	maker.ForReseller = reseller != "" && reseller != in.Account+in.Reseller
	r, err := maker.Make(ctx, in.ID, in.ReportQuery)
	if err == nil {
		err = use(r)
	}
	return x.server.reportProblem(err)
}

// reportProblem converts an error from reports or statistics to a problem. The error may be nil.
func (s *server) reportProblem(err error) error {
	switch wrong, _ := errors.AsType[*report.QueryError](err); {
	case err == nil:
		return nil
	case wrong != nil:
		return problem.BadField("query."+wrong.Field, wrong.Value, "%s", wrong.Problem)
	case report.TooLarge(err):
		return problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "%v", err).WithHint("select one account " +
			"or a shorter period; a report also needs less data if its period consists of whole months or whole UTC days")
	case errors.Is(err, export.ErrTooLong):
		return problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "%v", err).WithHint("export it as XLSX or CSV instead")
	case errors.Is(err, stats.ErrDamaged):
		return problem.New(http.StatusInternalServerError, client.CodeInternal, "%v", err).WithHint("try again later: the statistics are being rebuilt")
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		p := problem.New(http.StatusServiceUnavailable, client.CodeBusy, "the report was not finished in time").WithHint("try again later, or use another node")
		p.RetryAfter = retryAfter
		return p
	case errors.Is(err, report.ErrIncomplete):
		p := problem.New(http.StatusServiceUnavailable, client.CodeBusy, "the report could not be created: %v", err).WithHint("try again later, or use another node")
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
		if r.Lost && in.Format == "csv" {
			return &report.QueryError{Field: "format", Value: in.Format, Problem: "CSV cannot warn that some CDRs of this period are lost; choose xlsx or pdf"}
		}
		if r.Partial && in.Format == "csv" { // CSV cannot carry a warning that the report is incomplete
			return report.ErrIncomplete
		}
		if requesterFrom(ctx).token.HideNumbers {
			r = privacy.Mask(r)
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
