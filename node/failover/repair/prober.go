package repair

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// prober is the raw socket of one local address. It sends the probes of all connections that are being restored on the
// address, and receives a copy of each TCP segment for the address. It exists only while it is needed.
type prober struct {
	ip       netip.Addr
	raw      *net.IPConn
	here     chan struct{} // closed when the address is on this host
	learners map[ends]*learner
	stop     context.CancelFunc
	running  sync.WaitGroup
}

// ends identifies a connection among those of one local address.
type ends struct {
	port   uint16
	remote netip.AddrPort
}

func (l *learner) ends() ends { return ends{l.d.local.Port(), l.d.remote} }

const (
	// proberBuffer is the size of a prober's receive buffer in bytes. It holds the answers of about 20,000 peers. If an
	// answer is dropped, the probe is repeated.
	proberBuffer = 8 << 20
	// addressPoll is how often a prober checks whether its address has arrived.
	addressPoll = 5 * time.Millisecond
)

// join registers l with the prober of its connection's local address. It starts that prober if necessary.
func (k *Manager) join(l *learner) (*prober, error) {
	k.probing.Lock()
	defer k.probing.Unlock()
	ip := l.d.local.Addr()
	p := k.probers[ip]
	if p == nil {
		raw, err := listenRaw(ip)
		if err != nil {
			return nil, needs("CAP_NET_RAW", err)
		}
		ctx, stop := context.WithCancel(context.Background())
		p = &prober{ip: ip, raw: raw, here: make(chan struct{}), learners: map[ends]*learner{}, stop: stop}
		p.running.Go(func() { p.mark(ctx) })
		p.running.Go(func() { p.awaitAddress(ctx) })
		p.running.Go(func() { p.receive(&k.probing) })
		if k.probers == nil {
			k.probers = map[netip.Addr]*prober{}
		}
		k.probers[ip] = p
	}
	p.learners[l.ends()] = l
	return p, nil
}

// mark makes restoring return true until ctx ends. It retries, because an earlier prober may still have the name.
func (p *prober) mark(ctx context.Context) {
	for sleep(ctx, lingerPoll) {
		if marker, err := net.ListenPacket("unixgram", markerName(p.ip)); err == nil {
			<-ctx.Done()
			_ = marker.Close() // it carries no data
		}
	}
}

// leave undoes join, and stops the prober if l was its last learner.
func (k *Manager) leave(p *prober, l *learner) {
	k.probing.Lock()
	if p.learners[l.ends()] == l {
		delete(p.learners, l.ends())
	}
	last := len(p.learners) == 0 && k.probers[p.ip] == p
	if last {
		delete(k.probers, p.ip)
	}
	k.probing.Unlock()
	if last {
		p.stop()
		_ = p.raw.Close() // an error is harmless, because a raw socket has no unsent data
		p.running.Wait()
	}
}

// learners returns the number of connections that use a prober.
func (k *Manager) learners(p *prober) int {
	k.probing.Lock()
	defer k.probing.Unlock()
	return len(p.learners)
}

// ResetDead makes a peer drop a connection that this host does not have, without knowing its sequence numbers. It sends a
// SYN-ACK, which a Linux NAT forwards although it drops a SYN or an ACK with wrong numbers. The peer responds with an ACK
// (RFC 5961 section 4.2), and the kernel responds to that ACK with a valid RST. A connection that this host has is not
// affected. ResetDead fails without CAP_NET_RAW.
func ResetDead(local, remote netip.AddrPort) error {
	raw, err := listenRaw(local.Addr())
	if err != nil {
		return err
	}
	b := make([]byte, headerSize)
	b[12], b[13] = headerSize/4<<4, flagSYN|flagACK
	_, err = raw.WriteToIP(addressed(b, local, remote), &net.IPAddr{IP: remote.Addr().AsSlice()})
	return errors.Join(err, raw.Close())
}

func listenRaw(ip netip.Addr) (*net.IPConn, error) {
	network, level, freeBind := "ip6:6", unix.IPPROTO_IPV6, unix.IPV6_FREEBIND
	if ip.Is4() {
		network, level, freeBind = "ip4:6", unix.IPPROTO_IP, unix.IP_FREEBIND
	}
	lc := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		closed := c.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), level, freeBind, 1)
			if unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, proberBuffer) != nil {
				// In a user namespace, only the size up to net.core.rmem_max is available.
				err = errors.Join(err, unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, proberBuffer))
			}
		})
		return cmp.Or(closed, err)
	}}
	c, err := lc.ListenPacket(context.Background(), network, ip.String())
	if err != nil {
		return nil, err
	}
	return c.(*net.IPConn), nil
}

// awaitAddress closes p.here when the address has arrived.
func (p *prober) awaitAddress(ctx context.Context) {
	for !onHost(p.ip) {
		if !sleep(ctx, addressPoll) {
			return
		}
	}
	close(p.here)
}

// send sends a probe. A probe that cannot be sent counts as lost, and is repeated.
func (p *prober) send(d description) {
	_, _ = p.raw.WriteToIP(d.probe(), &net.IPAddr{IP: d.remote.Addr().AsSlice()})
}

// receive passes segments to their learners until the socket is closed. The mutex guards p.learners.
func (p *prober) receive(mu *sync.Mutex) {
	packet := make([]byte, 1<<16)
	for {
		n, from, err := p.raw.ReadFromIP(packet) // removes the IP header
		if errors.Is(err, net.ErrClosed) {
			return
		}
		s, ok := parseSegment(packet[:max(n, 0)])
		if err != nil || !ok {
			continue
		}
		ip, _ := netip.AddrFromSlice(from.IP)
		mu.Lock()
		l := p.learners[ends{s.to, netip.AddrPortFrom(ip.Unmap(), s.from)}]
		mu.Unlock()
		if l != nil {
			l.observe(s)
		}
	}
}
