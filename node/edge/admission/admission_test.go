package admission

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/fraud"
)

func configure(g *Control, now time.Time) {
	g.SetIngress(Ingress{ID: "acme", From: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/28")}, CPS: 10}, now)
	g.SetPeer(core.Subject{Kind: core.SubjectRouting, ID: "telco"}, []netip.Prefix{netip.MustParsePrefix("198.51.100.7/32")})
	g.Trust([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, false)
}

func TestKnown(t *testing.T) {
	g := New(nil)
	if g.Known(netip.MustParseAddr("192.0.2.1")) {
		t.Error("an empty admission control knows somebody")
	}
	configure(g, time.Time{})
	for addr, want := range map[string]bool{
		"192.0.2.1": true, "192.0.2.15": true, "192.0.2.16": false,
		"::ffff:192.0.2.1": true, "198.51.100.7": true, "198.51.100.8": false, "10.1.1.1": false,
	} {
		if got := g.Known(netip.MustParseAddr(addr)); got != want {
			t.Errorf("Known(%s) = %v", addr, got)
		}
	}
	if !g.Trusted(netip.MustParseAddr("10.1.1.1")) || g.Trusted(netip.MustParseAddr("11.1.1.1")) {
		t.Error("trusted networks")
	}
	g.Trust(nil, true)
	if !g.Trusted(netip.MustParseAddr("11.1.1.1")) || g.Known(netip.MustParseAddr("11.1.1.1")) {
		t.Error("unknown sources are to be answered, and stay unknown sources")
	}
}

// A mapping gateway may send a burst as large as its limit, and then that many calls per second. A new configuration
// does not refill its token bucket.
func TestAdmit(t *testing.T) {
	g := New(nil)
	now := time.Unix(1000, 0)
	configure(g, now)
	src := netip.MustParseAddr("192.0.2.3")
	admit := func(n int) (ok int) {
		for range n {
			if g.Admit(now, src) {
				ok++
			}
		}
		return ok
	}
	if got := admit(20); got != 10 {
		t.Errorf("burst: %d admitted, want 10", got)
	}
	configure(g, now)
	if got := admit(20); got != 0 {
		t.Errorf("after reconfiguration: %d admitted, want 0", got)
	}
	now = now.Add(500 * time.Millisecond)
	if got := admit(20); got != 5 {
		t.Errorf("after half a second: %d admitted, want 5", got)
	}
	if g.Admit(now, netip.MustParseAddr("203.0.113.1")) {
		t.Error("an unknown source was admitted")
	}
}

// However many sources a flood has, each round produces a limited number of reports, which add up to all rejections.
func TestRoundIsBoundedAndComplete(t *testing.T) {
	g := New(nil)
	start := time.Unix(1000, 0)
	const sources, each = 10_000, 3
	for i := range sources {
		src := netip.AddrPortFrom(netip.AddrFrom4([4]byte{203, 0, byte(i >> 8), byte(i)}), 5060)
		for range each {
			g.Refused(start, Refusal{Source: src, Reason: core.EndUnknownSource, Callee: fmt.Sprint(i)})
		}
	}
	loud := netip.MustParseAddrPort("198.18.0.1:5060")
	g.Refused(start, Refusal{Source: loud, Reason: core.EndCPS, Status: 503})
	if len(g.counts) > maxSources+2 {
		t.Errorf("%d sources are held, want at most %d", len(g.counts), maxSources+2)
	}
	reports := g.round(start.Add(time.Second))
	if len(reports) > maxReports+2 {
		t.Errorf("%d reports, want at most %d", len(reports), maxReports+2)
	}
	var sum uint32
	for _, r := range reports {
		sum += r.Count
		if r.First != time.Second || r.Last != time.Second {
			t.Errorf("ages %v, %v: want 1s", r.First, r.Last)
		}
	}
	if sum != sources*each+1 {
		t.Errorf("reports add up to %d, want %d", sum, sources*each+1)
	}
	if got := g.Totals()[core.EndUnknownSource]; got != sources*each {
		t.Errorf("total = %d", got)
	}
	if len(g.round(start)) != 0 {
		t.Error("a round without refusals made reports")
	}
}

// Retransmissions of a rejected INVITE count as one call.
func TestRetransmissionsCountOnce(t *testing.T) {
	g := New(nil)
	now := time.Unix(1000, 0)
	src := netip.MustParseAddrPort("203.0.113.5:5060")
	say := func(packet string) {
		g.Refused(now, Refusal{Source: src, Reason: core.EndUnknownSource, Packet: []byte(packet)})
	}
	for _, after := range []time.Duration{0, 500 * time.Millisecond, time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second, 16 * time.Second} {
		now = now.Add(after)
		say("INVITE a")
	}
	say("INVITE b")
	if n := g.Totals()[core.EndUnknownSource]; n != 2 {
		t.Errorf("%d calls, want 2", n)
	}
	now = now.Add(3 * seenFor)
	say("INVITE c")
	now = now.Add(seenFor + 1)
	say("INVITE a")
	if n := g.Totals()[core.EndUnknownSource]; n != 4 {
		t.Errorf("%d calls after a while, want 4", n)
	}
	for i := range 3 * maxSeen {
		say(fmt.Sprint("INVITE ", i))
	}
	if len(g.seen[0]) > maxSeen {
		t.Errorf("%d packets are remembered", len(g.seen[0]))
	}
}

func BenchmarkKnown(b *testing.B) {
	g := New(nil)
	configure(g, time.Now())
	src := netip.MustParseAddr("192.0.2.3")
	b.ReportAllocs()
	for b.Loop() {
		if !g.Known(src) {
			b.Fatal("unknown")
		}
	}
}

// Each sender gets its own rate, regardless of other senders. A flood of senders uses only a limited amount of memory.
func TestWithin(t *testing.T) {
	g, now := New(nil), time.Unix(1000, 0)
	spend := func(from Sender) (n int) {
		for range 20 {
			if g.Within(now, from, 5) {
				n++
			}
		}
		return n
	}
	phone, address := Sender{Name: "1001"}, Sender{Addr: netip.MustParseAddr("192.0.2.1")}
	if a, b := spend(phone), spend(address); a != 5 || b != 5 {
		t.Errorf("%d and %d of 5", a, b)
	}
	now = now.Add(400 * time.Millisecond)
	if n := spend(phone); n != 2 {
		t.Errorf("%d of 2 after 400 ms", n)
	}
	for i := range 2 * maxSenders {
		g.Within(now, Sender{Name: fmt.Sprint(i)}, 5)
	}
	if n := len(g.senders.now) + len(g.senders.old); n > maxSenders {
		t.Errorf("%d senders are remembered", n)
	}
}

// A flood from many blocked networks needs few commands, and each attempt counts against its own entry.
func TestFloodFromBlockedNetworks(t *testing.T) {
	const networks, hosts = 100, 200
	g, now := New(nil), time.Now()
	for network := range byte(networks) {
		entry := fraud.Key{Number: netip.AddrFrom4([4]byte{10, 0, network, 0}).String() + "/24"}
		for host := range byte(hosts) {
			from := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, network, host}), 5060)
			g.Refused(now, Refusal{Source: from, Reason: core.EndBlocked, Entry: entry, NotCall: host%4 == 0})
		}
	}
	hits := map[fraud.Key]uint32{}
	for reports := g.round(now); len(reports) > 0; reports = g.round(now) {
		if len(reports) > 2*maxReports {
			t.Fatalf("one round has %d reports", len(reports))
		}
		for _, r := range reports {
			hits[r.Entry] += r.Count
		}
	}
	for entry, n := range hits {
		if n != hosts {
			t.Errorf("%q has %d hits, want %d", entry.Number, n, hosts)
		}
	}
	if len(hits) != networks {
		t.Errorf("%d entries have hits, want %d", len(hits), networks)
	}
}
