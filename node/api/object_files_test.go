package api

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (w *world) importFile(kind client.ObjectFiles, file string) (client.ObjectImport, error) {
	return w.admin.ImportObjects(w.t.Context(), kind, client.FileOf([]byte(file)), client.ObjectFileQuery{})
}

// fileKind imports and exports one kind of file.
type fileKind struct {
	load   func(w *world, file string) error
	export func(w *world) ([]byte, error)
	sample string
	wants  []string // parts of the sample's export
}

func objectKind(kind client.ObjectFiles, sample string, wants ...string) fileKind {
	return fileKind{
		func(w *world, file string) error { _, err := w.importFile(kind, file); return err },
		func(w *world) ([]byte, error) { return w.admin.ExportObjects(w.t.Context(), kind) },
		sample, wants,
	}
}

// TestExportsAreImportedUnchanged moves a sample of each kind of file to another cluster. It fails for an import that
// has no sample.
func TestExportsAreImportedUnchanged(t *testing.T) {
	kinds := map[string]fileKind{
		"import-dids": objectKind(client.DIDFiles, "Number;Monthly Fee;Note;\r\n+33 1 40 00 00 01;1,50;+33 block;\r\n;;;\r\n33140000002;1,250;\"''=a;@b\";\r\n",
			"33140000001,free,", ",'+33 block,", ",1.50,", ",1.25,", `"''=a;'@b"`),
		"import-phones": objectKind(client.PhoneFiles, "Phone\tCustomer account\tpassword\taliases\tlock_out\tinbound_callee_plan\n"+
			"33140000003\tacme\tquiet-harbour-71\t33140000004,33140000005\tYes\t33:0\n", "33140000003,acme,", `"33140000004,33140000005"`, ",true,", "33:0"),
		"import-areas": objectKind(client.AreaFiles, "Our areas\nID,Prefixes,Type,Name\nbosch,3173,Fixed,'s-Hertogenbosch – centre\nexport,\"33890,33891\",PREMIUM,-\n",
			",'s-Hertogenbosch – centre,", `export,"33890,33891",premium,`),
		"import-exchange-rates": objectKind(client.ExchangeRateFiles, "currency,value,changes\nEUR,1.085,2030-01-01=1.1\nIDR,6.1e-05,\n", "EUR,1.085,2030-01-01", "IDR,0.000061,"),
		"import-numbers": {
			func(w *world, file string) error {
				if _, _, err := w.admin.PutNumberTable(w.t.Context(), "ported", client.NumberTableSettings{}, client.IfNew); err != nil {
					return err
				}
				_, _, err := w.admin.ImportNumbers(w.t.Context(), "ported", "replace", client.FileOf([]byte(file)), client.FileLayout{})
				return err
			},
			func(w *world) ([]byte, error) { return w.admin.ExportNumbers(w.t.Context(), "ported") },
			"0331;007\n10-20;1\n33*\n192.0.2.0/24\n2001:db8::/32", []string{"0331,007", "10-20,1", "33*,", "192.0.2.0/24,", "2001:db8::/32,"},
		},
		"import-networks": {
			func(w *world, file string) error {
				if res, body := w.request(http.MethodPost, client.Prefix+"/network-lists/feed/imports", w.token(client.RoleAdmin), file); res.StatusCode != http.StatusOK {
					return errors.New(body)
				}
				return nil
			},
			func(w *world) ([]byte, error) {
				_, file := w.request(http.MethodGet, client.Prefix+"/network-lists/feed/export", w.token(client.RoleAdmin), "")
				return []byte(file), nil
			},
			"; a feed\n2001:db8::1 # exit\n203.0.113.0/255.255.255.0 ; SBL1\n2001:db8:1::/48\n192.0.2.7",
			[]string{"192.0.2.7", "203.0.113.0/24", "2001:db8::1", "2001:db8:1::/48"},
		},
		"import-rates": {
			func(w *world, file string) error {
				_, err := w.admin.ImportRates(w.t.Context(), "retail", []byte(file), client.ImportQuery{Accept: true})
				return err
			},
			func(w *world) ([]byte, error) {
				file, _, err := w.admin.ExportRates(w.t.Context(), "retail")
				return file, err
			},
			strings.Join(client.RateColumns[:8], ",") + "\n3173,'s-Hertogenbosch – centre,0.01,0,60,60,0,0\n33,'+33 all,0.00005,0,1,1,0,0\n",
			[]string{",'s-Hertogenbosch – centre,", ",'+33 all,0.00005,"},
		},
	}
	from, to := newWorld(t), newWorld(t)
	from.business()
	to.business()
	_, document := from.request(http.MethodGet, client.Prefix+"/openapi.json", from.token(client.RoleAdmin), "")
	if n := strings.Count(strings.ReplaceAll(document, " ", ""), `"operationId":"import-`); n != len(kinds) {
		t.Errorf("the API has %d imports, but there are %d samples", n, len(kinds))
	}
	for name, k := range kinds {
		if err := k.load(from, k.sample); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		file, err := k.export(from)
		for _, want := range k.wants {
			if err != nil || !strings.Contains(string(file), want) {
				t.Errorf("%s: the export lacks %s: %s, %v", name, want, file, err)
			}
		}
		err = k.load(to, string(file))
		if again, _ := k.export(to); err != nil || string(again) != string(file) {
			t.Errorf("%s: %v\n%s\ncomes back as\n%s", name, err, file, again)
		}
	}
}

func TestWrongObjectFilesChangeNothing(t *testing.T) {
	w := newWorld(t)
	w.business()
	phones, valid, areas := "number,account,user,aliases,password\n", "", "id,prefixes\n"
	long := make([]string, core.MaxPrefixes) // five such lists do not fit into one command
	for i := range long {
		long[i] = fmt.Sprintf("4490%028d", i)
	}
	for i := range 3 * concurrentPuts {
		phones += fmt.Sprintf("%d,acme,,,\n", 5000+i)
		valid += fmt.Sprintf("%d,acme,,,,,\n", 5000+i)
		areas += fmt.Sprintf("a%d,%d\n", i, 3310+i)
	}
	for kind, file := range map[client.ObjectFiles]string{
		client.PhoneFiles: "number,account,user,monthly_max,lock_out,deny_callee\n100,acme,ann,50,true,\"3389,4490\"", client.AreaFiles: "id,prefixes\nlyon,334",
	} {
		if _, err := w.importFile(kind, file); err != nil {
			t.Fatal(err)
		}
	}
	index := func() (n uint64) { w.View(func(st *fsm.State) { n = st.Index() }); return n }
	before := index()
	for _, c := range []struct {
		kind       client.ObjectFiles
		file, want string
	}{
		{client.PhoneFiles, phones + "5000,acme,,,", "line 50: the number 5000 is used twice"},
		{client.PhoneFiles, phones + "6000,acme,,5001,", "the number 5001 is used twice"},
		{client.PhoneFiles, phones + "6000,acme,5001,,", "the user name 5001 is used twice"},
		{client.PhoneFiles, phones + "6000,acme,ann,,", "already uses the username"},
		{client.PhoneFiles, phones + "6000,acme,,100,", "belongs to another phone"},
		{client.PhoneFiles, phones + "6000,nobody,,,", `account "nobody" not found`},
		{client.PhoneFiles, phones + "6000,telco,,,", "line 50"},
		{client.PhoneFiles, phones + "6000,acme,,,short", "line 50: password"},
		{client.PhoneFiles, phones + "6000,acme", "the row has 2 columns"},
		{client.PhoneFiles, phones + "6E+03,acme,,,", "scientific"},
		{client.PhoneFiles, "number\n6000", "account"},
		{
			client.PhoneFiles, "number,account,allow_callee,deny_callee,allow_caller,deny_caller,deny_forwarder\n" + valid +
				"6000,acme" + strings.Repeat(`,"`+strings.Join(long, ",")+`"`, 5), "line 50: the row is too large",
		},
		{client.PhoneFiles, "number,lock_out\n100,", "does not lift"},
		{client.PhoneFiles, "number,deny_callee\n100,4490", "does not lift"},
		{client.PhoneFiles, "number,monthly_max\n100,", "does not lift"},
		{client.AreaFiles, areas + "b,3310", "the prefix 3310 is used twice"},
		{client.AreaFiles, areas + `b,"4,915"`, "thousands separators"},
		{client.AreaFiles, areas + "Total,160008", "a sum of the other rows"},
		{client.AreaFiles, areas + "b,334", `area "lyon" already has`},
		{client.AreaFiles, "id,prefixes,colour\nb,335,red", `column "colour" is unknown`},
		{client.ExchangeRateFiles, "currency;value\nEUR;1,085", "could be a decimal or a thousands separator"},
		{client.ExchangeRateFiles, "currency;value\nEUR;1.085", "could be a decimal or a thousands separator"},
		{client.ExchangeRateFiles, "currency,value\nGBP,1.2\nEUR,1,08", `line 3: "08" is in column 3`},
		{client.ExchangeRateFiles, "currency,value\nGBP,1.2\nEUR,", "line 3: value: is required"},
		{client.ExchangeRateFiles, "currency\nEUR", "must be above zero"},
		{client.DIDFiles, "number,note\n33140000001,B\xfcro", "line 2 is not UTF-8 text"},
	} {
		for _, dry := range []bool{true, false} {
			_, err := w.admin.ImportObjects(t.Context(), c.kind, client.FileOf([]byte(c.file)), client.ObjectFileQuery{DryRun: dry})
			if err == nil || !strings.Contains(err.Error(), c.want) || index() != before {
				t.Errorf("%q (dry run: %t): %v, want %s and no change", c.file[max(len(c.file)-40, 0):], dry, err, c.want)
			}
		}
	}
	_, err := w.as(client.RoleViewer).ImportObjects(t.Context(), client.PhoneFiles, client.FileOf([]byte(phones)), client.ObjectFileQuery{})
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
	for _, fresh := range []int{3 * concurrentPuts, 0} {
		before = index()
		if done, err := w.importFile(client.PhoneFiles, phones); err != nil || done.New != fresh || index()-before != uint64(fresh) {
			t.Errorf("%+v, %v; want %d new phones and as many commands", done, err, fresh)
		}
	}
}

// A dry run applies the commands of the import to a copy of the state, also while the node has another dry run.
func TestDryRunOfObjectFiles(t *testing.T) {
	var log strings.Builder
	w := newWorldAt(t, fsm.Level, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	w.business()
	err := w.admin.DryRun(t.Context(), func(inside *client.Client) error {
		for kind, file := range map[client.ObjectFiles]string{
			client.PhoneFiles: "number,account\n100,acme", client.AreaFiles: "id,prefixes\nlyon,334",
			client.ExchangeRateFiles: "currency,value\nEUR,1.08", client.DIDFiles: "number,account,setup_fee\n33140000001,acme,1",
		} {
			before, dry := w.index, client.ObjectFileQuery{DryRun: true}
			done, err := w.admin.ImportObjects(t.Context(), kind, client.FileOf([]byte(file)), dry)
			if err != nil || !done.DryRun || done.Rows != 1 || done.New != 1 || done.Index != before || w.index != before {
				t.Errorf("%s: %+v, %v; %d commands were committed", kind, done, err, w.index-before)
			}
			_, err = inside.ImportObjects(t.Context(), kind, client.FileOf([]byte(file)), dry)
			wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
		}
		return nil
	})
	if err != nil || !strings.Contains(log.String(), `msg="change requested" dry_run=true`) {
		t.Errorf("%v; the DIDs were not imported into a copy:\n%s", err, &log)
	}
	if w.must(&fsm.Tick{}); w.state.Viewed() {
		t.Error("a dry run has not released its view of the state")
	}
}

func TestImportKeepsWhatHasNoColumn(t *testing.T) {
	w := newWorld(t)
	w.business()
	for _, file := range []string{"number,account,password,max_calls\n100,acme,quiet-harbour-71,2", "number,password,monthly_fee\n100,,5"} {
		if _, err := w.importFile(client.PhoneFiles, file); err != nil {
			t.Fatal(err)
		}
	}
	if p, _, err := w.admin.Phone(t.Context(), "100"); err != nil || !p.HasPassword || p.MaxCalls != 2 || p.MonthlyFee.String() != "5.00" {
		t.Errorf("%+v, %v", p, err)
	}
	for _, value := range []string{"1.08", "1.1", "1.1"} {
		if _, err := w.importFile(client.ExchangeRateFiles, "currency,rate\nEUR,"+value); err != nil {
			t.Fatal(err)
		}
	}
	x, _, err := w.admin.ExchangeRate(t.Context(), "EUR")
	if err != nil || x.Value.String() != "1.08" || len(x.Changes) != 1 || x.Current.String() != "1.10" || x.Changes[0].From.After(time.Now()) {
		t.Errorf("a new rate must apply from now on: %+v, %v", x, err)
	}
}

// Nodes of level 1 reject an import profile that names an encoding.
func TestEncodingIsSavedWithTheProfile(t *testing.T) {
	file := []byte("name,code,rate\nR\xe9union,262,0.1\n")
	for level, saved := range map[uint16]bool{core.MinLevel: false, uint16(core.LevelDeckEncoding): true} {
		w := newWorldAt(t, level, func(*Config) {})
		w.business()
		load := func(l *client.DeckLayout) error {
			_, err := w.admin.ImportRates(t.Context(), "retail", file, client.ImportQuery{Mode: "update", Layout: l})
			return err
		}
		if err := load(nil); err == nil || !strings.Contains(err.Error(), "line 2 is not UTF-8") {
			t.Errorf("level %d, without an encoding: %v", level, err)
		}
		if err := load(&client.DeckLayout{Encoding: "windows-1252"}); err != nil {
			t.Fatal(err)
		}
		if err := load(nil); (err == nil) != saved {
			t.Errorf("level %d, the next deck: %v", level, err)
		}
		_, _, err := w.admin.PatchRateTable(t.Context(), "wholesale", client.Patch{"deck": map[string]any{"encoding": "gbk"}})
		if (err == nil) != saved {
			t.Errorf("level %d, setting the profile: %v", level, err)
		}
	}
}

func TestRepeatedImportIsUnchanged(t *testing.T) {
	w := newWorld(t)
	for _, want := range []string{client.OutcomeApplied, client.OutcomeUnchanged} {
		res, body := w.request(http.MethodPost, client.Prefix+"/areas/file/import", w.token(client.RoleAdmin), "id,prefixes\nberlin,4930\n")
		if got := res.Header.Get(client.HeaderOutcome); got != want {
			t.Errorf("the outcome is %q, want %q: %s", got, want, body)
		}
	}
}
