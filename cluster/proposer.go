package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster/internal/queue"
	"tandem/cluster/pace"
)

const (
	// maxOpen limits the distance between the sequence numbers of a node's oldest unanswered command and its newest
	// command. The state machine remembers this many results per node, to recognise retries (RULES.md, rule 4).
	maxOpen = 4096
	// maxStart is the maximum number of PriorityStart commands (mostly new calls) that wait on a node while there is no
	// leader.
	maxStart = 1000
	// maxStartAge limits how long PriorityStart commands can queue while the cluster has a leader. Each source of
	// commands ([Command.Flow]) has its own queue. Once the oldest command in a queue has waited this long, new
	// commands from that source are rejected. A busy node needs most of this time for the backlog after a takeover.
	maxStartAge = time.Second
	// commitPause is the time without a commit after which commits count as paused.
	commitPause = 250 * time.Millisecond
	// maxUrgent is the maximum number of queued commands in each priority class except PriorityStart. Even a fully
	// loaded node stays below this limit, so reaching it indicates a bug in the code that submits commands.
	maxUrgent = 1 << 16
	// retryPause is the longest wait before a batch is retried because there was no leader. The wait starts at
	// firstPause, since a new leader is ready almost at once, and doubles with each retry.
	retryPause = 20 * time.Millisecond
	firstPause = time.Millisecond
	// sweepEvery is how often the proposer looks for commands that have timed out.
	sweepEvery = 50 * time.Millisecond
	// deadline is how long a command remains valid after it was first sent. It is not applied after that.
	deadline = 10 * time.Second
	// batchTimeout is how long to wait for the response to a batch. It matters only if the leader hangs but is not
	// replaced.
	batchTimeout = 5 * time.Second
)

// outcome is the leader's response to one command of a batch.
type outcome struct {
	index uint64
	data  []byte
	retry bool // the command was not committed, or its outcome is unknown, so it must be sent again
	large bool // the command was applied, but its result was too large to send
}

// proposer collects the commands of this node, sends them to the leader in
// batches and repeats them until they are answered.
type proposer struct {
	node    string
	clock   *logClock
	replica *replica
	leader  *leaderWatch
	send    func(ctx context.Context, leader leaderInfo, batch []byte) ([]outcome, error)
	check   func(body []byte) error
	buffers freeList // for encoded batches
	log     *slog.Logger
	wake    chan struct{} // capacity 1; wakes the loop

	mu            sync.Mutex // guards the fields below; never held while done or send runs
	queue         queue.Queue[*op]
	open          map[uint64]*op // commands that were sent and not answered yet
	awaitingApply map[*op]bool   // commands that the leader has answered but this replica has not applied yet
	incarnationID uint64         // the incarnation to which low and next belong
	low           uint64         // lowest sequence number that may still be in the map open
	next          uint64         // next sequence number
	inFlight      int            // weight of the batches in flight
	pause         time.Time      // no batch is sent to the paused leader before this time
	paused        leaderInfo     // the leader to which pause applies
	rest          time.Duration  // length of the last pause
	sweep         time.Time      // when to look for timed-out commands next
	due           time.Time      // when the queued commands must be sent, if the queue is not empty
	pace          pace.Meter
	closed        bool

	through time.Time // when a batch was last committed
	flowing time.Time // since when batches have been committed without a pause
	delays  delays

	proposed, committed, busy, timedOut, retries atomic.Uint64
}

// submit queues a command.
func (p *proposer) submit(cmd Command, done func(Result, error)) *op {
	now := time.Now()
	if cmd.Since.IsZero() {
		cmd.Since = now
	}
	if cmd.Until.IsZero() {
		cmd.Until = now.Add(DefaultCommitWait)
	}
	o := &op{cmd: cmd, done: done, queued: now}
	victim, err := p.enqueue(o, now)
	if victim != nil {
		victim.done(Result{}, victim.crowded())
	}
	if err != nil {
		o.finished = true
		done(Result{}, err)
	}
	return o
}

// enqueue adds a command to the queue, unless a limit is reached. It may drop another command to make room. In that
// case it returns the dropped command, and the caller must run that command's done callback.
func (p *proposer) enqueue(o *op, now time.Time) (victim *op, err error) {
	if len(o.cmd.Body) > MaxCommand || o.cmd.Priority >= classes {
		return nil, fmt.Errorf("command of %d bytes in priority class %d: at most %d bytes, priority classes 0 to %d", len(o.cmd.Body), o.cmd.Priority, MaxCommand, classes-1)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, ErrClosed
	}
	victim, ok := p.room(o, now)
	if !ok {
		p.busy.Add(1)
		return nil, ErrBusy
	}
	p.proposed.Add(1)
	it := queue.Item[*op]{Value: o, Class: o.cmd.Priority, Flow: o.cmd.Flow, Size: len(o.cmd.Body), Since: now}
	if !it.Bulk() {
		p.pace.Arrived(now)
	}
	first := p.queue.Len() == 0
	if first {
		p.due = p.pace.BatchDue(now)
	}
	p.queue.Push(it)
	if first || p.queue.Full() {
		p.wakeUp()
	}
	return victim, nil
}

// room reports whether a command fits into the queue of its priority class. If the PriorityStart queue is full, room
// may make space by evicting the newest command of the source ([Command.Flow]) that has the most commands queued. This
// keeps a flood from one mapping gateway from blocking the others. p.mu must be held.
func (p *proposer) room(o *op, now time.Time) (victim *op, ok bool) {
	n := p.queue.Count(o.cmd.Priority)
	if o.cmd.Priority != PriorityStart {
		return nil, n < maxUrgent
	}
	if p.stale(o.cmd.Flow, now) {
		return nil, false
	}
	if n < maxStart {
		return nil, true
	}
	if victim, ok = p.queue.Evict(o.cmd.Flow); ok {
		p.busy.Add(1)
		victim.finished = true
		p.close(victim.seq)
	}
	return victim, ok
}

// stale reports whether the oldest PriorityStart command of a flow (a source of calls) has waited too long. Only the
// wait up to the last commit counts, so flows do not become stale during a pause in commits, such as an election. The
// caller must hold mu.
func (p *proposer) stale(flow string, now time.Time) bool {
	oldest := p.queue.HeadOf(flow)
	if oldest.IsZero() || now.Sub(p.through) > commitPause {
		return false
	}
	if oldest.Before(p.flowing) {
		oldest = p.flowing
	}
	return p.through.Sub(oldest) > maxStartAge
}

// gotThrough records that a batch was committed. The caller must hold mu.
func (p *proposer) gotThrough(now time.Time) {
	p.paused = leaderInfo{}
	if now.Sub(p.through) > commitPause {
		p.flowing = now
	}
	p.through = now
}

// wakeUp wakes the loop.
func (p *proposer) wakeUp() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// unanswered counts the commands that no leader has committed yet.
func (p *proposer) unanswered() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.queue.Len() + len(p.open)
}

// abandon forgets a command whose caller has stopped waiting.
func (p *proposer) abandon(o *op) {
	if p.withdraw(o) {
		p.timedOut.Add(1)
	}
}

// withdraw forgets a command without calling its done function. It returns false if the command had already finished.
func (p *proposer) withdraw(o *op) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o.finished {
		return false
	}
	o.finished = true
	delete(p.awaitingApply, o)
	p.queue.RemoveIf(func(x *op) bool { return x == o })
	p.close(o.seq)
	return true
}

// close marks the command with the given sequence number as no longer pending. The caller must hold mu.
func (p *proposer) close(seq uint64) {
	delete(p.open, seq)
	for p.low < p.next && p.open[p.low] == nil {
		p.low++
	}
}

// run sends batches until ctx ends, and then fails all remaining commands.
func (p *proposer) run(ctx context.Context) {
	var sending sync.WaitGroup
	for ctx.Err() == nil {
		leader, changed := p.leader.get()
		leading, stop := whileLeads(ctx, changed)
		p.feed(leading, leader, &sending)
		stop()
	}
	sending.Wait()
	p.finish()
}

// feed sends batches to one leader until ctx ends.
func (p *proposer) feed(ctx context.Context, leader leaderInfo, sending *sync.WaitGroup) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for ctx.Err() == nil {
		batch, wait := p.nextBatch(leader, time.Now())
		if batch != nil {
			sending.Go(func() { p.deliver(ctx, leader, batch) })
			continue
		}
		timer.Reset(wait)
		select {
		case <-ctx.Done():
		case <-p.wake:
		case <-timer.C:
		}
	}
}

// nextBatch removes and returns the next batch, or returns how long to wait for a batch.
func (p *proposer) nextBatch(leader leaderInfo, now time.Time) (batch []queue.Item[*op], wait time.Duration) {
	expired := p.expire(now)
	defer func() {
		for _, o := range expired {
			o.done(Result{}, o.late())
		}
	}()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.queue.Len() == 0 && len(p.open) == 0 && len(p.awaitingApply) == 0 {
		return nil, time.Hour
	}
	room := min(maxEntryCommands, maxOpen-int(p.next-p.low))
	if leader.id == "" || p.queue.Len() == 0 || p.inFlight >= queue.Window || room <= 0 {
		return nil, sweepEvery
	}
	var linger time.Duration
	if leader == p.paused {
		linger = p.pause.Sub(now)
	}
	if !p.queue.Full() {
		linger = max(linger, p.due.Sub(now))
	}
	if linger > 0 {
		return nil, linger
	}
	logNow, live := p.clock.now()
	if !live { // deadlines need log time, which is unknown until a peer has answered a ping
		return nil, sweepEvery
	}
	batch = p.queue.Take(room)
	p.inFlight += queue.Weight(batch)
	for _, it := range batch {
		if o := it.Value; o.seq == 0 {
			o.seq, o.incarnationID, o.low, o.deadline = p.next, p.incarnationID, p.low, logNow+deadline.Microseconds()
			p.open[o.seq] = o
			p.next++
		}
	}
	return batch, 0
}

// expire removes and returns the commands that have timed out. It does so at most every sweepEvery.
func (p *proposer) expire(now time.Time) []*op {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Before(p.sweep) {
		return nil
	}
	p.sweep = now.Add(sweepEvery)
	out := p.drain(func(o *op) bool { return now.After(o.cmd.Until) })
	p.timedOut.Add(uint64(len(out)))
	return out
}

// drain removes all commands that satisfy the given predicate, and marks them finished. The caller must hold mu, and
// must call the done functions of the commands.
func (p *proposer) drain(gone func(*op) bool) []*op {
	var out []*op
	end := func(o *op) {
		if !o.finished {
			o.finished = true
			out = append(out, o)
		}
	}
	for _, it := range p.queue.RemoveIf(gone) {
		end(it.Value)
		p.close(it.Value.seq)
	}
	for _, o := range p.open {
		if gone(o) {
			end(o)
			p.close(o.seq)
		}
	}
	for o := range p.awaitingApply {
		if gone(o) {
			end(o)
			delete(p.awaitingApply, o)
		}
	}
	return out
}

// deliver sends a batch to the leader and handles the results.
func (p *proposer) deliver(ctx context.Context, leader leaderInfo, batch []queue.Item[*op]) {
	ctx, cancel := context.WithTimeout(ctx, batchTimeout)
	defer cancel()
	encoded := appendBatch(p.buffers.take(), p.node, batch, time.Now())
	out, err := p.send(ctx, leader, encoded)
	if err == nil && len(out) != len(batch) {
		err = fmt.Errorf("%d answers to %d commands", len(out), len(batch))
	}
	if err != nil {
		p.log.Debug("batch not committed", "leader", leader.id, "commands", len(batch), "err", err)
		out = nil
		p.dropUndecodable(batch)
	} else {
		p.buffers.give(encoded)
	}
	p.settle(leader, batch, out)
}

// dropUndecodable fails the commands of a failed batch that cannot be decoded. The leader rejects every batch with such a
// command, so the others can be committed only without it.
func (p *proposer) dropUndecodable(batch []queue.Item[*op]) {
	for _, it := range batch {
		o := it.Value
		if o.checked {
			continue
		}
		o.checked = true
		if err := p.check(o.cmd.Body); err != nil && p.withdraw(o) {
			o.done(Result{}, fmt.Errorf("command refused: %w", err))
		}
	}
}

// settle handles the leader's response to a batch of commands. It delivers the result of each committed command, and
// queues the other commands for a retry.
func (p *proposer) settle(leader leaderInfo, batch []queue.Item[*op], out []outcome) {
	var again []queue.Item[*op]
	now := time.Now()
	p.mu.Lock()
	p.inFlight -= queue.Weight(batch)
	for i, it := range batch {
		o := it.Value
		switch {
		case o.finished:
		case out == nil || out[i].retry:
			again = append(again, it)
		default:
			p.close(o.seq)
			p.awaitingApply[o] = true
			p.gotThrough(now)
		}
	}
	if len(again) > 0 {
		p.retries.Add(uint64(len(again)))
		p.rest = min(2*p.rest, retryPause)
		if leader != p.paused {
			p.rest = firstPause
		}
		p.pause, p.paused = now.Add(p.rest), leader
		p.queue.Unshift(again)
		p.due = now
	}
	if p.queue.Len() > 0 {
		p.wakeUp()
	}
	p.mu.Unlock()
	for len(out) > 0 {
		n := 1
		for n < len(out) && out[n].index == out[0].index {
			n++
		}
		p.deliverEntry(batch[:n], out[:n])
		batch, out = batch[n:], out[n:]
	}
}

// deliverEntry delivers the results of commands from one log entry, as soon as this node has applied that entry.
func (p *proposer) deliverEntry(batch []queue.Item[*op], out []outcome) {
	p.replica.when(out[0].index, func() {
		for i, o := range out {
			var err error
			if o.large {
				err = ErrTooLarge
			}
			if !o.retry {
				p.deliverResult(batch[i].Value, Result{Index: o.index, Data: o.data}, err)
			}
		}
	})
}

// deliverResult delivers the result of a command to the waiting caller. It is called after this node has applied the
// command.
func (p *proposer) deliverResult(o *op, r Result, err error) {
	p.mu.Lock()
	due := p.awaitingApply[o]
	delete(p.awaitingApply, o)
	if due {
		o.finished = true
		p.delays.note(o.queued, p.flowing, time.Now())
	}
	p.mu.Unlock()
	if due {
		p.committed.Add(1)
		o.done(r, err)
	}
}

// renew restarts the command sequence numbers for a new incarnation of this node. It reports a timeout for every
// command that was already sent. Those commands are not retried, because the state machine has either applied them or
// will reject them.
func (p *proposer) renew(incarnation uint64) {
	p.mu.Lock()
	sent := p.drain(func(o *op) bool { return o.seq > 0 })
	p.incarnationID, p.low, p.next = incarnation, 1, 1
	p.timedOut.Add(uint64(len(sent)))
	p.mu.Unlock()
	for _, o := range sent {
		o.done(Result{}, o.late())
	}
}

// finish fails all remaining commands with ErrClosed.
func (p *proposer) finish() {
	p.mu.Lock()
	p.closed = true
	left := p.drain(func(*op) bool { return true })
	p.mu.Unlock()
	for _, o := range left {
		o.done(Result{}, o.interrupted())
	}
}
