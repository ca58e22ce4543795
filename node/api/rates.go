package api

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/number"
	"tandem/node/api/client"
)

func (s *server) addRateTables(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return tagged("rates", operation(api, method, path, id, summary, roles...))
	}
	huma.Register(api, op(http.MethodGet, "/rate-tables", "list-rate-tables", "List rate tables"), s.rateTables)
	huma.Register(api, op(http.MethodGet, "/rate-tables/{id}", "get-rate-table", "Show a rate table"), s.rateTable)
	editing(api, s, "/rate-tables", "rates", rateTableEdit, client.RoleBilling, client.RoleRouting)
	huma.Register(api, op(http.MethodDelete, "/rate-tables/{id}", "delete-rate-table",
		"Delete a rate table that nobody uses", client.RoleBilling, client.RoleRouting), s.deleteRateTable)
}

func (s *server) addRates(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return tagged("rates", operation(api, method, path, id, summary, roles...))
	}
	huma.Register(api, op(http.MethodGet, "/rate-tables/{id}/rates", "list-rates", "List the rates in force"), s.rates)
	huma.Register(api, op(http.MethodGet, "/rate-tables/{id}/rates/{number}", "get-rate",
		"Show the rate that prices a number"), s.rateOf)
	export := op(http.MethodGet, "/rate-tables/{id}/export", "export-rates", "Export the rates in force as CSV")
	export.Responses["200"] = csvResponse()
	huma.Register(api, export, s.exportRates)
	imports := op(http.MethodPost, "/rate-tables/{id}/imports", "import-rates",
		"Bring a price list into a table", client.RoleBilling, client.RoleRouting)
	imports.Description = "CSV of any make, or XLSX. Columns are recognised by what carriers call them; the answer says how the file was read, " +
		"and the table's deck says what it does not say itself. If any row is wrong nothing is imported and each wrong row is reported with its column and the reason. "
	imports.MaxBodyBytes, imports.BodyReadTimeout = maxImport, importTime
	huma.Register(api, once(imports), s.importRates)
	s.addRateChanges(api)
}

func csvResponse() *huma.Response {
	return &huma.Response{
		Description: "CSV with a header line",
		Content:     map[string]*huma.MediaType{csvType: {Schema: &huma.Schema{Type: huma.TypeString}}},
	}
}

func rateTableKind() kind[fsm.RateTable, client.RateTable] {
	return kind[fsm.RateTable, client.RateTable]{
		"rate table", "tandem rate table list", (*fsm.State).RateTable, showRateTable, fsm.SubjectRateTable,
	}
}

func (s *server) rateTables(ctx context.Context, in *Paging) (*page[client.RateTable], error) {
	return pageOf(ctx, s, in, (*fsm.State).RateTables, func(t *fsm.RateTable) string { return t.ID }, nil, showRateTable)
}

func (s *server) rateTable(_ context.Context, in *getNamed) (*object[client.RateTable], error) {
	return find(s, rateTableKind(), in.ID)
}

func rateTableEdit() editable[client.RateTableSettings, fsm.RateTable, client.RateTable] {
	return editable[client.RateTableSettings, fsm.RateTable, client.RateTable]{
		kind: rateTableKind(), settings: func(t *client.RateTable) *client.RateTableSettings { return &t.RateTableSettings }, command: readRateTable,
	}
}

func readRateTable(id string, in *client.RateTableSettings) (fsm.Body, error) {
	t := fsm.RateTable{ID: id, Currency: in.Currency, Calendar: in.Calendar, Split: in.Split}
	if in.Deck != nil {
		layout, err := json.Marshal(in.Deck)
		if err != nil {
			return nil, err
		}
		t.Layout = string(layout)
	}
	if r := in.Rounding; r != nil {
		var mode billing.RoundingMode
		if err := mode.UnmarshalText([]byte(r.Mode)); err != nil {
			return nil, badField("body.rounding.mode", r.Mode, "%v", err)
		}
		var err error
		t.Rounding, err = billing.NewRounding(int64(r.Threshold), int64(r.Decimals), mode)
		if err != nil {
			return nil, badField("body.rounding", "", "%v", err)
		}
	}
	return &fsm.PutRateTable{Table: t}, nil
}

func (s *server) deleteRateTable(ctx context.Context, in *deleteNamed) (*object[client.Done], error) {
	return s.remove(ctx, in.Key, &fsm.DeleteRateTable{ID: in.ID})
}

// version returns a rate table with the rows of a version; 0: that in force now.
func (s *server) version(id string, version uint64) (priceList, error) {
	if version == 0 {
		l, _, err := s.rowsAt(id, now(), 0)
		return l, err
	}
	var l priceList
	var found bool
	s.cfg.State.View(func(st *fsm.State) {
		l.table, _ = st.RateTable(id)
		l.rows, found = st.RateChunks(id, version)
		l.index = st.Index()
	})
	if !found {
		return l, notThere("version %d of rate table %q", version, id).hint("tandem rate versions %s", id)
	}
	return l, nil
}

type listRates struct {
	Named
	Paging
	Prefix  string `query:"prefix" maxLength:"32" doc:"Rates of this prefix and of longer ones"`
	Version uint64 `query:"version" doc:"Of the table; absent: that in force"`
}

func (s *server) rates(ctx context.Context, in *listRates) (*page[client.Rate], error) {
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
		items = append(items, showRate(r))
	}
	return listed(ctx, items, next, l.index), nil
}

type getRate struct {
	Named
	Reading
	Number string `path:"number" minLength:"1" maxLength:"63"`
	At     string `query:"at" maxLength:"40" doc:"A day, or a day and a time, where the table's calendar is, or RFC 3339; absent: now"`
}

func (s *server) rateOf(_ context.Context, in *getRate) (*object[client.Rate], error) {
	n, err := number.Normalise(in.Number)
	if err != nil {
		return nil, badField("path.number", in.Number, "%v", err)
	}
	at, err := s.timeAt(in.ID, in.At)
	if err != nil {
		return nil, err
	}
	if at == 0 {
		at = now()
	}
	var row fsm.RateRow
	var table, found bool
	var index, version uint64
	s.cfg.State.View(func(st *fsm.State) {
		_, table = st.RateTable(in.ID)
		row, version, found = st.LookupRate(in.ID, n.Digits, at)
		index = st.Index()
	})
	switch {
	case !table:
		return nil, notThere("rate table %q", in.ID).hint("tandem rate table list")
	case !found:
		return nil, notThere("a rate of table %q for %s", in.ID, n.Digits).hint("tandem rate list %s", in.ID)
	}
	out := &object[client.Rate]{Index: index, Body: showRate(&row)}
	out.Body.Version = version
	return out, nil
}

func showRateTable(t *fsm.RateTable) client.RateTable {
	out := client.RateTable{
		ID: t.ID, RateTableSettings: client.RateTableSettings{Currency: t.Currency, Calendar: t.Calendar, Split: t.Split},
		Version: t.Active, Rows: t.Rows, Previous: t.Previous, Pending: len(t.Pending),
	}
	if t.Layout != "" {
		out.Deck = new(client.DeckLayout)
		_ = json.Unmarshal([]byte(t.Layout), out.Deck) // what putRateTable wrote
	}
	if t.Rounding != (billing.Rounding{}) {
		r := t.Rounding
		out.Rounding = &client.Rounding{Threshold: r.ThresholdMillis, Decimals: uint8(r.Decimals()), Mode: r.Mode.String()}
	}
	return out
}

func showRate(r *fsm.RateRow) client.Rate {
	return client.Rate{
		Prefix: r.Prefix, Area: r.Area, Price: r.Price, ConnectFee: r.ConnectFee,
		First: r.First, Next: r.Next, Minimum: r.Minimum, Free: r.Free,
		From: timeOf(r.From.Time()), Until: timeOf(r.Until.Time()), Period: r.Period,
	}
}
