package fsm_test

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
)

const matrixCaller, matrixCallee = "442079460001", "493012345678"

// matrixWorld has the customer acme of the reseller north, another customer, and two carriers. The rates for 994 catch any
// lookup that mistakes the steering prefix 99 for a part of the number.
const matrixWorld = `setup
node n1 at=203.0.113.1
price std 994:1.20/1/1
table wholesale
import wholesale 44:0.30/1/1 49:0.30/1/1 994:0.90/1/1
activate wholesale rows=3
table second
import second 49:0.18/1/1
activate second
carrier second table=second
routing_gateway second-out account=second prefixes=49
set routing-gateway second-out prefixes=49,99 callee_plan=99: priority=2
set routing-gateway carrier-out prefixes=49,99 callee_plan=99: priority=1
set account north type=customer currency=USD rate_table=wholesale is_reseller=true
set account acme reseller=north
account other table=std
topup north 100
topup acme 100
topup other 100
set mapping-gateway acme-in allow_transfer=true
set mapping-gateway other-in account=other addrs=192.0.2.20
set mapping-gateway carrier-in account=carrier addrs=192.0.2.50 delivers_dids=true
set access-number 800 service=cards free=true
set card-batch b value=100 currency=USD rate_table=std
set area uk prefixes=44
set area de prefixes=49 name=Germany type=mobile
set area az prefixes=994 name=Azerbaijan
list callers ` + matrixCaller + `
list callees ` + matrixCallee

// callOutcome is the verdict on a call, and the columns of its CDR after one minute of talk.
type callOutcome struct {
	admitted, blacklisted       bool
	gateway, attest, mode, area string
	fee, tax                    string
	resellerFee, resellerTax    string
	cost, costTax               string
}

// cell is one call of the matrix.
type cell struct {
	*story
	path         *callPath
	payer        string
	tech, callee string
	signedTo     string // if set, INVITEs are signed and have this To number
	answers      []directory.LookupAnswer
	result       string // of the latest command, for error messages
}

// TestMatrix crosses every way of starting a call with every rule and every component of a price, with and without
// prefixes. A setting must have the same effect on every path, unless [calls.Differences] exempts the path.
func TestMatrix(t *testing.T) {
	for _, path := range callPaths() {
		for _, prefix := range []string{"plain", "tech", "steering"} {
			if prefix == "tech" && strings.HasPrefix(path.device, "phone") {
				continue
			}
			prepared := newCell(t, &path, prefix, directory.LookupAnswer{})
			for _, r := range matrixRules() {
				resold := strings.Contains(r.setUp, "north") || strings.Contains(r.setUp, "price wholesale")
				if path.has&r.needs != r.needs || resold && path.has&withCard != 0 { // a card has no reseller
					continue
				}
				t.Run(path.name+"/"+prefix+"/"+r.name, func(t *testing.T) {
					if r.rule == calls.RuleLookups { // a callback gets its answers when it is requested
						newCell(t, &path, prefix, r.answer).check(&r)
					} else {
						prepared.restored(t).check(&r)
					}
				})
			}
		}
	}
}

// restored returns a copy of the cell whose state has been restored from a snapshot.
func (x cell) restored(t *testing.T) *cell {
	x.story = new(*x.story)
	x.t, x.state, x.seq, x.incs = t, copyOf(t, x.state), maps.Clone(x.seq), maps.Clone(x.incs)
	return &x
}

func (x *cell) check(r *matrixRule) {
	t, path := x.t, x.path
	want := x.usual()
	if r.cancel {
		want = callOutcome{admitted: true}
	}
	x.do(r.setUp)
	kinds := path.kinds | r.kinds
	if !x.state.Lists.Emergency(x.callee) {
		kinds &^= calls.KindEmergency
	}
	got := x.call(r.cancel)
	switch {
	case !kinds.Applies(r.rule) && kinds&calls.KindEmergency != 0 && strings.Contains(r.setUp, "price "):
		want, want.admitted, want.gateway = got, true, "carrier-out" // the setting also changes what the call costs
	case !kinds.Applies(r.rule) && !(r.lastResort && kinds&calls.KindEmergency != 0):
	case r.effect == nil:
		want = callOutcome{}
	default:
		r.effect(&want, path)
	}
	if got != want {
		t.Errorf("%s got %+v\nwant %+v", x.result, got, want)
	}
}

// TestMatrixIsComplete fails if a kind of call or a rule has no place in the matrix.
func TestMatrixIsComplete(t *testing.T) {
	// These three rules have the two tests below and TestOutsideCallersCannotBlockThePayer.
	kinds, rules := calls.AllKinds, calls.AllRules&^(calls.RuleCountInvalid|calls.RuleEmergency|calls.RuleBlockPayer)
	for _, p := range callPaths() {
		kinds &^= p.kinds
	}
	for _, r := range matrixRules() {
		kinds, rules = kinds&^r.kinds, rules&^r.rule
	}
	if kinds != 0 || rules != 0 {
		t.Errorf("the matrix lacks the kinds %q (%b) and the rules %q (%b)", kinds, kinds, rules, rules)
	}
}

func TestMatrixOfInvalidCalls(t *testing.T) {
	for _, path := range callPaths() {
		t.Run(path.name, func(t *testing.T) {
			x := newCell(t, &path, "plain", directory.LookupAnswer{})
			x.do("param SS_CALLAUTH_INVALID_COUNT 1\nset account {payer} block_callee=4930\nset phone 7001 account=acme lock_in=true")
			x.call(false)
			if got, want := x.state.Fraud.Suspected(x.payer), path.kinds.Applies(calls.RuleCountInvalid); got != want {
				t.Errorf("%s the payer is locked: %v, want %v", x.result, got, want)
			}
		})
	}
}

func TestMatrixOfEmergencyCalls(t *testing.T) {
	for _, path := range callPaths() {
		if path.has&toCarrier == 0 || path.kinds == calls.KindExternal {
			continue
		}
		t.Run(path.name, func(t *testing.T) {
			x := newCell(t, &path, "steering", directory.LookupAnswer{})
			x.do("list emergency {callee}\nblock {callee} both")
			want := path.kinds.Applies(calls.RuleEmergency) && path.kinds != calls.KindForward
			if got := x.call(false).admitted; got != want {
				t.Errorf("%s admitted: %v, want %v", x.result, got, want)
			}
		})
	}
}

// newCell sets up everything that a path needs before its call starts.
func newCell(t *testing.T, path *callPath, prefix string, answer directory.LookupAnswer) *cell {
	answer.Lookup, answer.Callee = "l", matrixCallee
	x := &cell{story: newStory(t), path: path, payer: "acme", callee: matrixCallee, answers: []directory.LookupAnswer{answer}}
	x.state, x.unchecked = fsm.New(fsm.Config{HashKey: [16]byte{1}, Level: path.level}), true
	x.must(matrixWorld)
	if path.has&withCard != 0 {
		x.payer = cards.AccountID("b-00001")
		x.order("ok", &cards.Generate{Batch: "b", PINs: []core.Hash{x.state.Cards.HashPIN(pinOne)}})
		x.order("ok", &cards.SetStatus{Batch: "b", Status: cards.Active})
	}
	if strings.HasPrefix(path.device, "phone") {
		x.do("set {device} account=acme")
	}
	switch prefix {
	case "tech":
		x.tech = "77"
		x.do("set {device} tech_prefix=77")
	case "steering":
		x.do("set {device} callee_plan=49:9949")
	}
	if x.do(path.setUp); path.prepare != nil {
		path.prepare(x)
	}
	return x
}

func (x *cell) do(lines string) {
	x.t.Helper()
	x.must(strings.NewReplacer(
		"{payer}", x.payer, "{device}", cmp.Or(x.path.device, "mapping-gateway acme-in"),
		"{caller}", matrixCaller, "{callee}", x.callee, "{tech}", x.tech,
	).Replace(lines))
}

// usual returns the outcome of a call that no setting affects.
func (x *cell) usual() callOutcome {
	const zero = "0.00"
	o := callOutcome{
		admitted: true, mode: cmp.Or(x.path.mode, "mapping"), area: "Germany",
		fee: zero, tax: zero, resellerFee: zero, resellerTax: zero, cost: zero, costTax: zero,
	}
	if x.path.kinds.Applies(calls.RulePrice) {
		o.fee, o.resellerFee = "0.60", "0.30"
	}
	if x.path.has&withCard != 0 {
		o.resellerFee = zero
	}
	if x.path.has&toCarrier != 0 || x.path.kinds&calls.KindDID != 0 {
		o.cost = "0.12"
	}
	if x.path.has&routeChoice != 0 {
		o.gateway = "carrier-out"
	}
	return o
}

// place starts the cell's call, and returns the calls that were admitted.
func (x *cell) place() []calls.Call {
	before := x.state.Calls.List(calls.CallFilter{}, core.CallID{}, 0)
	x.cdrs = nil
	x.path.place(x)
	return slices.DeleteFunc(x.state.Calls.List(calls.CallFilter{}, core.CallID{}, 0), func(c calls.Call) bool {
		return slices.ContainsFunc(before, func(b calls.Call) bool {
			return b.ID == c.ID && (x.path.kinds != calls.KindRedirect || c.Candidates[len(c.Candidates)-1].Callee != x.callee)
		})
	})
}

// call places the cell's call, and ends it after a minute.
func (x *cell) call(cancel bool) (o callOutcome) {
	placed := x.place()
	for _, c := range placed {
		var route uint8
		if x.path.kinds == calls.KindRedirect {
			route = 1
		}
		if s := c.Candidates[route].Signing; s != nil {
			o.attest = s.Attest.String()
		}
		end := &calls.EndCall{Call: c.ID, Epoch: 1, How: calls.EndFact, Reason: core.EndCanceled}
		if x.order("ok", &calls.Progress{Call: c.ID, Epoch: 1, Candidate: route}); !cancel {
			x.order("ok", &calls.AnswerCall{Call: c.ID, Epoch: 1, Candidate: route})
			end.Reason = core.EndNormal
		}
		x.must("+1m")
		x.unchecked = false
		x.order("ok", end)
	}
	o.admitted = len(placed) > 0 || x.path.kinds == calls.KindExternal && len(x.cdrs) > 0
	if cancel || !o.admitted {
		o.blacklisted = cancel && len(x.state.Fraud.BlacklistEntries(fraud.NoAnswer, nil, 1)) > 0
		return o
	}
	r, reseller := x.cdrs[len(x.cdrs)-1], billing.Share{}
	if len(r.Resellers) > 0 {
		reseller = r.Resellers[0]
	}
	if o.mode, o.area = r.Mode.String(), r.AreaName; x.path.has&routeChoice != 0 {
		o.gateway = r.RoutingGateway
	}
	o.fee, o.tax, o.cost, o.costTax = r.Fee.String(), r.TaxRate.Of(r.Fee).String(), r.Cost.String(), r.CostTax().String()
	o.resellerFee, o.resellerTax = reseller.Fee.String(), reseller.TaxRate.Of(reseller.Fee).String()
	return o
}
