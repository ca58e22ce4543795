package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
)

// scenario returns what a user would ask the simulator about the cell's call.
func (x *cell) scenario() *calls.Scenario {
	from := func(device, callee string) calls.Scenario {
		b := calls.StartCall{MappingGateway: device, Caller: matrixCaller, Callee: callee, SourceVia: "udp", Source: x.parse("").addr("", "192.0.2.10:5060")}
		if device == "" {
			b.Phone = matrixCaller
		}
		return calls.Scenario{Start: b}
	}
	then := func(sc calls.Scenario, event calls.Sequel) calls.Scenario {
		sc.Then, sc.Callee = event, x.callee
		return sc
	}
	api := func(mappingGateway, gateway string) calls.Scenario {
		return calls.Scenario{Dial: &calls.Dial{Account: "acme", MappingGateway: mappingGateway, Caller: matrixCaller, Callee: x.callee, Gateway: gateway}}
	}
	trunk, phone, old := from("acme-in", x.callee), from("", x.callee), from("acme-in", "4989000000")
	h323, browser, external, callback := trunk, phone, api("", ""), from("other-in", matrixCaller)
	h323.Start.SourceVia, browser.Start.Credential, browser.Start.SourceVia = directory.ViaH323, "web", "wss"
	external.External, callback.Start.Caller = true, x.callee
	sc, found := map[string]calls.Scenario{
		"SIP trunk": trunk, "H.323 trunk": h323, "voice agent": trunk, "emergency": trunk, "alias": trunk,
		"phone": phone, "browser": browser, "internal": phone,
		"DID": from("carrier-in", x.callee), "DID with fallback": from("carrier-in", x.callee), "DID delivery": from("carrier-in", x.callee),
		"on-net DID": from("other-in", x.callee), "voicemail": from("other-in", x.callee),
		"forwarding phone": from("other-in", "4989111"), "forwarded DID": from("carrier-in", "4989111"),
		"Replaces": then(old, calls.CallerReplaces), "redirect": then(old, calls.Redirected), "external CDR": external,
		"API call": api("acme-in", ""), "API call without gateway": api("", ""), "test call": api("acme-in", "carrier-out"),
		"API transfer": then(old, calls.APITransfers), "REFER": then(old, calls.CallerTransfers),
		"transfer of a DID's call": then(from("carrier-in", "4989111"), calls.APITransfers),
		"menu":                     then(from("other-in", "802"), calls.MenuDials), "card": then(from("other-in", "800"), calls.MenuDials),
		"bound number": then(from("acme-in", "800"), calls.MenuDials), "callback": callback,
	}[x.path.name]
	if !found {
		x.t.Fatal("the simulator has no scenario for this way of calling")
	}
	sc.Start.Answers = x.answers
	if g, ok := x.state.Directory.MappingGateway(sc.Start.MappingGateway); ok {
		sc.Start.Source = core.AddrFrom16(g.Addrs[0].IP, core.SIPPort)
	}
	sc.Menu = func(c *calls.Call) (*calls.MenuCall, core.Outcome) {
		return x.state.IVR.SimulateDial(c, "b-00001", x.callee, x.now)
	}
	return &sc
}

// The simulator predicts the verdict, the payer, the price and the routes of every way of calling.
func TestMatrixIsSimulated(t *testing.T) {
	for _, path := range callPaths() {
		for _, setUp := range []string{"", "set {device} max_calls=9", "set account {payer} locked=true", "block {callee} both"} {
			t.Run(path.name+"/"+setUp, func(t *testing.T) {
				x := newCell(t, &path, "plain", directory.LookupAnswer{})
				x.do(setUp)
				x.checkSimulation(setUp == "" || strings.Contains(setUp, "max_calls"))
			})
		}
	}
}

func (x *cell) checkSimulation(admissible bool) {
	t, before := x.t, x.state.Hash()
	all := x.state.Calls.Explore(x.scenario(), "n1", x.now)
	if x.state.Hash() != before {
		t.Error("the simulation has changed the state")
	}
	i := slices.IndexFunc(all, func(e calls.Explored) bool { return e.Kinds&x.path.kinds == x.path.kinds && e.Code == core.OK })
	placed := x.place()
	admitted := len(placed) > 0 || x.path.kinds == calls.KindExternal && len(x.cdrs) > 0
	// The real call may follow a call that was admitted before the setting changed, and that the simulation rejects.
	if (i >= 0) != admitted && (admissible || i >= 0 || all[0].Code == core.OK) || admissible && i < 0 {
		t.Fatalf("admitted: %v (%s), but simulated: %+v", admitted, x.result, all)
	}
	if i < 0 || len(placed) == 0 {
		return
	}
	got, want := all[i], placed[0]
	if x.path.kinds == calls.KindRedirect {
		want.Candidates = want.Candidates[1:]
	}
	sameRoute := func(a, b calls.Candidate) bool {
		return a.Gateway == b.Gateway && a.Service == b.Service && a.Caller == b.Caller && a.Callee == b.Callee && a.Cost.Price == b.Cost.Price
	}
	if got.Account != want.Account || got.Rate.Price != want.Rate.Price || !slices.EqualFunc(got.Candidates, want.Candidates, sameRoute) {
		t.Errorf("simulated %+v\nplaced %+v", got, want)
	}
	if len(got.Merits) != len(got.Candidates) {
		t.Errorf("%d candidates have %d merits", len(got.Candidates), len(got.Merits))
	}
}

func TestBackupNeedsItsLevel(t *testing.T) {
	x := newCell(t, &callPath{level: 1}, "plain", directory.LookupAnswer{})
	g, _ := x.state.Directory.RoutingGateway("second-out")
	g.Backup = true
	x.order("conflict", &fsm.Put{Record: &g})
}
