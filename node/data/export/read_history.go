package export

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
	"tandem/node/data/cdr"
	"tandem/node/data/segment"
)

const (
	// rowsAtOnce is the number of rows that are written to the store together.
	rowsAtOnce = 8192
	// recentChanges is the number of audit entries from JSON Lines that are also kept in the state.
	recentChanges = 1000
)

func linesFile(s history.Stream) string { return "history/" + s.String() + ".jsonl" }

func (r *reader) historyInLines() bool {
	return r.files.has(linesFile(history.CDRs)) || r.files.has(linesFile(history.Transfers)) || r.files.has(linesFile(history.Audit))
}

// rowSink receives the rows of the history that are in no sealed segment, in order.
type rowSink struct {
	cdr      func(*cdrs.CDR) error
	transfer func(*ledger.Transfer) error
	change   func(*access.Audited) error
}

// batched returns a function that collects rows for write. A nil row writes the rest.
func batched[T any](write func([]T) error) func(*T) error {
	var rows []T
	return func(row *T) (err error) {
		if row != nil {
			rows = append(rows, *row)
		}
		if row == nil || len(rows) == rowsAtOnce {
			rows, err = rows[:0], write(rows)
		}
		return err
	}
}

// readHistory checks the history. If the store is not nil, it also receives the history.
func (r *reader) readHistory(store *cdr.Store) error {
	to := rowSink{func(*cdrs.CDR) error { return nil }, func(*ledger.Transfer) error { return nil }, func(*access.Audited) error { return nil }}
	if store != nil {
		to.cdr = batched(func(rows []cdrs.CDR) error { return store.Fill(rows, nil) })
		to.transfer = batched(func(rows []ledger.Transfer) error { return store.Fill(nil, rows) })
		to.change = batched(store.FillChanges)
	}
	read := r.readUnsealed
	if r.historyInLines() {
		read = r.readHistoryLines
	}
	if err := cmp.Or(read(to), to.cdr(nil), to.transfer(nil), to.change(nil)); err != nil {
		return err
	}
	for _, g := range r.catalogue.All() {
		if g.Lost {
			continue
		}
		content, err := r.historyFile(g.Stream, segmentFile(g))
		if err == nil && sha256.Sum256(content) != g.Sum {
			err = fmt.Errorf("%s: %w: it is not the file that segments.jsonl describes", segmentFile(g), ErrDamaged)
		}
		if err == nil && store != nil {
			err = store.Install(g, bytes.NewReader(content))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// historyFile returns the exact content of a Parquet file. See [writer.auditFile].
func (r *reader) historyFile(s history.Stream, name string) ([]byte, error) {
	content, err := r.whole(name)
	if err != nil || s != history.Audit {
		return content, err
	}
	if content, err = r.whole(name + encryptedEnding); err != nil {
		return nil, err
	}
	return r.lock.unseal(content)
}

func (r *reader) readUnsealed(to rowSink) error {
	link, known := r.catalogue.SealedLink()
	hasher, rows := table.NewHasher(r.head.HashKey), 0
	err := readParquet(r, history.CDRs, segment.CDRs(core.Serials{}), func(c *cdrs.CDR) error {
		if stored := c.Link; known && cdrs.Link(&hasher, link, c) != stored {
			return fmt.Errorf("CDR %d: %w", c.Seq, core.ErrChain)
		}
		link, known, rows = c.Link, true, rows+1
		return to.cdr(c)
	})
	if err == nil && rows > 0 && link != r.head.Link {
		err = fmt.Errorf("%s: %w", unsealedFile(history.CDRs), core.ErrChain)
	}
	if err == nil {
		err = readParquet(r, history.Transfers, segment.Transfers(core.Serials{}), to.transfer)
	}
	if err == nil {
		err = readParquet(r, history.Audit, segment.Audit(core.Serials{}), to.change)
	}
	return err
}

// readParquet reads the unsealed rows of a stream.
func readParquet[T any](r *reader, s history.Stream, format *segment.Format[T], visit func(*T) error) error {
	first, last := r.catalogue.Sealed(s)+1, r.newest[s]
	if first > last && !r.files.has(unsealedFile(s)) {
		return nil
	}
	content, err := r.historyFile(s, unsealedFile(s))
	if err != nil {
		return err
	}
	if err := eachRow(format, content, first, last, visit); err != nil {
		return fmt.Errorf("%s: %w", unsealedFile(s), err)
	}
	return nil
}

// eachRow calls visit for the rows of a Parquet file, which must be numbered from first to last.
func eachRow[T any](format *segment.Format[T], content []byte, first, last uint64, visit func(*T) error) error {
	file, err := format.Open(bytes.NewReader(content), int64(len(content)), first, last)
	for i := 0; err == nil && i < len(file.Groups); i++ {
		var rows *segment.Rows[T]
		rows, err = file.Rows(file.Groups[i], nil)
		for seq := file.Groups[i].First; err == nil && seq <= file.Groups[i].Last; seq++ {
			var row T
			if err = rows.Decode(seq, &row); err == nil {
				err = visit(&row)
			}
		}
	}
	return err
}

// sequence numbers and checks the rows of one stream.
type sequence struct {
	last    uint64
	day     int32
	latest  core.Time
	scratch *wire.Codec
}

func (q *sequence) next(seq *uint64, booked core.Time, row core.Encodable) error {
	*seq = cmp.Or(*seq, q.last+1)
	q.scratch.Reset(q.scratch.Buffer()[:0])
	switch row.Fields(q.scratch); {
	case q.last != 0 && *seq != q.last+1 || *seq > core.MaxSequence:
		return at("seq", fmt.Errorf("must be %d, because the rows are numbered without gaps", q.last+1))
	case booked <= 0 || booked > q.latest:
		return at("at", errors.New("is required, and must not be later than the export"))
	case core.DayOf(booked) < q.day:
		return at("at", errors.New("is on an earlier day than the previous line: sort the lines by time"))
	case q.scratch.Err() != nil:
		return fmt.Errorf("a value is too long or out of range: %w", q.scratch.Err())
	}
	q.last, q.day = *seq, core.DayOf(booked)
	return nil
}

// readLines calls visit for each row of a stream in JSON Lines.
func readLines[T any](r *reader, s history.Stream, visit func(*sequence, *T) error) error {
	var row T
	v, q := reflect.ValueOf(&row).Elem(), &sequence{latest: r.head.At, scratch: wire.Encoder(nil)}
	return r.rows(linesFile(s), formOf(v.Type()).members, v, func() error { return visit(q, &row) })
}

// readHistoryLines reads a history in JSON Lines, and computes its hash chains.
func (r *reader) readHistoryLines(to rowSink) error {
	var link core.Hash
	hasher := table.NewHasher(r.head.HashKey)
	err := readLines(r, history.CDRs, func(q *sequence, c *cdrs.CDR) error {
		if r.files.ByHand() && q.last == 0 && c.Seq > 1 {
			return at("seq", errors.New("must be 1 or left out, because the cluster would miss the earlier CDRs"))
		}
		if c.At == 0 {
			if c.At = cmp.Or(c.Ended, c.Started); c.At <= 0 || c.At > q.latest {
				return at("ended", errors.New("is required, and must not be in the future"))
			}
		}
		if err := q.next(&c.Seq, c.At, c); err != nil {
			return err
		}
		link = cdrs.Link(&hasher, link, c)
		return to.cdr(c)
	})
	if err != nil {
		return err
	}
	err = readLines(r, history.Transfers, func(q *sequence, t *ledger.Transfer) error {
		if err := q.next(&t.Seq, t.At, t); err != nil {
			return err
		}
		return to.transfer(t)
	})
	if err != nil {
		return err
	}
	var previous [32]byte
	return readLines(r, history.Audit, func(q *sequence, a *access.Audited) error {
		if q.last == 0 && a.Seq > 1 {
			return at("seq", errors.New("must be 1, because the audit trail never expires"))
		}
		if err := q.next(&a.Seq, a.At, a); err != nil {
			return err
		}
		a.Previous = previous
		previous = a.Hash()
		return to.change(a)
	})
}

// deriveFromHistory checks a history in JSON Lines, and adds the records and counters that describe it.
func (r *reader) deriveFromHistory() error {
	if !r.historyInLines() {
		return nil
	}
	for _, kind := range []table.Kind{core.RecordDay, core.RecordSegment, core.RecordAudited} {
		if len(r.records[kind]) > 0 {
			return fmt.Errorf("%s cannot be combined with a history in JSON Lines", r.kinds[kind].file())
		}
	}
	days, h := map[int32]*ledger.Day{}, &r.head
	stated, recent := *h, []access.Audited{}
	day := func(at core.Time, index uint64) *ledger.Day {
		n := core.DayOf(at)
		days[n], r.index = cmp.Or(days[n], &ledger.Day{Day: n}), max(r.index, index)
		return days[n]
	}
	err := r.readHistoryLines(rowSink{
		cdr: func(c *cdrs.CDR) error {
			d := day(c.At, c.Index)
			d.First, d.Last, d.Link, h.CDRs, h.Link = cmp.Or(d.First, c.Seq), c.Seq, c.Link, c.Seq, c.Link
			return nil
		},
		transfer: func(t *ledger.Transfer) error {
			d := day(t.At, t.Index)
			d.FirstTransfer, d.LastTransfer, h.Transfers = cmp.Or(d.FirstTransfer, t.Seq), t.Seq, t.Seq
			return nil
		},
		change: func(a *access.Audited) error {
			recent, h.Changes, r.index = append(recent[max(len(recent)+1-recentChanges, 0):], *a), a.Seq, max(r.index, a.Index)
			return nil
		},
	})
	if err == nil && (stated.CDRs > h.CDRs || stated.Transfers > h.Transfers || stated.Changes > 0 && len(recent) == 0 || stated.Changes > h.Changes) {
		err = fmt.Errorf("the history ends before the rows that %s counts: %w", manifestFile, ErrDamaged)
	}
	r.firstDay = slices.Min(append(slices.Collect(maps.Keys(days)), core.DayOf(h.At)))
	if !r.files.ByHand() { // all earlier rows have expired
		h.Horizon, h.Forgotten = r.firstDay, core.Hash{}
	}
	for _, d := range days {
		err = cmp.Or(err, r.add(core.RecordDay, d))
	}
	for i := range recent {
		err = cmp.Or(err, r.add(core.RecordAudited, &recent[i]))
	}
	return err
}

// add adds a record that repeats its key.
func (r *reader) add(kind table.Kind, record any) error {
	k := r.kinds[kind]
	k.record().Set(reflect.ValueOf(record).Elem())
	k.deriveKey()
	return r.keep(k)
}
