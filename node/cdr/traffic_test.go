package cdr

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tandem/billing"
	"tandem/fsm"
)

func TestTraffic(t *testing.T) {
	s, _ := start(t, t.TempDir())
	hunted := fsm.CDR{
		Seq: 1, Account: "acme", Egress: "good", Answered: 1, Ended: midnight.Add(-time.Second), Duration: time.Minute, PDD: time.Second,
		Currency: "USD", Fee: 30, CostCurrency: "EUR", Cost: 20,
		Attempts: []fsm.Attempt{{Gateway: "off", Skipped: "down"}, {Gateway: "bad", Status: 503}, {Gateway: "good", Status: 200}},
	}
	amendment := hunted
	amendment.Seq, amendment.Amends = 2, 1
	refused := fsm.CDR{Seq: 3, Account: "acme2", Ended: midnight, SIPStatus: 402, Aggregate: 7}
	refusedLater := fsm.CDR{Seq: 4, Account: "acme2", Ended: midnight.Add(time.Second), SIPStatus: 402}
	for _, rows := range [][]fsm.CDR{{hunted, refused}, {hunted, amendment, refusedLater}} { // one comes twice
		if err := s.Fill(rows, nil); err != nil {
			t.Fatal(err)
		}
	}

	call := Totals{
		Attempts: 1, Answered: 1, Talk: time.Minute, Rung: 1, PDD: time.Second,
		Revenue: map[string]billing.Amount{"USD": 30}, Cost: map[string]billing.Amount{"EUR": 20},
		Margin: map[string]billing.Amount{"USD": 30, "EUR": -20},
	}
	for _, c := range []struct {
		by   Dimension
		name string
		want map[string][]Totals
	}{
		{Overall, "", map[string][]Totals{"": {call, {Attempts: 8, Failures: map[uint16]uint64{402: 8}}}}},
		{ByAccount, "acme", map[string][]Totals{"acme": {call, {}}}},
		{ByEgress, "", map[string][]Totals{"good": {call, {}}, "bad": {{Attempts: 1, Failures: map[uint16]uint64{503: 1}}, {}}}},
	} {
		got, err := s.Traffic(t.Context(), TrafficQuery{From: midnight.Add(-time.Hour), Step: time.Hour, Steps: 2, By: c.by, Name: c.name})
		if diff := cmp.Diff(c.want, got); err != nil || diff != "" {
			t.Errorf("dimension %d: %v\n%s", c.by, err, diff)
		}
	}
}
