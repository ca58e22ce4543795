//go:build e2e

package e2e_test

import (
	"cmp"
	bytewise "encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
)

// week applies simulated traffic to a state machine. It covers resellers, commission, taxes, packages, three
// currencies, route failover, fraud and late BYEs. It includes two extra days, for comparisons between periods.
type week struct {
	t       *testing.T
	apply   func(fsm.Entry) (fsm.Applied, error)
	random  *rand.Rand
	now     core.Time
	second  int
	pending map[int][]core.Command // by the second in which they are due
	calls   uint64
}

const (
	daySeconds  = 24 * 60 * 60
	weekSeconds = 9 * daySeconds
	percent     = billing.Whole / 100
)

var weekCustomers = []ledger.Account{
	{ID: "acme", Name: "Acme Voice Inc.", Address: "350 Fifth Avenue; New York, NY 10118; USA", TimeZone: "America/New_York"},
	{ID: "mueller", Name: "Müller & Söhne GmbH", Address: "Große Straße 5; 10115 Berlin", Language: "de", TimeZone: "Europe/Berlin", Currency: "EUR",
		Taxes: []billing.Tax{{Percent: 19 * percent}, {Percent: 7 * percent, Calls: "49"}}},
	{ID: "huaxin", Name: "深圳市华信通讯有限公司", Address: "广东省深圳市南山区; 科技园路 18 号", Language: "zh", TimeZone: "Asia/Shanghai", Currency: "CNY",
		Taxes: []billing.Tax{{Percent: 6 * percent}}},
	{ID: "north", Name: "North Resale Ltd", Address: "4 Quay Road; Leeds", IsReseller: true, TimeZone: "Europe/London", Taxes: []billing.Tax{{Percent: 20 * percent}}},
	{ID: "bakery", Name: "Boulangerie Lefèvre", Address: "12 rue de l'Église; 69002 Lyon", Reseller: "north", Language: "fr", TimeZone: "Europe/Paris"},
	{ID: "broker", Name: "Mumbai Minutes Pvt. Ltd.", IsReseller: true, Commission: 5 * percent, TimeZone: "Asia/Kolkata"},
	{ID: "andes", Name: "Compañía Andina de Telefonía", Address: "Av. O'Higgins 1449; Santiago", Reseller: "broker", Language: "es", TimeZone: "America/Santiago"},
	{ID: "volga", Name: "ООО «Волга-Связь»", Address: "ул. Абая, 7; Алматы", Language: "ru", TimeZone: "Asia/Almaty", Taxes: []billing.Tax{{Percent: 12 * percent}}},
	{ID: "himal", Name: "Himalayan International Telecommunication and Services Company", TimeZone: "Asia/Kathmandu"},
	{ID: "locked", Locked: true},
}

var weekCountries = [][2]string{
	{"1", "USA"}, {"234", "Nigeria"}, {"33", "France"}, {"34", "Spain"}, {"353", "Ireland"}, {"44", "United Kingdom"},
	{"49", "Germany"}, {"55", "Brazil"}, {"7", "Kazakhstan"}, {"86", "China"}, {"91", "India"}, {"225", "Côte d'Ivoire"},
}

var weekNetworks = []string{"Fixed", "Mobile", "Capital", "Premium"}

func (w *week) play(callCount int, mailServer string) {
	start := core.Time(time.Now().Add(-weekSeconds * time.Second).Truncate(time.Second).UnixMicro())
	w.now, w.random, w.pending = start, rand.New(rand.NewPCG(20, 1)), map[int][]core.Command{}
	w.must(&members.NodeUp{Node: "past", Incarnation: 1, Level: fsm.Level})
	w.found()
	w.put(&alarms.Channel{ID: "post", URL: "smtp+plain://" + mailServer, From: "billing@example.com"})
	w.after(weekSeconds-3*daySeconds, 0, &fsm.Put{Record: &exports.ReportSchedule{ID: "daily", Report: "statement", Every: "day", At: "13:00", Channel: "post"}})
	starts := map[int]int{}
	for range callCount {
		starts[w.random.IntN(weekSeconds-600)]++
	}
	for ; w.second < weekSeconds; w.second++ {
		w.now = start.Add(time.Duration(w.second)*time.Second + time.Duration(w.random.IntN(1e9)))
		for _, c := range w.pending[w.second] {
			w.do(c)
		}
		for range starts[w.second] {
			w.call()
		}
		if delete(w.pending, w.second); w.second%20_000 == 1 {
			paid := ledger.TopUp{Account: weekCustomers[w.random.IntN(9)].ID, Amount: 750 * billing.Unit, Memo: fmt.Sprint("Bank transfer ", w.second)}
			if w.random.IntN(5) == 0 {
				paid.Adjust, paid.Amount, paid.Memo = true, -12_500_000, "Bank charges"
			}
			w.must(&paid, &calls.Refused{Source: source(999), Reason: core.EndUnknownSource, Count: 17})
		}
	}
	w.must(&members.NodeDown{Node: "past", Incarnation: 1, Exited: true}, &members.RemoveMember{Node: "past", MayRejoin: true})
}

func (w *week) found() {
	rule := fraud.FraudRule{ID: "premium", Prefixes: []string{"2345"}, Action: fraud.Forbid}
	w.put(&rule, &rates.ExchangeRate{ID: "EUR", Value: 1_080_000_000, Changes: []rates.ExchangeChange{{From: w.now.Add(100 * time.Hour), Value: 1_113_700_000}}})
	for i, a := range weekCustomers {
		a.Type, a.Currency, a.RateTable, a.Email = ledger.Customer, cmp.Or(a.Currency, "USD"), a.ID, []string{a.ID + "@example.com"}
		w.prices(&a, 100+7*i, []uint16{1, 6, 60}[i%3])
		w.put(&a, &directory.MappingGateway{ID: a.ID + "-sbc", Account: a.ID, Addrs: []core.Prefix{{IP: source(i).IP, Bits: 128}}})
		w.must(&ledger.TopUp{Account: a.ID, Amount: 5000 * billing.Unit})
	}
	for i, a := range []ledger.Account{{ID: "atlas", Currency: "USD"}, {ID: "eurolink", Currency: "EUR", Taxes: []billing.Tax{{Percent: 21 * percent}}}} {
		a.Type, a.RateTable = ledger.Carrier, a.ID
		w.prices(&a, 70+5*i, []uint16{1, 30}[i])
		w.put(&a)
		for n := range 2 {
			w.put(&directory.RoutingGateway{ID: fmt.Sprint(a.ID, n+1), Account: a.ID, Prefixes: []string{""}, Addrs: []core.Addr{core.AddrFrom16(netip.MustParseAddr(carrierIP).As16(), carrierPort)}})
		}
	}
	w.put(&ledger.Package{ID: "hour", Currency: "USD", Price: 3 * billing.Unit, Time: time.Hour, Period: ledger.RentDaily, Gift: billing.Unit},
		&ledger.Subscription{ID: "volga-hour", Account: "volga", Package: "hour"})
}

func (w *week) prices(a *ledger.Account, level int, increment uint16) {
	var rows []rates.RateRow
	for c, country := range weekCountries {
		for n, network := range weekNetworks {
			price := billing.Price(level * (c + 3) * (n + 1) * 31_000)
			rows = append(rows, rates.RateRow{Prefix: fmt.Sprint(country[0], n+2), Area: country[1] + " " + network, Price: price, First: increment, Next: increment})
		}
	}
	slices.SortFunc(rows, func(a, b rates.RateRow) int { return cmp.Compare(a.Prefix, b.Prefix) })
	w.put(&rates.RateTable{ID: a.ID, Currency: a.Currency})
	w.must(&rates.ImportRates{Table: a.ID, Version: 1, Rows: rates.PackRates(rows)}, &rates.ActivateRates{Table: a.ID, Version: 1, Rows: uint32(len(rows))})
}

func (w *week) call() {
	var id core.CallID
	w.calls++
	bytewise.BigEndian.PutUint64(id[:], w.calls)
	n, customer := w.random.IntN, min(w.random.IntN(len(weekCustomers)), w.random.IntN(len(weekCustomers)))
	number := func() string {
		return fmt.Sprintf("%s%d%08d", weekCountries[n(len(weekCountries)-customer)][0], 2+n(4), n(1e8))
	}
	plan := w.do(core.Command{Body: &calls.StartCall{Call: id, Source: source(customer), SourceVia: "udp", Caller: number(), Callee: number()}}).Plan
	if plan == nil {
		return
	}
	end := &calls.EndCall{Call: id, Epoch: plan.Epoch, How: calls.EndFact, By: core.ByCallee, Reason: core.EndFailed}
	for i := 0; i < len(plan.Candidates) && end.Reason == core.EndFailed; i++ {
		end.SIPStatus = []uint16{200, 200, 200, 200, 200, 404, 486, 487, 503, 503}[n(10)]
		end.Reason = map[uint16]core.EndReason{200: core.EndNormal, 404: core.EndRejected, 486: core.EndBusy, 487: core.EndCanceled, 503: core.EndFailed}[end.SIPStatus]
		end.Attempts = append(end.Attempts, calls.Attempt{Gateway: plan.Candidates[i].Gateway, Status: end.SIPStatus, PDD: time.Duration(n(3)*n(4e6)) * time.Microsecond})
	}
	last := 9
	if end.Reason == core.EndNormal {
		w.after(last, 0, &calls.AnswerCall{Call: id, Epoch: plan.Epoch, Candidate: uint8(len(end.Attempts) - 1), Attempts: end.Attempts})
		end.MediaA = calls.MediaStats{Packets: 5000, Lost: uint64(n(200)), Jitter: time.Duration(n(40)) * time.Millisecond}
		end.MediaB = calls.MediaStats{Packets: uint64(n(9) * 600), Lost: uint64(n(20))}
		for _, m := range []*calls.MediaStats{&end.MediaA, &end.MediaB} {
			m.Audio = cdrs.AudioStats{Watched: 100_000, Packets: uint32(m.Packets), Lost: uint32(m.Lost), Jitter: cdrs.Millis(m.Jitter.Milliseconds() / 2)}
		}
		last += 1 + n(320)
		for late := 1; late <= 2 && n(10) == 0; late++ { // an earlier BYE is reported late
			w.after(last+20*late, time.Duration(28*late)*time.Second, end)
		}
	}
	w.after(last, 0, end)
}

func (w *week) after(seconds int, age time.Duration, body core.Body) {
	w.pending[w.second+seconds] = append(w.pending[w.second+seconds], core.Command{Age: age, Body: body})
}

func (w *week) do(c core.Command) fsm.Result {
	applied, err := w.apply(fsm.Entry{At: w.now, Commands: []core.Command{c}})
	if err != nil {
		w.t.Fatal(err)
	}
	return applied.Results[0]
}

func (w *week) must(bodies ...core.Body) {
	for _, body := range bodies {
		if r := w.do(core.Command{Body: body}); r.Code != core.OK {
			w.t.Fatalf("%s: %s %s", body.Kind(), r.Code, r.Detail)
		}
	}
}

func (w *week) put(records ...core.Record) {
	for _, r := range records {
		w.must(&fsm.Put{Record: r})
	}
}
