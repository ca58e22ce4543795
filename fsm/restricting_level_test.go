package fsm_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
)

// An object whose calls change with the level is listed, and its command keeps the calls as they were.
func TestRestrictionsThatWakeAreListed(t *testing.T) {
	for _, c := range []struct{ setUp, call, object, keep, keeping string }{
		{"set account acme access_ips=198.51.100.1", "start c", `account "acme"`, "tandem param set SS_ACCESS_IP_CHECK 0", "param SS_ACCESS_IP_CHECK 0"},
		{"set account carrier locked=true", "start c", `account "carrier"`, "SERVER_VERIFY_CLEARING_CUSTOMER 0", "param SERVER_VERIFY_CLEARING_CUSTOMER 0"},
		{"set account carrier expiry=2020-01-01", "start c", `account "carrier"`, "SERVER_VERIFY_CLEARING_CUSTOMER 0", "param SERVER_VERIFY_CLEARING_CUSTOMER 0"},
		{
			"set mapping-gateway pbx account=acme username=pbx port=5070", "start c mapping_gateway=pbx", `mapping gateway "pbx"`,
			"tandem gateway set pbx --role mapping --port 0", "set mapping-gateway pbx port=0",
		},
		{
			"list emergency 4930110\nparam SERVER_VERIFY_CLEARING_CUSTOMER 1\nset account carrier locked=true", "start c callee=4930110", `account "carrier"`,
			"--disabled", "set routing-gateway carrier-out disabled=true",
		},
	} {
		passes := func(lines string) bool {
			p := storyAt(t, 1)
			p.must("topup acme 10\n" + c.setUp)
			if all := p.state.LevelChanges(2); len(all) != 1 || all[0].Object != c.object || !strings.Contains(all[0].Keep, c.keep) {
				t.Errorf("%s: %+v", c.setUp, all)
			}
			p.must(lines)
			if a, b := p.state.Params(), copyOf(t, p.state).Params(); a.CheckAccessIP != b.CheckAccessIP || a.VerifyCarrier != b.VerifyCarrier {
				t.Errorf("%s: a restored state has other parameters", c.setUp)
			}
			return trying(c.call)(p)
		}
		if old := passes("tick"); passes("level to=2") == old || passes(c.keeping+"\nlevel to=2") != old {
			t.Errorf("%s: the level changes nothing, or %q does not keep the old behaviour", c.setUp, c.keeping)
		}
	}
}

// An emergency call must get through, but a locked or expired carrier is its last resort.
func TestEmergencyCallPrefersAnOpenCarrier(t *testing.T) {
	for closing, want := range map[string]string{
		"note=open": "carrier-out spare-out", "locked=true": "spare-out carrier-out", "expiry=2020-01-01": "spare-out carrier-out",
		"locked=true\nset routing-gateway spare-out backup=true": "spare-out carrier-out",
	} {
		p := storyAt(t, 2)
		p.must(`list emergency 49110
			set account spare type=carrier currency=USD
			set routing-gateway spare-out account=spare prefixes=4 priority=99 addrs=198.51.100.7
			set routing-gateway carrier-out prefixes=4 priority=1
			set account carrier ` + closing)
		var got []string
		for _, c := range p.state.Calls.Simulate(p.parse("").callTo("49110"), "n1", p.now).Candidates {
			got = append(got, c.Gateway)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: the call tries %q, want %s", closing, got, want)
		}
	}
}

func TestSideTimeoutNeedsNoParameter(t *testing.T) {
	p := storyAt(t, 1)
	p.must("set routing-gateway carrier-out rtp_timeout_side=here")
	if all := p.state.LevelChanges(2); len(all) != 1 || all[0].Keep != "tandem gateway set carrier-out --role routing --rtp-timeout-side both" {
		t.Errorf("%+v", all)
	}
	for _, step := range []struct {
		line string
		want time.Duration
	}{{"tick", 0}, {"level to=2", time.Minute}, {"param RTP_TIMEOUT None", 0}} {
		if p.must(step.line); p.state.Params().SideTimeout != step.want {
			t.Errorf("after %s: %s", step.line, p.state.Params().SideTimeout)
		}
	}
}

// A misplaced restriction from level 1 does not keep its object from being changed.
func TestMisplacedRestrictionStays(t *testing.T) {
	p := storyAt(t, 1)
	p.must("set account carrier max_calls=5\nlevel to=2\nset account carrier name=Telco")
	if out := p.run("set account carrier max_calls=6"); !strings.HasPrefix(out, "invalid: max_calls: would have no effect") {
		t.Error(out)
	}
	p.must("set account carrier max_calls=0")
}

func TestDevicesAtTheAddressOfATrunk(t *testing.T) {
	p := storyAt(t, 1)
	p.must(`set phone 7001 account=acme user=alice
		register 7001 sip:a@h from=192.0.2.10:5072
		set phone 7002 account=acme
		register 7002 sip:b@h from=192.0.2.99:5060
		set mapping-gateway second account=acme username=second
		register gateway:second sip:c@h from=192.0.2.10:5074
		set mapping-gateway quiet account=acme username=quiet addrs=192.0.2.10
		set mapping-gateway digits account=acme username=4420 addrs=192.0.2.10
		set mapping-gateway far account=acme username=asterisk
		set routing-gateway receives account=carrier prefixes=4933 dynamic=true username=receives
		register gateway:receives sip:d@h from=192.0.2.10:5060`)
	var listed []string
	for _, c := range p.state.LevelChanges(2) {
		listed = append(listed, c.Object)
	}
	if want := []string{`mapping gateway "digits"`, `mapping gateway "quiet"`, `mapping gateway "second"`, `phone "7001"`}; !slices.Equal(listed, want) {
		t.Errorf("listed %q, want %q", listed, want)
	}
	for _, level := range []string{"1", "2"} {
		p.must("level to=" + level)
		for line, want := range map[string]bool{
			"7001 - from=192.0.2.10:5072":                true,
			"+7001 - from=192.0.2.10:5072":               true,
			"alice - from=192.0.2.10:5072":               true,
			"anonymous alice from=192.0.2.10:5072":       true,
			"4930 second from=192.0.2.10:5074":           true,
			"second - from=192.0.2.10:5074":              true,
			"quiet - from=192.0.2.10:5076":               true,
			"7001 - from=192.0.2.10:40000 credentials":   true,
			"7002 - from=198.51.100.1:5060":              true, // the address of a routing gateway
			"4930 - from=198.51.100.1:5070 registered":   true,
			"4930 - from=198.51.100.1:5060":              false,
			"4930 - from=192.0.2.10:5072 registered":     false, // a trunk may share the port
			"7001 7001 from=192.0.2.10:5060":             false,
			"7002 - from=192.0.2.10:5060 credentials":    false,
			"4420 - from=192.0.2.10:5060":                false,
			"asterisk asterisk from=192.0.2.10:5060":     false,
			"receives - from=192.0.2.10:5060 registered": false,
		} {
			w := p.parse(line)
			claim := directory.Claim{
				Source: w.addr("from", ""), Callee: "4930", Users: [4]string{w.at(0), w.at(1)}, Registered: w.has("registered"), Credentials: w.has("credentials"),
			}
			if got := p.state.Directory.NeedsPassword(&claim); got != (want && level == "2") {
				t.Errorf("level %s, %s: needs a password: %v", level, line, got)
			}
		}
	}
}

func TestOnlyAdministratorsReleaseAWaitingAccount(t *testing.T) {
	note := func(text string) string { return " note=" + strings.ReplaceAll(text, " ", "_") }
	waiting := "acme locked=true" + note(ledger.NoteWaiting)
	for _, c := range []struct {
		account, change string
		forbidden       bool
	}{
		{waiting, "acme locked=false", true},
		{waiting, "acme note=ready", true},
		{waiting, "acme" + note(ledger.NoteMoving), true},
		{"acme locked=true" + note(ledger.NoteMoving), "acme locked=false", true},
		{"carrier locked=true" + note(ledger.NoteDisabled), "carrier locked=false", true},
		{waiting, "acme credit=5", false},
		{waiting, "acme" + note(ledger.NoteDisabled), false},
		{"acme locked=true", "acme locked=false", false},
		{"carrier locked=true" + note(ledger.NoteWaiting), "carrier locked=false", false},
	} {
		for _, notAdmin := range []bool{true, false} {
			p := funded(t)
			p.must("set account " + c.account)
			do, _ := fsm.AppendBody(nil, "", commands["set"](p, p.parse("set account "+c.change)))
			p.order(map[bool]string{true: "forbidden", false: "ok"}[c.forbidden && notAdmin], &fsm.Change{Do: do, NotAdmin: notAdmin})
		}
	}
}

// Each setting that holds a URL is either public by nature, or is stored in the audit trail without its secret.
func TestAuditTrailKeepsNoSecretURL(t *testing.T) {
	const secret = "s3cret"
	covered := map[string]bool{ // other people read these URLs, or open them in a browser
		"channel: reset_url": true, "identity provider: issuer": true, "identity provider: console_urls": true,
		"payment provider: return_url": true, "signing key: url": true, "trust list: crls": true,
	}
	for setting, line := range map[string]string{
		"channel: url":           "set channel x url=https://chat.example.com/hooks/" + secret,
		"lookup: url":            "set lookup x url=https://lrn.example.com/{callee}?apikey=" + secret,
		"sink: url":              "set sink x type=events url=https://crm.example.com?key=" + secret,
		"payment provider: url":  "provider x type=stripe url=https://user:" + secret + "@proxy.example.com",
		"certificate: directory": "set certificate x names=sip.example.com accept_terms=true directory=https://ca.example.com/" + secret,
		"routing gateway: url":   "set routing-gateway x account=carrier prefixes=49 url=wss://agent.example.com/" + secret,
		"menu: steps":            "set menu x steps=ask|ask||https://crm.example.com/" + secret,
	} {
		covered[setting] = true
		for level, want := range map[uint16]bool{1: true, 2: false} {
			if level < uint16(core.LevelStreams) && setting == "routing gateway: url" { // the setting does not exist yet
				continue
			}
			p := storyAt(t, level)
			p.must(line)
			created := p.state.Access.Trail(0, 1, nil)[0]
			if stored := p.state.Record(created.About); !bytes.Contains(core.Encode(nil, core.SettingsOf{Record: stored}), []byte(secret)) {
				t.Errorf("%s: the record has lost its URL", setting)
			}
			p.order("ok", &fsm.Delete{Entity: created.About.Kind, ID: "x"})
			for _, a := range p.state.Access.Trail(0, 2, nil) {
				values := slices.Concat(a.Before, a.After)
				if bytes.Contains(values, []byte(secret)) != want || !bytes.Contains(values, []byte("example.com")) || !want && a.Withheld == nil {
					t.Errorf("%s at level %d: %q", setting, level, values)
				}
			}
		}
	}
	for _, e := range fsm.Entities() {
		for _, f := range e.Fields().Where(func(f *schema.Field) bool { return strings.Contains(f.Example, "://") }) {
			if !covered[e.Name()+": "+f.Name] {
				t.Errorf("%s: %s: hide this URL in the record's method HideURLs, or list it as public", e.Name(), f.Name)
			}
		}
	}
}
