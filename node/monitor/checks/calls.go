package checks

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"tandem/node/notify/alarm"
)

const (
	// CallAlarmFor is how long an alarm about calls stays after the last of them.
	CallAlarmFor = 5 * time.Minute
	// unacknowledgedAlarm is how many such calls of one gateway raise an alarm. A single one is
	// a caller that has crashed.
	unacknowledgedAlarm = 3
	// maxUnacknowledged bounds the gateways that are counted apart; the rest are "others".
	maxUnacknowledged = 200
)

// Unacknowledged counts the calls whose callers never acknowledged the answer, by gateway.
type Unacknowledged struct {
	alarms *alarm.List

	mu     sync.Mutex // guards the fields below
	total  map[string]uint64
	recent map[string]series
}

// series are calls with less than CallAlarmFor between them.
type series struct {
	calls int
	last  time.Time
}

// NewUnacknowledged returns a counter that raises its alarms in the given list.
func NewUnacknowledged(alarms *alarm.List) *Unacknowledged {
	return &Unacknowledged{alarms: alarms, total: map[string]uint64{}, recent: map[string]series{}}
}

// Add counts a call.
func (u *Unacknowledged) Add(gateway string) {
	now := time.Now()
	u.mu.Lock()
	if u.total[gateway] == 0 && len(u.total) >= maxUnacknowledged {
		gateway = "others"
	}
	calls := 1
	if before := u.recent[gateway]; now.Sub(before.last) < CallAlarmFor {
		calls += before.calls
	}
	u.total[gateway]++
	u.recent[gateway] = series{calls, now}
	u.mu.Unlock()
	if calls >= unacknowledgedAlarm {
		text := fmt.Sprintf("has not acknowledged the answers to %d calls", calls)
		u.alarms.Raise(alarm.Alarm{Kind: alarm.NoACK, Subject: gateway, Text: text, For: CallAlarmFor})
	}
}

// Totals returns the counts since the start.
func (u *Unacknowledged) Totals() map[string]uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return maps.Clone(u.total)
}
