package fsm_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
)

// large returns a state with funded accounts, a rate table and gateways, in which the node n1 owns the service
// addresses.
func large(b testing.TB, accounts, prefixes, gateways int) (*fsm.State, *fsm.Entry) {
	s := fsm.New(fsm.Config{})
	e := &fsm.Entry{At: 1_800_000_000_000_000}
	var index uint64
	apply := func(bodies ...core.Body) {
		index++
		batch := fsm.Entry{At: e.At}
		for _, body := range bodies {
			batch.Commands = append(batch.Commands, core.Command{Body: body})
		}
		for i, r := range s.Apply(index, batch).Results {
			if r.Code != core.OK {
				b.Fatalf("%T: %s %s", bodies[i], r.Code, r.Detail)
			}
		}
	}
	apply(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	for _, t := range []string{"std", "cost"} {
		apply(&fsm.Put{Record: &rates.RateTable{ID: t, Currency: "USD"}})
		const chunk = 1000
		for i := 0; i < prefixes; i += chunk {
			rows := make([]rates.RateRow, min(chunk, prefixes-i))
			for j := range rows {
				rows[j] = rates.RateRow{Prefix: fmt.Sprintf("4%06d", i+j), Price: 10_000_000, First: 1, Next: 1}
			}
			apply(&rates.ImportRates{Table: t, Version: 1, Chunk: uint32(i / chunk), Rows: rates.PackRates(rows)})
		}
		apply(&rates.ActivateRates{Table: t, Version: 1, Rows: uint32(prefixes)})
		installIndex(b, s, t, 1)
	}
	apply(&fsm.Put{Record: &ledger.Account{ID: "carrier", Type: ledger.Carrier, Currency: "USD", RateTable: "cost"}})
	for i := range gateways {
		apply(&fsm.Put{Record: &directory.RoutingGateway{
			ID: fmt.Sprintf("out%d", i), Account: "carrier", Priority: int32(i % 5), Host: "h", Prefixes: []string{fmt.Sprintf("4%d", i%10)},
		}})
	}
	for i := range accounts {
		id := fmt.Sprintf("a%d", i)
		apply(
			&fsm.Put{Record: &ledger.Account{ID: id, Type: ledger.Customer, Currency: "USD", RateTable: "std"}},
			&ledger.TopUp{Account: id, Amount: 1_000_000_000},
		)
		if i < 20_000 { // the maximum number of mapping gateways
			apply(&fsm.Put{Record: &directory.MappingGateway{
				ID: id, Account: id, Addrs: []core.Prefix{{IP: ip(i), Bits: 128}},
			}})
		}
	}
	return s, e
}

func ip(i int) [16]byte {
	return [16]byte{10: 0xff, 11: 0xff, 12: 10, 13: byte(i >> 16), 14: byte(i >> 8), 15: byte(i)}
}

// traffic generates calls that end 64 log entries after they start. The commands are batched as in group commit.
type traffic struct {
	state    *fsm.State
	entry    *fsm.Entry
	seq      uint64
	started  int
	attempts []calls.Attempt // the attempts that each call reports
}

const callsABatch = 64

// next applies the next batch.
func (t *traffic) next(b *testing.B) {
	e := t.entry
	e.Commands = make([]core.Command, 0, 2*callsABatch)
	e.At = e.At.Add(time.Millisecond)
	for range callsABatch {
		i := t.started
		t.started++
		t.add(&calls.StartCall{
			Call: callID(i), Source: core.Addr{IP: ip(i % 20_000), Port: 5060}, SourceVia: "udp",
			Caller: "442079460001", Callee: fmt.Sprintf("4%06d12345", i*7919%100_000), SIPCallID: "x",
		})
		if before := i - 64*callsABatch; before >= 0 {
			t.add(&calls.EndCall{Call: callID(before), Epoch: 1, How: calls.EndFact, By: core.ByCaller, Reason: core.EndCanceled, Attempts: t.attempts})
		}
	}
	for _, r := range t.state.Apply(t.state.Index()+1, *e).Results {
		if r.Code != core.OK {
			b.Fatalf("%s: %s", r.Code, r.Detail)
		}
	}
}

func (t *traffic) add(body core.Body) {
	t.seq++
	origin := core.Origin{Node: "n1", Incarnation: 1, Seq: t.seq, Low: max(t.seq, 2*callsABatch+1) - 2*callsABatch}
	t.entry.Commands = append(t.entry.Commands, core.Command{Body: body, Origin: origin})
}

func callID(i int) (id core.CallID) {
	binary.LittleEndian.PutUint64(id[:], uint64(i))
	return id
}

// BenchmarkStartEnd applies calls to a state that already remembers the maximum number of ended calls. One operation is
// a batch of calls, so the metric to read is calls/s.
func BenchmarkStartEnd(b *testing.B) {
	s, e := large(b, 100_000, 100_000, 50)
	t := traffic{state: s, entry: e, attempts: []calls.Attempt{{Gateway: "out0", PDD: time.Second}}}
	for range 200_000 / callsABatch {
		t.next(b)
	}
	b.ReportAllocs()
	for b.Loop() {
		t.next(b)
	}
	calls := float64(b.N * callsABatch)
	b.ReportMetric(calls/b.Elapsed().Seconds(), "calls/s")
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/calls, "ns/call")
}

// BenchmarkSnapshot measures how long Apply is blocked while a snapshot view of a million accounts is taken.
func BenchmarkSnapshot(b *testing.B) {
	s, _ := large(b, 1_000_000, 1000, 5)
	b.ResetTimer()
	for range b.N {
		s.Snapshot().Release()
	}
}

// BenchmarkSnapshotWrite writes a snapshot of a million accounts, which a node does concurrently with Apply.
func BenchmarkSnapshotWrite(b *testing.B) {
	s, _ := large(b, 1_000_000, 1000, 5)
	b.ResetTimer()
	for range b.N {
		v := s.Snapshot()
		if _, err := v.WriteTo(io.Discard); err != nil {
			b.Fatal(err)
		}
		v.Release()
	}
}

// BenchmarkPage lists 100 of 100,000 accounts. Apply has to wait for this long.
func BenchmarkPage(b *testing.B) {
	s, _ := large(b, 100_000, 1000, 1)
	for b.Loop() {
		if len(s.Ledger.Accounts("a5", 100)) != 100 {
			b.Fatal("no page")
		}
	}
}

// BenchmarkNodeDown moves the 10,000 calls of a dead node in a cluster with 190,000 calls.
func BenchmarkNodeDown(b *testing.B) {
	const accounts = 20_000 // each has few calls, so that no limit applies
	s, e := large(b, accounts, 1000, 50)
	index := s.Index()
	apply := func(node core.NodeID, bodies ...core.Body) []core.Event {
		index++
		e.Commands = e.Commands[:0:0]
		for _, body := range bodies {
			e.Commands = append(e.Commands, core.Command{Body: body, Origin: core.Origin{Node: node, Incarnation: 1}})
		}
		out := s.Apply(index, *e)
		for _, r := range out.Results {
			if r.Code != core.OK {
				b.Fatalf("%s: %s", r.Code, r.Detail)
			}
		}
		return out.Events
	}
	up := &members.NodeUp{Node: "n2", Level: fsm.Level, Incarnation: 1, Addresses: []members.ServiceAddress{{IP: "10.0.0.2"}}}
	apply("n2", up)
	for i := range 190_000 {
		node, service := core.NodeID("n1"), ""
		if i%19 == 0 {
			node, service = "n2", "10.0.0.2"
		}
		apply(node, &calls.StartCall{
			Call: core.CallID{byte(i), byte(i >> 8), byte(i >> 16)}, Source: core.Addr{IP: ip(i % accounts), Port: 5060},
			Caller: "442079460001", Callee: fmt.Sprintf("4%06d%06d", i%1000, i), ServiceAddr: service,
		})
	}
	for b.Loop() {
		if n := len(apply("n1", &members.NodeDown{Node: "n2", Incarnation: up.Incarnation, Exited: true})); n != 10_002 {
			b.Fatalf("%d events", n)
		}
		b.StopTimer() // do not time n2 coming back and getting its calls again
		up = &members.NodeUp{Node: "n2", Level: fsm.Level, Incarnation: up.Incarnation + 1, Addresses: up.Addresses}
		apply("n2", up)
		apply("n1", &members.HandOver{IP: "10.0.0.2", To: "n2"})
		b.StartTimer()
	}
}

// BenchmarkSetRate changes individual prices in a table of a million rates.
func BenchmarkSetRate(b *testing.B) {
	do := applier(large(b, 0, 1_000_000, 0))
	set := func(i int) {
		if r := do(&rates.SetRate{Table: "std", Row: rates.RateRow{Prefix: fmt.Sprintf("4%06d", i%9000*97), Price: 1}}); r.Code != core.OK {
			b.Fatal(r.Detail)
		}
	}
	for i := 0; b.Loop(); i++ {
		set(i)
	}
}

// BenchmarkPoorExtension extends calls of an account that has 10,000 live calls and has run out of money.
func BenchmarkPoorExtension(b *testing.B) {
	const callCount = 10_000
	s, e := large(b, 1, 1, 1)
	do := applier(s, e)
	for i := range callCount {
		do(&calls.StartCall{Call: callID(i), Source: core.Addr{IP: ip(0)}, Callee: fmt.Sprint("4000000", i)})
		if r := do(&calls.AnswerCall{Call: callID(i), Epoch: 1}); r.Code != core.OK {
			b.Fatal(r.Code)
		}
	}
	a, _ := s.Ledger.Account("a0")
	do(&ledger.TopUp{Account: a.ID, Amount: -a.Balance.Available()})
	for i := 0; b.Loop(); i++ {
		g, _ := s.Calls.Grant(callID(i % callCount))
		do(&calls.ExtendCall{Call: callID(i % callCount), Epoch: 1, QuotaSeq: g.QuotaSeq + 1})
	}
}
