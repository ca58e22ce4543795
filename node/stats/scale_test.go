package stats

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
)

// wholesaler makes up the calls of a switch with 10 million a day: 200 customers on 400
// trunks, 30 carriers on 60, 1,500 destinations. All are as uneven as Zipf's law has it,
// every customer calls every destination, and each destination has four carriers.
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
		random, rand.NewZipf(random, 1.2, 2, 199), rand.NewZipf(random, 1.2, 2, 1499),
		names("customer-%d", 400), names("carrier-%d", 60), names("Country %d Mobile", 1500), names("%d12345678", 500),
	}
}

func (w *wholesaler) call(seq uint64) fsm.CDR {
	n := w.random.IntN
	customer, area, at := int(w.customer.Uint64()), int(w.area.Uint64()), midnight+fsm.Time(seq-1)*(day/callsADay)
	carrier := (area + n(4)) % 30
	r := fsm.CDR{
		Seq: seq, At: at, Ended: at, Account: w.customers[customer], Ingress: w.customers[2*customer+n(2)],
		Vendor: w.carriers[carrier], Egress: w.carriers[2*carrier+n(2)], Area: w.areas[area],
		Caller: w.codes[w.area.Uint64()%500], Callee: w.codes[area%500], SIPCallIDA: "4f2a6c1e9b7d4e0f@10.0.0.1",
		Currency: "USD", Reason: fsm.EndNormal, PDD: time.Duration(500+n(6000)) * time.Millisecond,
		SIPStatus: []uint16{200, 200, 200, 200, 404, 480, 486, 487, 487, 503}[n(10)],
	}
	r.Attempts = []fsm.Attempt{{Gateway: r.Egress, Status: r.SIPStatus, PDD: r.PDD}}
	if r.SIPStatus == 200 {
		r.Duration = time.Duration(w.random.ExpFloat64()*180e3) * time.Millisecond
		r.Answered, r.Billed, r.CostCurrency = at.Add(-r.Duration), r.Duration, "USD"
		r.CostRate = billing.Rate{First: 1, Next: 1}
		r.Fee, r.Cost = billing.Amount(r.Duration.Milliseconds()), billing.Amount(r.Duration.Milliseconds()*8/10)
		r.MediaA, r.MediaB = fsm.MediaStats{Packets: 9000, Lost: uint64(n(90))}, fsm.MediaStats{Packets: 9000}
	}
	return r
}

// BenchmarkIngest is the work for one call, from reading its rows to the sums on the disk.
func BenchmarkIngest(b *testing.B) {
	const n = 75_000 // more than ten minutes
	s, w := newStore(b), newWholesaler()
	var cdrs []fsm.CDR
	var transfers []fsm.Transfer
	for seq := range uint64(n) {
		r := w.call(seq + 1)
		if cdrs = append(cdrs, r); r.Answered != 0 {
			for _, book := range []string{"client:" + r.Account, "vendor:" + r.Vendor} {
				transfers = append(transfers, fsm.Transfer{
					Seq: uint64(len(transfers) + 1), At: r.At, Kind: fsm.TransferCharge, Debit: book, Credit: "house:revenue", Amount: r.Fee, Currency: "USD",
				})
			}
		}
	}
	must(b, s.rows.Fill(cdrs, transfers))
	for b.Loop() {
		must(b, s.Rebuild(b.Context()))
		must(b, s.Sync(b.Context()))
	}
	b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*n), "µs/call")
}
