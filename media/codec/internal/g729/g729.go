// Package g729 encodes and decodes speech at 8 kbit/s as in ITU-T Recommendation G.729 (01/2007), Annex A. The decoder
// also conceals lost frames and plays the comfort noise of Annex B. Clause and equation numbers in the comments refer
// to the Recommendation.
//
// G.729 models speech as an excitation that passes through a linear prediction (LP) filter. Each frame of 10 ms
// describes one filter, as line spectral frequencies. Each of its two subframes describes an excitation as the sum of
// two vectors, each with its own gain:
//
//   - The adaptive codebook vector repeats the past excitation after a delay, which is the pitch period of the voice.
//   - The fixed codebook vector consists of four pulses.
//
// The [Decoder] builds the excitation, filters it and cleans the result with a postfilter. The [Encoder] builds the
// same excitation, and chooses each parameter so that the result comes closest to the input.
//
// The package computes the equations of the Recommendation in floating point. It interoperates with other
// implementations, but is not bit-exact with the fixed-point reference. It does not allocate per frame.
package g729

// The sizes of frames. Audio has 8,000 samples per second.
const (
	FrameSamples = 80 // samples in a frame of any kind
	FrameBytes   = 10 // bytes in a speech frame
	SIDBytes     = 2  // bytes in a silence insertion descriptor (SID), which starts or updates comfort noise
)

// Frames returns the number of frames in an RTP payload, which consists of any number of speech frames and then at most
// one SID frame (RFC 3551 section 4.5.6). It returns 0 if the payload has any other length.
func Frames(payload []byte) int {
	switch len(payload) % FrameBytes {
	case 0:
		return len(payload) / FrameBytes
	case SIDBytes:
		return len(payload)/FrameBytes + 1
	}
	return 0
}
