package sim_test

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
)

// offer describes a carrier in the simple routing model.
type offer struct {
	id                 string
	price              billing.Price
	priority           int32
	lines, weight, asr uint32
}

func (o offer) refuse(callee string) int {
	if crc32.ChecksumIEEE([]byte(callee+o.id))%100 >= o.asr {
		return 503
	}
	return 0
}

const sellPrice, talkTime = 6 * cent, 5 * time.Second

// naiveRouting is a simple model of routing. It sends each call to the best-ranked carrier that makes no loss, has a
// free line and answers, and breaks ties at random. It returns the carriers' shares in percent and the profit, averaged
// over several runs.
func naiveRouting(offers []offer, calls []calls.CDR, rank func(offer) int64) (shares map[string]float64, profit float64) {
	const runs = 10
	shares, rng := map[string]float64{}, rand.New(rand.NewPCG(1, 2))
	for range runs {
		busyUntil := map[string][]core.Time{}
		for _, c := range calls {
			luck := map[string]float64{}
			for _, o := range offers {
				luck[o.id] = rng.ExpFloat64() / float64(o.weight)
			}
			for _, o := range slices.SortedFunc(slices.Values(offers), func(a, b offer) int {
				return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(luck[a.id], luck[b.id]))
			}) {
				busyUntil[o.id] = slices.DeleteFunc(busyUntil[o.id], func(end core.Time) bool { return end <= c.Started })
				if o.price <= sellPrice && len(busyUntil[o.id]) < int(o.lines) && o.refuse(c.Callee) == 0 {
					busyUntil[o.id] = append(busyUntil[o.id], c.Ended)
					shares[o.id] += 100.0 / runs / float64(len(calls))
					profit += float64(sellPrice-o.price) / 1e9 * talkTime.Minutes() / runs
					break
				}
			}
		}
	}
	return shares, profit
}

// TestLeastCost runs five carriers and three customers at 20 calls per second, and kills the leader twice. It takes 45
// s of virtual time, or ten minutes with TANDEM_E2E_FULL=1.
func TestLeastCost(t *testing.T) {
	length := 45 * time.Second
	if os.Getenv("TANDEM_E2E_FULL") != "" {
		length = 10 * time.Minute
	}
	offers := []offer{
		{"cheap", cent, 3, 30, 1, 60},
		{"large", 2 * cent, 2, 80, 3, 80},
		{"small", 2 * cent, 2, 25, 1, 90},
		{"dear", 4 * cent, 1, 300, 1, 100},
		{"ruinous", 7 * cent, 0, 300, 1, 100},
	}
	oneSeed(t, func(t *testing.T, seed uint64) {
		m, prices, each := newWholesaleCluster(t, seed), map[string]billing.Price{}, int(length.Seconds())*20/3
		defer m.finish()
		m.do(&core.SetParameter{Name: "ROUTE_ORDER", Value: "cost"})
		for _, o := range offers {
			m.carrier(directory.RoutingGateway{ID: o.id, Priority: o.priority, MaxCalls: o.lines, Weight: o.weight}, o.price, o.refuse)
			prices[o.id] = o.price
		}
		customers := []string{"acme", "blue", "cyan"}
		for i, id := range customers {
			m.customer(id, sellPrice, load.CallersConfig{
				CPS: 20.0 / 3, Calls: each, Talk: talkTime, Callee: func(n int) string { return fmt.Sprintf("8613%d%07d", i, n) },
			})
		}
		rows := m.trade(length/4, 2*length/3)
		for _, id := range customers {
			m.wantServed(id, each)
		}
		shares, profit := map[string]float64{}, billing.Amount(0)
		for _, r := range rows {
			shares[r.RoutingGateway] += 100 / float64(len(rows))
			profit += r.Fee - r.Cost
			if !slices.IsSortedFunc(r.Attempts, func(a, b calls.Attempt) int { return cmp.Compare(prices[a.Gateway], prices[b.Gateway]) }) {
				t.Errorf("not in the order of cost: %+v", r.Attempts)
			}
		}
		want, modelled := naiveRouting(offers, rows, func(o offer) int64 { return int64(o.price) })
		for _, o := range offers {
			peak := m.peak(o.id)
			t.Logf("%-8s %4.1f%% of the calls, the model has %4.1f%%; at most %d on %d lines", o.id, shares[o.id], want[o.id], peak, o.lines)
			if math.Abs(shares[o.id]-want[o.id]) > 3 || peak > o.lines || o.price > sellPrice && peak > 0 {
				t.Errorf("%s differs from the model", o.id)
			}
		}
		_, plain := naiveRouting(offers, rows, func(o offer) int64 { return int64(o.priority) })
		t.Logf("%d calls, profit %s; the model has %.2f, and %.2f by priority", len(rows), profit, modelled, plain)
	})
}

// TestPoorCarrier breaks the cheaper carrier for a minute. The carrier is demoted within 30 s and returns
// automatically, and every call is answered.
func TestPoorCarrier(t *testing.T) {
	const breaks, mends, calls = 15 * time.Second, 75 * time.Second, 3 * 150
	for _, tc := range sweep([]struct {
		name           string
		status, minASR int
	}{{"refuses", 503, 0}, {"only rings", 180, 0}, {"below its ASR", 503, 30}}) {
		t.Run(tc.name, func(t *testing.T) {
			oneSeed(t, func(t *testing.T, seed uint64) {
				m := newWholesaleCluster(t, seed)
				defer m.finish()
				begun := time.Now()
				cheap := directory.RoutingGateway{ID: "cheap", MinASR: uint32(tc.minASR), Ring: 15 * time.Second, Profile: directory.Profile{AfterRing: directory.SwitchOn}}
				m.carrier(cheap, cent, func(string) int {
					if since := time.Since(begun); since >= breaks && since < mends {
						return tc.status
					}
					return 0
				})
				m.carrier(directory.RoutingGateway{ID: "dear", Priority: 1}, 2*cent, nil)
				m.customer("acme", sellPrice, load.CallersConfig{CPS: 3, Calls: calls, Talk: talkTime})
				var demoted, back time.Duration
				trials := 0
				for _, r := range m.trade() {
					if since := r.Started.Std().Sub(begun); r.Attempts[0].Gateway == "dear" {
						demoted, back = cmp.Or(demoted, since), since
					} else if demoted != 0 && since < mends {
						trials++
					}
				}
				m.wantServed("acme", calls)
				t.Logf("demoted after %s, %d trial calls, back %s after it was repaired", demoted-breaks, trials, back-mends)
				if demoted < breaks || demoted > breaks+30*time.Second || trials > 12 || back > mends+time.Minute {
					t.Error("want it demoted within 30 s, a trial every 5 s, and back within a minute")
				}
			})
		})
	}
}

// TestTollFraud simulates a stolen trunk that attempts 200 concurrent calls to 20 satellite numbers at 0.50 a minute.
// An honest customer calls such a number occasionally. The leader dies at about the moment when the built-in fraud rule
// triggers.
func TestTollFraud(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		m := newWholesaleCluster(t, seed)
		defer m.finish()
		m.limits = chaos.Limits{Refusals: []int{403}, Cuts: true}
		m.carrier(directory.RoutingGateway{ID: "out"}, cent, nil)
		m.customer("honest", sellPrice, load.CallersConfig{CPS: 3, Calls: 200, Talk: talkTime, Callee: func(n int) string {
			return map[bool]string{true: "88160000001", false: "8613800138000"}[n%10 == 0]
		}})
		m.customer("victim", 50*cent, load.CallersConfig{CPS: 3, Calls: 200, Talk: 2 * time.Minute, Callee: func(n int) string {
			return fmt.Sprintf("88%d%02d555000", 1+n%3, n%20)
		}})
		begun := time.Now()
		var lost billing.Amount
		for _, r := range m.trade(3*time.Second + time.Duration(seed%10)*70*time.Millisecond) {
			if r.Account == "victim" {
				lost += r.Fee
			}
		}
		m.wantServed("honest", 200)
		var stopped time.Duration
		for _, l := range m.legs["out"] {
			if l.Callee[len(l.Callee)-6:] == "555000" {
				stopped = max(stopped, cmp.Or(l.Finished, time.Now()).Sub(begun))
			}
		}
		t.Logf("the last fraudulent call left the carrier after %s; %s USD lost", stopped, lost)
		if stopped == 0 || stopped > time.Minute || lost >= 50*billing.Unit {
			t.Error("want it stopped within a minute and below 50 USD")
		}
	})
}
