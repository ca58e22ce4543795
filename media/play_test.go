package media

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/media/codec"
	"tandem/media/sdp"
)

// next returns the oldest packet that a peer has received.
func (p *peer) next() []byte {
	p.w.Helper()
	if synctest.Wait(); len(p.conn.queue) == 0 {
		p.w.Fatal("no packet")
	}
	b := make([]byte, maxPacket)
	n, _, _ := p.conn.ReadFrom(b)
	return b[:n]
}

func TestPlayJoinsLateAndEnds(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, b := w.call()
		w.agree(s, codec.PCMA, codec.PCMA)
		b.rtp(s.Local(B).Port(), 1)
		a.next()
		var sound []byte
		for frame := range byte(100) {
			sound = append(sound, bytes.Repeat([]byte{frame}, streamSamples)...)
		}
		s.Play(A, Playback{Sound: Sound(sound), Start: time.Now().Add(-time.Second), End: time.Now().Add(200 * time.Millisecond)})
		b.rtp(s.Local(B).Port(), 3)
		time.Sleep(time.Second)
		for frame := byte(50 - maxCatchUp); frame < 60; frame++ {
			if got := a.next(); got[rtpHeader] != frame {
				w.Fatalf("frame %d, want %d", got[rtpHeader], frame)
			}
		}
		if b.rtp(s.Local(B).Port(), 3); binary.BigEndian.Uint16(a.next()[2:]) != 1+10+maxCatchUp || a.got() != 2 {
			w.Error("the other side is not heard again, alone and in sequence")
		}
	})
}

func TestPlayEncryptedMuLaw(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, _ := w.call()
		far, remote := secureCall(w.T, sdp.SuiteAES128SHA80), at(phone+":4000")
		remote.Crypto, remote.Formats = far.crypto, sdp.Formats{sdp.DefaultFormat(codec.PCMU)}
		w.setRemote(s, A, remote)
		s.Agree([2]codec.ID{codec.PCMU})
		s.Play(A, Playback{Sound: "\xaa", Start: time.Now(), End: time.Now().Add(time.Minute)})
		if plain, err := far.dec.DecryptRTP(nil, a.next(), nil); err != nil || plain[rtpHeader] != 0x80 {
			w.Errorf("the loudest sample came as %x: %v", plain, err)
		}
	})
}

func TestBridge(t *testing.T) {
	inBubble(t, func(w *world) {
		half := func(id, addr string, events uint8) (*Session, *peer) {
			s := w.open(SessionConfig{ID: id})
			w.setRemote(s, B, at(addr))
			s.SetTones(B, Tones{Payload: events})
			s.Vacate(A)
			return s, w.peer(addr)
		}
		one, a := half("one", phone+":4000", eventType)
		two, b := half("two", carrier+":5000", 96)
		one.Bridge("two")
		if a.rtp(one.Local(B).Port(), 6); b.got() != 0 {
			w.Error("packets pass before both have agreed")
		}
		two.Bridge("one")
		if a.raw(one.Local(B).Port(), eventPacket(7, 0, 5, true, 160)); b.next()[1]&0x7f != 96 {
			w.Error("a digit has kept the payload type of its sender")
		}
		if err := two.SendDigit(A, Digit{Key: '7'}); err != nil {
			w.Error(err)
		}
		if b.rtp(two.Local(B).Port(), 1); a.next()[rtpHeader] != 7 {
			w.Error("the digit of an INFO is lost")
		}
		one.Bridge("three")
		if b.rtp(two.Local(B).Port(), 3); a.got() != 0 {
			w.Error("the former peer is still heard")
		}
	})
}

func TestReadWAV(t *testing.T) {
	file := Sound(tone()).WAV()
	if got, err := ReadWAV(file); err != nil || got != Sound(tone()) {
		t.Errorf("%x, %v", got, err)
	}
	for size := range 46 {
		if _, err := ReadWAV(file[:size]); err == nil {
			t.Errorf("%d bytes are a sound", size)
		}
	}
	binary.LittleEndian.PutUint32(file[24:], 44100)
	if _, err := ReadWAV(file); err == nil || !strings.Contains(err.Error(), "44100 Hz") {
		t.Error(err)
	}
}
