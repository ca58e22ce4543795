package codec

import (
	"errors"
	"fmt"
	"time"

	"github.com/thesyncim/gopus"
)

const (
	// opusComplexity trades CPU time for quality, from 0 to 10. Level 5 takes 75% more time and raises the
	// intelligibility score (STOI, 0 to 1) by at most 0.004.
	opusComplexity = 1
	// opusNarrowBitrate and opusWideBitrate are in bit/s. They are above the recommendations of RFC 7587 section 3.1.1,
	// because the audio has already passed through another codec.
	opusNarrowBitrate, opusWideBitrate = 16000, 24000
	// opusLongestPayload limits the payloads that we send, in bytes. It is four times the average at 60 ms.
	opusLongestPayload = 720
	// opusSilentBlocks is the length of a loss, in blocks of 10 ms, after which the decoder is silent.
	opusSilentBlocks = 8
)

// opusEncoder encodes mono speech. It does not suppress silence, so it returns a payload for every packet.
type opusEncoder struct {
	encoder *gopus.Encoder
	payload [opusLongestPayload]byte
}

func newOpusEncoder(rate int, packet time.Duration) *opusEncoder {
	bitrate := opusNarrowBitrate
	if rate == WideRate {
		bitrate = opusWideBitrate
	}
	e, err := gopus.NewEncoder(gopus.EncoderConfig{SampleRate: rate, Channels: 1, Application: gopus.ApplicationVoIP})
	if err == nil {
		err = errors.Join(e.SetFrameSize(rate*int(packet.Milliseconds())/1000), e.SetBitrate(bitrate),
			e.SetComplexity(opusComplexity), e.SetSignal(gopus.SignalVoice))
	}
	if err != nil {
		panic(fmt.Sprintf("codec: Opus cannot encode packets of %v at %d Hz: %v", packet, rate, err))
	}
	return &opusEncoder{encoder: e}
}

func (o *opusEncoder) Encode(dst []byte, pcm []int16) []byte {
	n, err := o.encoder.EncodeInt16(pcm, o.payload[:])
	if err != nil || n == 0 {
		// Send an Opus header with no audio frame. The receiver treats it as 20 ms of lost audio and conceals the gap
		// (RFC 6716 sections 3.1 and 3.2.1).
		return append(dst, 1<<3)
	}
	return append(dst, o.payload[:n]...)
}

// opusDecoder decodes every mode, bandwidth and channel count of Opus to mono at one rate.
type opusDecoder struct {
	decoder *gopus.Decoder
	pcm     []float32 // has room for LongestPacket
	lost    int       // blocks of 10 ms that have been concealed since the latest payload
	paused  bool      // the latest payload had no audio, which announces a pause (RFC 6716 section 2.1.9)
}

func newOpusDecoder(rate int) *opusDecoder {
	d, err := gopus.NewDecoder(gopus.DefaultDecoderConfig(rate, 1))
	if err != nil {
		panic(fmt.Sprintf("codec: Opus cannot decode at %d Hz: %v", rate, err))
	}
	return &opusDecoder{decoder: d, pcm: make([]float32, rate*int(LongestPacket.Milliseconds())/1000)}
}

func (o *opusDecoder) Decode(dst []int16, payload []byte) ([]int16, error) {
	if len(payload) == 0 { // gopus would conceal a loss
		return dst, ErrPayload
	}
	n, err := o.decoder.Decode(payload, o.pcm)
	if err != nil || n == 0 {
		return dst, ErrPayload
	}
	o.lost, o.paused = 0, len(payload) <= 2
	return appendScaled(dst, o.pcm[:n]), nil
}

// Recover decodes the in-band FEC data of a payload (RFC 6716 section 2.1.7).
func (o *opusDecoder) Recover(dst []int16, next []byte, gap int) []int16 {
	if len(next) == 0 || gopus.ParseTOC(next[0]).FrameSize != gap || !gopus.PacketHasLBRR(next) {
		return dst
	}
	n, err := o.decoder.DecodeWithFEC(next, o.pcm[:gap*o.decoder.SampleRate()/int(Opus.Clock())], true)
	if err != nil {
		return dst
	}
	o.lost = 0
	return appendScaled(dst, o.pcm[:n])
}

// Conceal generates 10 ms of audio to replace lost audio. During a long loss the output fades out, and it is silent
// after opusSilentBlocks blocks of 10 ms. Without this fade, Opus would keep playing comfort noise, which is loud after
// a steady tone.
func (o *opusDecoder) Conceal(dst []int16) []int16 {
	pcm := o.pcm[:o.decoder.SampleRate()/100]
	if o.lost == opusSilentBlocks {
		clear(pcm)
		return appendScaled(dst, pcm)
	}
	if n, err := o.decoder.Decode(nil, pcm); err != nil || n != len(pcm) {
		clear(pcm)
	}
	if !o.paused {
		for i := range pcm {
			pcm[i] *= min(1, 2-2*float32(o.lost*len(pcm)+i)/float32(opusSilentBlocks*len(pcm)))
		}
		o.lost++
	}
	return appendScaled(dst, pcm)
}

// appendScaled converts samples in the range -1 to 1 to 16-bit PCM, and appends them to dst.
func appendScaled(dst []int16, pcm []float32) []int16 {
	for _, x := range pcm {
		dst = append(dst, toSample(x*32768))
	}
	return dst
}
