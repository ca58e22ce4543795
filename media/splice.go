package media

import "github.com/pion/rtp"

// maxStep is the largest change of a source's sequence number that is taken for loss or
// reordering, and passed on.
const maxStep = 100

// splice numbers the RTP packets to a side in one rising sequence, whichever source they are from.
// A new SSRC may begin anywhere (RFC 3550 section 5.1), but the jitter buffers of some phones drop
// it as late until it has passed the old one, which takes up to eleven minutes.
type splice struct {
	last   uint16 // highest number that was sent
	sent   bool   // last is known
	on     bool   // else packets keep their numbers
	mapped bool   // source and offset are known
	source uint32
	offset uint16
}

// number gives the packet b and its header h their sequence number.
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

// Sequence returns the highest RTP sequence number that a side was sent, if there is one.
func (s *Session) Sequence(to Side) (uint16, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.legs[to].splice.last, s.legs[to].splice.sent
}

// Renumber lets the packets to a side go on behind a sequence number.
func (s *Session) Renumber(to Side, last uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.legs[to].splice = splice{last: last, sent: true, on: true}
}
