package reconcile

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/node/deck"
)

// A carrier whose clock is off bills so many calls, a third of them with their Call-ID and
// one in a hundred wrongly. Exactly those are found.
func findPlanted(t testing.TB, calls int) {
	random := rand.New(rand.NewPCG(1, 2))
	file := []byte("Start Time;ANI;DNIS;Duration;Amount;Call-ID\n")
	var ours, theirs []*Call
	want, disputed := map[string]Finding{}, billing.Amount(0)
	for i := range calls {
		at, seconds := time.Unix(18e8, 0).Add(time.Duration(i)*50*time.Millisecond), 1+random.IntN(600)
		c := &Call{
			CallID: fmt.Sprintf("%040d", i), Caller: fmt.Sprint(4420000000 + i), Callee: fmt.Sprint(8613800000000 + random.IntN(500)),
			Started: at.UnixMilli() - 9000, Answered: at.UnixMilli(), Duration: time.Duration(seconds) * time.Second, Cost: billing.Amount(200 * seconds),
		}
		planted, cost, id := Matched, c.Cost, []string{c.CallID, "", "theirs"}[i%3]
		if i%100 == 0 {
			planted = Finding(1 + random.IntN(4))
			want[c.Caller] = planted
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
			at = at.Add(time.Duration(3-9*(i%2)) * time.Second) // of the answer, or of the INVITE
			file = fmt.Appendf(file, "%s;+%s;00%s;%d;%s;%s\n", at.UTC().Format(time.DateTime), c.Caller, c.Callee, seconds, cost, id)
		}
	}
	if _, err := deck.ReadCalls(file, deck.CallOptions{}, func(c deck.Call) { theirs = append(theirs, Theirs(c)) }); err != nil {
		t.Fatal(err)
	}
	report, got := Compare(ours, theirs, Rules{Time: 5 * time.Second, Duration: time.Second, Cost: 100}), map[string]Finding{}
	for _, d := range report.Differences {
		if d.Ours == nil {
			d.Ours = d.Theirs
		}
		got[d.Ours.Caller] = d.Finding
	}
	if total := report.Total(); !maps.Equal(got, want) || total.Calls != calls || total.Disputed != disputed {
		t.Errorf("%d differences, want %d; want %s disputed: %+v", len(got), len(want), disputed, report.Sums)
	}
}

func TestPlantedDifferences(t *testing.T) { findPlanted(t, 100_000) }

func BenchmarkMillion(b *testing.B) {
	for b.Loop() {
		findPlanted(b, 1_000_000)
	}
}

func TestRedialsAndDoubleBilling(t *testing.T) {
	call := func(at int64, talk time.Duration, cost billing.Amount) *Call {
		return &Call{Callee: "1", Started: at, Answered: at, Duration: talk * time.Second, Billed: time.Minute, Cost: cost}
	}
	ours := []*Call{call(1000, 2, 2), call(4000, 50, 50), call(20_000, 7, 60), call(99_000, 1, 1)}
	theirs := []*Call{call(0, 0, 0), call(2000, 50, 50), call(2000, 50, 50), call(3000, 2, 2), call(20_000, 60, 60)}
	r := Compare(ours, theirs, Rules{Time: 5 * time.Second, To: 50_000})
	if r.Sums[Matched].Calls != 3 || len(r.Differences) != 1 || r.Sums[OnlyTheirs].Disputed != 50 {
		t.Errorf("%+v", r.Sums)
	}
}

func TestReportKeepsWithheldCallers(t *testing.T) {
	var file strings.Builder
	r := Compare([]*Call{{Number: 7, Caller: "4420", Callee: "86", Answered: 1000, Cost: 10_000}}, nil, Rules{})
	if err := deck.WriteCSV(&file, r.Rows); err != nil || !strings.HasSuffix(file.String(), "\nonly ours,1970-01-01 00:00:01,,86,,0.00,,,,7,0.000,0.01\n") {
		t.Errorf("%v\n%s", err, &file)
	}
}
