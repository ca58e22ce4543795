package media

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"tandem/media/codec"
	"tandem/media/record"
)

// expectTapped plays a tone for one second on each side, and checks that each tone is on its own channel.
func (w *world) expectTapped(s *Session, speak func(Side, []int16)) {
	w.Helper()
	tap, tones := record.NewTap(time.Now()), [2]float64{450, 1000}
	s.Tap(tap)
	for side, hz := range tones {
		speak(Side(side), sine(hz, time.Second))
	}
	s.Close()
	chunk, open := tap.Drain(time.Now())
	var out bytes.Buffer
	if err := record.WriteWAV(&out, chunk.To, slices.Values([]record.Chunk{chunk})); err != nil || open {
		w.Fatalf("open: %v, %v", open, err)
	}
	var channels [2][]int16
	for i, b := 0, out.Bytes()[record.WAVSize(0):]; len(b) > 0; i, b = i+1, b[2:] {
		channels[i%2] = append(channels[i%2], int16(binary.LittleEndian.Uint16(b)))
	}
	for side, pcm := range channels {
		if own, other := toneTime(pcm, tones[side]), toneTime(pcm, tones[1-side]); own < 900*time.Millisecond || other > 0 {
			w.Errorf("channel %d has its own tone for %v and the other tone for %v", side, own, other)
		}
	}
}

func TestTap(t *testing.T) {
	for id := codec.PCMA; id < codec.End; id++ { // relayed with PCMA, and otherwise transcoded
		inBubble(t, func(w *world) {
			s, a, b := w.call()
			w.agree(s, codec.PCMA, id)
			w.expectTapped(s, func(side Side, pcm []int16) {
				[]*peer{a, b}[side].speak(s.Local(side).Port(), s.Format(side), pcm, network{})
			})
		})
	}
}

func TestTapAcrossBridge(t *testing.T) {
	inBubble(t, func(w *world) {
		sessions := [2]*Session{w.open(SessionConfig{ID: "one"}), w.open(SessionConfig{ID: "two"})}
		peers := [2]*peer{w.peer(phone + ":4000"), w.peer(carrier + ":5000")}
		for side, s := range sessions {
			w.agree(s, codec.PCMA, codec.PCMU)
			s.Vacate(Side(side).Other())
			s.Bridge(sessions[1-side].id)
		}
		w.expectTapped(sessions[A], func(side Side, pcm []int16) {
			peers[side].speak(sessions[side].Local(side).Port(), sessions[side].Format(side), pcm, network{})
		})
	})
}
