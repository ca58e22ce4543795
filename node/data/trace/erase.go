package trace

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"slices"

	"github.com/klauspost/compress/zstd"

	"tandem/fsm/cdrs"
)

// Calls is a set of calls whose messages are erased. The zero value is an empty set.
type Calls struct {
	indexed       map[uint32]bool // the keys to look up in the indexes
	ids, prefixes map[uint64]bool // see [cdrs.CallKey]
}

// Add adds a call, given the [cdrs.CallKey] of its inbound Call-ID and the prefix of its outbound Call-IDs.
func (c *Calls) Add(inbound uint64, prefix string) {
	if c.indexed == nil {
		c.indexed, c.ids, c.prefixes = map[uint32]bool{}, map[uint64]bool{}, map[uint64]bool{}
	}
	outbound := cdrs.CallKey([]byte(prefix))
	c.ids[inbound], c.prefixes[outbound] = true, true
	c.indexed[uint32(inbound>>32)&^offsetFlag], c.indexed[keyOf([]byte(prefix))] = true, true
}

func (c *Calls) has(r record) bool {
	id := callIDOf(r[header:])
	prefix := id[:min(len(id), indexedPrefix)]
	return c.indexed[keyOf(id)] && c.ids[cdrs.CallKey(id)] || c.indexed[keyOf(prefix)] && c.prefixes[cdrs.CallKey(prefix)]
}

// Erase removes the messages of some calls from the memory and from the files, and keeps all other messages. It can be
// repeated after an error.
func (s *Store) Erase(ctx context.Context, calls *Calls) error {
	for i := range s.stripes {
		s.stripes[i].erase(calls)
	}
	files, err := s.currentFiles(ctx) // waits for a Save that has taken messages from the memory
	if err != nil {
		return err
	}
	decoder, errDecoder := newDecoder()
	// A better compression than that of Save makes sure that the rest of a block fits into the block's place.
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(maxBlockBytes), zstd.WithZeroFrames(true))
	if err := cmp.Or(errDecoder, err); err != nil {
		return err
	}
	defer decoder.Close()
	for _, f := range files {
		if err := unlessMissing(f.erase(ctx, decoder, encoder, calls)); err != nil { // a file may expire meanwhile
			return fmt.Errorf("trace file %s: %w", f.path, err)
		}
	}
	return nil
}

// erase blanks the records of the calls. Their time becomes negative, so they are neither found nor saved.
func (s *stripe) erase(calls *Calls) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.newest(s.filled) {
		if calls.has(r) {
			clear(r[4:])
			binary.BigEndian.PutUint64(r[4:], math.MaxUint64)
		}
	}
}

// erase overwrites each block that has messages of the calls with a shorter block and zeros. No offset changes, so the
// index stays valid, and Save can append to the file meanwhile. A damaged block is overwritten completely.
func (f *file) erase(ctx context.Context, decoder *zstd.Decoder, encoder *zstd.Encoder, calls *Calls) error {
	offsets, err := f.offsetsOf(func(key uint32) bool { return calls.indexed[key] })
	if err != nil || len(offsets) == 0 {
		return err
	}
	out, err := os.OpenFile(f.path+blocksSuffix, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer out.Close()
	for _, offset := range offsets {
		old, err := packedAt(out, offset)
		if err != nil && !isDamage(err) || ctx.Err() != nil {
			return cmp.Or(ctx.Err(), err)
		} else if err != nil {
			continue // the block's extent is unknown, so nobody can read it
		}
		plain, err := decoder.DecodeAll(old, nil)
		var kept []byte
		for r := range records(plain) {
			if err == nil && !calls.has(r) {
				kept = append(kept, r...)
			}
		}
		if err == nil && len(kept) == len(plain) {
			continue
		}
		packed := encoder.EncodeAll(kept, nil)
		if len(packed) > len(old) {
			packed = encoder.EncodeAll(nil, nil)
		}
		block := slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(len(packed))), packed, make([]byte, max(len(old)-len(packed), 0)))
		if _, err := out.WriteAt(block[:4+len(old)], offset); err != nil {
			return err
		}
	}
	return out.Sync()
}
