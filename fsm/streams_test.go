package fsm_test

import (
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

func TestStreamsNeedTheirLevel(t *testing.T) {
	for level, want := range map[uint16]string{1: "conflict", 2: "ok"} {
		p := storyAt(t, level)
		for _, line := range []string{
			"set routing-gateway bot account=carrier prefixes=4915 url=wss://agent.example",
			"set routing-gateway srs account=carrier addrs=192.0.2.9 receives_copies=true",
		} {
			if got := p.run(line); !strings.HasPrefix(got, want) {
				t.Errorf("level %d: %s: %s", level, line, got)
			}
		}
	}
}

// Whoever decides where the copies of calls go can listen to those calls.
func TestCopiesNeedTheRightToListen(t *testing.T) {
	p := storyAt(t, fsm.Level)
	p.order("ok", &fsm.Put{Record: &access.Token{ID: "deaf", Role: "admin", Hash: [32]byte{1}}})
	p.order("ok", &fsm.Put{Record: &access.Token{ID: "ears", Role: "admin", Hash: [32]byte{2}, MayListen: true}})
	as := func(token, line string) string {
		w := p.parse(line)
		put := commands["set"](p, w).(*fsm.Put)
		if p.state.Record(put.Record.Subject()) != nil {
			put = fsm.Patch(put.Record.Subject(), schema.Of(put.Record).Where(func(f *schema.Field) bool { _, named := w.named[f.Name]; return named }))
		}
		do, err := fsm.AppendBody(nil, "", put)
		w.check(err)
		return p.apply(core.Command{Body: &fsm.Change{By: access.Author{Token: token}, Do: do}})
	}
	for _, line := range []string{
		"set routing-gateway srs account=carrier addrs=192.0.2.9 receives_copies=true",
		"set routing-gateway srs addrs=192.0.2.66",
		"set account acme copy_to=srs",
		"set routing-gateway carrier-out copy_to=srs",
		"set mapping-gateway acme-in copy_to=srs",
		"set mapping-gateway acme-in copy_to=",
	} {
		if without, with := as("deaf", line), as("ears", line); !strings.HasPrefix(without, "forbidden") || !strings.HasPrefix(with, "ok") {
			t.Errorf("%s: %s without the right, and %s with it", line, without, with)
		}
	}
	if got := as("deaf", "set account acme max_calls=5 copy_to=srs"); !strings.HasPrefix(got, "ok") {
		t.Errorf("another setting of a copied account: %s", got)
	}
}

// Like a user who listens to a call, each receiver of a copy is in the audit trail before it gets audio.
func TestCopiesAreAudited(t *testing.T) {
	p := storyAt(t, fsm.Level)
	p.must(`topup acme 100
		set routing-gateway srs account=carrier addrs=192.0.2.9 receives_copies=true
		set routing-gateway notes account=carrier url=wss://notes.example receives_copies=true
		start plain
		answer plain
		set account acme copy_to=srs
		set routing-gateway carrier-out copy_to=notes
		start ringing
		start copied
		answer copied
		answer copied`)
	var got []string
	for _, a := range p.state.Access.Trail(0, 10, func(a *access.Audited) bool { return a.Action == core.KindListen }) {
		if got = append(got, a.By.Name); a.About != call("copied").Subject() {
			t.Errorf("%s listens to %s", a.By.Name, a.About)
		}
	}
	if strings.Join(got, " ") != "notes srs" {
		t.Errorf("the listeners are %q", got)
	}
}

func TestReceiverOfCopiesTakesNoCalls(t *testing.T) {
	p := storyAt(t, fsm.Level)
	p.must("node n1 at=203.0.113.1\nset routing-gateway srs account=carrier addrs=192.0.2.9 receives_copies=true")
	test := calls.Dial{Account: "acme", Caller: "442079460001", Callee: "4915112345", Gateway: "srs"}
	for _, got := range []string{
		p.run("set DID 4930800 account=acme gateway=srs"),
		p.run("set DID 4930800 account=acme gateway=carrier-out fallback_gateway=srs"),
		p.apply(core.Command{Body: &calls.Originate{First: test}}),
	} {
		if !strings.Contains(got, "takes no calls") {
			t.Error(got)
		}
	}
}
