package call

import (
	"net/netip"
	"sync"

	"tandem/media"
	"tandem/sip"
)

// maxPaths bounds the pairs of addresses that are known to belong together. When there are
// more, they are learnt anew.
const maxPaths = 4096

// path is where a caller's signalling comes from, and where he wants his voice.
type path struct{ signalling, voice netip.Addr }

// paths are those that some caller has proven: he has acknowledged what was sent to one,
// and had named the other. An INVITE over UDP can come in anybody's name, and could aim
// a voice at whoever it likes: it goes where it is wanted once that is proven, or once
// voice has come from there.
type paths struct {
	mu    sync.Mutex // guards known
	known map[path]struct{}
}

func (p *paths) has(at path) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, ok := p.known[at]
	return ok || at.signalling == at.voice
}

func (p *paths) add(at path) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.known == nil || len(p.known) >= maxPaths {
		p.known = map[path]struct{}{}
	}
	p.known[at] = struct{}{}
}

// callerPath is that of the caller as his offer has it.
func (c *Call) callerPath() path {
	return path{signalling: c.invite.Source.Addr.Addr().Unmap(), voice: c.rtp[media.A].Addr().Unmap()}
}

// withhold keeps the voice for a caller from an address that may not be his.
func (c *Call) withhold() {
	at, belongs := c.callerPath(), c.kit.cfg.Belongs
	proven := c.invite.Source.Transport != sip.UDP || c.listener.control.paths.has(at) ||
		belongs != nil && belongs(c.plan.Ingress, true, at.voice)
	for s := range c.openStreams {
		// A secondary stream may name another address than the voice, for which nothing vouches.
		if !proven || c.invite.Source.Transport == sip.UDP && s.remote[media.A].RTP.Addr().Unmap() != at.voice {
			c.claimed = at
			s.session.Withhold(media.A, true)
		}
	}
}

// proven: the caller has answered what only he has got.
func (c *Call) proven() {
	if c.claimed == (path{}) {
		return
	}
	c.listener.control.paths.add(c.claimed)
	c.claimed = path{}
	for s := range c.openStreams {
		s.session.Withhold(media.A, false)
	}
}

// callerHeard reports whether the caller has sent anything since his INVITE. Voice counts
// only from an address that is known to be his: a forger can name his own in the SDP.
func (c *Call) callerHeard() bool {
	return !c.legs[media.A].seen.IsZero() || c.claimed == (path{}) && c.session != nil && !c.session.Heard(media.A).IsZero()
}

// mayBeForged reports whether one datagram is all that speaks for the caller. The ACK of an
// adopted call may have gone to its former owner.
func (c *Call) mayBeForged() bool {
	return c.invite.Source.Transport == sip.UDP && !c.legs[media.A].acked && c.probe.since.IsZero() && !c.callerHeard()
}
