package sip

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"
)

// Datagrams from several peers are read intact and with their addresses, over IPv4 and IPv6. The replies are sent in
// one batch, which includes one undeliverable datagram.
func TestBatchesOnRealSockets(t *testing.T) {
	for _, host := range []string{"127.0.0.1:0", "[::1]:0"} {
		conn, err := net.ListenPacket("udp", host)
		if err != nil {
			t.Logf("no %s here: %v", host, err)
			continue
		}
		defer conn.Close()
		at := conn.LocalAddr().(*net.UDPAddr).AddrPort()
		const peers = 40 // more than a batch
		var ends []*net.UDPConn
		for i := range peers {
			c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(at.Addr(), 0)))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			ends = append(ends, c)
			if _, err := c.WriteToUDPAddrPort(fmt.Appendf(nil, "%d %s", i, bytes.Repeat([]byte{'x'}, 100*i)), at); err != nil {
				t.Fatal(err)
			}
		}
		r, w := newReader(conn), newWriter(conn)
		var batch []outgoing
		for seen := 0; seen < peers; {
			n, err := r.read()
			if err != nil {
				t.Fatal(err)
			}
			for i := range n {
				raw, src := r.datagram(i)
				if want := fmt.Sprintf("%d ", seen); !bytes.HasPrefix(raw, []byte(want)) || len(raw) != len(want)+100*seen || src != unmap(ends[seen].LocalAddr().(*net.UDPAddr).AddrPort()) {
					t.Fatalf("datagram %d is %.10q, %d bytes from %s", seen, raw, len(raw), src)
				}
				seen++
				batch = append(batch, outgoing{packet: packet{raw: bytes.Clone(raw), dest: Peer{UDP, src}}})
			}
		}
		foreign := netip.MustParseAddrPort("[2001:db8::1]:9") // unreachable from the IPv4 socket
		batch[20].dest.Addr = foreign
		for rest := batch; len(rest) > 0; {
			n, err := w.write(rest)
			if err != nil && rest[n].dest.Addr == foreign {
				n++
			} else if err != nil {
				t.Fatal(err)
			}
			rest = rest[n:]
		}
		buf := make([]byte, maxMessage)
		for i, c := range ends {
			if i == 20 {
				continue
			}
			c.SetReadDeadline(time.Now().Add(5 * time.Second))
			n, err := c.Read(buf)
			if err != nil || !bytes.Equal(buf[:n], batch[i].raw) {
				t.Fatalf("peer %d got %d bytes, %v", i, n, err)
			}
		}
	}
}

func BenchmarkReadBatch(b *testing.B) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	to := conn.LocalAddr().(*net.UDPAddr).AddrPort()
	peer, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		b.Fatal(err)
	}
	defer peer.Close()
	w, r := newWriter(peer), newReader(conn)
	var batch []outgoing
	for range batchSize {
		batch = append(batch, outgoing{packet: packet{raw: []byte(fuzzInvite), dest: Peer{UDP, to}}})
	}
	b.ReportAllocs()
	for left := 0; b.Loop(); left-- {
		if left > 0 {
			continue
		}
		if _, err := w.write(batch); err != nil {
			b.Fatal(err)
		}
		n, err := r.read()
		if err != nil {
			b.Fatal(err)
		}
		left = n
	}
}

// A request is dated when it reaches the host, and not when an overloaded node reads it.
func TestDatagramIsDatedBeforeItIsRead(t *testing.T) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	r := newReader(conn)
	for range 1000 { // the kernel begins to date packets a moment after the first socket has asked for it
		if _, err := conn.WriteTo([]byte("BYE"), conn.LocalAddr()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
		before := time.Now()
		if _, err := r.read(); err != nil {
			t.Fatal(err)
		}
		if now := time.Now(); now.Add(-r.waited(0, now)).Before(before) {
			return
		}
	}
	t.Error("every datagram was dated when it was read")
}

// lateReader has one datagram that has waited in the socket's buffer.
type lateReader struct {
	raw  []byte
	age  time.Duration
	done bool
}

func (r *lateReader) read() (int, error) {
	if r.done {
		return 0, net.ErrClosed
	}
	r.done = true
	return 1, nil
}

func (r *lateReader) datagram(int) ([]byte, netip.AddrPort) {
	return r.raw, netip.MustParseAddrPort("192.0.2.9:5060")
}

func (r *lateReader) waited(int, time.Time) time.Duration { return r.age }

// A caller that has had no response for seconds may have given up, so its INVITE starts no call.
func TestInviteThatWaitedInTheSocket(t *testing.T) {
	for age, rejected := range map[time.Duration]bool{0: false, InvitePatience: false, InvitePatience + time.Second: true} {
		out := &recorder{}
		e := still(t, func(c *Config) { c.Packet, c.Handler = out, reader{} })
		_ = e.readSocket(&lateReader{raw: []byte(fuzzInvite), age: age}, 0)
		s, waited := e.shards[0], time.Duration(-1)
		for _, ev := range s.queue.take(nil) {
			if ev.req != nil {
				waited = ev.req.Waited(time.Now())
			} else {
				s.handle(ev, time.Now())
			}
		}
		s.flush()
		if got := len(out.sent) == 1 && bytes.HasPrefix(out.sent[0], []byte("SIP/2.0 503")); got != rejected || !rejected && waited < age {
			t.Errorf("after %s: sent %q, and the request has waited for %s", age, out.sent, waited)
		}
	}
}
