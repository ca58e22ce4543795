package fsm_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/rates"
)

// tariffs builds the same random prices and accounts in the state machine and in the model of tariff_model_test.go.
type tariffs struct {
	*story
	*paperWorld
	rng       *rand.Rand
	tables    int
	customers []*paperAccount
}

func anyOf[T any](m *tariffs, of ...T) T { return of[m.rng.IntN(len(of))] }

func (m *tariffs) do(format string, args ...any) {
	m.t.Helper()
	line := fmt.Sprintf(format, args...)
	if out := m.run(line); !strings.HasPrefix(out, "ok") {
		m.t.Fatalf("%s: %s", line, out)
	}
}

// commit applies a command without the checks of a transcript, which read the whole state.
func (m *tariffs) commit(body core.Body) fsm.Result {
	m.index++
	out := m.state.Apply(m.index, fsm.Entry{At: m.now, Commands: []core.Command{{Origin: core.Origin{Node: "n1", Incarnation: m.incs["n1"]}, Body: body}}})
	if m.transfers = append(m.transfers, out.Transfers...); out.Results[0].Code != core.OK {
		m.t.Fatalf("%+v: %s", body, m.result(&out.Results[0]))
	}
	return out.Results[0]
}

func (m *tariffs) newRow(prefix, class string) paperRow {
	r := paperRow{prefix: prefix, class: class, price: 1 + m.rng.Int64N(2e8), connect: anyOf(m, 0, 0, m.rng.Int64N(50_000))}
	increments := anyOf(m, [2]int64{1, 1}, [2]int64{6, 6}, [2]int64{30, 6}, [2]int64{60, 60}, [2]int64{60, 1})
	r.first, r.next, r.minimum = increments[0], increments[1], anyOf[int64](m, 0, 0, 0, 20)
	if r.connect == 0 {
		r.free = anyOf[int64](m, 0, 0, 3)
	}
	return r
}

func (m *tariffs) newTable() *paperTable {
	m.tables++
	decimals := anyOf(m, 6, 6, 4, 2)
	t := &paperTable{id: fmt.Sprint("t", m.tables), step: map[int]int64{6: 1, 4: 100, 2: 10_000}[decimals], mode: anyOf(m, "up", "down", "half-up", "half-even")}
	t.groups = map[string]string{"EEA": anyOf(m, "33 43 49", "33 49"), "mobile": "336 4915", "near": anyOf(m, "43 44", "1212 49"), "rest": "not 1 33 49"}
	for _, prefix := range []string{"1", "4", "1201", "1212", "1212555", "1415", "1800", "44", "447", "4479", "49", "4915"} {
		for _, class := range []string{"", "EEA", "indeterminate", "interstate", "intrastate", "invalid", "mobile", "near", "other", "rest"} {
			switch us := strings.HasPrefix(class, "in") && class != "invalid"; {
			case len(prefix) == 1 && class == "", us && prefix[0] == '1' && m.rng.IntN(2) == 0, !us && m.rng.IntN(6) == 0:
				t.rows = append(t.rows, m.newRow(prefix, class))
			case class != "" && !us && m.rng.IntN(8) == 0:
				t.rows = append(t.rows, paperRow{prefix: prefix, class: class, surcharge: true, price: 1 + m.rng.Int64N(1e8), connect: anyOf[int64](m, 0, 1234)})
			}
		}
	}
	b := &rates.ImportRates{Table: t.id, Version: 1}
	for _, name := range slices.Sorted(maps.Keys(t.groups)) {
		b.Groups = append(b.Groups, rates.Group{Name: name, Origins: t.groups[name]})
	}
	var rows []rates.RateRow
	for _, r := range t.rows {
		rows = append(rows, rates.RateRow{
			Prefix: r.prefix, Class: r.class, Price: billing.Price(r.price), ConnectFee: billing.Amount(r.connect),
			First: uint16(r.first), Next: uint16(r.next), Minimum: uint16(r.minimum), Free: uint16(r.free),
			Kind: map[bool]rates.Kind{true: rates.KindSurcharge}[r.surcharge],
		})
	}
	slices.SortStableFunc(rows, func(a, b rates.RateRow) int { return strings.Compare(a.Prefix, b.Prefix) })
	b.Rows = rates.PackRates(rows)
	m.do("set rate-table %s currency=USD rounding=50/%d/%s", t.id, decimals, t.mode)
	m.commit(b)
	m.commit(&rates.ActivateRates{Table: t.id, Version: 1, Rows: uint32(len(rows))})
	return t
}

func (m *tariffs) newAccount(id string, reseller *paperAccount, settings string) *paperAccount {
	a := &paperAccount{id: id, reseller: reseller, table: m.newTable()}
	a.taxes = anyOf(m, nil, map[string]int64{"": 190}, map[string]int64{"": 77, "49": 190, "1800": 0}, map[string]int64{"44": 200})
	var taxes []string
	for _, prefix := range slices.Sorted(maps.Keys(a.taxes)) {
		taxes = append(taxes, strings.TrimSuffix(fmt.Sprintf("%d.%d:%s", a.taxes[prefix]/10, a.taxes[prefix]%10, prefix), ":"))
	}
	m.do("set account %s currency=USD rate_table=%s taxes=%s reseller=%s %s", id, a.table.id, strings.Join(taxes, ","), cmp.Or(reseller, &paperAccount{}).id, settings)
	return a
}

func newTariffs(t *testing.T, seed uint64) *tariffs {
	m := &tariffs{story: newStory(t), rng: rand.New(rand.NewPCG(seed, 33)), paperWorld: &paperWorld{
		states: map[string]string{"1201": "NJ", "1212": "NY", "1718": "NY", "1212555": "NJ", "1415": "CA"},
	}}
	m.do("node n1")
	for _, prefix := range slices.Sorted(maps.Keys(m.states)) {
		m.do("set area a%s prefixes=%[1]s state=%s", prefix, m.states[prefix])
	}
	m.carriers = map[string]*paperAccount{"1": m.newAccount("us", nil, "type=carrier"), "4": m.newAccount("eu", nil, "type=carrier")}
	m.do("set routing-gateway us account=us prefixes=1 addrs=192.0.2.201:5060 allow_loss=true")
	m.do("set routing-gateway eu account=eu prefixes=4 addrs=192.0.2.202:5060 allow_loss=true")
	m.do("set mapping-gateway carrier account=us addrs=192.0.2.200 delivers_dids=true")
	const customer, reseller = "type=customer credit=1000000", "type=customer credit=1000000 is_reseller=true"
	broker := m.newAccount("broker", nil, reseller+" commission=13")
	broker.commission = 13
	top := m.newAccount("top", broker, reseller)
	for i, reseller := range []*paperAccount{nil, nil, broker, top, m.newAccount("middle", top, reseller), m.newAccount("plain", nil, reseller)} {
		a := m.newAccount(fmt.Sprint("c", i), reseller, customer)
		m.customers = append(m.customers, a)
		m.do("set mapping-gateway %s account=%[1]s addrs=192.0.2.%d", a.id, i+1)
		m.do("set routing-gateway %s account=%[1]s addrs=192.0.2.%d:5060", a.id, i+1)
	}
	for i := range 18 {
		m.newDID(i)
	}
	return m
}

func (m *tariffs) newDID(i int) {
	first := fmt.Sprintf("%s%02d0", anyOf(m, "18007770", "12127770", "447977700"), i)
	n := paperDID{first: first, last: first[:len(first)-1] + anyOf(m, "0", "9"), customer: m.customers[i%len(m.customers)], supplier: m.carriers[anyOf(m, "1", "4")]}
	settings := ""
	for j, table := range []**paperTable{&n.sale, &n.resale, &n.cost} {
		if m.rng.IntN(4) > 0 {
			*table = m.newTable()
			settings += fmt.Sprintf(" %srate_table=%s", []string{"", "reseller_", "cost_"}[j], (*table).id)
		}
	}
	switch i % 5 {
	case 1:
		n.forward = m.outsideNumber()
	case 3:
		n.forward = m.dids[i-1-m.rng.IntN(2)].last
	default:
		settings += " gateway=" + n.customer.id
	}
	m.dids = append(m.dids, n)
	m.do("set DID %s last=%s account=%s supplier=%s forward=%s%s", n.first, n.last, n.customer.id, n.supplier.id, n.forward, settings)
}

func (m *tariffs) outsideNumber() string {
	return fmt.Sprintf("%s%04d", anyOf(m, "1201444", "1212444", "1212555", "1718444", "1415444", "1305444", "44207946", "44791234", "44771234", "4915123", "4930123"), m.rng.IntN(10_000))
}

// place makes one random call with all the calls that it starts. It returns what the ledger has booked for each
// account, and a function that computes the same in the model.
func (m *tariffs) place(n int) (about string, booked paperBill, model func() paperBill) {
	caller := anyOf(m, m.outsideNumber(), m.outsideNumber(), "33612345678", "33123456789", "4312345678", "861012345678", "", "123", "999123456")
	callee, source, from := m.outsideNumber(), 200, (*paperAccount)(nil)
	kind := m.rng.IntN(4)
	if kind < 2 {
		did := anyOf(m, m.dids...)
		callee = anyOf(m, did.first, did.last)
	}
	if kind > 0 {
		source = 1 + m.rng.IntN(len(m.customers))
		from = m.customers[source-1]
	}
	address, _ := core.ParseAddr(fmt.Sprintf("192.0.2.%d:5060", source))
	var chain []core.CallID
	m.transfers = nil
	for start, more := (calls.StartCall{Source: address, SourceVia: "udp", Caller: caller, Callee: callee}), true; more; start.Forwarded = start.Call {
		start.Call = call(fmt.Sprint(n, "-", len(chain)))
		chain, more = append(chain, start.Call), m.commit(new(start)).Plan.Candidates[0].Forward != ""
	}
	for _, id := range slices.Backward(chain) {
		m.commit(&calls.AnswerCall{Call: id, Epoch: 1})
	}
	millis := anyOf(m, m.rng.Int64N(240_000), m.rng.Int64N(8000), 1000*m.rng.Int64N(70)+anyOf[int64](m, 0, 49, 50))
	m.now = m.now.Add(time.Duration(millis) * time.Millisecond)
	for _, id := range chain {
		m.commit(&calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, By: core.ByCaller, Reason: core.EndNormal})
	}
	booked = paperBill{}
	for _, move := range m.transfers {
		for sign, book := range map[int64]string{-1: move.Debit, +1: move.Credit} {
			if role, id, _ := strings.Cut(book, ":"); role == "customer" || role == "carrier" {
				booked.add(id, sign, big.NewRat(int64(move.Amount), 1e6))
			}
		}
	}
	return fmt.Sprintf("call %d from gateway %d, %q to %s for %d ms", n, source, caller, callee, millis), booked, func() paperBill {
		b := paperBill{}
		m.call(b, from, caller, callee, millis)
		return b
	}
}

func sameBill(a, b paperBill) bool {
	for _, bill := range []paperBill{a, b} {
		maps.DeleteFunc(bill, func(_ string, amount *big.Rat) bool { return amount.Sign() == 0 })
	}
	return maps.EqualFunc(a, b, func(x, y *big.Rat) bool { return x.Cmp(y) == 0 })
}

// Ten thousand random calls move exactly the money that the naive model computes, for every account. The model is also
// run with one rule broken at a time, to show that the comparison depends on each rule.
func TestTariffsAgainstModel(t *testing.T) {
	rules := []string{
		"origin group", "invalid", "jurisdiction", "fallback", "surcharge", "tax rounding", "commission",
		"reseller's DID rates", "dialled DID", "forwarded DID",
	}
	noticed := map[string]int{}
	for seed := range uint64(10) {
		m := newTariffs(t, seed)
		m.commit(&core.SetParameter{Name: "BILLING_WAIVER_BUDGET", Value: "1000000"}) // the model never charges a call of 0 s
		for n := range 1000 {
			about, booked, model := m.place(n)
			if m.mistake = ""; !sameBill(booked, model()) {
				t.Fatalf("seed %d, %s:\nthe ledger has %v\nthe model has  %v", seed, about, booked, model())
			}
			if m.mistake = rules[n%len(rules)]; !sameBill(booked, model()) {
				noticed[m.mistake]++
			}
		}
		if err := m.state.Check(); err != nil {
			t.Error(err)
		}
	}
	for _, rule := range rules {
		if noticed[rule] < 10 {
			t.Errorf("only %d of 1,000 calls show that the rule %q is broken", noticed[rule], rule)
		}
	}
	t.Log("calls that show each broken rule, of 1,000:", noticed)
}
