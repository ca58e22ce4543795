package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/klauspost/compress/gzip"

	"tandem/cluster"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/node/data/original"
)

// piece is the content of a piece of the log.
type piece struct {
	label
	entries []cluster.Entry
	digest  original.Digest // zero in a piece that version 0.1.0 wrote
}

// label says which cluster has written a piece. Pieces of feature level 1 have none.
type label struct {
	Place
	written core.Time // by the node's wall clock, which a rollback does not set back
}

// Place is a cluster's position in its own log.
type Place struct {
	Branches core.Ancestry
	Cursor   uint64 // the committed cursor of the backup sink
}

// Fields implements [core.Encodable].
func (l *label) Fields(c *wire.Codec) {
	wire.Slice(c, (*[]core.Branch)(&l.Branches), core.MaxBranches, core.WireEach[core.Branch])
	c.Uint(&l.Cursor)
	wire.Int(c, &l.written)
	c.Extra().End()
}

// chainSum returns the hash that a piece with the given frames has in the chain. It is never zero.
func chainSum(prev uint64, frames []byte) uint64 {
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64(nil, prev))
	h.Write(frames)
	return max(binary.BigEndian.Uint64(h.Sum(nil)), 1)
}

// packPiece compresses the frames of a piece of the log. The digest goes into the extra field of the gzip header (RFC 1952
// section 2.3.1.1), which version 0.1.0 ignores.
func packPiece(frames []byte, digest *original.Digest) ([]byte, error) {
	var packed bytes.Buffer
	packer, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // the level is valid
	data := core.Encode(nil, digest)
	packer.Extra = append(binary.LittleEndian.AppendUint16([]byte(digestField), uint16(len(data))), data...)
	_, err := packer.Write(frames)
	err = errors.Join(err, packer.Close())
	return packed.Bytes(), err
}

// digestField identifies the digest in a gzip header. Two bytes with the digest's length follow it.
const digestField = "Td"

// readPiece downloads and verifies a piece.
func (r Repository) readPiece(ctx context.Context, o Object) (p piece, _ error) {
	key, err := keyNamed(r.Keys(), o.key)
	if err != nil {
		return p, err
	}
	packed, err := r.get(ctx, r.name(o), key)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %w", ErrGap, err)
	}
	if err != nil {
		return p, err
	}
	if err := p.unpack(o, packed); err != nil {
		return p, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return p, nil
}

func (p *piece) unpack(o Object, packed []byte) error {
	plain, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return err
	}
	if len(plain.Extra) > len(digestField)+2 {
		err = core.Decode(plain.Extra[len(digestField)+2:], &p.digest)
	}
	content, errContent := io.ReadAll(plain)
	if err := cmp.Or(err, errContent); err != nil {
		return err
	}
	if o.Branch != 0 && chainSum(o.prev, content) != o.sum {
		return errors.New("it does not have the hash in its name")
	}
	for frames := wire.NewReader(bytes.NewReader(content), version); ; {
		var e cluster.Entry
		switch f, failed := frames.Next(); {
		case errors.Is(failed, io.EOF):
			return nil
		case failed != nil:
			return failed
		case f.Kind == frameLabel:
			err = core.Decode(f.Payload, &p.label)
		default:
			err = core.Decode(bytes.Clone(f.Payload), &e)
			p.entries = append(p.entries, e)
		}
		if err != nil {
			return err
		}
	}
}

// Replay passes the log entries that follow a base of a period to apply, up to and including the time until.
// Before the entries of each piece, it passes the piece's digest to expect, which may be nil. It returns their errors as
// they are. If a piece cannot be read, the error wraps [ErrUnavailable] or is a [*Break].
func (r Repository) Replay(ctx context.Context, p Period, base Object, until core.Time, expect func(*original.Digest) error, apply func(cluster.Entry) error) error {
	index, reached := base.Last, base.At
	for _, o := range p.Log {
		if o.Last <= index || reached >= until {
			continue
		}
		content, err := r.readPiece(ctx, o)
		if errors.Is(err, ErrUnavailable) {
			return err
		} else if err != nil {
			return &Break{Reached: reached, Stored: p.To, Err: fmt.Errorf("%s: %w", r.name(o), err)}
		}
		if expect != nil {
			if err := expect(&content.digest); err != nil {
				return err
			}
		}
		for _, e := range content.entries {
			if core.Time(e.At) > until {
				return nil
			}
			if e.Index <= index {
				continue
			}
			if err := apply(e); err != nil {
				return err
			}
		}
		index, reached = o.Last, o.At
	}
	return nil
}
