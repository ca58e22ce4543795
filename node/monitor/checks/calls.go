package checks

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"tandem/node/edge/admission"
	"tandem/node/notify/alarm"
)

const (
	// CallAlarmFor is how long an alarm about faulty calls stays raised after the last such call.
	CallAlarmFor = 5 * time.Minute
	// unacknowledgedAlarm is how many calls from one gateway must lack an ACK before an alarm is raised. A single
	// missing ACK more likely means that a caller has crashed.
	unacknowledgedAlarm = 3
	// maxUnacknowledged is the maximum number of gateways that have their own count of calls with a missing ACK. All
	// further gateways share one count, named "others".
	maxUnacknowledged = 200
)

// Unacknowledged counts, for each gateway, the answered calls for which the caller never sent an ACK.
type Unacknowledged struct {
	alarms *alarm.List

	mu     sync.Mutex // guards the fields below
	total  map[string]uint64
	recent map[string]series
}

// series counts answered calls for which the caller sent no ACK. Such calls belong to one series as long as they are
// less than CallAlarmFor apart.
type series struct {
	calls int
	last  time.Time
}

// NewUnacknowledged returns a counter that raises its alarms in the given list.
func NewUnacknowledged(alarms *alarm.List) *Unacknowledged {
	return &Unacknowledged{alarms: alarms, total: map[string]uint64{}, recent: map[string]series{}}
}

// Add counts a call from gateway for which the caller sent no ACK. It raises an alarm once the gateway has had
// unacknowledgedAlarm such calls, each less than CallAlarmFor after the previous call.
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

// Totals returns the number of unacknowledged calls of each gateway since the process started.
func (u *Unacknowledged) Totals() map[string]uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return maps.Clone(u.total)
}

// limitAlarms returns an alarm for each limit that has affected a known peer of this node within CallAlarmFor.
func limitAlarms(node string, limits *admission.Limits, now time.Time) (out []alarm.Alarm) {
	reached := limits.Reached()
	for _, limit := range slices.Sorted(maps.Keys(reached)) {
		if r := reached[limit]; now.Sub(r.Last) < CallAlarmFor {
			out = append(out, alarm.Alarm{Subject: string(limit), Text: fmt.Sprintf("has dropped traffic of %s on node %s", r.Peer, node)})
		}
	}
	return out
}
