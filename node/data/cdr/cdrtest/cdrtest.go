// Package cdrtest generates realistic history for tests and benchmarks, and seals it without a cluster.
//
// Only tests import it. Pass the rows of [Traffic.Next] to the Fill method of a store, and then call [Seal].
package cdrtest

import (
	"context"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/cdr"
)

// Traffic generates the calls of a wholesale carrier: 500 customers and 20,000 prefixes with a Zipf distribution, random
// numbers and Call-IDs, and one to three attempts for each call. A quarter of the calls are answered.
type Traffic struct {
	random              *rand.Rand
	customers, prefixes *rand.Zipf
	gateways            uint64 // of each kind; 0 unless Spread was called
	now                 core.Time
	interval            time.Duration
	last                cdrs.CDR
	transfers           uint64
}

// NewTraffic returns traffic that begins at start, with the given average time between two calls.
func NewTraffic(start core.Time, interval time.Duration) *Traffic {
	r := rand.New(rand.NewPCG(1, 2))
	return &Traffic{random: r, customers: rand.NewZipf(r, 1.1, 1, 499), prefixes: rand.NewZipf(r, 1.1, 1, 19_999), now: start, interval: interval}
}

// The numbers of carriers and resellers in the traffic after [Traffic.Spread].
const (
	Carriers  = 500
	Resellers = 100
)

// Spread imitates a large installation. Half of the gateways are routing gateways. The others belong to
// the busiest customers, and the remaining customers call from phones. Every tenth customer buys from a reseller.
func (t *Traffic) Spread(customers, gateways int) {
	t.customers, t.gateways = rand.NewZipf(t.random, 1.1, 1, uint64(customers-1)), uint64(gateways/2)
}

// ResellerOf returns the reseller of the nth customer after [Traffic.Spread], or "".
func ResellerOf(customer uint64) string {
	if customer%10 != 9 {
		return ""
	}
	return fmt.Sprint("reseller", customer/10%Resellers)
}

// Resume continues the traffic after the last CDR and the last transfer of an earlier process.
func (t *Traffic) Resume(last *cdrs.CDR, transfer uint64) {
	*t.random = *rand.New(rand.NewPCG(last.Seq, 2))
	t.last, t.now, t.transfers = *last, last.At, transfer
}

// Next returns the next n CDRs and their transfers. The key of their hash chain is zero.
func (t *Traffic) Next(n int) (rows []cdrs.CDR, transfers []ledger.Transfer) {
	rows = make([]cdrs.CDR, 0, n)
	for range n {
		r := t.call()
		if t.random.IntN(4) == 0 {
			transfers = append(transfers, t.answer(&r)...)
		}
		r.Ringing, r.Owners = r.Started.Add(r.PDD), []cdrs.Owner{{Node: r.Node, Epoch: 1, Since: r.Started}}
		r.Link = cdrs.Chain{}.Link(t.last.Link, r)
		t.last, rows = r, append(rows, r)
	}
	return rows, transfers
}

func (t *Traffic) upTo(d time.Duration) time.Duration {
	return time.Duration(t.random.Int64N(int64(d))).Truncate(time.Microsecond)
}

func (t *Traffic) call() cdrs.CDR {
	t.now = t.now.Add(t.upTo(2 * t.interval))
	customer, area := t.customers.Uint64(), t.prefixes.Uint64()
	prefix, ip := strconv.FormatUint(20_000+area*7919%79_999, 10), [4]byte{198, 51, byte(customer >> 8), byte(customer)}
	r := cdrs.CDR{
		Seq: t.last.Seq + 1, Index: t.last.Index + t.random.Uint64N(4), Mode: cdrs.ModeNone, Node: core.NodeID(fmt.Sprint("n", 1+customer%3)),
		Account: fmt.Sprint("customer", customer), MappingGateway: fmt.Sprint("trunk", customer), Currency: "USD", RateTable: "wholesale", RateVersion: 7,
		Source: core.AddrFrom4(ip, 5060), CallerMedia: core.AddrFrom4(ip, uint16(10_000+2*t.random.IntN(10_000))),
		SIPCallIDA: fmt.Sprintf("%016x%016x@%s", t.random.Uint64(), t.random.Uint64(), core.AddrFrom4(ip, 0)),
		Caller:     fmt.Sprintf("44%010d", t.random.Int64N(1e10)), Callee: fmt.Sprintf("%s%07d", prefix, t.random.IntN(1e7)),
		RatePrefix: prefix, Area: fmt.Sprint("Destination ", area/20), At: t.now, Ended: t.now.Add(-t.upTo(10 * time.Millisecond)),
		Reason: core.EndBusy, EndedBy: core.ByCallee, SIPStatus: 486, Q850: 17,
		Rate: billing.Rate{Price: billing.Price(1e6 + area/20*1e4), First: 1, Next: 1},
	}
	if t.gateways > 0 {
		t.place(&r, customer)
	}
	r.RawCaller, r.RawCallee, r.SentCaller, r.SentCallee = "+"+r.Caller, "00"+r.Callee, r.Caller, r.Callee
	r.Started = r.Ended.Add(-5*time.Second - t.upTo(25*time.Second))
	binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(r.Call[:0], t.random.Uint64()), t.random.Uint64())
	for i := range byte(1 + t.random.IntN(3)) {
		carrier := byte(area%20) + i
		leg := binary.BigEndian.AppendUint64(append(r.Call[:], 'i', i, 0), t.random.Uint64())[:25]
		r.Carrier, r.RoutingGateway = fmt.Sprint("carrier", carrier), fmt.Sprint("route", carrier)
		if t.gateways > 0 {
			route := (3*area + uint64(i)) % t.gateways
			r.Carrier, r.RoutingGateway = fmt.Sprint("carrier", route%Carriers), fmt.Sprint("route", route)
		}
		r.Attempts = append(r.Attempts, cdrs.Attempt{
			Gateway: r.RoutingGateway, Address: core.AddrFrom4([4]byte{203, 0, 113, carrier}, 5060), Caller: r.Caller, Callee: r.Callee, Status: 503, Q850: 34,
			Start: time.Duration(i) * t.upTo(time.Second), CallID: strings.ToLower(base32.StdEncoding.EncodeToString(leg)),
		})
	}
	last := &r.Attempts[len(r.Attempts)-1]
	last.PDD, last.Status, last.Q850 = t.upTo(3*time.Second), r.SIPStatus, r.Q850
	r.Tried(r.RoutingGateway)
	return r
}

// place gives a call of a large installation its phone and its reseller.
func (t *Traffic) place(r *cdrs.CDR, customer uint64) {
	if customer >= t.gateways {
		r.MappingGateway = fmt.Sprint("phone:", 4420_0000_0000+customer)
	}
	if reseller := ResellerOf(customer); reseller != "" {
		r.Resellers = []billing.Share{{Account: reseller, Rate: r.Rate, Prefix: r.RatePrefix, Area: r.Area}}
	}
}

func (t *Traffic) answer(r *cdrs.CDR) []ledger.Transfer {
	r.Mode, r.Reason, r.SIPStatus, r.Q850, r.Codec = cdrs.ModeMapping, core.EndNormal, 200, 16, "PCMA"
	r.Attempts[len(r.Attempts)-1].Status = 200
	r.Duration = time.Second + t.upTo(5*time.Minute)
	r.Started, r.Answered = r.Started.Add(-r.Duration), r.Ended.Add(-r.Duration)
	r.CostRate, r.CostPrefix, r.CostArea, r.CostCurrency = r.Rate, r.RatePrefix, r.Area, r.Currency
	r.CostRate.Price -= r.Rate.Price / 5
	r.Billed, r.Fee, r.Cost, r.Reserved = r.Rate.Billed(r.Duration), r.Rate.Cost(r.Duration), r.CostRate.Cost(r.Duration), r.Rate.Cost(5*time.Minute)
	for i := range r.Resellers {
		r.Resellers[i].Fee = r.Fee - r.Fee/10
	}
	r.CalleeMedia = core.Addr{IP: r.DestinationAddr.IP, Port: uint16(10_000 + 2*t.random.IntN(10_000))}
	for _, m := range []*cdrs.MediaStats{&r.MediaA, &r.MediaB} {
		packets := uint64(r.Duration/(20*time.Millisecond)) + t.random.Uint64N(10)
		*m = cdrs.MediaStats{Packets: packets, Bytes: 172 * packets, Lost: t.random.Uint64N(3), Jitter: t.upTo(5 * time.Millisecond)}
		m.Audio = cdrs.AudioStats{Watched: cdrs.Millis(r.Duration.Milliseconds()), Packets: uint32(packets), Lost: uint32(m.Lost), Jitter: cdrs.Millis(m.Jitter.Milliseconds())}
	}
	r.ChargeSeq, r.CostSeq, t.transfers = t.transfers+1, t.transfers+2, t.transfers+2
	charge, cost := r.Transfer(ledger.TransferCharge, r.Fee, r.Currency), r.Transfer(ledger.TransferCost, r.Cost, r.Currency)
	charge.Seq, charge.At, charge.Index, charge.Debit, charge.Credit = r.ChargeSeq, r.At, r.Index, "customer:"+r.Account, "house:revenue"
	cost.Seq, cost.At, cost.Index, cost.Debit, cost.Credit = r.CostSeq, r.At, r.Index, "house:cost", "carrier:"+r.Carrier
	return []ledger.Transfer{charge, cost}
}

// Seal seals all rows of a store that follows no replica. Its CDRs must be linked with the zero key.
func Seal(ctx context.Context, s *cdr.Store) error {
	for stream := range history.Streams {
		for s.Catalogue().Sealed(stream) < s.Newest(stream) {
			g, err := s.Draft(ctx, stream, s.Newest(stream))
			if err != nil {
				return err
			}
			Commit(s, g)
		}
	}
	return s.Tidy(ctx)
}

// Commit adds a draft to the catalogue of a store that follows no replica.
func Commit(s *cdr.Store, g *history.Segment) { s.Follow(s.Catalogue().With(g), history.Positions{}) }

// Abandon marks rows as lost in a store that follows no replica. They must directly follow the sealed rows.
func Abandon(s *cdr.Store, stream history.Stream, first, last uint64) {
	Commit(s, &history.Segment{Stream: stream, First: first, Last: last, To: math.MaxInt64, Lost: true})
}
