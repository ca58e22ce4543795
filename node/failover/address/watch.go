package address

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// maxFrame is the number of bytes read from each frame. A frame that claims an address fits completely; other frames
// may be truncated.
const maxFrame = 256

// watch is a packet socket on a network interface. It sends Ethernet frames, and receives the frames with which other
// hosts announce that they own an IP address.
type watch struct {
	file  *os.File // a packet socket
	index int
	mac   net.HardwareAddr
	buf   [maxFrame]byte
}

// openWatch opens a packet socket on the named interface. It needs CAP_NET_RAW.
func openWatch(name string) (*watch, error) {
	dev, err := net.InterfaceByName(name)
	if err != nil {
		return nil, fmt.Errorf("interface %s: %w", name, err)
	}
	if len(dev.HardwareAddr) != len(broadcast) {
		return nil, fmt.Errorf("interface %s has no Ethernet address", name)
	}
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("packet socket on %s: %w", name, err)
	}
	// Attach the packet filter before binding. Otherwise the socket would receive all traffic of the interface, instead
	// of only the packets in which another host may claim an IP address.
	if err = onlyClaims(fd); err == nil {
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: network(unix.ETH_P_ALL), Ifindex: dev.Index})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("packet socket on %s: %w", name, err), unix.Close(fd))
	}
	return &watch{file: os.NewFile(uintptr(fd), "packet "+name), index: dev.Index, mac: dev.HardwareAddr}, nil
}

// network converts a 16-bit number to network byte order by swapping its bytes.
func network(n uint16) uint16 { return n<<8 | n>>8 }

// onlyClaims attaches a classic BPF filter to fd that passes only ARP frames, neighbour solicitations and neighbour
// advertisements.
func onlyClaims(fd int) error {
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: 12}, // Ethernet type
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: etherARP, Jt: 6},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: etherIPv6, Jf: 6},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: etherSize + 6}, // IPv6 next header
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: icmpv6, Jf: 4},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: etherSize + ipv6Size}, // ICMPv6 type
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: ndSolicit, Jt: 1},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: ndAdvert, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: maxFrame},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
	}
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
		&unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
}

func (w *watch) send(frame []byte) error {
	raw, err := w.file.SyscallConn()
	if err != nil {
		return err
	}
	var sent error
	err = raw.Write(func(fd uintptr) bool {
		sent = unix.Sendto(int(fd), frame, 0, &unix.SockaddrLinklayer{Ifindex: w.index, Halen: uint8(len(broadcast))})
		return !errors.Is(sent, unix.EAGAIN)
	})
	return errors.Join(err, sent)
}

// claimed waits for another host on the LAN to announce that it has the given IP address, and returns that host's MAC
// address. It returns nil if the timeout elapses or ctx ends first.
func (w *watch) claimed(ctx context.Context, ip netip.Addr, d time.Duration) net.HardwareAddr {
	mac, _ := w.await(ctx, ip, d)
	return mac
}

// await listens for up to d for another host to announce that it has the address ip. It also listens for address probes
// that signal one of the given intents (takeover or standby). It returns the other host's MAC address and the intent of
// the probe. The intent is zero for an announcement.
func (w *watch) await(ctx context.Context, ip netip.Addr, d time.Duration, intents ...intent) (net.HardwareAddr, intent) {
	stop := context.AfterFunc(ctx, func() { w.file.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	if err := w.file.SetReadDeadline(time.Now().Add(d)); err != nil || ctx.Err() != nil {
		return nil, intent{}
	}
	for {
		n, err := w.file.Read(w.buf[:])
		if err != nil {
			return nil, intent{}
		}
		whose, mac, ok := claim(w.buf[:n])
		if ok && whose == ip && !bytes.Equal(mac, w.mac) {
			return bytes.Clone(mac), intent{}
		}
		for _, why := range intents {
			if mac := probedBy(w.buf[:n], ip, why); mac != nil && !bytes.Equal(mac, w.mac) {
				return bytes.Clone(mac), why
			}
		}
	}
}

func (w *watch) close() { w.file.Close() }
