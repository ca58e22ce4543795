package cdrs

import (
	"time"

	"tandem/cluster/wire"
)

// This file is the only place that decides whether a call had bad audio, and on which side. A CDR stores only the
// measurements. Routing uses the verdict inside Apply, so a change to a limit or a formula needs a gate.

// The limits from which audio counts as bad.
const (
	// ShortestJudged is the least talk time, without holds, that gets a verdict.
	ShortestJudged Millis = 5_000
	// SilenceLimit applies to the time in which a party's RTP did not arrive.
	SilenceLimit Millis = 5_000
	// UnheardLimit applies to the time in which a party reported that it received nothing. It exceeds the longest usual
	// interval between two reports (RFC 3550 section 6.3.1).
	UnheardLimit Millis = 10_000
	// LossLimit is in hundredths of a percent.
	LossLimit = 200
	// JitterLimit applies to the average of the interarrival jitter.
	JitterLimit Millis = 30
	// DelayLimit applies to the one-way delay in the network. With the buffers of the phones, it comes close to the 400 ms
	// that ITU-T G.114 calls unacceptable.
	DelayLimit = 300 * time.Millisecond

	fewestPackets = 100 // fewer packets say too little about loss and jitter
)

// Millis is a time in milliseconds. It takes half the memory of a time.Duration in each CDR.
type Millis uint32

// Duration converts m to a duration.
func (m Millis) Duration() time.Duration { return time.Duration(m) * time.Millisecond }

// AudioStats holds what the relay has measured of one party while the call was answered and not on hold. It is zero if
// nothing was measured.
type AudioStats struct {
	Watched Millis // how long the party should have sent and received audio
	Partial bool   // a node failover has discarded the measurements of an earlier part of the call

	// These fields describe the path from the party to the relay.
	Packets, Lost uint32
	Jitter        Millis // average
	Silence       Millis // the longest time without RTP that neither mute nor silence suppression explains

	// These fields describe the path from the relay to the party, according to the party's RTCP reports.
	Sent           uint32 // packets that the reports cover
	SentLost       uint32 // the part of Sent that did not arrive
	ReportedJitter Millis // average; includes the jitter with which the packets had reached the relay
	Unheard        Millis // for how long the party had received none of our packets at its last report
}

// Fields implements [core.Encodable].
func (a *AudioStats) Fields(c *wire.Codec) {
	c.U32((*uint32)(&a.Watched))
	c.Bool(&a.Partial)
	c.U32(&a.Packets)
	c.U32(&a.Lost)
	c.U32((*uint32)(&a.Jitter))
	c.U32((*uint32)(&a.Silence))
	c.U32(&a.Sent)
	c.U32(&a.SentLost)
	c.U32((*uint32)(&a.ReportedJitter))
	c.U32((*uint32)(&a.Unheard))
	c.Extra().End()
}

// LossFrom returns the loss on the path from the party to the relay, in hundredths of a percent, or [Unmeasured].
func (a *AudioStats) LossFrom() int64 { return a.share(a.Lost, int64(a.Packets)+int64(a.Lost)) }

// LossTo returns the loss on the path from the relay to the party, in hundredths of a percent, or [Unmeasured].
func (a *AudioStats) LossTo() int64 { return a.share(min(a.SentLost, a.Sent), int64(a.Sent)) }

func (a *AudioStats) share(lost uint32, all int64) int64 {
	if a.Watched < ShortestJudged || all < fewestPackets {
		return Unmeasured
	}
	return 10_000 * int64(lost) / all
}

// silent reports whether no audio has come from the party. If none has come since a node failover, the failover may be the
// cause, so the party is not blamed.
func (a *AudioStats) silent() bool { return a.Silence >= SilenceLimit && (!a.Partial || a.Packets > 0) }

// deaf reports whether audio has ceased to reach the party. Reports that have never mentioned our packets prove nothing,
// because some devices leave that part out.
func (a *AudioStats) deaf() bool { return a.Unheard >= UnheardLimit && a.Sent > 0 }

// Unmeasured stands for a figure that is unknown.
const Unmeasured = -1

// AudioVerdict says how the audio of one direction was. A higher value is worse.
type AudioVerdict uint8

// The verdicts.
const (
	AudioUnknown AudioVerdict = iota
	AudioGood
	AudioDelay
	AudioJitter
	AudioLoss
	AudioNone
	AudioVerdicts // the number of verdicts
)

// String returns the verdict as CDRs show it.
func (v AudioVerdict) String() string {
	return [AudioVerdicts]string{"unknown", "good", "delay", "jitter", "loss", "no-audio"}[v]
}

// Bad reports whether the verdict names a fault.
func (v AudioVerdict) Bad() bool { return v > AudioGood }

// Sides is a set of the two sides of a call. A side is a party together with the network between it and the relay.
type Sides uint8

// The sets of sides.
const (
	CallerSide Sides = 1 + iota
	CalleeSide
	BothSides
)

// String returns the sides as CDRs show them, or "" for the empty set.
func (s Sides) String() string { return [...]string{"", "caller", "callee", "both"}[s] }

// Direction describes the audio from one party to the other. Its figures are [Unmeasured] if they are unknown. They
// include the path from the relay to the listener only if the listener has sent RTCP reports.
type Direction struct {
	Verdict AudioVerdict
	Fault   Sides // where the problem that Verdict names has arisen
	MOS     int64 // in hundredths
	Loss    int64 // in hundredths of a percent
	Jitter  int64 // in milliseconds
}

// Audio holds the verdicts about a call.
type Audio struct{ FromCaller, FromCallee Direction }

// Audio evaluates the audio of the call.
func (r *CDR) Audio() Audio {
	return Audio{r.judgeAudio(&r.MediaA, &r.MediaB, CallerSide), r.judgeAudio(&r.MediaB, &r.MediaA, CalleeSide)}
}

// AudioDelay returns the one-way delay in the network between the parties. It is 0 unless the audio was measured and both
// have sent RTCP reports.
func (r *CDR) AudioDelay() time.Duration {
	if r.MediaA.RoundTrip <= 0 || r.MediaB.RoundTrip <= 0 || r.MediaA.Audio.Watched == 0 && r.MediaB.Audio.Watched == 0 {
		return 0
	}
	return r.MediaA.oneWay() + r.MediaB.oneWay()
}

func (m *MediaStats) oneWay() time.Duration { return min(max(m.RoundTrip, 0), time.Minute) / 2 }

// CarrierSide returns the side on which the carrier is. The customer is on the other side.
func (r *CDR) CarrierSide() Sides {
	if r.DID != "" {
		return CallerSide
	}
	return CalleeSide
}

// judgeAudio evaluates the direction from the party on the side speaker to the other party.
func (r *CDR) judgeAudio(from, to *MediaStats, speaker Sides) Direction {
	unknown := Direction{MOS: Unmeasured, Loss: Unmeasured, Jitter: Unmeasured}
	if r.Answered == 0 {
		return unknown
	}
	d, in, out := unknown, &from.Audio, &to.Audio
	lossIn, lossOut := in.LossFrom(), out.LossTo()
	var jitterIn, jitterOut int64
	if lossIn != Unmeasured {
		jitterIn = int64(in.Jitter)
	}
	if lossOut != Unmeasured {
		jitterOut = max(int64(out.ReportedJitter)-jitterIn, 0)
	}
	measured := lossIn != Unmeasured
	if measured || lossOut != Unmeasured {
		lossIn, lossOut = max(lossIn, 0), max(lossOut, 0)
		d.Loss, d.Jitter = lossIn+lossOut-lossIn*lossOut/10_000, jitterIn+jitterOut
		d.MOS = estimateMOS(r.Codec, r.CallerCodec, d.Loss, d.Jitter, (from.oneWay() + to.oneWay()).Milliseconds())
		d.blame(AudioDelay, speaker, int64(from.oneWay()), int64(to.oneWay()), int64(DelayLimit))
		d.blame(AudioJitter, speaker, jitterIn, jitterOut, int64(JitterLimit))
		d.blame(AudioLoss, speaker, lossIn, lossOut, LossLimit)
	}
	switch {
	case in.silent() && out.deaf():
		d.Verdict, d.Fault, d.MOS = AudioNone, BothSides, lowestMOS
	case in.silent():
		d.Verdict, d.Fault, d.MOS = AudioNone, speaker, lowestMOS
	case out.deaf():
		d.Verdict, d.Fault, d.MOS = AudioNone, BothSides&^speaker, lowestMOS
	case d.Verdict.Bad():
	case !measured || in.Partial || out.Unheard >= UnheardLimit: // a good part does not prove a good whole
		return unknown
	default:
		d.Verdict = AudioGood
	}
	return d
}

// blame sets the verdict if the impairments of the speaker's and the listener's side together reach a limit. The fault
// lies on both sides if each reaches the limit alone, and otherwise on the side that contributes more.
func (d *Direction) blame(v AudioVerdict, speaker Sides, in, out, limit int64) {
	switch {
	case in+out < limit:
	case min(in, out) >= limit:
		d.Verdict, d.Fault = v, BothSides
	case in >= out:
		d.Verdict, d.Fault = v, speaker
	default:
		d.Verdict, d.Fault = v, BothSides&^speaker
	}
}

// Worst returns the verdict of the worse direction. It is unknown only if both directions are.
func (a *Audio) Worst() AudioVerdict { return max(a.FromCaller.Verdict, a.FromCallee.Verdict) }

// MOS returns the lower MOS of the two directions in hundredths, or [Unmeasured] if neither is known.
func (a *Audio) MOS() int64 {
	if x, y := a.FromCaller.MOS, a.FromCallee.MOS; x != Unmeasured && y != Unmeasured {
		return min(x, y)
	}
	return max(a.FromCaller.MOS, a.FromCallee.MOS)
}

// Problem returns the worst verdict whose fault lies on a side. The result is not bad if there is none.
func (a *Audio) Problem(side Sides) (worst AudioVerdict) {
	for _, d := range [...]*Direction{&a.FromCaller, &a.FromCallee} {
		if d.Fault&side != 0 {
			worst = max(worst, d.Verdict)
		}
	}
	return worst
}

// Excused reports whether a side's lack of audio must not count against it in statistics. Many gateways send RTP only
// after they have received some, so a silent caller could otherwise give its callee a bad name.
func (a *Audio) Excused(side Sides) bool {
	return side == CalleeSide && a.Problem(CallerSide) == AudioNone
}
