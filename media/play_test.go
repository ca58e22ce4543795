package media

import (
	"bytes"
	"encoding/binary"
	"math"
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
	binary.LittleEndian.PutUint32(file[24:], 441)
	if _, err := ReadWAV(file); err == nil || !strings.Contains(err.Error(), "441 Hz") {
		t.Error(err)
	}
}

// TestWAVIsConverted uses a tone of 500 Hz, together with a tone of 5 kHz that must not fold down to 3 kHz.
func TestWAVIsConverted(t *testing.T) {
	le := binary.LittleEndian
	for _, f := range []wavFormat{
		{Encoding: wavPCM, Bits: 8, Channels: 1, Rate: 11025},
		{Encoding: wavPCM, Bits: 16, Channels: 2, Rate: 44100},
		{Encoding: wavExtensible, Bits: 24, Channels: 6, Rate: 48000},
		{Encoding: wavPCM, Bits: 32, Channels: 1, Rate: 96000},
		{Encoding: wavFloat, Bits: 32, Channels: 2, Rate: 22050},
		{Encoding: wavFloat, Bits: 64, Channels: 1, Rate: 16000},
	} {
		file, _ := binary.Append(le.AppendUint32([]byte("RIFF....WAVEfmt "), 26), le, f)
		file = append(file, "........\x01\x00data\xff\xff\xff\xff"...)
		for i := range int(f.Rate) * int(f.Channels) {
			phase := 2 * math.Pi * float64(i/int(f.Channels)) / float64(f.Rate)
			switch x := (math.Sin(500*phase) + math.Sin(5000*phase)) * 8000 / 32768; {
			case f.Bits == 8:
				file = append(file, byte(128.5+128*x))
			case f.Bits == 64:
				file = le.AppendUint64(file, math.Float64bits(x))
			case f.Encoding == wavFloat:
				file = le.AppendUint32(file, math.Float32bits(float32(x)))
			default:
				file = append(file, le.AppendUint32(nil, uint32(int32(x*math.MaxInt32)))[4-f.Bits/8:]...)
			}
		}
		sound, err := ReadWAV(file)
		if err != nil || sound.Length() != time.Second {
			t.Fatalf("%+v: %v, %v", f, sound.Length(), err)
		}
		want := sine(500, time.Second)
		for i, got := range sound.appendSamples(nil, 100, 7800) {
			if math.Abs(float64(got-want[100+i])) > 400 {
				t.Fatalf("%+v: sample %d is %d, want %d", f, 100+i, got, want[100+i])
			}
		}
	}
}
