package calls

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Delta describes a call's two dialogs and its media state as changes to the call's record, which already holds most of
// their bytes. It is valid from [core.LevelDeltas].
//
// It begins with the lengths of the three parts and the CRC-32 of their bytes. Each part then alternates between new
// bytes and a range of its base (see [Call.bases]). If the record has changed since the sender read it, the checksum
// fails. The command is then rejected with Outdated and changes nothing, and the sender repeats it without a Delta.
type Delta []byte

const (
	// maxDelta leaves room for the lengths and the checksum. A range is always shorter than the bytes that it replaces.
	maxDelta = 2*MaxDialog + MaxMedia + 64
	// minRange is the length of the shortest range.
	minRange = 12
	// These constants define the multiplicative hash with which ranges are found.
	slotBits, goldenRatio = 10, 0x9e3779b97f4a7c15
)

func addDelta(x *wire.Extra, number uint16, d *Delta) {
	wire.AddIf(x, number, d, func(d *Delta) bool { return len(*d) > 0 }, func(c *wire.Codec, d *Delta) { c.Bytes((*[]byte)(d), maxDelta) })
}

// bases returns what a Delta refers to. The caller's first dialog repeats much of its INVITE, and the callee's first
// dialog holds an SDP that is derived from the offer.
func (c *Call) bases() [3][]byte {
	bases := [3][]byte{c.DialogA, c.DialogB, c.Media}
	if len(c.DialogA) == 0 {
		bases[0] = c.Invite
	}
	if len(c.DialogB) == 0 {
		bases[1] = c.Offer
	}
	return bases
}

// Delta returns the given dialogs and media state as changes to the call. An empty part stays unchanged.
func (c *Call) Delta(dialogA, dialogB, media []byte) Delta {
	parts, sum := [3][]byte{dialogA, dialogB, media}, uint32(0)
	delta := make([]byte, 0, 1024) // stays on the stack
	for _, part := range parts {
		delta, sum = binary.AppendUvarint(delta, uint64(len(part))), crc32.Update(sum, crc32.IEEETable, part)
	}
	delta = binary.BigEndian.AppendUint32(delta, sum)
	for i, base := range c.bases() {
		delta = appendChanges(delta, base, parts[i])
	}
	return bytes.Clone(delta)
}

// appendChanges describes part by the ranges of base that it contains, and the bytes between them. Its work is linear in
// both lengths, although the text comes from the call's peers.
func appendChanges(delta, base, part []byte) []byte {
	const word, stride = 8, minRange - 8 // each range of minRange bytes has a word that begins at a multiple of stride
	slot := func(b []byte) uint64 { return binary.LittleEndian.Uint64(b) * goldenRatio >> (64 - slotBits) }
	var places [1 << slotBits]int32 // the first place in base with that hash, from which a range can extend furthest
	for from := len(base)/stride*stride - word; from >= 0; from -= stride {
		places[slot(base[from:])] = int32(from)
	}
	appendNew := func(b []byte) { delta = append(binary.AppendUvarint(delta, uint64(len(b))), b...) }
	for at := 0; at+word <= len(part) && len(base) >= minRange; at++ {
		start, from := at, int(places[slot(part[at:])])
		if !bytes.Equal(part[start:start+word], base[from:from+word]) {
			continue
		}
		end, to := start+word, from+word
		for start > 0 && from > 0 && part[start-1] == base[from-1] {
			start, from = start-1, from-1
		}
		for end < len(part) && to < len(base) && part[end] == base[to] {
			end, to = end+1, to+1
		}
		if to-from >= minRange {
			appendNew(part[:start])
			delta = binary.AppendUvarint(binary.AppendUvarint(delta, uint64(from)), uint64(to-from))
			part, at = part[end:], -1
		}
	}
	if len(part) > 0 {
		appendNew(part)
	}
	return delta
}

// expand returns the dialogs and the media state that a command brings, either whole or as a Delta. It returns false if
// the Delta does not fit the call.
func (s *State) expand(c *Call, d Delta, dialogA, dialogB, media []byte) (parts [3][]byte, ok bool) {
	if len(d) == 0 {
		return [3][]byte{dialogA, dialogB, media}, true
	}
	var sizes [3]uint32
	var sum [4]byte
	in := wire.Decoder(d)
	for i := range sizes {
		in.U32(&sizes[i])
	}
	in.Fixed(sum[:])
	if !s.env.Since(core.LevelDeltas) || max(sizes[0], sizes[1]) > MaxDialog || sizes[2] > MaxMedia {
		return parts, false
	}
	all := make([]byte, sizes[0]+sizes[1]+sizes[2])
	rest := all
	for i, base := range c.bases() {
		if n := sizes[i]; n > 0 {
			parts[i], rest = rest[:n:n], rest[n:]
			readChanges(in, base, parts[i])
		}
	}
	return parts, in.Finish() == nil && crc32.ChecksumIEEE(all) == binary.BigEndian.Uint32(sum[:])
}

// readChanges fills part from the output of appendChanges.
func readChanges(in *wire.Codec, base, part []byte) {
	for len(part) > 0 && in.Err() == nil {
		var fresh []byte
		in.Borrow(&fresh, len(part))
		if part = part[copy(part, fresh):]; len(part) == 0 {
			return
		}
		var from, n uint32
		in.U32(&from)
		if in.U32(&n); uint64(from)+uint64(n) > uint64(len(base)) {
			in.Fail("a range ends behind its base")
			return
		}
		part = part[copy(part, base[from:from+n]):]
	}
}
