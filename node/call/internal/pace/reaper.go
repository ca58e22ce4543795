package pace

import (
	"fmt"
	"sync"
	"time"
)

const (
	// reapsPerSecond limits how many seemingly dead calls a node ends per second.
	reapsPerSecond = 50
	// An alarm is raised when many calls seem dead within the period reapWindow. There must be at least minReaped such
	// calls, and they must make up more than reapShare percent of the live calls.
	reapWindow = time.Minute
	reapShare  = 5
	minReaped  = 10
	// dryRunPause is the delay before a seemingly dead call is probed again, if a dry run kept it from being ended.
	dryRunPause = time.Minute
)

// Reaper decides when a call without any proof of life may be ended (RULES.md, rule 12). It works slowly so that an
// operator can intervene: when many calls seem dead at once, the network is the more likely cause.
type Reaper struct {
	live  func() int
	alarm func(text string)
	pace  Pace

	mu      sync.Mutex // guards the fields below
	begun   time.Time  // start of the current window
	reaped  int        // calls that seemed dead in the window
	alarmed bool       // the alarm was raised in the window
}

// NewReaper returns a Reaper. The function live returns the number of calls on the node, and alarm is called when too
// many of them seem dead.
func NewReaper(live func() int, alarm func(text string)) *Reaper {
	return &Reaper{live: live, alarm: alarm, pace: Pace{Every: time.Second / reapsPerSecond}}
}

// Ask limits the rate at which calls that seem dead are ended. It returns 0 if a call may be ended now. Otherwise it
// returns how long to wait before asking again. In a dry run, no call may be ended, but each call still counts toward
// the alarm about too many dead calls.
func (r *Reaper) Ask(now time.Time, dryRun bool) time.Duration {
	if dryRun {
		r.count(now)
		return dryRunPause
	}
	if !r.pace.Take(now) {
		return time.Second
	}
	r.count(now)
	return 0
}

// count records one more call that seems dead, and raises an alarm if there are too many such calls.
func (r *Reaper) count(now time.Time) {
	live := r.live()
	r.mu.Lock()
	if now.Sub(r.begun) >= reapWindow {
		r.begun, r.reaped, r.alarmed = now, 0, false
	}
	r.reaped++
	n := r.reaped
	raise := !r.alarmed && n >= minReaped && n*100 > reapShare*(live+n)
	r.alarmed = r.alarmed || raise
	r.mu.Unlock()
	if raise {
		r.alarm(fmt.Sprintf("had %d of %d calls stop responding within %v", n, live+n, reapWindow))
	}
}
