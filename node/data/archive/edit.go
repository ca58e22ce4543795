package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/cdr"
)

// editing is the state of the job that rewrites segments.
type editing struct {
	// clean has, for each unfinished order, the files that need no rewrite. Losing it only costs time.
	clean map[core.Time]map[[32]byte]bool
}

// edit carries out the orders, and then applies the retention rules to old segments.
func (k *Maintainer) edit(ctx context.Context) (err error) {
	clean := map[core.Time]map[[32]byte]bool{}
	for _, o := range k.orders() {
		if clean[o.At] = k.editing.clean[o.At]; clean[o.At] == nil {
			clean[o.At] = map[[32]byte]bool{}
		}
		err = cmp.Or(k.carryOut(ctx, &o, clean[o.At]), err)
	}
	k.editing.clean = clean
	return cmp.Or(err, k.age(ctx))
}

// carryOut rewrites the segments that an order affects. A segment that fails does not hold up the others.
func (k *Maintainer) carryOut(ctx context.Context, o *history.Order, clean map[[32]byte]bool) error {
	c := k.CDRs.Catalogue()
	for stream := range history.Streams {
		if c.Sealed(stream) < o.Last[stream] {
			return nil
		}
	}
	var failed error
	var recorded bool // each node and each sink then deletes its own recordings and traces
	k.State.View(func(s *fsm.State) { recorded = s.History.IsRecorded(o) })
	for _, g := range c.All() {
		if clean[g.Sum] {
			continue
		}
		affected, err := k.CDRs.Affects(ctx, g, o)
		if affected && err == nil && !recorded {
			err = k.deleteRecordings(ctx, g, o)
		}
		if affected && err == nil {
			err = k.rewrite(ctx, g, &history.Edit{Order: *o, KeepCallKeys: recorded})
		}
		if clean[g.Sum], failed = err == nil, cmp.Or(failed, err); err != nil && (ctx.Err() != nil || !k.inCharge()) {
			break
		}
	}
	done := history.FinishOrder{At: o.At}
	if failed == nil && recorded {
		failed = k.awaitCopies(ctx, o)
	} else if failed == nil && o.Erase.Account != "" {
		failed = k.eachErased(ctx, o, cdr.Span{First: 1, Last: o.Last[history.CDRs]}, func(r *calls.CDR) error {
			done.LastCall = r.At
			return cdr.ErrStop
		})
	}
	if failed != nil {
		return failed
	}
	return k.commit(ctx, &done)
}

// deleteRecordings runs before the rewrite of a segment, because only the CDRs say which recordings a customer has.
func (k *Maintainer) deleteRecordings(ctx context.Context, g *history.Segment, o *history.Order) error {
	if g.Stream != history.CDRs || o.Erase.Account == "" {
		return nil
	}
	return k.eachErased(ctx, o, cdr.SpanOf(g), func(r *calls.CDR) error {
		if !r.Recorded {
			return nil
		}
		if err := k.DeleteRecording(ctx, r); err != nil {
			return fmt.Errorf("delete the recording of call %x: %w", r.Call, err)
		}
		return nil
	})
}

// eachErased visits the CDRs in span that an erasure covers, newest first.
func (k *Maintainer) eachErased(ctx context.Context, o *history.Order, span cdr.Span, visit func(*calls.CDR) error) error {
	q := cdr.Query{Account: o.Erase.Account, After: span.First - 1, Before: min(span.Last, o.Last[history.CDRs]) + 1}
	err := k.CDRs.Scan(ctx, q, func(r *calls.CDR) error {
		if r.Account != o.Erase.Account {
			return nil
		}
		return visit(r)
	})
	if errors.Is(err, cdr.ErrLost) {
		return nil
	}
	return err
}

func (k *Maintainer) rewrite(ctx context.Context, g *history.Segment, e *history.Edit) error {
	next, err := k.CDRs.Rewrite(ctx, g, e)
	if err != nil {
		return err
	}
	return k.publish(ctx, &check{Segment: *next, Compare: true, Edit: *e}, g.Sum)
}

// age drops the unanswered calls and shortens the numbers in the segments that are old enough. It returns after a
// while, so that new orders and changed parameters take effect.
func (k *Maintainer) age(ctx context.Context) (err error) {
	p, today := k.params(), core.DayOf(k.Now())
	var unanswered, whole int32
	k.State.View(func(s *fsm.State) {
		unanswered, whole = firstKept(s, today, p.UnansweredDays), firstKept(s, today, p.WholeNumberDays)
	})
	begun := time.Now()
	for _, g := range k.CDRs.Catalogue().Segments[history.CDRs] {
		day := core.DayOf(g.Booked)
		e := history.Edit{DropUncharged: day < unanswered && g.Uncharged > 0}
		if day < whole && g.Shortened < p.DigitsRemoved {
			e.Shorten = p.DigitsRemoved
			e.KeepCallKeys = p.WholeNumberDays <= p.TraceDays && k.State.Level() >= uint16(core.LevelRecordingCopies) // for an erasure
		}
		if g.Lost || !e.DropUncharged && e.Shorten == 0 {
			continue
		}
		failed := k.rewrite(ctx, g, &e)
		if err = cmp.Or(err, failed); ctx.Err() != nil || !errors.Is(failed, cdr.ErrMissing) && time.Since(begun) > Every {
			break
		}
	}
	return err
}

// recountedFile stores the newest [history.Segment.Recount] that this node's statistics reflect. If the file is lost,
// they are counted once more.
const recountedFile = "recounted"

// recount updates the statistics after purges and erasures have finished.
func (k *Maintainer) recount(ctx context.Context) error {
	c, path := k.CDRs.Catalogue(), filepath.Join(k.CDRs.Dir(), recountedFile)
	if len(k.orders()) > 0 {
		return nil
	}
	text, _ := os.ReadFile(path)
	done, _ := strconv.ParseInt(string(text), 10, 64)
	from, newest := core.Time(math.MaxInt64), core.Time(0)
	for _, g := range c.All() {
		if g.Recount > core.Time(done) {
			from, newest = min(from, g.Booked), max(newest, g.Recount)
		}
	}
	if newest == 0 {
		return nil
	}
	if err := k.Recount(ctx, from); err != nil {
		return err
	}
	return os.WriteFile(path, strconv.AppendInt(nil, int64(newest), 10), 0o640)
}
