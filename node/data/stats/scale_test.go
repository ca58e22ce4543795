package stats

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"

	"tandem/billing"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/data/cdr"
)

// wholesaler generates the traffic of a switch with 10 million calls a day: 200 customers on 400 trunks, 30 carriers on
// 60 trunks, and 1,500 destinations. All of them follow a Zipf distribution. Each customer calls 300 of the
// destinations, and each destination has four carriers.
type wholesaler struct {
	random                            *rand.Rand
	customer, area                    *rand.Zipf
	customers, carriers, areas, codes []string
}

const callsADay = 10_000_000

func newWholesaler() *wholesaler {
	names := func(format string, n int) (out []string) {
		for i := range n {
			out = append(out, fmt.Sprintf(format, 200+i))
		}
		return out
	}
	random := rand.New(rand.NewPCG(1, 2))
	return &wholesaler{
		random, rand.NewZipf(random, 1.2, 2, 199), rand.NewZipf(random, 1.2, 2, 299),
		names("customer-%d", 400), names("carrier-%d", 60), names("Country %d Mobile", 1500), names("%d12345678", 200),
	}
}

func (w *wholesaler) call(seq uint64) calls.CDR {
	n := w.random.IntN
	customer, area, at := int(w.customer.Uint64()), int(w.area.Uint64()), midnight+core.Time(seq-1)*(day/callsADay)
	area = 5*area + (customer+area)%5
	carrier := (area + n(4)) % 30
	r := calls.CDR{
		Seq: seq, At: at, Ended: at, Account: w.customers[customer], MappingGateway: w.customers[2*customer+n(2)],
		Carrier: w.carriers[carrier], RoutingGateway: w.carriers[2*carrier+n(2)], Area: w.areas[area],
		Caller: w.codes[w.area.Uint64()%200], Callee: w.codes[area%200], SIPCallIDA: "4f2a6c1e9b7d4e0f@10.0.0.1",
		Currency: "USD", Reason: core.EndNormal, PDD: time.Duration(500+n(6000)) * time.Millisecond,
		SIPStatus: []uint16{200, 200, 200, 200, 404, 480, 486, 487, 487, 503}[n(10)],
	}
	r.Attempts = []calls.Attempt{{Gateway: r.RoutingGateway, Status: r.SIPStatus, PDD: r.PDD}}
	if r.SIPStatus == 200 {
		r.Duration = time.Duration(w.random.ExpFloat64()*180e3) * time.Millisecond
		r.Answered, r.Billed, r.CostCurrency = at.Add(-r.Duration), r.Duration, "USD"
		r.CostRate = billing.Rate{First: 1, Next: 1}
		r.Fee, r.Cost = billing.Amount(r.Duration.Milliseconds()), billing.Amount(r.Duration.Milliseconds()*8/10)
		r.MediaA, r.MediaB = calls.MediaStats{Packets: 9000, Lost: uint64(n(90))}, calls.MediaStats{Packets: 9000}
	}
	return r
}

// BenchmarkIngest measures the work for one call, from reading its rows to storing the sums on disk.
func BenchmarkIngest(b *testing.B) {
	const n = 75_000 // more than ten minutes
	s, w := newStore(b), newWholesaler()
	var cdrs []calls.CDR
	var transfers []ledger.Transfer
	for seq := range uint64(n) {
		r := w.call(seq + 1)
		if cdrs = append(cdrs, r); r.Answered != 0 {
			for _, book := range []string{"customer:" + r.Account, "carrier:" + r.Carrier} {
				transfers = append(transfers, ledger.Transfer{
					Seq: uint64(len(transfers) + 1), At: r.At, Kind: ledger.TransferCharge, Debit: book, Credit: "house:revenue", Amount: r.Fee, Currency: "USD",
				})
			}
		}
	}
	must(b, s.rows.Fill(cdrs, transfers))
	begun := cpuTime(b)
	for b.Loop() {
		must(b, s.Rebuild(b.Context()))
		must(b, s.Sync(b.Context()))
	}
	b.ReportMetric(float64((cpuTime(b)-begun).Microseconds())/float64(b.N*n), "cpu-µs/call")
}

func cpuTime(b *testing.B) time.Duration {
	var used syscall.Rusage
	must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// stored reports the rows of one day, plus one more row that completes the day.
func (*wholesaler) stored() ([]cdr.Span, uint64) {
	return []cdr.Span{{First: 1, Last: callsADay + 1}}, 0
}

func (w *wholesaler) read(_ context.Context, span cdr.Span, _ cdr.Party, b *batch) error {
	for seq := span.First; seq <= span.Last; seq++ {
		r := w.call(seq)
		if err := b.add(seq, r.At, appendCall(b.facts, &r)); err != nil {
			return err
		}
	}
	return nil
}

// year counts one day of traffic. It then copies the day's last block of each period length to all retained periods of
// a year.
func year(b *testing.B) *series {
	replaying := func() bool { return false }
	one := newSeries(filepath.Join(b.TempDir(), "day"), callViews, newWholesaler(), replaying)
	all := newSeries(filepath.Join(b.TempDir(), "year"), callViews, nil, replaying)
	b.Cleanup(func() { must(b, all.close()) })
	defer func() { must(b, one.close()) }()
	_, err := one.follow(b.Context(), callsADay)
	must(b, err)
	must(b, all.create())
	now := midnight + 365*day
	all.open = period{first: 365*callsADay + 1, at: now}
	all.loaded = true
	model, err := one.db.Begin(false)
	must(b, err)
	defer model.Rollback()
	for first := midnight; first < now; first += day {
		must(b, all.db.Update(func(tx *bolt.Tx) error {
			for t := first; t < first+day; t += minute {
				must(b, tx.Bucket(bucketMinutes).Put(timeKey(t), binary.BigEndian.AppendUint64(nil, uint64(1+(t-midnight)/(day/callsADay)))))
			}
			for _, v := range callViews {
				for g, length := range grains {
					from, to := model.Bucket(v.bucket(g)).Cursor(), tx.Bucket(v.bucket(g))
					to.FillPercent = 1
					for t := first; t < first+day; t += length {
						for key, chunk := from.Seek(timeKey(midnight + day - length)); key != nil && v.keeps(g, t, now); key, chunk = from.Next() {
							must(b, to.Put(append(timeKey(t), key[8:]...), chunk))
						}
					}
				}
			}
			return nil
		}))
	}
	return all
}

// BenchmarkYear measures the size of a year's sums, and the time to query one month in the Shanghai time zone. It
// queries each combination of filter and grouping, in the oldest month for which their sums are kept.
func BenchmarkYear(b *testing.B) {
	s := year(b)
	file, err := os.Stat(s.path)
	must(b, err)
	titles := [dimensions]string{"all", "customer", "mapping_gateway", "carrier", "gateway", "reseller", "buyer", "destination", "cause", "caller", "callee"}
	busiest := [dimensions]string{Customer: "customer-200", MappingGateway: "customer-200", Carrier: "carrier-200", Gateway: "carrier-200", Destination: "Country 200 Mobile"}
	measure := func(where, by Dimension) {
		first := time.Date(2026, time.December, 1, -8, 0, 0, 0, time.UTC).In(time.FixedZone("CST", 8*3600))
		if v := callViews[viewFor(callViews, where, by)]; v.retention == rare || by == All && v.retention == thousands {
			first = first.AddDate(0, 9, 0)
		}
		q := Query{From: core.Time(first.UnixMicro()), To: core.Time(first.AddDate(0, 1, 0).UnixMicro()), By: by, Where: where, Name: busiest[where]}
		name := titles[where] + " by " + titles[by]
		for t := q.From + hour; by == All && t < q.To; t += hour {
			q.Cuts, name = append(q.Cuts, t), titles[where]+" by hour"
		}
		b.Run(name, func(b *testing.B) {
			begun := cpuTime(b)
			for b.Loop() {
				attempts := map[string]int64{}
				if must(b, s.each(b.Context(), q, 0, func(k Key, t *Totals) { attempts[k.Name] += t[Attempts] })); len(attempts) == 0 {
					b.Fatal("no sums")
				}
			}
			b.ReportMetric(float64((cpuTime(b)-begun).Milliseconds())/float64(b.N), "cpu-ms")
			b.ReportMetric(float64(file.Size())/1e9, "GB")
		})
	}
	for where, by := range reportPairs {
		switch {
		case where == by:
			measure(All, by)
			measure(where, All)
		case where != Reseller: // the generated traffic has no resellers
			measure(where, by)
		}
	}
}
