package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tandem/cmd/tandem/internal/objects"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/fsm/schema"
	"tandem/node/call/passport/passporttest"
)

// output returns what a command prints. The command must exit with the given code.
func (s *sandbox) output(line string, code int) string {
	s.t.Helper()
	out, got := s.run(line)
	if got != code {
		s.t.Fatalf("%s: exit code %d, want %d:\n%s", line, got, code, out)
	}
	return out
}

// settings describes all stored settings except secrets, without using the API.
func (s *sandbox) settings() map[string]string {
	all := map[string]string{}
	s.View(func(st *fsm.State) {
		for _, e := range fsm.Entities() {
			for _, r := range st.Records(&e, "", 1000) {
				fields := schema.Of(r)
				if card := fields.Named("card"); strings.HasPrefix(r.Subject().ID, "card.") || card != nil && card.IsSet() {
					continue
				}
				all[r.Subject().String()] = ""
				for _, f := range fields.Where(func(f *schema.Field) bool { return f.IsSet() && !f.Secret }) {
					if all[fmt.Sprint(r.Subject(), f.Path())] = f.String(); f.Format == "time-zone" { // the offsets depend on the day
						all[fmt.Sprint(r.Subject(), f.Path())] = strings.Fields(f.String())[0]
					}
				}
			}
		}
		for _, p := range core.Registry() {
			value, set := st.ParameterValue(p.Name)
			if !set {
				value = st.ParameterDefault(&p)
			}
			all[p.Name] = fmt.Sprint(value, !set && st.DefaultIsProvisional(&p))
		}
	})
	return all
}

// CheckExport builds a cluster from commands and some random steps. Its export must change nothing in that cluster, and must give
// an empty cluster the same settings.
func CheckExport(t *testing.T, setup []core.Body, next func(*fsm.State) []core.Body, steps int) {
	s := newSandbox(t, false)
	s.commit(&members.NodeUp{Node: "n1", Incarnation: 2, Level: fsm.Level, Addresses: []members.ServiceAddress{{IP: "10.0.0.1"}}})
	for _, body := range setup {
		s.commit(body)
	}
	for range steps {
		for _, body := range next(s.state) {
			if change, ok := body.(*fsm.Change); ok {
				_, body, _ = fsm.DecodeBody(change.Do) // the workload has encoded it
			}
			if body.Kind().ChangesSettings() && body.Kind() != core.KindDelete {
				s.apply("", body) // many are rejected
			}
		}
	}
	s.commit(&core.SetParameter{Name: "HISTORY_DISK_BUDGET", Value: "0"}) // a sandbox cannot measure its history
	// The API would reject these objects of the catalog.
	root := passporttest.NewRoot("root")
	signer := root.Signer(time.Hour)
	s.write(map[string]string{"awkward.toml": fmt.Sprintf(`signing_key = [{id = "own", certificate = %q, private_key = %q}]
		trust_list = [{id = "country", certificates = %q}]
		alarm_rule = [{id = "odd", metric = "routing-asr", threshold = 5}]`, signer.PEM(), signer.KeyPEM(), root.PEM()) + awkwardValues})
	s.must("alarm rule rm probe --yes\napply -f awkward.toml")
	exported := s.output("config export", 0)
	for _, table := range objects.Tables() {
		if !strings.Contains(exported, "[["+table+"]]") {
			t.Errorf("the export has no %s", table)
		}
	}
	if strings.Contains(exported, "T0PSECRET") || strings.Contains(exported, core.HiddenPath) {
		t.Errorf("the export has a secret or a hidden URL:\n%s", exported)
	}
	s.write(map[string]string{"all.toml": exported})
	changes := s.state.Counts().Changes
	s.must("apply -f all.toml --dry-run --exit-code\napply -f all.toml --prune")
	if s.state.Counts().Changes != changes {
		t.Errorf("the export has changed its own cluster: %s", s.output("user audit search --limit 5", 0))
	}

	empty := newSandbox(t, false)
	empty.write(map[string]string{"all.toml": exported})
	empty.env = secretsOf(s, exported, signer.KeyPEM())
	empty.env["TANDEM_TOKEN"] = strings.TrimSpace(empty.output("user token create all --role admin --may-listen --may-call --quiet", 0))
	empty.must("apply -f all.toml\napply -f all.toml --dry-run --exit-code")
	if d := cmp.Diff(s.settings(), empty.settings()); d != "" {
		t.Errorf("the empty cluster has other settings:\n%s", d)
	}
}

var (
	exportedObject    = regexp.MustCompile(`^\[\[(\w+)\]\]\n\w+ = '(.*)'`)
	exportedReference = regexp.MustCompile(`(?:name = '([^']*)'[^{}]*)?\b(\w+) = '\$\{\?(\w+)\}'`)
)

// secretsOf returns a value for each reference in an export: the stored URL, or else a valid secret.
func secretsOf(s *sandbox, exported, privateKey string) map[string]string {
	env := map[string]string{}
	for table := range strings.SplitSeq(exported, "\n\n") {
		for _, m := range exportedReference.FindAllStringSubmatch(table, -1) {
			head := exportedObject.FindStringSubmatch(table)
			r := s.state.Record(core.Subject{Kind: core.SubjectKindNamed(strings.ReplaceAll(head[1], "_", " ")), ID: head[2]})
			switch setting, name := m[2], m[3]; setting {
			case "private_key":
				env[name] = privateKey
			case "value":
				env[name] = menuHook
			case "url", "directory":
				env[name] = schema.Of(r).Named(setting).String()
			default:
				env[name] = "sk_correct-horse-battery"
			}
		}
	}
	return env
}

const menuHook = "https://crm.example.com/T0PSECRET"

const awkwardValues = `
parameter = [{name = "TIME_ZONE", value = "America/New_York"}, {name = "SS_ACCESS_IP_CHECK", value = "1"}]
number_list = [{name = "Odd.list_1", numbers = ["007", "*21#", "4420709*", "1", "2", "3", "4", "5", "6"]}]
channel = [{id = "Chat.1", url = "https://hooks.example.com/T0PSECRET?a=b", password = "T0PSECRET-key"}]
fraud_rule = [{id = "sim-box", disabled = false, max_short = 0}, {id = "expensive-at-night", hours = ""}]
phone = [{number = "0042", account = "odd", password = "T0PSECRET-pin"}]
menu = [{id = "odd", steps = [{name = "ask", action = "ask", value = "` + menuHook + `"}]}]
calendar = [{id = "odd", zone = "Asia/Kolkata", special = [{date = "2030-12-25", name = "It's a day"}]}]
rate_table = [{id = "odd", currency = "JPY", deck = {sheet = "A \"B\"", columns = {price = "Rate"}}}]
[[account]]
id = "odd"
type = "customer"
currency = "USD"
name = "${HOME} '''\"\\ 北京 # [[x]]"
credit = "999999999.000001"
max_duration = 1.5
time_zone = "Europe/Berlin"
expiry = "2099-01-02T03:04:05Z"
allow_callee = [""]
`

func TestExportRefersToFiles(t *testing.T) {
	s := newSandbox(t, false)
	s.must(`alarm channel create a-b --url https://example.com --password T0PSECRET-1
		alarm channel create a.b --url https://example.com --password T0PSECRET-2`)
	out := s.output("config export --kind channel --secrets-dir keys", 0)
	if !strings.Contains(out, "'${?file:keys/CHANNEL_A_B_PASSWORD}'") || !strings.Contains(out, "keys/CHANNEL_A_B_PASSWORD_") || strings.Contains(out, "[[parameter]]") {
		t.Error(out)
	}
	s.check(os.Mkdir("keys", 0o700))
	s.write(map[string]string{"c.toml": out, "keys/CHANNEL_A_B_PASSWORD": "another-one\n"})
	if out := s.output("apply -f c.toml", 0); strings.Count(out, "with its password") != 1 {
		t.Error(out)
	}
	s.output("config export --kind trunk", 2)
}
