package siptest

import (
	"bytes"
	"encoding/base64"
	"maps"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"

	"tandem/media/codec"
	"tandem/media/dtmf"
)

const (
	packetTime = 20 * time.Millisecond
	sampleTime = time.Second / codec.NarrowRate
	eventKeys  = "0123456789*#ABCD"
	keyLength  = 16
	saltLength = 14
)

// Method is a way to transmit keys.
type Method uint8

// The DTMF methods.
const (
	RFC4733    Method = iota // RTP events
	Signalling               // SIP INFO or H.245
	InBand                   // tones in the audio
)

// String returns the name of the method.
func (m Method) String() string { return [...]string{"RFC 4733", "signalling", "in-band tones"}[m] }

// Key is a received key press.
type Key struct {
	Key    byte
	Method Method
	At     time.Time // when the key began to arrive
}

// String returns the key and its method.
func (k Key) String() string { return string(k.Key) + " by " + k.Method.String() }

// Stream is a negotiated media stream. The zero value sends and decodes nothing.
type Stream struct {
	Remote              netip.AddrPort
	Paused              bool     // we may not send
	Fax                 bool     // the stream is T.38 over UDPTL
	Send, Receive       []Format // audio is sent with the first codec of Send
	LocalKey, RemoteKey string   // SRTP master key and salt in base64; empty for plain RTP
	WebRTC              Connection
}

// Codec returns the codec in which audio is sent, or [codec.None].
func (s Stream) Codec() codec.ID { return codec.ByName(s.audio().Name) }

// HasEvents reports whether keys can be sent as RFC 4733 events.
func (s Stream) HasEvents() bool { return s.events() != Format{} }

func (s Stream) audio() Format  { return find(s.Send, Format.isAudio) }
func (s Stream) events() Format { return find(s.Send, Events(0, s.audio().Clock).sameEncoding) }

func find(formats []Format, match func(Format) bool) Format {
	if i := slices.IndexFunc(formats, match); i >= 0 {
		return formats[i]
	}
	return Format{}
}

// Media is the media side of a device. It sends a constant tone in 20 ms packets, and keeps what it receives. Like a
// real device, it discards packets with a wrong source, payload type or key, and packets with an old sequence number.
type Media struct {
	// Stop closes the socket. It is also called when the test ends.
	Stop func()

	t      Test
	conn   net.PacketConn
	stream func() Stream
	tone   []int16

	mu       sync.Mutex
	contexts map[string]*srtp.Context // by key
	muted    bool
	header   rtp.Header
	encoders [codec.End]codec.Encoder
	tones    dtmf.Generator
	event    *event
	browser  browser

	decoders  [codec.End]codec.Decoder
	detector  dtmf.Detector
	last      rtp.Header // of the newest packet
	lastEvent *rtp.Header
	audio     []fragment
	keys      []Key
	fax       [][]byte
	unread    [][]byte // packets that could not be decrypted, or arrived before the SDP
}

// event is an RFC 4733 event that is being sent.
type event struct {
	code          byte
	start         uint32
	sent, packets uint32
}

// fragment is the audio of one received packet.
type fragment struct {
	at  time.Time
	pcm []int16
}

// NewMedia starts to send a tone, whose frequency must be a multiple of 50 Hz. The function stream is called for each
// packet. It is usually [Agent.Stream], but can also describe the channels of an H.323 device.
func NewMedia(t Test, conn net.PacketConn, hz int, stream func() Stream) *Media {
	m := &Media{
		t: t, conn: conn, stream: stream, tone: Tone(hz, packetTime), contexts: map[string]*srtp.Context{},
		header:   rtp.Header{Version: 2, SSRC: uint32(hz), SequenceNumber: uint16(hz * 37), Timestamp: uint32(hz) << 20},
		detector: dtmf.NewDetector(codec.NarrowRate),
	}
	var wg sync.WaitGroup
	done := make(chan struct{})
	wg.Go(func() {
		for tick := time.Tick(packetTime); ; {
			select {
			case <-tick:
				m.send(stream())
			case <-done:
				return
			}
		}
	})
	wg.Go(func() {
		buf := make([]byte, 2000)
		for n, from, err := conn.ReadFrom(buf); err == nil; n, from, err = conn.ReadFrom(buf) {
			m.receive(stream(), from.(*net.UDPAddr).AddrPort(), buf[:n])
		}
	})
	m.Stop = sync.OnceFunc(func() {
		close(done)
		conn.Close()
		wg.Wait()
		m.browser.close()
	})
	t.Cleanup(m.Stop)
	return m
}

// Mute stops or resumes the audio packets, as silence suppression does. Keys are still sent.
func (m *Media) Mute(on bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.muted = on
}

// Press starts to send a key by the method RFC4733 or InBand. Leave a pause of 60 ms between two keys.
func (m *Media) Press(key byte, length time.Duration, method Method) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if method == InBand {
		m.tones = dtmf.NewGenerator(key, length, codec.NarrowRate)
	} else {
		m.event = &event{code: byte(strings.IndexByte(eventKeys, key)), packets: uint32(length / packetTime)}
	}
}

// SendFax sends one UDPTL datagram.
func (m *Media) SendFax(datagram []byte) { m.write(datagram, m.stream().Remote) }

func (m *Media) write(packet []byte, to netip.AddrPort) {
	_, _ = m.conn.WriteTo(packet, net.UDPAddrFromAddrPort(to)) // the peer may be down
}

func (m *Media) send(s Stream) {
	m.mu.Lock()
	defer m.mu.Unlock()
	connected := m.connect(&s)
	id, step := s.Codec(), s.audio().Clock/uint32(time.Second/packetTime)
	m.header.Timestamp += step
	if id == codec.None || s.Paused || m.muted && m.event == nil && !m.tones.Playing() {
		m.header.Marker = true
		return
	}
	m.header.SequenceNumber++
	p := rtp.Packet{Header: m.header}
	m.header.Marker = false
	if m.event != nil {
		p.PayloadType = s.events().Type
		if m.event.fill(&p, step) {
			m.event = nil
		}
	} else {
		pcm := m.tone
		if m.tones.Playing() {
			pcm = make([]int16, len(pcm))
			m.tones.Play(pcm)
		}
		if m.encoders[id] == nil {
			m.encoders[id] = id.NewEncoder(codec.NarrowRate, packetTime)
		}
		p.PayloadType, p.Payload = s.audio().Type, m.encoders[id].Encode(nil, pcm)
	}
	raw, err := p.Marshal()
	if c := m.context(s.LocalKey); err == nil && c != nil {
		raw, err = c.EncryptRTP(nil, raw, nil)
	}
	if err != nil {
		m.t.Error(err)
	}
	if connected {
		m.write(raw, s.Remote)
	}
}

// fill writes the event's next packet, and reports whether it was the last. The end is sent three times.
func (e *event) fill(p *rtp.Packet, step uint32) bool {
	if p.Marker = e.sent == 0; p.Marker {
		e.start = p.Timestamp
	}
	e.sent++
	duration := min(e.sent, e.packets) * step
	p.Timestamp, p.Payload = e.start, []byte{e.code, 10, byte(duration >> 8), byte(duration)}
	if e.sent >= e.packets {
		p.Payload[1] |= 0x80
	}
	return e.sent == e.packets+2
}

// context returns the SRTP state for a key, or nil if the key is empty or invalid.
func (m *Media) context(key string) *srtp.Context {
	c, ok := m.contexts[key]
	if ok || key == "" {
		return c
	}
	raw, err := base64.StdEncoding.DecodeString(key)
	if err == nil {
		n := min(keyLength, len(raw))
		c, err = srtp.CreateContext(raw[:n], raw[n:], srtp.ProtectionProfileAes128CmHmacSha1_80, srtp.SRTPReplayProtection(64))
	}
	if err != nil {
		m.t.Errorf("invalid SRTP key %q: %v", key, err)
	}
	m.contexts[key] = c
	return c
}

func (m *Media) receive(s Stream, from netip.AddrPort, raw []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.WebRTC.Certificate != nil {
		if s.RemoteKey = m.browser.keys[1]; len(raw) > 0 && raw[0] < 64 { // RFC 7983 section 7
			m.negotiate(raw)
			return
		}
		if s.RemoteKey == "" {
			m.unread = append(m.unread, bytes.Clone(raw))
			return
		}
		if len(raw) > 1 && raw[1] >= 192 && raw[1] <= 223 { // RTCP
			return
		}
	}
	if c := m.context(s.RemoteKey); c != nil {
		plain, err := c.DecryptRTP(nil, raw, nil)
		if err != nil {
			m.unread = append(m.unread, bytes.Clone(raw))
			return
		}
		raw = plain
	}
	var p rtp.Packet
	switch {
	case !s.Remote.IsValid():
		m.unread = append(m.unread, bytes.Clone(raw))
	case from.Addr().Unmap() != s.Remote.Addr():
	case s.Fax:
		m.fax = append(m.fax, bytes.Clone(raw))
	case p.Unmarshal(raw) != nil:
	case p.SSRC == m.last.SSRC && m.last.SequenceNumber-p.SequenceNumber < 100: // RFC 3550 appendix A.1
	default:
		m.last = p.Header
		m.decode(find(s.Receive, func(f Format) bool { return f.Type == p.PayloadType }), p)
	}
}

func (m *Media) decode(f Format, p rtp.Packet) {
	if f.Name == eventsName && len(p.Payload) >= 4 && int(p.Payload[0]) < len(eventKeys) {
		if e := m.lastEvent; e == nil || e.SSRC != p.SSRC || e.Timestamp != p.Timestamp {
			m.lastEvent = new(p.Header)
			m.keys = append(m.keys, Key{eventKeys[p.Payload[0]], RFC4733, time.Now()})
		}
	}
	id := codec.ByName(f.Name)
	if id == codec.None {
		return
	}
	if m.decoders[id] == nil {
		m.decoders[id] = id.NewDecoder(codec.NarrowRate)
	}
	pcm, err := m.decoders[id].Decode(make([]int16, 0, len(m.tone)), p.Payload)
	if err != nil {
		m.t.Errorf("%s received invalid %s: %v", m.conn.LocalAddr(), id, err)
	}
	m.detectPause()
	m.audio = append(m.audio, fragment{time.Now(), pcm})
	m.detect(pcm)
}

// detectPause passes silence to the tone detector if the audio has stopped, so that a key before the pause ends.
func (m *Media) detectPause() {
	if n := len(m.audio); n > 0 && time.Since(m.audio[n-1].at) > 3*packetTime {
		m.detect(make([]int16, 3*len(m.tone)))
	}
}

func (m *Media) detect(pcm []int16) {
	if found := m.detector.Detect(pcm); found.Key != 0 {
		m.keys = append(m.keys, Key{found.Key, InBand, m.audio[len(m.audio)-1].at.Add(-found.Length)})
	}
}

// Keys returns all keys that have arrived as events or tones.
func (m *Media) Keys() []Key {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.detectPause()
	return slices.Clone(m.keys)
}

// TakeFax returns the T.38 datagrams that have arrived since the last call.
func (m *Media) TakeFax() (datagrams [][]byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	datagrams, m.fax = m.fax, nil
	return datagrams
}

// Unauthenticated returns the number of packets that a device with SRTP could not decrypt, such as plain RTP.
// A packet that has only overtaken the SDP with its key does not count. Call it once, at the end of the call.
func (m *Media) Unauthenticated() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range slices.Collect(maps.Keys(m.contexts)) {
		delete(m.contexts, key) // forget the replay window
		c := m.context(key)
		if c == nil {
			continue
		}
		m.unread = slices.DeleteFunc(m.unread, func(raw []byte) bool {
			_, err := c.DecryptRTP(nil, raw, nil)
			return err == nil
		})
	}
	return len(m.unread)
}

// Heard returns for how long a tone was received after the given time.
func (m *Media) Heard(hz int, since time.Time) (length time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range m.audio {
		if f.at.After(since) && IsTone(f.pcm, hz) {
			length += time.Duration(len(f.pcm)) * sampleTime
		}
	}
	return length
}

// Tone returns a sine wave with 8,000 samples per second.
func Tone(hz int, length time.Duration) []int16 {
	pcm := make([]int16, length/sampleTime)
	for i := range pcm {
		pcm[i] = int16(6000 * math.Sin(2*math.Pi*float64(hz*i)/codec.NarrowRate))
	}
	return pcm
}

// IsTone reports whether one packet of audio is audible and has most of its energy at a frequency (Goertzel algorithm).
func IsTone(pcm []int16, hz int) bool {
	k := 2 * math.Cos(2*math.Pi*float64(hz)/codec.NarrowRate)
	var s1, s2, energy float64
	for _, sample := range pcm {
		x := float64(sample)
		s1, s2 = x+k*s1-s2, s1
		energy += x * x
	}
	n := float64(len(pcm))
	return energy > n*1000*1000 && 2*(s1*s1+s2*s2-k*s1*s2) > 0.5*n*energy
}
