package codec

import "tandem/media/codec/internal/ilbc"

// ilbcLongestPayload is the size in bytes of the largest valid payload: six frames of 20 ms. Four frames of 30 ms stay
// below this size, and five exceed it.
const ilbcLongestPayload = 6 * 38

// ilbcDecoder wraps the iLBC decoder and rejects payloads of an invalid length.
type ilbcDecoder struct{ *ilbc.Decoder }

func (d ilbcDecoder) Decode(dst []int16, payload []byte) ([]int16, error) {
	if len(payload) <= ilbcLongestPayload {
		if pcm := d.Decoder.Decode(dst, payload); len(pcm) > len(dst) {
			return pcm, nil
		}
	}
	return dst, ErrPayload
}
