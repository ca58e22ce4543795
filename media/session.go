package media

import (
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/rtp"
)

// defaultAlarm is the silence that raises EventSilent unless configured.
const defaultAlarm = 60 * time.Second

// SessionConfig describes one call to the relay.
type SessionConfig struct {
	// ID names the call in log lines.
	ID string
	// Timeout is the policy for silent peers.
	Timeout Timeout
	// Notify, if set, is called with what happens to the session. It is called from one goroutine
	// of the relay, must not block, and may close the session. A call to it may still be under way
	// when Close returns.
	Notify func(Event)
}

// Timeout says what silence of a peer that should be sending means. It is
// counted from the newest RTP packet or the newest SetRemote of either side,
// whichever is later, and not while the call is on hold.
type Timeout struct {
	// Alarm raises EventSilent; 0 means 60 s, below 0 never.
	Alarm time.Duration
	// End raises EventTimeout; 0 means never. The relay itself ends nothing.
	End time.Duration
}

// EventKind says what happened.
type EventKind uint8

// The kinds of event.
const (
	EventLearned   EventKind = iota // a peer's address was locked: replicate State again
	EventAnySource                  // Side's source was believed without proof (SourceAny); once a session
	EventSilent                     // no RTP from Side for Timeout.Alarm
	EventTimeout                    // no RTP from Side for Timeout.End
	EventDigit                      // Side has pressed a key, see Tones.Take
	eventKinds                      // number of kinds
)

// Event tells the owner of a call something about its media.
type Event struct {
	Kind  EventKind
	Side  Side
	Since time.Time // EventSilent and EventTimeout: newest packet, or begin of the wait
	Digit Digit     // EventDigit
}

// Remote is what a side's SDP and its signalling say about its media.
type Remote struct {
	RTP        netip.AddrPort // from c= and m=; unspecified address: hold
	RTCP       netip.AddrPort // zero: the port above RTP
	Mux        bool           // a=rtcp-mux; RTCP shares RTP's port if both sides have it
	Signalling netip.Addr     // where the side's SIP came from
	Source     Source         // whose packets to believe
	Direction  Direction      // as the side wrote it
	ClockRate  uint32         // of RTP timestamps, Hz; zero means 8000
	Crypto     Crypto         // SRTP that ends here; zero: none
	Opaque     bool           // the datagrams are no RTP (T.38 over UDPTL) and pass unread
}

// held reports whether the side asks not to be sent media by the old way of
// hold (RFC 3264 section 8.4).
func (r Remote) held() bool { return r.RTP.Addr().IsUnspecified() }

// normal returns the remote with IPv4 addresses in their short form and the
// RTCP address and clock filled in.
func (r Remote) normal() Remote {
	r.RTP = netip.AddrPortFrom(r.RTP.Addr().Unmap(), r.RTP.Port())
	r.RTCP = netip.AddrPortFrom(r.RTCP.Addr().Unmap(), r.RTCP.Port())
	r.Signalling = r.Signalling.Unmap()
	if !r.RTCP.Addr().IsValid() {
		r.RTCP = netip.AddrPortFrom(r.RTP.Addr(), r.RTP.Port()+1)
	}
	if r.ClockRate == 0 {
		r.ClockRate = defaultClock
	}
	return r
}

// sameMedia reports whether two remotes place the media alike, so that a
// learned source stays good.
func (r Remote) sameMedia(o Remote) bool {
	return r.RTP == o.RTP && r.RTCP == o.RTCP && r.Signalling == o.Signalling && r.Source == o.Source
}

// latches returns the source rules for both streams, nothing learned yet.
func (r Remote) latches() (rtp, rtcp latch) {
	rtp = newLatch(r.Source, r.RTP, r.Signalling, learnPackets)
	rule := r.Source
	if rule == SourceAny {
		rule = SourceAuto // RTCP follows RTP's source, see followRTP
	}
	rtcp = newLatch(rule, r.RTCP, r.Signalling, 1)
	if r.held() { // nobody to send to, but music on hold may come
		rtp.dest, rtp.peer, rtp.allow = netip.AddrPort{}, netip.AddrPort{}, r.Signalling
		rtcp.dest, rtcp.peer, rtcp.allow = netip.AddrPort{}, netip.AddrPort{}, r.Signalling
	}
	return rtp, rtcp
}

// component is one of a session's four sockets: side A RTP, A RTCP, B RTP, B RTCP.
type component uint8

const components = 4

func componentOf(side Side, rtcp bool) component {
	if rtcp {
		return component(side)<<1 | 1
	}
	return component(side) << 1
}

func (l component) side() Side { return Side(l >> 1) }
func (l component) rtcp() bool { return l&1 == 1 }

// Session relays one stream of a call. Its methods may be called from any goroutine.
type Session struct {
	relay  *Relay
	id     string
	notify func(Event)
	link   link // the sockets; set before the first packet can arrive
	ending sync.Once
	err    error // of Close, written within ending

	bridged atomic.Pointer[Session] // see across

	mu        sync.Mutex // guards all below; held for no I/O
	policy    Timeout
	legs      [2]leg
	packet    rtp.Packet // the RTP packet that is being relayed; reused, so that parsing does not allocate
	anySource bool
	raised    [2]uint8 // events to be reported, a bit for each kind, by side
	queued    bool     // the session is in the relay's list of such
	ended     bool     // closed: nothing is relayed any more
	inherited bool     // another node had it before
}

// leg is the state of one side.
type leg struct {
	port      uint16 // local RTP port; never changes
	known     bool   // its SDP has come
	remote    Remote // newest, normal
	placed    Remote // the one that the latches were made from
	rtp, rtcp latch
	relayed   bool    // they place the media at a relay port of the cluster
	ring      *ring   // nil: its packets cannot circle
	secure    *secure // nil: plain RTP
	flow      flow
	tones     tones
	awaited   time.Duration // start of the wait for its packets
	reported  uint8         // silence events already raised, a bit for each kind
	withheld  bool          // see Withhold
	vacant    bool          // see Vacate
	splice    splice
	playback  *Playback // what it hears in the place of the other side; nil: nothing
}

// Local returns the RTP address of a side as it is to be advertised in the SDP
// sent to that side. RTCP is on the port above.
func (s *Session) Local(side Side) netip.AddrPort {
	return netip.AddrPortFrom(s.relay.cfg.Advertise, s.legs[side].port)
}

// SetRemote says where a side's media is, from each new SDP of that side. An
// unchanged place keeps what was learned; a changed one unlocks the source. It
// returns ErrDestination when policy forbids the address, and changes nothing then.
func (s *Session) SetRemote(side Side, remote Remote) error {
	remote = remote.normal()
	reached, relayed := s.relay.within(remote)
	rtp, rtcp := reached.latches()
	if !remote.held() {
		for _, addr := range []netip.AddrPort{rtp.dest, rtcp.dest} {
			if err := s.relay.Check(addr); err != nil {
				return fmt.Errorf("side %s: %w", side, err)
			}
		}
		if rtcp.dest.Addr().IsUnspecified() {
			return fmt.Errorf("side %s: rtcp to %s: %w", side, rtcp.dest, ErrDestination)
		}
	}
	secured, err := newSecure(remote.Crypto)
	if err != nil {
		return fmt.Errorf("side %s: %w", side, err)
	}
	now := s.relay.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.legs[side]
	if remote.Crypto != l.remote.Crypto { // the same keys keep their counters
		if l.secure = secured; secured != nil {
			secured.jump = s.inherited
		}
	}
	if !l.known || !remote.held() && !remote.sameMedia(l.placed) {
		l.rtp, l.rtcp, l.placed = rtp, rtcp, remote
		l.relayed = relayed
	}
	l.remote, l.known = remote, true
	s.watchRing()
	for i := range s.legs {
		s.legs[i].awaited, s.legs[i].reported = now, 0
	}
	return nil
}

// Stats returns the statistics of both directions, also after Close.
func (s *Session) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	stats := Stats{AnySource: s.anySource}
	for side := range s.legs {
		l := &s.legs[side]
		stats.From[side] = l.flow.report(s.relay.start, max(l.remote.ClockRate, 1))
	}
	return stats
}

// Relayed returns how many packets of both sides were sent on, RTP and RTCP.
func (s *Session) Relayed() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.legs[A].flow.counts.Relayed + s.legs[B].flow.counts.Relayed
}

// counts adds the session's packets to a relay's totals.
func (s *Session) counts(t *Totals) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for side := range s.legs {
		c := &s.legs[side].flow.counts
		t.Packets += c.Relayed
		t.Bytes += c.RelayedBytes
		for why, n := range c.Dropped {
			t.Dropped[why] += n
		}
	}
}

// State returns what another node needs to carry on.
func (s *Session) State() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	var state State
	for side := range s.legs {
		l := &s.legs[side]
		state.Port[side] = l.port
		if l.vacant {
			continue
		}
		state.Remote[side] = l.remote
		state.Learned[side] = Learned{RTP: l.rtp.peer, RTCP: l.rtcp.peer}
		if l.secure != nil {
			state.Heard[side], state.Said[side] = l.secure.heard, l.secure.said
		}
	}
	return state
}

// restore puts a stored state into a new session.
func (s *Session) restore(state State) error {
	now := s.relay.now()
	for side, remote := range state.Remote {
		if remote == (Remote{}) {
			continue
		}
		if err := s.SetRemote(Side(side), remote); err != nil {
			return err
		}
		l := &s.legs[side]
		l.rtp.restore(state.Learned[side].RTP, now)
		l.rtcp.restore(state.Learned[side].RTCP, now)
		if l.secure != nil {
			l.secure.restore(state.Heard[side], state.Said[side])
			s.raise(EventLearned, Side(side)) // the next owner must begin above our index
		}
	}
	return nil
}

// Close stops relaying and frees the ports. Stats stay readable.
func (s *Session) Close() error {
	s.ending.Do(func() {
		s.mu.Lock()
		s.ended = true
		s.mu.Unlock()
		s.err = s.link.close()
		s.relay.forget(s)
	})
	return s.err
}
