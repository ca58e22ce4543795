package media

import (
	"time"

	"tandem/chaos/contain"
	"tandem/media/sdp"
)

// watchEvery is how often sessions are checked for silence. The timeouts are whole seconds.
const watchEvery = time.Second

// raise queues an event for the relay's watch goroutine. The caller holds s.mu. A session is queued at most once, with
// one bit for each kind of event, so the queue is never longer than the number of sessions.
func (s *Session) raise(kind EventKind, side Side) {
	if s.notify == nil {
		return
	}
	s.raised[side] |= 1 << kind
	if s.queued {
		return
	}
	s.queued = true
	s.relay.enqueue(s)
}

// tell calls Notify for each queued event.
func (s *Session) tell() {
	for _, e := range s.takeEvents() {
		if contain.Do(s.relay.cfg.Logger, "media", func() { s.notify(e) }) != nil {
			s.fail()
		}
	}
}

// takeEvents removes and returns the queued events.
func (s *Session) takeEvents() (events []Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for side, bits := range s.raised {
		for kind := EventLearned; kind < eventKinds; kind++ {
			if bits&(1<<kind) == 0 {
				continue
			}
			if kind == EventDigit || kind == EventInfo {
				waiting := &s.legs[side].keysOut.info
				if kind == EventDigit {
					waiting = &s.legs[side].keysIn().taken
				}
				for _, d := range *waiting {
					events = append(events, Event{Kind: kind, Side: Side(side), Digit: d})
				}
				*waiting = nil
				continue
			}
			e := Event{Kind: kind, Side: Side(side)}
			if kind == EventSilent || kind == EventTimeout {
				e.Since = s.relay.start.Add(s.legs[side].expected())
			}
			events = append(events, e)
		}
	}
	s.raised, s.queued = [2]uint16{}, false
	return events
}

// tick does the session's periodic work: it checks the timeouts and sends the relay's RTCP reports.
func (s *Session) tick(now time.Duration) {
	var reports [2]report
	s.locked(func() {
		s.checkSilence(now)
		s.sample(now)
		for side := range reports {
			s.expireKey(Side(side), now)
			reports[side] = s.dueReport(Side(side), now)
		}
	})
	for _, r := range reports {
		if r.packet != nil {
			_ = s.send(r.from, r.packet, r.to) // an error is just packet loss
		}
	}
}

// checkSilence raises an event for each side that has been silent for longer than a time limit. The caller holds s.mu.
func (s *Session) checkSilence(now time.Duration) {
	if s.ended || !s.legs[A].sending() || !s.legs[B].sending() {
		return
	}
	for side := range s.legs {
		l := &s.legs[side]
		if l.vacant {
			continue
		}
		silent := now - l.expected()
		l.limit(s, EventSilent, Side(side), silent, s.policy.Alarm)
		l.limit(s, EventTimeout, Side(side), silent, s.policy.End)
	}
}

// sending reports whether the side's SDP says that it both sends and receives. Any other direction means that the call
// is on hold (RFC 3264 section 8.4).
func (l *leg) sending() bool {
	return l.vacant || l.known && !l.remote.held() && l.remote.Direction == sdp.SendRecv
}

// expected returns when the current wait for RTP from this leg began. This is the arrival of the last packet, or the
// time at which we started to expect RTP, whichever is later.
func (l *leg) expected() time.Duration { return max(l.awaited, l.flow.last) }

// RestartTimeout counts the silence of both sides from now on, so that EventTimeout can be raised again.
func (s *Session) RestartTimeout() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for side := range s.legs {
		s.legs[side].awaited = s.relay.now()
		s.legs[side].reported &^= 1 << EventTimeout
	}
}

// limit raises an event if the caller or callee has been silent for at least the given time. It raises the event only
// once, until that party sends again.
func (l *leg) limit(s *Session, kind EventKind, side Side, silent, limit time.Duration) {
	switch {
	case limit <= 0 || silent < limit:
		l.reported &^= 1 << kind
	case l.reported&(1<<kind) == 0:
		l.reported |= 1 << kind
		s.raise(kind, side)
	}
}

// enqueue adds a session to the queue of sessions with events, and wakes the watch goroutine.
func (r *Relay) enqueue(s *Session) {
	r.eventMu.Lock()
	r.eventful = append(r.eventful, s)
	r.eventMu.Unlock()
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// watch delivers the events of all sessions to their Notify functions until the relay is closed.
func (r *Relay) watch() {
	defer close(r.watched)
	ticker := time.NewTicker(watchEvery)
	defer ticker.Stop()
	for {
		select {
		case <-r.closing:
			return
		case <-ticker.C:
			for _, s := range r.open() {
				s.contained(func() { s.tick(r.now()) })
			}
			if err := r.expirePooled(pooledFor); err != nil {
				r.cfg.Logger.Warn("close pooled media sockets", "err", err)
			}
		case <-r.wake:
		}
		r.eventMu.Lock()
		eventful := r.eventful
		r.eventful = nil
		r.eventMu.Unlock()
		for _, s := range eventful {
			s.tell()
		}
	}
}

// contained processes a session's media. A panic ends only this session's call (RULES.md, rule 25), so work must release
// s.mu even if it panics.
func (s *Session) contained(work func()) {
	if !s.failed.Load() && contain.Do(s.relay.cfg.Logger, "media", work) != nil {
		s.fail()
	}
}

// fail stops processing the session's media, and tells call control once.
func (s *Session) fail() {
	if !s.failed.Swap(true) {
		s.locked(func() { s.raise(EventFailed, A) })
	}
}

// locked calls f while holding s.mu.
func (s *Session) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}
