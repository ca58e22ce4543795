package fsm_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/schema"
	"tandem/fsm/stir"
)

// Each directory of testdata/versions holds a log that the release of a feature level wrote, the resulting snapshot, and
// the snapshot's settings as the API shows them.
func TestEarlierVersions(t *testing.T) {
	if *freeze != "" {
		freezeVersion(t, *freeze)
	}
	for level, dir := range recordedLevels(t) {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			read := func(name string) []byte {
				b, err := os.ReadFile(filepath.Join(dir, name))
				if err != nil {
					t.Fatal(err)
				}
				return b
			}
			restored, err := fsm.Restore(bytes.NewReader(read("snapshot")))
			if err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(snapshotBytes(t, restored), read("snapshot")) {
				t.Error("the snapshot is not written back as it was")
			}
			replayed := replay(t, level, read("log"), func(*fsm.State, fsm.Entry) {})
			if err := replayed.Check(); err != nil {
				t.Error(err)
			}
			for _, s := range []*fsm.State{restored, replayed} {
				if got, want := string(filledSettings(t, s)), string(read("settings.json")); got != want {
					t.Errorf("settings mean something else\n%s", firstDifference(want, got))
				}
			}
		})
	}
}

func snapshotBytes(t *testing.T, s *fsm.State) []byte {
	v := s.Snapshot()
	defer v.Release()
	var b bytes.Buffer
	if _, err := v.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// All records with complete settings share one ID, except for a few second records. The ID is numeric,
// because a phone's ID must be a number.
const filledID, filledCarrier = "7700", "7701"

// filledSettings returns the settings of the fully filled-in test records, by entity and name.
func filledSettings(t *testing.T, s *fsm.State) []byte {
	all := map[string]any{}
	for _, e := range fsm.Entities() {
		for _, id := range []string{filledID, filledCarrier, "EUR"} {
			if r := s.Record(core.Subject{Kind: e.Kind, ID: id}); r != nil {
				all[e.Name()+"/"+id] = schema.Of(r).Export()
			}
		}
	}
	text, err := json.MarshalIndent(all, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// example returns a value that is not the default.
func example(e *core.Entity, f *schema.Field) string {
	special := map[string]string{
		"pass_bodies": "text/*", "add_header": "X-Trunk: 7", "sos_numbers": "sos=112", "header rule action": "store", "header rule status": "0",
		"header rule messages": "responses", "header rule statuses": "18x",
		"signing key certificate": "-----BEGIN CERTIFICATE-----", "signing key url": "https://cr.example/a.pem",
		"trust list certificates": "-----BEGIN CERTIFICATE-----", "crls": "https://cr.example/crl",
		"rate_email": "r@example.com", "report schedule every": "month", "notice_days": "0", "payment provider type": "webhook", "currencies": "USD",
		"payment provider url": "https://pay.example/{checkout}", "return_url": "https://portal.example",
		"issuer": "https://login.example", "console_urls": "https://switch.example/", "identity provider groups": "noc:admin", "identity_provider": "",
		"signs": "false", "block_categories": "spam", "routing_from": "auto",
		"net_with": "", "reverse_charge": "false", "invoice_prefix": "R-{year}-", "credit_prefix": "C-", "tax_currency": "EUR",
		"type": "customer", "currency": "USD", "zone": "UTC", "periods": "peak=mon-fri 08:00-18:00", "special": "2026-12-25=sat=Christmas",
		"rounding": "1/4/up", "deck": `{"sheet":"Rates"}`, "access_ips": "198.51.100.0/24", "addrs": "198.51.100.7", "health_check_addr": "198.51.100.8",
		"caller_plan": "0:44,49", "callee_plan": "00:", "lengths": "3-15", "contexts": "pbx.example=4420", "resend": "500", "causes": "503=480",
		"tls_names": "sbc.example.com", "names": "sip.example.com", "directory": "https://127.0.0.1:1/directory",
		"our_name": "sbc.example.com", "host": "sip.example.com", "error_codes": "404", "user": "u",
		"time_zone": "UTC", "email": "a@example.com", "logo": "", "report schedule to": "b@example.com", "report schedule at": "06:30",
		"networks": "203.0.113.0/24", "hours": "peak", "increment": "60s", "phone_book": "11:4420123:Office", "route_order": "cost,asr",
		"service_address": "", "mapping_gateway": "", "reseller": "", "account routes": "", "account route_groups": "", // would refer to records that do not exist yet
		"reseller_networks": "198.51.100.128/25", "quiet_hours": "sat,sun", "channel from": "b@example.com", "channel to": "c@example.com",
		"channel url": "smtps://mail.example.com", "channel delay": "9", "channel format": "", "channel template": "",
		"taxes": "19", "commission": "5", "discount": "10", "prepaid": "false", "max_owed": "0", "until": "2099-06-01",
		"package hours": "sat,sun", "exchange rate changes": "2099-01-02=1.1", "package validity": "0", "sources": "198.51.100.64/28",
		"sink type": "clickhouse", "sink url": "https://db.example.com", "sink table": "cdr",
		"sink node": "", "sink subject": "", "sink format": "", "sink slow": "", "sink topics": "",
		"area type": "mobile", "ranges": "4410-4419", "deny_pairs": "44:49", "inbound_caller_plan": "44:0", "inbound_callee_plan": "44:0",
		"codecs": "PCMA,G729", "caller_pool": filledCarrier, "gateway group max_calls": "100",
		"duration_spread": "10", "lookup url": "https://lrn.example/{callee}", "lookup timeout": "1",
		"cutoff_warning": "60", "ringback": "2", "sink region": "", "keep_days": "", "menu steps": "hello|play|beep", "bound number card": "", "voicemail_to": "d@example.com",
		"protocol": "", "dtmf": "inband", // H.323 excludes many of the other settings
		"access number service": "callback", "forward_after": "20", "forward_hours": "peak",
		"call_contact": "false", "local_port": "", "domain": "", // these need dynamic, UDP and a domain name
		"extension": "", "internal": "false", "advance_time": "7023s", "critical_balance": "10", "alarm_email": "e@example.com",
		"DID last": "7709", "DID supplier": filledCarrier, "DID reserved_for": "", "DID gone": "false", "DID fallback_after": "20",
		"DID gateway": "", "DID access_number": "", "DID forward": "", "fallback_gateway": "", "fallback_phone": "", "fallback_access_number": "",
		"routing gateway dynamic": "false",                                                                                                      // a dynamic gateway can have neither addresses nor a registration with its carrier
		"host_key":                "", "routing gateway url": "", "receives_copies": "false", "plain_copies": "false", "copy_to": filledCarrier, // see freezeVersion
		"user role": "portal", "user custom_role": "", "reset_url": "https://example.com", "user password": "", "clear_at": "19", "report schedule report": "traffic",
	}
	for _, name := range []string{e.Name() + " " + f.Name, f.Name} {
		if text, ok := special[name]; ok {
			return text
		}
	}
	switch {
	case f.Name == "account" && e.Kind == core.SubjectRouting:
		return filledCarrier
	case f.Ref != "":
		return filledID
	case f.Values != nil:
		return f.Values[len(f.Values)-1]
	case f.Kind == schema.KindBoolean:
		return "true"
	case f.Kind == schema.KindTime:
		return "2099-01-02"
	case f.Kind == schema.KindInteger:
		return fmt.Sprint(min(int64(f.Number), f.Max))
	}
	return fmt.Sprint(7000 + f.Number%200)
}

func freezeVersion(t *testing.T, dir string) {
	p := newStory(t)
	var log bytes.Buffer
	p.tap = func(entry []byte) { log.Write(wire.AppendFrame(nil, 1, 0, entry)) }
	p.setUp()
	must := func(body core.Body) {
		if out := p.apply(core.Command{Body: body}); !strings.HasPrefix(out, "ok") {
			t.Errorf("%+v: %s", body, out)
		}
	}
	must(&fsm.Put{Record: new(account(filledCarrier, ledger.Carrier))})
	must(&fsm.Put{Record: new(token())})
	must(&fsm.Put{Record: &lists.NumberList{Name: filledCarrier, Numbers: []string{"4420"}}})
	// These settings exclude most others, so second records have them.
	p.must("set routing-gateway " + filledCarrier + " account=" + filledCarrier + " url=wss://agent.example/media receives_copies=true")
	p.must("set channel " + filledCarrier + " url=sftp://files.example/cdrs username=us password=sealed host_key=SHA256:" + strings.Repeat("A", 43))
	for _, e := range fsm.Entities() {
		r := e.New(filledID)
		if e.Kind == core.SubjectExchangeRate {
			r = e.New("EUR")
		} else if e.Kind == core.SubjectAccessNumber {
			r = e.New(filledCarrier) // the other ID is the number of a phone
		}
		for _, f := range schema.Of(r) {
			if err := f.Parse(example(&e, f)); err != nil {
				t.Errorf("%s, %s: %v: teach example what fits", e.Name(), f.Name, err)
			}
		}
		for _, f := range access.Misplaced(&e, r) {
			f.Reset()
		}
		if key, ok := r.(*stir.SigningKey); ok {
			key.Key = "sealed" // a secret cannot be parsed from text
		}
		if provider, ok := r.(*checkout.Provider); ok {
			provider.Secret = "sealed"
		}
		must(&fsm.Put{Record: r})
	}
	p.run("topup acme 9")
	r := rand.New(rand.NewPCG(2026, 12))
	for range 300 {
		p.run(draw(r))
	}
	for name, b := range map[string][]byte{"log": log.Bytes(), "snapshot": snapshotBytes(t, p.state), "settings.json": filledSettings(t, p.state)} {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
