package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// must runs transcript lines and fails the test unless all of them succeed.
func (p *story) must(lines string) {
	p.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		if out := p.run(line); out != "" && !strings.HasPrefix(out, "ok") {
			p.t.Fatalf("%s: %s", line, out)
		}
	}
}

// shadowed returns a test story with a second replica that is killed at random. That replica restarts from an older
// snapshot, applies the log again, and must reach the same state.
func shadowed(t *testing.T, random *rand.Rand) *story {
	p := newStory(t)
	saved := copyOf(t, p.state)
	var log [][]byte
	p.tap = func(entry []byte) {
		if random.IntN(40) == 0 {
			for _, b := range log {
				e, err := fsm.DecodeEntry(b)
				if err != nil {
					t.Fatal(err)
				}
				saved.Apply(saved.Index()+1, e)
			}
			if saved.Hash() != p.state.Hash() {
				t.Fatalf("the replica that was killed differs at index %d", p.index)
			}
			saved, log = copyOf(t, saved), nil
		}
		log = append(log, entry)
	}
	p.must("setup")
	return p
}

// The test runs from 31 January to 1 April in Berlin. This covers a short month, three month ends and the start of
// daylight saving time.
func TestMonthsOfBookings(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	p := shadowed(t, random)
	summer := time.Date(2027, 3, 28, 1, 0, 0, 0, time.UTC)
	p.now = core.Time(time.Date(2027, 1, 31, 12, 0, 0, 0, time.UTC).UnixMicro())
	p.apply(core.Command{Body: &core.SetParameter{Name: "TIME_ZONE", Value: fmt.Sprintf("Europe/Berlin +01:00 %d=+02:00", summer.Unix())}})
	p.must(`
		topup acme 1000
		account brief table=std debt expires=48h
		set package daily currency=USD period=day price=1
		set package monthly currency=USD period=month price=10 gift=3 min_spend=5 time=1m
		set subscription d account=acme package=daily
		set subscription m account=acme package=monthly
		set subscription ends account=acme package=daily until=2027-02-02
		set subscription expires account=brief package=daily
		set phone 1001 account=acme monthly_fee=2 monthly_min=4`)
	p.transfers = nil
	for p.now.Std().Month() < time.April {
		p.now = p.now.Add(30 * time.Minute)
		p.apply(core.Command{Body: &fsm.Tick{}})
	}
	got, want := map[string]int{}, map[string]int{}
	for _, move := range p.transfers {
		got[fmt.Sprint(move.At.Std().Format(time.DateTime), " ", move.Kind, " ", move.Amount, " ", move.Currency)]++
	}
	for day := time.Date(2027, 2, 1, 0, 0, 0, 0, time.UTC); day.Before(p.now.Std().Add(time.Hour)); day = day.AddDate(0, 0, 1) {
		midnight := day.Add(-time.Hour)
		if day.After(summer) {
			midnight = day.Add(-2 * time.Hour)
		}
		due := []string{"rent 1.00 USD"}
		switch day.Format("Jan 2") {
		case "Feb 1":
			due = append(due, "rent 1.00 USD", "rent 1.00 USD", "rent 2.00 USD")
		case "Feb 2":
			due = append(due, "rent 1.00 USD", "rent 1.00 USD")
		case "Feb 28", "Mar 31":
			due = append(due, "lapse 60.00 sec:monthly", "lapse 3.00 USD", "minimum 5.00 USD", "rent 10.00 USD", "gift 3.00 USD", "package 60.00 sec:monthly")
		case "Mar 1", "Apr 1":
			due = append(due, "minimum 4.00 USD", "rent 2.00 USD")
		}
		for _, what := range due {
			want[midnight.Format(time.DateTime)+" "+what]++
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("bookings (-want +got):\n%s", diff)
	}
	t.Logf("%d bookings in %d entries", len(p.transfers), p.index)
}

// This test runs random calls, late BYE reports, price changes, payments and day changes in a reseller hierarchy. Every
// level is short of money and has different billing increments. The invariants are checked after each log entry.
func TestRandomBranches(t *testing.T) {
	accounts := []string{"top", "broker", "middle", "acme"}
	amended := 0
	for seed := range uint64(14) {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(of ...string) string { return of[random.IntN(len(of))] }
		p := shadowed(t, random)
		for i, id := range accounts {
			p.must(fmt.Sprintf("table %s\nimport %[1]s 49:0.%d7/%s\nactivate %[1]s\nset account %[1]s type=customer currency=USD rate_table=%[1]s is_reseller=true taxes=%[4]s reseller=%s",
				id, 2+i, pick("1/1", "30/6", "60/60", "7/7"), pick("", "19", "8.875"), append([]string{""}, accounts...)[i]))
			if id == "broker" {
				p.must("set account broker commission=12.5")
			}
		}
		p.must(`
			set account carrier taxes=7.7
			set package daily currency=USD period=day price=0.3 gift=0.2 min_spend=1 time=20s
			set subscription a account=acme package=daily
			set subscription b account=middle package=daily unpaid=skip
			set phone 1001 account=acme monthly_max=4`)
		for n, step := 0, 0; step < 500; step++ {
			c := fmt.Sprint("c", n-random.IntN(4))
			switch line := pick("start", "answer", "answer", "extend", "extend", "end", "late", "reaped", "topup", "wait", "wait", "external", "price"); line {
			case "start":
				n++
				p.run(fmt.Sprintf("end c%d", n-4))
				p.run(fmt.Sprintf("start c%d callee=49%03[1]d %s", n, pick("", "phone=1001")))
			case "late":
				p.must("+6s")
				p.run("end " + c + " how=decision")
				p.run(fmt.Sprintf("end %s age=%ds", c, 1+random.IntN(8)))
			case "reaped":
				p.must("+9s")
				p.run("end " + c + " how=decision reason=reaped")
				p.run("topup " + pick(accounts...) + " " + pick("0.1", "-0.3"))
				p.run(fmt.Sprintf("end %s age=%ds", c, random.IntN(8)))
			case "price":
				p.must("price " + pick(accounts...) + " 49:" + pick("0.31", "0.5", "0.9", "2") + pick("/1/1", "/30/6", "/60/60"))
			case "topup":
				p.run("topup " + pick(accounts...) + " " + pick("0.5", "1", "3", "-0.1"))
			case "wait":
				p.must(pick("+1300ms", "+3s", "+4s", "+7s", "+9s", "+11s", "+20s", "+4h") + "\ntick")
			case "external":
				p.run("external " + pick(accounts...) + " x" + c + " talk=5s")
			default:
				p.run(line + " " + c)
			}
		}
		amended += p.recomputeCalls()
	}
	if amended < 20 {
		t.Errorf("only %d calls were amended", amended)
	}
}

// recomputeCalls compares the money that calls have moved with the fees computed from the durations in their latest
// CDRs. It returns the number of amendments.
func (p *story) recomputeCalls() (amended int) {
	last, moved := map[core.CallID]calls.CDR{}, map[string]billing.Amount{}
	for _, r := range p.cdrs {
		if last[r.Call] = r; r.Amends != 0 {
			amended++
		}
	}
	for _, move := range p.transfers {
		if move.CDR != 0 && move.Currency == "USD" {
			moved[move.Debit] -= move.Amount
			moved[move.Credit] += move.Amount
		}
	}
	for _, r := range last {
		talk := r.Charged()
		fee := r.Cover().Cost(talk)
		moved["customer:"+r.Account] += r.TaxRate.Gross(fee)
		moved["carrier:carrier"] -= r.CostTaxRate.Gross(r.CostRate.Cost(r.CarrierTime()))
		for _, h := range r.Resellers {
			if moved["customer:"+h.Account] -= h.Commission.Of(fee); h.Commission == 0 {
				fee = h.Rate.Cost(talk)
				moved["customer:"+h.Account] += h.TaxRate.Gross(fee)
			}
		}
	}
	for name, difference := range moved {
		if difference != 0 && (strings.HasPrefix(name, "customer:") || strings.HasPrefix(name, "carrier:")) {
			p.t.Errorf("%s has %s more than its calls explain", name, difference)
		}
	}
	return amended
}
