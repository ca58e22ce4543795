package sink

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/node/data/cdr"
	"tandem/node/office/cdrfile"
	"tandem/node/office/sink/target"
)

const (
	// cdrsEvery is the pause between CDR batches once a sink has caught up. During the pause CDRs accumulate, so that
	// many of them need only one batch and one commit of the cursor.
	cdrsEvery = time.Second
	// inFlight is the longest expected delay between a CDR's booking time and the moment when this node applies the log
	// entry that creates the CDR.
	inFlight    = 10 * time.Second
	defaultSlow = 5 * time.Second
)

// cdrStream delivers CDRs from the node's CDR store to a target.
type cdrStream struct {
	*Service
	target target.Target // nil while the target is closed
	missed uint64        // the last sequence number that was missing from the store
}

// deliver sends the next batch of CDRs. It opens the target even if no CDRs are waiting, so that wrong settings are
// reported at once.
func (s *cdrStream) deliver(ctx context.Context, k *exports.Sink, attempt int) (step, error) {
	if s.target == nil {
		config, err := s.cfg.targetOf(k)
		if err != nil {
			return step{}, err
		}
		s.cfg.Node.View(func(st *fsm.State) { config.Branches = st.Branches() })
		if s.target, err = target.Open(ctx, config); err != nil {
			return step{}, err
		}
		if err := s.checkTarget(ctx, k); err != nil {
			return step{}, err
		}
	}
	now, cursor := s.cfg.Node.LogTime(), k.Progress.Cursor
	var last uint64
	var serials core.Serials
	var buyers customers
	s.cfg.Node.View(func(st *fsm.State) {
		last, serials, buyers = cursor+st.Exports.SinkBacklog(k), st.Serials(), customersOf(st, k)
	})
	next, err := s.read(ctx, cdr.Span{First: cursor + 1, Last: min(last, cursor+uint64(target.BatchSize(k.Type)))})
	if err != nil {
		return step{}, err
	}
	batch := target.Batch{Attempt: attempt}
	for i := range next.CDRs {
		if r := &next.CDRs[i]; selects(k, r) && (!k.ForCustomer() || buyers.bought(r)) {
			batch.Records = append(batch.Records, target.Record{CDR: r, Serials: serials, Failed: failed(r), ForCustomer: k.ForCustomer()})
		}
	}
	if next.Last == last {
		batch.Until = now.Add(-inFlight).Std()
	}
	err = s.target.Write(ctx, batch)
	dropped, partly := errors.AsType[target.Dropped](err)
	if partly {
		err = nil
	}
	return step{cursor: next.Last, delivered: len(batch.Records) - int(dropped), lost: next.Lost + uint64(dropped), more: next.Last < last}, err
}

// read returns the CDRs in a range of sequence numbers, stopping before the first CDR that this node lacks. It returns
// an error if the first CDR of the range is still missing after one retry.
func (s *cdrStream) read(ctx context.Context, span cdr.Span) (cdr.Sequel, error) {
	next, err := s.cfg.CDRs.Next(ctx, span, int(span.Len()))
	switch {
	case err != nil || span.First > span.Last || next.Last >= span.First:
		return next, err
	case s.missed != span.First && sleep(ctx, firstRetry): // retry, because a new CDR is stored shortly after the state counts it
		s.missed = span.First
		return s.read(ctx, span)
	}
	return next, errors.New(`this node does not have the next CDR; if no node has it, skip it with "tandem cdr sink seek"`)
}

func (s *cdrStream) close() {
	if s.target != nil {
		_ = s.target.Close() // safe to ignore: all delivered CDRs were already acknowledged
		s.target = nil
	}
}

// selects reports whether a CDR passes a sink's filters.
func selects(k *exports.Sink, r *calls.CDR) bool {
	switch {
	case len(k.Accounts) > 0 && !slices.ContainsFunc(k.Accounts, r.Involves):
		return false
	case k.Type == exports.SinkOTLP:
		return r.Amends == 0 && r.Mode != cdrs.ModeExternal && (failed(r) || silence(r) >= cmp.Or(k.Slow, defaultSlow))
	}
	return !k.Answered || r.Answered != 0 || r.Unsold > 0
}

// customers holds the creation times of the accounts that a sink with the customer's view serves.
type customers map[string]core.Time

func customersOf(st *fsm.State, k *exports.Sink) customers {
	created := customers{}
	for _, id := range k.Accounts {
		if a := st.Ledger.FindAccount(id); a != nil {
			created[id] = a.Created
		}
	}
	return created
}

// bought reports whether one of the accounts buys a call. Older CDRs belong to an earlier account with the same name.
func (c customers) bought(r *calls.CDR) bool {
	for id, created := range c {
		if _, buys := cdrfile.ChargeOf(r, id); buys && r.Settled() >= created {
			return true
		}
	}
	return false
}

// failed reports whether a call ended because of a fault. Outcomes such as a hang-up, busy, no answer or a reached
// limit are not faults.
func failed(r *calls.CDR) bool {
	return !slices.Contains([]core.EndReason{core.EndNormal, core.EndCanceled, core.EndBusy, core.EndNoAnswer, core.EndCredit, core.EndLimit, core.EndOperator}, r.Reason)
}

// silence returns the post-dial delay of a call. If the call neither rang nor was answered, it returns the time until
// the call ended.
func silence(r *calls.CDR) time.Duration {
	return cmp.Or(r.Ringing, r.Answered, r.Ended).Sub(r.Started)
}
