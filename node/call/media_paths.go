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

// path is where a caller's signalling comes from, and where its RTP is to go.
type path struct{ signalling, voice netip.Addr }

// paths are those that some caller has proven: it has acknowledged what was sent to one, and
// had named the other. An INVITE over UDP can come in anybody's name, and could aim a voice at
// whoever it likes: it goes where it is wanted once that is proven, or once voice has come
// from there.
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

// callerPath is that of the caller as its offer has it.
func (mp *mediaPath) callerPath() path {
	return path{signalling: mp.setup.invite.Source.Addr.Addr().Unmap(), voice: mp.rtp[media.A].Addr().Unmap()}
}

// withhold keeps the voice for a caller from an address that may not be its own.
func (mp *mediaPath) withhold() {
	at := mp.callerPath()
	proven := mp.setup.invite.Source.Transport != sip.UDP || mp.listener.control.paths.has(at) ||
		mp.kit.cfg.Gateways.Belongs(mp.plan.Ingress, true, at.voice)
	for s := range mp.openStreams {
		// A secondary stream may name another address than the voice, for which nothing vouches.
		if !proven || mp.setup.invite.Source.Transport == sip.UDP && s.remote[media.A].RTP.Addr().Unmap() != at.voice {
			mp.claimed = at
			s.session.Withhold(media.A, true)
		}
	}
}

// proven releases the withheld media: the caller has replied to a message that only it
// received.
func (mp *mediaPath) proven() {
	if mp.claimed == (path{}) {
		return
	}
	mp.listener.control.paths.add(mp.claimed)
	mp.claimed = path{}
	for s := range mp.openStreams {
		s.session.Withhold(media.A, false)
	}
}
