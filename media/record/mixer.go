package record

import (
	"encoding/binary"
	"io"
	"iter"
	"math"
	"time"

	"tandem/media/codec"
)

const (
	// Slack is the tolerance between a frame's arrival time and the time that its RTP timestamp implies. A larger
	// difference means that the sender has restarted its timestamps.
	Slack = 300 * time.Millisecond
	// overlap is how long the mixer waits for frames from other files of the same recording. Each node writes its own
	// file, and the files overlap in time while a call moves between nodes.
	overlap = 10 * time.Second
	// longestLoss is the longest packet loss that is concealed. A longer loss is played as silence.
	longestLoss = 100 * time.Millisecond
	// shortestGap is the shortest gap that is reported. Shorter gaps come from rounding and from the clocks of the
	// nodes.
	shortestGap = 200 * time.Millisecond
	// sampleSize is the number of bytes in one sample of both channels.
	sampleSize = 4
)

func samples(d time.Duration) int { return int(d / (time.Second / codec.NarrowRate)) }

// Mixer decodes frames and writes 16-bit little-endian stereo PCM at 8,000 Hz, with the caller on the left channel.
type Mixer struct {
	w          io.Writer
	start, end int // positions of the first sample and after the last sample of the output
	written    int // position of the next sample to write
	tracks     [2]track
	decoded    []int16
	out        []byte
	err        error
}

// track holds the decoding state of one audio channel of a call recording.
type track struct {
	pcm       []int16 // begins at Mixer.written
	codec     codec.ID
	decoders  [codec.End]codec.Decoder // kept, so that changing the codec with every packet costs nothing
	timestamp uint32                   // an RTP timestamp, and
	anchor    int                      // the position that belongs to it
	next      int                      // position after the newest frame
	arrived   int                      // position at which the newest frame arrived, which a sender cannot forge
	total     int                      // number of decoded samples
}

// NewMixer returns a mixer that writes the audio of the period from start to end.
func NewMixer(w io.Writer, start, end time.Duration) *Mixer {
	return &Mixer{w: w, start: samples(start), written: samples(start), end: samples(end)}
}

// Add decodes the frames of a chunk. It returns the first error of the writer.
func (m *Mixer) Add(c Chunk) error {
	for at, f := range c.Frames() {
		if m.Flush(at-overlap) != nil || samples(at-Slack) > m.end {
			break
		}
		// A sender that floods us with packets must not be able to make playback expensive.
		if t := &m.tracks[f.Channel]; f.Codec != codec.None && t.total <= 2*(samples(at+time.Second)-m.start) {
			m.decode(t, samples(at), f)
		}
	}
	return m.err
}

func (m *Mixer) decode(t *track, arrival int, f Frame) {
	at := t.anchor + int(int64(int32(f.Timestamp-t.timestamp))*codec.NarrowRate/int64(f.Codec.Clock()))
	if f.Codec != t.codec || max(at-arrival, arrival-at) > samples(Slack) {
		at, t.anchor, t.timestamp = arrival, arrival, f.Timestamp
	}
	if f.Codec != t.codec {
		t.codec, t.next = f.Codec, at
	}
	// After a long gap, such as a node failover, the decoder's state no longer matches the sender's encoder. G.729 can
	// then amplify the old signal to full-scale noise that lasts for seconds.
	if t.decoders[f.Codec] == nil || min(at-t.next, arrival-t.arrived) > samples(longestLoss) {
		t.decoders[f.Codec] = f.Codec.NewDecoder(codec.NarrowRate)
	}
	t.arrived = max(t.arrived, arrival)
	decoder := t.decoders[f.Codec]
	if lost := at - t.next; lost > 0 && lost <= samples(longestLoss) {
		for m.decoded = m.decoded[:0]; len(m.decoded) < lost; {
			m.decoded = decoder.Conceal(m.decoded)
		}
		m.place(t, t.next, m.decoded[:lost])
	}
	m.decoded, _ = decoder.Decode(m.decoded[:0], f.Payload) // a malformed payload counts as a lost packet
	m.place(t, at, m.decoded)
}

// place puts audio on a track. It drops samples that come too late, because that part of the output is already written.
func (m *Mixer) place(t *track, at int, pcm []int16) {
	t.next, t.total = max(t.next, at+len(pcm)), t.total+len(pcm)
	if late := m.written - at; late > 0 {
		at, pcm = m.written, pcm[min(late, len(pcm)):]
	}
	at -= m.written
	t.pcm = append(t.pcm, make([]int16, max(at+len(pcm)-len(t.pcm), 0))...)
	copy(t.pcm[at:], pcm)
}

// Flush writes the audio up to a time, with silence where no frame has arrived. It returns the first error of the
// writer.
func (m *Mixer) Flush(until time.Duration) error {
	for end := min(samples(until), m.end); m.written < end && m.err == nil; {
		n := min(end-m.written, codec.NarrowRate)
		m.out = append(m.out[:0], make([]byte, n*sampleSize)...)
		for channel := range m.tracks {
			t := &m.tracks[channel]
			have := min(n, len(t.pcm))
			for i, sample := range t.pcm[:have] {
				binary.LittleEndian.PutUint16(m.out[i*sampleSize+2*channel:], uint16(sample))
			}
			t.pcm = t.pcm[have:]
		}
		m.written += n
		_, m.err = m.w.Write(m.out)
	}
	return m.err
}

// wavHeader is the size of the header that WAVHeader returns.
const wavHeader = 44

// WAVSize returns the size in bytes of the WAV file of a recording.
func WAVSize(length time.Duration) int64 { return wavHeader + int64(samples(length))*sampleSize }

// WAVHeader returns the header that turns the output of a Mixer into a WAV file. The format cannot express more than 37
// hours, so the header of a longer recording holds the largest possible size.
func WAVHeader(length time.Duration) []byte {
	const pcm, channels, bits = 1, 2, 16
	le, size := binary.LittleEndian, uint32(min(WAVSize(length), math.MaxUint32))
	b := append(le.AppendUint32([]byte("RIFF"), size-8), "WAVEfmt "...)
	b = le.AppendUint16(le.AppendUint16(le.AppendUint32(b, 16), pcm), channels)
	b = le.AppendUint32(le.AppendUint32(b, codec.NarrowRate), codec.NarrowRate*sampleSize)
	b = le.AppendUint16(le.AppendUint16(b, sampleSize), bits)
	return le.AppendUint32(append(b, "data"...), size-wavHeader)
}

// WriteWAV writes a recording as a stereo WAV file of exactly the given length. Gaps are filled with silence.
func WriteWAV(w io.Writer, length time.Duration, chunks iter.Seq[Chunk]) error {
	if _, err := w.Write(WAVHeader(length)); err != nil {
		return err
	}
	m := NewMixer(w, 0, length)
	for c := range chunks {
		if m.Add(c) != nil || c.From > length {
			break
		}
	}
	return m.Flush(length)
}

// Gap is a period in which nothing was recorded.
type Gap struct{ From, To time.Duration }

// FindGaps returns the gaps in a recording of the given length, and reports whether the recording contains audio in a
// codec that we cannot decode. It decodes nothing.
func FindGaps(length time.Duration, chunks iter.Seq[Chunk]) (gaps []Gap, undecodable bool) {
	var covered time.Duration
	reach := func(at time.Duration) {
		if at = min(at, length); at-covered >= shortestGap {
			gaps = append(gaps, Gap{covered, at})
		}
	}
	for c := range chunks {
		reach(c.From)
		covered = max(covered, c.To)
		for _, f := range c.Frames() {
			undecodable = undecodable || f.Codec == codec.None
		}
	}
	reach(length)
	return gaps, undecodable
}
