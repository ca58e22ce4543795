package media

import (
	"encoding/binary"
	"net/netip"

	"tandem/media/codec"
	"tandem/media/sdp"
)

// The first byte of an encoded State is its version. Version 2 is used only for calls with SRTP keys, so that nodes
// without SRTP support can still read the state of every other call.
const (
	stateVersion       = 1
	secureStateVersion = 2
	streamsVersion     = 3 // a list of states, see AppendStreams
)

// Bit flags in the encoding of a Remote.
const (
	flagMux = 1 << iota
	flagOpaque
	flagLeft       // the stream's old addresses are encoded after its sources
	flagFormats    // the side's codec and formats are encoded after the addresses
	flagLocal      // Remote.Local is encoded after the sources
	flagParameters // the side's parameters are encoded after the formats
	flagRenumbered
	flagBrowser // Remote.Browser is encoded after the parameters
)

// State holds the data that another node needs to continue a session. It is replicated with the call. The zero State
// belongs to no session.
type State struct {
	Port    [2]uint16   // local RTP port, by Side
	Remote  [2]Remote   // zero for a side whose SDP has not been received; see Described
	Codec   [2]codec.ID // the codec that each side has agreed to; see Session.Agree
	Learned [2]Learned
	Heard   [2]Sources // counters of the SRTP streams from each side
	Said    [2]Sources // counters of the SRTP streams to each side

	Renumbered [2]bool // the side's SRTP has the relay's own SSRC, so the counters in Said are out of date
}

// Described returns what a side's SDP says. During a T.38 fax, Remote also holds the format to which the audio will return.
func (s *State) Described(side Side) Remote {
	remote := s.Remote[side]
	if remote.Opaque {
		remote.Formats = sdp.Formats{}
	}
	return remote
}

// version returns the format version in which s must be encoded. A state with SRTP uses a different version.
func (s *State) version() byte {
	if s.Remote[A].Crypto.Suite != sdp.SuiteNone || s.Remote[B].Crypto.Suite != sdp.SuiteNone {
		return secureStateVersion
	}
	return stateVersion
}

// Learned holds the RTP and RTCP source addresses that the relay has latched onto for one side of a call. An address is
// zero until the relay has latched onto it.
type Learned struct {
	RTP, RTCP netip.AddrPort
	// LeftRTP and LeftRTCP are the previous addresses of the stream, which the latest SDP replaced. The relay does not
	// latch onto a previous address again, unless the peer is behind a NAT (see latch.straggler).
	LeftRTP, LeftRTCP [2]netip.AddrPort
}

// hasLeft reports whether any previous addresses of the stream are stored. They are stored when a new SDP changes the
// stream's address.
func (l *Learned) hasLeft() bool { return *l != Learned{RTP: l.RTP, RTCP: l.RTCP} }

// left returns pointers to the stream's previous RTP and RTCP addresses, which the latest SDP replaced. They are listed
// in the order in which they are encoded.
func (l *Learned) left() [4]*netip.AddrPort {
	return [...]*netip.AddrPort{&l.LeftRTP[0], &l.LeftRTP[1], &l.LeftRTCP[0], &l.LeftRTCP[1]}
}

// AppendBinary appends the canonical encoding, which takes about 90 bytes for an IPv4 call with locked sources. It never
// fails; the error result exists only to implement encoding.BinaryAppender.
func (s State) AppendBinary(b []byte) ([]byte, error) {
	version := s.version()
	b = append(b, version)
	for side := range s.Port {
		remote := s.Remote[side]
		flags := flagIf(remote.Mux, flagMux) | flagIf(remote.Opaque, flagOpaque) | flagIf(remote.Local.IsValid(), flagLocal)
		flags |= flagIf(s.Learned[side].hasLeft(), flagLeft) | flagIf(remote.Formats.Len() > 0, flagFormats)
		flags |= flagIf(remote.Parameters != sdp.Parameters{}, flagParameters) | flagIf(s.Renumbered[side], flagRenumbered)
		flags |= flagIf(remote.Browser != nil, flagBrowser)
		b = binary.BigEndian.AppendUint16(b, s.Port[side])
		b = append(b, flags, byte(remote.Source), byte(remote.Direction))
		b = binary.BigEndian.AppendUint32(b, remote.ClockRate)
		b = appendAddrPort(b, remote.RTP)
		b = appendAddrPort(b, remote.RTCP)
		b = appendAddrPort(b, netip.AddrPortFrom(remote.Signalling, 0))
		b = appendAddrPort(b, s.Learned[side].RTP)
		b = appendAddrPort(b, s.Learned[side].RTCP)
		if flags&flagLocal != 0 {
			b = appendAddrPort(b, netip.AddrPortFrom(remote.Local, 0))
		}
		for _, place := range s.Learned[side].left() {
			if flags&flagLeft != 0 {
				b = appendAddrPort(b, *place)
			}
		}
		if flags&flagFormats != 0 {
			b = appendFormats(b, s.Codec[side], &remote.Formats)
		}
		if flags&flagParameters != 0 {
			b = appendParameters(b, &remote.Parameters)
		}
		if flags&flagBrowser != 0 {
			b = appendBrowser(b, remote.Browser)
		}
		if version == secureStateVersion {
			b = appendCrypto(b, &remote.Crypto, s.Heard[side], s.Said[side])
		}
	}
	return b, nil
}

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

// These flags share a byte with the number of dynamic payload types.
const flagMode20, flagNoAnnexB = 0x80, 0x40

func appendParameters(b []byte, p *sdp.Parameters) []byte {
	b = append(b, p.Millis, p.MaxMillis, byte(p.Len())|flagIf(p.Mode20, flagMode20)|flagIf(p.NoAnnexB, flagNoAnnexB))
	for _, entry := range p.Payloads[:p.Len()] {
		b = binary.BigEndian.AppendUint16(append(b, entry.Type, entry.KHz), entry.Name)
	}
	return b
}

func (d *stateReader) parameters(p *sdp.Parameters) {
	b := d.bytes(3)
	*p = sdp.Parameters{Millis: b[0], MaxMillis: b[1], Mode20: b[2]&flagMode20 != 0, NoAnnexB: b[2]&flagNoAnnexB != 0}
	n := int(b[2] &^ (flagMode20 | flagNoAnnexB))
	for i := range min(n, len(p.Payloads)) {
		b = d.bytes(4)
		p.Payloads[i] = sdp.Payload{Type: b[0], KHz: b[1], Name: binary.BigEndian.Uint16(b[2:])}
		d.bad = d.bad || b[0] >= 128
	}
	d.bad = d.bad || n != p.Len() || *p == sdp.Parameters{}
}

// appendFormats appends the agreed codec, the number of formats and the formats.
func appendFormats(b []byte, agreed codec.ID, formats *sdp.Formats) []byte {
	b = append(b, byte(agreed), byte(formats.Len()))
	for _, f := range formats[:formats.Len()] {
		b = append(b, byte(f.Codec), f.Payload, f.Millis, f.Events, f.EventKHz)
	}
	return b
}

// appendCrypto appends the SRTP crypto suite to b. If SRTP is in use, it also appends the keys and rollover counters.
func appendCrypto(b []byte, c *Crypto, heard, said Sources) []byte {
	b = append(b, byte(c.Suite))
	if c.Suite == sdp.SuiteNone {
		return b
	}
	b = append(b, c.Theirs[:c.Suite.Length()]...)
	b = append(b, c.Ours[:c.Suite.Length()]...)
	b = append(append(b, byte(len(c.MKI))), c.MKI...)
	return appendSources(appendSources(b, heard[:]), said[:])
}

// appendSources appends the number of SRTP sources in use, followed by their counters.
func appendSources(b []byte, used []Rollover) []byte {
	for len(used) > 0 && used[len(used)-1] == (Rollover{}) {
		used = used[:len(used)-1]
	}
	b = append(b, byte(len(used)))
	for _, r := range used {
		b = binary.BigEndian.AppendUint32(b, r.SSRC)
		b = binary.BigEndian.AppendUint32(b, r.ROC)
		b = binary.BigEndian.AppendUint16(b, r.Sequence)
		b = binary.BigEndian.AppendUint32(b, r.Index)
	}
	return b
}

// MarshalBinary returns the same encoding as AppendBinary.
func (s State) MarshalBinary() ([]byte, error) { return s.AppendBinary(nil) }

// UnmarshalBinary decodes the output of AppendBinary. It returns ErrState if the data is invalid.
func (s *State) UnmarshalBinary(b []byte) error {
	d := stateReader{rest: b}
	state := d.state()
	if d.bad || len(d.rest) > 0 {
		return ErrState
	}
	*s = state
	return nil
}

// StreamState is the state of the session that relays one m= section of a call.
type StreamState struct {
	Section int
	State
}

// AppendStreams encodes the states of all media streams of a call and appends them to b. Most calls have a single
// stream, in the first m= section. Such a call is encoded as a plain State instead of a list.
func AppendStreams(b []byte, streams []StreamState) []byte {
	list := len(streams) != 1 || streams[0].Section != 0
	if list {
		b = append(b, streamsVersion)
	}
	for i := range streams {
		if list {
			b = append(b, byte(streams[i].Section))
		}
		b, _ = streams[i].AppendBinary(b) // it never fails
	}
	return b
}

// ReadStreams decodes the output of AppendStreams, which has at least one stream. It returns ErrState if the data is
// invalid.
func ReadStreams(b []byte) ([]StreamState, error) {
	if len(b) < 2 || b[0] != streamsVersion {
		streams := make([]StreamState, 1)
		return streams, streams[0].UnmarshalBinary(b)
	}
	var streams []StreamState
	for d := (stateReader{rest: b[1:]}); len(d.rest) > 0; {
		section := int(d.bytes(1)[0])
		if streams = append(streams, StreamState{section, d.state()}); d.bad {
			return nil, ErrState
		}
	}
	return streams, nil
}

func (d *stateReader) state() (state State) {
	version := d.bytes(1)[0]
	for side := range state.Port {
		state.Port[side] = binary.BigEndian.Uint16(d.bytes(2))
		flags := [3]byte(d.bytes(3))
		if Source(flags[1]) > SourceAny || sdp.Direction(flags[2]) > sdp.Inactive {
			d.bad = true
		}
		remote := &state.Remote[side]
		remote.Mux, remote.Opaque = flags[0]&flagMux != 0, flags[0]&flagOpaque != 0
		remote.Source, remote.Direction = Source(flags[1]), sdp.Direction(flags[2])
		remote.ClockRate = binary.BigEndian.Uint32(d.bytes(4))
		remote.RTP, remote.RTCP = d.addrPort(), d.addrPort()
		signalling := d.addrPort()
		if signalling.Port() != 0 {
			d.bad = true
		}
		remote.Signalling = signalling.Addr()
		state.Learned[side] = Learned{RTP: d.addrPort(), RTCP: d.addrPort()}
		if flags[0]&flagLocal != 0 {
			local := d.addrPort()
			remote.Local = local.Addr()
			d.bad = d.bad || !local.IsValid() || local.Port() != 0
		}
		if flags[0]&flagLeft != 0 {
			for _, place := range state.Learned[side].left() {
				*place = d.addrPort()
			}
			d.bad = d.bad || !state.Learned[side].hasLeft()
		}
		if flags[0]&flagFormats != 0 {
			state.Codec[side] = d.formats(&remote.Formats)
		}
		if flags[0]&flagParameters != 0 {
			d.parameters(&remote.Parameters)
		}
		if flags[0]&flagBrowser != 0 {
			remote.Browser = d.browser()
		}
		state.Renumbered[side] = flags[0]&flagRenumbered != 0
		if version == secureStateVersion {
			d.crypto(&remote.Crypto, &state.Heard[side], &state.Said[side])
		}
	}
	d.bad = d.bad || state.version() != version
	return state
}

// appendAddrPort appends the length of the address (0, 4 or 16), the address and the port. The port is omitted if there
// is no address.
func appendAddrPort(b []byte, addr netip.AddrPort) []byte {
	ip := addr.Addr().Unmap().WithZone("").AsSlice()
	b = append(b, byte(len(ip)))
	if len(ip) == 0 {
		return b
	}
	b = append(b, ip...)
	return binary.BigEndian.AppendUint16(b, addr.Port())
}

// stateReader decodes a State. Reading past the end returns zeros and sets bad.
type stateReader struct {
	rest []byte
	bad  bool
	zero [16]byte
}

func (d *stateReader) bytes(n int) []byte {
	if len(d.rest) < n {
		d.bad, d.rest = true, nil
		d.zero = [16]byte{}
		return d.zero[:n]
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

func (d *stateReader) crypto(c *Crypto, heard, said *Sources) {
	suite := sdp.Suite(d.bytes(1)[0])
	if !suite.Valid() {
		d.bad = true
		return
	}
	if suite == sdp.SuiteNone {
		return
	}
	c.Suite = suite
	d.copy(c.Theirs[:suite.Length()])
	d.copy(c.Ours[:suite.Length()])
	mki := make([]byte, d.bytes(1)[0])
	d.copy(mki)
	c.MKI, d.bad = sdp.MKI(mki), d.bad || len(mki) > sdp.MaxMKI
	d.sources(heard)
	d.sources(said)
}

func (d *stateReader) formats(to *sdp.Formats) (agreed codec.ID) {
	agreed = codec.ID(d.bytes(1)[0])
	n := int(d.bytes(1)[0])
	for i := range min(n, len(to)) {
		b := d.bytes(5)
		to[i] = sdp.Format{Codec: codec.ID(b[0]), Payload: b[1], Millis: b[2], Events: b[3], EventKHz: b[4]}
		d.bad = d.bad || !to[i].Valid()
	}
	d.bad = d.bad || n == 0 || n > len(to) || agreed >= codec.End
	return agreed
}

func (d *stateReader) sources(to *Sources) {
	n := int(d.bytes(1)[0])
	for i := range min(n, maxSources) {
		r := &to[i]
		r.SSRC, r.ROC = d.uint32(), d.uint32()
		r.Sequence = binary.BigEndian.Uint16(d.bytes(2))
		r.Index = d.uint32()
	}
	d.bad = d.bad || n > maxSources || n > 0 && to[n-1] == Rollover{}
}

func (d *stateReader) uint32() uint32 { return binary.BigEndian.Uint32(d.bytes(4)) }

// copy fills the given slice with the next bytes. If too few bytes are left, it sets d.bad.
func (d *stateReader) copy(to []byte) {
	if len(d.rest) < len(to) {
		d.bad, d.rest = true, nil
		return
	}
	d.rest = d.rest[copy(to, d.rest):]
}

func (d *stateReader) addrPort() netip.AddrPort {
	n := int(d.bytes(1)[0])
	if n == 0 {
		return netip.AddrPort{}
	}
	if n != 4 && n != 16 {
		d.bad = true
		return netip.AddrPort{}
	}
	ip, _ := netip.AddrFromSlice(d.bytes(n))
	if ip.Is4In6() {
		d.bad = true // the canonical form is the IPv4 address
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(d.bytes(2)))
}
