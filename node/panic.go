package node

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/node/notify/alarm"
)

const (
	// panicAlarmFor is how long the alarm about a contained panic lasts.
	panicAlarmFor = time.Hour
	// stackEvery limits the stack traces in the log for each kind of work, because a peer may be able to repeat a panic
	// with every packet.
	stackEvery = time.Second
)

// panics reports the panics that a node has contained (RULES.md, rule 25).
type panics struct {
	log     *slog.Logger
	alarms  *alarm.List
	contain bool // see Options.ContainPanics
	total   atomic.Uint64
	logged  sync.Map // the time of the last stack trace, by kind of work
}

func (ps *panics) report(p *contain.Panic) {
	if !ps.contain {
		panic(p.Error() + "\n" + p.Stack)
	}
	ps.total.Add(1)
	if last, ok := ps.logged.Load(p.Work); !ok || time.Since(last.(time.Time)) >= stackEvery {
		ps.logged.Store(p.Work, time.Now())
		ps.log.Error("panic", "work", p.Work, "err", fmt.Sprint(p.Value), "stack", p.Stack)
	}
	ps.alarms.Raise(alarm.Alarm{Kind: alarm.Panic, Subject: p.Work, Text: fmt.Sprintf("has failed: %.200v", fmt.Sprint(p.Value)), For: panicAlarmFor})
}
