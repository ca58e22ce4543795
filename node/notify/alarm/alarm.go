// Package alarm keeps the list of the problems that one node's checks currently find. Any part of the node can raise
// and clear an entry, and each entry states its impact and the next step to take. Package monitor collects the lists of
// all nodes and uses their entries as the symptoms of the cluster's alarms.
//
// The package never detects problems itself and needs no quorum. It writes a line to the node's log when an entry
// appears and when it is cleared.
//
//	list := alarm.New("n1", log)
//	list.Raise(alarm.Alarm{Kind: alarm.Certificate, Subject: "n1", Text: "ends in 5 days"})
//	list.Clear(alarm.Certificate, "n1")
//
// Code that polls a state instead reports all current problems of one kind. Entries of that kind that are missing from
// the report are cleared:
//
//	list.Report(alarm.Gateway, down...)
package alarm

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"tandem/fsm/core"
)

// Severity says how urgent an alarm is.
type Severity = core.Severity

// The severities of checks. An alarm rule may override the severity of a check's findings.
const (
	Critical = core.Critical // calls or money are affected now; see [Alarm.Degrades]
	Major    = core.Major    // money is being lost fast
	Minor    = core.Minor    // calls, CDRs or money will be lost unless someone acts
	Warning  = core.Warning
)

// Alarm is a problem found by a check. The code that raises it sets Kind, Subject and Text. If Severity, Meaning or
// Next is unset, the default of the kind is used.
type Alarm struct {
	Kind     Kind
	Subject  string // what is affected, such as a node name, a gateway name or an address
	Text     string // the problem with the subject, such as "is full: 12 MB left"
	Severity Severity
	Meaning  string    // the impact on calls and money
	Next     string    // the command to run or the action to take next
	Since    time.Time // when it was first raised
	Nodes    []string  // the nodes that see the problem

	// After is how long the problem must last before it is shown, so that a brief problem causes no alarm. The caller
	// must keep raising the alarm during this time.
	After time.Duration
	// For is how long the alarm stays in the list after it was last raised. If For is zero, the alarm stays until it is
	// cleared.
	For time.Duration
}

// Degrades reports whether the alarm marks the cluster as degraded. For example, a carrier failure is critical but does
// not degrade the cluster.
func (a Alarm) Degrades() bool {
	return a.Severity == Critical && a.Kind != Gateway && a.Kind != Registration && a.Kind != Balance
}

// Size limits of a List. Alarms that exceed these limits are not shown until other alarms are cleared. The limit per
// kind keeps the alarms of one kind from filling the list.
const (
	maxAlarms = 1000
	MaxOfKind = 200 // maximum number of alarms that one call of Report raises
)

type key struct {
	kind    Kind
	subject string
}

// entry is an alarm in a List.
type entry struct {
	Alarm
	last     time.Time // when it was last raised
	reported bool      // the alarm has been written to the node's log
}

// List holds the problems that one node currently sees. It is safe for concurrent use.
type List struct {
	node string
	log  *slog.Logger

	mu  sync.Mutex // guards the map below
	all map[key]*entry
}

// New returns an empty List for the named node. A nil log discards the log output.
func New(node string, log *slog.Logger) *List {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &List{node: node, log: log, all: map[key]*entry{}}
}

// Raise adds an alarm. If an alarm of the same kind and subject exists, Raise updates it and keeps its start time.
func (l *List) Raise(a Alarm) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.raise(time.Now(), a)
}

// Clear removes the alarm with the given kind and subject, if there is one.
func (l *List) Clear(kind Kind, subject string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clear(time.Now(), key{kind, subject})
}

// Report raises the given alarms and clears all other alarms of the given kind.
func (l *List) Report(kind Kind, present ...Alarm) {
	if len(present) > MaxOfKind { // keep a stable subset, so that the alarms do not flap
		present = sorted(slices.Clone(present))[:MaxOfKind]
	}
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for k := range l.all {
		if k.kind == kind && !slices.ContainsFunc(present, func(a Alarm) bool { return a.Subject == k.subject }) {
			l.clear(now, k)
		}
	}
	for _, a := range present {
		a.Kind = kind
		l.raise(now, a)
	}
}

func (l *List) raise(now time.Time, a Alarm) {
	k := key{a.Kind, a.Subject}
	e := l.all[k]
	if e == nil || e.over(now) {
		if len(l.all) >= maxAlarms && !l.sweep(now) {
			return
		}
		e = &entry{Alarm: Alarm{Since: now}}
		l.all[k] = e
	}
	about := a.Kind.about()
	a.Severity = cmp.Or(a.Severity, about.Severity)
	a.Meaning = cmp.Or(a.Meaning, about.Meaning)
	a.Next = cmp.Or(a.Next, about.Next)
	a.Since, a.Nodes = e.Since, []string{l.node}
	e.Alarm, e.last = a, now
	if !e.reported && e.shown(now) {
		e.reported = true
		l.log.Error("alarm", "kind", a.Kind, "subject", a.Subject, "severity", a.Severity, "text", a.Text)
	}
}

func (l *List) clear(now time.Time, k key) {
	e := l.all[k]
	if e == nil {
		return
	}
	delete(l.all, k)
	if e.reported {
		l.log.Info("alarm cleared", "kind", k.kind, "subject", k.subject, "after", now.Sub(e.Since))
	}
}

// sweep removes expired entries and reports whether the list has room for another entry.
func (l *List) sweep(now time.Time) bool {
	for k, e := range l.all {
		if e.over(now) {
			l.clear(now, k)
		}
	}
	return len(l.all) < maxAlarms
}

// over reports whether the entry has expired because it was not raised again in time (see Alarm.For).
func (e *entry) over(now time.Time) bool { return e.For > 0 && now.Sub(e.last) >= e.For }

// shown reports whether the alarm has been active for at least its delay (Alarm.After) and should now be displayed.
func (e *entry) shown(now time.Time) bool { return now.Sub(e.Since) >= e.After }

// All returns the current alarms, the most severe first and, within a severity, the oldest first.
func (l *List) All() []Alarm {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sweep(now)
	var out []Alarm
	for _, e := range l.all {
		if e.shown(now) {
			out = append(out, e.Alarm)
		}
	}
	return sorted(out)
}

// Merge combines the lists of several nodes. Alarms with the same kind and subject become one alarm, with the highest
// severity and the earliest start time among them.
func Merge(lists ...[]Alarm) []Alarm {
	at := map[key]int{}
	var out []Alarm
	for _, list := range lists {
		for _, a := range list {
			k := key{a.Kind, a.Subject}
			i, there := at[k]
			if !there {
				at[k] = len(out)
				a.Nodes = slices.Clone(a.Nodes)
				out = append(out, a)
				continue
			}
			nodes, had := append(out[i].Nodes, a.Nodes...), out[i]
			if a.Severity < had.Severity || a.Severity == had.Severity && a.Since.Before(had.Since) {
				out[i] = a
			}
			if had.Since.Before(a.Since) {
				out[i].Since = had.Since
			}
			slices.Sort(nodes)
			out[i].Nodes = slices.Compact(nodes)
		}
	}
	return sorted(out)
}

func sorted(all []Alarm) []Alarm {
	slices.SortFunc(all, func(a, b Alarm) int {
		return cmp.Or(cmp.Compare(a.Severity, b.Severity), a.Since.Compare(b.Since),
			cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Subject, b.Subject))
	})
	return all
}
