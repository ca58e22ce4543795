package call

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tandem/fsm/directory"
	"tandem/media/codec"
	"tandem/sip/h323/h323test"
	"tandem/sip/h323/pdu"
	"tandem/sip/siptest"
)

// signaller is the signalling side of a party: a siptest.Agent or an h323Agent.
type signaller interface {
	Call(uri string, to netip.AddrPort)
	Alert(earlyMedia bool)
	Answer()
	Hold(on bool)
	ChangeCodec(id codec.ID)
	Fax(on bool)
	SendInfo(key byte, length time.Duration)
	HangUp()
	Status() siptest.Status
	Stream() siptest.Stream
}

// matrixParty is one of the two parties of a cell.
type matrixParty struct {
	signaller
	name         string // "a" or "b"
	device       siptest.Device
	media        matrixMedia
	tone, notice int // frequencies of the party's voice, and of the recording announcement in its language
	profile      directory.Profile
}

// describe returns the device and the gateway settings that a cell gives to a party.
func (c matrixCell) describe(name, other string) (d siptest.Device, p directory.Profile) {
	d.Codecs = []codec.ID{codec.PCMA}
	switch {
	case c.has("opus"):
		d.Codecs[0], d.FirstDynamic = codec.Opus, map[string]uint8{"a": 111, "b": 96}[name]
	case c.has("g722") && name == "a":
		d.Codecs[0] = codec.G722
	}
	if c.has(other + "-changes") {
		d.Codecs = append(d.Codecs, codec.PCMU)
	}
	if name == "b" && c.has("renumbered") {
		d.Renumbers, d.FirstDynamic = true, 120
	}
	d.NoOffer, d.NeedsOffer = c.has(noOffer), name == "b" && c.has("needs-offer")
	if name == "a" && d.NoOffer && c.has("g722 opus") { // the manual asks for this setting
		p.Codecs = d.Codecs[0].String() + ",PCMU"
	}
	switch {
	case c.has(name + "-rtp"):
		p.DTMF = directory.DTMFRTP
	case c.has(name + "-info"):
		d.DTMF, p.DTMF = siptest.Signalling, directory.DTMFInfo
	case c.has(name + "-inband"):
		d.DTMF, p.DTMF = siptest.InBand, directory.DTMFInband
	case c.has(name + "-tones"):
		d.DTMF = siptest.InBand
	case c.usesH323(name):
		d.DTMF = siptest.Signalling
	}
	d.SRTP, d.WebRTC = c.has(name+"-srtp srtp-pass"), c.has(name+"-browser")
	if c.has(name + "-srtp") {
		p.SRTP = directory.SRTPOn
	}
	return d, p
}

func (c matrixCell) usesH323(name string) bool {
	return c.has(name+"-h323-fast") || c.has(name+"-h323-slow")
}

// newParty starts party "a" or "b" behind a routing gateway, or behind the mapping gateway if the ID is empty.
func (m *matrixCall) newParty(name, other, gateway, address string) *matrixParty {
	p := &matrixParty{name: name, tone: map[string]int{"a": 550, "b": 800}[name], notice: noticeTones["recorded"]}
	p.device, p.profile = m.describe(name, other)
	p.device.RTP = netip.AddrPortFrom(netipAddr(address).Addr(), 40000)
	if m.has("language") {
		p.profile.Language = map[string]string{"a": "de", "b": "fr"}[name]
		p.notice = noticeTones[p.profile.Language+".recorded"]
	}
	if !reflect.ValueOf(p.profile).IsZero() {
		m.ledger.profile(m.t, gateway, func(profile *directory.Profile) { *profile = p.profile })
	}
	if m.has(name + "-agent") {
		m.newVoiceAgent(p)
		return p
	}
	if m.usesH323(name) {
		m.speakH323(gateway)
		p.signaller = m.newH323Agent(p)
	} else {
		p.signaller = m.newAgent(address, p.device)
	}
	p.media = m.newMedia(p.device.RTP, p.tone, p.Stream)
	return p
}

func (m *matrixCall) newAgent(address string, d siptest.Device) *siptest.Agent {
	m.public[address] = !d.SRTP && !d.WebRTC
	conn, err := m.net.listen(netipAddr(address))
	m.check(err)
	return siptest.New(m.t, conn, d)
}

func (m *matrixCall) newMedia(at netip.AddrPort, hz int, stream func() siptest.Stream) *siptest.Media {
	conn, err := m.net.listen(at)
	m.check(err)
	return siptest.NewMedia(m.t, conn, hz, stream)
}

// press holds a key down for some time, and returns the method that was used. If RFC 4733 was not negotiated, the
// party falls back to tones with G.711, and to signalling with other codecs.
func (p *matrixParty) press(key byte, length time.Duration) siptest.Method {
	method := p.device.DTMF
	if s := p.Stream(); method == siptest.RFC4733 && !s.HasEvents() {
		method = siptest.Signalling
		if s.Codec().G711() {
			method = siptest.InBand
		}
	}
	if method != siptest.Signalling {
		p.media.Press(key, length, method)
	}
	pause(length)
	if method == siptest.Signalling {
		p.SendInfo(key, length)
	}
	return method
}

// keys returns the keys that the party has received by any method.
func (p *matrixParty) keys() []siptest.Key { return slices.Concat(p.Status().Keys, p.media.Keys()) }

var h323Codecs = map[codec.ID]pdu.Codec{codec.PCMA: pdu.PCMA, codec.PCMU: pdu.PCMU, codec.G722: pdu.G722}

// h323Agent gives an H.323 device the methods of a siptest.Agent.
type h323Agent struct {
	world  *world
	device h323test.Device
	port   *streamListener
	call   atomic.Pointer[h323test.Call]
	audio  pdu.Codec // the codec before a fax

	mu   sync.Mutex
	keys []siptest.Key
}

func (m *matrixCall) newH323Agent(p *matrixParty) *h323Agent {
	d := h323test.Device{SlowStart: m.has(p.name + "-h323-slow")}
	for _, id := range p.device.Codecs {
		d.Codecs = append(d.Codecs, h323Codecs[id])
	}
	if m.has(p.name+"-changes") || m.has(p.name+"-changes-alone") {
		d.Codecs = append(d.Codecs, pdu.PCMU)
	}
	d.Codecs = append(d.Codecs, pdu.T38)
	d.Observe = func(sent bool, name string) {
		m.log("%s %s H.323 %s", p.name, map[bool]string{true: "sends", false: "receives"}[sent], name)
	}
	port := m.tcp.listen(netip.AddrPortFrom(p.device.RTP.Addr(), calleePort.Port()))
	return &h323Agent{world: m.world, device: m.equip(d, p.device.RTP), port: port}
}

func (h *h323Agent) use(c *h323test.Call) {
	h.call.Store(c)
	h.world.t.Cleanup(c.Close)
}

func (h *h323Agent) Call(uri string, _ netip.AddrPort) {
	conn, err := h.device.Dial(nodePort)
	h.world.check(err)
	number, _, _ := strings.Cut(strings.TrimPrefix(uri, "sip:"), "@")
	h.use(h323test.Place(conn, h.device, "4930123", number))
}

func (h *h323Agent) Alert(earlyMedia bool)              { h.call.Load().Alert(earlyMedia) }
func (h *h323Agent) Answer()                            { h.call.Load().Answer() }
func (h *h323Agent) ChangeCodec(id codec.ID)            { h.call.Load().RequestMode(h323Codecs[id]) }
func (h *h323Agent) SendInfo(key byte, _ time.Duration) { h.call.Load().Press(string(key)) }
func (h *h323Agent) HangUp()                            { h.call.Load().Release(16) }

func (h *h323Agent) Hold(on bool) {
	if on {
		h.call.Load().Hold()
	} else {
		h.call.Load().Retrieve(h.device.RTP)
	}
}

func (h *h323Agent) Fax(on bool) {
	if on {
		h.audio = h.poll().Sending
		h.call.Load().RequestMode(pdu.T38)
	} else {
		h.call.Load().RequestMode(h.audio)
	}
}

// poll returns the device's status, and notes the arrival time of new keys. The party's media calls it every 20 ms.
func (h *h323Agent) poll() (s h323test.Status) {
	if c := h.call.Load(); c != nil {
		s = c.Status()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for len(h.keys) < len(s.Digits) {
		h.keys = append(h.keys, siptest.Key{Key: s.Digits[len(h.keys)], Method: siptest.Signalling, At: time.Now()})
	}
	return s
}

// Status also accepts a waiting connection.
func (h *h323Agent) Status() siptest.Status {
	if len(h.port.conns) > 0 {
		h.use(h323test.Accept(<-h.port.conns, h.device))
	}
	s := h.poll()
	h.mu.Lock()
	defer h.mu.Unlock()
	status := siptest.Status{Invited: s.Setup != nil && !s.Connected, Connected: s.Connected, Ended: s.Released, Result: 200, Keys: h.keys}
	if s.ModeRejected {
		status.Result = 488
	}
	return status
}

func (h *h323Agent) Stream() siptest.Stream {
	s := h.poll()
	formats := func(c pdu.Codec) []siptest.Format {
		for id, known := range h323Codecs {
			if known == c {
				return []siptest.Format{siptest.FormatOf(id), siptest.Events(101, 8000)}
			}
		}
		return nil
	}
	return siptest.Stream{
		Remote: s.SendTo, Paused: s.Released, Fax: s.Sending == pdu.T38 && s.Receiving == pdu.T38,
		Send: formats(s.Sending), Receive: formats(s.Receiving),
	}
}
