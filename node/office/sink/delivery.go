package sink

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"tandem/cluster"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/node/host/retry"
)

const (
	attemptTimeout = 30 * time.Second
	firstRetry     = 500 * time.Millisecond
	longestRetry   = 8 * time.Second
	// handOverAfter is how long a node retries a failed delivery before another node gets to try. After this time the
	// node reports the failure again, and the state machine assigns the sink to the next node.
	handOverAfter = 30 * time.Second
	maxErrorText  = 240 // characters
)

// stream delivers either CDRs or events to a target.
type stream interface {
	// deliver sends one batch, starting after the sink's cursor.
	deliver(ctx context.Context, k *exports.Sink, attempt int) (step, error)
	// close closes the connection. The next call to deliver opens a new connection.
	close()
}

// step is the result of delivering one batch.
type step struct {
	cursor     uint64
	delivered  int
	lost       uint64    // see [exports.AdvanceSink]
	more       bool      // another batch is already waiting
	restorable core.Time // see [exports.SinkProgress]
	defect     string    // like restorable, it is also set after an error
}

// delivery sends the batches of one sink and advances its cursor.
type delivery struct {
	cfg    *Config
	sink   exports.Sink // sink.Progress mirrors the last committed progress report
	stream stream
	every  time.Duration
}

// run delivers batches until ctx ends or the state machine rejects a progress report.
func (d *delivery) run(ctx context.Context) {
	defer d.stream.close()
	attempt, pauses, reported := 1, retry.Doubling(firstRetry, longestRetry), time.Now()
	for {
		limited, cancel := context.WithTimeout(ctx, attemptTimeout)
		done, err := d.stream.deliver(limited, &d.sink, attempt)
		cancel()
		if errors.Is(err, errBranched) {
			return // the next worker starts on the new branch
		}
		p, pause := &d.sink.Progress, d.every
		report := exports.AdvanceSink{Sink: d.sink.ID, Epoch: p.Epoch, From: p.Cursor, To: p.Cursor, Restorable: done.restorable, Defect: done.defect}
		var changed bool
		if err != nil {
			d.stream.close()
			report.Error = errorText(d.cfg.ID, err)
			changed = p.Error == "" || time.Since(reported) >= handOverAfter
			attempt, pause = attempt+1, pauses.Next()
		} else {
			report.To, report.Delivered, report.Lost = done.cursor, uint64(done.delivered), done.lost
			changed = done.cursor != p.Cursor || p.Error != ""
			attempt = 1
			pauses.Reset()
		}
		if changed || report.Defect != "" && report.Defect != p.Defect {
			if !d.commit(ctx, &report) {
				return
			}
			p.Cursor, p.Error, p.Defect, reported = report.To, report.Error, report.Defect, time.Now()
		}
		if (err != nil || !done.more) && !sleep(ctx, pause) {
			return
		}
	}
}

// commit stores a sink's delivery progress in the replicated state, and reports whether the state machine accepted it.
// It retries while there is no Raft leader, because a batch whose delivery is not recorded would be sent again.
func (d *delivery) commit(ctx context.Context, report *exports.AdvanceSink) bool {
	for ok := ctx.Err() == nil; ok; ok = sleep(ctx, firstRetry) {
		if r, err := d.cfg.Node.Propose(ctx, cluster.PriorityStart, "", report); err == nil {
			if report.Error != "" {
				d.cfg.Logger.Warn("sink delivery failed", "sink", report.Sink, "err", report.Error)
			}
			return r.Code == core.OK
		}
	}
	return false
}

// errorText formats an error as one short, printable line that starts with the node's ID. The text of the error may
// come from another system.
func errorText(node core.NodeID, err error) string {
	words := strings.FieldsFunc(strings.ToValidUTF8(err.Error(), "?"), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	return fmt.Sprintf("%.*s", maxErrorText, string(node)+": "+strings.Join(words, " "))
}
