package bench

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"tandem/chaos"
	"tandem/cmd/tandem/lab/dialler"
	"tandem/cmd/tandem/lab/local"
	"tandem/cmd/tandem/lab/verdict"
)

const (
	answerEvery = 4     // a dialler's callees answer one call in four
	rampRate    = 400.0 // calls per second at which long calls are set up and hung up
	callWait    = 40 * time.Second
	// maxUnserved is the fraction of call attempts that may fail in the [Failover] benchmark. Some failures are
	// expected: calls that the killed node was setting up may be lost, and calls that queue up during the leader
	// election may be rejected.
	maxUnserved = 0.01
	// maxSilence is the longest silence that the death of a node may cause on a fully loaded machine.
	maxSilence = 3 * time.Second
	// maxGrowth is the fraction by which the median memory may rise between two series of at least minMemorySamples rounds.
	maxGrowth, minMemorySamples = 0.1, 7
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
		s.events += eventsPerCall
		if c.Status != 200 {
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
//
// With several cfg.Rounds, the calls continue without a pause, and one node is killed and restarted in each round.
func Failover(ctx context.Context, cfg Config) (v verdict.Verdict, err error) {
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
	voice, err := dialler.Config{Customer: Customer(), Carrier: Carrier()}.OpenVoice()
	if err != nil {
		return v, err
	}
	defer func() { err = errors.Join(err, voice.Close()) }()

	batch, paths := Hold(ctx, d, cfg.Held)
	v.Add("established", cfg.Held, len(paths) == cfg.Held, "%d of %d long calls", len(paths), cfg.Held)
	var kills killReport
	var heard dialler.VoiceReport
	var background sync.WaitGroup
	talking, hush := context.WithCancel(ctx)
	paths = paths[:min(cfg.Voices, len(paths))]
	background.Go(func() { heard = voice.Play(talking, paths) })
	sleep(ctx, settle)
	rounds, each := max(cfg.Rounds, 1), cfg.Each
	background.Go(func() {
		if kills, err = killEachRound(ctx, c, rounds, each); err != nil {
			hush()
		}
	})
	cfg.Each *= time.Duration(rounds)
	began, cpu := time.Now(), c.CPU()
	calls := attempts(talking, cfg, d, cfg.Steps[0])
	cores := (c.CPU() - cpu).Seconds() / time.Since(began).Seconds()
	hush()
	if background.Wait(); err != nil {
		return v, err
	}
	judgeAttempts(&v, cfg, calls, cores)
	v.Note("voice packets", "%d of %d arrived", heard.Received, heard.Sent)
	judgeMemory(&v, kills.megabytes)
	if rounds > 1 {
		v.Note("restarts", "the killed node was ready again after %v", kills.restarts)
		v.Note("failed attempts", "%v in each round", failedByRound(calls, rounds))
	}

	d.HangUp(ctx, batch, 2*rampRate)
	ending, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()
	h := history(append(d.Wait(ending, batch), calls...), heard.Silences)
	v.Calls(verdict.Count(h), verdict.Allowed{Failed: int(maxUnserved * float64(len(calls)))})
	v.Cluster(ctx, c, h.Calls, verdict.Scope{})
	return v, nil
}

// killReport holds one measurement of each kind for each round.
type killReport struct {
	megabytes []int64         // resident memory of the node that is never killed, before the kill
	restarts  []time.Duration // time from the restart until the node was ready
}

// killEachRound kills a node after the first third of each round, and restarts it unless there is only one round. The
// first victim is the leader, and it alternates with one other node, so that the third node can reveal a memory leak.
func killEachRound(ctx context.Context, c *local.Cluster, rounds int, each time.Duration) (r killReport, err error) {
	const downtime = 3 * time.Second
	began := time.Now()
	leader, err := c.AwaitLeader(ctx)
	for round := 0; round < rounds && err == nil; round++ {
		sleep(ctx, time.Until(began.Add(time.Duration(round)*each+each/3)))
		r.megabytes = append(r.megabytes, c.Memory((leader+2)%c.Nodes())/1e6)
		victim := (leader + round%2) % c.Nodes()
		if err = c.Kill(victim); err == nil && rounds > 1 {
			sleep(ctx, downtime)
			restarted := time.Now()
			err = errors.Join(c.Run(victim), c.Ready(ctx))
			r.restarts = append(r.restarts, time.Since(restarted).Round(time.Second))
		}
	}
	return r, err
}

// judgeMemory compares the last third of a long run with the second third. The first third fills the caches. Medians
// are compared, because a snapshot or a takeover needs extra memory for a short time.
func judgeMemory(v *verdict.Verdict, megabytes []int64) {
	const text = "%v MB before each kill, on the node that is never killed"
	third := len(megabytes) / 3
	if third < minMemorySamples {
		v.Note("memory", text, megabytes)
		return
	}
	median := func(from int) int64 { return slices.Sorted(slices.Values(megabytes[from : from+third]))[third/2] }
	before, after := median(third), median(len(megabytes)-third)
	v.Add("memory", len(megabytes), after > 0 && float64(after) <= (1+maxGrowth)*float64(before), text, megabytes)
}

// failedByRound counts the attempts that were not served in each round.
func failedByRound(calls []dialler.Call, rounds int) []int {
	failed := make([]int, rounds)
	for i := range calls {
		if !calls[i].Served() {
			failed[i*rounds/len(calls)]++
		}
	}
	return failed
}

func judgeAttempts(v *verdict.Verdict, cfg Config, calls []dialler.Call, cores float64) {
	s := step{offered: cfg.Each, took: cfg.Each}
	if len(calls) > 0 { // a dialler that is short of CPU time falls behind its rate
		s.offered = max(cfg.Each, calls[len(calls)-1].Start.Sub(calls[0].Start))
	}
	s.dialled(calls)
	r := s.result(cfg.Steps[0])
	v.Add("attempts", r.Calls, r.Served >= (1-maxUnserved)*r.CPS, "%.0f of %g per second were served; %d of %d failed, %d of them with 503",
		r.Served, r.CPS, r.Failed, r.Calls, r.Shed)
	v.Note("set-up", "median %v, p99 %v, slowest %v; the nodes used %.2f cores",
		r.SetupP50.Round(time.Millisecond), r.SetupP99.Round(time.Millisecond), r.SetupMax.Round(time.Millisecond), cores)
}

// history converts a dialler's calls for the checkers. The silences belong to the first answered calls, two to each.
func history(calls []dialler.Call, silences []dialler.Silence) chaos.History {
	h := chaos.History{Limits: chaos.Limits{Gap: maxSilence, Refusals: []int{dialler.NoAnswer}}}
	at := func(t time.Time) time.Duration { return cmp.Or(t, time.Now()).Sub(calls[0].Start) }
	for _, c := range calls {
		call := chaos.Call{ID: c.ID, Node: c.Target.String(), Began: at(c.Start), Heard: at(c.Finished), Status: c.Status}
		if c.Status == 200 {
			call.Answered, call.Ended, call.Released = call.Began+c.Setup, at(cmp.Or(c.HungUp, c.Finished)), call.Heard
			call.Talked, call.Cut, call.ByeLost = call.Ended-call.Answered, c.Dropped, c.Finished.IsZero()
			for ; len(silences) > 0 && len(call.Silences) < 2; silences = silences[1:] {
				call.Silences = append(call.Silences, chaos.Period{From: at(silences[0].From), To: at(silences[0].To)})
			}
		}
		h.Calls = append(h.Calls, call)
	}
	return h
}
