package feed

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/media/codec"
	"tandem/media/record"
	"tandem/sip/siptest"
)

// TestTimeline sends the packets of a script, whose steps are 20 ms apart. Each digit is the number of a packet. In the result,
// "#" is a piece with the tone, and "." is any other piece.
func TestTimeline(t *testing.T) {
	for name, c := range map[string]struct{ script, want string }{
		"steady":          {"0 1 2 3", "####"},
		"a burst":         {"0 - - 123 4", "#####"},
		"a lost packet":   {"0 1 2 - 4", "#####"},
		"late and double": {"0 1 2 4 3 45", "######"},
		"a pause":         {"0 - - - - - - - - 9", "#.....#"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, got := New(time.Now(), 1), ""
				payload := codec.PCMU.NewEncoder(codec.NarrowRate, Piece).Encode(nil, siptest.Tone(800, Piece))
				for step := range strings.FieldsSeq(c.script) {
					for _, n := range strings.Trim(step, "-") {
						f.Add(time.Now(), record.Frame{Codec: codec.PCMU, Timestamp: uint32(n) * uint32(Samples), Payload: payload})
					}
					f.Drain(time.Now(), func(_ int, at time.Duration, pcm []int16) {
						if want := time.Duration(len(got)) * Piece; at != want {
							t.Errorf("a piece begins at %s, want %s", at, want)
						}
						got += map[bool]string{true: "#", false: "."}[siptest.IsTone(pcm, 800)]
					})
					time.Sleep(Piece)
				}
				if got != c.want {
					t.Errorf("got %s, want %s", got, c.want)
				}
			})
		})
	}
}

func TestFloodIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, delivered := New(time.Now(), 2), [2]time.Duration{}
		for n := range uint32(10_000) {
			f.Add(time.Now(), record.Frame{Codec: codec.PCMU, Timestamp: n * uint32(Samples), Payload: make([]byte, Samples)})
			f.Drain(time.Now(), func(channel int, _ time.Duration, _ []int16) { delivered[channel] += Piece })
			time.Sleep(time.Millisecond)
		}
		if delivered[0] > 10*time.Second+maxLead+slack+Piece || (delivered[1]-10*time.Second).Abs() > slack+Piece {
			t.Errorf("in 10 s, the flooded and the silent track have %s", delivered)
		}
	})
}
