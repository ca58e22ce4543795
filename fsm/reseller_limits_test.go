package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
)

func TestResellersLimitsHoldForTheBranch(t *testing.T) {
	p := shadowed(t, rand.New(rand.NewPCG(1, 1)))
	p.must(`
		set account north type=customer currency=USD is_reseller=true rate_table=std allow_debt=true max_cps=1 max_duration=20s
		set account acme reseller=north allow_debt=true max_duration=1h
		start c1`)
	if c, _ := p.state.Calls.Call(call("c1")); c.MaxLength != 20*time.Second {
		t.Errorf("the call may last %v", c.MaxLength)
	}
	if out := p.run("start c2"); !strings.Contains(out, `reseller "north" is at its limit of 1 calls per second`) {
		t.Error(out)
	}
	p.must("+1s\nstart c3")
}

// A reseller chooses its customers' prices, taxes and balances. Even extreme values must not break an invariant or
// lower what the reseller pays.
func TestHostileReseller(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	pick := func(of ...string) string { return of[random.IntN(len(of))] }
	p := shadowed(t, random)
	p.must(`
		table own
		set account north type=customer currency=USD is_reseller=true rate_table=std
		set account sub type=customer currency=USD is_reseller=true reseller=north commission=100
		set account acme reseller=sub rate_table=own
		topup north 1000`)
	for n := range 1500 {
		amount, c := pick("0", "0.000001", "1", "9223372036854", "4611686018427"), fmt.Sprint("c", n/12)
		p.run(pick("start "+c, "start "+c, "answer "+c, "answer "+c, "extend "+c, "+2s", fmt.Sprint("end c", n/12-1),
			"price own 49:"+pick("0", "0.000000001", "1000000")+pick("/1/1", "/65535/65535"),
			"topup "+pick("acme ", "sub ")+pick("", "-")+amount,
			"set account acme "+pick("credit="+amount, "max_spend="+amount, "allow_debt=true", "allow_debt=false", "taxes=100", "taxes=")))
	}
	talked := 0
	for _, r := range p.cdrs {
		if talk := r.Charged(); talk > 0 {
			if talked++; r.Revenue() != r.Resellers[1].Rate.Cost(talk) {
				t.Errorf("CDR %d has brought %s for %v", r.Seq, r.Revenue(), talk)
			}
		}
	}
	if talked < 10 {
		t.Errorf("only %d calls talked", talked)
	}
}

// applier returns a function that applies one command to a large state.
func applier(s *fsm.State, e *fsm.Entry) func(core.Body) fsm.Result {
	t := traffic{entry: e}
	do := func(b core.Body) fsm.Result {
		e.Commands = nil
		t.add(b)
		e.Commands[0].Origin.Incarnation = 2
		return s.Apply(s.Index()+1, *e).Results[0]
	}
	do(&members.NodeUp{Node: "n1", Incarnation: 2, Level: fsm.Level})
	return do
}

func TestRowsOfABranch(t *testing.T) {
	do := applier(large(t, 1, 1, 0))
	do(&fsm.Put{Record: &rates.RateTable{ID: "own", Currency: "USD", Reseller: "a0"}})
	rows := make([]rates.RateRow, 1000)
	for chunk := range 1001 {
		for i := range rows {
			rows[i].Prefix = strconv.Itoa(1_000_000 + 1000*chunk + i)
		}
		if r := do(&rates.ImportRates{Table: "own", Version: 1, Chunk: uint32(chunk), Rows: rates.PackRates(rows)}); (r.Code == core.Full) != (chunk == 1000) {
			t.Fatalf("chunk %d: %s %s", chunk, r.Code, r.Detail)
		}
	}
	if r := do(&rates.ImportRates{Table: "own", Version: 2, Rows: rates.PackRates(rows)}); r.Code != core.OK {
		t.Errorf("the refused import keeps its room: %s", r.Detail)
	}
}

func TestResellerCannotProbeForNames(t *testing.T) {
	p := newStory(t)
	p.must("setup\nset account north type=customer currency=USD is_reseller=true rate_table=std")
	for _, pair := range [][2]core.Record{
		{&ledger.Account{ID: "acme"}, &ledger.Account{ID: "nobody"}},
		{&directory.MappingGateway{ID: "acme-in"}, &directory.MappingGateway{ID: "nobody"}},
		{&rates.RateTable{ID: "std"}, &rates.RateTable{ID: "nobody"}},
	} {
		north := access.Author{Reseller: "north"}
		taken, free := p.state.Permits(north, &fsm.Put{Record: pair[0]}), p.state.Permits(north, &fsm.Put{Record: pair[1]})
		if taken.Code != core.Forbidden || taken.Detail != free.Detail {
			t.Errorf("a name that exists gets %q, any other gets %q", taken.Detail, free.Detail)
		}
	}
}
