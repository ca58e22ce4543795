package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/rates"
)

// Whatever commands a table with a notice period accepts, no call within that period becomes more expensive.
func TestNoticePeriodHolds(t *testing.T) {
	const day = 24 * time.Hour
	rng, s, now := rand.New(rand.NewPCG(1, 2)), fsm.New(fsm.Config{}), core.Time(time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC).UnixMicro())
	apply := func(b core.Body) bool {
		return s.Apply(s.Index()+1, fsm.Entry{At: now, Commands: []core.Command{{Body: reviewed(s, b, now)}}}).Results[0].Code == core.OK
	}
	one := func(of ...string) string { return of[rng.IntN(len(of))] }
	later := func() core.Time { return now.Add(time.Duration(rng.IntN(5)) * day) }
	groups := rates.Groups{{Name: "eea", Origins: "33 49"}, {Name: "france", Origins: "33"}}
	row := func(prefix string) rates.RateRow {
		r := rates.RateRow{
			Prefix: prefix, Price: billing.Price(1+rng.IntN(9)) * billing.Par, First: uint16(1 + 59*(rng.IntN(8)/7)), Next: 1,
			Class: one("", "", "", "eea", "eea", "france", rates.InvalidCaller), Period: one("", "", "", "mon-sun 08:00-18:00"),
		}
		if r.Class != "" && rng.IntN(2) == 0 {
			r.Kind, r.Period, r.First, r.Next = rates.KindSurcharge, "", 0, 0
		}
		return r
	}
	costs := func() map[string]billing.Amount {
		all := map[string]billing.Amount{}
		for hour := 0; hour < 72; hour += 12 {
			for _, callee := range []string{"40", "440", "4470"} {
				for _, caller := range []string{"", "3312345678", "4930123456", "12125550111"} {
					if p, ok := s.Rates.PriceAt("sell", rates.QueryFor(number.Plain(callee), caller), now.Add(time.Duration(hour)*time.Hour)); ok {
						all[fmt.Sprint(hour, callee, caller)] = p.Rate.Cost(10 * time.Second)
					}
				}
			}
		}
		return all
	}
	apply(&fsm.Put{Record: &rates.RateTable{ID: "sell", Currency: "USD", NoticeDays: 3}})
	accepted := map[core.Kind]int{}
	for range 4000 {
		now = now.Add(time.Duration(rng.IntN(2)) * 12 * time.Hour)
		apply(&fsm.Tick{})
		table, _ := s.Rates.RateTable("sell")
		var b core.Body
		switch rng.IntN(6) {
		case 0:
			rows := []rates.RateRow{row("4"), row("44"), row("447")}
			rows = slices.Delete(rows, rng.IntN(3), 3-rng.IntN(2))
			apply(&rates.ImportRates{Table: "sell", Version: s.Index(), Rows: rates.PackRates(rows), Groups: groups})
			b = &rates.ActivateRates{Table: "sell", Version: s.Index() - 1, Rows: uint32(len(rows)), From: later()}
		case 1:
			b = &rates.RollbackRates{Table: "sell", Version: append(slices.Clone(table.Pending), rates.PendingRates{})[0].Version}
		default:
			r := row(one("4", "44", "447"))
			r.From = core.InstantOf(later())
			b = &rates.SetRate{Table: "sell", Row: r, Given: rates.GivenIncrements, Close: rng.IntN(4) == 0}
		}
		before := costs()
		if apply(b) {
			accepted[b.Kind()]++
		}
		for call, cost := range costs() {
			if was, priced := before[call]; priced && cost > was {
				t.Fatalf("%s %+v raises the cost of call %s from %s to %s", b.Kind(), b, call, was, cost)
			}
		}
	}
	if min(accepted[core.KindSetRate], accepted[core.KindActivateRates], accepted[core.KindRollbackRates]) < 50 {
		t.Errorf("too few commands were accepted: %v", accepted)
	}
}

// A dearer group that overlaps another group must not hide an increase for the other group's remaining callers.
func TestNoticePeriodWithOverlappingGroups(t *testing.T) {
	s := fsm.New(fsm.Config{})
	apply := func(b core.Body) core.Code {
		return s.Apply(s.Index()+1, fsm.Entry{At: core.Time(1.8e15), Commands: []core.Command{{Body: reviewed(s, b, 1.8e15)}}}).Results[0].Code
	}
	set := func(class, origins string, price billing.Price) core.Code {
		return apply(&rates.SetRate{Table: "sell", Row: rates.RateRow{Prefix: "44", Class: class, Origins: origins, Price: price * billing.Par}})
	}
	apply(&fsm.Put{Record: &rates.RateTable{ID: "sell", Currency: "USD", NoticeDays: 3}})
	got := []core.Code{set("france", "33", 9), set("eea", "33 49", 2), set("eea", "", 5), set("eea", "", 1)}
	if want := []core.Code{core.OK, core.OK, core.Conflict, core.OK}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// reviewed adds a review to a command that needs one, as the API does.
func reviewed(s *fsm.State, body core.Body, now core.Time) core.Body {
	if b, ok := body.(rates.Reviewed); ok {
		s.Rates.Reviewer(b, now).Run(nil)
	}
	return body
}

// Apply accepts a review only if everything that it compared is unchanged.
func TestOutdatedReviewIsRejected(t *testing.T) {
	for _, between := range []string{"+1s", "+11m", "+2m", "price sell 44:0.10/1/1", "set rate-table sell notice_days=9"} {
		for _, line := range []string{"price sell 44:0.20/1/1", "activate sell version=900 rows=1", "rollback sell"} {
			p := newStory(t)
			p.must(`setup
				table sell
				price sell 44:0.01/1/1
				import sell 44:0.50/1/1 version=800
				activate sell version=800 rows=1
				price sell 44:0.05/1/1>1m
				import sell 44:0.02/1/1 version=900
				set rate-table sell notice_days=7`)
			w := p.parse(line)
			b := reviewed(p.state, commands[w.at(0)](p, w), p.now)
			p.must(between)
			want := "stale-command"
			if between == "+1s" || between == "+2m" && w.at(0) != "price" { // the price would now replace the scheduled decrease
				want = "ok"
			}
			if got := p.apply(core.Command{Body: b}); !strings.HasPrefix(got, want) {
				t.Errorf("%q after %q: got %s, want %s", line, between, got, want)
			}
		}
	}
}
