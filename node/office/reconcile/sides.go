package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/office/deck"
)

// Bill is a carrier's file of billed calls, after parsing.
type Bill struct {
	Calls       List
	Reading     client.DeckReading
	First, Last int64 // earliest and latest call time, in Unix milliseconds; 0 if there is none
}

// ReadBill parses a carrier's file with [deck.ReadCalls].
func ReadBill(file []byte, o deck.CallOptions) (b *Bill, err error) {
	b = new(Bill)
	b.Reading, err = deck.ReadCalls(file, o, func(c deck.Call) {
		at := max(c.At.UnixMilli(), 0)
		b.First, b.Last = min(cmp.Or(b.First, at), at), max(b.Last, at)
		b.Calls.Add(Call{
			Number: uint64(c.Row), CallID: c.CallID, Caller: c.Caller, Callee: c.Callee,
			Started: at, Answered: at, Duration: c.Duration, Billed: c.Duration, Cost: c.Cost,
		})
	})
	return b, err
}

// longestCall is how far [Ours] extends its search for CDRs past the end of a period. This is needed because CDRs are
// stored by the time at which the call ended.
const longestCall = 24 * time.Hour

// ErrTooMany is returned when a period has more calls than one comparison can handle.
var ErrTooMany = fmt.Errorf("the period has more than %d calls", deck.MaxCalls)

// Ours returns our CDRs of the answered calls that a carrier carried between rules.From and rules.To. The period is
// widened at both ends by the tolerance rules.Time. If a CDR was amended, its latest amendment is used. Ours returns
// ErrTooMany if there are more than deck.MaxCalls calls.
func Ours(ctx context.Context, store *cdr.Store, serials core.Serials, vendor string, rules Rules) (*List, error) {
	from, to := core.Time(rules.From*1000).Add(-rules.Time), core.Time(rules.To*1000).Add(rules.Time)
	callList, amended := new(List), map[uint64]calls.CDR{}
	err := eachRecord(ctx, store, cdr.Query{Account: vendor, Connected: true, From: from, To: to.Add(longestCall)}, func(r *calls.CDR) error {
		switch {
		case r.Vendor != vendor || r.Started > to:
		case r.Amends != 0:
			if first := serials.CDR(r.Amends); r.Seq > amended[first].Seq {
				amended[first] = *r
			}
		case callList.Len() == deck.MaxCalls:
			return ErrTooMany
		default:
			callList.Add(Call{
				Number: serials.CDR(r.Seq), CallID: r.SIPCallIDB, Caller: r.SentCaller, Callee: strings.TrimPrefix(r.SentCallee, rules.Prefix),
				Started: r.Started.Std().UnixMilli(), Answered: cmp.Or(r.Answered, r.Ended.Add(-r.Unsold)).Std().UnixMilli(),
				Duration: r.CarrierTime(), Billed: r.CostRate.Billed(r.CarrierTime()), Cost: r.Cost,
			})
		}
		return nil
	})
	for i := range callList.count {
		c := callList.record(i)
		if r, ok := amended[c.number]; ok {
			c.number, c.cost = serials.CDR(r.Seq), r.Cost
			c.duration, c.billed = uint32(r.Duration.Milliseconds()), uint32(r.CostRate.Billed(r.Duration).Milliseconds())
		}
	}
	return callList, err
}

func eachRecord(ctx context.Context, store *cdr.Store, q cdr.Query, visit func(*calls.CDR) error) error {
	for q.Limit = cdr.MaxLimit; ; {
		page, err := store.Search(ctx, q)
		for i := 0; i < len(page.CDRs) && err == nil; i++ {
			err = visit(&page.CDRs[i])
		}
		if err != nil || page.Next == 0 {
			return err
		}
		q.Before = page.Next
	}
}
