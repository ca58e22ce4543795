package trace

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net/netip"
)

// Constants of the capture file format (draft-ietf-opsawg-pcap). Files are little-endian, with microsecond timestamps.
const (
	pcapMagic   = 0xa1b2c3d4
	linkRaw     = 101 // packets begin with an IP header
	maxSnapshot = 1 << 18
)

// PCAP writes the messages as a capture file. Each SIP message becomes one UDP datagram, even if it used a stream
// transport, because the trace holds messages rather than TCP segments. Each H.323 message becomes one TCP segment with
// made-up sequence numbers, because analysers expect H.323 only on TCP.
func PCAP(w io.Writer, messages []Message) error {
	out := bufio.NewWriter(w)
	head := binary.LittleEndian.AppendUint32(nil, pcapMagic)
	head = binary.LittleEndian.AppendUint16(head, 2)
	head = binary.LittleEndian.AppendUint16(head, 4)
	head = append(head, make([]byte, 8)...)
	head = binary.LittleEndian.AppendUint32(head, maxSnapshot)
	head = binary.LittleEndian.AppendUint32(head, linkRaw)
	if _, err := out.Write(head); err != nil {
		return fmt.Errorf("write capture: %w", err)
	}
	sent := map[flow]uint32{}
	for i := range messages {
		m := &messages[i]
		packet := datagram(m)
		if m.isH323() {
			packet = segment(m, sent)
		}
		record := binary.LittleEndian.AppendUint32(nil, uint32(m.At.Unix()))
		record = binary.LittleEndian.AppendUint32(record, uint32(m.At.Nanosecond()/1000))
		record = binary.LittleEndian.AppendUint32(record, uint32(len(packet)))
		record = binary.LittleEndian.AppendUint32(record, uint32(len(packet)))
		if _, err := out.Write(append(record, packet...)); err != nil {
			return fmt.Errorf("write capture: %w", err)
		}
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("write capture: %w", err)
	}
	return nil
}

// The IP protocol numbers of TCP and UDP.
const protocolTCP, protocolUDP = 6, 17

// datagram prepends IP and UDP headers to a message (RFC 768).
func datagram(m *Message) []byte {
	from, to := ends(m)
	const udpHeader, checksumAt = 8, 6
	udp := binary.BigEndian.AppendUint16(nil, from.Port())
	udp = binary.BigEndian.AppendUint16(udp, to.Port())
	udp = binary.BigEndian.AppendUint16(udp, uint16(udpHeader+len(m.Raw)))
	udp = append(udp, 0, 0)
	return inIP(from.Addr(), to.Addr(), protocolUDP, append(udp, m.Raw...), checksumAt)
}

// flow is one direction of a TCP connection.
type flow struct{ from, to netip.AddrPort }

// segment prepends IP and TCP headers to a message (RFC 9293 section 3.1). It adds the length of the message to the
// number of bytes that its flow has sent.
func segment(m *Message, sent map[flow]uint32) []byte {
	from, to := ends(m)
	const fiveWords, pushAndAck, checksumAt = 0x50, 0x18, 16
	tcp := binary.BigEndian.AppendUint16(nil, from.Port())
	tcp = binary.BigEndian.AppendUint16(tcp, to.Port())
	tcp = binary.BigEndian.AppendUint32(tcp, 1+sent[flow{from, to}])
	tcp = binary.BigEndian.AppendUint32(tcp, 1+sent[flow{to, from}])
	tcp = append(tcp, fiveWords, pushAndAck, 0xff, 0xff, 0, 0, 0, 0) // then the window, checksum and urgent pointer
	sent[flow{from, to}] += uint32(len(m.Raw))
	return inIP(from.Addr(), to.Addr(), protocolTCP, append(tcp, m.Raw...), checksumAt)
}

// inIP prepends an IP header to a UDP datagram or TCP segment, and writes the checksum at the given offset. The UDP
// checksum is omitted for IPv4, as RFC 768 allows, but is mandatory for IPv6.
func inIP(from, to netip.Addr, protocol byte, body []byte, checksumAt int) []byte {
	var ip, addresses []byte
	v4 := from.Is4() && to.Is4()
	if v4 {
		addresses = append(from.AsSlice(), to.AsSlice()...)
		ip = append([]byte{0x45, 0, 0, 0, 0, 0, 0, 0, 64, protocol, 0, 0}, addresses...)
		binary.BigEndian.PutUint16(ip[2:], uint16(len(ip)+len(body)))
		binary.BigEndian.PutUint16(ip[10:], ^sum(0, ip))
	} else {
		src, dst := from.As16(), to.As16()
		addresses = append(src[:], dst[:]...)
		ip = append([]byte{0x60, 0, 0, 0, 0, 0, protocol, 64}, addresses...)
		binary.BigEndian.PutUint16(ip[4:], uint16(len(body)))
	}
	if !v4 || protocol == protocolTCP {
		pseudo := sum(uint32(len(body))+uint32(protocol), addresses)
		binary.BigEndian.PutUint16(body[checksumAt:], ^sum(uint32(pseudo), body))
	}
	return append(ip, body...)
}

// sum adds b to total using the ones' complement sum of RFC 1071.
func sum(total uint32, b []byte) uint16 {
	for ; len(b) > 1; b = b[2:] {
		total += uint32(binary.BigEndian.Uint16(b))
	}
	if len(b) == 1 {
		total += uint32(b[0]) << 8
	}
	for total > 0xffff {
		total = total>>16 + total&0xffff
	}
	return uint16(total)
}
