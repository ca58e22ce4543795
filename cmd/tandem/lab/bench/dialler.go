package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"tandem/cmd/tandem/lab/demo"
	"tandem/cmd/tandem/lab/dialler"
	"tandem/cmd/tandem/lab/local"
	"tandem/node/client"
)

const (
	answerEvery = 4     // a dialler's callees answer one call in four
	rampRate    = 400.0 // calls per second at which long calls are set up and hung up
	callWait    = 40 * time.Second
	// maxUnserved is the fraction of call attempts that may fail in the [Failover] benchmark. Some failures are
	// expected: calls that the killed node was setting up may be lost, and calls that queue up during the leader
	// election may be rejected.
	maxUnserved = 0.01
	// clockSlack is the tolerance for comparing the duration in a CDR with the duration that the caller observed.
	clockSlack = time.Second
)

// Dial starts a dialler that calls the given cluster. The cluster must have been created by [Start] with Config.Dialler
// set.
func Dial(cfg Config, c *local.Cluster) (*dialler.Dialler, error) {
	return dialler.Start(dialler.Config{Customer: Customer(), Congested: congested(), Carrier: Carrier(), Targets: cfg.targets(c), H323: cfg.H323})
}

// attempts places calls at the given rate for one step of the benchmark, waits until they have ended, and returns them.
func attempts(ctx context.Context, cfg Config, d *dialler.Dialler, cps float64) []dialler.Call {
	batch := d.Place(ctx, dialler.Load{CPS: cps, Calls: cfg.calls(cps), AnswerEvery: answerEvery, Talk: max(cfg.Talk, time.Millisecond)})
	ctx, cancel := context.WithTimeout(ctx, cfg.Talk+callWait)
	defer cancel()
	return d.Wait(ctx, batch)
}

// dialled adds the outcomes of a dialler's calls to the results of this benchmark step. An unanswered call counts as
// successful if it reached the callee.
func (s *step) dialled(calls []dialler.Call) {
	for i := range calls {
		c := &calls[i]
		if s.placed++; c.Status == 503 {
			s.shed++
		}
		if !c.Served() || c.Dropped {
			s.failed++
			continue
		}
		s.completed++
		s.setups = append(s.setups, c.Setup)
		if s.events += eventsPerCall; c.Status != 200 {
			s.events-- // an unanswered call commits no answer
		}
	}
}

// Hold places calls and leaves them connected. It returns the batch of calls, and the RTP addresses of the answered
// calls.
func Hold(ctx context.Context, d *dialler.Dialler, calls int) (batch dialler.Batch, paths []dialler.Path) {
	batch = d.Place(ctx, dialler.Load{CPS: rampRate, Calls: calls, AnswerEvery: 1})
	ctx, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()
	for _, c := range d.WaitAnswered(ctx, batch) {
		if c.Status == 200 {
			paths = append(paths, c.Path)
		}
	}
	return batch, paths
}

// Failover tests the loss of the leader under load. First it sets up long-running calls (cfg.Held), some of them with
// RTP (cfg.Voices). Then it places new calls at a steady rate (cfg.Steps[0]), and kills the leader after a third of the
// test. The verdict says whether all attempts were served, all answered calls survived and all charges are exact.
func Failover(ctx context.Context, cfg Config) (v demo.Verdict, err error) {
	cfg.Dialler = true
	c, stop, err := Start(ctx, cfg)
	if err != nil {
		return v, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	d, err := Dial(cfg, c)
	if err != nil {
		return v, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	voice, err := dialler.OpenVoice(Customer(), Carrier())
	if err != nil {
		return v, err
	}
	defer func() { err = errors.Join(err, voice.Close()) }()

	batch, paths := Hold(ctx, d, cfg.Held)
	v.Add("established", len(paths) == cfg.Held, "%d of %d long calls", len(paths), cfg.Held)
	leader, err := c.AwaitLeader(ctx)
	if err != nil {
		return v, err
	}
	var heard dialler.VoiceReport
	var background sync.WaitGroup
	talking, hush := context.WithCancel(ctx)
	paths = paths[:min(cfg.Voices, len(paths))]
	background.Go(func() { heard = voice.Play(talking, paths) })
	background.Go(func() {
		sleep(ctx, settle+cfg.Each/3)
		err = c.Kill(leader)
	})
	sleep(ctx, settle)
	began, cpu := time.Now(), c.CPU()
	calls := attempts(ctx, cfg, d, cfg.Steps[0])
	cores := (c.CPU() - cpu).Seconds() / time.Since(began).Seconds()
	hush()
	if background.Wait(); err != nil {
		return v, err
	}
	judgeAttempts(&v, cfg, calls, cores)
	v.Add("voice", heard.Silent == 0, "%d calls: %d streams stayed silent, the longest gap was %v, %d of %d packets arrived",
		len(paths), heard.Silent, heard.LongestGap.Round(time.Millisecond), heard.Received, heard.Sent)

	d.HangUp(ctx, batch, 2*rampRate)
	ending, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()
	calls = append(calls, d.Wait(ending, batch)...)
	judgeDrops(&v, calls, c.Name(leader))
	if err := c.Idle(ending, 0); err != nil {
		v.Add("settled", false, "%v", err)
	}
	return v, judgeMoney(ctx, &v, c, (leader+1)%c.Nodes(), calls)
}

func judgeAttempts(v *demo.Verdict, cfg Config, calls []dialler.Call, cores float64) {
	s := step{offered: cfg.Each, took: cfg.Each}
	if len(calls) > 0 { // a dialler that is short of CPU time falls behind its rate
		s.offered = max(cfg.Each, calls[len(calls)-1].Start.Sub(calls[0].Start))
	}
	s.dialled(calls)
	r := s.result(cfg.Steps[0])
	v.Add("attempts", r.Served >= (1-maxUnserved)*r.CPS, "%.0f of %g per second were served; %d of %d failed, %d of them with 503",
		r.Served, r.CPS, r.Failed, r.Calls, r.Shed)
	v.Note("set-up", "median %v, p99 %v, slowest %v; the nodes used %.2f cores",
		r.SetupP50.Round(time.Millisecond), r.SetupP99.Round(time.Millisecond), r.SetupMax.Round(time.Millisecond), cores)
}

func judgeDrops(v *demo.Verdict, calls []dialler.Call, killed string) {
	answered, dropped := 0, 0
	for i := range calls {
		if c := &calls[i]; c.Status == 200 {
			if answered++; c.Dropped || c.Finished.IsZero() {
				dropped++
			}
		}
	}
	v.Add("answered calls", dropped == 0, "%d of %d dropped; the leader %s was killed", dropped, answered, killed)
}

// judgeMoney checks the CDRs of a surviving node against the placed calls and the customer's balance. It also checks
// that the ledger sums to zero and that the surviving nodes have the same state.
func judgeMoney(ctx context.Context, v *demo.Verdict, c *local.Cluster, survivor int, calls []dialler.Call) error {
	cdrs, err := c.CDRs(ctx, survivor)
	if err != nil {
		return err
	}
	of, balance, rerouted := map[string][]*client.CDR{}, funds, 0
	for i := range cdrs {
		r := &cdrs[i]
		if balance -= r.Fee; r.Amends == 0 {
			of[r.SIPCallIDA] = append(of[r.SIPCallIDA], r)
		}
		if len(r.Attempts) >= 2 {
			rerouted++
		}
	}
	v.Note("routes", "%d of %d CDRs list two routes", rerouted, len(cdrs))
	wrong, first := 0, ""
	for i := range calls {
		if err := charged(&calls[i], of[calls[i].ID]); err != nil {
			if wrong++; wrong == 1 {
				first = ", the first: " + err.Error()
			}
		}
	}
	v.Add("charges", wrong == 0, "%d of %d calls have a wrong charge%s", wrong, len(calls), first)
	account, _, err := c.Client(survivor).Account(ctx, "customer")
	if err != nil {
		return err
	}
	v.Add("balance", account.Balance == balance, "the customer has %s, and the CDRs leave %s", account.Balance, balance)
	v.Ledger(ctx, c)
	v.SameState(ctx, c)
	return nil
}

// charged returns an error unless the call was charged exactly once for the time that it lasted, or was not answered
// and not charged.
func charged(c *dialler.Call, cdrs []*client.CDR) error {
	switch {
	case len(cdrs) > 1, len(cdrs) == 0 && c.Served():
		return fmt.Errorf("call %s has %d CDRs", c.ID, len(cdrs))
	case len(cdrs) == 0:
		return nil
	}
	r := cdrs[0]
	if c.Status != 200 {
		if r.Fee != 0 || r.Cost != 0 {
			return fmt.Errorf("CDR %d charges for a call that ended with status %d", r.Seq, c.Status)
		}
		return nil
	}
	least, most := c.HungUp.Sub(c.Start)-c.Setup, c.Finished.Sub(c.Start)
	if talk := r.Duration.Duration(); r.Rate == nil || talk < least-clockSlack || talk > most+clockSlack {
		return fmt.Errorf("CDR %d has a duration of %v, but the caller saw %v to %v", r.Seq, talk, least, most)
	}
	return local.Charged(*r)
}
