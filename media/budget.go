package media

import (
	"sync/atomic"
	"time"

	"tandem/media/codec"
)

// Budget limits the CPU time that a node spends on transcoding. Costs are CPU time per second of audio (see
// [codec.ID.Cost]), so one second stands for one core. The budget rejects only new calls. An established call always
// continues, so a node that takes over calls can exceed its limit.
type Budget struct {
	Limit time.Duration // must not change once a relay uses the budget

	used     atomic.Int64
	calls    atomic.Int64
	rejected atomic.Uint64
}

// Used returns the CPU budget in use. It counts the sessions that transcode audio or play a sound, and those that have
// reserved CPU time with [Session.Admit].
func (b *Budget) Used() time.Duration { return time.Duration(b.used.Load()) }

// Calls returns the number of media sessions that are using the CPU budget.
func (b *Budget) Calls() int { return int(b.calls.Load()) }

// Rejected returns how often [Session.Admit] has failed.
func (b *Budget) Rejected() uint64 { return b.rejected.Load() }

// HasFreeCPU reports whether at most half of the relay's budget is used. Optional sounds are played only then, so that
// they leave room for calls that need transcoding.
func (r *Relay) HasFreeCPU() bool {
	budget := r.cfg.Budget
	return budget == nil || budget.Used() <= budget.Limit/2
}

// AdmitsBridge reports whether the budget has room for bridging two parties with the given codecs. It reserves nothing:
// the two sessions count against the budget only once they are bridged.
func (r *Relay) AdmitsBridge(a, b codec.ID) bool {
	budget := r.cfg.Budget
	if budget == nil || a == b || a == codec.None || b == codec.None || budget.Used()+2*(a.Cost()+b.Cost()) <= budget.Limit {
		return true
	}
	budget.rejected.Add(1)
	return false
}

// Admit reserves CPU time for transcoding between two codecs. Call it before sending an offer with a codec that would
// need transcoding. It returns false if the budget is used up. The reservation lasts until the next call of Admit or
// Agree.
func (s *Session) Admit(a, b codec.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, budget := s.charged, s.relay.cfg.Budget
	s.admitted = a.Cost() + b.Cost()
	if s.charge(); budget == nil || s.charged <= before || budget.Used() <= budget.Limit {
		return true
	}
	s.admitted = 0
	s.charge()
	budget.rejected.Add(1)
	return false
}

// charge updates how much of the relay's CPU budget this session uses for transcoding and playback. The caller must
// hold s.mu.
func (s *Session) charge() {
	var cost time.Duration
	for i := range s.legs {
		if l := &s.legs[i]; s.converts() || l.playback != nil || s.speaks {
			cost += l.agreed.audio.Codec.Cost()
		}
	}
	if cost = max(cost, s.admitted); s.ended {
		cost = 0
	}
	if budget := s.relay.cfg.Budget; budget != nil && cost != s.charged {
		budget.used.Add(int64(cost - s.charged))
		budget.calls.Add(int64(min(cost, 1) - min(s.charged, 1)))
	}
	s.charged = cost
}
