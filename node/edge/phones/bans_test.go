package phones

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/sip"
)

// Guessing passwords gets that user name banned at that address. Other phones at the address are still served,
// including the phone that owns the password. The ban shows its reason and can be lifted.
func TestGuessing(t *testing.T) {
	w := newWorld(t)
	const contact = "Contact: <sip:a@198.51.100.7>"
	owner, neighbour := w.phone("1001", "wonder"), w.phone("1002", "wonder")
	if a := owner.register(contact); a.status != 200 {
		t.Fatalf("the owner got %+v", a)
	}
	p := w.phone("1001", "guess")
	for i := range 20 {
		if a := p.register(); a.status == 403 != (i >= 6) {
			t.Fatalf("guess %d got %d", i+1, a.status)
		}
	}
	for name, p := range map[string]*phone{"the owner": owner, "his neighbour": neighbour} {
		if a := p.register(contact); a.status != 200 {
			t.Errorf("%s got %+v", name, a)
		}
	}
	var blocks []fraud.BlacklistEntry
	w.View(func(s *fsm.State) { blocks = s.Fraud.BlacklistEntriesOf("127.0.0.1") })
	if len(blocks) != 1 || blocks[0].Scope != "1001" || blocks[0].Count != 6 || blocks[0].Node != "n1" || blocks[0].Until == 0 {
		t.Fatalf("the state says %+v", blocks)
	}
	if r := w.apply(&fraud.DeleteBlacklistEntry{Number: "127.0.0.1", List: fraud.Addresses, Scope: "1001"}); r.Code != core.OK {
		t.Fatalf("%+v", r)
	}
	p.password = "wonder"
	if a := p.register(contact); a.status != 200 {
		t.Errorf("after the block was lifted, the right password got %d", a.status)
	}
}

// An attacker who tries many user names from one address is slowed down. Phones at that address with correct passwords
// are not affected.
func TestManyUsersGuessed(t *testing.T) {
	w := newWorld(t)
	const contact = "Contact: <sip:a@198.51.100.7>"
	fastRetransmit := func(user, password string) *phone { // responses to this phone are postponed
		p := w.phone(user, password)
		p.fastRetransmit = true
		return p
	}
	for i := range 8 {
		fastRetransmit(fmt.Sprint(2001+i), "guess").register()
	}
	var block fraud.BlacklistEntry
	w.View(func(s *fsm.State) { block, _ = s.Fraud.AddressBan(core.AddrFrom4([4]byte{127, 0, 0, 1}, 0), "") })
	if block.Manual || block.Limit != 5 {
		t.Fatalf("the state says %+v", block)
	}
	if a := fastRetransmit("1001", "wonder").register(contact); a.status != 200 {
		t.Fatalf("a phone that has its password is not heard there: %+v", a)
	}
}

// Guessing one password from many addresses is limited to a few attempts per minute. The registered phone is not locked
// out.
func TestGuessingFromEverywhere(t *testing.T) {
	w := newWorld(t)
	const contact = "Contact: <sip:a@198.51.100.7>"
	owner := w.phone("1001", "wonder")
	if a := owner.register(contact); a.status != 200 {
		t.Fatalf("the owner got %+v", a)
	}
	for i := range 20 {
		p := w.phoneAt(fmt.Sprintf("127.0.1.%d", i+1), "1001", "guess")
		for range 4 {
			p.register(contact)
		}
	}
	if got := w.service.Stats().Wrong.Load(); got != maxGuesses {
		t.Errorf("%d guesses were looked at, want %d", got, maxGuesses)
	}
	if a := w.phoneAt("127.0.2.1", "1001", "wonder").register(contact); a.status != 403 {
		t.Errorf("the right guess got %+v", a)
	}
	if a := owner.register(contact); a.status != 200 {
		t.Errorf("the owner got %+v", a)
	}
}

// A phone that has failed too often from an address is ignored there until its ban expires, even with the correct
// password.
func TestSuspended(t *testing.T) {
	w := newWorld(t)
	for name, value := range map[string]string{
		"SS_REG_FAIL_BLACKLIST_COUNT": "1000", "SS_AUTHENTICATION_MAX_RETRY": "6", "SS_AUTHENTICATION_FAILED_SUSPEND": "1",
	} {
		w.apply(&core.SetParameter{Name: name, Value: value})
	}
	p := w.phone("1001", "guess")
	for i := range 6 {
		if a := p.register(); a.status != 401 {
			t.Fatalf("wrong password %d got %d", i+1, a.status)
		}
	}
	p.password = "wonder"
	if a := p.register(); a.status != 403 {
		t.Errorf("the seventh try got %d", a.status)
	}
	w.pass(2 * time.Second)
	w.apply(&fsm.Tick{})
	if a := p.register(); a.status != 200 {
		t.Errorf("after the suspension the right password got %d", a.status)
	}
}

// Wrong passwords count across nodes, and so does the correct password that resets the count.
func TestGuessingAtTwoNodes(t *testing.T) {
	one, two := newWorld(t), newWorld(t)
	one.peer.Store(two.service)
	two.peer.Store(one.service)
	guess := func(times int) {
		for i := range times {
			if a := []*world{one, two}[i%2].phone("1001", "guess").register(); a.status != 401 {
				t.Fatalf("wrong password %d got %d", i+1, a.status)
			}
		}
	}
	guess(4)
	if a := one.phone("1001", "wonder").register(); a.status != 200 {
		t.Fatalf("the correct password got %d", a.status)
	}
	guess(6)
	if first, second := one.service.Stats().Blocked.Load(), two.service.Stats().Blocked.Load(); first != 0 || second != 1 {
		t.Errorf("the nodes proposed %d and %d bans, want one ban by the node that saw the sixth guess", first, second)
	}
}

// A ban also holds at a node that has not seen the wrong passwords.
func TestBanOfAnotherNode(t *testing.T) {
	w := newWorld(t)
	w.apply(&fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: "127.0.0.1", List: fraud.Addresses, Scope: "1001", Node: "n2"}})
	if a := w.phone("1001", "wonder").register(); a.status != 403 {
		t.Errorf("the suspended phone got %d", a.status)
	}
}

// A phone that registers too often is told to come back later, and nothing is committed.
func TestTooManyRegisters(t *testing.T) {
	w := newWorld(t)
	w.full.Store(true)
	p, before := w.phone("1001", "wonder"), w.commands()
	if a := p.register("Contact: <sip:a@198.51.100.7>"); a.status != 503 || a.header.Get("Retry-After") == "" {
		t.Errorf("got %+v", a)
	}
	if w.commands() != before {
		t.Error("it was committed")
	}
	w.full.Store(false)
	if a := p.register("Contact: <sip:a@198.51.100.7>"); a.status != 200 {
		t.Errorf("later it got %+v", a)
	}
}

func TestSuspensionsGrow(t *testing.T) {
	b, src, now := newBans(), netip.MustParseAddr("192.0.2.1"), time.Unix(1e9, 0)
	l := limits{tries: 3, suspend: time.Minute, failures: 100, block: 5 * time.Minute}
	var got []time.Duration
	for range 12 {
		if his, _ := b.failed(src, "1001", now, l); his > 0 {
			got = append(got, his)
		}
	}
	if want := []time.Duration{time.Minute, 2 * time.Minute, 4 * time.Minute, 5 * time.Minute}; !slices.Equal(got, want) {
		t.Errorf("blocked for %v, want %v", got, want)
	}
	b.good(netip.AddrPortFrom(src, 5060), "1001", now)
	if !b.shown(netip.AddrPortFrom(src, 5060), "1001") || b.shown(netip.AddrPortFrom(src, 5061), "1001") {
		t.Error("an authenticated user must be recognised on its own port and no other")
	}
}

func TestBansAreBounded(t *testing.T) {
	b, now := newBans(), time.Unix(1e9, 0)
	l := limits{tries: 3, suspend: time.Minute, failures: 5, block: time.Hour}
	for i := range 3 * maxSources {
		b.failed(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), "1001", now, l)
	}
	if n := len(b.sources) + len(b.old); n > maxSources {
		t.Errorf("%d sources are remembered, the bound is %d", n, maxSources)
	}
	src := netip.MustParseAddr("192.0.2.1")
	for i := range 3 * maxUsers {
		b.failed(src, strconv.Itoa(i), now, limits{tries: 3, failures: 1 << 20})
	}
	if n := len(b.sources[src].users); n > maxUsers {
		t.Errorf("%d users of a source are remembered", n)
	}
	for i := range 3 * maxMissed {
		req := &sip.Request{Method: sip.INVITE, CallID: strconv.Itoa(i), Size: 1}
		req.Source.Addr = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), 5060)
		b.maySend(req, 1<<20, now)
		b.noteUnproven(req, now)
	}
	if len(b.missed[0]) > maxMissed || len(b.missed[1]) > maxMissed || len(b.calls) > maxUnproven {
		t.Errorf("%d and %d requests and %d calls are remembered", len(b.missed[0]), len(b.missed[1]), len(b.calls))
	}
}
