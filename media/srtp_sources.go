package media

import "slices"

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
	resumed [maxSources]bool // the entry comes from a stored state, so the SRTP context does not know its ROC yet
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
	entry, resumed := Rollover{SSRC: ssrc}, false
	if added = i < 0; added {
		i = maxSources - 1
	} else {
		entry, resumed = c.Sources[i], c.resumed[i]
	}
	copy(c.Sources[1:i+1], c.Sources[:i])
	copy(c.resumed[1:i+1], c.resumed[:i])
	c.Sources[0], c.resumed[0] = entry, resumed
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
