package repair

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// connect returns both ends of a new connection to the listener.
func connect(t *testing.T, k *Manager, l net.Listener, from netip.Addr) (ours *Conn, peer net.Conn) {
	t.Helper()
	d := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}
	peer = must(d.Dial("tcp", l.Addr().String()))
	ours = k.Wrap(must(l.Accept()).(*net.TCPConn))
	t.Cleanup(func() { _, _ = ours.Close(), peer.Close() })
	return ours, peer
}

func listen(t *testing.T, ip netip.Addr) net.Listener {
	t.Helper()
	l := must(net.Listen("tcp", netip.AddrPortFrom(ip, 0).String()))
	t.Cleanup(func() { _ = l.Close() })
	return l
}

var loopback = netip.MustParseAddr("127.0.0.1")

// message returns a text with the start of a TPKT header.
func message(text string) []byte { return append([]byte{3, 0}, text...) }

func expect(t *testing.T, c net.Conn, want []byte) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || !slices.Equal(got, want) {
		t.Fatalf("read %.40q, %v; want %.40q", got, err, want)
	}
}

// talk sends a message in each direction.
func talk(t *testing.T, ours, peer net.Conn, text string) {
	t.Helper()
	must(ours.Write(message(text)))
	expect(t, peer, message(text))
	must(peer.Write(message(text)))
	expect(t, ours, message(text))
}

func TestWrappedConnection(t *testing.T) {
	ours, peer := connect(t, new(Manager), listen(t, loopback), loopback)
	talk(t, ours, peer, "hello")
	if err := ours.SetDeadline(time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if _, err := ours.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || !err.(net.Error).Timeout() {
		t.Errorf("a read after the deadline returned %v", err)
	}
	if err := ours.SetDeadline(time.Time{}); err != nil {
		t.Fatal(err)
	}
	must(peer.Write([]byte("ab")))
	expect(t, ours, []byte("a")) // the unread byte must not turn the FIN into a reset
	must(ours.Write([]byte("bye")))
	if err := errors.Join(ours.Close(), ours.Close()); err != nil {
		t.Error(err)
	}
	if rest, err := io.ReadAll(peer); string(rest) != "bye" || err != nil {
		t.Errorf("the peer read %q, %v", rest, err)
	}
	if _, err := ours.Write([]byte("x")); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a write after Close returned %v", err)
	}
}

func example() description {
	return description{
		local: netip.MustParseAddrPort("[2001:db8::1]:1720"), remote: netip.MustParseAddrPort("[2001:db8::2]:65535"),
		send: 1<<32 - 1, receive: 1<<32 - 1, timestamp: 1<<32 - 1, mss: maxMSS, options: optionTimestamps | optionSACK,
		sendScale: maxScale, receiveScale: 7, service: 0x60,
	}
}

func TestDescription(t *testing.T) {
	saved := example().encode()
	if d, err := decode(saved); d != example() || err != nil || len(saved) >= 100 {
		t.Errorf("%d bytes decode to %+v, %v", len(saved), d, err)
	}
	invalid := map[string][]byte{"empty": nil, "short": saved[:len(saved)-1], "long": append(saved, 0), "version": append([]byte{2}, saved[1:]...)}
	for name, edit := range map[string]func(*description){
		"families":    func(d *description) { d.remote = netip.MustParseAddrPort("192.0.2.1:5") },
		"no address":  func(d *description) { d.local = netip.AddrPort{} },
		"unspecified": func(d *description) { d.local = netip.MustParseAddrPort("[::]:5") },
		"multicast":   func(d *description) { d.remote = netip.MustParseAddrPort("[ff02::1]:5") },
		"no port":     func(d *description) { d.remote = netip.AddrPortFrom(d.remote.Addr(), 0) },
		"to itself":   func(d *description) { d.remote = d.local },
		"segment":     func(d *description) { d.mss = minMSS - 1 },
		"scale":       func(d *description) { d.sendScale++ },
	} {
		d := example()
		edit(&d)
		invalid[name] = d.encode()
	}
	for name, b := range invalid {
		if _, err := new(Manager).Restore(b); !errors.Is(err, errDescription) {
			t.Errorf("%s: Restore returned %v", name, err)
		}
	}
}

func TestDamagedInput(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		damage := func(b []byte) []byte {
			for range 3 {
				b[rapid.IntRange(0, len(b)-1).Draw(t, "index")] = rapid.Byte().Draw(t, "value")
			}
			return b[:len(b)-rapid.IntRange(0, len(b)).Draw(t, "cut")]
		}
		parseSegment(damage(example().probe()))
		if d, err := decode(damage(example().encode())); err == nil {
			d.probe()
		}
	})
}

func TestWhereReadingResumes(t *testing.T) {
	answer := func(sequence uint32) segment { return segment{flags: flagACK, sequence: sequence, ack: 7, echo: 5} }
	data := func(sequence uint32, b []byte) segment { return segment{flags: flagACK, sequence: sequence, data: b} }
	for name, c := range map[string]struct {
		heard   []segment
		receive uint32
		early   []byte
	}{
		"idle peer":            {[]segment{answer(100), answer(100)}, 100, nil},
		"keep-alives":          {[]segment{answer(99), answer(100), data(99, []byte{0}), answer(99)}, 100, nil},
		"retransmissions":      {[]segment{answer(100), data(97, message("b")), data(94, message("a")), answer(100)}, 97, message("a")},
		"new message":          {[]segment{answer(100), data(100, message("a")), answer(103)}, 103, message("a")},
		"end of a message":     {[]segment{data(96, []byte("rest")), answer(100)}, 100, nil},
		"FIN":                  {[]segment{{flags: flagACK | flagFIN, sequence: 99}, answer(100)}, 99, nil},
		"wrap-around":          {[]segment{data(1<<32-1, message("a")), data(2, message("b")), answer(5)}, 5, append(message("a"), message("b")...)},
		"SYN, unmatched reset": {[]segment{answer(100), {flags: flagSYN, sequence: 500}, {flags: flagRST, sequence: 500}}, 100, nil},
	} {
		l := &learner{d: example(), heard: make(chan struct{}, 1)}
		for _, s := range c.heard {
			l.observe(s)
		}
		want := position{send: 7, receive: c.receive, timestamp: 5 + timestampLead, early: c.early}
		if diff := cmp.Diff(want, l.position(), cmp.AllowUnexported(want)); diff != "" || l.reset {
			t.Errorf("%s: reset is %v\n%s", name, l.reset, diff)
		}
	}
}
