package node

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"tandem/node/notify/alarm"
)

const (
	// callAlarmFor is how long an alarm about calls stays after the last of them.
	callAlarmFor = 5 * time.Minute
	// unacknowledgedAlarm is how many such calls of one gateway raise an alarm. A single one is
	// a caller that has crashed.
	unacknowledgedAlarm = 3
	// maxUnacknowledged bounds the gateways that are counted apart; the rest are "others".
	maxUnacknowledged = 200
)

// callAlarm shows an alarm of call control.
func (n *Node) callAlarm(kind alarm.Kind, text string) {
	n.alarms.Raise(alarm.Alarm{Kind: kind, Subject: string(n.id), Text: text, For: callAlarmFor})
}

// unacknowledged counts the calls whose callers never acknowledged the answer, by gateway.
type unacknowledged struct {
	alarms *alarm.List

	mu     sync.Mutex // guards what follows
	total  map[string]uint64
	recent map[string]series
}

// series are calls with less than callAlarmFor between them.
type series struct {
	calls int
	last  time.Time
}

func newUnacknowledged(alarms *alarm.List) *unacknowledged {
	return &unacknowledged{alarms: alarms, total: map[string]uint64{}, recent: map[string]series{}}
}

// add counts a call.
func (u *unacknowledged) add(gateway string) {
	now := time.Now()
	u.mu.Lock()
	if u.total[gateway] == 0 && len(u.total) >= maxUnacknowledged {
		gateway = "others"
	}
	calls := 1
	if before := u.recent[gateway]; now.Sub(before.last) < callAlarmFor {
		calls += before.calls
	}
	u.total[gateway]++
	u.recent[gateway] = series{calls, now}
	u.mu.Unlock()
	if calls >= unacknowledgedAlarm {
		text := fmt.Sprintf("has not acknowledged the answers to %d calls", calls)
		u.alarms.Raise(alarm.Alarm{Kind: alarm.NoACK, Subject: gateway, Text: text, For: callAlarmFor})
	}
}

// totals returns the counts since the start.
func (u *unacknowledged) totals() map[string]uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return maps.Clone(u.total)
}
