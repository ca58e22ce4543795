package codec

import "math"

// The limits of the concealment, in samples at NarrowRate. They follow ITU-T G.711 Appendix I, clause I.2.
const (
	shortestPitch = 40  // 200 Hz
	longestPitch  = 120 // 66 Hz
	pitchWindow   = 160 // the audio that is compared to find the pitch
	mostPeriods   = 3   // a long loss repeats this many pitch periods, because a single period would buzz
	concealBlock  = 80  // the audio of one call of Conceal
	silentBlocks  = 6   // the first block has the full level, and the following blocks fade out
	historyLength = mostPeriods*longestPitch + longestPitch/4
)

// plainDecoder is the decoder of a codec that has no concealment of its own.
type plainDecoder interface {
	// Decode appends the audio of a payload to dst. If the payload is malformed, it appends nothing.
	Decode(dst []int16, payload []byte) []int16
}

// concealer adds packet loss concealment to a plainDecoder. It replaces lost audio by repeating the last pitch periods,
// in the manner of G.711 Appendix I. Unlike that appendix, it does not delay the audio.
type concealer struct {
	decoder plainDecoder
	longest int     // the size of the longest payload in bytes
	scale   int     // the sample rate divided by NarrowRate
	started bool    // a payload has been decoded
	history []int16 // the latest output

	// These fields describe the current gap in the audio, caused by lost packets. Lengths and positions are in samples.
	lost     int
	source   []int16 // the history when the loss began
	period   int
	position int // the next sample of source to play
	jump     int // how far position moves back at the end of source
}

func newConcealer(decoder plainDecoder, rate, longest int) *concealer {
	scale := rate / NarrowRate
	return &concealer{
		decoder: decoder, longest: longest, scale: scale,
		history: make([]int16, historyLength*scale), source: make([]int16, historyLength*scale),
	}
}

func (c *concealer) Decode(dst []int16, payload []byte) ([]int16, error) {
	if len(payload) > c.longest {
		return dst, ErrPayload
	}
	before := len(dst)
	dst = c.decoder.Decode(dst, payload)
	pcm := dst[before:]
	if len(pcm) == 0 {
		return dst, ErrPayload
	}
	// After a loss, cross-fade from the concealment audio to the real audio. A longer loss gets a longer fade, because
	// the two signals have drifted further apart.
	overlap := min(c.lost*2/5, concealBlock*c.scale, len(pcm))
	for i := range overlap {
		pcm[i] = toSample(mix(c.next(), float32(pcm[i]), i, overlap))
	}
	c.started, c.lost = true, 0
	c.remember(pcm)
	return dst, nil
}

func (c *concealer) Conceal(dst []int16) []int16 {
	if c.started && c.lost == 0 {
		copy(c.source, c.history)
		c.period = c.pitch()
		c.position = len(c.source) - c.period
	}
	before := len(dst)
	for range concealBlock * c.scale {
		dst = append(dst, toSample(c.next()))
	}
	c.remember(dst[before:])
	return dst
}

// next returns the next sample of the audio that replaces a lost packet.
func (c *concealer) next() float32 {
	block, end, overlap := concealBlock*c.scale, len(c.source), c.period/4
	if !c.started || c.lost >= silentBlocks*block {
		return 0
	}
	sample := float32(c.source[c.position])
	if c.lost < overlap { // smooth the step from the last real sample to the start of the period
		sample += mix(float32(c.source[end-1])-float32(c.source[end-1-c.period]), 0, c.lost, overlap)
	}
	if i := c.position - (end - overlap); i >= 0 { // fade into the audio that precedes the target of the jump
		if i == 0 {
			c.jump = c.period * min(1+c.lost/block, mostPeriods)
		}
		sample = mix(sample, float32(c.source[c.position-c.jump]), i, overlap)
	}
	if c.position++; c.position == end {
		c.position -= c.jump
	}
	c.lost++
	return sample * min(1, float32(silentBlocks*block-c.lost)/float32((silentBlocks-1)*block))
}

// pitch estimates the pitch period of the audio before the loss. It returns the delay at which that audio best matches
// itself.
func (c *concealer) pitch() int {
	end := len(c.source)
	best, bestScore := longestPitch*c.scale, 0.0
	for period := shortestPitch * c.scale; period <= longestPitch*c.scale; period++ {
		product, energy := 0, 1
		for i := end - pitchWindow*c.scale; i < end; i += c.scale {
			earlier := int(c.source[i-period])
			product += earlier * int(c.source[i])
			energy += earlier * earlier
		}
		if score := float64(product) / math.Sqrt(float64(energy)); score > bestScore {
			best, bestScore = period, score
		}
	}
	return best
}

// remember appends audio to the history.
func (c *concealer) remember(pcm []int16) {
	pcm = pcm[max(0, len(pcm)-len(c.history)):]
	kept := copy(c.history, c.history[len(pcm):])
	copy(c.history[kept:], pcm)
}

// mix returns sample i of a linear cross-fade that takes n samples.
func mix(from, to float32, i, n int) float32 { return from + (to-from)*float32(i+1)/float32(n+1) }

// toSample rounds a value and limits it to 16 bits.
func toSample(x float32) int16 {
	return int16(min(max(int64(x+32768.5), 0), math.MaxUint16) - 32768)
}
