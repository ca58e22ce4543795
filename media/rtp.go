package media

import (
	"encoding/binary"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

// Sizes in bytes. The relay carries packets of about the size of an Ethernet frame; longer packets are not voice.
const (
	maxPacket  = 2000 // longest relayed datagram
	rtpHeader  = 12   // RFC 3550 section 5.1, without CSRCs and extension
	rtcpHeader = 8    // RFC 3550 section 6.4: common header and sender
)

// rtpVersion is the version of RTP (RFC 3550 section 5.1).
const rtpVersion = 2

// maxExtensions is the maximum number of RTP header extension elements whose memory is kept for parsing the next
// packet. The one-byte form has only 14 IDs (RFC 8285 section 4.2), but a hostile packet can hold 1,000 elements, which
// take 32 KB when parsed.
const maxExtensions = 16

// isRTCP distinguishes RTCP from RTP on a shared port (RFC 5761 section 4). In RTP, the RTCP packet types 192 to 223
// would mean the payload types 64 to 95 with the marker bit set.
func isRTCP(b []byte) bool {
	var h rtcp.Header
	return len(b) >= rtcpHeader && h.Unmarshal(b) == nil && h.Type >= 192 && h.Type <= 223
}

// rtcpSender returns the SSRC that follows the common header of an RTCP packet. pion/rtcp reads it only together with
// the rest of the packet, which SRTCP encrypts (RFC 3711 section 3.4).
func rtcpSender(b []byte) uint32 { return binary.BigEndian.Uint32(b[4:]) }

// parseRTP reads b into p and reports whether b is a complete RTP packet. Afterwards p refers to the bytes of b.
// Reading a valid packet into a reused p does not allocate.
func parseRTP(p *rtp.Packet, b []byte) bool {
	valid := len(b) >= rtpHeader && p.Unmarshal(b) == nil && p.Version == rtpVersion
	trimExtensions(&p.Header)
	return valid
}

// trimExtensions discards the parsed RTP header extensions if there are too many, to free their memory. This is safe
// because the relay never reads them.
func trimExtensions(h *rtp.Header) {
	if cap(h.Extensions) > maxExtensions {
		h.Extensions = nil
	}
}

// rewriteRTP writes the marker, payload type, sequence number, timestamp and SSRC of h into the packet b. It leaves the
// CSRCs and the extension as they are, because marshalling the extension again could change its length.
func rewriteRTP(b []byte, h *rtp.Header) {
	fixed, first := *h, b[0] // the first byte announces the CSRCs, the extension and the padding
	fixed.CSRC, fixed.Extension = nil, false
	fixed.MarshalTo(b) // cannot fail, because b holds at least the fixed header
	b[0] = first
}
