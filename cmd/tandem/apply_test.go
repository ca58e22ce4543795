package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/objects"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/lists"
	"tandem/node/call/passport/passporttest"
	"tandem/node/client"
	"tandem/node/monitor"
)

const describedBusiness = `
parameter = [{name = "API_RATE_LIMIT", value = "10000"}, {name = "TIME_ZONE", value = "Europe/Berlin"}]
number_list = [{name = "whitelist", numbers = ["4401"]}, {name = "barred", numbers = ["4402"]}]
rate_table = [{id = "std", currency = "USD"}]
account = [
	{id = "acme", type = "customer", currency = "USD", rate_table = "std", block_callee = ["4490"], time_zone = "Europe/Paris"},
	{id = "north", type = "customer", currency = "USD", is_reseller = true},
	{id = "telco", type = "carrier", currency = "USD"},
]
fraud_rule = [{id = "dear", high_risk = true}]
mapping_gateway = [{id = "in", account = "acme", addrs = ["192.0.2.1"]}]
routing_gateway = [{id = "out", account = "telco", addrs = ["192.0.2.2"], prefixes = ["44"]}]
phone = [{number = "1001", account = "acme"}]
user = [{id = "olga", role = "viewer"}]
`

const manualChanges = `gateway set out --max-calls 7
	gateway create spare --role mapping --account acme --addrs 192.0.2.99
	gateway group create uncovered
	gateway set in --deny-callee 33 --max-cps 3
	account set acme --locked --block-callee 4490,4491
	rate table create a-table --currency USD
	account create a-dealer --type customer --currency USD --is-reseller --rate-table a-table
	account create z-dealer --type customer --currency USD --is-reseller
	account create m-shop --type customer --currency USD --reseller z-dealer
	account create rich --type customer --currency USD
	account topup rich 5
	account create spent --type customer --currency USD
	account topup spent 5
	account adjust spent --memo gone -- -5
	gateway create rich-in --role mapping --account rich --addrs 192.0.2.98
	rate table create old --currency USD
	rate set old 44 0.1
	fraud rule create watch --max-parallel 2
	user create root --role admin --password correct-horse-7
	user create temp --role viewer
	param set DID_REST_DAYS 7`

func driftSandbox(t *testing.T) *sandbox {
	s := newSandbox(t, true)
	s.write(map[string]string{"f": describedBusiness})
	s.must("apply -f f\napply -f f --dry-run --exit-code")
	return s
}

// differences returns the steps of a command that are not "unchanged".
func (s *sandbox) differences(line string) (rows []string) {
	var steps []objects.Step
	s.check(json.Unmarshal([]byte(s.output(line+" -o json", 0)), &steps))
	for _, step := range steps {
		row := fmt.Sprint(step.Action, " ", step.Kind, " ", step.ID)
		for _, c := range step.Changes {
			row += " " + c.Name
		}
		if step.Action != objects.Unchanged {
			rows = append(rows, row)
		}
	}
	return rows
}

func TestDriftAndPrune(t *testing.T) {
	s := driftSandbox(t)
	s.must(manualChanges)
	s.write(map[string]string{"more": `number_list = [{name = "whitelist", numbers = ["4403"]}, {name = "barred", numbers = ["4404"]}]`})
	reseller, portal := s.tenantToken(access.RoleReseller, "north"), s.tenantToken(access.RolePortal, "acme")
	s.must("apply -f more\naccount create north.shop --type customer --currency USD --reseller north --token " + reseller +
		"\nphone set 1001 --do-not-disturb --forward-busy 4420 --token " + portal)
	before := s.objects()
	out := s.output("apply -f f --dry-run", 0)
	for _, want := range []string{"max_calls 7 is not in the files", "spare", "block_callee entries 4491", "left alone: 3"} {
		if !strings.Contains(out, want) || strings.Contains(out, "north") || strings.Contains(out, "uncovered") {
			t.Errorf("want %q in:\n%s", want, out)
		}
	}
	s.output("apply -f f --dry-run --exit-code", cli.ExitDrift)
	planned := s.differences("apply -f f --dry-run --prune")
	if out := s.output("apply -f f --prune", cli.ExitRefused); !strings.Contains(out, "last administrator") || len(s.changesSince(before)) > 0 {
		t.Errorf("without --plan: %v\n%s", s.changesSince(before), out)
	}
	removed := []string{
		"removed user temp", "removed mapping gateway spare", "removed mapping gateway rich-in", "removed mapping gateway in max_cps",
		"removed routing gateway out max_calls", "removed account m-shop", "removed account a-dealer", "removed rate table a-table",
		"removed number list whitelist numbers entries", "removed account z-dealer",
	}
	kept := []string{
		"kept parameter DID_REST_DAYS value", "kept mapping gateway in deny_callee", "kept account acme locked", "kept account acme block_callee entries",
		"kept number list barred numbers entries", "kept fraud rule watch", "kept account spent", "kept account rich", "kept rate table old", "kept user root",
	}
	done := s.differences("apply -f f --prune --plan " + s.prunePlan("f"))
	if d := cmp.Diff(append(removed, kept...), done); d != "" || len(planned) != len(done) {
		t.Errorf("planned: %q\n%s", planned, d)
	}
	if d := cmp.Diff(kept, s.differences("apply -f f --prune")); d != "" {
		t.Errorf("the second run:\n%s", d)
	}
	after := s.objects()
	for name, want := range map[string]bool{
		`mapping gateway "spare"`: false, `routing gateway "out" max_calls`: false, `account "z-dealer"`: false,
		`account "north.shop"`: true, `phone "1001" forward_busy`: true, `gateway group "uncovered"`: true, `account "acme" locked`: true,
	} {
		if _, has := after[name]; has != want {
			t.Errorf("%s exists: %t", name, has)
		}
	}
	if list := after[`number list "whitelist" numbers`]; !strings.HasPrefix(list, "4401 ") {
		t.Errorf("the white list has %s", list)
	}
}

func (s *sandbox) prunePlan(file string) string {
	_, plan, _ := strings.Cut(s.output("apply --prune -f "+file, cli.ExitRefused), "repeat with --plan ")
	return strings.TrimSpace(plan)
}

func TestPruneRemovesOnlyWhatWasListed(t *testing.T) {
	s := driftSandbox(t)
	s.must("gateway set out --max-calls 7\nuser create temp --role viewer")
	for _, later := range []string{"user create new --role viewer", "gateway set out --max-calls 8", "user set temp --name Tom"} {
		plan := s.prunePlan("f")
		s.must(later)
		before := s.objects()
		s.output("apply -f f --prune --yes", cli.ExitRefused)
		if out := s.output("apply -f f --prune --yes --plan "+plan, cli.ExitRefused); !strings.Contains(out, "differ") || len(s.changesSince(before)) > 0 {
			t.Errorf("after %s: %v\n%s", later, s.changesSince(before), out)
		}
	}
	plan := s.prunePlan("f")
	if out := s.output("apply -f f --prune --dry-run", 0); !strings.Contains(out, "plan: "+plan) {
		t.Error(out)
	}
	s.must("apply -f f --prune --plan " + plan + "\napply -f f --dry-run --exit-code")
}

func TestPruneKeeps(t *testing.T) {
	const files = `
number_list = [
	{name = "emergency", numbers = ["112"]}, {name = "both", numbers = ["4401"], groups = ["g"]}, {name = "mixed", numbers = ["4401"]},
	{name = "dno", numbers = ["4401"]}, {name = "white", numbers = ["4401"], groups = ["g"]},
]
number_group = [{id = "g", prefixes = ["33"]}]
calendar = [{id = "work", zone = "UTC"}]
DID = [{number = "4420794601"}]
account = [
	{id = "a", type = "customer", currency = "USD", callee_whitelist = "both", caller_whitelist = "dno"},
	{id = "b", type = "customer", currency = "USD", callee_blacklist = "both", caller_whitelist = "white"},
	{id = "c", type = "customer", currency = "USD", callee_whitelist = "mixed", caller_blacklist = "mixed"},
]
mapping_gateway = [{id = "trunk", account = "a", addrs = ["192.0.2.0/24"]}]
phone = [{number = "1001", account = "a"}]
user = [{id = "olga", role = "viewer"}]
identity_provider = [{id = "corp", issuer = "https://id.example.com", client_id = "x", groups = [{group = "staff", role = "viewer"}], console_urls = ["https://sw.example.com/"]}]
`
	const byHand = `
number_list = [
	{name = "emergency", numbers = ["110"]}, {name = "both", numbers = ["4402"]}, {name = "mixed", numbers = ["4402"]},
	{name = "dno", numbers = ["4402"]}, {name = "white", numbers = ["4402"]},
]
number_group = [{id = "g", prefixes = ["34"]}]
calendar = [{id = "work", special = [{date = "2040-12-25"}]}]
DID = [{number = "4420794601", gone = true, fees_from = "2040-01-01T00:00:00Z", currency = "USD", monthly_fee = "1"}]
account = [{id = "a", taxes = [{percent = "19"}], language = "de"}]
mapping_gateway = [
	{id = "trunk", profile = {srtp = "on", codecs = "PCMA"}}, {id = "inside", account = "b", addrs = ["192.0.2.7"]},
	{id = "off", account = "b", addrs = ["198.51.100.7"], disabled = true}, {id = "spare", account = "b", addrs = ["198.51.100.8"]},
]
phone = [{number = "1001", monthly_fee = "5"}, {number = "1002", account = "a", lock_in = true}]
user = [{id = "sso", role = "viewer", identity_provider = "corp"}, {id = "left", role = "viewer", disabled = true}]
trust_list = [{id = "country", disabled = true}]
`
	s := newSandbox(t, true)
	trust := fmt.Sprintf("trust_list = [{id = 'country', certificates = %q}]", passporttest.NewRoot("root").PEM())
	names := strings.NewReplacer("dno", lists.DoNotOriginate)
	s.write(map[string]string{"f": names.Replace(files) + trust, "g": names.Replace(byHand)})
	s.must("apply -f f\napply -f g")
	rows := s.differences("apply -f f --prune --plan " + s.prunePlan("f"))
	removed := slices.DeleteFunc(slices.Clone(rows), func(row string) bool { return strings.HasPrefix(row, "kept ") })
	slices.Sort(removed)
	want := []string{"removed account a language", "removed mapping gateway spare", "removed number list white numbers entries"}
	if d := cmp.Diff(want, removed); d != "" || len(rows)-len(removed) != 19 {
		t.Errorf("%s\n%s", strings.Join(rows, "\n"), d)
	}
}

func (s *sandbox) tenantToken(role, account string) string {
	made := client.NewCredential()
	token := &access.Token{ID: made.ID, Name: role, Role: role, Hash: made.Hash(), Reseller: account}
	if role == access.RolePortal {
		token.Reseller, token.Account = "", account
	}
	s.commit(&fsm.Put{Record: token})
	return made.String()
}

// What has changed between the plan and its execution stays, and the run fails.
func TestPruneStopsAtLaterChanges(t *testing.T) {
	for _, later := range []string{"gateway set spare --max-calls 1", "gateway set out --max-calls 8", "account topup empty 1"} {
		s := driftSandbox(t)
		s.must("gateway set out --max-calls 7\ngateway create spare --role mapping --account acme --addrs 192.0.2.99\naccount create empty --type customer --currency USD")
		c, err := client.New(client.Config{Addrs: []string{s.url}, Token: s.tokens[client.RoleAdmin]})
		s.check(err)
		doc, err := objects.Load("f")
		s.check(err)
		drift, err := objects.Survey(t.Context(), c, []objects.Document{doc})
		s.check(err)
		s.check(drift.Plan(t.Context(), c, []objects.Document{doc}, objects.Options{}))
		s.must(later)
		if err := drift.Prune(t.Context(), c, objects.Options{}); err == nil || !strings.Contains(err.Error(), strings.Fields(later)[2]) {
			t.Errorf("after %s: %v", later, err)
		}
	}
}

func TestSecretReferences(t *testing.T) {
	s := driftSandbox(t)
	s.env = map[string]string{"PIN": "correct-horse-7", "NESTED": "${PIN}", "HOOK": "https://example.com/T0PSECRET"}
	s.write(map[string]string{
		"plain": "correct-horse-7", "windows": "\ufeffcorrect-horse-7\r\n", "empty": "\n", "phones.csv": "number,account,password\n1001,acme,${PIN}\n",
		"wide": "\xff\xfe" + strings.Join(strings.Split("correct-horse-7\r\n", ""), "\x00") + "\x00",
	})
	// Nodes do not write a password that they already have, which shows that a reference has the same value.
	s.must("phone set 1001 --password ${PIN}")
	for password, fails := range map[string]string{
		"correct-horse-7": "", "${PIN}": "", "${?PIN}": "", "${?UNSET}": "", "${file:plain}": "", "${file:windows}": "", "${file:wide}": "", "${?file:none}": "",
		"${UNSET}": "UNSET is not set", "${file:none}": "none is missing", "${file:empty}": "or empty", "${NESTED}": "looks like a reference",
		"x-${PIN}": "p:2: phone.password: looks like", "$SIP_SECRET": "looks like", "${PIN": "looks like",
	} {
		s.write(map[string]string{"p": fmt.Sprintf("[[phone]]\npassword = %q\nnumber = '1001'\n[[account]]\nid = 'acme'\n", password)})
		changes := s.state.Counts().Changes
		if out, code := s.run("apply -f p"); (code != 0) != (fails != "") || !strings.Contains(out, fails) || s.state.Counts().Changes != changes {
			t.Errorf("%s: exit code %d\n%s", password, code, out)
		}
	}
	before := s.objects()
	for _, line := range []string{
		"phone set 1001 --password ${UNSET}", "phone set 1001 --password ${?UNSET}", "phone set 1001 --password my-long-${PIN}",
		"user set olga --password {{vault.password}}", "phone import phones.csv",
	} {
		if out, code := s.run(line); code == 0 || !strings.Contains(out, "UNSET is not set") && !strings.Contains(out, "looks like") || len(s.changesSince(before)) > 0 {
			t.Errorf("%s: %s", line, out)
		}
	}
	s.write(map[string]string{"c": "channel = [{id = 'a', url = '${?HOOK}', password = '${?UNSET}'}]", "d": "channel = [{id = 'b', url = '${?UNSET}'}]"})
	created := s.output("apply -f c", 0)
	s.env["HOOK"] += "2"
	if changed := s.output("apply -f c", 0); !strings.Contains(created, "without its password") || !strings.Contains(changed, "1 changed") || strings.Contains(changed, "T0PSECRET") {
		t.Error(created, changed)
	}
	if out := s.output("apply -f d", 1); !strings.Contains(out, "UNSET is not set") {
		t.Error(out)
	}
}

func TestApplyAcceptsWeakPassword(t *testing.T) {
	s := driftSandbox(t)
	s.write(map[string]string{"p": "phone = [{number = '1001', password = '1001', accept_weak_password = true}]"})
	s.output("apply -f p", 1)
	s.must("account set acme --access-ips 192.0.2.1\napply -f p")
}

func TestSeveralGateways(t *testing.T) {
	s := driftSandbox(t)
	s.must("gateway create out2 --role routing --account telco --addrs 192.0.2.3 --priority 5 --prefixes 49")
	before := s.objects()
	for line, code := range map[string]int{
		"in out nowhere --max-calls 9": 1, "out in --priority 9": 2, "out out2 --password new": 2, "out out --max-calls 9": 2, "out out2 --max-calls 9 --dry-run": 0,
	} {
		if s.output("gateway set "+line, code); len(s.changesSince(before)) > 0 {
			t.Errorf("%s: %v", line, s.changesSince(before))
		}
	}
	if out := s.output("gateway set in out2 --max-calls 9", 0); strings.Count(out, "undo: ") != 2 {
		t.Error(out)
	}
	for where, want := range map[string]string{"max_calls=9": "in out2", "priority>4": "out2", "max_calls=9 --role mapping": "in"} {
		var ids []string
		for _, row := range strings.Split(strings.TrimSpace(s.output("gateway list -o csv --where "+where, 0)), "\n")[1:] {
			ids = append(ids, strings.Split(row, ",")[0])
		}
		if got := strings.Join(ids, " "); got != want {
			t.Errorf("%s: %s", where, got)
		}
	}
	s.output("gateway list --where colour=red", 1)
	s.output("gateway list --where priority=high", 1)
}

func TestApplySaysWhatItHasLeftOut(t *testing.T) {
	s := driftSandbox(t)
	s.commit(&alarms.InstallAlarmRules{Rules: monitor.ReadyRules()})
	s.check(os.Mkdir("git", 0o700))
	s.write(map[string]string{
		"empty": "", "rules": "alarm_rule = [{id = 'disk'}]", "git/p": "phone = [{number = '1001', account = 'acme', password = '${?file:secrets/1001}'}]",
	})
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"apply -f empty --dry-run --exit-code", cli.ExitFailed, "nothing was compared"},
		{"apply -f empty --prune", cli.ExitFailed, "nothing was compared"},
		{"apply -f rules --dry-run --exit-code", 0, "compared only what the files cover: alarm rules"},
		{"apply -f git/p", 0, "1 (the file git/secrets/1001 is missing"},
		{"apply -f git/p --dry-run", 0, "without its password"},
	} {
		if out := s.output(c.line, c.code); !strings.Contains(out, c.want) {
			t.Errorf("%s: %s", c.line, out)
		}
	}
}
