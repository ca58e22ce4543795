package migrate

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tandem/cmd/tandem/internal/objects"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/node/client"
	"tandem/node/client/vos"
)

// business is a database without findings. Each line has a table, the ID of a row, and values.
const business = `
e_feerategroup 1 name=sell
e_feerate 1 feerategroup_id=1 areacode=4 fee=0.01 period=60
e_feerate 2 feerategroup_id=1 areacode=44 fee=0.002 period=6
e_customer 1 account=acme feerategroup_id=1
e_customer 2 account=telco type=2
e_limit_e164_group 1 name=bad
e_limit_e164 1 limit_e164_group_id=1 e164=4490
e_gatewaymapping 1 name=in customer_id=1 remoteips=192.0.2.1
e_gatewaymappingsetting 1 gatewaymapping_id=1 calleelimite164groups=bad
e_gatewayrouting 1 name=out clearingcustomer_id=2 remoteips=192.0.2.2 protocol=1
e_gatewayroutingsetting 1 gatewayrouting_id=1
e_phone 1 e164=8001 customer_id=1 password=x7-Kq2-mw9
e_phonesetting 1 phone_id=1
e_suite 1 name=month rentperiod=1 renttype=1 rentfee=5
e_suiteorder 1 suite_id=1 customer_id=1
`

// translated returns the plan of the business after some changes, which are lines separated by semicolons. It checks
// that "tandem apply" can read the plan's files.
func translated(t *testing.T, changes string, accept ...string) *Plan {
	t.Helper()
	return translatedWith(t, changes, Options{Accept: accept})
}

func translatedWith(t *testing.T, changes string, o Options) *Plan {
	t.Helper()
	o.Currency, o.Deny = "USD", []string{"bad"}
	rows := map[string]map[string]string{}
	for line := range strings.Lines(business + strings.ReplaceAll(changes, ";", "\n")) {
		if words := strings.Fields(line); len(words) > 2 {
			key := words[0] + " " + words[1]
			if rows[key] == nil {
				rows[key] = map[string]string{"id": words[1]}
			}
			for _, word := range words[2:] {
				name, text, _ := strings.Cut(word, "=")
				rows[key][name] = text
			}
		}
	}
	s := Snapshot{}
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		table, r := strings.Fields(key)[0], &row{read: make([]bool, len(rows[key]))}
		for name, text := range rows[key] {
			r.columns, r.cells = append(r.columns, newColumn(table, name, !strings.HasSuffix(name, "prefixes"))), append(r.cells, text)
		}
		s[table] = append(s[table], r)
	}
	p, dir := Translate(s, o), t.TempDir()
	if err := p.Write(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := objects.Load(filepath.Join(dir, "objects.toml")); err != nil {
		t.Fatalf("%s: %v", changes, err)
	}
	return p
}

var disabling = []struct{ changes, accept, disabled string }{
	{"e_customer 1 future=0 memo=hello; e_user 1 name=admin", "", ""},
	{"e_customer 1 future=3", "", "acme in 8001"},
	{"e_customer 1 future=3", "e_customer.future=3", ""},
	{"e_customer 1 future=3", "e_customer.future=4", "acme in 8001"},
	{"e_customer 1 limitmoney=-5", "e_customer.limitmoney", "acme in 8001"},
	{"e_customer 1 money=1e300", "", "acme in 8001"},
	{"e_customer 1 customer_id=1", "", "acme in 8001"},
	{"e_customer 1 type=1", "", "acme in 8001"},
	{"e_customer 3 account=acme", "", "acme acme in 8001"},
	{"e_customer 2 feerategroup_id=9", "", "telco out"},
	{"e_future 1 rule=1", "", "acme in 8001"},
	{"e_system_limit_e164 1 e164=1", "", "acme in 8001"},
	{"e_feerategroup 1 fakeminute=0", "", ""},
	{"e_feerategroup 1 fakeminute=60", "", ""},
	{"e_feerategroup 1 fakeminute=55", "", "sell acme in 8001"},
	{"e_feerategroup 1 fakeminute=55", "e_feerategroup.fakeminute=55", ""},
	{"e_feerate 2 areacode=44x", "", "sell acme in 8001"},
	{"e_feerate 2 feeprefix=44", "", "sell acme in 8001"},
	{"e_limit_e164 1 e164=449*", "e_limit_e164.e164", "bad in"},
	{"e_limit_e164_group 2 name=other; e_phonesetting 1 callerlimite164groups=other", "", "8001"},
	{"e_phonesetting 1 calloutcalleeprefixes=00", "", "8001"},
	{"e_phone 1 password=secret", "", "8001"},
	{"e_gatewaymapping 1 calllevel=4", "", "in"},
	{"e_gatewaymapping 1 capacity=0", "", "in"},
	{"e_gatewaymapping 2 name=twin customer_id=1 remoteips=192.0.2.1/32", "", "in twin"},
	{"e_gatewaymappingsetting 1 calloutcalleeprefixes=9? calloutcalleeprefixesallow=0", "", "in"},
	{"e_gatewaymappingsetting 1 gatewaymapping_id=7", "", "in"},
	{"e_gatewayroutingsetting 1 rewriterulesincallee=4:abc", "", "out"},
	{"e_gatewayroutingsetting 1 maxcalldurationlower=50 maxcalldurationupper=60 calleeallowlength=2048", "", ""},
	{"e_suite 1 rentperiod=3", "", "suite-1 acme in 8001"},
	{"e_suiteorder 1 rentpercent=120", "", "acme in 8001"},
}

func TestWhatIsNotUnderstoodIsDisabled(t *testing.T) {
	for _, tt := range disabling {
		p := translated(t, tt.changes, tt.accept)
		var names []string
		for _, o := range p.objects {
			if !o.written() || o.settings["disabled"] == true && o.settings["note"] == vos.NoteDisabled ||
				o.settings["lock_out"] == true || o.settings["note"] == noteDisabled {
				names = append(names, o.name)
			}
		}
		if got := strings.Join(names, " "); got != tt.disabled || strings.Contains(string(p.findingsFile()), "secret") {
			t.Errorf("%s: disabled %q, want %q\n%s", tt.changes, got, tt.disabled, p.findingsFile())
		}
	}
}

func FuzzTranslate(f *testing.F) {
	for _, tt := range disabling {
		f.Add(tt.changes)
	}
	f.Fuzz(func(t *testing.T, changes string) { translated(t, changes) })
}

const private = "e_feerategroup 2 isprivate=1; e_customer 1 feerategroupprivate_id=2; e_feerate 3 feerategroup_id=2 areacode=44 fee=0.5 period=60"

func TestRatesNeverFallBack(t *testing.T) {
	const update = "e_feerate_update 1 feerategroup_id=1 areacode=44 fee=0.3 period=60 "
	for changes, want := range map[string]string{
		"":                         "0.02",
		private:                    "0.50",
		"e_feerate 2 locktype=1":   "locked",
		"e_feerate 2 tax=0.1":      "locked",
		"e_feerate 2 fee=":         "locked",
		"e_feerate 2 period=0":     "locked",
		"e_feerate 2 period=65536": "locked",
		"e_feerate 1 areacode=44":  "locked",

		"e_feerate 1 areacode=; e_feerate 2 areacode=0044": "0.01",
		"e_feeratesection 1 feerate_id=2 fee=1 time=0":     "locked",
		update + "updatetype=0 udpatetime=1700000000000":   "0.30",
		update + "updatetype=1 udpatetime=1700000000000":   "locked",
		update + "updatetype=1 udpatetime=1900000000000":   "0.02",
	} {
		p := translated(t, changes, "e_feerate_update.updatetype=0")
		if p.accounts["1"].disabled {
			t.Errorf("%s:\n%s", changes, p.findingsFile())
			continue
		}
		r, _ := p.accounts["1"].rates.prices.find([]string{"4420"}, 1_800_000_000)
		got := r.Price.String()
		if r.Kind == rates.KindLocked {
			got = "locked"
		}
		if got != want {
			t.Errorf("%s: %s, want %s", changes, got, want)
		}
	}
}

func TestLimits(t *testing.T) {
	d := Database{sizes: map[string]uint64{"e_feerate": maxRows + 1}}
	if _, err := d.Read(t.Context(), Options{}); !errors.Is(err, errTooLarge) {
		t.Error(err)
	}
	p := translated(t, private)
	if p.merged = maxRows; p.ratesOf(p.accounts["1"]) != nil {
		t.Error("too many rates were merged")
	}
}

// A cluster that has forgotten all payments must not get a second transfer.
func TestExpiredPayments(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			t.Errorf("%s %s", r.Method, r.URL)
		}
		io.WriteString(w, `{"id": "acme", "type": "customer", "locked": true, "items": []}`)
	}))
	defer server.Close()
	c, err := client.New(client.Config{Addrs: []string{server.URL}, Token: "token"})
	if err != nil {
		t.Fatal(err)
	}
	x := transfer{departure: departure{name: "acme", balance: 5}}
	if err := x.prepare(t.Context(), c, nil, nil, MoveOptions{Again: true}); err == nil || !x.done {
		t.Errorf("a moved account can move again: %v", err)
	}
	x.account.Note = fmt.Sprintf(noteMoving, 1)
	if err := x.pay(t.Context(), c, 1+ledger.MaxPayments/4); err == nil || !strings.Contains(err.Error(), "expired") {
		t.Errorf("an old move was resumed: %v", err)
	}
}

func TestRecheck(t *testing.T) {
	paid := client.PaymentRecord{Number: 1, Amount: 90_000_000}
	x := transfer{departure: departure{balance: -100_000}}
	if err := x.compare(paid); !strings.Contains(fmt.Sprint(err), "book -0.10") {
		t.Errorf("a late fee after the balance was set to zero: %v", err)
	}
	paid.UndoneBy, x.balance = 2, paid.Amount
	if err := x.compare(paid); !strings.Contains(fmt.Sprint(err), "reversed") {
		t.Errorf("a reversed transfer: %v", err)
	}
}
