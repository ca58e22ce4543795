// Package feed turns the tap of a call into live audio. It decodes each party's packets as they arrive, and fills the pauses
// with silence, so that each party's track is continuous and the two tracks keep the same time.
//
// It has no jitter buffer, because a listener on a reliable connection needs none, and a late packet is dropped. It starts
// no goroutines.
//
//	f := feed.New(answered, 2)
//	session.Tap(f)
//	<-f.Ready() // or a timer of feed.Poll
//	open := f.Drain(time.Now(), func(channel int, at time.Duration, pcm []int16) { ... })
package feed

import (
	"time"

	"tandem/media/codec"
	"tandem/media/record"
)

const (
	// Piece is the duration of the audio that [Feed.Drain] delivers at a time.
	Piece = 20 * time.Millisecond
	// Samples is the number of samples in a piece.
	Samples = int(Piece / sample)
	// Poll is the longest time that should pass between two calls of [Feed.Drain]. It is longer than a usual packet, so the
	// timer expires only in a pause.
	Poll = 30 * time.Millisecond

	sample = time.Second / codec.NarrowRate
	// slack is how far a track may fall behind the clock before silence is added.
	slack = 60 * time.Millisecond
	// maxLead is how far a track may run ahead of the clock. It limits the work that a party can cause by sending too fast.
	maxLead = 2 * time.Second
	// maxLate is the largest step back in RTP timestamps that means a late packet. A larger step means a new source.
	maxLate = 500 * time.Millisecond
)

// Feed is a bounded queue between the packet path and one consumer, like the [record.Tap] that it contains.
type Feed struct {
	tap    *record.Tap
	origin time.Time
	ready  chan struct{}
	tracks []track // only the consumer uses the elements
}

// track is the audio of one party.
type track struct {
	end      time.Duration // the time at which the audio so far ends
	pcm      []int16       // audio that has not been delivered yet
	decoders [codec.End]codec.Decoder
	codec    codec.ID // of the latest packet; None at first and after a pause
	next     uint32   // the RTP timestamp that continues the latest packet
}

// New returns a feed that begins now, and that measures time from the given origin. With one channel it takes only the
// caller's audio, and with two channels also the callee's.
func New(origin time.Time, channels int) *Feed {
	f := &Feed{tap: record.NewTap(origin), origin: origin, ready: make(chan struct{}, 1), tracks: make([]track, channels)}
	f.Skip(time.Now())
	return f
}

// Add queues a frame, and reports whether the feed is still open. It never blocks.
func (f *Feed) Add(now time.Time, frame record.Frame) bool {
	if int(frame.Channel) >= len(f.tracks) {
		return true
	}
	defer f.Wake()
	return f.tap.Add(now, frame)
}

// Close ends the feed. The session or the consumer may call it, also repeatedly.
func (f *Feed) Close() {
	f.tap.Close()
	f.Wake()
}

// Ready returns a channel that has a value when there is something to drain.
func (f *Feed) Ready() <-chan struct{} { return f.ready }

// Wake puts a value into the channel of [Feed.Ready].
func (f *Feed) Wake() {
	select {
	case f.ready <- struct{}{}:
	default:
	}
}

// Skip discards all audio until now.
func (f *Feed) Skip(now time.Time) {
	f.tap.Drain(now)
	for i := range f.tracks {
		f.tracks[i] = track{end: max(now.Sub(f.origin), 0).Truncate(Piece)}
	}
}

// Drain delivers the complete pieces of audio until now, with the times at which they begin. The samples are valid only during
// the call of deliver. Drain returns false if the feed has been closed.
func (f *Feed) Drain(now time.Time, deliver func(channel int, at time.Duration, pcm []int16)) (open bool) {
	chunk, open := f.tap.Drain(now)
	for at, frame := range chunk.Frames() {
		channel := int(frame.Channel)
		f.fill(channel, at, deliver)
		f.tracks[channel].add(at, frame)
		f.tracks[channel].flush(channel, deliver)
	}
	for channel := range f.tracks {
		f.fill(channel, now.Sub(f.origin), deliver)
	}
	return open
}

// fill adds silence to a track that has fallen behind the given time.
func (f *Feed) fill(channel int, now time.Duration, deliver func(int, time.Duration, []int16)) {
	for t := &f.tracks[channel]; now-t.end > slack; t.flush(channel, deliver) {
		t.pcm, t.end, t.codec = append(t.pcm, make([]int16, Samples)...), t.end+Piece, codec.None
	}
}

// add decodes a frame that has arrived at the given time, and conceals a short gap before it.
func (t *track) add(at time.Duration, frame record.Frame) {
	if frame.Codec == codec.None || t.end-at > maxLead {
		return
	}
	if t.decoders[frame.Codec] == nil {
		t.decoders[frame.Codec] = frame.Codec.NewDecoder(codec.NarrowRate)
	}
	decoder, clock, before := t.decoders[frame.Codec], frame.Codec.Clock(), len(t.pcm)
	if frame.Codec == t.codec {
		gap := time.Duration(int32(frame.Timestamp-t.next)) * time.Second / time.Duration(clock)
		if gap < 0 && gap > -maxLate {
			return
		}
		if missing := int(gap / sample); gap > 0 && gap <= slack {
			for len(t.pcm) < before+missing {
				t.pcm = decoder.Conceal(t.pcm)
			}
			t.pcm = t.pcm[:before+missing]
		}
	}
	concealed := len(t.pcm)
	t.pcm, _ = decoder.Decode(t.pcm, frame.Payload) // a malformed payload counts as lost
	t.codec, t.next = frame.Codec, frame.Timestamp+uint32(len(t.pcm)-concealed)*(clock/codec.NarrowRate)
	t.end += time.Duration(len(t.pcm)-before) * sample
}

func (t *track) flush(channel int, deliver func(int, time.Duration, []int16)) {
	rest := t.pcm
	for ; len(rest) >= Samples; rest = rest[Samples:] {
		deliver(channel, t.end-time.Duration(len(rest))*sample, rest[:Samples])
	}
	t.pcm = t.pcm[:copy(t.pcm, rest)]
}
