package media

import "github.com/pion/rtp"

// maxStep is the largest jump in a source's sequence numbers that is treated as loss or reordering and passed through.
const maxStep = 100

// splice renumbers the RTP packets sent to a side into one rising sequence, whichever source they come from. A new SSRC
// may start at any number (RFC 3550 section 5.1), but some phones treat lower numbers as late packets. They drop the
// new stream until its numbers overtake those of the old stream, which takes up to eleven minutes.
type splice struct {
	last   uint16 // highest sequence number that was sent
	sent   bool   // the field last is valid
	on     bool   // if false, packets keep their numbers
	mapped bool   // the fields source and offset are valid
	source uint32
	offset uint16
}

// number sets the sequence number in the packet b and in its parsed header h.
func (p *splice) number(b []byte, h *rtp.Header) {
	if !p.on || !p.sent {
		p.last, p.sent, p.source, p.mapped = h.SequenceNumber, true, h.SSRC, true
		return
	}
	step := int16(h.SequenceNumber + p.offset - p.last)
	if !p.mapped || h.SSRC != p.source || step > maxStep || step < -maxStep {
		p.mapped, p.source, p.offset, step = true, h.SSRC, p.last+1-h.SequenceNumber, 1
		h.Marker = true // a talkspurt begins
	}
	p.last += uint16(max(step, 0))
	h.SequenceNumber += p.offset
	rewriteRTP(b, h)
}

// Sequence returns the highest RTP sequence number sent to a side. It returns false if none is known.
func (s *Session) Sequence(to Side) (uint16, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.legs[to].splice.last, s.legs[to].splice.sent
}

// Renumber sets the RTP sequence number of the last packet that was sent to a side. The packets that the session sends
// to that side from now on are numbered from last+1.
func (s *Session) Renumber(to Side, last uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.legs[to].splice = splice{last: last, sent: true, on: true}
}
