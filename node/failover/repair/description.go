package repair

import (
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"tandem/cluster/wire"
)

// description is the content of a saved connection. It holds the connection's fixed parameters, and its sequence
// numbers at the time of saving. These old numbers are enough to ask the peer for the current numbers.
type description struct {
	local, remote            netip.AddrPort
	send, receive, timestamp uint32 // the sequence numbers and our timestamp at the time of saving
	mss                      uint16 // maximum segment size in bytes
	options                  uint8  // optionTimestamps and optionSACK
	sendScale, receiveScale  uint8  // window scales (RFC 7323 section 2)
	service                  uint8  // IP type of service or traffic class
}

// The bits of tcpi_options in linux/tcp.h.
const (
	optionTimestamps = 1
	optionSACK       = 2
	optionScale      = 4
)

// The limits of the values in a description. The segment size limits come from Linux, and the window scale limit comes
// from RFC 7323 section 2.3.
const (
	minMSS   = 88
	maxMSS   = 32767
	maxScale = 14
)

// version is the first byte of an encoded description.
const version = 1

// errDescription means that the argument of Restore is not a result of Save.
var errDescription = errors.New("invalid description of a TCP connection")

func (d *description) fields(c *wire.Codec) {
	v := uint8(version)
	if c.U8(&v); v != version {
		c.Fail("unknown version %d", v)
	}
	for _, a := range []*netip.AddrPort{&d.local, &d.remote} {
		ip, port := a.Addr().AsSlice(), a.Port()
		c.Bytes(&ip, 16)
		c.U16(&port)
		addr, _ := netip.AddrFromSlice(ip) // decode rejects an invalid address
		*a = netip.AddrPortFrom(addr, port)
	}
	c.U32(&d.send)
	c.U32(&d.receive)
	c.U32(&d.timestamp)
	c.U16(&d.mss)
	for _, b := range []*uint8{&d.options, &d.sendScale, &d.receiveScale, &d.service} {
		c.U8(b)
	}
}

func (d description) encode() []byte {
	c := wire.Encoder(nil)
	d.fields(c)
	return c.Buffer()
}

func decode(saved []byte) (d description, err error) {
	c := wire.Decoder(saved)
	d.fields(c)
	if err := c.Finish(); err != nil {
		return d, fmt.Errorf("%w: %w", errDescription, err)
	}
	if !movable(d.local) || !movable(d.remote) || d.local == d.remote || d.local.Addr().Is4() != d.remote.Addr().Is4() ||
		d.mss < minMSS || d.mss > maxMSS || max(d.sendScale, d.receiveScale) > maxScale {
		return d, errDescription
	}
	return d, nil
}

// movable reports whether a connection with this address can move. A connection with a link-local IPv6 address cannot
// move, because the zone has no meaning on another host.
func movable(a netip.AddrPort) bool {
	ip := a.Addr()
	return a.Port() != 0 && !ip.Is4In6() && (ip.IsGlobalUnicast() || ip.IsLoopback() || ip.Is4() && ip.IsLinkLocalUnicast())
}

// serviceOption returns the socket option for the type of service.
func (d description) serviceOption() (level, option int) {
	if d.local.Addr().Is4() {
		return unix.IPPROTO_IP, unix.IP_TOS
	}
	return unix.IPPROTO_IPV6, unix.IPV6_TCLASS
}

// read fills in everything but the addresses from a socket in repair mode.
func (d *description) read(fd int) error {
	var errs []error
	get := func(level, option int) uint32 {
		v, err := unix.GetsockoptInt(fd, level, option)
		errs = append(errs, err)
		return uint32(v)
	}
	sequence := func(queue int) uint32 {
		errs = append(errs, setTCP(fd, unix.TCP_REPAIR_QUEUE, queue))
		return get(unix.IPPROTO_TCP, unix.TCP_QUEUE_SEQ)
	}
	d.send, d.receive = sequence(sendQueue), sequence(receiveQueue)
	errs = append(errs, setTCP(fd, unix.TCP_REPAIR_QUEUE, noQueue))
	unacknowledged, err := unix.IoctlGetUint32(fd, unix.SIOCOUTQ)
	d.send -= unacknowledged
	d.timestamp = get(unix.IPPROTO_TCP, unix.TCP_TIMESTAMP)
	d.service = uint8(get(d.serviceOption()))
	d.mss = uint16(min(max(get(unix.IPPROTO_TCP, unix.TCP_MAXSEG), minMSS), maxMSS))
	info, infoErr := readInfo(fd)
	d.options = info.options & (optionTimestamps | optionSACK)
	if info.options&optionScale != 0 {
		d.sendScale, d.receiveScale = info.scales&15, info.scales>>4
	}
	return errors.Join(append(errs, err, infoErr)...)
}
