//go:build e2e

package aws

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

// seal writes the Internet checksum of prefix and b into b at an offset, and returns b.
func seal(b []byte, at int, prefix ...byte) []byte {
	sum := 0
	for word := range slices.Chunk(slices.Concat(prefix, b), 2) {
		sum += int(binary.BigEndian.Uint16(word))
	}
	binary.BigEndian.PutUint16(b[at:], ^uint16(sum%0xffff))
	return b
}

// packet builds an IPv4 packet of the named kind. Its header has options.
func packet(kind string, from, to netip.Addr) []byte {
	addresses, body := slices.Concat(from.AsSlice(), to.AsSlice()), append(make([]byte, 20), "data"...)
	var protocol, offset byte = unix.IPPROTO_UDP, 0
	switch kind {
	case "UDP":
		seal(body, 6, append(addresses, 0, protocol, 0, 24)...)
	case "TCP":
		protocol = unix.IPPROTO_TCP
		seal(body, 16, append(addresses, 0, protocol, 0, 24)...)
	case "later fragment":
		offset, body = 9, bytes.Repeat([]byte{7}, 24)
	case "ICMP error":
		protocol, body = unix.IPPROTO_ICMP, seal(append([]byte{3, 4, 0, 0, 0, 0, 5, 0}, packet("UDP without checksum", to, from)...), 2)
	}
	header := slices.Concat([]byte{0x46, 0, 0, byte(24 + len(body)), 0, 1, 0, offset, 64, protocol, 0, 0}, addresses, []byte{1, 1, 1, 0})
	return append(seal(header, ipChecksum), body...)
}

// TestTranslation runs the programs in the kernel. The namespace lab cannot replace it, because virtual interfaces do
// not verify checksums.
func TestTranslation(t *testing.T) {
	private, public, peer := netip.MustParseAddr("10.0.0.200"), netip.MustParseAddr("203.0.113.221"), netip.MustParseAddr("192.0.2.2")
	ethernet := append(make([]byte, 12), 8, 0)
	for _, kind := range []string{"UDP", "UDP without checksum", "TCP", "later fragment", "ICMP error"} {
		for _, tt := range []struct {
			field    int32
			from, to netip.Addr
			in, want []byte
		}{
			{ipDestination, private, public, packet(kind, peer, private), packet(kind, peer, public)},
			{ipSource, public, private, packet(kind, public, peer), packet(kind, private, peer)},
			{ipSource, public, private, packet(kind, peer, public), packet(kind, peer, public)},
		} {
			program, err := load(rewrite(tt.field, tt.from, tt.to))
			if err != nil {
				t.Fatal(err)
			}
			result, got, err := program.Test(slices.Concat(ethernet, tt.in))
			program.Close()
			if want := slices.Concat(ethernet, tt.want); err != nil || int32(result) != -1 || !bytes.Equal(got, want) {
				t.Errorf("%s, field %d: result %d, %v\n got %x\nwant %x", kind, tt.field, result, err, got, want)
			}
		}
	}
}
