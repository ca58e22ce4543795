package listener

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"tandem/sip"
)

// A flood of datagrams leaves room for the messages of trunks, which wait until their new owner takes them.
func TestBacklogLimits(t *testing.T) {
	for size, room := range map[int]uint64{100: MaxBacklog, 32 << 10: maxBacklogBytes / (32 << 10)} {
		synctest.Test(t, func(t *testing.T) {
			s, began, raw := NewSet(), time.Now(), make([]byte, size)
			for _, via := range []sip.Transport{sip.UDP, sip.TCP} {
				for range room {
					s.backlog.add(netip.IPv6Loopback(), Waiting{Message: sip.Message{Source: sip.Peer{Transport: via}, Raw: raw, Since: began}}, true)
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			s.RunBacklog(ctx, func(context.Context, netip.Addr, []Waiting) error {
				if time.Since(began) < 5*time.Second {
					return errors.New("not open")
				}
				return nil
			})
			if got := s.BacklogStats(); got != (BacklogStats{Passed: room / 2, Expired: room / 2, Full: room}) || s.backlog.bytes != 0 {
				t.Errorf("messages of %d bytes: %+v", size, got)
			}
		})
	}
}

func TestDialFromTheListeningPort(t *testing.T) {
	listen := func() netip.AddrPort {
		l, err := SystemNetwork{}.Listen(netip.MustParseAddrPort("127.0.0.1:0"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l.Addr().(*net.TCPAddr).AddrPort()
	}
	own := listen()
	peer := listen()
	s := newStreams(SystemNetwork{}, own, false)
	defer s.Close()
	for _, fromOwn := range []bool{true, false} { // the second connection cannot have the same ports
		if nc, err := s.Dial(t.Context(), "tcp", peer.String()); err != nil || (nc.LocalAddr().String() == own.String()) != fromOwn {
			t.Errorf("want a connection from the listening port: %v; error %v", fromOwn, err)
		}
	}
	if l, err := (SystemNetwork{}).Listen(own); err == nil {
		l.Close()
		t.Error("two listeners share the port")
	}
}

// A node that resumes without a lease must not start a transaction for an INVITE, which another node may have dialled.
func TestInvitesAfterASuspension(t *testing.T) {
	for _, c := range []struct{ serving, mayReject, taken bool }{{true, true, true}, {true, false, true}, {false, true, true}, {false, false, false}} {
		l := &Listener{cfg: &Config{Serving: func() bool { return c.serving }, MayReject: func() bool { return c.mayReject }}}
		l.present.Store(true)
		l.SetIntake(TakesAll)
		for via, want := range map[sip.Transport]bool{sip.UDP: c.taken, sip.H323: c.taken, sip.TCP: true} {
			if l.takes(sip.Message{Source: sip.Peer{Transport: via}, Raw: []byte("INVITE sip:1@x SIP/2.0")}) != want {
				t.Errorf("%v, %+v: want %v", via, c, want)
			}
		}
	}
}
