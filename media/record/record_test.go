package record

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tandem/media/codec"
)

const ptime = 20 * time.Millisecond

var key = []byte("a key of thirty-two bytes length")

// talk feeds a tap for a duration. The caller sends the constant level 1000, and the callee -2000.
func talk(tap *Tap, d time.Duration) {
	for range d / ptime {
		timestamp := uint32(samples(time.Since(tap.origin)))
		tap.Add(time.Now(), Frame{0, codec.PCMA, timestamp, bytes.Repeat([]byte{codec.ALaw(1000)}, 160)})
		tap.Add(time.Now(), Frame{1, codec.PCMA, timestamp - 5000, bytes.Repeat([]byte{codec.ALaw(-2000)}, 160)})
		time.Sleep(ptime)
	}
}

// part records one chunk for each duration and returns the file.
func part(t *testing.T, origin time.Time, chunks ...time.Duration) []byte {
	var file bytes.Buffer
	w, err := NewWriter(&file, key, "call")
	tap := NewTap(origin)
	for _, d := range chunks {
		talk(tap, d)
		if c, _ := tap.Drain(time.Now()); err != nil || w.Write(c) != nil {
			t.Fatal("writing failed", err)
		}
	}
	return file.Bytes()
}

func TestPartsPlayAsOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const s = time.Second
		origin := time.Now()
		first := part(t, origin, s, s, s)
		first = first[:len(first)-10] // the node died while it wrote the third chunk
		second := part(t, origin, s, s)
		chunks := func(yield func(Chunk) bool) {
			Merge(Read(bytes.NewReader(second), key, "call"), Read(bytes.NewReader(first), key, "call"))(yield)
		}
		if gaps, undecodable := FindGaps(6*s, chunks); undecodable || !slices.Equal(gaps, []Gap{{2 * s, 3 * s}, {5 * s, 6 * s}}) {
			t.Errorf("gaps %v, undecodable %v", gaps, undecodable)
		}
		var wav bytes.Buffer
		if err := WriteWAV(&wav, 6*s, chunks); err != nil || int64(wav.Len()) != WAVSize(6*s) {
			t.Fatalf("%d bytes, %v", wav.Len(), err)
		}
		voice := [2]int16{int16(codec.FromALaw(codec.ALaw(1000))), int16(codec.FromALaw(codec.ALaw(-2000)))}
		for i := range samples(6 * s) {
			var got, want [2]int16
			binary.Decode(wav.Bytes()[wavHeader+i*sampleSize:], binary.LittleEndian, &got)
			if second := i / codec.NarrowRate; second != 2 && second != 5 {
				want = voice
			}
			if got != want {
				t.Fatalf("sample %d is %v, want %v", i, got, want)
			}
		}
	})
}

func TestFullTapLeavesGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := part(t, time.Now(), 10*time.Second, time.Second)
		gaps, _ := FindGaps(11*time.Second, Read(bytes.NewReader(file), key, "call"))
		if want := []Gap{{7620 * time.Millisecond, 10 * time.Second}}; !slices.Equal(gaps, want) {
			t.Errorf("gaps %v, want %v", gaps, want)
		}
	})
}

func TestFileIsEncrypted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := part(t, time.Now(), time.Second, time.Second)
		if bytes.Contains(file, bytes.Repeat([]byte{codec.ALaw(1000)}, 16)) {
			t.Error("the file contains plain audio")
		}
		count := func(key []byte, name string) int { return len(slices.Collect(Read(bytes.NewReader(file), key, name))) }
		if right, wrongKey, wrongName := count(key, "call"), count(key[1:], "call"), count(key, "other"); right != 2 || wrongKey+wrongName != 0 {
			t.Errorf("%d chunks with the right key, %d with a wrong key, %d with a wrong name", right, wrongKey, wrongName)
		}
		if file[len(file)-100]++; count(key, "call") != 1 {
			t.Error("a changed chunk was accepted")
		}
	})
}

func TestTapDoesNotAllocate(t *testing.T) {
	tap, f := NewTap(time.Now()), Frame{Codec: codec.PCMA, Payload: make([]byte, 160)}
	second := func() {
		for range 100 {
			tap.Add(time.Now(), f)
		}
		tap.Drain(time.Now())
	}
	second()
	if n := testing.AllocsPerRun(10, second); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func FuzzMixer(f *testing.F) {
	f.Add([]byte("\x00\x01\x00\x00\x00\x20\x00\x00\x00\x00\x00\x02ab\x01\x05\xff\xff\xff\xff\x00\x00\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := WriteWAV(io.Discard, time.Second, slices.Values([]Chunk{{Data: data}})); err != nil {
			t.Fatal(err)
		}
	})
}

func TestFloodDoesNotEraseTheOtherParty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tap := NewTap(time.Now())
		for range 50 {
			for range 20 {
				tap.Add(time.Now(), Frame{Codec: codec.PCMA, Payload: make([]byte, 1400)})
			}
			talk(tap, ptime)
		}
		c, _ := tap.Drain(time.Now())
		var frames [2]int
		for _, f := range c.Frames() {
			frames[f.Channel]++
		}
		if c.To != time.Second || frames[1] != 50 || len(c.Data) > MaxChunk/3 {
			t.Errorf("%d bytes up to %v, with %d of the callee's 50 frames", len(c.Data), c.To, frames[1])
		}
	})
}

func TestChangingCodecsCreateNoDecoders(t *testing.T) {
	tap := NewTap(time.Now())
	for range 500 {
		tap.Add(time.Now(), Frame{Codec: codec.Opus})
		tap.Add(time.Now(), Frame{Codec: codec.GSM})
	}
	c, _ := tap.Drain(time.Now())
	if n := testing.AllocsPerRun(1, func() { NewMixer(io.Discard, 0, time.Second).Add(c) }); n > 200 {
		t.Errorf("%v allocations", n)
	}
}

// The audio after a node failover must not depend on the audio before it.
func TestDecoderRestartsAfterLongGap(t *testing.T) {
	const packets, resumed = 10, 2 * time.Second
	pcm := make([]int16, samples(ptime))
	for i := range pcm {
		pcm[i] = int16(i%16*1000 - 8000)
	}
	afterGap := func(starts ...time.Duration) []int16 {
		m := NewMixer(io.Discard, 0, time.Minute)
		for _, start := range starts {
			encoder := codec.G729.NewEncoder(codec.NarrowRate, ptime)
			for i := range packets {
				at := samples(start) + i*len(pcm)
				m.decode(&m.tracks[0], at, Frame{Codec: codec.G729, Timestamp: uint32(at), Payload: encoder.Encode(nil, pcm)})
			}
		}
		return m.tracks[0].pcm[samples(resumed):]
	}
	if !slices.Equal(afterGap(0, resumed), afterGap(resumed)) {
		t.Error("the decoder has kept its state")
	}
}
