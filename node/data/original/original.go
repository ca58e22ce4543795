// Package original compares a replay of the log with what the first run of the same entries has left behind. A build
// that bills differently without a feature level would otherwise rewrite balances unnoticed (RULES.md, rule 10).
//
// [Rows] holds the stored CDRs and transfers. A [Journal] summarises what recent entries have booked, so that a backup
// can store a [Digest] with its log. The package applies no entry, and never decides what happens after a difference.
package original

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"io"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/segment"
)

// Row is the part of a CDR or transfer that a replay must reproduce. No erasure changes it.
type Row struct {
	Seq, Index   uint64
	amount, cost billing.Amount
	duration     time.Duration
	at           core.Time
	rest         core.Hash // a hash of the remaining fields
}

// AppendCDR appends the row of a CDR, unless the CDR has been purged.
func AppendCDR(rows []Row, r *cdrs.CDR) []Row {
	if r.Mode == cdrs.ModePurged {
		return rows
	}
	return append(rows, Row{r.Seq, r.Index, r.Fee, r.Cost, r.Duration, r.Ended, r.Link})
}

// AppendTransfer appends the row of a transfer.
func AppendTransfer(rows []Row, t *ledger.Transfer) []Row {
	anonymous := *t
	anonymous.Memo, anonymous.Actor = "", ""
	h := fnv.New128a()
	h.Write(core.Encode(nil, &anonymous)) // hashes never fail
	return append(rows, Row{Seq: t.Seq, Index: t.Index, amount: t.Amount, at: t.At, rest: core.Hash(h.Sum(nil))})
}

// difference describes how a replayed row differs from the stored row r.
func (r Row) difference(replayed Row) string {
	for _, field := range []struct {
		name     string
		now, was any
	}{
		{"amount", replayed.amount, r.amount}, {"cost", replayed.cost, r.cost}, {"duration", replayed.duration, r.duration},
		{"time", replayed.at.Std(), r.at.Std()}, {"log entry", replayed.Index, r.Index},
	} {
		if field.now != field.was {
			return fmt.Sprintf("has the %s %v instead of %v", field.name, field.now, field.was)
		}
	}
	return "has other details than the stored row"
}

// Part is a range of stored rows that is read at once.
type Part struct {
	Stream      history.Stream
	First, Last uint64
	// Read returns the rows in order. It may leave rows out.
	Read func() ([]Row, error)
}

// ReadSegment returns the rows in the file of a segment of CDRs or transfers. The file may be any revision of the segment.
func ReadSegment(g *history.Segment, file io.ReaderAt, size int64) ([]Row, error) {
	if g.Stream == history.CDRs {
		return readSegment(segment.CDRs(core.Serials{}), g, file, size, AppendCDR)
	}
	return readSegment(segment.Transfers(core.Serials{}), g, file, size, AppendTransfer)
}

func readSegment[T any](format *segment.Format[T], g *history.Segment, in io.ReaderAt, size int64, add func([]Row, *T) []Row) (rows []Row, _ error) {
	file, err := format.Open(in, size, g.First, g.Last)
	if err != nil {
		return nil, err
	}
	var row T
	for _, group := range file.Groups {
		columns, err := file.Rows(group, nil)
		for seq := group.First; seq <= group.Last && err == nil; seq++ {
			err = columns.Decode(seq, &row)
			rows = add(rows, &row)
		}
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// Rows compares replayed entries with stored rows. For each entry in turn, call Load before Apply, and Compare after it.
type Rows struct {
	// Compared counts the stored rows that a replay has reproduced.
	Compared uint64

	cdrs, transfers cursor
}

// NewRows returns the rows of the given parts, which may overlap. It reads no part yet, and ignores the audit trail.
func NewRows(parts []Part) *Rows {
	r := new(Rows)
	for _, p := range slices.SortedFunc(slices.Values(parts), func(a, b Part) int { return cmp.Compare(a.First, b.First) }) {
		switch p.Stream {
		case history.CDRs:
			r.cdrs.parts = append(r.cdrs.parts, p)
		case history.Transfers:
			r.transfers.parts = append(r.transfers.parts, p)
		}
	}
	return r
}

// Exhausted reports whether the replay has passed all stored rows.
func (r *Rows) Exhausted() bool {
	return len(r.cdrs.parts)+len(r.cdrs.rows)+len(r.transfers.parts)+len(r.transfers.rows) == 0
}

// Load reads the stored rows that Compare needs for the entry at index. The argument newest holds the sequence numbers of
// the state before that entry.
func (r *Rows) Load(index uint64, newest history.Positions) error {
	if err := r.cdrs.load(index, newest[history.CDRs]); err != nil {
		return err
	}
	return r.transfers.load(index, newest[history.Transfers])
}

// Compare describes the first difference between the rows of a replayed entry and the stored rows. It returns "" if
// there is none. It does no I/O.
func (r *Rows) Compare(a *fsm.Applied) string {
	var replayed [2][]Row
	for i := range a.CDRs {
		replayed[0] = AppendCDR(replayed[0], &a.CDRs[i])
	}
	for i := range a.Transfers {
		replayed[1] = AppendTransfer(replayed[1], &a.Transfers[i])
	}
	for i, c := range []*cursor{&r.cdrs, &r.transfers} {
		for _, stored := range c.rows {
			name := []string{"CDR", "transfer"}[i]
			at, found := slices.BinarySearchFunc(replayed[i], stored.Seq, func(r Row, seq uint64) int { return cmp.Compare(r.Seq, seq) })
			if !found && stored.Index > a.Index {
				break
			} else if !found {
				return fmt.Sprintf("%s %d with the amount %s is missing", name, stored.Seq, stored.amount)
			} else if replayed[i][at] != stored {
				return fmt.Sprintf("%s %d %s", name, stored.Seq, stored.difference(replayed[i][at]))
			}
			r.Compared++
		}
	}
	return ""
}

// cursor reads the stored rows of one stream in order.
type cursor struct {
	parts []Part // not read yet
	rows  []Row  // read, but not passed yet
	read  uint64 // the sequence number of the last row that was read
}

// load drops the rows up to the sequence number passed. It then reads until it has a row of an entry after index.
func (c *cursor) load(index, passed uint64) error {
	for {
		for len(c.rows) > 0 && c.rows[0].Seq <= passed {
			c.rows = c.rows[1:]
		}
		if n := len(c.rows); n > 0 && c.rows[n-1].Index > index || len(c.parts) == 0 {
			return nil
		}
		if p := c.parts[0]; p.Last > max(passed, c.read) {
			rows, err := p.Read()
			if err != nil {
				return err
			}
			c.rows = append(c.rows, slices.DeleteFunc(rows, func(r Row) bool { return r.Seq <= c.read })...)
			if n := len(c.rows); n > 0 { // another part may have the rows that this part lacks
				c.read = max(c.read, c.rows[n-1].Seq)
			}
		}
		c.parts = c.parts[1:]
	}
}
