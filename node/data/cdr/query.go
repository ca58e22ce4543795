package cdr

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"math"
	"strings"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/segment"
)

// Query selects CDRs. An empty field matches every CDR. Results are ordered by sequence number.
type Query struct {
	From, To      core.Time // From <= CDR.Filed() < To (usually call end time); 0 means no bound
	Account       string    // customer, reseller or carrier
	Number        string    // normalised caller or callee
	Part          string    // part of a raw, normalised or sent number; or a call ID or SIP Call-ID
	Gateway       string    // mapping gateway or routing gateway
	Reason        core.EndReason
	Answered      bool   // answered calls only
	Connected     bool   // only calls that a carrier answered, even if the caller never got the answer
	After, Before uint64 // exclusive bounds of the sequence number; 0 means no bound
	Limit         int    // rows per page of Search; 0 means DefaultLimit

	// BookedFrom and BookedTo select by the time that statements use: BookedFrom <= CDR.At < BookedTo; 0 means no bound.
	BookedFrom, BookedTo core.Time
	Since                core.Time // only calls that were first booked at this time or later, which leaves out an earlier account of the same name
	Amending             bool      // only CDRs that correct another CDR
	AnsweredOrAmending   bool      // only CDRs of answered calls, and CDRs that correct another CDR
	BegunBefore          core.Time // only calls that started or were answered before this time, and CDRs that correct another CDR; 0 means no bound

	Mode                     string        // billing mode, as [cdrs.BillingMode.String] names it
	Source                   core.Prefix   // network that the INVITE came from
	MinDuration, MaxDuration time.Duration // inclusive bounds of the talk time; 0 means no bound
	Audio                    AudioFilter

	// CallerSide restricts the search to what a customer may see. The search ignores the numbers sent to a carrier,
	// withheld callers, and the source of a call to a DID.
	CallerSide bool

	OldestFirst bool // for Scan; the default is newest first
	// Progress, if not nil, is called by Scan with the number of rows that it has passed, selected or not. An error
	// from Progress ends the scan.
	Progress func(done, total uint64) error
}

// Page is one page of a query's results.
type Page struct {
	CDRs    []calls.CDR
	Next    uint64 // Query.Before for the next page; 0 on the last page
	Partial bool   // rows are missing or lost, so the results may be incomplete
}

// Scan calls visit for each CDR that matches q, including every row appended before the call. It has no limit, and
// ends when ctx ends or visit returns an error; see [ErrStop]. The CDR is overwritten after visit returns, but a copy
// of it stays valid. If rows are unavailable, Scan visits the others and then returns [ErrMissing] or [ErrLost].
func (s *Store) Scan(ctx context.Context, q Query, visit func(*calls.CDR) error) error {
	sel := q.selection()
	sel.span = sel.span.within(s.bookedIn(q.BookedFrom, q.BookedTo))
	if q.Progress != nil {
		sel.progress = func(all, left Span) error { return q.Progress(all.Len()-left.Len(), all.Len()) }
	}
	return s.cdrs.scan(ctx, sel, func(r *calls.CDR) error {
		if !q.selects(r) {
			return nil
		}
		return visit(r)
	})
}

// bookedIn returns a span that contains all CDRs that were booked in a period. Booking times never decrease.
func (s *Store) bookedIn(from, to core.Time) Span {
	span := Span{1, math.MaxUint64}
	for _, g := range s.Catalogue().Segments[history.CDRs] {
		if g.Booked != 0 && g.Booked < from {
			span.First = g.Last + 1
		} else if to != 0 && g.Booked >= to {
			return Span{span.First, g.Last}
		}
	}
	return span
}

// Search returns a page of the CDRs that match q, newest first. A page that takes long to fill is short, or even empty.
func (s *Store) Search(ctx context.Context, q Query) (page Page, _ error) {
	var err error
	page.CDRs, page.Next, err = s.cdrs.page(ctx, q.selection(), q.Limit, q.selects)
	page.Partial = Incomplete(err)
	return page, ignoreGaps(err)
}

// selects reports whether a CDR passes all filters of the query.
func (q *Query) selects(r *calls.CDR) bool {
	return q.Matches(r) && r.At >= q.BookedFrom && (q.BookedTo == 0 || r.At < q.BookedTo) &&
		(!q.Amending || r.Amends != 0) && (!q.AnsweredOrAmending || r.Answered != 0 || r.Amends != 0) &&
		(q.BegunBefore == 0 || q.early(int64(r.Started)) || q.early(int64(r.Answered)) || r.Amends != 0)
}

// early reports whether a time is set and lies before q.BegunBefore.
func (q *Query) early(at int64) bool { return at != 0 && core.Time(at) < q.BegunBefore }

// selection returns filters that every matching CDR passes, the most selective first.
func (q *Query) selection() selection {
	sel := selection{span: Span{q.After + 1, cmp.Or(q.Before, math.MaxUint64) - 1}, backward: !q.OldestFirst, from: q.From, to: q.To}
	sel.query = true
	add := func(used bool, c segment.Condition, columns ...string) {
		if c.Columns = columns; used {
			sel.conditions = append(sel.conditions, c)
		}
	}
	equal := func(text string) segment.Condition { return segment.Condition{Equal: []string{text}} }
	add(q.Number != "", equal(q.Number), "caller", "callee")
	add(isCallID(q.Part), equal(q.Part), "call_id", "inbound_call_id", "outbound_call_id")
	add(q.Account != "", equal(q.Account), "customer", "resellers", "carrier")
	add(q.Gateway != "", equal(q.Gateway), "mapping_gateway", "routing_gateway")
	add(q.Mode != "", equal(q.Mode), "billing_mode")
	add(q.Reason != 0, equal(q.Reason.String()), "end_reason")
	set := func(n int64) bool { return n != 0 }
	add(q.Answered, segment.Condition{Number: set}, "answered_at")
	add(q.Amending, segment.Condition{Number: set}, "amends")
	add(q.AnsweredOrAmending, segment.Condition{Number: set}, "answered_at", "amends")
	add(q.BegunBefore != 0, segment.Condition{Number: q.early, Or: &segment.Condition{Columns: []string{"amends"}, Number: set}},
		"started_at", "answered_at")
	add(q.MinDuration > 0 || q.MaxDuration > 0, segment.Condition{Number: func(n int64) bool {
		return n >= q.MinDuration.Microseconds() && (q.MaxDuration == 0 || n <= q.MaxDuration.Microseconds())
	}}, "duration")
	add(q.From != 0 || q.To != 0, segment.Condition{Number: func(at int64) bool { return !sel.excludes(core.Time(at), core.Time(at)) }},
		"ended_at", "booked_at")
	add(q.Source != core.Prefix{}, segment.Condition{Text: func(ip []byte) bool {
		a, err := core.ParseAddr(string(ip))
		return err != nil || q.Source.Contains(a)
	}}, "source_ip")
	sel.conditions = append(sel.conditions, q.Audio.conditions()...)
	part := []byte(q.Part)
	add(q.Part != "" && !isCallID(q.Part), segment.Condition{
		Text: func(number []byte) bool { return bytes.Contains(number, part) },
		Or:   &segment.Condition{Columns: []string{"inbound_call_id", "outbound_call_id"}, Equal: []string{q.Part}},
	}, "caller", "callee", "received_caller", "received_callee", "sent_caller", "sent_callee")
	if text := cmp.Or(q.Number, q.Part, q.Account, q.Gateway); text != "" {
		sel.needles = [][]byte{[]byte(text)}
		if id, err := hex.DecodeString(text); err == nil && len(id) == len(core.CallID{}) {
			sel.needles = append(sel.needles, id)
		}
	}
	return sel
}

// isCallID reports whether a search text can only be a whole call ID or SIP Call-ID, which the indexes can find.
func isCallID(text string) bool {
	return len(text) >= 32 || strings.Contains(text, "@") || len(text) >= 16 && strings.Trim(text, "0123456789+*#x") != ""
}

// Matches reports whether a CDR passes the filters that describe a call. It ignores when and why the CDR was written.
func (q *Query) Matches(r *calls.CDR) bool {
	if q.CallerSide && (r.Withheld || r.DID != "") {
		if r = new(*r); r.Withheld {
			r.Caller, r.RawCaller = "", ""
		}
		if r.DID != "" {
			r.Source, r.RawCallee = core.Addr{}, ""
		}
	}
	caller, callee := r.Numbers()
	return r.Mode != cdrs.ModePurged && r.Settled() >= q.Since &&
		(q.From == 0 || r.Filed() >= q.From) &&
		(q.To == 0 || r.Filed() < q.To) &&
		(q.Account == "" || r.Involves(q.Account)) &&
		(q.Number == "" || caller == q.Number || callee == q.Number) &&
		(q.Mode == "" || r.Mode.String() == q.Mode) &&
		(q.Source == core.Prefix{} || q.Source.Contains(r.Source)) &&
		r.Duration >= q.MinDuration && (q.MaxDuration == 0 || r.Duration <= q.MaxDuration) &&
		(q.Part == "" || q.hasPart(r)) &&
		(q.Gateway == "" || r.MappingGateway == q.Gateway || r.RoutingGateway == q.Gateway) &&
		(q.Reason == 0 || r.Reason == q.Reason) &&
		(!q.Answered || r.Answered != 0) && (!q.Connected || r.Answered != 0 || r.Unsold > 0) && q.Audio.matches(r)
}

func (q *Query) hasPart(r *calls.CDR) bool {
	numbers := strings.Join([]string{r.Caller, r.Callee, r.RawCaller, r.RawCallee}, " ")
	if !q.CallerSide {
		numbers += " " + r.SentCaller + " " + r.SentCallee
	}
	return !isCallID(q.Part) && strings.Contains(numbers, q.Part) ||
		q.Part == r.SIPCallIDA || q.Part == r.SIPCallIDB || q.Part == hex.EncodeToString(r.Call[:])
}
