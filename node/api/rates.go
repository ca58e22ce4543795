package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/sheet"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/deck"
)

type rateTableResource = resource[*rates.RateTable, client.RateTableSettings, client.RateTable]

func (s *server) rateTables() rateTableResource {
	return rateTableResource{
		server: s, tag: "rates", roles: []string{client.RoleBilling, client.RoleRouting}, prepare: s.checkDeck,
		status: func(st *fsm.State, t *rates.RateTable, out *client.RateTable) {
			out.Version, out.Rows, out.Previous, out.Pending = t.Active, t.Rows, t.Previous, len(t.Pending)
			out.Groups = deck.GroupsOf(st.Rates.Groups(t.ID))
		},
	}
}

// checkDeck validates the import profile of a rate table, because the state machine stores it without parsing it.
func (s *server) checkDeck(t *rates.RateTable, _ map[string]any) error {
	profile, err := sheet.LayoutOf("body.deck", t.Layout)
	if err != nil {
		return err
	}
	if err := deck.CheckProfile(profile); err != nil {
		return problem.BadField("body.deck", "", "%s", sheet.ReasonOf(err))
	}
	if profile.Encoding != "" && !s.rateBook().SavesEncodings() {
		return problem.BadField("body.deck", "", "an import profile can name an encoding only after the upgrade of the cluster is finished: until then, name it with each import")
	}
	return nil
}

func (s *server) addRates(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("rates", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodGet, "/rate-tables/{id}/rates", "list-rates", "List the rates in force"), s.rates)
	openapi.Register(api, op(http.MethodGet, "/rate-tables/{id}/rates/{number}", "get-rate",
		"Show the rate that applies to a number"), s.rateOf)
	export := op(http.MethodGet, "/rate-tables/{id}/export", "export-rates", "Export the rates in force as CSV")
	export.Responses["200"], export.Middlewares = csvResponse(), huma.Middlewares{s.inTurn}
	openapi.Register(api, export, s.exportRates)
	imports := op(http.MethodPost, "/rate-tables/{id}/imports", "import-rates",
		"Import a rate deck into a rate table", client.RoleBilling, client.RoleRouting)
	imports = s.takingFile(imports, "The body is a CSV or XLSX file. The deck is imported only if every row is valid, "+
		"and every column and note is either understood or ignored. "+
		"Otherwise the error lists the invalid rows or the open questions, "+
		"and its field reading shows how the file was read. Send your answers in the parameter layout. ")
	openapi.Register(api, openapi.Once(imports), s.importRates)
	moves := op(http.MethodPost, "/rate-tables/{id}/imports/routes", "preview-import-routes",
		"Show which calls of the last day would take another route after an import", client.RoleBilling, client.RoleRouting)
	openapi.Register(api, s.takingFile(moves, "The body and the parameters are the same as for the import, but dry_run has no effect. "+
		"The node imports the deck into a private copy of the cluster's state, and changes nothing. "), s.previewImportRoutes)
	s.addRateChanges(api)
	s.addRateDecks(api)
}

func csvResponse() *huma.Response {
	return &huma.Response{
		Description: "CSV with a header line",
		Content:     map[string]*huma.MediaType{sheet.CSVType: {Schema: &huma.Schema{Type: huma.TypeString}}},
	}
}

type listRates struct {
	Named
	Paging
	Prefix    string `query:"prefix" maxLength:"32" doc:"Only rates whose prefix starts with these digits"`
	Version   uint64 `query:"version" doc:"Version of the rate table; default: the version in force"`
	Scheduled bool   `query:"scheduled" doc:"List the rates of the scheduled versions too, each with the dates between which it prices calls"`
}

func (s *server) rates(ctx context.Context, in *listRates) (*page[client.Rate], error) {
	after := pageKey(ctx)
	l, err := s.rateBook().Version(in.ID, in.Version)
	if err = cmp.Or(err, readNumber("query.prefix", &in.Prefix, number.ParseKeys)); err != nil {
		return nil, err
	}
	rows := l.Rows.From
	if in.Scheduled {
		schedule, err := s.rateBook().Schedule(in.ID)
		if in.Version != 0 {
			err = problem.BadField("query.scheduled", "true", "cannot be combined with a version")
		}
		if err != nil {
			return nil, err
		}
		rows, l.Index = schedule.From, schedule.Index
	}
	// The key is "=" followed by the last prefix. All rows of a prefix stay on the same page, even if the page then
	// slightly exceeds its limit.
	last := strings.TrimPrefix(after, "=")
	items, next := []client.Rate{}, ""
	for r := range rows(max(in.Prefix, last)) {
		if !strings.HasPrefix(r.Prefix, in.Prefix) {
			break
		}
		if after != "" && r.Prefix == last {
			continue
		}
		if n := len(items); n >= in.Limit && items[n-1].Prefix != r.Prefix {
			next = "=" + items[n-1].Prefix
			break
		}
		items = append(items, view.Rate(r))
	}
	return listed(ctx, items, next, l.Index), nil
}

type getRate struct {
	Named
	Reading
	Number string `path:"number" minLength:"1" maxLength:"63"`
	Caller string `query:"caller" maxLength:"63" doc:"The caller's number, for prices by origin or jurisdiction; default: an anonymous caller"`
	At     string `query:"at" maxLength:"40" doc:"Time at which the rate applies. A date, or a date and time, in the time zone of the table's calendar, or an RFC 3339 time; default: now"`
}

func (s *server) rateOf(_ context.Context, in *getRate) (*object[client.Rate], error) {
	n, err := number.ParseKeys(in.Number)
	if err != nil {
		return nil, problem.BadField("path.number", "", "%v", err)
	}
	at, err := s.rateBook().TimeAt(in.ID, in.At)
	if err != nil {
		return nil, err
	}
	caller, _ := number.ParseKeys(in.Caller) // an invalid caller is anonymous, as in a call
	var row rates.RateRow
	var table, found, assumed bool
	var index, version uint64
	var to number.Destination
	s.cfg.State.View(func(st *fsm.State) {
		_, table = st.Rates.RateTable(in.ID)
		to = st.Lists.Recognise(number.Plain(n))
		row, version, found = st.Rates.LookupRate(in.ID, rates.QueryFor(to, caller), cmp.Or(at, max(now(), st.At())))
		assumed = at != 0 && slices.ContainsFunc(st.Rates.RateVersions(in.ID), func(v rates.RateVersion) bool { return v.Version == version && at < v.At })
		index = st.Index()
	})
	switch {
	case !table:
		return nil, problem.NotFound("rate table %q", in.ID).WithHint("tandem rate table list")
	case !found && to.ShortEmergency():
		return nil, problem.New(http.StatusNotFound, client.CodeNotFound, "rate table %q has no rate for the emergency number %s", in.ID, n).
			WithHint("tandem help emergency")
	case !found:
		return nil, problem.New(http.StatusNotFound, client.CodeNotFound, "rate table %q has no rate in force for %s", in.ID, n).
			WithHint("check whether a rate is scheduled for a later date: tandem rate list %s; tandem rate versions %s", in.ID, in.ID)
	}
	out := &object[client.Rate]{Index: index, Body: view.Rate(&row)}
	out.Body.Version, out.Body.Assumed = version, assumed
	return out, nil
}
