package api

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/client"
)

func TestRateTableLifecycle(t *testing.T) {
	w := newWorld(t)
	ctx, c := t.Context(), w.as(client.RoleRouting)
	settings := client.RateTableSettings{Currency: "EUR", Rounding: &client.Rounding{ThresholdMs: 1, Decimals: 4, Mode: "up"}}
	table, receipt, err := c.PutRateTable(ctx, "gold", settings)
	if err != nil || receipt.Index != w.index {
		t.Fatalf("%+v, %v", receipt, err)
	}
	if diff := cmp.Diff(client.RateTable{ID: "gold", RateTableSettings: settings}, table); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	_, err = c.ImportRates(ctx, "ghost", []byte(carrier), client.ImportQuery{})
	wants(t, err, http.StatusNotFound, client.CodeNotFound)

	dry, err := c.ImportRates(ctx, "gold", []byte(carrier), client.ImportQuery{DryRun: true})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(client.Import{Table: "gold", Rows: 3, Prefixes: 3, Added: 3, DryRun: true}, counts(dry)); diff != "" {
		t.Errorf("dry run (-want +got):\n%s", diff)
	}
	if got, _ := w.state.Rates.RateTable("gold"); got.Active != 0 {
		t.Error("a dry run changed the table")
	}
	first, err := c.ImportRates(ctx, "gold", []byte(carrier), client.ImportQuery{Key: "k1"})
	if err != nil {
		t.Fatal(err)
	}
	want := client.Import{Table: "gold", Version: first.Version, Rows: 3, Prefixes: 3, Added: 3, Index: w.index}
	if diff := cmp.Diff(want, counts(first)); diff != "" || first.Version == 0 {
		t.Errorf("import (-want +got):\n%s", diff)
	}
	next := "prefix,price\n44,0.03\n4420,0.005\n99,1\n"
	second, err := c.ImportRates(ctx, "gold", []byte(next), client.ImportQuery{Key: "k2"})
	if err != nil {
		t.Fatal(err)
	}
	want = client.Import{
		Table: "gold", Version: second.Version, Rows: 3, Prefixes: 3, Added: 1, Removed: 1, Raised: 1, Lowered: 1, Index: w.index, Previous: first.Version,
	}
	if diff := cmp.Diff(want, counts(second)); diff != "" {
		t.Errorf("second import (-want +got):\n%s", diff)
	}
	again, err := c.ImportRates(ctx, "gold", []byte(next), client.ImportQuery{Key: "k2"})
	if err != nil || !cmp.Equal(again, second) {
		t.Errorf("retry %+v, %v, want %+v", again, err, second)
	}
	// A late retry of the first import must not bring the old rates back.
	if late, err := c.ImportRates(ctx, "gold", []byte(carrier), client.ImportQuery{Key: "k1"}); err != nil || late.Index != first.Index {
		t.Errorf("late retry %+v, %v", late, err)
	}
	rate, _, err := c.RateOf(ctx, "gold", "+44 20 7123", "")
	if err != nil || rate.Prefix != "4420" || rate.Price != 5_000_000 || rate.First != 1 {
		t.Errorf("rate %+v, %v", rate, err)
	}
	_, err = c.ImportRates(ctx, "gold", []byte(carrier), client.ImportQuery{Key: "k2"})
	wants(t, err, http.StatusUnprocessableEntity, client.CodeKeyReused)
	_, _, err = c.RateOf(ctx, "gold", "1", "")
	wants(t, err, http.StatusNotFound, client.CodeNotFound)
	if _, err = c.DeleteRateTable(ctx, "gold"); err != nil {
		t.Error(err)
	}
}

// counts returns an import summary with only its counts, without the lists of details.
func counts(i client.Import) client.Import {
	i.Reading, i.Moves, i.New, i.Tenfold, i.Lost, i.Called = client.DeckReading{}, nil, nil, nil, nil, nil
	return i
}

func TestRateListAndExport(t *testing.T) {
	w := newWorld(t)
	ctx, c := t.Context(), w.admin
	if _, _, err := c.PutRateTable(ctx, "big", client.RateTableSettings{Currency: "USD"}); err != nil {
		t.Fatal(err)
	}
	var file strings.Builder
	file.WriteString("price,prefix,area,first,next,minimum,free,connect_fee\n")
	const rows = 4106 // several chunks
	for i := rows; i > 0; i-- {
		fmt.Fprintf(&file, "0.%04d,%d,\"Area, %d\",30,6,10,5,0.01\n", i, 100_000+i, i)
	}
	in, err := c.ImportRates(ctx, "big", []byte(file.String()), client.ImportQuery{})
	if err != nil || in.Rows != rows {
		t.Fatalf("%+v, %v", in, err)
	}
	got := 0
	for r, err := range client.Each(ctx, client.RateQuery{Table: "big", Page: client.Page{Limit: 1000}}, c.Rates) {
		if err != nil {
			t.Fatal(err)
		}
		got++
		want := client.Rate{
			Prefix: fmt.Sprint(100_000 + got), Area: fmt.Sprintf("Area, %d", got), Price: price(t, got), ConnectFee: 10_000,
			First: 30, Next: 6, Minimum: 10, Free: 5,
		}
		if r != want {
			t.Fatalf("rate %+v, want %+v", r, want)
		}
	}
	if got != rows {
		t.Errorf("%d rates, want %d", got, rows)
	}
	part, err := c.Rates(ctx, client.RateQuery{Table: "big", Prefix: "10001"})
	if err != nil || len(part.Items) != 10 || part.Items[0].Prefix != "100010" || part.Next != "" {
		t.Errorf("%+v, %v", part, err)
	}
	// An exported rate table can be imported unchanged.
	export, _, err := c.ExportRates(ctx, "big")
	if err != nil {
		t.Fatal(err)
	}
	if in, err = c.ImportRates(ctx, "big", export, client.ImportQuery{DryRun: true}); err != nil || in.Added+in.Removed+in.Raised+in.Lowered != 0 || in.Rows != rows {
		t.Errorf("%+v, %v", in, err)
	}
}

func price(t *testing.T, n int) (p billing.Price) {
	t.Helper()
	p, err := billing.ParsePrice(fmt.Sprintf("0.%04d", n))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// Every invalid row is reported with its column and the reason. If any row is invalid, nothing is imported.
func TestBrokenRates(t *testing.T) {
	w := newWorld(t)
	ctx := t.Context()
	if _, _, err := w.admin.PutRateTable(ctx, "std", client.RateTableSettings{Currency: "USD"}); err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		name, file, detail string
		errs               []client.FieldError
	}{
		{
			"rows", "prefix,area,price,first\n44,UK,0.01,60\n1.2E+10,X,0.02,1\n33,FR,\"0,0145\",1\n49,DE,0.01,-1\n39,IT,0.02,6\n",
			"3 of 5 rows are invalid (nothing was changed)",
			[]client.FieldError{
				{Row: 3, Column: "prefix", Value: "1.2E+10", Message: "looks like a spreadsheet's scientific notation: format the column as text"},
				{Row: 4, Column: "price", Value: "0,0145", Message: "has a decimal comma, but other rows have a decimal point"},
				{Row: 5, Column: "first", Value: "-1", Message: "must be whole seconds from 0 to 65535"},
			},
		},
		{
			"doubles", "prefix,price\n44,1\n\n33,1\n44,2\n44,3\n", "2 of 4 rows are invalid (nothing was changed)",
			[]client.FieldError{
				{Row: 5, Column: "prefix", Value: "44", Message: "is already on row 2, with a different rate"},
				{Row: 6, Column: "prefix", Value: "44", Message: "is already on row 2, with a different rate"},
			},
		},
		{"currency", "Code,Rate (EUR)\n44,1\n", `the file has prices in EUR, but rate table "std" is in USD (nothing was changed)`, nil},
		{"no rows", "\ufeffPrefix, Price\n", "row 2: the file contains no rates (nothing was changed)", []client.FieldError{{Row: 2, Message: "the file contains no rates"}}},
		{"empty", "\n", "the file has no rows (nothing was changed)", nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			before := w.index
			_, err := w.admin.ImportRates(ctx, "std", []byte(tt.file), client.ImportQuery{})
			p := wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
			if p.Detail != tt.detail {
				t.Errorf("detail %q, want %q", p.Detail, tt.detail)
			}
			for i := range tt.errs {
				tt.errs[i].Location = fmt.Sprintf("row %d", tt.errs[i].Row)
				if c := tt.errs[i].Column; c != "" {
					tt.errs[i].Location += " column " + c
				}
			}
			if diff := cmp.Diff(tt.errs, p.Errors); tt.errs != nil && diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if w.index != before {
				t.Error("something was committed")
			}
		})
	}
}

func TestImportBounds(t *testing.T) {
	w := newWorld(t)
	token := w.token(client.RoleAdmin)
	w.must(&fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}})
	var file strings.Builder
	file.WriteString("prefix,price\n")
	for range 3000 {
		file.WriteString("x,1\n")
	}
	_, err := w.admin.ImportRates(t.Context(), "std", []byte(file.String()), client.ImportQuery{})
	p := wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
	if len(p.Errors) != 1000 || p.Detail != "3000 of 3000 rows are invalid (nothing was changed)" {
		t.Errorf("%d errors, %q", len(p.Errors), p.Detail)
	}
	res, body := w.request(http.MethodPost, "/api/v1/rate-tables/std/imports", token, carrier, "Content-Type", "text/csv")
	if res.StatusCode != http.StatusBadRequest || !strings.Contains(body, client.CodeKeyMissing) {
		t.Errorf("without a key: %s %s", res.Status, body)
	}
	big := `{"value":"` + strings.Repeat("x", 2<<20) + `"}`
	if res, body = w.request(http.MethodPut, "/api/v1/params/RING_TIME", token, big); res.StatusCode != http.StatusRequestEntityTooLarge || !strings.Contains(body, client.CodeTooLarge) {
		t.Errorf("two megabytes: %s %s", res.Status, body)
	}
}

// An import that removes more than a fifth of the prefixes needs explicit confirmation.
func TestImportRefusesLoss(t *testing.T) {
	w := newWorld(t)
	ctx, c := t.Context(), w.admin
	w.must(&fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}})
	file := "prefix,price\n"
	for i := 100; i < 150; i++ {
		file += fmt.Sprintf("%d,1\n", i)
	}
	if _, err := c.ImportRates(ctx, "std", []byte(file), client.ImportQuery{}); err != nil {
		t.Fatal(err)
	}
	one := []byte("prefix,price\n100,1\n")
	_, err := c.ImportRates(ctx, "std", one, client.ImportQuery{})
	if p := wants(t, err, http.StatusConflict, client.CodeConflict); !strings.HasPrefix(p.Detail, "the import would remove 49 prefixes from rate table") {
		t.Error(p.Detail)
	}
	if in, err := c.ImportRates(ctx, "std", one, client.ImportQuery{Mode: "update"}); err != nil || in.Rows != 50 || in.Unchanged != 50 {
		t.Errorf("%+v, %v", in, err)
	}
	if in, err := c.ImportRates(ctx, "std", one, client.ImportQuery{Accept: true}); err != nil || in.Rows != 1 || in.Removed != 49 {
		t.Errorf("%+v, %v", in, err)
	}
}

// Acknowledged rate changes stay in effect, in whatever order partial decks and single prices arrive, until a full deck
// replaces them. The response says when that will happen.
func TestAmendmentsKeepEachOther(t *testing.T) {
	w := newWorld(t)
	ctx, c := t.Context(), w.admin
	w.must(&fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}})
	day := func(d int) string { return fmt.Sprintf("%d-02-%02d", time.Now().Year()+1, d) }
	imported := func(mode, from, rows string) client.Import {
		t.Helper()
		out, err := c.ImportRates(ctx, "std", []byte("code,rate,effective date\n"+rows), client.ImportQuery{Mode: mode, From: from})
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	imported("replace", "", "4,9\n44,1\n45,1\n46,1\n")
	imported("update", day(11), "44,2\n")
	imported("close", day(4), "45,0\n")
	whole := imported("replace", day(20), "4,9\n44,5\n46,5\n")
	if out := imported("update", "", "47,3\n"); out.Until.Format(time.DateOnly) != day(20) {
		t.Errorf("it is said to hold until %v", out.Until)
	}
	if r, _, err := c.SetRate(ctx, "std", "46", client.RateChange{Price: 4 * billing.Par}); err != nil || r.Until.Format(time.DateOnly) != day(20) {
		t.Errorf("%+v, %v", r, err)
	}
	if out := imported("update", "", "46,6,"+day(25)+"\n"); !out.Pending || out.Previous != whole.Version || !out.Until.IsZero() {
		t.Errorf("an amendment of the list to come: %+v", out)
	}
	for d, want := range map[int]string{1: "1 1 4 3", 4: "1 9 4 3", 11: "2 9 4 3", 20: "5 9 5 9", 25: "5 9 6 9"} {
		var got []string
		for _, code := range []string{"44", "45", "46", "47"} {
			r, _, err := c.RateOf(ctx, "std", code, day(d))
			if got = append(got, strings.TrimSuffix(r.Price.String(), ".00")); err != nil || r.Assumed {
				t.Errorf("%+v, %v", r, err)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("on %s: %v, want %s", day(d), got, want)
		}
	}
	if r, _, err := c.RateOf(ctx, "std", "44", "2001-01-01"); err != nil || !r.Assumed {
		t.Errorf("before the oldest version: %+v, %v", r, err)
	}
}

func TestImportingTwiceKeepsTheWayBack(t *testing.T) {
	w := newWorld(t)
	ctx, c := t.Context(), w.admin
	w.must(&fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}})
	for _, price := range []string{"1", "2", "2"} {
		if _, err := c.ImportRates(ctx, "std", []byte("code,rate\n44,"+price+"\n"), client.ImportQuery{}); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := c.RollbackRates(ctx, "std", 0); err != nil {
		t.Fatal(err)
	}
	if r, _, err := c.RateOf(ctx, "std", "44", ""); err != nil || r.Price.String() != "1.00" {
		t.Errorf("%+v, %v", r, err)
	}
}

// Price changes start at midnight in the time zone of the table's calendar, both for single rates and for whole decks.
func TestRateChanges(t *testing.T) {
	w := newWorld(t)
	ctx, c := t.Context(), w.admin
	year := time.Now().Year() + 1
	day := func(d string) string { return fmt.Sprintf("%d-%s", year, d) }
	if _, _, err := c.PutCalendar(ctx, "de", client.CalendarSettings{
		Zone: "Europe/Berlin", Periods: []client.Period{{Name: "peak", Hours: "Mon-Fri 8:00-18:00"}}, Special: []client.SpecialDay{{Date: day("12-25")}},
	}); err != nil {
		t.Fatal(err)
	}
	k, _, err := c.Calendar(ctx, "de")
	if err != nil || k.Zone != "Europe/Berlin" || k.Periods[0].Hours != "mon-fri 08:00-18:00" || k.Special[0].As != "sun" {
		t.Errorf("%+v, %v", k, err)
	}
	layout := &client.DeckLayout{Dates: "day-month-year"}
	if _, _, err := c.PutRateTable(ctx, "std", client.RateTableSettings{Currency: "USD", Calendar: "de", Deck: layout}); err != nil {
		t.Fatal(err)
	}
	deck := fmt.Sprintf("Code,Rate,Effective Date\n44,0.01,\n44,0.02,01/07/%d\n", year)
	first, err := c.ImportRates(ctx, "std", []byte(deck), client.ImportQuery{Memo: "deck.csv"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.ImportRates(ctx, "std", []byte("Code,Rate\n44,0.05\n"), client.ImportQuery{From: day("08-01")}); err != nil {
		t.Fatal(err)
	}
	fee := billing.Amount(10_000)
	if r, _, err := c.SetRate(ctx, "std", "4420", client.RateChange{Price: price(t, 300), ConnectFee: &fee, Next: 6, From: day("06-01")}); err != nil || r.First != 6 || r.ConnectFee != fee {
		t.Errorf("%+v, %v", r, err)
	}
	if _, err := c.RemoveRate(ctx, "std", "4420", client.RateChange{From: day("06-02")}); err != nil {
		t.Error(err)
	}
	for at, want := range map[string]string{
		"": "44 0.01", day("05-31"): "44 0.01", day("06-01"): "4420 0.03", day("06-01 23:59"): "4420 0.03", day("06-02"): "44 0.01",
		day("07-01"): "44 0.02", day("06-30") + "T21:59:59Z": "44 0.01", day("06-30") + "T22:00:00Z": "44 0.02", day("08-01"): "44 0.05",
	} {
		r, _, err := c.RateOf(ctx, "std", "442071", at)
		if got := fmt.Sprint(r.Prefix, " ", r.Price); err != nil || got != want {
			t.Errorf("at %q: %s, %v, want %s", at, got, err, want)
		}
	}
	versions, err := c.RateVersions(ctx, "std")
	if err != nil || len(versions) != 2 || versions[0].State != "in-force" || versions[0].Changes != 1 || versions[0].Memo != "deck.csv" || versions[1].State != "to-come" {
		t.Errorf("%+v, %v", versions, err)
	}
	diff, err := c.RateDiff(ctx, client.RateDiffQuery{Table: "std", Old: versions[0].Version, New: versions[1].Version})
	if err != nil || len(diff.Items) != 2 || diff.Items[1].Prefix != "4420" || len(diff.Items[1].Old) != 1 || diff.Items[1].New != nil {
		t.Errorf("%+v, %v", diff, err)
	}
	if table, _, err := c.RollbackRates(ctx, "std", versions[1].Version); err != nil || table.Version != first.Version || table.Pending != 0 {
		t.Errorf("%+v, %v", table, err)
	}
	_, _, err = c.RollbackRates(ctx, "std", 0)
	wants(t, err, http.StatusConflict, client.CodeConflict)
	_, err = c.DeleteCalendar(ctx, "de")
	wants(t, err, http.StatusConflict, client.CodeConflict)
}

// A time zone is stored as its list of clock changes, and behaves the same as the named zone.
func TestZones(t *testing.T) {
	for _, name := range []string{"Europe/Berlin", "America/New_York", "Asia/Kolkata", "Australia/Lord_Howe", "America/Sao_Paulo", "UTC"} {
		location, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		start := time.Date(2026, 12, 22, 0, 0, 0, 0, time.UTC)
		z, err := ZoneOffsets(name, start)
		if err != nil {
			t.Fatal(err)
		}
		if back, err := core.ParseZone(z.String()); err != nil || !cmp.Equal(back, z) {
			t.Errorf("%s: %v", name, err)
		}
		for h := range 24 * 366 * 20 / 5 {
			at := start.Add(time.Duration(h) * 5 * time.Hour)
			_, offset := at.In(location).Zone()
			if got := z.At(core.Time(at.UnixMicro())); got != time.Duration(offset)*time.Second {
				t.Fatalf("%s at %s: %s", name, at, got)
			}
		}
	}
	if _, err := ZoneOffsets("Mars/Base", time.Now()); err == nil {
		t.Error("a zone that is not there")
	}
}
