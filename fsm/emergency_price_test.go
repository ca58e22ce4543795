package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/number"
)

// worldDecks returns a story in which a customer, its reseller and the carrier have prices for North America, for India, for the range
// 911 in India and for all other numbers.
func worldDecks(t *testing.T, level uint16) *story {
	p := storyAt(t, level)
	p.must(`table wholesale
import wholesale 49:0.3/1/1
activate wholesale
set account north type=customer currency=USD rate_table=wholesale is_reseller=true
set account acme reseller=north
topup acme 100
topup north 100
set area usa prefixes=1 name=USA
set area sos prefixes=112,911 type=emergency name=SOS
list emergency 110
set routing-gateway carrier-out prefixes=any`)
	for _, prefix := range []string{"", "1", "91", "911"} {
		p.must(inAllTables(prefix))
	}
	return p
}

func inAllTables(prefix string) string {
	return fmt.Sprintf("price std %[1]s:0.6/1/1\nprice wholesale %[1]s:0.3/1/1\nprice cost %[1]s:0.12/1/1", prefix)
}

// amounts describes what the customer, the reseller and the carrier get charged or paid in the latest CDR.
func (p *story) amounts() string {
	r := p.cdrs[len(p.cdrs)-1]
	return fmt.Sprint(r.Fee, r.Resellers[0].Fee, r.Cost)
}

const (
	allPay     = "0.60 0.30 0.12"
	nobodyPays = "0.00 0.00 0.00"
)

func TestEmergencyNumberIsNotInternational(t *testing.T) {
	const (
		steered = "set mapping-gateway acme-in callee_plan=:99\nset routing-gateway carrier-out prefixes=99 callee_plan=99:\n"
		tech    = "param SERVER_BILLING_GATEWAY_ROUTE_PREFIX 0\nset mapping-gateway acme-in tech_prefix=77\n"
		club    = "table club\nimport club 1:6/1/1\nactivate club\nset package club currency=USD period=day rate_table=club\n" +
			"set subscription s account=acme package=club"
	)
	for name, c := range map[string]struct {
		callee, lines, old, want string
		liveOnly                 bool
	}{
		"area":                  {callee: "112", old: allPay, want: nobodyPays},
		"list":                  {callee: "110", old: allPay, want: nobodyPays},
		"catch-all row":         {callee: "000", lines: "list emergency 000", old: allPay, want: nobodyPays},
		"range of a country":    {callee: "911", old: allPay, want: nobodyPays},
		"row for the number":    {callee: "112", lines: inAllTables("112"), old: allPay, want: allPay},
		"named row":             {callee: "911", lines: strings.ReplaceAll(inAllTables("911"), "/1/1", "/1/1 area=US-EMERGENCY"), old: allPay, want: allPay},
		"only the reseller's":   {callee: "112", lines: "price wholesale 112:0.3/1/1", old: allPay, want: "0.00 0.30 0.00"},
		"locked country":        {callee: "112", lines: inAllTables("112") + "\nprice std 1!:0", old: allPay, want: allPay},
		"subscription":          {callee: "112", lines: club, old: "6.00 0.30 0.12", want: nobodyPays},
		"long emergency number": {callee: "12125550100", lines: "list emergency 12125550100", old: allPay, want: allPay},
		"ordinary number":       {callee: "911123456789", old: allPay, want: allPay},
		"tech prefix":           {callee: "77112", lines: tech + "price std 771:0.6/1/1", old: allPay, want: nobodyPays, liveOnly: true},
		"tech prefix and row":   {callee: "77112", lines: tech + "price std 77112:0.6/1/1", old: allPay, want: "0.60 0.00 0.00", liveOnly: true},
		"steering prefix":       {callee: "112", lines: steered + inAllTables("99"), old: allPay, want: nobodyPays, liveOnly: true},
		"steered to its row":    {callee: "112", lines: steered + inAllTables("112"), old: allPay, want: allPay, liveOnly: true},
		"added country code":    {callee: "112", lines: "set mapping-gateway acme-in callee_plan=:49", old: allPay, want: nobodyPays, liveOnly: true},
		"sent as another":       {callee: "112", lines: "set routing-gateway carrier-out callee_plan=112:110", old: allPay, want: nobodyPays, liveOnly: true},
		"sent as 000": {
			callee: "112", lines: "set routing-gateway carrier-out callee_plan=112:000\nprice cost 000:0.06/1/1", old: allPay, want: "0.00 0.00 0.06", liveOnly: true,
		},
		"sent as a long number": {
			callee: "112", lines: "set routing-gateway carrier-out callee_plan=112:49301234567", old: allPay, want: "0.00 0.00 0.12", liveOnly: true,
		},
	} {
		for level, want := range map[uint16]string{1: c.old, 2: c.want} {
			p := worldDecks(t, level)
			p.must(c.lines + "\nstart c1 callee=" + c.callee + "\nanswer c1\n+60s\nend c1")
			if got := p.amounts(); got != want {
				t.Errorf("%s at level %d: a call is charged %s, want %s", name, level, got, want)
			}
			if c.liveOnly {
				continue
			}
			p.accepts(&calls.ChargeExternal{Account: "acme", Reference: "x", Callee: c.callee, Carrier: "carrier", Answered: p.now.Add(-time.Minute), Duration: time.Minute})
			if got := p.amounts(); got != want {
				t.Errorf("%s at level %d: an imported CDR is charged %s, want %s", name, level, got, want)
			}
			if r := p.cdrs[len(p.cdrs)-1]; r.CostUnknown != (r.Cost == 0) {
				t.Errorf("%s at level %d: the cost %s is unknown: %v", name, level, r.Cost, r.CostUnknown)
			}
		}
	}
}

func TestEmergencyNumberHasNoCountry(t *testing.T) {
	p := worldDecks(t, 2)
	p.must("set account acme taxes=10,50:1\n" + inAllTables("112"))
	for callee, want := range map[string]string{"112": "SOS 10.00", "110": " 10.00", "12125550100": "USA 50.00"} {
		p.must(fmt.Sprintf("start c%s callee=%[1]s\nanswer c%[1]s\n+60s\nend c%[1]s", callee))
		r := p.cdrs[len(p.cdrs)-1]
		if got := fmt.Sprint(r.AreaName, " ", r.TaxRate); got != want {
			t.Errorf("%s: the area and the tax are %q, want %q", callee, got, want)
		}
		if got := r.Destination().Under([]string{"1"}); got != (len(callee) > 3) {
			t.Errorf("%s is under the prefix 1: %v", callee, got)
		}
	}
	if x := p.state.Calls.CarrierTime(p.state.Ledger.FindAccount("carrier"), number.Plain("110"), "", p.now); x.RateTable != "" || x.Code != core.OK {
		t.Errorf("the carrier's quote for 110: %+v", x)
	}
}

// The carriers' prices for North America are cached by the first call, and must neither rank nor price the emergency call.
func TestEmergencyRoutesIgnoreInternationalCosts(t *testing.T) {
	p := worldDecks(t, 2)
	p.must(`param ROUTE_ORDER cost
table local
import local 1:0.2/1/1 112:0.5/1/1
activate local rows=2
carrier local table=local
routing_gateway local-out account=local prefixes=1`)
	for i, c := range []struct{ callee, want string }{
		{"12125550100", "carrier-out 1, local-out 1"}, {"112", "local-out 112, carrier-out "}, {"110", "local-out , carrier-out "},
		{"11055501000", "carrier-out 1, local-out 1"}, {"110", "local-out , carrier-out "},
	} {
		id := fmt.Sprint("c", i)
		p.must("start " + id + " callee=" + c.callee)
		var routes []string
		for _, k := range p.liveCall(call(id)).Candidates {
			routes = append(routes, k.Gateway+" "+k.CostPrefix)
		}
		if got := strings.Join(routes, ", "); got != c.want {
			t.Errorf("%s: got the routes %q, want %q", c.callee, got, c.want)
		}
	}
}

// An emergency call has no price that could limit the price of the number to which a carrier redirects it.
func TestEmergencyCallFollowsARedirect(t *testing.T) {
	for to, want := range map[string]string{"12125550100": "0.00 0.00 0.12", "110": nobodyPays} {
		p := worldDecks(t, 2)
		p.must("start c1 callee=112\ndivert c1 to=" + to + "\nanswer c1 cand=1\n+60s\nend c1")
		if got := p.amounts(); got != want {
			t.Errorf("to %s: charged %s, want %s", to, got, want)
		}
	}
}

func TestEmergencyCallRatedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		level                       uint16
		callee, before, after, want string
	}{
		"refund of a country's price": {level: 1, callee: "112", want: nobodyPays},
		"refund of a range's price":   {level: 1, callee: "911", want: nobodyPays},
		"refund after a dial plan":    {level: 1, callee: "112", before: "set mapping-gateway acme-in callee_plan=:49", want: nobodyPays},
		"a new row":                   {level: 1, callee: "112", after: "price std 112:0.06/1/1", want: "0.06 0.00 0.00"},
		"a row that has gone":         {level: 1, callee: "112", before: inAllTables("112"), after: "close std 112\nclose wholesale 112\nclose cost 112", want: allPay},
		"no cost":                     {level: 2, callee: "112", before: "set routing-gateway carrier-out callee_plan=:4930", want: nobodyPays},
		"a free call stays free":      {level: 2, callee: "112", after: inAllTables("112"), want: "0.00 0.00 0.12"},
		"a late cost":                 {level: 2, callee: "112", after: "price cost 112:0.06/1/1", want: "0.00 0.00 0.06"},
	} {
		x := &cell{story: worldDecks(t, c.level)}
		x.must(c.before + "\nstart c1 callee=" + c.callee + "\nanswer c1\n+60s\nend c1\n" + c.after)
		x.accepts(&fsm.RaiseFeatureLevel{Level: 2})
		for _, table := range []string{"std", "wholesale", "cost"} {
			x.rerate(ofTable(table))
		}
		if got, r := x.amounts(), x.cdrs[len(x.cdrs)-1]; got != c.want || r.CostUnknown != (r.Cost == 0) {
			t.Errorf("%s: charged %s, want %s; the cost is unknown: %v", name, got, c.want, r.CostUnknown)
		}
	}
}

// sentAs returns the commands that make the routing gateway translate a number.
func sentAs(dialled, sent string) string {
	return fmt.Sprintf("set number-table psap\nnumbers psap %s,%s\nuse psap rows=1\nset routing-gateway carrier-out callee_table=psap", dialled, sent)
}

func TestTranslatedEmergencyCostRatedAgain(t *testing.T) {
	const cheaper = "price cost 1:0.06/1/1\nprice cost 49:0.06/1/1"
	for name, c := range map[string]struct {
		level                             uint16
		callee, sent, before, after, want string
		why                               calls.Obstacle
	}{
		"same first digit":     {level: 2, callee: "112", sent: "12125550112", after: cheaper, want: "0.06"},
		"another country":      {level: 2, callee: "112", sent: "49301234112", after: cheaper, want: "0.06"},
		"911":                  {level: 2, callee: "911", sent: "12125550911", after: cheaper, want: "0.06"},
		"a row for 112":        {level: 2, callee: "112", sent: "12125550112", after: "price cost 112:0.5/1/1", want: "0.12"},
		"000":                  {level: 2, callee: "112", sent: "000", before: "price cost 000:0.12/1/1", after: "price cost 000:0.06/1/1", want: "0.06"},
		"a row that has gone":  {level: 2, callee: "112", sent: "110", before: "price cost 110:0.12/1/1", after: "close cost 110", why: calls.NoPrice},
		"level 1":              {level: 1, callee: "911", sent: "12125550911", after: cheaper, want: "0.06"},
		"ambiguous at level 1": {level: 1, callee: "112", sent: "12125550112", after: cheaper, why: calls.StoredTooLittle},
	} {
		p := worldDecks(t, c.level)
		p.must(c.before + "\n" + sentAs(c.callee, c.sent) + "\nstart c1 callee=" + c.callee + "\nanswer c1\n+60s\nend c1\n" + c.after)
		p.accepts(&fsm.RaiseFeatureLevel{Level: 2})
		now, why := p.corrected("cost")
		if why != c.why || why == 0 && (now.Cost.String() != c.want || now.CostUnknown) {
			t.Errorf("%s: got the cost %s (unknown: %v) and the obstacle %s, want %s and %s", name, now.Cost, now.CostUnknown, why, c.want, c.why)
		}
	}
}

// A late cost comes from the row of the number that the carrier has charged for, even if that number ends with the dialled digits.
func TestUnknownEmergencyCostRatedAgain(t *testing.T) {
	const direct = "start c1 callee=112\nanswer c1"
	for name, c := range map[string]struct{ lines, want string }{
		"number table": {sentAs("112", "33123456112") + "\n" + direct, "0.06"},
		"dial plan":    {"set routing-gateway carrier-out callee_plan=112:33123456112\n" + direct, "0.50"},
		"added prefix": {"set routing-gateway carrier-out callee_plan=:33123456\n" + direct, "0.50"},
		"redirect":     {"start c1 callee=112\ndivert c1 to=33123456112\nanswer c1 cand=1", "0.06"},
	} {
		const rows = "price cost 112:0.5/1/1\nprice cost 33:0.06/1/1"
		early, late := worldDecks(t, 2), worldDecks(t, 2)
		early.must(rows + "\n" + c.lines + "\n+60s\nend c1")
		late.must("table bare\nimport bare 44:1\nactivate bare\nset account carrier rate_table=bare\n" + c.lines + "\n+60s\nend c1")
		late.must(strings.ReplaceAll(rows, "cost", "bare"))
		now, why := late.corrected("bare")
		if live := early.cdrs[len(early.cdrs)-1].Cost; why != 0 || now.Cost != live || live.String() != c.want || !late.cdrs[len(late.cdrs)-1].CostUnknown {
			t.Errorf("%s: got the cost %s and the obstacle %s, want %s; with the rows in time it is %s", name, now.Cost, why, c.want, live)
		}
	}
}

// corrected returns the prices that a rating run of a table would give the latest CDR.
func (p *story) corrected(table string) (cdrs.Prices, calls.Obstacle) {
	r := p.cdrs[len(p.cdrs)-1]
	return p.state.Calls.Rerater().Correct(&r, &calls.Correction{Table: table})
}

// The routing number counts for the carrier's cost, but not for the sale or the area.
func TestEmergencyCallRedirectedToAPortedNumber(t *testing.T) {
	p := worldDecks(t, 2)
	p.must(inAllTables("112") + `
price cost 1646:0.18/1/1
set number-table ported
numbers ported 12125550100,16465550000
use ported rows=1
set lookup lrn table=ported prefixes=1212
start c1 callee=112
divert c1 to=12125550100
answer c1 cand=1
+60s
end c1
price std 112:0.06/1/1
price cost 1646:0.24/1/1`)
	if r := p.cdrs[len(p.cdrs)-1]; r.AreaName != "SOS" || r.Ported.Routing != "16465550000" || p.amounts() != "0.60 0.30 0.18" {
		t.Errorf("got the area %q, the routing number %q and the amounts %s", r.AreaName, r.Ported.Routing, p.amounts())
	}
	for table, want := range map[string]string{"std": "0.06 0.18 none", "cost": "0.60 0.24 none"} {
		if now, why := p.corrected(table); fmt.Sprint(now.Fee, now.Cost, why) != want {
			t.Errorf("%s: got %s %s %s, want %s", table, now.Fee, now.Cost, why, want)
		}
	}
}

func TestUpgradeListsTranslatedEmergencyNumbers(t *testing.T) {
	const book = "set number-table book\nnumbers book 112,49112\nuse book rows=1\n"
	const timed = "\nset mapping-gateway acme-in time_rules=rare"
	for _, lines := range []string{
		"set mapping-gateway acme-in callee_table=book",
		"set time-rule rare hours=03:17-03:18 callee_table=book" + timed,
		"set time-rule rare hours=03:17-03:18 callee_plan=112:49112" + timed,
	} {
		p := worldDecks(t, 1)
		p.must(book + lines)
		if !slices.ContainsFunc(p.state.LevelChanges(2), func(c core.LevelChange) bool {
			return c.Object == `mapping gateway "acme-in"` && strings.HasPrefix(c.Change, "emergency calls to 112 are")
		}) {
			t.Errorf("the gateway is not listed after %q", lines)
		}
	}
}

func TestUpgradeListsEmergencyPrices(t *testing.T) {
	p := worldDecks(t, 1)
	p.must("price cost 110:0\nprice cost 112:0\nset mapping-gateway acme-in callee_plan=:49\ntable far\nimport far 44:1\nactivate far")
	var got []string
	for _, c := range p.state.LevelChanges(2) {
		if numbers, found := strings.CutPrefix(c.Change, "emergency calls to "); found {
			numbers, _, _ = strings.Cut(numbers, " are ")
			got = append(got, c.Object+": "+numbers)
			if first, _, _ := strings.Cut(c.Keep, "--area Emergency"); !strings.Contains(first, "NUMBER0 to NUMBER9") {
				t.Errorf("the advice %q would misprice ordinary calls", c.Keep)
			}
		}
	}
	want := []string{`mapping gateway "acme-in": 110, 112, 911`, `rate table "cost": 911`, `rate table "std": 110, 112, 911`, `rate table "wholesale": 110, 112, 911`}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
