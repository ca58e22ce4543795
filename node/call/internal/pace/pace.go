// Package pace slows down actions that call control would otherwise take for many calls at the same moment, such as
// re-INVITEs after a node failover or ending calls that seem dead. It also limits the INVITEs that wait for their first
// commit. It only counts and keeps time, and never touches a call.
//
// Ask a [Pace] or the [Reaper] before the action, and set a timer if the answer is to wait:
//
//	if wait := reaper.Ask(now, false); wait > 0 {
//		retryAt = now.Add(wait)
//	}
package pace

import (
	"sync"
	"time"
)

// Pace spreads events over time. Its methods may be called from any goroutine.
type Pace struct {
	Every time.Duration // shortest time between two events

	mu   sync.Mutex // guards last
	last time.Time
}

// Take reports whether an event may happen now. If so, it counts the event.
func (p *Pace) Take(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.last) < p.Every {
		return false
	}
	p.last = now
	return true
}

// Next reserves the next free time slot and returns its time. Slots are at least p.Every apart.
func (p *Pace) Next(now time.Time) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last = p.last.Add(p.Every)
	if p.last.Before(now) {
		p.last = now
	}
	return p.last
}
