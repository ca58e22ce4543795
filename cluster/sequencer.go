package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster/internal/queue"
	"tandem/cluster/pace"

	"github.com/hashicorp/raft"
)

const (
	// maxQueued is the maximum number of commands that wait at the leader. Each node has fewer than three full batches
	// in flight, so this is enough for 64 nodes.
	maxQueued = 64 * 3 * maxEntryCommands
	// tickEvery is the maximum interval between log entries while the state has a pending deadline. Empty entries
	// (ticks) fill the gaps, so that log time advances.
	tickEvery = 500 * time.Millisecond
	// idleTickEvery is the maximum interval between log entries while the state has no pending deadline. An idle
	// cluster writes entries so that, after a restart of all nodes, the age of the newest entry shows roughly how long
	// the cluster was down (see maxLeap).
	idleTickEvery = 5 * time.Minute
)

// sequencer runs on the leader. It merges the batches of all nodes into log entries, stamps the entries with log time
// and passes them to Raft. On a node that is not the leader, it rejects all batches.
type sequencer struct {
	raft       *raft.Raft
	raftEnd    raftEnd
	clock      *logClock
	median     func() time.Time      // returns the median of the members' wall clocks
	startClock func()                // starts log time when this node becomes the leader
	pollClocks func(context.Context) // asks the members for their clocks
	wantsTick  func() bool
	paused     func() *Failure
	hint       func(origins []string, entry committed, next time.Duration)
	awaited    *atomic.Int32 // see replica.awaited
	wake       chan struct{}
	encoder    entryEncoder // used only by run

	mu       sync.Mutex // guards the fields below; never held while waiting for Raft
	queue    queue.Queue[pending]
	leading  bool
	ready    bool   // the first entry of the term has been applied
	term     uint64 // the term in which this node leads
	held     bool   // no entries are proposed, because the leadership is being transferred
	inFlight int    // weight of the entries in flight
	pace     pace.Meter
	last     time.Time // when the newest entry was proposed
	due      time.Time // when the queued commands must be proposed

	entries, commands, bytes atomic.Uint64
}

// pending is a command that is waiting to be put into a log entry.
type pending struct {
	*request
	batch *batch
	place int // index in batch.out
}

// batch collects the outcomes of one node's request. It calls done when the last outcome is known.
type batch struct {
	mu   sync.Mutex // guards the fields below
	out  []outcome
	open int
	done func([]outcome)
}

// answer records the outcome of one command.
func (b *batch) answer(place int, o outcome) {
	b.mu.Lock()
	b.out[place] = o
	b.open--
	last := b.open == 0
	b.mu.Unlock()
	if last {
		b.done(b.out)
	}
}

// add queues a batch. If this node is not the leader, it queues nothing and returns ErrNoLeader.
func (s *sequencer) add(reqs []request, done func([]outcome)) error {
	b := &batch{out: make([]outcome, len(reqs)), open: len(reqs), done: done}
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.leading || s.paused() != nil {
		return ErrNoLeader
	}
	if s.queue.Len()+len(reqs) > maxQueued {
		return ErrBusy
	}
	first := s.queue.Len() == 0
	for i := range reqs {
		r := &reqs[i]
		it := queue.Item[pending]{Value: pending{r, b, i}, Class: r.class, Flow: r.flow, Size: len(r.envelope), Since: now}
		s.queue.Push(it)
		if !it.Bulk() {
			s.pace.Arrived(now)
		}
	}
	if first {
		s.due = s.pace.EntryDue(now, s.last)
	}
	if first || s.queue.Full() { // otherwise the loop already knows when to propose the next entry
		s.wakeUp()
	}
	return nil
}

func (s *sequencer) wakeUp() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// run proposes entries whenever this node is the leader, until ctx ends.
func (s *sequencer) run(ctx context.Context) {
	var flights sync.WaitGroup
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for ctx.Err() == nil {
		entry, wait := s.nextEntry(time.Now())
		if entry != nil {
			s.propose(&flights, entry)
			continue
		}
		timer.Reset(wait)
		select {
		case <-ctx.Done():
		case lead := <-s.raft.LeaderCh():
			s.resign()
			if lead {
				flights.Go(func() { s.begin(ctx) })
			}
		case <-s.wake:
		case <-timer.C:
		}
	}
	s.resign()
	flights.Wait()
}

// resign rejects all waiting commands, so that their nodes send them to the next leader.
func (s *sequencer) resign() {
	s.mu.Lock()
	s.leading, s.ready = false, false
	left := s.queue.RemoveIf(func(pending) bool { return true })
	s.mu.Unlock()
	for _, it := range left {
		it.Value.batch.answer(it.Value.place, outcome{retry: true})
	}
}

// hold keeps new commands in the queue until the returned function is called.
func (s *sequencer) hold() (release func()) {
	set := func(held bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.held = held
		s.wakeUp()
	}
	set(true)
	return func() { set(false) }
}

// begin first waits until all entries of earlier terms are applied, so that log time continues from the newest entry.
// It then commits an empty entry, which gives the term its first log time and enables reads and proposals.
func (s *sequencer) begin(ctx context.Context) {
	term := s.raft.CurrentTerm()
	if err := s.raftEnd.await(s.raft.Barrier(0)); err != nil || ctx.Err() != nil {
		return // no longer the leader; Raft signals when this node leads again
	}
	if _, live := s.clock.now(); !live {
		s.pollClocks(ctx)
	}
	s.startClock()
	at := s.clock.stamp(s.median())
	s.mu.Lock()
	if s.raft.State() != raft.Leader || s.raft.CurrentTerm() != term { // checked under mu, so that resign comes later
		s.mu.Unlock()
		return
	}
	s.leading, s.term, s.last = true, term, time.Now()
	s.mu.Unlock()
	f := s.raft.Apply(new(entryEncoder).encode(at, nil), 0)
	if err := s.raftEnd.await(f); err != nil || s.raft.CurrentTerm() != term {
		return // run resigns when Raft signals the loss of the leadership
	}
	s.mu.Lock()
	if s.term == term {
		s.ready = s.leading
	}
	s.mu.Unlock()
	s.hint(nil, committed{term, f.Index()}, 0)
	s.wakeUp()
}

// leads returns the Raft term in which this node is the leader. The boolean is true once a log entry of that term has
// been applied.
func (s *sequencer) leads() (term uint64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.term, s.ready
}

// nextEntry takes the commands for the next log entry from the queue. An empty, non-nil slice asks for an entry without
// commands, which only advances log time. A nil slice means that no entry is due, and the caller should wait for the
// returned duration.
func (s *sequencer) nextEntry(now time.Time) (entry []queue.Item[pending], wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ready || s.held || s.inFlight >= queue.Window {
		return nil, time.Hour
	}
	if s.paused() != nil {
		return nil, retryPause
	}
	n := s.queue.Len()
	if n == 0 {
		idle := tickEvery - now.Sub(s.last)
		if idle > 0 {
			return nil, idle
		}
		if !s.wantsTick() && now.Sub(s.last) < idleTickEvery {
			return nil, pace.Until(tickEvery)
		}
		s.last = now
		s.inFlight += queue.Weight(entry)
		return []queue.Item[pending]{}, 0
	}
	if linger := s.due.Sub(now); linger > 0 && !s.queue.Full() {
		return nil, linger
	}
	entry = s.queue.Take(maxEntryCommands)
	s.inFlight += queue.Weight(entry)
	s.last = now
	return entry, 0
}

// propose appends a batch of commands to the Raft log as one entry. When the entry has been applied, it returns each
// command's result to the sender.
func (s *sequencer) propose(flights *sync.WaitGroup, entry []queue.Item[pending]) {
	envelopes := make([][]byte, len(entry))
	for i, it := range entry {
		envelopes[i] = it.Value.envelope
	}
	term, _ := s.leads()
	data := s.encoder.encode(s.clock.stamp(s.median()), envelopes)
	s.awaited.Add(1)
	f := s.raft.Apply(data, 0)
	s.bytes.Add(uint64(len(data)))
	s.entries.Add(1)
	s.commands.Add(uint64(len(entry)))
	flights.Go(func() {
		out, err := s.answerOf(f, len(entry))
		s.awaited.Add(-1)
		s.mu.Lock()
		if s.inFlight >= queue.Window {
			s.wakeUp()
		}
		s.inFlight -= queue.Weight(entry)
		next := time.Until(s.pace.EntryDue(time.Now(), s.last))
		s.mu.Unlock()
		if err == nil {
			s.hint(origins(entry), committed{term, f.Index()}, next)
		}
		for i, it := range entry {
			it.Value.batch.answer(it.Value.place, out[i])
		}
	})
}

// answerOf waits until a log entry is applied and returns the outcome of each of its n commands. After any error, it
// marks all of them for retry. A retry is safe even if the entry was committed, because the state machine detects
// duplicates by their sequence numbers.
func (s *sequencer) answerOf(f raft.ApplyFuture, n int) ([]outcome, error) {
	out := make([]outcome, n)
	err := s.raftEnd.await(f)
	if err == nil {
		a, ok := f.Response().(applied)
		if a.later != nil {
			select {
			case a = <-a.later:
			case <-s.raftEnd:
				a.err = ErrClosed
			}
		}
		switch {
		case !ok:
			err = errors.New("entry without a response")
		case a.err != nil:
			err = a.err
		default:
			for i, data := range a.results {
				out[i] = outcome{index: f.Index(), data: data}
				if len(data) > maxOutcome {
					out[i].data, out[i].large = nil, true
				}
			}
			return out, nil
		}
	}
	for i := range out {
		out[i].retry = true
	}
	return out, err
}

// origins returns the names of the nodes whose commands are in an entry.
func origins(entry []queue.Item[pending]) []string {
	var out []string
	for _, it := range entry {
		known := false
		for _, o := range out {
			known = known || o == it.Value.origin
		}
		if !known {
			out = append(out, it.Value.origin)
		}
	}
	return out
}
