package sip

import (
	"bytes"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// scene is an endpoint that a test drives by hand. It is its own handler, and the calls with the tag "live" are live.
type scene struct {
	silent
	*Endpoint
	out     recorder
	from    arrival
	respond bool // the handler responds to each request with 200
	seen    map[Method]int
	last    *ServerTx
}

func newScene(t *testing.T, via Transport) *scene {
	c := &scene{from: arrival{peer: Peer{via, netip.MustParseAddrPort("192.0.2.7:5060")}}, seen: map[Method]int{}}
	c.Endpoint = still(t, func(cfg *Config) {
		cfg.Packet, cfg.Handler, cfg.NoTrying, cfg.StrictCancel = &c.out, c, true, true
		cfg.Known = func(src netip.Addr) bool { return src.As4()[0] == 192 }
		cfg.Live = func(tag []byte) bool { return bytes.HasPrefix(tag, []byte("live")) }
	})
	return c
}

func (c *scene) Request(req *Request, tx *ServerTx) {
	c.seen[req.Method]++
	if c.last = tx; tx != nil && c.respond {
		_ = tx.Respond(req.Response(200, "live"))
	}
}

func (c *scene) Canceled(*ServerTx, *Request) { c.seen[CANCEL]++ }

// send receives a request. The number selects its branch and Call-ID.
func (c *scene) send(method Method, n int, tag string) { c.receive(c.from, c.text(method, n, tag)) }

// text returns the request that send receives.
func (c *scene) text(method Method, n int, tag string) []byte {
	if tag != "" {
		tag = ";tag=" + tag
	}
	return fmt.Appendf(nil, "%s sip:2@192.0.2.2 SIP/2.0\r\nVia: SIP/2.0/%s h;branch=z9hG4bK%d;rport\r\n"+
		"From: <sip:1@h>;tag=a\r\nTo: <sip:2@h>%s\r\nCall-ID: %[3]d\r\nCSeq: 1 %[1]s\r\nX: %[5]s\r\n\r\n",
		method, c.from.peer.Transport, n, tag, strings.Repeat("x", 100))
}

// work empties the queue, and returns the start of the last datagram that this has caused.
func (c *scene) work() string {
	s := c.shards[0]
	c.out.sent, c.out.to = nil, nil
	for s.queue.len() > 0 {
		for _, ev := range s.queue.take(nil) {
			s.handle(ev, time.Now())
		}
	}
	s.fire(time.Now())
	if s.flush(); len(c.out.sent) == 0 {
		return ""
	}
	return string(c.out.sent[len(c.out.sent)-1][:len("SIP/2.0 200")])
}

// flood receives and handles many requests, whose numbers are negative.
func (c *scene) flood(method Method, n int) {
	for i := range n {
		if c.send(method, -1-i, ""); i%1000 == 0 {
			c.work()
		}
	}
	c.work()
}

// Finished transactions limit neither the call rate of a source nor its BYEs, and still absorb retransmissions.
func TestFinishedTransactionsLimitNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScene(t, UDP)
		c.respond = true
		c.flood(OPTIONS, maxSourceServers+1)
		for i := range 2 {
			for _, step := range []struct {
				method    Method
				tag, want string
			}{{INVITE, "", []string{"SIP/2.0 200", ""}[i]}, {ACK, "live", ""}, {BYE, "live", "SIP/2.0 200"}} {
				c.send(step.method, 1, step.tag)
				if got := c.work(); got != step.want || c.seen[step.method] != 1 {
					t.Errorf("copy %d of %s: got %q, and the handler has seen %v", i+1, step.method, got, c.seen)
				}
			}
		}
		if c.send(CANCEL, 1, ""); c.work() != "SIP/2.0 200" || !bytes.Contains(c.out.sent[0], []byte(";tag=live")) {
			t.Errorf("a late CANCEL got %q", c.out.sent)
		}
		time.Sleep(64 * DefaultT1)
		if s := c.shards[0]; c.work() != "" || c.stats.ServerTx.Load() != 0 || len(s.finished.records)+len(s.timers) != 0 {
			t.Errorf("%d transactions, %d records and %d timers are left", c.stats.ServerTx.Load(), len(s.finished.records), len(s.timers))
		}
	})
}

// A flood displaces its own oldest records, and none of a call.
func TestRecordsAreBounded(t *testing.T) {
	s, now := newScene(t, UDP).shards[0], time.Now()
	s.keep(fifoCalls, record{key: 0}, now)
	const fit = 1000
	r := record{raw: make([]byte, maxOtherBytes/fit-new(record).size())}
	for r.key = 1; r.key <= 3*fit; r.key++ {
		s.keep(fifoOther, r, now)
	}
	if len(s.finished.records) != fit+1 || s.recall(0, now) == nil || s.recall(2*fit, now) != nil || s.recall(2*fit+1, now) == nil {
		t.Errorf("%d records are kept", len(s.finished.records))
	}
}

// When unfinished transactions have used up a source's limit, new calls get 503 and live calls can still end.
func TestLiveCallsPassAFullTable(t *testing.T) {
	for _, via := range []Transport{UDP, TLS} {
		synctest.Test(t, func(t *testing.T) {
			c := newScene(t, via)
			c.send(INVITE, 1, "")
			c.flood(INVITE, maxSourceServers-1)
			c.send(INVITE, 2, "")
			if got := c.work(); c.stats.Refused.Load() != 1 || via == UDP && got != "SIP/2.0 503" {
				t.Errorf("%s: the INVITE beyond the limit got %q", via, got)
			}
			for i := range 2 * perClaim {
				c.send(INFO, 100+i, "live")
			}
			c.send(BYE, 3, "ended")
			c.send(BYE, 4, "live")
			c.send(ACK, 5, "live")
			c.send(CANCEL, 1, "")
			c.work()
			want := map[Method]int{INVITE: maxSourceServers, INFO: perClaim, BYE: 1, ACK: 1, CANCEL: 1}
			if fmt.Sprint(c.seen) != fmt.Sprint(want) {
				t.Errorf("%s: the handler has seen %v, want %v", via, c.seen, want)
			}
			flooding := c.from
			c.from.peer.Addr = netip.MustParseAddrPort("192.0.2.8:5060")
			if c.send(INVITE, 6, ""); c.work() != "" || c.seen[INVITE] != maxSourceServers+1 {
				t.Errorf("%s: another address is shut out", via)
			}
			c.from = flooding
			for _, tx := range c.shards[0].servers {
				tx.finish()
			}
			if c.send(INVITE, 2, ""); via == UDP && c.work() != "SIP/2.0 503" {
				t.Error("the retransmission of a rejected INVITE starts a call")
			}
			if c.send(INVITE, 7, ""); c.work() != "" || c.last.callID != "7" || len(c.shards[0].extra.used) != 0 {
				t.Errorf("%s: the address stays shut out, or the reserve stays in use", via)
			}
		})
	}
}

// In a full queue, each live call has places of its own, also after it has rung for longer than any INVITE is remembered.
func TestLiveCallsPassAFullQueue(t *testing.T) {
	for _, via := range []Transport{UDP, TCP} {
		c := newScene(t, via)
		c.send(INVITE, 1, "")
		c.work()
		ringing := c.last
		c.admitted.young = map[txKey]struct{}{}
		c.send(INVITE, 2, "")
		for i := range packetBound {
			c.send(BYE, -1-i, "ended")
		}
		for i := range 2 * perClaim {
			c.send(INFO, 100+i, "live")
		}
		c.send(BYE, 3, "live")
		c.send(BYE, 4, "live2")
		c.send(ACK, 5, "live")
		for n := range 3 {
			c.send(CANCEL, n, "")
		}
		if ringing.Cancellation() == nil {
			t.Errorf("%s: the waiting CANCEL is not visible", via)
		}
		c.work()
		want := map[Method]int{INVITE: 2, INFO: perClaim, BYE: packetBound - 1 + 2, ACK: 1, CANCEL: 2}
		if fmt.Sprint(c.seen) != fmt.Sprint(want) || ringing.Cancellation() == nil {
			t.Errorf("%s: the handler has seen %v, want %v", via, c.seen, want)
		}
		for range c.cancels.Range {
			t.Errorf("%s: a CANCEL is still listed as waiting", via)
		}
	}
}

// A carrier may hang up from an address that is unknown, and whose budget others have used up.
func TestLiveCallsPassTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScene(t, UDP)
		c.from = datagramFrom("198.51.100.1:5060")
		c.flood(OPTIONS, DefaultSourceBudget)
		c.send(BYE, 1, "ended")
		c.send(INFO, 2, "live")
		c.send(BYE, 3, "live")
		if c.work(); c.seen[BYE] != 1 || c.seen[INFO] != 0 || c.last.callID != "3" {
			t.Errorf("the handler has seen %v", c.seen)
		}
	})
}

// The tag of a live call buys only a few messages beyond the budget, in any spelling.
func TestLiveCallsHaveABoundedAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScene(t, UDP)
		c.from = datagramFrom("198.51.100.1:5060")
		for i := range 3 * DefaultSourceBudget {
			c.send(ACK, i, []string{"livea", "liveA"}[i%2])
		}
		c.send(BYE, -1, "livea")
		c.send(ACK, -2, "liveb")
		const passed = DefaultSourceBudget + perClaim
		if c.work(); c.seen[ACK] != passed+1 || c.seen[BYE] != 1 || c.stats.DroppedSource.Load() != 3*DefaultSourceBudget-passed {
			t.Errorf("the handler has seen %v, and %d messages were dropped", c.seen, c.stats.DroppedSource.Load())
		}
	})
}

// A CANCEL with another source, From tag or CSeq than its INVITE neither ends the call nor hides the caller's CANCEL.
func TestForeignCancel(t *testing.T) {
	const cancel = "CANCEL sip:2@192.0.2.2 SIP/2.0\r\nVia: SIP/2.0/UDP h;branch=z9hG4bK1;rport\r\n" +
		"From: <sip:1@h>;tag=%s\r\nTo: <sip:2@h>\r\nCall-ID: 1\r\nCSeq: %d CANCEL\r\n\r\n"
	for _, foreign := range []struct {
		from, tag string
		cseq      int
	}{{"192.0.2.8:5060", "a", 1}, {"192.0.2.7:5060", "b", 1}, {"192.0.2.7:5060", "a", 2}} {
		c := newScene(t, UDP)
		c.send(INVITE, 1, "")
		c.work()
		forge := func() { c.receive(datagramFrom(foreign.from), fmt.Appendf(nil, cancel, foreign.tag, foreign.cseq)) }
		if forge(); c.last.Cancellation() != nil {
			t.Errorf("%v: the waiting CANCEL counts", foreign)
		}
		if got := c.work(); got != "SIP/2.0 481" || c.last.Cancellation() != nil || c.seen[CANCEL] != 0 {
			t.Errorf("%v: got %q, and the handler has seen %v", foreign, got, c.seen)
		}
		for i := range packetBound {
			c.send(BYE, -1-i, "ended")
		}
		for range perClaim {
			forge()
		}
		c.send(CANCEL, 1, "")
		if own := c.last.Cancellation(); own == nil || own.Source != c.from.peer || own.FromTag != "a" || own.CSeq != 1 {
			t.Errorf("%v: the caller's CANCEL is hidden", foreign)
		}
		if c.work(); c.seen[CANCEL] != 1 {
			t.Errorf("%v: the handler has seen %v", foreign, c.seen)
		}
	}
}

// Neither unknown sources nor large responses can displace the records of answered calls.
func TestOnlyPlainHangUpsAreKeptWithCalls(t *testing.T) {
	for _, row := range []struct {
		from, tag string
		want      int
	}{
		{"192.0.2.7:5060", "ended", fifoCalls},
		{"198.51.100.1:5060", "ended", fifoOther},
		{"192.0.2.7:5060", "ended;x=" + strings.Repeat("x", 3000), fifoOther},
	} {
		c := newScene(t, UDP)
		c.from, c.respond = datagramFrom(row.from), true
		c.send(BYE, 1, row.tag)
		if got := c.work(); got != "SIP/2.0 200" || c.shards[0].finished.fifos[row.want].head == nil {
			t.Errorf("from %s with %d bytes: got %q, and queue %d is empty", row.from, len(row.tag), got, row.want)
		}
	}
}

func TestHangUpsPassAFullConnection(t *testing.T) {
	c := &conn{queue: newQueue[frame]()}
	for c.used.Store(true); c.push(frame{}, packet{status: 200}); {
	}
	if c.queue.len() != maxConnQueue || !c.push(frame{}, packet{method: BYE}) || !c.push(frame{}, packet{status: 200, hangup: true}) {
		t.Errorf("%d messages wait", c.queue.len())
	}
}

// A CANCEL that waits while an address moves stops only the call of its own sender, like any other CANCEL.
func TestWaitingCancelNeedsTheCallersSource(t *testing.T) {
	for name, x := range map[string]struct {
		source, old, next string
		lax, stops        bool
	}{
		"the caller":           {source: "192.0.2.7:5060", stops: true},
		"another port":         {source: "192.0.2.7:5070", stops: true},
		"another customer":     {source: "192.0.2.8:5060"},
		"an unknown source":    {source: "203.0.113.9:5060"},
		"another From tag":     {source: "192.0.2.7:5060", old: ";tag=a", next: ";tag=b"},
		"another CSeq":         {source: "192.0.2.7:5060", old: "CSeq: 1", next: "CSeq: 2"},
		"without StrictCancel": {source: "192.0.2.8:5060", lax: true, stops: true},
	} {
		c := newScene(t, UDP)
		c.cfg.StrictCancel = !x.lax
		cancel := bytes.Replace(c.text(CANCEL, 1, ""), []byte(x.old), []byte(x.next), 1)
		c.NoteCancel(Message{Source: Peer{UDP, netip.MustParseAddrPort(x.source)}, Raw: cancel})
		c.Deliver(Message{Source: c.from.peer, Raw: c.text(INVITE, 1, ""), Since: time.Now()})
		if c.work(); (c.seen[INVITE] == 0) != x.stops {
			t.Errorf("%s: the handler has seen %d INVITEs", name, c.seen[INVITE])
		}
	}
}
