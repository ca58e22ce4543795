package sim_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/fsm/rating"
	"tandem/node"
	"tandem/node/office/rerate"
)

// A run is interrupted by a changed price, and then by a fault. It must book its preview exactly once, and its reversal must
// restore every balance. The checkers compare each amending CDR with its transfers.
func TestRatingRunThroughFaults(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		q := &quarter{day: newDay(t, seed, wires[0].link)}
		smtp := q.mailServer()
		defer smtp.Close()
		q.setUp(100)
		q.leap(time.Date(2000, 1, 20, 12, 0, 0, 0, time.UTC))
		for range 10 {
			q.all(q.calls(0, 1))
			time.Sleep(time.Second)
		}
		price := func(p billing.Price) {
			q.all([]core.Body{&rates.SetRate{Table: "odd", Row: rates.RateRow{Prefix: "86", Price: p, First: 1, Next: 1}, Given: rates.GivenIncrements}})
		}
		before := q.balances()
		price(13_700_000)
		predicted := q.startRating(rating.Selection{Correction: calls.Correction{Table: "odd"}, From: 1, To: core.LatestTime})
		q.awaitFirstBatch(1)
		price(14_000_000)
		if run := q.awaitRating(1); run.Status != rating.Stopped || run.Problem == "" || run.Booked.Calls == 0 {
			t.Fatalf("after a change of the price, the run is %+v", run)
		}
		price(13_700_000)
		q.all([]core.Body{&rating.Steer{Run: 1, Resume: true}})
		q.injectSchedule(schedule(t, "0s power all for 2s"))
		if run := q.awaitRating(1); run.Status != rating.Done || run.Booked.Calls != 1000 || !slices.Equal(q.balances(), predicted) {
			t.Fatalf("the run is %+v, and leaves\n%v instead of\n%v", run, q.balances(), predicted)
		}
		q.startRating(rating.Selection{Reverses: 1})
		q.awaitFirstBatch(2)
		q.injectSchedule(schedule(t, "0s kill leader for 3s"))
		if run := q.awaitRating(2); run.Status != rating.Done || !slices.Equal(q.balances(), before) {
			t.Fatalf("the reversal is %+v, and leaves\n%v instead of\n%v", run, q.balances(), before)
		}
		q.settle()
		q.finish()
	})
}

func (q *quarter) balances() (all []billing.Amount) {
	q.nodes[0].running().View(func(s *fsm.State) {
		for _, a := range q.accounts {
			now := s.Ledger.FindAccount(a.ID)
			all = append(all, now.Balance.Funds-now.Arrears)
		}
	})
	return all
}

// startRating starts the run of a preview, and returns the balances that the preview predicts.
func (q *quarter) startRating(k rating.Selection) []billing.Amount {
	time.Sleep(time.Second) // until the node has applied the latest change
	n, predicted := q.nodes[0].running(), q.balances()
	n.View(func(s *fsm.State) { k, _ = s.Rating.Resolve(k) })
	shown, start, err := rerate.History{View: n.View, CDRs: n.CDRs()}.Preview(context.Background(), k)
	if err != nil || len(shown.Accounts) != len(q.accounts) {
		q.t.Fatalf("the preview has %d accounts: %v", len(shown.Accounts), err)
	}
	for i, a := range shown.Accounts {
		predicted[i] += a.Change
	}
	q.all([]core.Body{&start})
	return predicted
}

func (q *quarter) awaitFirstBatch(id uint64) {
	for run := (rating.Run{}); run.Booked.Calls == 0 && run.Status == rating.Running; time.Sleep(100 * time.Microsecond) {
		q.nodes[0].running().View(func(s *fsm.State) { run, _ = s.Rating.Run(id) })
	}
}

func (q *quarter) awaitRating(id uint64) (run rating.Run) {
	q.eventually("the rating run has ended", func(n *node.Node) bool {
		n.View(func(s *fsm.State) { run, _ = s.Rating.Run(id) })
		return n.Serving() && run.ID == id && run.Status != rating.Running
	})
	return run
}
