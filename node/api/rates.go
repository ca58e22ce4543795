package api

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

type rateTableResource = resource[*rates.RateTable, client.RateTableSettings, client.RateTable]

func (s ratesAPI) rateTables() rateTableResource {
	return rateTableResource{
		server: s.server, tag: "rates", roles: []string{client.RoleBilling, client.RoleRouting}, prepare: checkDeck,
		status: func(_ *fsm.State, t *rates.RateTable, out *client.RateTable) {
			out.Version, out.Rows, out.Previous, out.Pending = t.Active, t.Rows, t.Previous, len(t.Pending)
		},
	}
}

// checkDeck validates the layout of a table's files, which is opaque to the state.
func checkDeck(t *rates.RateTable, _ map[string]any) error {
	text := []byte(cmp.Or(t.Layout, "{}"))
	var layout any
	if err := cmp.Or(json.Unmarshal(text, &layout), json.Unmarshal(text, new(client.DeckLayout))); err != nil {
		return problem.BadField("body.deck", "", "%v", err)
	}
	if errs := huma.NewModelValidator().Validate(reflect.TypeFor[client.DeckLayout](), layout); len(errs) > 0 {
		return problem.BadField("body.deck", "", "%s", shown(errs[0]))
	}
	return nil
}

func (s ratesAPI) addRates(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("rates", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodGet, "/rate-tables/{id}/rates", "list-rates", "List the rates in force"), s.rates)
	openapi.Register(api, op(http.MethodGet, "/rate-tables/{id}/rates/{number}", "get-rate",
		"Show the rate that prices a number"), s.rateOf)
	export := op(http.MethodGet, "/rate-tables/{id}/export", "export-rates", "Export the rates in force as CSV")
	export.Responses["200"], export.Middlewares = csvResponse(), huma.Middlewares{s.inTurn}
	openapi.Register(api, export, s.exportRates)
	imports := op(http.MethodPost, "/rate-tables/{id}/imports", "import-rates",
		"Bring a price list into a table", client.RoleBilling, client.RoleRouting)
	imports = s.takingFile(imports, "CSV of any make, or XLSX. Columns are recognised by what carriers call them; the answer says how the file was read, "+
		"and the table's deck says what it does not say itself. If any row is wrong nothing is imported and each wrong row is reported with its column and the reason. ")
	openapi.Register(api, openapi.Once(imports), s.importRates)
	s.addRateChanges(api)
	s.addPriceLists(api)
}

func csvResponse() *huma.Response {
	return &huma.Response{
		Description: "CSV with a header line",
		Content:     map[string]*huma.MediaType{csvType: {Schema: &huma.Schema{Type: huma.TypeString}}},
	}
}

// version returns a rate table with the rows of a version; 0: that in force now.
func (s ratesAPI) version(id string, version uint64) (priceList, error) {
	if version == 0 {
		return s.priceListOf(id, func(t rates.RateTable) uint64 { return t.InForce(now()) })
	}
	var l priceList
	var found bool
	s.cfg.State.View(func(st *fsm.State) {
		l.table, _ = st.Rates.RateTable(id)
		l.rows, found = st.Rates.RateChunks(id, version)
		l.index = st.Index()
	})
	if !found {
		return l, problem.NotFound("version %d of rate table %q", version, id).WithHint("tandem rate versions %s", id)
	}
	return l, nil
}

type listRates struct {
	Named
	Paging
	Prefix  string `query:"prefix" maxLength:"32" doc:"Rates of this prefix and of longer ones"`
	Version uint64 `query:"version" doc:"Of the table; absent: that in force"`
}

func (s ratesAPI) rates(ctx context.Context, in *listRates) (*page[client.Rate], error) {
	after, err := in.after()
	if err != nil {
		return nil, err
	}
	l, err := s.version(in.ID, in.Version)
	if err != nil {
		return nil, err
	}
	// The cursor is "=" and the last prefix. Rows of one prefix come together, even if a
	// page has a few more rows for it.
	last := strings.TrimPrefix(after, "=")
	items, next := []client.Rate{}, ""
	for r := range l.rows.From(max(in.Prefix, last)) {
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
	return listed(ctx, items, next, l.index), nil
}

type getRate struct {
	Named
	Reading
	Number string `path:"number" minLength:"1" maxLength:"63"`
	At     string `query:"at" maxLength:"40" doc:"A day, or a day and a time, where the table's calendar is, or RFC 3339; absent: now"`
}

func (s ratesAPI) rateOf(_ context.Context, in *getRate) (*object[client.Rate], error) {
	n, err := number.Normalise(in.Number)
	if err != nil {
		return nil, problem.BadField("path.number", in.Number, "%v", err)
	}
	at, err := s.timeAt(in.ID, in.At)
	if err != nil {
		return nil, err
	}
	var row rates.RateRow
	var table, found, assumed bool
	var index, version uint64
	s.cfg.State.View(func(st *fsm.State) {
		_, table = st.Rates.RateTable(in.ID)
		row, version, found = st.Rates.LookupRate(in.ID, n.Digits, cmp.Or(at, max(now(), st.At())))
		assumed = at != 0 && slices.ContainsFunc(st.Rates.RateVersions(in.ID), func(v rates.RateVersion) bool { return v.Version == version && at < v.At })
		index = st.Index()
	})
	switch {
	case !table:
		return nil, problem.NotFound("rate table %q", in.ID).WithHint("tandem rate table list")
	case !found:
		return nil, problem.NotFound("a rate of table %q for %s", in.ID, n.Digits).WithHint("tandem rate list %s", in.ID)
	}
	out := &object[client.Rate]{Index: index, Body: view.Rate(&row)}
	out.Body.Version, out.Body.Assumed = version, assumed
	return out, nil
}
