package cdr

import (
	"context"
	"encoding/binary"
	"sync"

	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/original"
	"tandem/node/data/segment"
)

// rowsOf hides a [stream] from the packages that import the store (CONTRIBUTING.md, "Generic types").
type rowsOf[T any] interface {
	sealer
	write(rows []T) error
	keepLatest(rows []T, stored uint64) (unused []T)
	scan(ctx context.Context, sel selection, visit func(*T) error) error
	collect(ctx context.Context, span Span, limit int) ([]T, error)
	page(ctx context.Context, sel selection, limit int, match func(*T) bool) (rows []T, next uint64, _ error)
	tailParts(add func([]original.Row, *T) []original.Row) []original.Part
}

// stream writes, scans and seals rows of type T. Its functions are all that differs between the three streams.
type stream[T any] struct {
	store  *Store
	id     history.Stream
	format func(core.Serials) *segment.Format[T]
	fields func(*T, *wire.Codec)
	header func(*T) header
	edit   func(*history.Edit, *T) (recount bool)
	// newCheck returns a function that verifies consecutive unsealed rows.
	newCheck func(first uint64) func(*T) bool
	// identity appends the bytes by which two nodes compare a row.
	identity func(dst []byte, r *T) []byte

	frames []byte // reused by write; guarded by the tail's mutex for writing

	mu     sync.Mutex       // guards the fields below
	recent []cachedGroup[T] // most recently used last
	latest []T              // the consecutive rows that were written last; nil while a scan reads them
}

// header holds what the store needs to know about a row.
type header struct {
	seq           uint64
	filed, booked core.Time
	link          core.Hash
	uncharged     bool
	derived       string // text that a search must find although the row's encoding lacks it
}

func (s *Store) addStreams() {
	s.cdrs = &stream[cdrs.CDR]{
		store: s, id: history.CDRs, format: segment.CDRs, fields: (*cdrs.CDR).Fields, edit: (*history.Edit).CDR,
		newCheck: s.checkChain,
		identity: func(dst []byte, r *cdrs.CDR) []byte { return core.Encode(dst, r) },
		header: func(r *cdrs.CDR) header {
			h := header{seq: r.Seq, filed: r.Filed(), booked: r.At, link: r.Link, uncharged: r.Uncharged()}
			if caller, callee := r.Numbers(); caller != r.Caller || callee != r.Callee {
				h.derived = caller + " " + callee
			}
			return h
		},
	}
	s.transfers = &stream[ledger.Transfer]{
		store: s, id: history.Transfers, format: segment.Transfers, fields: (*ledger.Transfer).Fields, edit: (*history.Edit).Transfer,
		newCheck: uncheckedRows[ledger.Transfer],
		identity: func(dst []byte, t *ledger.Transfer) []byte { return core.Encode(dst, t) },
		header:   func(t *ledger.Transfer) header { return header{seq: t.Seq, filed: t.At, booked: t.At} },
	}
	s.changes = &stream[access.Audited]{
		store: s, id: history.Audit, format: segment.Audit, fields: (*access.Audited).Fields, edit: (*history.Edit).Change,
		newCheck: uncheckedRows[access.Audited],
		// One node may have copied an entry from the state after it was erased there. The hash is the same.
		identity: func(dst []byte, a *access.Audited) []byte { return append(dst, new(a.Hash())[:]...) },
		header:   func(a *access.Audited) header { return header{seq: a.Seq, filed: a.At, booked: a.At} },
	}
	s.sealers = [...]sealer{s.cdrs, s.transfers, s.changes}
}

// keptFrameBytes is the size of the largest write buffer that is kept for reuse. It is enough for maxLinger CDRs.
const keptFrameBytes = 1 << 20

// write appends those rows to the tail that the node does not have yet.
func (st *stream[T]) write(rows []T) error {
	if len(rows) == 0 {
		return nil
	}
	t := st.store.tails[st.id]
	t.writing.Lock()
	defer t.writing.Unlock()
	held := spans(st.store.Settled(st.id))
	frames, c := st.frames[:0], wire.ClippingEncoder(nil)
	for i := range rows {
		h := st.header(&rows[i])
		if held.has(h.seq) {
			continue
		}
		c.Reset(binary.BigEndian.AppendUint64(c.Buffer()[:0], h.seq))
		h.fields(c)
		if st.fields(&rows[i], c); c.Err() != nil {
			return c.Err()
		}
		if frames = wire.AppendFrame(frames, tailVersion, tailKind, c.Buffer()); len(frames) >= tailFileBytes {
			if err := t.append(frames); err != nil {
				return err
			}
			frames = frames[:0]
		}
	}
	if cap(frames) <= keptFrameBytes {
		st.frames = frames
	}
	return t.append(frames)
}

// fields encodes or decodes what precedes a row in the tail, so that a search need not decode most rows.
func (h *header) fields(c *wire.Codec) {
	wire.Int(c, &h.filed)
	c.String(&h.derived, 2*core.MaxNumber+1)
}
