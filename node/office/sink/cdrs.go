package sink

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/node/data/cdr"
	"tandem/node/office/sink/target"
)

const (
	// cdrsEvery is how long CDRs wait for others to share a batch and its commit.
	cdrsEvery = time.Second
	// inFlight is how far the time of a CDR that is not applied here yet may lie back.
	inFlight    = 10 * time.Second
	defaultSlow = 5 * time.Second
)

// cdrStream reads the node's store of CDRs.
type cdrStream struct {
	cfg    *Config
	target target.Target // nil: not open
	missed uint64        // the last sequence that the store did not have
}

// deliver opens the target even if nothing waits, so that wrong settings show at once.
func (s *cdrStream) deliver(ctx context.Context, k *fsm.Sink, attempt int) (step, error) {
	if s.target == nil {
		config, err := s.cfg.targetOf(k)
		if err != nil {
			return step{}, err
		}
		if s.target, err = target.Open(ctx, config); err != nil {
			return step{}, err
		}
	}
	now, cursor := s.cfg.Node.LogTime(), k.Progress.Cursor
	var last uint64
	var serials fsm.Serials
	s.cfg.Node.View(func(st *fsm.State) { last, serials = cursor+st.SinkBacklog(k), st.Serials() })
	rows, err := s.read(ctx, cdr.Span{First: cursor + 1, Last: min(last, cursor+uint64(target.BatchSize(k.Type)))})
	if err != nil {
		return step{}, err
	}
	batch := target.Batch{Attempt: attempt}
	for i := range rows {
		if selects(k, &rows[i]) {
			batch.Records = append(batch.Records, recordOf(&rows[i], serials))
		}
	}
	if cursor += uint64(len(rows)); cursor == last {
		batch.Until = now.Add(-inFlight).Std()
	}
	return step{cursor: cursor, delivered: len(batch.Records), more: cursor < last}, s.target.Write(ctx, batch)
}

// read returns the CDRs of a span up to the first one that this node lacks.
func (s *cdrStream) read(ctx context.Context, span cdr.Span) ([]fsm.CDR, error) {
	if span.First > span.Last {
		return nil, nil
	}
	rows, _, err := s.cfg.CDRs.Range(ctx, span, cdr.Span{}, int(span.Len()))
	if err != nil {
		return nil, err
	}
	slices.SortFunc(rows, func(a, b fsm.CDR) int { return cmp.Compare(a.Seq, b.Seq) }) // days overlap around midnight
	n := 0
	for n < len(rows) && rows[n].Seq == span.First+uint64(n) {
		n++
	}
	switch {
	case n > 0:
		return rows[:n], nil
	case s.missed != span.First && sleep(ctx, firstRetry): // the state counts a CDR a moment before the store has it
		s.missed = span.First
		return s.read(ctx, span)
	}
	return nil, errors.New(`this node lacks the next CDR; if all nodes do, skip it with "tandem sink seek"`)
}

func (s *cdrStream) close() {
	if s.target != nil {
		_ = s.target.Close() // all that counts has been acknowledged
		s.target = nil
	}
}

// selects reports whether a sink wants a CDR.
func selects(k *fsm.Sink, r *fsm.CDR) bool {
	switch {
	case len(k.Accounts) > 0 && !slices.ContainsFunc(k.Accounts, r.Involves):
		return false
	case k.Type == fsm.SinkOTLP:
		return r.Amends == 0 && r.Mode != fsm.ModeExternal && (failed(r) || silence(r) >= cmp.Or(k.Slow, defaultSlow))
	}
	return !k.Answered || r.Answered != 0
}

// failed reports whether a call ended otherwise than a person or an agreed limit wanted.
func failed(r *fsm.CDR) bool {
	return !slices.Contains([]fsm.EndReason{fsm.EndNormal, fsm.EndCanceled, fsm.EndBusy, fsm.EndNoAnswer, fsm.EndCredit, fsm.EndLimit, fsm.EndOperator}, r.Reason)
}

// silence is the post-dial delay, also of a caller who gave up before anything rang.
func silence(r *fsm.CDR) time.Duration {
	return cmp.Or(r.Ringing, r.Answered, r.Ended).Sub(r.Started)
}
