package objects_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tandem/cmd/tandem/internal/objects"
)

const good = `
[[parameter]]
name = "SS_RING_TIMEOUT"
value = "40"

[[number_list]]
name = "whitelist"
numbers = ["13800138000"]

[[rate_table]]
id = "std"
currency = "USD"
rounding = { decimals = 4, mode = "half-up" }

[[account]]
id = "acme"
type = "customer"
currency = "USD"
credit = 500            # a number or a text, exact either way
max_spend = "0.000001"
advance_time = "1m"
max_duration = 7200
rate_table = "std"

[[mapping_gateway]]
id = "in"
account = "acme"
addrs = ["127.0.0.51"]
[mapping_gateway.rules]
callee_plan = [{ from = "00", to = "" }]

[[routing_gateway]]
id = "out"
account = "telco"
prefixes = ["86"]
min_profit = -0.0145

[[package]]
id = "p100"
currency = "USD"
price = 9.9
time = "100m"

[[topup]]
account = "acme"
amount = 0.1
key = "first"
`

func TestParse(t *testing.T) {
	got, err := objects.Parse("t.toml", []byte(good))
	if err != nil {
		t.Fatal(err)
	}
	lines := []string{fmt.Sprint(got.Parameters, got.TopUps)}
	for _, o := range got.Objects {
		named, err := o.Entity.Fields().Import(o.Settings)
		text, bad := json.Marshal(named.Export())
		if err != nil || bad != nil {
			t.Fatal(err, bad)
		}
		lines = append(lines, fmt.Sprintf("%s %s %s", o.Entity.Name(), o.ID, text))
	}
	want := []string{
		`[{SS_RING_TIMEOUT 40}] [{acme 0.10 first   }]`,
		`account acme {"advance_time":"1m0s","credit":"500.00","currency":"USD","max_duration":7200,"max_spend":"0.000001","rate_table":"std","type":"customer"}`,
		`mapping gateway in {"account":"acme","addrs":["127.0.0.51"],"rules":{"callee_plan":[{"from":"00"}]}}`,
		`number list whitelist {"numbers":["13800138000"]}`,
		`package p100 {"currency":"USD","price":"9.90","time":6000}`,
		`rate table std {"currency":"USD","rounding":{"decimals":4,"mode":"half-up"}}`,
		`routing gateway out {"account":"telco","min_profit":"-0.0145","prefixes":["86"]}`,
	}
	if d := cmp.Diff(want, lines); d != "" {
		t.Error(d)
	}
}

// The error for each invalid document must give the line and the problem.
func TestBadDocuments(t *testing.T) {
	tests := []struct{ name, old, new, want string }{
		{"unknown key", "credit =", "kredit =", "t.toml:19: account.kredit: unknown key\n"},
		{"comma", `"0.000001"`, `"0,000001"`, `t.toml:20`},
		{"seven decimals", `"0.000001"`, `"0.0000001"`, `t.toml:20`},
		{"duration", `"1m"`, `"soon"`, `must be a duration`},
		{"no id", `id = "in"`, ``, "t.toml:25: mapping_gateway.id: is required"},
		{"twice", `name = "whitelist"`, "name = \"a\"\n[[number_list]]\nname = \"a\"", `number_list: "a" is listed twice`},
		{"inner table", `from = "00"`, `form = "00"`, "t.toml:30: mapping_gateway.rules.callee_plan[0].form: unknown key"},
		{"inexact money", "credit = 500", "credit = 123456789012.123456", "t.toml:19: account.credit: must be a string"},
		{"digits as a number", `["86"]`, "[86]", "routing_gateway.prefixes[0]: must be a string"},
		{"update_only for a rate table", "[[rate_table]]", "[[rate_table]]\nupdate_only = ['note']", "rate_table.update_only: unknown key"},
		{"syntax", `id = "in"`, `id = in`, "t.toml:26"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, err := objects.Parse("t.toml", []byte(strings.Replace(good, tt.old, tt.new, 1)))
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got  %v\nwant %s", err, tt.want)
			}
		})
	}
}
