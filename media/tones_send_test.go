package media

import (
	"slices"
	"testing"
	"time"

	"github.com/pion/rtp"

	"tandem/media/codec"
	"tandem/media/sdp"
)

// The fade-in of a new encoder must not shorten a DTMF tone. It falls mostly into the pause before the tone.
func TestShortestToneKeepsItsLength(t *testing.T) {
	const block, blockSamples = 10 * time.Millisecond, 80
	for _, id := range []codec.ID{codec.PCMA, codec.G729} {
		w := keyWriter{form: asTones, audio: sdp.Format{Codec: id, Millis: 20}, clock: id.Clock(), interval: 2 * block}
		decoder := id.NewDecoder(codec.NarrowRate)
		var key outgoingKey
		key.Key = '5'
		var energies []float64
		for more := true; more; {
			var packet []byte
			packet, more = w.next(key, new(rtp.Header))
			pcm, err := decoder.Decode(nil, packet[rtpHeader:])
			if err != nil {
				t.Fatal(err)
			}
			for samples := range slices.Chunk(pcm, blockSamples) {
				var energy float64
				for _, x := range samples {
					energy += float64(x) * float64(x)
				}
				energies = append(energies, energy)
			}
		}
		peak := slices.Max(energies)
		loud := slices.DeleteFunc(energies, func(e float64) bool { return e < peak/4 })
		if length := time.Duration(len(loud)) * block; length < minTone {
			t.Errorf("%v: the tone lasts %v", id, length)
		}
	}
}
