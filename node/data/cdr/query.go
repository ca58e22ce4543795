package cdr

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// The default and the maximum number of rows in a page of results.
const (
	DefaultLimit = 100
	MaxLimit     = 1000
)

// maxScanned is the maximum number of rows examined for one page. If the limit is reached, the page is returned with
// fewer rows and with a cursor to continue from.
const maxScanned = 200_000

// Query selects CDRs. An empty field matches every CDR. Results are ordered newest first: by the day on which the call
// ended, and within a day by sequence number.
type Query struct {
	From, To  core.Time // From <= CDR.Filed() < To (usually call end time); 0 means no bound
	Account   string    // customer, reseller or carrier
	Number    string    // normalised caller or callee
	Part      string    // part of a raw, normalised or sent number; or a call ID or SIP Call-ID
	Gateway   string    // mapping gateway or routing gateway
	Reason    core.EndReason
	Answered  bool   // answered calls only
	Connected bool   // only calls that a carrier answered, even if the caller never got the answer
	Before    uint64 // cursor: only lower sequence numbers; 0: start at the newest
	Day       string // cursor: the day that Before applies to; empty: all days
	Limit     int    // rows per page; 0 means DefaultLimit

	Mode                     string        // billing mode, as [cdrs.BillingMode.String] names it
	Source                   core.Prefix   // network that the INVITE came from
	MinDuration, MaxDuration time.Duration // inclusive bounds of the talk time; 0 means no bound

	// CallerSide restricts the search to what a customer may see. The search ignores the numbers sent to a carrier,
	// withheld callers, and the source of a call to a DID.
	CallerSide bool
}

// Page is one page of a query's results.
type Page struct {
	CDRs    []calls.CDR
	Next    uint64 // Query.Before for the next page; 0 on the last page
	Day     string // Query.Day for the next page
	Partial bool   // this node has not fetched all rows yet, so results may be incomplete
}

// Search returns a page of CDRs, newest first, including every row appended
// before the call.
func (s *Store) Search(ctx context.Context, q Query) (Page, error) {
	if q.Limit <= 0 {
		q.Limit = DefaultLimit
	}
	q.Limit = min(q.Limit, MaxLimit)
	if err := s.SyncAll(ctx); err != nil {
		return Page{}, err
	}
	var page Page
	scanned := 0
	for _, day := range s.days.newestFirst(q) {
		if ctx.Err() != nil {
			return Page{}, ctx.Err()
		}
		more := true
		err := s.days.view(day, func(tx *bolt.Tx) (err error) {
			more, err = q.on(day).day(tx, &page, &scanned)
			return err
		})
		if err != nil {
			return Page{}, fmt.Errorf("read cdr day %s: %w", day, err)
		}
		if !more {
			page.Day = day
			break
		}
	}
	return page, nil
}

// on returns a copy of the query for searching the CDR file of one day. The paging cursor (q.Before, a sequence number)
// is cleared for days before q.Day. Sequence numbers of adjacent days can overlap, because a call that ended before
// midnight may be settled after midnight.
func (q Query) on(day string) *Query {
	if q.Day > day {
		q.Before = 0
	}
	return &q
}

// day adds the matching rows of one day to the page. It returns false when the page is full or maxScanned rows have
// been examined.
func (q *Query) day(tx *bolt.Tx, page *Page, scanned *int) (more bool, err error) {
	rows := tx.Bucket(bucketCDR)
	walk := q.sequences(tx)
	for seq, ok := walk(); ok; seq, ok = walk() {
		if *scanned++; *scanned > maxScanned {
			page.Next = seq + 1
			return false, nil
		}
		r, err := fsm.DecodeCDR(rows.Get(seqKey(seq)))
		if err != nil {
			return false, fmt.Errorf("cdr %d: %w", seq, err)
		}
		if !q.match(&r) {
			continue
		}
		if len(page.CDRs) == q.Limit {
			page.Next = seq + 1
			return false, nil
		}
		page.CDRs = append(page.CDRs, r)
	}
	return true, nil
}

// sequences returns an iterator over the sequence numbers of possible matches, in descending order. It uses the most
// selective index that applies to the query.
func (q *Query) sequences(tx *bolt.Tx) func() (uint64, bool) {
	switch {
	case q.Number != "":
		return indexWalk(tx.Bucket(bucketNumber), q.Number, q.Before)
	case q.Account != "":
		return indexWalk(tx.Bucket(bucketAccount), q.Account, q.Before)
	case q.Gateway != "":
		return indexWalk(tx.Bucket(bucketGateway), q.Gateway, q.Before)
	}
	return indexWalk(tx.Bucket(bucketCDR), "", q.Before)
}

// indexWalk searches the index b for the given text. It returns an iterator over the sequence numbers of the matching
// CDRs, newest first. If the last argument is not 0, only lower sequence numbers are returned. Pass an empty text only
// for an index whose keys are plain sequence numbers.
func indexWalk(b *bolt.Bucket, text string, before uint64) func() (uint64, bool) {
	var prefix []byte
	if text != "" {
		prefix = append([]byte(text), 0)
	}
	if before == 0 {
		before = ^uint64(0)
	}
	c := b.Cursor()
	start := binary.BigEndian.AppendUint64(append([]byte(nil), prefix...), before)
	started := false
	return func() (uint64, bool) {
		var k []byte
		if started {
			k, _ = c.Prev()
		} else {
			started = true
			if k, _ = c.Seek(start); k == nil {
				k, _ = c.Last()
			} else {
				k, _ = c.Prev()
			}
		}
		if len(k) != len(prefix)+8 || !bytes.HasPrefix(k, prefix) {
			return 0, false
		}
		return binary.BigEndian.Uint64(k[len(prefix):]), true
	}
}

func (q *Query) match(r *calls.CDR) bool {
	if q.CallerSide && (r.Withheld || r.DID != "") {
		if r = new(*r); r.Withheld {
			r.Caller, r.RawCaller = "", ""
		}
		if r.DID != "" {
			r.Source, r.RawCallee = core.Addr{}, ""
		}
	}
	caller, callee := r.Numbers()
	return r.Mode != cdrs.ModePurged &&
		(q.From == 0 || r.Filed() >= q.From) &&
		(q.To == 0 || r.Filed() < q.To) &&
		(q.Account == "" || r.Involves(q.Account)) &&
		(q.Number == "" || caller == q.Number || callee == q.Number) &&
		(q.Mode == "" || r.Mode.String() == q.Mode) &&
		(q.Source == core.Prefix{} || q.Source.Contains(r.Source)) &&
		r.Duration >= q.MinDuration && (q.MaxDuration == 0 || r.Duration <= q.MaxDuration) &&
		(q.Part == "" || q.hasPart(r)) &&
		(q.Gateway == "" || r.Ingress == q.Gateway || r.Egress == q.Gateway) &&
		(q.Reason == 0 || r.Reason == q.Reason) &&
		(!q.Answered || r.Answered != 0) && (!q.Connected || r.Answered != 0 || r.Unsold > 0)
}

func (q *Query) hasPart(r *calls.CDR) bool {
	numbers := strings.Join([]string{r.Caller, r.Callee, r.RawCaller, r.RawCallee}, " ")
	if !q.CallerSide {
		numbers += " " + r.SentCaller + " " + r.SentCallee
	}
	return strings.Contains(numbers, q.Part) || q.Part == r.SIPCallIDA || q.Part == r.SIPCallIDB || q.Part == hex.EncodeToString(r.Call[:])
}

// Get returns the CDR with sequence number seq and reports whether it was found.
func (s *Store) Get(ctx context.Context, seq uint64) (calls.CDR, bool, error) {
	rows, _, err := s.Range(ctx, Span{seq, seq}, Span{}, 1)
	if err != nil || len(rows) == 0 {
		return calls.CDR{}, false, err
	}
	return rows[0], true, nil
}

// Ledger returns a page of an account's transfers, newest first. The account is a ledger name such as "client:acme".
// The argument before is the cursor: only transfers with lower sequence numbers are returned, and 0 starts at the
// newest transfer. Ledger also returns the cursor for the next page, which is 0 on the last page.
func (s *Store) Ledger(ctx context.Context, account string, before uint64, limit int) ([]ledger.Transfer, uint64, error) {
	if limit <= 0 {
		limit = DefaultLimit
	}
	limit = min(limit, MaxLimit)
	if err := s.SyncAll(ctx); err != nil {
		return nil, 0, err
	}
	var out []ledger.Transfer
	var next uint64
	for _, day := range s.days.newestFirst(Query{}) {
		err := s.days.view(day, func(tx *bolt.Tx) error {
			rows, bucket := tx.Bucket(bucketTransfer), tx.Bucket(bucketLedger)
			if account == "" {
				bucket = rows
			}
			walk := indexWalk(bucket, account, before)
			for seq, ok := walk(); ok; seq, ok = walk() {
				if len(out) == limit {
					next = seq + 1
					return nil
				}
				t, err := fsm.DecodeTransfer(rows.Get(seqKey(seq)))
				if err != nil {
					return fmt.Errorf("transfer %d: %w", seq, err)
				}
				out = append(out, t)
			}
			return nil
		})
		if err != nil {
			return nil, 0, fmt.Errorf("read ledger day %s: %w", day, err)
		}
		if next != 0 {
			break
		}
	}
	return out, next, nil
}

// Range returns up to max stored CDRs and transfers in the given spans, starting with the oldest day.
func (s *Store) Range(ctx context.Context, cdrs, transfers Span, max int) ([]calls.CDR, []ledger.Transfer, error) {
	var outC []calls.CDR
	var outT []ledger.Transfer
	err := s.rows(ctx, cdrs, transfers, func(v []byte) (bool, error) {
		r, err := fsm.DecodeCDR(v)
		outC = append(outC, r)
		return len(outC)+len(outT) < max, err
	}, func(v []byte) (bool, error) {
		r, err := fsm.DecodeTransfer(v)
		outT = append(outT, r)
		return len(outC)+len(outT) < max, err
	})
	if err != nil {
		return nil, nil, err
	}
	return outC, outT, nil
}

// Encoded is like Range but returns the rows in their stored encoding, for another node that is filling its gaps.
// [fsm.DecodeCDR] and [fsm.DecodeTransfer] decode them. It stops once it has collected the given number of rows or size
// in bytes.
func (s *Store) Encoded(ctx context.Context, cdrs, transfers Span, rows, size int) (outC, outT [][]byte, err error) {
	take := func(out *[][]byte) func([]byte) (bool, error) {
		return func(v []byte) (bool, error) {
			*out = append(*out, bytes.Clone(v))
			rows, size = rows-1, size-len(v)
			return rows > 0 && size > 0, nil
		}
	}
	err = s.rows(ctx, cdrs, transfers, take(&outC), take(&outT))
	return outC, outT, err
}

// rows passes each stored CDR and transfer in the given spans to the matching callback, until a callback returns false.
func (s *Store) rows(ctx context.Context, cdrs, transfers Span, cdr, transfer func([]byte) (bool, error)) error {
	if !s.days.hold(cdrs, transfers) { // the rows may still be queued for writing
		if err := s.SyncAll(ctx); err != nil {
			return err
		}
	}
	stopped := false
	until := func(visit func([]byte) (bool, error)) func([]byte) (bool, error) {
		return func(v []byte) (bool, error) {
			more, err := visit(v)
			stopped = stopped || !more
			return more, err
		}
	}
	for _, day := range s.days.with(cdrs, transfers) {
		err := s.days.view(day, func(tx *bolt.Tx) error {
			err := eachIn(tx.Bucket(bucketCDR), cdrs, until(cdr))
			if err != nil || stopped {
				return err
			}
			return eachIn(tx.Bucket(bucketTransfer), transfers, until(transfer))
		})
		if err != nil {
			return fmt.Errorf("read cdr day %s: %w", day, err)
		}
		if stopped {
			break
		}
	}
	return nil
}

// eachIn calls visit for each row in span until visit returns false or an error.
func eachIn(b *bolt.Bucket, span Span, visit func([]byte) (bool, error)) error {
	if span.Last == 0 {
		return nil
	}
	c := b.Cursor()
	last := seqKey(span.Last)
	for k, v := c.Seek(seqKey(span.First)); k != nil && bytes.Compare(k, last) <= 0; k, v = c.Next() {
		if more, err := visit(v); err != nil || !more {
			return err
		}
	}
	return nil
}

// hold reports whether all CDRs and ledger transfers in the given ranges of sequence numbers are on disk.
func (d *days) hold(cdrs, transfers Span) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.cdrs.covers(cdrs) && d.transfers.covers(transfers)
}

// with returns the days whose files may hold CDRs or transfers in the given ranges of sequence numbers, oldest first.
func (d *days) with(cdrs, transfers Span) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var out []string
	for _, day := range d.names {
		if d.rows[day].meets(cdrs) || d.moves[day].meets(transfers) {
			out = append(out, day)
		}
	}
	return out
}

// newestFirst returns the days that may hold rows matching q, newest first.
func (d *days) newestFirst(q Query) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var out []string
	for i := len(d.names) - 1; i >= 0; i-- {
		day := d.names[i]
		if q.From != 0 && day < dayOf(q.From) || q.To != 0 && day > dayOf(q.To) {
			continue
		}
		if q.Day != "" && day > q.Day {
			continue
		}
		if r, ok := d.rows[day]; ok && q.on(day).Before != 0 && r.First >= q.Before {
			continue
		}
		out = append(out, day)
	}
	return out
}

// view runs fn in a read transaction on a day file. It does nothing if the day was deleted after it was listed. If the
// file is evicted between being looked up and being used, view opens it again.
func (d *days) view(day string, fn func(*bolt.Tx) error) error {
	for {
		db, err := d.listed(day)
		if errors.Is(err, errDeleted) {
			return nil
		}
		if err != nil {
			return err
		}
		if err = db.View(fn); !errors.Is(err, bolterrors.ErrDatabaseNotOpen) {
			return err
		}
	}
}
