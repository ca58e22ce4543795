package cluster

import (
	"context"
	"fmt"
	"time"

	"tandem/cluster/internal/queue"
)

// Priority determines how soon a waiting command is sent to the log, relative to other commands (RULES.md, rule 9).
type Priority = queue.Priority

// The priority classes, most urgent first.
const (
	PriorityUrgent = queue.Urgent // membership, AnswerCall, EndCall
	PriorityExtend = queue.Extend // ExtendCall, Progress
	PriorityStart  = queue.Start  // StartCall and administration; limited, and shared fairly between flows
	classes        = queue.Classes
)

// Command is a command that a node proposes for the log.
type Command struct {
	Priority Priority
	// Flow names the source of the command, usually a mapping gateway. PriorityStart commands from different flows are
	// served in turn, so that one busy source cannot starve the others.
	Flow string
	// Body is the encoded command. It must not change until the command has a result, and never if it has failed.
	Body []byte
	// Since is when the reported event happened, on the monotonic clock. Zero means now. Only the event's age is sent
	// to the leader (RULES.md, rule 2).
	Since time.Time
	// Until is the time at which the node stops retrying the command. Zero means DefaultCommitWait from now.
	Until time.Time
}

// Result is the result of applying a command on the leader.
type Result struct {
	Index uint64
	Data  []byte
}

// DefaultCommitWait is how long a command is retried by default, for example during an election.
const DefaultCommitWait = 4 * time.Second

// Propose commits a command, and returns its result after this node's own replica has applied it (RULES.md, rule 13).
// It retries the command idempotently, also across elections, and returns ErrTimeout when ctx ends or cmd.Until passes.
// It returns ErrBusy at once if the command's priority class is full.
func (c *Cluster) Propose(ctx context.Context, cmd Command) (Result, error) {
	type answer struct {
		r   Result
		err error
	}
	answers := make(chan answer, 1) // buffered, because the caller may have stopped waiting
	if d, ok := ctx.Deadline(); ok && cmd.Until.IsZero() {
		cmd.Until = d
	}
	op := c.proposer.submit(cmd, func(r Result, err error) { answers <- answer{r, err} })
	select {
	case a := <-answers:
		return a.r, a.err
	case <-ctx.Done():
		c.proposer.abandon(op)
		return Result{}, fmt.Errorf("%w: %w", ErrTimeout, ctx.Err())
	}
}

// Submit is the asynchronous form of Propose. It calls done exactly once, from one of the cluster's goroutines or
// before Submit returns. The function done must not block.
func (c *Cluster) Submit(cmd Command, done func(Result, error)) { c.proposer.submit(cmd, done) }

// op is a command that this node has submitted and that has no result yet.
type op struct {
	cmd           Command
	done          func(Result, error)
	queued        time.Time
	seq           uint64 // 0 until the command is first sent; the next three fields are set at the same time
	incarnationID uint64 // incarnation that sent the command
	low           uint64
	deadline      int64 // in log time
	finished      bool  // done has been called or is being called
	checked       bool  // the body was checked on this node; used only by the goroutine that sends the command
}

// late returns the error for an op that has timed out.
func (o *op) late() error {
	if o.seq == 0 {
		return ErrUnsent
	}
	return ErrTimeout
}

// interrupted returns the error for a command that has no result when the node stops. If the command was already sent,
// it may still be committed.
func (o *op) interrupted() error {
	if o.seq == 0 {
		return ErrClosed
	}
	return fmt.Errorf("%w: %w", ErrTimeout, ErrClosed)
}

// crowded returns the error for a command that was dropped from a full queue. If the command was already sent, it may
// still be committed.
func (o *op) crowded() error {
	if o.seq == 0 {
		return ErrBusy
	}
	return ErrTimeout
}
