package codec

import "tandem/media/codec/internal/g729"

// g729Decoder wraps the G.729 decoder and rejects payloads of an invalid length.
type g729Decoder struct{ *g729.Decoder }

func (d g729Decoder) Decode(dst []int16, payload []byte) ([]int16, error) {
	if frames := g729.Frames(payload); frames == 0 || frames*g729.FrameSamples > longestSamples {
		return dst, ErrPayload
	}
	return d.Decoder.Decode(dst, payload), nil
}
