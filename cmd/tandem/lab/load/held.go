package load

import (
	"net/netip"
	"time"
)

// Gap is the longest interruption of the audio that a live call received.
type Gap struct {
	CallID  string
	Target  netip.AddrPort // address that the caller dialed; zero at a carrier
	Longest time.Duration
}

// TakeGaps returns, for each live call with RTP, the longest time without a packet since TakeGaps was last called.
// Calling it before and after a fault measures the effect of that fault.
func (p *phone) TakeGaps() []Gap {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []Gap
	for id, l := range p.calls {
		if l.voice == nil {
			continue
		}
		if gap, ok := l.voice.voice.TakeGap(); ok {
			out = append(out, Gap{CallID: id, Target: l.out.Target, Longest: gap})
		}
	}
	return out
}

// answeredCalls returns at most limit calls that were answered and not hung up.
func (p *phone) answeredCalls(limit int) []*leg {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []*leg
	for _, l := range p.calls {
		talks := l.out.Setup > 0 || !l.far.Answered.IsZero()
		if len(out) == limit {
			break
		}
		if talks && l.hungUp.IsZero() {
			out = append(out, l)
		}
	}
	return out
}

// Established returns the number of calls that were answered and not hung up.
func (c *Callers) Established() int { return len(c.answeredCalls(-1)) }

// HangUp hangs up answered calls, up to the given limit, and returns how many it hung up. It does not wait for the
// responses.
func (p *phone) HangUp(limit int) int {
	calls := p.answeredCalls(limit)
	for _, l := range calls {
		p.hangUp(l)
	}
	return len(calls)
}
