package stats

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	bolt "go.etcd.io/bbolt"

	"tandem/billing"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/cdr"
	"tandem/node/data/cdr/cdrtest"
)

var midnight = core.Time(time.Date(2026, 10, 28, 0, 0, 0, 0, time.UTC).UnixMicro())

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// closing runs a component and shuts it down at the end of the test.
func closing(t testing.TB, run func(context.Context) error) {
	t.Cleanup(func() { must(t, run(t.Context())) })
}

func newStore(t testing.TB, cdrs ...calls.CDR) *Store {
	rows, err := cdr.Open(t.TempDir(), nil)
	must(t, err)
	closing(t, rows.Run)
	must(t, rows.Fill(cdrs, nil))
	s := New(rows, nil)
	closing(t, s.Run)
	return s
}

func sum(t *testing.T, s *Store, q Query) map[string]*Totals {
	t.Helper()
	if q.To == 0 {
		q.To = forever
	}
	must(t, s.Sync(t.Context()))
	sums, err := s.Sum(t.Context(), q)
	must(t, err)
	return sums
}

// drawCalls returns answered calls, each some time after the previous call.
func drawCalls(n int, pause func() core.Time) (out []calls.CDR) {
	at := midnight
	for i := range n {
		out = append(out, calls.CDR{
			Seq: uint64(i + 1), At: at, Ended: at, Answered: 1, Account: fmt.Sprint("customer", i%11), MappingGateway: fmt.Sprint("in", i%3),
			Area: fmt.Sprint("area", i%7), Currency: "USD", Fee: billing.Amount(i + 1),
		})
		at += pause()
	}
	return out
}

func every(pause core.Time) func() core.Time { return func() core.Time { return pause } }

func TestWhatACallCounts(t *testing.T) {
	first := calls.CDR{
		Seq: 1, At: midnight - 1, Ended: midnight - 1, Answered: 1, Account: "acme", RoutingGateway: "good", Callee: "493012345", SIPStatus: 200,
		Duration: time.Minute, PDD: time.Second, Currency: "USD", Fee: 30, Resellers: []billing.Share{{Account: "north", Fee: 25}},
		Attempts: []calls.Attempt{{Gateway: "off", Skipped: "down"}, {Gateway: "bad", Status: 503}, {Gateway: "good", Status: 200}},
	}
	second := first
	second.Seq, second.At, second.Amends, second.Fee = 2, midnight, 1, 28
	refused := calls.CDR{Seq: 3, At: midnight, Ended: midnight, Callee: first.Callee, Reason: core.EndBlocked, Aggregate: 7}
	third := second
	third.Seq, third.Fee, third.Duration = 4, 26, 5*time.Second
	s := newStore(t, first, second, refused, third)

	want := map[string]*Totals{
		"good": {Attempts: 1, Answered: 1, Rung: 1, Delay: 1000, Talk: 5000, Short: 1, Charge: 26, Shared: 1, ResoldCharge: 1, ResoldBilled: -5, DelayBuckets + 1: 1, TalkBuckets: 1},
		"bad":  {Attempts: 1},
	}
	if diff := cmp.Diff(want, sum(t, s, Query{By: Gateway})); diff != "" {
		t.Error(diff)
	}
	if got := sum(t, s, Query{By: Buyer, Where: Reseller, Name: "north"})["acme"]; got[Income] != 26 || got[Charge] != 25 || got.Revenue() != 25 {
		t.Errorf("the reseller: %v", got)
	}
	if got := sum(t, s, Query{By: CalleeCountry, From: midnight})["49"]; got[Charge] != -4 || got[Attempts] != 7 || got[Blocked] != 7 {
		t.Errorf("the day of the amendments: %v", got)
	}
}

// The sums of any period equal a recount of its rows, whichever period lengths are still stored, and across restarts.
func TestEqualsRecount(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	lengths := []core.Time{1, minute / 4, minute, 5 * minute, hour, day}
	rows := drawCalls(600, func() core.Time { return core.Time(random.Int64N(int64(lengths[random.IntN(len(lengths))]))) })
	s := newStore(t)
	for part := range slices.Chunk(rows, 170) {
		must(t, s.rows.Fill(part, nil))
		must(t, s.Sync(t.Context()))
		must(t, s.calls.unload())
	}
	type group struct {
		name string
		step int
	}
	for i := range 100 {
		var times []core.Time
		for range 4 {
			near := rows[len(rows)-1-random.IntN([]int{3, 40, len(rows)}[i%3])].At + core.Time(random.IntN(2))
			times = append(times, floor(near, lengths[random.IntN(len(lengths))]))
		}
		slices.Sort(times)
		q := []Query{{}, {Where: Customer, Name: "customer1"}, {Where: Destination, Name: "area2"}, {Where: MappingGateway, Name: "in1"}}[i%4]
		q.From, q.Cuts, q.To, q.By = times[0], times[1:3], times[3], []Dimension{All, Customer, Destination}[random.IntN(3)]
		want, got := map[group]billing.Amount{}, map[group]billing.Amount{}
		for _, r := range rows {
			names := map[Dimension]string{Customer: r.Account, Destination: r.Area, MappingGateway: r.MappingGateway}
			if step := slices.IndexFunc(times, func(t core.Time) bool { return r.At < t }); step > 0 && names[q.Where] == q.Name {
				want[group{names[q.By], step - 1}] += r.Fee
			}
		}
		must(t, s.Each(t.Context(), q, func(k Key, t *Totals) { got[group{k.Name, k.Step}] += t.Amount(Charge) }))
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("%+v:\n%s", q, diff)
		}
	}
}

func TestBlocksOfManyChunks(t *testing.T) {
	rows := drawCalls(4000, every(minute/700))
	for i := range rows {
		rows[i].Area = fmt.Sprint(i, " has a name of some length")
	}
	s, found := newStore(t, rows...), 0
	for i := range 11 {
		found += len(sum(t, s, Query{By: Destination, Where: Customer, Name: rows[i].Account}))
	}
	if found != len(rows) {
		t.Errorf("%d destinations of %d", found, len(rows))
	}
}

// The manual promises the totals of these filters and groupings for as long as the CDRs.
func TestOldMonthsNeedNoRecount(t *testing.T) {
	s := newStore(t, drawCalls(150*2, every(12*hour))...)
	must(t, s.Sync(t.Context()))
	november := Query{From: midnight + 4*day - 13*hour, To: midnight + 34*day - 13*hour, EveryName: true}
	for where, groupings := range map[Dimension][]Dimension{
		All:            {All, Customer, Buyer, Carrier, MappingGateway, Gateway, Destination, Cause, CallerCountry, CalleeCountry},
		Customer:       {All, Carrier, Destination, MappingGateway, Cause},
		Reseller:       {All, Buyer, Carrier, Destination, MappingGateway, Cause},
		Carrier:        {All, Customer, Destination, Gateway, Cause},
		Destination:    {All, Customer, Carrier},
		MappingGateway: {All, Cause},
		Gateway:        {All, Cause},
	} {
		for _, by := range groupings {
			november.Where, november.By = where, by.seenBy(where)
			if err := s.calls.each(t.Context(), november, 0, func(Key, *Totals) {}); err != nil {
				t.Errorf("dimension %d by dimension %d: %v", where, by, err)
			}
		}
	}
	november.Where, november.By = Destination, Customer
	november.From += 10 * day
	if err := s.calls.each(t.Context(), november, 0, func(Key, *Totals) {}); !errors.Is(err, ErrTooFine) {
		t.Errorf("from the middle of the month: %v", err)
	}
}

func TestLastMonthHasAllPairs(t *testing.T) {
	rows := drawCalls(100*2, every(12*hour))
	s := newStore(t, rows[:65*2]...) // up to the last day of December
	november := func(where, by Dimension) error {
		must(t, s.Sync(t.Context()))
		q := Query{From: midnight + 4*day - 13*hour, To: midnight + 34*day - 13*hour, By: by, Where: where, EveryName: true}
		return s.calls.each(t.Context(), q, 0, func(Key, *Totals) {})
	}
	for where, by := range reportPairs {
		must(t, november(where, by))
	}
	must(t, s.rows.Fill(rows, nil))
	if err := november(MappingGateway, CallerCountry); !errors.Is(err, ErrTooFine) {
		t.Errorf("a rare pair in February: %v", err)
	}
	must(t, s.calls.db.View(func(tx *bolt.Tx) error {
		for g := range grains {
			key, _ := tx.Bucket((&view{first: MappingGateway, second: CallerCountry}).bucket(g)).Cursor().First()
			if key != nil && timeOfKey(key) < midnight+35*day {
				t.Errorf("sums of grain %d from %v are still there", g, timeOfKey(key).Std())
			}
		}
		return nil
	}))
}

func TestLastRow(t *testing.T) {
	s := newStore(t, drawCalls(5, every(0))...)
	if got := sum(t, s, Query{To: midnight + 1, Last: 3})[""][Attempts]; got != 3 {
		t.Errorf("%d calls", got)
	}
}

func TestGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := drawCalls(10, every(minute))
		s := newStore(t, slices.Concat(rows[:3], rows[5:])...)
		expect := func(attempts int64, from core.Time, complete bool) {
			t.Helper()
			if got := sum(t, s, Query{})[""][Attempts]; got != attempts || s.Complete(t.Context(), from, 10, 0) != complete {
				t.Fatalf("%d attempts, want %d and complete %t", got, attempts, complete)
			}
		}
		expect(3, 0, false)
		time.Sleep(gapTimeout)
		expect(8, 0, false)
		expect(8, rows[6].At, true)
		must(t, s.calls.unload())
		must(t, s.rows.Fill(rows, nil))
		expect(10, 0, true)
	})
}

func TestSumsExpireWithTheirRows(t *testing.T) {
	rows := drawCalls(8, every(12*hour))
	s := newStore(t, rows[:7]...)
	must(t, s.Sync(t.Context()))
	s.rows.Follow(&history.Catalogue{Expired: history.Positions{history.CDRs: 2}}, history.Positions{})
	must(t, s.rows.Fill(rows[7:], nil))
	kept := sum(t, s, Query{})
	must(t, s.Rebuild(t.Context()))
	if rebuilt := sum(t, s, Query{}); kept[""][Attempts] != 6 || !cmp.Equal(kept, rebuilt) {
		t.Errorf("kept %v, rebuilt %v", kept[""], rebuilt[""])
	}
}

func TestDamagedAndForeignFiles(t *testing.T) {
	s := newStore(t, drawCalls(10, every(minute))...)
	must(t, errors.Join(s.Sync(t.Context()), s.calls.unload()))
	file, err := os.ReadFile(s.calls.path)
	must(t, err)
	must(t, os.WriteFile(s.calls.path, bytes.ReplaceAll(file, []byte("USD"), []byte("USE")), 0o600))
	if _, err := s.Sum(t.Context(), Query{To: forever}); !errors.Is(err, ErrDamaged) {
		t.Errorf("damaged: %v", err)
	}
	other := newStore(t, drawCalls(4, every(hour))...)
	must(t, os.WriteFile(other.calls.path, file, 0o600))
	if a, b := sum(t, s, Query{})[""][Attempts], sum(t, other, Query{})[""][Attempts]; a != 10 || b != 4 {
		t.Errorf("%d calls after a rebuild, %d with the file of other rows", a, b)
	}
}

// A zeroed page makes bbolt panic. The file is then rebuilt, so at most one query fails.
func TestZeroedPageIsRebuilt(t *testing.T) {
	s := newStore(t, drawCalls(10, every(minute))...)
	must(t, errors.Join(s.Sync(t.Context()), s.calls.unload()))
	good, err := os.ReadFile(s.calls.path)
	must(t, err)
	for at := 0; at+8192 <= len(good); at += 4096 {
		bad := bytes.Clone(good)
		clear(bad[at : at+8192])
		must(t, errors.Join(s.calls.unload(), os.WriteFile(s.calls.path, bad, 0o600)))
		_, _ = s.Sum(t.Context(), Query{To: forever})
		if n := sum(t, s, Query{})[""][Attempts]; n != 10 {
			t.Errorf("%d calls after damage at offset %d", n, at)
		}
	}
}

func TestCallingCode(t *testing.T) {
	for number, want := range map[string]string{"12125550100": "1", "00442071234567": "44", "35312345678": "353", "02071234567": "", "112": ""} {
		if got := callingCode(number); got != want {
			t.Errorf("%s: %q, want %q", number, got, want)
		}
	}
}

func TestRecountAfterPurge(t *testing.T) {
	rows := drawCalls(40, every(2*hour))
	for i := 15; i < 30; i++ {
		rows[i].Mode, rows[i].Answered, rows[i].Fee = cdrs.ModeIllegal, 0, 0
	}
	var link core.Hash
	for i := range rows {
		link = cdrs.Chain{}.Link(link, rows[i])
		rows[i].Link = link
	}
	s := newStore(t, rows...)
	sum(t, s, Query{})
	must(t, cdrtest.Seal(t.Context(), s.rows))
	p := history.PurgeCDRs{From: rows[20].At, To: rows[39].At}
	for _, g := range s.rows.Catalogue().Segments[history.CDRs] {
		g, err := s.rows.Rewrite(t.Context(), g, &history.Edit{Order: history.Order{Last: history.Positions{40}, Purge: p}})
		must(t, err)
		cdrtest.Commit(s.rows, g)
	}
	must(t, s.Recount(t.Context(), p.From))
	if got := sum(t, s, Query{})[""]; got[Attempts] != 30 || got[Answered] != 25 {
		t.Errorf("%d attempts and %d answers, want 30 and 25", got[Attempts], got[Answered])
	}
}

func TestRoundTripByGateway(t *testing.T) {
	rows := slices.Repeat(drawCalls(1, every(minute)), 3)
	for i, delay := range []time.Duration{40 * time.Millisecond, 0, 80 * time.Millisecond} { // the second call has no RTCP
		rows[i].Seq += uint64(i)
		rows[i].RoutingGateway, rows[i].MediaA.RoundTrip, rows[i].MediaB.RoundTrip = "out", 5*time.Millisecond, delay
	}
	s := newStore(t, rows...)
	in, out := sum(t, s, Query{By: MappingGateway})["in0"].RoundTrip(), sum(t, s, Query{By: Gateway})["out"].RoundTrip()
	if in != 5*time.Millisecond || out != 60*time.Millisecond {
		t.Errorf("mapping gateway %v, routing gateway %v", in, out)
	}
}

func TestNetworkQualityByGateway(t *testing.T) {
	rows := drawCalls(1, every(minute))
	rows[0].RoutingGateway = "out"
	rows[0].MediaA, rows[0].MediaB = calls.MediaStats{Packets: 300}, calls.MediaStats{Packets: 270, Lost: 30, Jitter: 8 * time.Millisecond}
	s := newStore(t, rows...)
	if loss, jitter, _ := sum(t, s, Query{By: Gateway})["out"].Network(); loss != 10 || jitter != 8*time.Millisecond {
		t.Errorf("routing gateway: loss %v %%, jitter %v", loss, jitter)
	}
	if loss, _, ok := sum(t, s, Query{By: MappingGateway})["in0"].Network(); loss != 0 || !ok {
		t.Errorf("mapping gateway: loss %v %%, measured %v", loss, ok)
	}
}

func TestAbandonedCDRsAreNotAwaited(t *testing.T) {
	s := newStore(t, drawCalls(10, every(minute))[2:]...)
	cdrtest.Abandon(s.rows, history.CDRs, 1, 2)
	if n := sum(t, s, Query{})[""][Attempts]; n != 8 || !s.Complete(t.Context(), 0, 10, 0) {
		t.Errorf("%d calls, or still incomplete", n)
	}
}

// countedSource counts the reads of a source, and the most rows that a batch has held.
type countedSource struct {
	source
	reads, held int
}

func (s *countedSource) read(ctx context.Context, span cdr.Span, of cdr.Party, b *batch) error {
	err := s.source.read(ctx, span, of, b)
	s.reads, s.held = s.reads+1, max(s.held, cap(b.rows))
	return err
}

func TestRecountScansOnceForOneParty(t *testing.T) {
	const n = 9 * stepRows
	s := newStore(t, drawCalls(n, every(1))...)
	must(t, s.Sync(t.Context()))
	from := &countedSource{source: s.calls.source}
	for q, want := range map[*Query]int64{
		{}: n, {Where: MappingGateway, Name: "in1"}: n / 3, {Where: Customer, Name: "customer10"}: n / 11,
	} {
		var got int64
		sc := &scan{Query: *q, view: view{first: q.Where}, visit: func(_ Key, t *Totals) { got += t[Attempts] }}
		from.reads, sc.edges = 0, []edge{
			{midnight + 1500, midnight + minute, cdr.Span{First: 1400, Last: n}}, {midnight, midnight + 1500, cdr.Span{First: 1, Last: 1600}},
		}
		if err := sc.recount(t.Context(), from, int(want)+stepRows); err != nil || got != want || from.reads != 1 || from.held > 2*stepRows {
			t.Errorf("%q: %d calls instead of %d in %d reads, with %d rows in memory: %v", q.Name, got, want, from.reads, from.held, err)
		}
	}
}

func TestCellsOfOneNameFollowEachOther(t *testing.T) {
	s := newStore(t, drawCalls(20*22+1, every(day/22))...)
	must(t, s.Sync(t.Context()))
	last, changes, cells := "", 0, 0
	must(t, s.Each(t.Context(), Query{From: midnight, To: midnight + 19*day, By: Customer}, func(k Key, _ *Totals) {
		if cells++; k.Name != last {
			last, changes = k.Name, changes+1
		}
	}))
	if changes != 11 || cells != 19*11 {
		t.Errorf("the name has changed %d times in %d cells", changes, cells)
	}
}

// contents returns all keys and values of the sums in a series' file.
func contents(t *testing.T, s *series) map[string]string {
	all := map[string]string{}
	must(t, s.db.View(func(tx *bolt.Tx) (err error) {
		for _, name := range s.bucketsByTime() {
			err = errors.Join(err, tx.Bucket(name).ForEach(func(key, value []byte) error {
				all[fmt.Sprintf("%x %v %q", name, timeOfKey(key).Std(), key[8:])] = string(value)
				return nil
			}))
		}
		return err
	}))
	return all
}

// A node that catches up stores the same sums as a node that has counted each row on arrival. It answers exactly on the
// way, also across restarts.
func TestBacklogEqualsLiveCounting(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	rows := drawCalls(5*stepRows+500, func() core.Time {
		if random.IntN(60) == 0 {
			return core.Time(random.Int64N(int64(2 * day)))
		}
		return core.Time(random.Int64N(int64(2 * minute)))
	})
	live, late := newStore(t), newStore(t, rows...)
	for part := range slices.Chunk(rows, stepRows/3) { // a single step never looks ahead
		must(t, errors.Join(live.rows.Fill(part, nil), live.Sync(t.Context())))
	}
	for more := true; more; {
		must(t, late.calls.unload())
		var err error
		more, err = late.calls.follow(t.Context(), 1)
		must(t, err)
		counted := rows[:late.calls.counted.Load()]
		for _, back := range []int{1, 10, 50, 300} {
			from := floor(counted[len(counted)-back].At, minute)
			for _, q := range []Query{{}, {By: Customer}, {By: Destination, Where: MappingGateway, EveryName: true}} {
				var missing billing.Amount
				for _, r := range counted {
					if r.At >= from {
						missing += r.Fee
					}
				}
				q.From, q.To = from, forever
				must(t, late.calls.each(t.Context(), q, MaxRecount, func(_ Key, t *Totals) { missing -= t.Amount(Charge) }))
				if missing != 0 {
					t.Errorf("after %d rows, %+v lacks %v", len(counted), q, missing)
				}
			}
		}
	}
	if diff := cmp.Diff(contents(t, live.calls), contents(t, late.calls)); diff != "" {
		t.Error(diff)
	}
}
