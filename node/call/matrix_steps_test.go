package call

import (
	"bytes"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"tandem/fsm/directory"
	"tandem/media/codec"
	"tandem/sip/siptest"
)

const (
	audioDelay  = 200 * time.Millisecond // how soon the audio must flow after a change
	audioWindow = 160 * time.Millisecond // how long the audio is then judged
	keyDelay    = 250 * time.Millisecond // how soon a key must begin to arrive
)

// run joins the parties, and then uses each feature of the cell. It stops at the first step that fails.
func (m *matrixCall) run() {
	m.begin("join")
	m.join()
	m.converse()
	m.checkNotices()
	m.takeOver(m.converse)
	for _, pair := range m.directions() {
		p, other := pair[0], pair[1]
		if m.has(p.name+"-changes") || m.has(p.name+"-changes-alone") {
			m.changeCodec(p)
		}
		if m.has(p.name + "-holds") {
			m.hold(p, other)
		}
		if m.has(p.name + "-faxes") {
			m.fax(p)
		}
	}
	m.begin("keys")
	m.sendKeys(m.a, m.b, "55")
	if !m.has("b-agent") { // the messages of an agent have no keys
		m.sendKeys(m.b, m.a, "*9")
	}
	m.converse()
	m.begin("hang up")
	m.a.HangUp()
	m.await("b stays in the call", func() bool { return m.b.Status().Ended })
	m.await("calls or media sessions are left", func() bool { return len(m.ledger.live()) == 0 && m.node.relay.Totals().Sessions == 0 })
	for _, p := range []*matrixParty{m.a, m.b} {
		if n := p.media.Unauthenticated(); (p.device.SRTP || p.device.WebRTC) && n > 0 {
			m.fail("%s has received %d packets that are not valid SRTP", p.name, n)
		}
		if n := p.media.Handshakes(); p.device.WebRTC && n != 1 {
			m.fail("%s has needed %d handshakes", p.name, n)
		}
	}
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	for i := range m.ledger.cdrs {
		if r := &m.ledger.cdrs[i]; new(r.Audio()).Worst().Bad() {
			m.fail("CDR %d has bad audio: %+v, from %+v and %+v", r.Seq, r.Audio(), r.MediaA.Audio, r.MediaB.Audio)
		}
	}
}

func (m *matrixCall) directions() [2][2]*matrixParty {
	return [2][2]*matrixParty{{m.a, m.b}, {m.b, m.a}}
}

func (m *matrixCall) begin(step string) {
	m.step = step
	m.log("== %s", step)
}

func (m *matrixCall) fail(format string, args ...any) {
	m.t.Helper()
	m.t.Fatalf("%s: %s", m.step, fmt.Sprintf(format, args...))
}

// await fails with the given text unless a condition becomes true within 10 s.
func (m *matrixCall) await(failure string, done func() bool) {
	m.t.Helper()
	deadline := time.Now().Add(10 * time.Second)
	for settle(); !done(); settle() {
		if time.Now().After(deadline) {
			m.fail("%s", failure)
		}
	}
}

// result checks the final response to a party's last request.
func (m *matrixCall) result(s signaller, want int) {
	m.t.Helper()
	m.await("the request gets no response", func() bool { return s.Status().Result != 0 })
	if got := s.Status().Result; got != want {
		m.fail("the request got %d, want %d", got, want)
	}
}

// listen lets audioDelay and audioWindow pass, and returns the start of the window.
func (m *matrixCall) listen() time.Time {
	pause(audioDelay)
	m.recordings()
	start := time.Now()
	pause(audioWindow)
	return start
}

// hears checks that a party has received the speaker's tone during the whole window, give or take one packet.
func (m *matrixCall) hears(p, speaker *matrixParty, since time.Time) {
	m.t.Helper()
	if p.Status().Ended {
		m.fail("the call of %s has ended", p.name)
	}
	if got := p.media.Heard(speaker.tone, since); (got - audioWindow).Abs() > 20*time.Millisecond {
		m.fail("%s hears %s for %s of %s", p.name, speaker.name, got, audioWindow)
	}
}

// converse checks that the parties hear each other, and that a recorded call has each party on its own channel.
func (m *matrixCall) converse() {
	m.t.Helper()
	since := m.listen()
	m.hears(m.a, m.b, since)
	m.hears(m.b, m.a, since)
	m.checkCopies(since)
	got := m.recordings()
	if m.has("recorded language") != (len(got) > 0) || slices.ContainsFunc(got, func(r [2]string) bool { return r != [2]string{"a", "b"} && r != [2]string{"b", "a"} }) {
		m.fail("the channels of the recordings contain %q", got)
	}
}

// recordings drains the open recordings, and returns the names of the parties that can be heard on each channel.
func (m *matrixCall) recordings() (voices [][2]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, tap := range m.taps {
		chunk, open := tap.Drain(time.Now())
		if !open {
			continue
		}
		var names [2]string
		for _, f := range chunk.Frames() {
			if f.Codec == codec.None {
				continue
			}
			d := &tap.decoders[f.Channel][f.Codec]
			if *d == nil {
				*d = f.Codec.NewDecoder(codec.NarrowRate)
			}
			pcm, err := (*d).Decode(nil, f.Payload)
			m.noError(err)
			for _, p := range []*matrixParty{m.a, m.b} {
				if siptest.IsTone(pcm, p.tone) && !strings.Contains(names[f.Channel], p.name) {
					names[f.Channel] += p.name
				}
			}
		}
		voices = append(voices, names)
	}
	return voices
}

// checkNotices checks that each party of a recorded call has heard the announcement, and only in its own language.
func (m *matrixCall) checkNotices() {
	for _, p := range []*matrixParty{m.a, m.b} {
		if m.has(p.name + "-agent") { // it hears the announcement only through a forwarding
			continue
		}
		for _, sound := range slices.Sorted(maps.Keys(noticeTones)) {
			hz := noticeTones[sound]
			if got := p.media.Heard(hz, time.Time{}); (got >= noticeLength/2) != (m.has("recorded language") && hz == p.notice) {
				m.fail("%s has heard the sound %s for %s", p.name, sound, got)
			}
		}
	}
}

// takeOver replaces the node if the cell has such a feature, and then repeats the check of the current step.
func (m *matrixCall) takeOver(check func()) {
	if !m.has("takeover displaced") {
		return
	}
	m.begin("takeover after " + m.step)
	m.node.stop()
	m.taps, m.restarted = nil, time.Now()
	if m.has("displaced") {
		m.address = netip.AddrPortFrom(m.address.Addr().Next(), m.address.Port())
	}
	m.startAt(m.address.String(), m.configure)
	m.adoptAll()
	if pause(audioDelay); m.has("siprec") {
		pause(recorderDelay)
	}
	check()
}

func (m *matrixCall) changeCodec(p *matrixParty) {
	m.begin("change of codec")
	p.ChangeCodec(codec.PCMU)
	m.result(p, 200)
	m.converse()
	if got := p.Stream().Codec(); got != codec.PCMU {
		m.fail("%s still sends %s", p.name, got)
	}
	m.takeOver(m.converse)
}

func (m *matrixCall) hold(p, other *matrixParty) {
	m.begin("hold")
	p.Hold(true)
	m.result(p, 200)
	held := func() {
		if got := p.media.Heard(other.tone, m.listen()); got > 0 {
			m.fail("%s still hears %s", p.name, other.name)
		}
	}
	held()
	m.takeOver(held)
	m.begin("resume")
	p.Hold(false)
	m.result(p, 200)
	m.converse()
}

func (m *matrixCall) fax(p *matrixParty) {
	m.begin("fax")
	p.Fax(true)
	if i := slices.IndexFunc(matrixRejected, m.within); i >= 0 {
		m.log("%s", matrixRejected[i].reason)
		m.result(p, 488)
		m.converse()
		return
	}
	m.result(p, 200)
	m.await("a party has not changed to T.38", func() bool { return m.a.Stream().Fax && m.b.Stream().Fax })
	sequence := byte(0)
	exchange := func() {
		for _, pair := range m.directions() {
			from, to := pair[0], pair[1]
			to.media.TakeFax()
			var sent [][]byte
			for i := range byte(8) {
				datagram := []byte{0, sequence + i, 6, 0xc0, 1, 0x80, 0, 0, from.name[0], 0, 0} // one byte of V.21 data
				sent = append(sent, datagram)
				from.media.SendFax(datagram)
				settle()
			}
			if got := to.media.TakeFax(); !slices.EqualFunc(got, sent, bytes.Equal) {
				m.fail("%s has received %d datagrams that differ from the %d sent", to.name, len(got), len(sent))
			}
		}
		sequence += 8
	}
	exchange()
	m.takeOver(exchange)
	m.begin("audio after the fax")
	p.Fax(false)
	m.result(p, 200)
	m.converse()
}

// sendKeys checks that each key arrives exactly once, in time, and by the method that is set for the receiver.
func (m *matrixCall) sendKeys(from, to *matrixParty, keys string) {
	length := 100 * time.Millisecond
	if m.has("long-key") {
		length, keys = 700*time.Millisecond, keys[:1]
	}
	if m.has("silent") {
		from.media.Mute(true)
		defer from.media.Mute(false)
		pause(time.Second)
	}
	var sent []siptest.Key
	for _, key := range []byte(keys) {
		start := time.Now()
		sent = append(sent, siptest.Key{Key: key, Method: from.press(key, length), At: start})
		pause(120 * time.Millisecond)
	}
	pause(length + keyDelay)
	got := to.keys()
	if !slices.EqualFunc(got, sent, func(a, b siptest.Key) bool { return a.Key == b.Key }) {
		m.fail("%s has received %v, but %s has sent %v", to.name, got, from.name, sent)
	}
	for i, key := range got {
		due := sent[i].At
		if key.Method == siptest.Signalling || sent[i].Method == siptest.Signalling {
			due = due.Add(length) // a message contains the duration, so it is sent when the key is released
		}
		if delay := key.At.Sub(due); delay > keyDelay {
			m.fail("%v reaches %s as %v after %s", sent[i], to.name, key, delay)
		}
		if to.profile.DTMF != directory.DTMFAuto && key.Method != to.device.DTMF {
			m.fail("%v reaches %s as %v, want %s", sent[i], to.name, key, to.device.DTMF)
		}
	}
}
