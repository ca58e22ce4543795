package fsm_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
)

// model is a naive implementation of the state machine. It tracks money and limits, but has no tables, indexes, quotas
// or log.
type model struct {
	*story
	funds    map[string]billing.Amount
	maxCalls map[string]int
	calls    map[string]*modelCall
	bought   map[uint64]*modelPurchase
	ended    uint64
}

// modelPurchase holds the package seconds that an account has bought for numbers with a prefix.
type modelPurchase struct {
	account, prefix string
	left            time.Duration
}

type modelCall struct {
	account  string
	prefix   string
	rate     billing.Rate
	grant    time.Duration
	reserved billing.Amount
	prepaid  []ledger.Prepaid
	answered core.Time
	quota    uint32
}

var modelRates = map[string]billing.Rate{
	"44": {Price: 600_000_000, First: 1, Next: 1},
	"49": {Price: 450_000_000, First: 60, Next: 6, ConnectFee: 20_000},
	"51": {Price: 0},
	"52": {Price: 1_000_000_000, First: 30, Next: 30, Minimum: 45, Free: 5},
}

func (m *model) reserved(account string) (sum billing.Amount, live int) {
	for _, c := range m.calls {
		if c.account == account {
			sum += c.reserved
			live++
		}
	}
	return sum, live
}

// do applies a command at the present time.
func (m *model) do(t *rapid.T, body core.Body) fsm.Result {
	m.index++
	e := fsm.Entry{At: m.now, Commands: []core.Command{{Body: body, Origin: core.Origin{Node: "n1", Incarnation: 1}}}}
	out := m.state.Apply(m.index, e)
	if err := m.state.Check(); err != nil {
		t.Fatal(err)
	}
	for _, r := range out.CDRs {
		if m.ended++; r.Seq != m.ended {
			t.Fatalf("CDR %d where %d is next", r.Seq, m.ended)
		}
	}
	return out.Results[0]
}

// TestModel compares money and limits with the model under random commands.
func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(t)
		n := 0
		t.Repeat(map[string]func(*rapid.T){
			"": m.compare,
			"time": func(t *rapid.T) {
				m.now = m.now.Add(time.Duration(rapid.Int64Range(1, 90_000).Draw(t, "ms")) * time.Millisecond)
			},
			"topup": func(t *rapid.T) {
				a, sum := m.anAccount(t), billing.Amount(rapid.Int64Range(-3_000_000, 5_000_000).Draw(t, "amount"))
				reserved, _ := m.reserved(a)
				ok := sum != 0 && m.funds[a]-reserved+sum >= 0 || sum > 0
				if r := m.do(t, &ledger.TopUp{Account: a, Amount: sum}); (r.Code == core.OK) != ok {
					t.Fatalf("top-up of %s: %s %s", sum, r.Code, r.Detail)
				} else if ok {
					m.funds[a] += sum
				}
			},
			"buy":    m.buy,
			"start":  func(t *rapid.T) { n++; m.start(t, fmt.Sprint("c", n)) },
			"answer": m.answer,
			"extend": m.extend,
			"end":    m.end,
		})
	})
}

func newModel(t *rapid.T) *model {
	m := &model{
		story: &story{state: fsm.New(fsm.Config{}), now: 1_800_000_000_000_000},
		funds: map[string]billing.Amount{"a": 0, "b": 0}, maxCalls: map[string]int{"a": 0, "b": 3}, calls: map[string]*modelCall{},
		bought: map[uint64]*modelPurchase{},
	}
	var rows []rates.RateRow
	for _, p := range slices.Sorted(maps.Keys(modelRates)) {
		r := modelRates[p]
		rows = append(rows, rates.RateRow{
			Prefix: p, Price: r.Price, ConnectFee: r.ConnectFee,
			First: uint16(r.First), Next: uint16(r.Next), Minimum: uint16(r.Minimum), Free: uint16(r.Free),
		})
	}
	addr := core.Prefix{IP: [16]byte{15: 1}, Bits: 128}
	for _, b := range []core.Body{
		&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level},
		&fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}},
		&rates.ImportRates{Table: "std", Version: 1, Rows: rates.PackRates(rows)},
		&rates.ActivateRates{Table: "std", Version: 1, Rows: uint32(len(rows))},
		&fsm.Put{Record: &ledger.Account{ID: "a", Type: ledger.Customer, Currency: "USD", RateTable: "std"}},
		&fsm.Put{Record: &ledger.Account{ID: "b", Type: ledger.Customer, Currency: "USD", RateTable: "std", MaxCalls: 3}},
		&fsm.Put{Record: &ledger.Package{ID: "any", Currency: "USD", Price: 200_000, Time: 25 * time.Second}},
		&fsm.Put{Record: &ledger.Package{ID: "44", Currency: "USD", Time: 90 * time.Second, Prefixes: []string{"44"}, Priority: -1}},
		&fsm.Put{Record: &ledger.Account{ID: "v", Type: ledger.Carrier, Currency: "EUR"}},
		&fsm.Put{Record: &directory.MappingGateway{ID: "a", Account: "a", Addrs: []core.Prefix{addr}, Port: 1}},
		&fsm.Put{Record: &directory.MappingGateway{ID: "b", Account: "b", Addrs: []core.Prefix{addr}, Port: 2}},
		&fsm.Put{Record: &directory.RoutingGateway{ID: "g", Account: "v", Prefixes: []string{""}, Host: "carrier.example"}},
	} {
		if r := m.do(t, b); r.Code != core.OK {
			t.Fatalf("%T: %s %s", b, r.Code, r.Detail)
		}
	}
	return m
}

func (m *model) anAccount(t *rapid.T) string {
	return rapid.SampledFrom([]string{"a", "b"}).Draw(t, "account")
}

// aCall picks a random live call, either among the answered or among the unanswered calls.
func (m *model) aCall(t *rapid.T, answered bool) (string, *modelCall) {
	var names []string
	for _, n := range slices.Sorted(maps.Keys(m.calls)) {
		if (m.calls[n].answered != 0) == answered {
			names = append(names, n)
		}
	}
	if len(names) == 0 {
		t.Skip("no such call")
	}
	n := rapid.SampledFrom(names).Draw(t, "call")
	return n, m.calls[n]
}

func (m *model) start(t *rapid.T, name string) {
	a := m.anAccount(t)
	prefix := rapid.SampledFrom([]string{"44", "49", "51", "52", "7"}).Draw(t, "prefix")
	rate, rated := modelRates[prefix]
	reserved, live := m.reserved(a)
	free := m.funds[a] - reserved
	want := core.OK
	switch {
	case m.maxCalls[a] > 0 && live >= m.maxCalls[a]:
		want = core.AccountLimit
	case !rated:
		want = core.NoRate
	case rate.Cost(rate.Through(rate.Free.Duration()+time.Second)) > free && (rate.Price == 0 || m.seconds(a, prefix) == 0):
		want = core.NoMoney
	}
	port := map[string]uint16{"a": 1, "b": 2}[a]
	r := m.do(t, &calls.StartCall{Call: call(name), Source: core.Addr{IP: [16]byte{15: 1}, Port: port}, Caller: "12345", Callee: prefix + "00"})
	if r.Code != want && !(want == core.NoMoney && rate.Free > 0 && r.Code == core.OK) {
		t.Fatalf("start at %s available and %d live: %s %s, want %s", free, live, r.Code, r.Detail, want)
	}
	if r.Code == core.OK {
		m.calls[name] = &modelCall{account: a, prefix: prefix, rate: rate, quota: 1}
		m.granted(t, name, r.Grant)
	}
}

// buy buys a random package for a random account and updates the model.
func (m *model) buy(t *rapid.T) {
	a := m.anAccount(t)
	id := rapid.SampledFrom([]string{"any", "44"}).Draw(t, "package")
	reserved, _ := m.reserved(a)
	r := m.do(t, &ledger.BuyPackage{Account: a, Package: id})
	switch {
	case r.Code == core.Full:
	case id == "any" && m.funds[a]-reserved < 200_000:
		if r.Code != core.Conflict {
			t.Fatalf("bought with %s available: %s", m.funds[a]-reserved, r.Code)
		}
	case r.Code != core.OK:
		t.Fatalf("buy: %s %s", r.Code, r.Detail)
	case id == "any":
		m.funds[a] -= 200_000
		m.bought[r.Count] = &modelPurchase{account: a, left: 25 * time.Second}
	default:
		m.bought[r.Count] = &modelPurchase{account: a, prefix: "44", left: 90 * time.Second}
	}
}

// seconds returns the package time that an account has left for a number, excluding the time that its calls have
// reserved.
func (m *model) seconds(account, number string) (sum time.Duration) {
	for id, p := range m.bought {
		if p.account == account && strings.HasPrefix(number, p.prefix) {
			sum += p.left - m.reservedOf(id)
		}
	}
	return sum
}

func (m *model) reservedOf(purchase uint64) (sum time.Duration) {
	for _, c := range m.calls {
		for _, p := range c.prepaid {
			if p.Purchase == purchase {
				sum += p.Time
			}
		}
	}
	return sum
}

func total(parts []ledger.Prepaid) (sum time.Duration) {
	for _, p := range parts {
		sum += p.Time
	}
	return sum
}

// granted checks the package time that a call has reserved for its grant. The time must be available and valid for the
// callee, and must not grow once the call has reserved money. It then records the cost of the remaining time in the
// model.
func (m *model) granted(t *rapid.T, name string, g calls.Grant) {
	c := m.calls[name]
	live, _ := m.state.Calls.Call(call(name))
	before, after := total(c.prepaid), total(live.Prepaid)
	if after < before || after > before+m.seconds(c.account, c.prefix) || after > g.For || c.reserved > 0 && after != before {
		t.Fatalf("call for %s with %s of packages and %s of money: now %s of packages, %s were left",
			g.For, before, c.reserved, after, m.seconds(c.account, c.prefix))
	}
	if c.rate.Price == 0 && after > 0 {
		t.Fatal("a call that costs nothing takes of a package")
	}
	c.grant, c.prepaid, c.reserved = g.For, live.Prepaid, c.rate.Cost(g.For-after)
}

func (m *model) answer(t *rapid.T) {
	n, c := m.aCall(t, false)
	if r := m.do(t, &calls.AnswerCall{Call: call(n), Epoch: 1}); r.Code != core.OK {
		t.Fatalf("answer: %s %s", r.Code, r.Detail)
	}
	c.answered = m.now
}

func (m *model) extend(t *rapid.T) {
	n, c := m.aCall(t, true)
	reserved, _ := m.reserved(c.account)
	free := m.funds[c.account] - reserved
	r := m.do(t, &calls.ExtendCall{Call: call(n), Epoch: 1, QuotaSeq: c.quota + 1})
	free += m.reclaimed(t, n, free)
	switch r.Code {
	case core.OK:
		c.quota++
		before := c.reserved
		m.granted(t, n, r.Grant)
		if c.reserved < before || c.reserved-before > free {
			t.Fatalf("hold of %s raised to %s with %s available", before, c.reserved, free)
		}
	case core.NoFunds:
		prepaid := total(c.prepaid)
		if next := c.rate.Cost(c.rate.Through(r.Grant.For - prepaid + time.Second)); next-c.reserved <= free {
			t.Fatalf("refused at %s although %s are available for %s", r.Grant.For, free, next-c.reserved)
		}
		if left := m.seconds(c.account, c.prefix); r.Grant.For == prepaid && left > 0 {
			t.Fatalf("refused at %s although %s of packages are left", prepaid, left)
		}
	default:
		t.Fatalf("extend: %s %s", r.Code, r.Detail)
	}
}

// reclaimed checks the grants that the extension of a call has shortened, updates the model and returns the money that
// was freed. Only a call that cannot pay for its next increment may shorten other calls. These calls must belong to the
// same account, and must still last longer than the call that needed the money.
func (m *model) reclaimed(t *rapid.T, poorName string, free billing.Amount) (freed billing.Amount) {
	poor := m.calls[poorName]
	lacks := poor.rate.Cost(poor.rate.Through(poor.grant-total(poor.prepaid)+time.Second)) - poor.reserved - free
	horizon := max(poor.answered.Add(poor.grant), m.now)
	for name, c := range m.calls {
		live, _ := m.state.Calls.Call(call(name))
		if name == poorName || live.Granted == c.grant {
			continue
		}
		if live.Granted > c.grant || lacks <= 0 || c.account != poor.account || cmp.Or(c.answered, m.now).Add(live.Granted) <= horizon {
			t.Fatalf("grant of %s changed from %s to %s for %s, which lacked %s", name, c.grant, live.Granted, poorName, lacks)
		}
		reserved := c.rate.Cost(live.Granted - total(c.prepaid))
		freed += c.reserved - reserved
		c.grant, c.reserved = live.Granted, reserved
	}
	return freed
}

func (m *model) end(t *rapid.T) {
	n, c := m.aCall(t, rapid.Bool().Draw(t, "answered"))
	r := m.do(t, &calls.EndCall{Call: call(n), Epoch: 1, How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller})
	var fee billing.Amount
	if c.answered != 0 {
		talk := m.now.Sub(c.answered).Truncate(time.Second)
		if m.now.Sub(c.answered)-talk >= 50*time.Millisecond {
			talk += time.Second
		}
		for _, p := range c.prepaid {
			take := min(p.Time, talk)
			m.bought[p.Purchase].left -= take
			talk -= take
		}
		fee = min(c.rate.Cost(talk), c.reserved)
	}
	if r.Code != core.OK || r.Fee != fee {
		t.Fatalf("end: %s %s, fee %s, want %s", r.Code, r.Detail, r.Fee, fee)
	}
	m.funds[c.account] -= fee
	delete(m.calls, n)
}

func (m *model) compare(t *rapid.T) {
	for id, funds := range m.funds {
		a, _ := m.state.Ledger.Account(id)
		reserved, live := m.reserved(id)
		if a.Balance.Funds != funds || a.Balance.Reserved != reserved || int(a.Live) != live {
			t.Fatalf("account %s: %s, reserved %s, %d live; want %s, %s, %d", id, a.Balance.Funds, a.Balance.Reserved, a.Live, funds, reserved, live)
		}
		if funds-reserved < 0 {
			t.Fatalf("account %s: %s reserved of %s", id, reserved, funds)
		}
		for _, p := range m.state.Ledger.Purchases(id) {
			if left, reserved := billing.SecondsOf(p.Balance.Funds), billing.SecondsOf(p.Balance.Reserved); left != m.bought[p.ID].left || reserved != m.reservedOf(p.ID) {
				t.Fatalf("purchase %d: %s left, %s reserved; want %s, %s", p.ID, left, reserved, m.bought[p.ID].left, m.reservedOf(p.ID))
			}
		}
	}
}
