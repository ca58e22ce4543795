package media

import (
	"time"

	"tandem/media/codec"
)

// This file measures the audio of an answered call. It samples the counters of the flows once a second and before each
// change of the session, so it costs nothing per packet and sees the same whether the kernel or user space relays.

const (
	// shortestPause is the shortest gap in a party's RTP that counts as a pause.
	shortestPause = time.Second
	// longestPacket is the longest usual packet time.
	longestPacket = 60 * time.Millisecond
	// jitterCap limits one sample of the jitter.
	jitterCap = 150 * time.Millisecond
	// A sample of the jitter belongs to a leap if it and the previous sample differ by leapFactor, and one exceeds smallestLeap.
	leapFactor, smallestLeap = 8, 30 * time.Millisecond
	// jitterPackets is the least number of packets between two samples of the jitter. A leap falls 13-fold in that time.
	jitterPackets = 40
)

// Audio holds the measurements of one party since [Session.Measure]. They leave out holds, T.38 and the time in which the
// side is vacant.
type Audio struct {
	Watched time.Duration // how long the party should have sent and received audio
	Partial bool          // the call was answered before the measurement began

	// These fields describe the path from the party to the relay.
	Packets, Lost uint64
	Jitter        time.Duration // average
	Silence       time.Duration // the longest time without RTP that neither mute nor silence suppression explains

	// These fields describe the path from the relay to the party, according to the party's RTCP reports.
	Sent           uint64        // packets that the reports cover
	SentLost       uint64        // the part of Sent that did not arrive; excludes packets that never reached the relay
	ReportedJitter time.Duration // average
	Unheard        time.Duration // for how long the party had received none of our packets at its latest report
}

// measurement is the state of a session's measurement. It is a separate object, because most attempts are never answered.
type measurement struct {
	partial  bool
	sampled  time.Duration // the time of the latest sample
	meter    [2]meter
	feedback [2]feedback
}

// Measure starts to measure the audio. Call it when the call is answered, or with partial set when an answered call has
// been taken over.
func (s *Session) Measure(partial bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.measurement != nil {
		return
	}
	m := &measurement{partial: partial, sampled: s.relay.now()}
	for side := range s.legs {
		m.meter[side].skip(&s.legs[side].flow, m.sampled)
		m.feedback[side].start(&s.legs[side].sender, partial, m.sampled)
	}
	s.measurement = m
}

// expectsAudio reports whether a side's party should send and receive audio now. The caller holds s.mu.
func (s *Session) expectsAudio(side Side) bool {
	l := &s.legs[side]
	return s.measurement != nil && !l.vacant && !l.remote.Opaque && l.sending() && s.legs[side.Other()].sending()
}

// sample measures the time since the previous sample, in which the session has not changed. The caller holds s.mu.
func (s *Session) sample(now time.Duration) {
	all := s.measurement
	if all == nil || s.ended || now < all.sampled {
		return
	}
	for side := range s.legs {
		l, m, reports := &s.legs[side], &all.meter[side], &all.feedback[side]
		if s.expectsAudio(Side(side)) {
			m.watched += now - all.sampled
			m.count(&l.flow, l.agreed.clock)
			m.gap = max(now-max(m.since, l.flow.last), 0)
			m.unexplained = m.unexplainedGap(l, reports, now)
		} else {
			m.skip(&l.flow, now)
			reports.interrupt(&l.sender, now)
		}
	}
	all.sampled = now
}

// meter measures the RTP from one party.
type meter struct {
	watched      time.Duration
	packets      uint64
	lost         int64 // a late packet can lower it
	jitter       jitterMean
	longestFault time.Duration // the longest unexplained gap that has ended

	since       time.Duration // when the answer or the latest hold has made us expect RTP
	gap         time.Duration // for how long no RTP had arrived at the latest sample
	unexplained time.Duration // gap, or 0 if the party is silent on purpose

	// These fields hold the values of the flow at the latest sample.
	seenPackets, seenLost uint64
	seenSSRCs             uint32
	seenBase              uint16

	sinceJitter uint16 // packets since the latest sample of the jitter

	heard      bool // RTP has arrived since the answer
	flowing    bool // RTP has arrived since the time in the field since
	suppresses bool // the party has paused and gone on without skipping a sequence number
}

// skip ignores what has happened since the previous sample.
func (m *meter) skip(f *flow, now time.Duration) {
	m.longestFault = max(m.longestFault, m.unexplained)
	m.since, m.gap, m.unexplained, m.flowing = now, 0, 0, false
	m.remember(f)
}

func (m *meter) remember(f *flow) {
	m.seenPackets, m.seenLost, m.seenSSRCs, m.seenBase = f.counts.Packets, f.lost(), f.counts.SSRCs, f.base
}

// count adds the packets that have arrived since the previous sample. It leaves out the first sample after the answer or a
// hold, because some parties skip sequence numbers there.
func (m *meter) count(f *flow, clock uint32) {
	packets, lost := f.counts.Packets-m.seenPackets, int64(f.lost()-m.seenLost)
	if packets == 0 {
		return
	}
	if m.flowing {
		m.packets, m.lost = m.packets+packets, m.lost+lost
		if m.sinceJitter += uint16(min(packets, jitterPackets)); m.sinceJitter >= jitterPackets {
			m.jitter.add(ticks(f.jitter/jitterScale, max(clock, 1)))
			m.sinceJitter = 0
		}
	}
	if m.flowing && m.gap >= shortestPause && f.counts.SSRCs == m.seenSSRCs {
		switch restarted := f.base != m.seenBase; {
		case lost >= int64(m.gap/longestPacket), restarted && m.gap >= maxDropout*streamPtime/2: // too many to count as lost
			m.longestFault = max(m.longestFault, m.gap)
		case !restarted:
			m.suppresses = true
		}
	}
	m.heard, m.flowing = true, true
	m.remember(f)
}

// unexplainedGap returns for how long a party's RTP has been missing, or 0 if the party seems to be silent on purpose.
func (m *meter) unexplainedGap(l *leg, reports *feedback, now time.Duration) time.Duration {
	f := &l.flow
	switch {
	case reports.provesLoss(f):
	case f.counts.Packets > 0 && f.counts.PayloadType == noisePayload: // RFC 3389 section 4
		return 0
	case !m.heard:
	case m.suppresses, l.agreed.audio.Codec == codec.G729 && l.agreed.annexB():
		return 0
	case reports.reporting(f, now): // a muted party continues to send RTCP (RFC 3550 section 6.3)
		return 0
	}
	return m.gap
}

// audio returns the measurements of a side. The caller holds s.mu.
func (s *Session) audio(side Side) Audio {
	if s.measurement == nil {
		return Audio{}
	}
	m, r := &s.measurement.meter[side], &s.measurement.feedback[side]
	return Audio{
		Watched: m.watched, Partial: s.measurement.partial,
		Packets: m.packets, Lost: uint64(max(m.lost, 0)), Jitter: m.jitter.mean(), Silence: max(m.longestFault, m.unexplained),
		Sent: r.sent, SentLost: min(uint64(max(r.lost, 0)), r.sent), ReportedJitter: r.jitter.mean(), Unheard: r.unheard,
	}
}

// jitterMean is the arithmetic mean of the samples of a jitter. If a sender changes its timestamps, the jitter leaps and then
// falls by a sixteenth with each packet (RFC 3550 section 6.4.1). Those samples are left out.
type jitterMean struct{ sum, count, previous time.Duration }

func (j *jitterMean) add(d time.Duration) {
	if high := max(d, j.previous); high <= smallestLeap || high/leapFactor < min(d, j.previous) {
		j.sum, j.count = j.sum+min(d, jitterCap), j.count+1
	}
	j.previous = d
}

func (j *jitterMean) mean() time.Duration { return j.sum / max(j.count, 1) }
