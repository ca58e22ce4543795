package verdict

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
	"tandem/node/client"
)

func TestRunWithoutCallsIsNotChecked(t *testing.T) {
	var v Verdict
	v.Calls(new(Counts), Allowed{})
	v.records(nil, nil)
	v.charges(t.Context(), nil, nil, Scope{})
	v.AtMost("set-up", 0, 0, new(time.Second))
	if v.Kept() || strings.Count(v.String(), "not checked") != len(v.Checks) {
		t.Error(v)
	}
}

// Silence counts from the answer to the end of a call, at both parties.
func TestSilence(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	heard := func(first, last int64, gap time.Duration) (o load.Outcome) {
		o.RTP.First, o.RTP.Last, o.RTP.LongestGap, o.RTP.Resumed = at(first), at(last), gap, at(5)
		return o
	}
	const frame = 20 * time.Millisecond
	good := heard(1, 11, frame)
	for name, tc := range map[string]struct {
		rtp   load.Outcome
		limit time.Duration
		kept  bool
	}{
		"continuous":             {good, 0, true},
		"a gap":                  {heard(1, 11, 2*time.Second), 0, false},
		"a gap within the limit": {heard(1, 11, 2*time.Second), 2 * time.Second, true},
		"never returns":          {heard(1, 6, frame), 2 * time.Second, false},
		"begins late":            {heard(4, 11, frame), 0, false},
		"never begins":           {load.Outcome{}, time.Minute, false},
	} {
		for side, rtp := range [][2]load.Outcome{{tc.rtp, good}, {good, tc.rtp}} {
			call := load.Outcome{Callee: "1", Status: 200, Start: at(0), Setup: time.Second, Talk: 10 * time.Second, Finished: at(11), Voice: true, RTP: rtp[0].RTP}
			leg := load.LegOutcome{Callee: "1", Start: at(0), Answered: at(1), Finished: at(11), Voice: true, RTP: rtp[1].RTP}
			var v Verdict
			v.Calls(Count(chaos.History{Calls: []chaos.Call{call.Call(at(0))}, Legs: []chaos.Leg{leg.Leg(at(0))}, Limits: chaos.Limits{Gap: tc.limit}}), Allowed{})
			if v.Kept() != tc.kept {
				t.Errorf("%s at side %d: %v", name, side, v)
			}
		}
	}
}

// Failed calls are counted in a run without faults, and beyond the number of violations that chaos.Check lists.
func TestFailedCalls(t *testing.T) {
	h := chaos.History{Calls: append(slices.Repeat([]chaos.Call{{Status: 503}}, 50), chaos.Call{Status: 200, Answered: 1})}
	for allowed, kept := range map[int]bool{0: false, 49: false, 50: true} {
		var v Verdict
		if v.Calls(Count(h), Allowed{Failed: allowed}); v.Kept() != kept {
			t.Errorf("%d allowed: %v", allowed, v)
		}
	}
}

func TestRecords(t *testing.T) {
	placed := []chaos.Call{{ID: "a", Answered: time.Second, Ended: 6 * time.Second}, {ID: "refused", Status: 402}}
	cdr := func(talk time.Duration, amends uint64) client.CDR {
		return client.CDR{Seq: 1 + amends, SIPCallIDA: "a", Answered: client.Time{Time: time.Unix(1, 0)}, Duration: client.Seconds(talk), Amends: amends}
	}
	good := cdr(5*time.Second, 0)
	for name, tc := range map[string]struct {
		cdrs []client.CDR
		kept bool
	}{
		"one":                        {[]client.CDR{good}, true},
		"amended":                    {[]client.CDR{cdr(9*time.Second, 0), cdr(5*time.Second, 1)}, true},
		"missing":                    {nil, false},
		"twice":                      {[]client.CDR{good, good}, false},
		"too short":                  {[]client.CDR{cdr(3*time.Second, 0)}, false},
		"too long":                   {[]client.CDR{cdr(8*time.Second, 0)}, false},
		"a charge without an answer": {[]client.CDR{good, {SIPCallIDA: "refused", Fee: 1}}, false},
	} {
		var v Verdict
		if v.records(placed, tc.cdrs); v.Kept() != tc.kept {
			t.Errorf("%s: %v", name, v)
		}
	}
}

func TestEachKindOfViolationIsShown(t *testing.T) {
	var v Verdict
	v.records(
		[]chaos.Call{{ID: "a", Answered: time.Second}, {ID: "b"}, {ID: "c", Answered: time.Second}, {ID: "d"}},
		[]client.CDR{{Seq: 1, SIPCallIDA: "b", Fee: 1}, {Seq: 2, SIPCallIDA: "d", Fee: 1}})
	text := v.Checks[0].Text
	for _, want := range []string{"4 with a missing", "call a was answered", "2 of another kind", "for call b, which was not answered"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q does not contain %q", text, want)
		}
	}
}

// An amendment must book exactly the difference to the CDR that it replaces.
func TestChargesOfAmendments(t *testing.T) {
	cent := billing.Amount(10_000)
	rate := &client.CallRate{First: client.Seconds(time.Second), Next: client.Seconds(time.Second)}
	var err error
	if rate.Price, err = billing.ParsePrice("0.60"); err != nil {
		t.Fatal(err)
	}
	cdr := func(seq, amends uint64, seconds int) client.CDR {
		return client.CDR{
			Seq: seq, Amends: amends, Account: "acme", Carrier: "telco", Rate: rate, CostRate: rate,
			Duration: client.Seconds(time.Duration(seconds) * time.Second), Fee: billing.Amount(seconds) * cent, Cost: billing.Amount(seconds) * cent,
		}
	}
	cdrs := []client.CDR{cdr(1, 0, 9), cdr(2, 1, 5), cdr(3, 1, 6)}
	good := []client.Transfer{
		{CDR: 1, Kind: "charge", Debit: "customer:acme", Credit: "house:revenue", Amount: 9 * cent},
		{CDR: 1, Kind: "cost", Debit: "house:cost", Credit: "carrier:telco", Amount: 9 * cent},
		{CDR: 2, Kind: "amendment", Debit: "house:revenue", Credit: "customer:acme", Amount: 4 * cent},
		{CDR: 2, Kind: "amendment", Debit: "carrier:telco", Credit: "house:cost", Amount: 4 * cent},
		{CDR: 3, Kind: "amendment", Debit: "customer:acme", Credit: "house:revenue", Amount: cent},
		{CDR: 3, Kind: "amendment", Debit: "house:cost", Credit: "carrier:telco", Amount: cent},
	}
	kept := func(cdrs []client.CDR, transfers []client.Transfer) bool {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			account, page := ":"+path.Base(path.Dir(r.URL.Path)), client.List[client.Transfer]{}
			for _, x := range transfers {
				if x.At.Time = time.Unix(2, 0); strings.HasSuffix(x.Debit, account) || strings.HasSuffix(x.Credit, account) {
					page.Items = append(page.Items, x)
				}
			}
			if err := json.NewEncoder(w).Encode(page); err != nil {
				t.Error(err)
			}
		}))
		defer server.Close()
		api, err := client.New(client.Config{Addrs: []string{server.URL}})
		if err != nil {
			t.Fatal(err)
		}
		var v Verdict
		v.charges(t.Context(), api, cdrs, Scope{Since: time.Unix(1, 0)})
		return v.Kept()
	}
	if !kept(cdrs, good) {
		t.Error("correct transfers are rejected")
	}
	if !kept(cdrs[1:], good[2:]) {
		t.Error("the amendments of a CDR from before the run are rejected")
	}
	refund := client.Transfer{CDR: 2, Kind: "amendment", Debit: "house:used", Credit: "customer:acme", Amount: 4 * cent, Currency: "sec:p"}
	if !kept(cdrs, append(slices.Clone(good), refund)) {
		t.Error("refunded package time counts as money")
	}
	for i, x := range good {
		if kept(cdrs, slices.Delete(slices.Clone(good), i, i+1)) || kept(cdrs, append(slices.Clone(good), x)) {
			t.Errorf("%+v may be missing or booked twice", x)
		}
	}
}

func TestText(t *testing.T) {
	var v Verdict
	v.Fact("ledger", nil, "zero")
	v.AtMost("p50", 1, time.Second, nil)
	v.AtMost("p99", 1, 2*time.Second, new(time.Second))
	want := "VERDICT\n ok     ledger  zero\n -      p50     1s\n FAILED p99     2s (at most 1s)\n"
	if v.String() != want || v.Kept() {
		t.Error(v)
	}
}

func TestOldHashIsNotChecked(t *testing.T) {
	var v Verdict
	for _, index := range []uint64{1024, 2048} {
		v.state(client.Checkpoint{Index: index, Hash: "04b1"}, nil, Scope{Healed: 1500})
	}
	if v.Checks[0].Result != NotChecked || v.Checks[1].Result != OK {
		t.Errorf("hashes from before and after the last fault: %+v", v.Checks)
	}
}

func TestLiveCallsAreDescribed(t *testing.T) {
	live := []client.Call{{SIPCallID: "a", Started: client.Time{Time: time.Unix(10, 0)}, State: "answered", Node: "n2", Epoch: 3, Silent: true}}
	const want = "1 live call; call a started 1m10s ago, is answered on n2 in epoch 3, and is silent"
	if got := withLiveCalls(errors.New("1 live call"), live, time.Unix(80, 0)); got.Error() != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
