// Package codec encodes and decodes the speech codecs that Tandem can transcode.
//
// Audio is mono 16-bit PCM at [NarrowRate] or [WideRate]. An [Encoder] turns audio into one RTP payload, and a
// [Decoder] does the reverse. Neither allocates per packet, except that Opus allocates to conceal a loss. Neither may
// be used by two goroutines at once. The package knows nothing about RTP headers, SDP or timing.
package codec

import (
	"errors"
	"strings"
	"time"

	"tandem/media/codec/internal/g722"
	"tandem/media/codec/internal/g729"
	"tandem/media/codec/internal/gsm"
	"tandem/media/codec/internal/ilbc"
)

// ID identifies a codec. The numbers are stored in the state of calls and in recordings, so they must never change.
type ID uint8

// The codecs, in the order in which they are offered when a call is transcoded.
const (
	None ID = iota // a codec that can only be relayed
	PCMA           // G.711 A-law
	PCMU           // G.711 µ-law
	G722           // G.722 at 64 kbit/s
	Opus           // RFC 6716
	G729           // G.729 Annex A; Annex B is decoded but not sent
	GSM            // GSM 06.10 full rate
	ILBC           // RFC 3951
	End            // one more than the last codec
)

// The sample rates in Hz.
const (
	NarrowRate = 8000
	WideRate   = 16000
)

// LongestPacket is the most audio that one payload may hold. A decoder rejects a longer payload.
const LongestPacket = 120 * time.Millisecond

// longestSamples is the number of samples in the longest allowed packet, at 8 kHz. It is also the size of that packet's
// payload in bytes for G.711 and G.722.
const longestSamples = int(LongestPacket * NarrowRate / time.Second)

// ErrPayload means that a payload is empty, malformed or longer than [LongestPacket].
var ErrPayload = errors.New("malformed audio payload")

// Encoder encodes one direction of a call.
type Encoder interface {
	// Encode appends the payload for one packet of audio to dst. The length of pcm must match the packet time that the
	// encoder was created with.
	Encode(dst []byte, pcm []int16) []byte
}

// Decoder decodes one direction of a call.
type Decoder interface {
	// Decode appends the audio of a payload to dst. On ErrPayload it appends nothing, and the decoder stays usable.
	Decode(dst []int16, payload []byte) ([]int16, error)
	// Conceal appends 10 to 30 ms of audio in place of a missing packet. Repeated calls fade to silence, or produce
	// comfort noise if the sender has announced a pause.
	Conceal(dst []int16) []int16
}

// Corrector is a Decoder whose payloads can hold a copy of the preceding audio (forward error correction, FEC).
type Corrector interface {
	// Recover appends the audio that is missing before the payload next, which must still be decoded afterwards. The gap
	// is in RTP timestamp units. Recover appends nothing unless the payload has a copy of exactly that length.
	Recover(dst []int16, next []byte, gap int) []int16
}

// properties are the fixed facts about a codec.
type properties struct {
	name    string        // encoding name in a=rtpmap
	clock   uint32        // RTP clock rate in Hz
	payload uint8         // static payload type (RFC 3551 table 4), or the dynamic type that we offer
	frame   time.Duration // every packet time is a multiple of this
	cost    time.Duration // see ID.Cost
}

func (id ID) properties() properties {
	const ms = time.Millisecond
	switch id {
	case PCMA:
		return properties{"PCMA", 8000, 8, 10 * ms, 1 * ms}
	case PCMU:
		return properties{"PCMU", 8000, 0, 10 * ms, 1 * ms}
	case G722: // the RTP clock is 8000 Hz because of a historical error (RFC 3551 section 4.5.2)
		return properties{"G722", 8000, 9, 10 * ms, 4 * ms}
	case Opus: // the cost applies to NarrowRate; at WideRate, which only calls with G.722 use, it is 50% higher
		return properties{"opus", 48000, 111, 20 * ms, 12 * ms}
	case G729:
		return properties{"G729", 8000, 18, 10 * ms, 8 * ms}
	case GSM:
		return properties{"GSM", 8000, 3, 20 * ms, 3 * ms}
	case ILBC:
		return properties{"iLBC", 8000, 97, 20 * ms, 11 * ms}
	}
	return properties{}
}

// ByName returns the codec with an SDP encoding name, ignoring case, or None.
func ByName(name string) ID {
	for id := PCMA; id < End; id++ {
		if strings.EqualFold(name, id.String()) {
			return id
		}
	}
	if len(name) > len("G.729AB") { // such as telephone-event, which nearly every SDP has
		return None
	}
	switch strings.ToUpper(strings.Replace(name, ".", "", 1)) { // not registered, but some devices send these names
	case "G729", "G729A", "G729B", "G729AB":
		return G729
	case "G711A":
		return PCMA
	case "G711U":
		return PCMU
	case "G722":
		return G722
	}
	return None
}

// ByPayload returns the codec that we offer with an RTP payload type, or None.
func ByPayload(payload uint8) ID {
	for id := PCMA; id < End; id++ {
		if id.Payload() == payload {
			return id
		}
	}
	return None
}

// String returns the codec's encoding name in SDP, such as "PCMA".
func (id ID) String() string { return id.properties().name }

// Clock returns the rate of the codec's RTP timestamps in Hz.
func (id ID) Clock() uint32 { return id.properties().clock }

// Payload returns the RTP payload type with which we offer the codec.
func (id ID) Payload() uint8 { return id.properties().payload }

// Cost returns the CPU time that one side of a call needs to decode, encode and send one second of audio. It is a
// measured figure, rounded up; see BenchmarkCodecs.
func (id ID) Cost() time.Duration { return id.properties().cost }

// Wide reports whether the codec can carry audio at [WideRate].
func (id ID) Wide() bool { return id == G722 || id == Opus }

// G711 reports whether the codec is PCMA or PCMU. Only these codecs carry fax and in-band DTMF reliably.
func (id ID) G711() bool { return id == PCMA || id == PCMU }

// PacketTime rounds a wanted packet time down to whole frames of the codec, within 10 to 60 ms. A wanted time of 0
// means 20 ms. For iLBC, the result is always 20 or 40 ms.
func (id ID) PacketTime(wanted time.Duration) time.Duration {
	frame, longest := id.properties().frame, 60*time.Millisecond
	if id == ILBC {
		longest = 40 * time.Millisecond
	}
	if wanted == 0 {
		return 20 * time.Millisecond
	}
	return max(min(wanted, longest).Truncate(frame), frame)
}

// NewEncoder returns an encoder for packets of the given duration, which must be valid for the codec (see
// [ID.PacketTime]). The rate is NarrowRate, or WideRate if the codec is wide.
func (id ID) NewEncoder(rate int, packet time.Duration) Encoder {
	switch id {
	case G722:
		if rate == NarrowRate {
			return &upsampler{encoder: new(g722.Encoder)}
		}
		return new(g722.Encoder)
	case Opus:
		return newOpusEncoder(rate, packet)
	case G729:
		return g729.NewEncoder()
	case GSM:
		return new(gsm.Encoder)
	case ILBC:
		return ilbc.NewEncoder(packet%(30*time.Millisecond) == 0)
	}
	return g711{muLaw: id == PCMU}
}

// NewDecoder returns a decoder. The rate is NarrowRate, or WideRate if the codec is wide.
func (id ID) NewDecoder(rate int) Decoder {
	switch id {
	case G722:
		if rate == NarrowRate {
			return newConcealer(&downsampler{decoder: new(g722.Decoder)}, rate, longestSamples)
		}
		return newConcealer(new(g722.Decoder), rate, longestSamples)
	case Opus:
		return newOpusDecoder(rate)
	case G729:
		return g729Decoder{g729.NewDecoder()}
	case GSM:
		return newConcealer(new(gsm.Decoder), rate, longestSamples/gsm.FrameSamples*gsm.FrameBytes)
	case ILBC:
		return ilbcDecoder{ilbc.NewDecoder()}
	}
	return newConcealer(g711{muLaw: id == PCMU}, rate, longestSamples)
}
