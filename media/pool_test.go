package media

import (
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// socketTable is an engine without real sockets. Like an operating system, it refuses to bind an address twice.
type socketTable struct {
	engine
	mu    sync.Mutex
	bound map[netip.AddrPort]*tableLink
	next  []netip.AddrPort // opened, and not yet attached
	opens int
	limit int // of open sockets; 0 means none
}

func (e *socketTable) open(addr netip.AddrPort) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.bound[addr] != nil {
		return 0, fmt.Errorf("%s is in use", addr)
	}
	if e.limit > 0 && len(e.bound) >= e.limit {
		return 0, syscall.EMFILE
	}
	e.next, e.opens = append(e.next, addr), e.opens+1
	return -1, nil
}

func (e *socketTable) attachBare(_ *Session, _ [components]int32, keep func(link)) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := &tableLink{table: e, addrs: e.next}
	for _, addr := range l.addrs {
		e.bound[addr] = l
	}
	e.next = nil
	keep(l)
	return nil
}

func (e *socketTable) close() error { return nil }

// counts returns how many sockets were ever opened, and how many are open now.
func (e *socketTable) counts() (opened, open int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.opens, len(e.bound)
}

type tableLink struct {
	table     *socketTable
	addrs     []netip.AddrPort // nil once closed
	vacant    bool
	used      bool // by an earlier session
	discarded time.Duration
}

func (l *tableLink) send(component, []byte, netip.AddrPort) error { return nil }
func (l *tableLink) vacate()                                      { l.vacant = true }
func (l *tableLink) lastDiscard() time.Duration                   { return l.discarded }

func (l *tableLink) occupy(*Session) bool {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	l.vacant, l.used = false, true
	return l.addrs != nil
}

func (l *tableLink) close() error {
	l.vacant = true
	return l.closeIfVacant()
}

func (l *tableLink) closeIfVacant() error {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	if l.vacant {
		for _, addr := range l.addrs {
			delete(l.table.bound, addr)
		}
		l.addrs = nil
	}
	return nil
}

// office is a relay on a socketTable, in a bubble.
type office struct {
	*testing.T
	table *socketTable
	relay *Relay
	freed map[uint16]time.Time // when each port was last released
}

func inOffice(t *testing.T, body func(o *office)) {
	synctest.Test(t, func(t *testing.T) {
		o := &office{T: t, table: &socketTable{bound: map[netip.AddrPort]*tableLink{}}, freed: map[uint16]time.Time{}}
		t.Cleanup(func() {
			if _, open := o.table.counts(); open != 0 {
				t.Errorf("%d sockets are left open", open)
			}
		})
		o.relay = o.newRelay(service, Config{})
		body(o)
	})
}

func (o *office) newRelay(ip string, cfg Config) *Relay {
	cfg.IP, cfg.Listen, cfg.Open = netip.MustParseAddr(ip), newMemory().listen, o.table.open
	r, err := New(cfg)
	if err != nil {
		o.Fatal(err)
	}
	r.fast, r.pool.limit = o.table, maxPooled
	o.Cleanup(func() {
		if err := r.Close(); err != nil {
			o.Error(err)
		}
	})
	return r
}

// connect gives a session a phone, and a carrier that uses the given port.
func (o *office) connect(s *Session, port uint16) {
	b := Remote{RTP: netip.AddrPortFrom(netip.MustParseAddr(carrier), port)}
	if err := errors.Join(s.SetRemote(A, Remote{RTP: netip.MustParseAddrPort(phone + ":4000")}), s.SetRemote(B, b)); err != nil {
		o.Fatal(err)
	}
}

// calls opens and closes n sessions at the given rate per second, and returns how many sockets that has opened. It
// passes each session to use, or connects it if use is nil.
func (o *office) calls(r *Relay, n, rate int, use func(*Session)) int {
	before, _ := o.table.counts()
	for range n {
		time.Sleep(time.Second / time.Duration(rate))
		synctest.Wait()
		ports, err := r.Reserve()
		if err != nil {
			o.Fatal(err)
		}
		s, err := r.OpenReserved(SessionConfig{}, ports)
		if err != nil {
			o.Fatal(err)
		}
		for _, port := range ports {
			if rest := time.Since(o.freed[port]); rest < quarantine {
				o.Fatalf("port %d is used again after %v", port, rest)
			}
			o.freed[port] = time.Now()
		}
		if use == nil {
			o.connect(s, 5000)
		} else {
			use(s)
		}
		if err := s.Close(); err != nil {
			o.Fatal(err)
		}
	}
	after, _ := o.table.counts()
	return after - before
}

func TestBusyRelayReusesSockets(t *testing.T) {
	inOffice(t, func(o *office) {
		o.calls(o.relay, 100, 10, nil)
		if _, open := o.table.counts(); open != 0 {
			t.Errorf("a quiet relay keeps %d sockets", open)
		}
		o.calls(o.relay, 1000, 200, nil)
		used := map[uint16]bool{}
		if opened := o.calls(o.relay, 1000, 200, func(s *Session) { used[s.ports()[A]] = true; o.connect(s, 5000) }); opened > 40 || len(used) < 400 {
			t.Errorf("1,000 calls have opened %d sockets, and used %d different ports", opened, len(used))
		}
		time.Sleep(pooledFor + 2*watchEvery)
		if _, open := o.table.counts(); open != 0 {
			t.Errorf("an idle relay keeps %d sockets", open)
		}
	})
}

func TestPoolIsLimited(t *testing.T) {
	inOffice(t, func(o *office) {
		o.relay.pool.limit = 50
		o.calls(o.relay, 200, 1000, nil)
		if _, open := o.table.counts(); open != 50*components {
			t.Errorf("%d sockets are kept", open)
		}
	})
}

func TestPoolGivesUpItsDescriptors(t *testing.T) {
	inOffice(t, func(o *office) {
		o.table.limit = 50 * components
		o.calls(o.relay, 500, 1000, nil) // all of them begin while the pooled sockets are in quarantine
	})
}

// Sockets to which a former party keeps sending never serve another call.
func TestDisturbedSocketsAreNotReused(t *testing.T) {
	inOffice(t, func(o *office) {
		o.calls(o.relay, 1000, 200, func(s *Session) {
			l := s.linkOf(A).(*tableLink)
			if l.discarded != 0 {
				t.Fatal("reused")
			}
			o.connect(s, 5000)
			l.discarded = o.relay.now() + quarantine/2
		})
	})
}

// A carrier that has missed our BYE starts to send after a silence. The next call on its port does not hear it.
func TestFormerPartyIsNotHeard(t *testing.T) {
	inOffice(t, func(o *office) {
		next, former, reused := uint16(5000), map[uint16]uint16{}, 0
		o.calls(o.relay, 1500, 200, func(s *Session) {
			next += 2
			o.connect(s, next)
			heard := func(port uint16) bool {
				_, _, packet := s.route(componentOf(B, false), rtpPacket(uint32(port), 1, 1), netip.AddrPortFrom(netip.MustParseAddr(carrier), port), o.relay.now())
				return packet != nil
			}
			if l := s.linkOf(B).(*tableLink); l.used {
				if reused++; heard(former[s.ports()[B]]) || !heard(next) {
					t.Fatal("the call hears the former party, or does not hear its own")
				}
			}
			former[s.ports()[B]] = next
		})
		if reused < 500 {
			t.Errorf("only %d calls have reused sockets", reused)
		}
	})
}

// Sockets are not kept if a party could send from an address that the next session would not know.
func TestSocketsOfUnknownPartiesAreClosed(t *testing.T) {
	for name, change := range map[string]func(*Session) error{
		"no SDP":     func(s *Session) error { s.Vacate(B); return nil },
		"any source": func(s *Session) error { return s.SetRemote(B, Remote{RTP: s.legs[B].remote.RTP, Source: SourceAny}) },
		"moved":      func(s *Session) error { return s.SetRemote(B, at(carrier+":5002")) },
		"NAT": func(s *Session) error {
			return s.SetRemote(B, Remote{RTP: netip.MustParseAddrPort("192.168.1.2:5000"), Signalling: netip.MustParseAddr(carrier)})
		},
		"other port": func(s *Session) error {
			s.route(componentOf(B, false), rtpPacket(1, 1, 1), netip.MustParseAddrPort(carrier+":5002"), s.relay.now())
			return nil
		},
	} {
		inOffice(t, func(o *office) {
			o.calls(o.relay, 100, 200, func(s *Session) {
				o.connect(s, 5000)
				if err := change(s); err != nil {
					t.Fatal(err)
				}
			})
			if _, open := o.table.counts(); open != 0 {
				t.Errorf("%s: %d sockets are kept", name, open)
			}
		})
	}
}

// A takeover gets its ports and binds them again, whether they belong to one set or to two.
func TestReopenOnPooledPorts(t *testing.T) {
	inOffice(t, func(o *office) {
		var closed [][2]uint16
		o.calls(o.relay, 100, 200, func(s *Session) { closed = append(closed, s.ports()); o.connect(s, 5000) })
		time.Sleep(quarantine)
		before, _ := o.table.counts()
		for _, ports := range [][2]uint16{closed[99], {closed[98][B], closed[97][A]}} {
			if _, err := o.relay.Reopen(SessionConfig{}, State{Port: ports}); err != nil {
				t.Error(err)
			}
		}
		if after, _ := o.table.counts(); after-before != 2*components {
			t.Errorf("%d sockets were opened", after-before)
		}
	})
}

// A session can bind its ports on the address of another relay that has kept sockets there.
func TestPoolOfSharedPorts(t *testing.T) {
	inOffice(t, func(o *office) {
		other := o.newRelay("203.0.113.2", Config{Shares: o.relay, Others: []netip.Addr{o.relay.cfg.IP}})
		o.calls(o.relay, 1000, 200, nil)
		o.calls(other, 300, 200, func(s *Session) {
			remote := at(phone + ":4000")
			remote.Local = o.relay.cfg.IP
			if err := s.SetRemote(A, remote); err != nil || s.linkOf(B).(*tableLink).addrs[0].Addr() != other.cfg.IP {
				t.Fatalf("the session has sockets on the wrong address, or: %v", err)
			}
		})
	})
}

func TestSessionAllocations(t *testing.T) {
	inOffice(t, func(o *office) {
		const n = 1000
		o.calls(o.relay, n, 200, nil)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		o.calls(o.relay, n, 200, nil)
		runtime.ReadMemStats(&after)
		if count, size := (after.Mallocs-before.Mallocs)/n, (after.TotalAlloc-before.TotalAlloc)/n; count > 4 || size > 3900 {
			t.Errorf("each session takes %d allocations and %d bytes", count, size)
		}
	})
}
