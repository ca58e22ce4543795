package repair

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// segment is a TCP segment that was received (RFC 9293 section 3.1).
type segment struct {
	from, to      uint16 // ports
	sequence, ack uint32
	flags         uint8
	window        uint16
	echo          uint32 // the newest of our timestamps that the peer has seen (RFC 7323 section 3.2)
	data          []byte
}

// The control bits of a segment.
const (
	flagFIN = 0x01
	flagSYN = 0x02
	flagRST = 0x04
	flagACK = 0x10
)

// The sizes of the fixed header and of the timestamp option in bytes, and the option kinds without a length field.
const (
	headerSize    = 20
	timestampSize = 10
	optionEnd     = 0
	optionPad     = 1
)

// parseSegment returns false if b is not a TCP segment. It cannot verify the checksum, which is incomplete in segments
// that come from the same machine.
func parseSegment(b []byte) (s segment, ok bool) {
	if len(b) < headerSize {
		return s, false
	}
	size, be := int(b[12]>>4)*4, binary.BigEndian
	if size < headerSize || size > len(b) {
		return s, false
	}
	s = segment{
		from: be.Uint16(b), to: be.Uint16(b[2:]), sequence: be.Uint32(b[4:]), ack: be.Uint32(b[8:]),
		flags: b[13], window: be.Uint16(b[14:]), data: b[size:],
	}
	for o := b[headerSize:size]; len(o) > 0 && o[0] != optionEnd; {
		if o[0] == optionPad {
			o = o[1:]
			continue
		}
		if len(o) < 2 || o[1] < 2 || int(o[1]) > len(o) {
			return s, false
		}
		if o[0] == unix.TCPOPT_TIMESTAMP && o[1] == timestampSize {
			s.echo = be.Uint32(o[6:])
		}
		o = o[o[1]:]
	}
	return s, true
}

// probe returns a segment that retransmits one byte that the peer has already acknowledged. The peer discards the byte
// and answers with its current sequence numbers (RFC 9293 section 3.10.7.4). An empty segment would not work: Linux
// answers empty segments only twice a second, and not at all if their timestamp is old.
func (d description) probe() []byte {
	be := binary.BigEndian
	b := make([]byte, headerSize)
	be.PutUint32(b[4:], d.send-2)
	be.PutUint32(b[8:], d.receive)
	be.PutUint16(b[14:], receiveWindow>>d.receiveScale)
	if d.options&optionTimestamps != 0 {
		b = append(b, optionPad, optionPad, unix.TCPOPT_TIMESTAMP, timestampSize)
		b = be.AppendUint32(be.AppendUint32(b, d.timestamp), 0)
	}
	b[12], b[13] = byte(len(b)/4)<<4, flagACK
	return addressed(append(b, 0), d.local, d.remote)
}

// addressed fills in the ports and the checksum of the segment b, and returns b.
func addressed(b []byte, local, remote netip.AddrPort) []byte {
	be := binary.BigEndian
	be.PutUint16(b, local.Port())
	be.PutUint16(b[2:], remote.Port())
	// The pseudo-headers of IPv4 and IPv6 have the same sum. The segment is padded to an even length.
	summed := slices.Concat(local.Addr().AsSlice(), remote.Addr().AsSlice(), []byte{0, unix.IPPROTO_TCP, 0, byte(len(b))}, b, make([]byte, len(b)%2))
	var sum uint32
	for word := range slices.Chunk(summed, 2) {
		sum += uint32(be.Uint16(word))
		sum = sum&0xffff + sum>>16
	}
	be.PutUint16(b[16:], ^uint16(sum))
	return b
}
