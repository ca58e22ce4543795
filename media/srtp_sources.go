package media

import (
	"math"
	"slices"

	"github.com/pion/rtp"
)

// Rollover holds the SRTP counters of one RTP source. A node that takes over the call needs these counters, because it
// cannot derive them from the packets.
type Rollover struct {
	SSRC     uint32
	ROC      uint32 // RFC 3711 section 3.3.1: how often the sequence number has wrapped
	Sequence uint16 // sequence number of the newest packet
	Index    uint32 // the last SRTCP index used
}

// at estimates the SRTP rollover counter (ROC) of the packet with the given sequence number. It assumes that the 16-bit
// sequence number has wrapped at most once since this Rollover was saved. The assumption holds because a new Rollover
// is saved twice between wraps.
func (r Rollover) at(sequence uint16) uint32 {
	late := sequence-r.Sequence > 1<<16-maxMisorder
	switch {
	case late && sequence > r.Sequence:
		return r.ROC - 1
	case !late && sequence < r.Sequence:
		return r.ROC + 1
	}
	return r.ROC
}

// maxSources is the number of RTP sources in each direction whose SRTP counters survive a takeover. If there are more,
// the source that has been silent longest is dropped.
const maxSources = 8

// Sources holds the SRTP counters of the sources in one direction, the most recently used first. Unused entries are
// zero.
type Sources [maxSources]Rollover

// counters holds the SRTP rollover counter of each RTP source (SSRC) in one direction of a stream.
type counters struct {
	Sources
	resumed [maxSources]bool   // the entry comes from a stored state, so the SRTP context does not know its ROC yet
	used    [maxSources]uint64 // window.bits of each source that we send
}

// find returns the index in c.Sources of the RTP source with the given SSRC, or -1 if there is none.
func (c *counters) find(ssrc uint32) int {
	return slices.IndexFunc(c.Sources[:], func(r Rollover) bool { return r.SSRC == ssrc && r != Rollover{} })
}

// resume flags every RTP source as restored from saved state. The saved SRTP rollover counter of a flagged source has
// yet to be loaded into the SRTP context.
func (c *counters) resume() {
	for i := range c.resumed {
		c.resumed[i] = true
	}
}

// storedROC returns the rollover counter (ROC) for a packet whose source was restored from a stored state. It reports
// false if the source is unknown, or if the SRTP context already knows the source's ROC.
func (c *counters) storedROC(ssrc uint32, sequence uint16) (roc uint32, ok bool) {
	if i := c.find(ssrc); i >= 0 && c.resumed[i] {
		return c.Sources[i].at(sequence), true
	}
	return 0, false
}

// use returns the rollover counter entry of an RTP source (SSRC) and marks it as the most recently used. It also
// reports whether the entry had to be added.
func (c *counters) use(ssrc uint32) (r *Rollover, added bool) {
	i := c.find(ssrc)
	entry, resumed, used := Rollover{SSRC: ssrc}, false, uint64(0)
	if added = i < 0; added {
		i = maxSources - 1
	} else {
		entry, resumed, used = c.Sources[i], c.resumed[i], c.used[i]
	}
	copy(c.Sources[1:i+1], c.Sources[:i])
	copy(c.resumed[1:i+1], c.resumed[:i])
	copy(c.used[1:i+1], c.used[:i])
	c.Sources[0], c.resumed[0], c.used[0] = entry, resumed, used
	return &c.Sources[0], added
}

// note updates the SRTP counters for one RTP packet and reports whether they must be saved again. They must be saved
// when a new SSRC appears, and whenever the sequence number wraps around or crosses the middle of its range.
func (c *counters) note(ssrc, roc uint32, sequence uint16) (changed bool) {
	r, added := c.use(ssrc)
	changed = added || roc != r.ROC || (sequence^r.Sequence)>>15 != 0
	r.ROC, r.Sequence, c.resumed[0] = roc, sequence, false
	return changed
}

// window returns the sequence numbers that have been encrypted for the source of a packet.
func (c *counters) window(h *rtp.Header) window {
	i := c.find(h.SSRC)
	switch {
	case i < 0:
		return window{}
	case !c.resumed[i]:
		return window{c.Sources[i].Sequence, c.used[i]}
	case int16(h.SequenceNumber-c.Sources[i].Sequence) > 0:
		return window{h.SequenceNumber - 1, math.MaxUint64} // the former owner may have sent all earlier packets
	}
	return window{c.Sources[i].Sequence, math.MaxUint64}
}

// continues reports whether a packet can be encrypted with its own SSRC and sequence number. It cannot if its source
// has restarted at a lower number, or if the source may be one whose counters were dropped.
func (c *counters) continues(h *rtp.Header) bool {
	return !c.window(h).restartsAt(h.SequenceNumber) && (c.find(h.SSRC) >= 0 || c.Sources[maxSources-1] == Rollover{})
}

// window remembers the latest sequence numbers of an outgoing SRTP stream. Encrypting two packets with one index would
// reveal the XOR of their payloads (RFC 3711 section 9.1).
type window struct {
	newest uint16
	bits   uint64 // bit n is set if newest-n may not be used; 0 before the first packet
}

// restartsAt reports whether a sequence number is too far behind to belong to a late packet.
func (w window) restartsAt(sequence uint16) bool {
	return w.bits != 0 && int16(sequence-w.newest) < -maxStep
}

// take marks a sequence number as used. It returns false if the number may have been used before.
func (w *window) take(sequence uint16) bool {
	switch step := int(int16(sequence - w.newest)); {
	case w.bits == 0:
		*w = window{sequence, math.MaxUint64}
	case step > 0:
		*w = window{sequence, w.bits<<step | 1}
	case step <= -64 || w.bits>>-step&1 != 0:
		return false
	default:
		w.bits |= 1 << -step
	}
	return true
}
