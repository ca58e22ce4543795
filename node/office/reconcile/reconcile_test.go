package reconcile

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/node/client"
	"tandem/node/office/deck"
	"tandem/node/office/tabular"
)

// findPlanted generates the given number of calls, as billed by a carrier whose clock is off. A third of them have a
// Call-ID, and one in a hundred is billed wrongly. Exactly the wrong calls must be found.
func findPlanted(t testing.TB, calls int) {
	random := rand.New(rand.NewPCG(1, 2))
	file := []byte("Start Time;ANI;DNIS;Duration;Amount;Call-ID\n")
	var ours []Call
	want, disputed := map[int]string{}, billing.Amount(0)
	for i := range calls {
		at, seconds := time.Unix(18e8, 0).Add(time.Duration(i)*50*time.Millisecond), 1+random.IntN(600)
		c := Call{
			Number: uint64(i + 1), CallID: fmt.Sprintf("%040d", i), Caller: fmt.Sprint(4420000000 + i), Callee: fmt.Sprint(8613800000000 + random.IntN(500)),
			Started: at.UnixMilli() - 9000, Answered: at.UnixMilli(), Duration: time.Duration(seconds) * time.Second, Cost: billing.Amount(200 * seconds),
		}
		planted, cost, id := Matched, c.Cost, []string{c.CallID, "", "theirs"}[i%3]
		if i%100 == 0 {
			planted = Finding(1 + random.IntN(4))
			want[i] = planted.String()
		}
		switch planted {
		case OnlyTheirs:
			disputed += cost
		case OtherDuration:
			seconds, cost, disputed = seconds+6, cost+1200, disputed+1200
		case OtherPrice:
			cost -= 150
		}
		if planted != OnlyTheirs {
			ours = append(ours, c)
		}
		if planted != OnlyOurs {
			at = at.Add(time.Duration(3-9*(i%2)) * time.Second) // the time of either the answer or the INVITE
			file = fmt.Appendf(file, "%s;+%s;00%s;%d;%s;%s\n", at.UTC().Format(time.DateTime), c.Caller, c.Callee, seconds, cost, id)
		}
	}
	c, got := withBill(t, file, Rules{Time: 5 * time.Second, Duration: time.Second, Cost: 100, From: 1, To: 19e11}), map[int]string{}
	sums := compare(t, c, ours, nil)
	check(t, c.differences.drain(t.Context(), func(p *pair) bool {
		caller, _ := strconv.Atoi(p.call().Caller)
		got[caller-4420000000] = c.classify(p).String()
		return true
	}))
	if !maps.Equal(got, want) || sums[total].Calls != calls || sums[total].Disputed != disputed {
		t.Errorf("%d differences, want %d; want %s disputed: %+v", len(got), len(want), disputed, sums)
	}
}

func check(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

func listOf(calls ...Call) []Call { return calls }

func withBill(t testing.TB, file []byte, rules Rules) *Comparison {
	c := New(t.TempDir(), rules)
	_, err := c.ReadTheirs(t.Context(), io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))), deck.CallOptions{})
	check(t, err)
	return c
}

func compare(t testing.TB, c *Comparison, ours, theirs []Call) []client.FindingSum {
	t.Cleanup(c.Close)
	for _, call := range theirs {
		check(t, c.add(pair{theirs: call}))
	}
	for _, call := range ours {
		check(t, c.add(pair{ours: call}))
	}
	sums, err := c.Compare(t.Context())
	check(t, err)
	return sums
}

// BenchmarkMemory compares a file of four million calls, and reports the largest size of the heap.
func BenchmarkMemory(b *testing.B) {
	const calls = 4_000_000
	for b.Loop() {
		file, err := NewScratch(b.TempDir())
		check(b, err)
		out, c := bufio.NewWriter(file), New(b.TempDir(), Rules{})
		fmt.Fprintln(out, "start,callee,duration,cost")
		for i := range int64(calls) {
			fmt.Fprintf(out, "%d,%d,60,0.01\n", 18e8+i, 4930e7+i*7919%calls)
		}
		check(b, out.Flush())
		_, err = c.ReadTheirs(b.Context(), file.From(0), deck.CallOptions{})
		check(b, err)
		file.Close()
		for i := range int64(calls) {
			at := 18e11 + 1000*i
			check(b, c.add(pair{ours: Call{Number: 1, Callee: fmt.Sprint(4930e7 + i*7919%calls), Started: at, Answered: at, Duration: time.Minute, Cost: 10_000}}))
		}
		if sums := compare(b, c, nil, nil); sums[Matched].Calls != calls {
			b.Fatal(sums)
		}
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	b.ReportMetric(float64(m.HeapSys)/1e6, "heap-MB")
}

func TestPlantedDifferences(t *testing.T) { findPlanted(t, 100_000) }

func BenchmarkMillion(b *testing.B) {
	for b.Loop() {
		findPlanted(b, 1_000_000)
	}
}

func TestBillsOfOtherMakes(t *testing.T) {
	const at = 1_800_000_000_000 // 2027-01-15 08:00 UTC
	for _, file := range []string{
		"Call Date;Call Time;Calling Party;Called Party;Duration (sec);Rate;Amount\n15.01.2027;08:00:00;020 7946 0001;4930123456;60;0,5;0,01\n",
		"timestamp,src,dst,billsec,price,total charge\n1800000000,442079460001,4930123456,60,0.5,0.01\n",
		"Connect Time (GMT-5),CLI,Dialed Digits,Billed Duration,Cost\n1/15/2027 3:00:00 AM,,4930123456,1:00,0.01\n",
	} {
		ours := listOf(Call{Number: 1, Caller: "442079460001", Callee: "4930123456", Started: at, Answered: at, Duration: time.Minute, Cost: 10_000})
		if sums := compare(t, withBill(t, []byte(file), Rules{}), ours, nil); sums[Matched].Calls != 1 {
			t.Errorf("%s%+v", file, sums)
		}
	}
}

func TestRedialsAndDoubleBilling(t *testing.T) {
	call := func(at int64, talk time.Duration, cost billing.Amount) Call {
		return Call{Number: 1, Callee: "1", Started: at, Answered: at, Duration: talk * time.Second, Billed: time.Minute, Cost: cost}
	}
	ours := listOf(call(1000, 2, 2), call(4000, 50, 50), call(20_000, 7, 60), call(99_000, 1, 1))
	theirs := listOf(call(0, 0, 0), call(2000, 50, 50), call(2000, 50, 50), call(3000, 2, 2), call(20_000, 60, 60))
	sums := compare(t, New(t.TempDir(), Rules{Time: 5 * time.Second, To: 50_000}), ours, theirs)
	if sums[Matched].Calls != 3 || sums[total].Calls != 4 || sums[OnlyTheirs].Disputed != 50 {
		t.Errorf("%+v", sums)
	}
}

func TestReportKeepsWithheldCallers(t *testing.T) {
	var file strings.Builder
	c, rows := New(t.TempDir(), Rules{}), [][]any{Titles()}
	compare(t, c, listOf(Call{Number: 7, Caller: "4420", Callee: "86", Answered: 1000, Cost: 10_000}), nil)
	check(t, c.Differences(t.Context(), func(d client.CallDifference) bool {
		rows = append(rows, Row(d))
		return true
	}))
	if err := tabular.WriteCSV(&file, slices.Values(rows)); err != nil || !strings.HasSuffix(file.String(), "\nonly ours,1970-01-01 00:00:01,,86,,0.00,,,,7,0.000,0.01\n") {
		t.Errorf("%v\n%s", err, &file)
	}
}
