package media

import (
	"cmp"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"tandem/media/codec"
	"tandem/media/sdp"

	"github.com/pion/rtp"
)

// defaultAlarm is the default duration of silence after which EventSilent is raised.
const defaultAlarm = 60 * time.Second

// SessionConfig configures a relay session.
type SessionConfig struct {
	// ID identifies the session in log lines and for [Session.Bridge].
	ID string
	// Timeout sets the limits on how long a peer may send no RTP.
	Timeout Timeout
	// KernelLimit is the time at which the kernel stops forwarding the session's packets. The zero time means no limit.
	// [Session.LimitKernel] changes it later.
	KernelLimit time.Time
	// Notify, if set, is called with each event of the session. It is called from a single goroutine of the relay, must
	// not block, and may close the session. Notify may still be running when Close returns.
	Notify func(Event)
}

// Timeout sets the limits for silence from a peer that should be sending. Silence is counted from the peer's latest RTP
// packet or the latest SetRemote of either side, whichever is later. It is not counted while the call is on hold.
type Timeout struct {
	// Alarm is the time without RTP before EventSilent is raised. 0 means 60 s, and a negative value means never.
	Alarm time.Duration
	// End is the time without RTP before EventTimeout is raised; 0 means never. The relay does not end the call.
	End time.Duration
}

// EventKind is the type of a media event.
type EventKind uint8

// The kinds of event.
const (
	EventLearned       EventKind = iota // a peer's source was locked, so State must be replicated again
	EventAnySource                      // Side's source was accepted unverified (SourceAny); once per session
	EventSilent                         // no RTP from Side for Timeout.Alarm
	EventTimeout                        // no RTP from Side for Timeout.End
	EventDigit                          // Side has pressed a key, see Tones.Menu
	EventFax                            // Side sends a fax tone in a transcoded call
	EventFailed                         // processing the media has panicked, so the call must end
	EventInfo                           // Side must be sent a key press in the signalling
	EventRenumbered                     // the relay has begun to number the packets to Side itself
	EventUnknownSource                  // RTP for Side was dropped for its source while Side is silent, or is from its former source; see Session.UnknownSource
	EventHandshake                      // the DTLS handshake with Side has succeeded or failed; see Session.Handshake
	EventKeysLost                       // Side is a browser whose keys a former owner has not committed
	eventKinds                          // number of kinds
)

// Event notifies call control of something that happened in a media session.
type Event struct {
	Kind  EventKind
	Side  Side
	Since time.Time // when the silence began; set for EventSilent and EventTimeout
	Digit Digit     // the key that was pressed; set for EventDigit and EventInfo
}

// Remote describes the media of one side, according to its SDP and its signalling.
type Remote struct {
	RTP        netip.AddrPort // from c= and m=; an unspecified address means hold
	RTCP       netip.AddrPort // zero means the RTP port plus one
	Mux        bool           // a=rtcp-mux; RTCP shares RTP's port if both sides have it
	Signalling netip.Addr     // where the side's SIP came from
	Local      netip.Addr     // the service address that faces the side, if it is one of Config.Others
	Source     Source         // RTP source validation rule
	Direction  sdp.Direction  // the direction attribute in the side's SDP
	ClockRate  uint32         // clock rate of the RTP timestamps in Hz; zero means 8000
	Crypto     Crypto         // keys if the relay terminates SRTP; zero: none
	Browser    *Browser       // set if the side uses WebRTC; ICE then finds its address, and DTLS its keys
	Opaque     bool           // the datagrams are not RTP (T.38 over UDPTL) and are not parsed
	Formats    sdp.Formats    // the side's formats that can be transcoded
	Parameters sdp.Parameters // zero for a stream whose payload types need no mapping
}

// RemoteOf converts a stream of an SDP to an argument for [Session.SetRemote]. The caller must fill in Source, Crypto
// and Parameters.
func RemoteOf(m sdp.Media, signalling netip.Addr) Remote {
	return Remote{
		RTP: m.RTP, RTCP: m.RTCP, Mux: m.Mux, Signalling: signalling,
		Direction: m.Direction, ClockRate: m.ClockRate, Opaque: m.Fax(), Formats: m.Known,
	}
}

// held reports whether the side is on hold in the old style, with an address of 0.0.0.0 (RFC 3264 section 8.4).
func (r Remote) held() bool { return r.RTP.Addr().IsUnspecified() }

// normal returns the remote with IPv4-mapped addresses unmapped, and with defaults for the RTCP address and clock rate.
func (r Remote) normal() Remote {
	r.RTP = netip.AddrPortFrom(r.RTP.Addr().Unmap(), r.RTP.Port())
	r.RTCP = netip.AddrPortFrom(r.RTCP.Addr().Unmap(), r.RTCP.Port())
	r.Signalling = r.Signalling.Unmap()
	if !r.RTCP.Addr().IsValid() {
		r.RTCP = netip.AddrPortFrom(r.RTP.Addr(), r.RTP.Port()+1)
	}
	if r.ClockRate == 0 {
		r.ClockRate = sdp.DefaultClock
	}
	return r
}

// placement is the part of a Remote on which source validation depends. While it stays the same, the RTP source address
// that the relay has learned stays valid.
type placement struct {
	rtp, rtcp  netip.AddrPort
	signalling netip.Addr
	source     Source
}

func (r Remote) placement() placement { return placement{r.RTP, r.RTCP, r.Signalling, r.Source} }

// latches returns the initial source validation state for RTP and for RTCP.
func (r Remote) latches() (rtp, rtcp latch) {
	rtp = newLatch(r.Source, r.RTP, r.Signalling, learnPackets)
	rule := r.Source
	if rule == SourceAny {
		rule = SourceAuto // RTCP follows RTP's source, see followRTP
	}
	rtcp = newLatch(rule, r.RTCP, r.Signalling, 1)
	if r.held() { // send nothing, but accept music on hold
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
	failed atomic.Bool // see contained
	closed bool        // guarded by the field sockets
	relay  *Relay
	id     string
	notify func(Event)
	former *[2]netip.AddrPort // the parties that had the pooled sockets before; may be nil
	ending sync.Once
	err    error // result of Close, written once under the field ending

	link    atomic.Pointer[link]         // the sockets on the relay's own address
	via     [2]atomic.Pointer[otherLink] // the sockets that each side uses instead, or nil
	sockets sync.Mutex                   // guards others and closed
	others  []*otherLink

	bridged atomic.Pointer[Session]   // the session at the other end of the bridge, if any
	party   atomic.Pointer[legFormat] // the format of the only party, for the bridged session; nil if no side is vacant

	mu        sessionLock // guards the fields below; never held during I/O
	policy    Timeout
	legs      [2]leg
	packet    rtp.Packet // the RTP packet that is being relayed; reused, so that parsing does not allocate
	taps      []Listener
	speaks    bool // a Voice is connected
	anySource bool
	raised    [2]uint16     // for each side, a bit mask of the event kinds to be reported
	queued    bool          // the session is in Relay.eventful
	ended     bool          // the session is closed and relays nothing
	retired   bool          // another node has taken the session over
	inherited bool          // the session was taken over from another node
	admitted  time.Duration // CPU cost that Admit has reserved for a call that is being set up
	charged   time.Duration // CPU cost that the session currently counts in the budget

	measurement *measurement // nil before Measure
}

// leg holds the media state of one of the session's two parties.
type leg struct {
	port      uint16    // local RTP port; never changes
	known     bool      // the side's SDP has been received
	relayed   bool      // the side's address is a relay port of the cluster
	withheld  bool      // the side is restricted until its address is verified; see Withhold
	vacant    bool      // the side has no party; see Vacate
	reported  uint8     // bit mask of the silence events that were already raised
	remote    Remote    // from the latest SDP, normalised
	placed    placement // what source validation is currently based on
	rtp, rtcp latch
	ring      *ring       // loop detection; nil if a loop is impossible
	secure    *secure     // nil: plain RTP
	browser   *browserLeg // nil unless the party uses WebRTC
	flow      flow
	unknown   *unknownSource // nil until it is needed
	keys      *keysIn        // nil until it is needed
	keysOut   keysOut
	awaited   time.Duration // when we began to expect packets from the side
	sender    sender
	reporter  reporter
	agreed    legFormat
	plan      plan       // for the packets from this side
	format    sdp.Format // the format in which the side is sent audio; zero until Agree
	converter *converter // transcodes the side's audio for the other side; may be nil
	playback  *Playback  // played instead of the other side's audio; may be nil
}

// SetRemote sets a side's media address. Call it for each new SDP from that side. If the address has changed, the
// session learns again where the side's RTP actually comes from. If the address is forbidden, SetRemote changes nothing
// and returns ErrDestination.
func (s *Session) SetRemote(side Side, remote Remote) error {
	if remote = remote.normal(); remote.Browser != nil {
		return s.setBrowser(side, remote)
	}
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
	rtp.fallback = s.relay.fallbackFor(reached, &rtp)
	source := rtp.dest.Addr()
	if remote.held() {
		source = remote.Signalling // music on hold is accepted from there
	}
	secured, err := newSecure(remote.Crypto)
	if err == nil {
		err = s.bind(side, remote.Local, source)
	}
	if err != nil {
		return fmt.Errorf("side %s: %w", side, err)
	}
	s.change(func() {
		s.legs[side].leaveBrowser()
		s.rekey(side, secured)
		s.place(side, remote, rtp, rtcp, relayed)
	})
	return nil
}

// place stores a side's validated SDP, with the source validation for its addresses. The caller holds s.mu.
func (s *Session) place(side Side, remote Remote, rtp, rtcp latch, relayed bool) {
	l, now := &s.legs[side], s.relay.now()
	if !l.known || !remote.held() && remote.placement() != l.placed {
		if remote.Signalling != l.placed.signalling && (l.rtp.peer.IsValid() || l.unknown != nil) {
			l.unknownSource().former = l.rtp.peer
		}
		rtp.succeed(&l.rtp)
		rtcp.succeed(&l.rtcp)
		l.rtp, l.rtcp, l.placed = rtp, rtcp, remote.placement()
		l.relayed = relayed
	}
	if l.remote, l.known = remote, true; l.format.Codec != codec.None && !remote.Opaque {
		peer, instead := &s.legs[side.Other()], remote.Formats[0]
		if !peer.vacant && peer.format.Codec == l.format.Codec && peer.agreed.Inband == l.agreed.Inband {
			instead = sdp.Format{} // only Agree may start transcoding, because the budget or a setting can forbid it
		}
		l.format = cmp.Or(remote.Formats.Find(l.format.Codec), instead)
	}
	s.watchRing()
	for i := range s.legs {
		s.legs[i].awaited, s.legs[i].reported = now, 0
	}
}

// Stats returns the statistics of both directions. It also works after Close.
func (s *Session) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sample(s.relay.now())
	stats := Stats{AnySource: s.anySource}
	for side := range s.legs {
		l := &s.legs[side]
		stats.From[side], stats.Audio[side] = l.flow.report(s.relay.start, max(l.agreed.clock, 1)), s.audio(Side(side))
	}
	return stats
}

// Relayed returns the number of RTP and RTCP packets that were forwarded in both directions.
func (s *Session) Relayed() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.legs[A].flow.counts.Relayed + s.legs[B].flow.counts.Relayed
}

// counts adds the session's packet counters to t, which holds the totals of the whole relay.
func (s *Session) counts(t *Totals) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o := s.mu.offload; o != nil {
		t.KernelPackets += o.packets
	}
	for side := range s.legs {
		c := &s.legs[side].flow.counts
		t.Packets += c.Relayed
		t.Bytes += c.RelayedBytes
		for why, n := range c.Dropped {
			t.Dropped[why] += n
		}
	}
}

// State returns the data that another node needs to continue the session.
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
		state.Remote[side], state.Codec[side] = l.remote, l.format.Codec
		if l.remote.Opaque && l.format.Codec != codec.None {
			state.Remote[side].Formats = sdp.Formats{l.format}
		}
		state.Learned[side] = Learned{RTP: l.rtp.peer, RTCP: l.rtcp.peer, LeftRTP: l.rtp.leftBehind(), LeftRTCP: l.rtcp.leftBehind()}
		if l.secure != nil {
			state.Heard[side], state.Said[side] = l.secure.heard.Sources, l.secure.said.Sources
			state.Renumbered[side] = l.sender.own
		}
	}
	return state
}

// restore initializes a new session from a stored state.
func (s *Session) restore(state State) error {
	now := s.relay.now()
	for side, remote := range state.Remote {
		if remote == (Remote{}) {
			continue
		}
		if err := s.SetRemote(Side(side), state.Described(Side(side))); err != nil {
			return err
		}
		s.change(func() { // a call that is taken over is never rejected, even if it exceeds the budget
			l := &s.legs[side]
			l.format = remote.Formats.Find(state.Codec[side])
			l.rtp.restore(state.Learned[side].RTP, state.Learned[side].LeftRTP, now)
			if l.rtp.strayed {
				l.followRTP(l.rtp.peer)
			}
			l.rtcp.restore(state.Learned[side].RTCP, state.Learned[side].LeftRTCP, now)
			if l.secure != nil {
				l.sender.own = state.Renumbered[side]
				l.secure.restore(state.Heard[side], state.Said[side])
				s.raise(EventLearned, Side(side)) // store the state, so that the next owner starts above our SRTCP index
			}
		})
	}
	return nil
}

// Close stops relaying and frees the ports. Stats stay readable.
func (s *Session) Close() error {
	s.ending.Do(func() {
		defer func() { // also after a panic, which would otherwise leave the parties connected
			s.err = s.closeSockets()
			s.relay.forget(s)
		}()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.sample(s.relay.now())
		s.ended = true
		s.legs[A].browser.stop()
		s.legs[B].browser.stop()
		for _, t := range s.taps {
			t.Close()
		}
		s.taps = nil
		s.charge()
	})
	return s.err
}
