// Package alarm is the list of what one node's checks find wrong at this moment. Any part of
// the node raises an entry and clears it, each with its meaning and the next step. Package
// monitor collects the lists of all nodes: their entries are the symptoms of the cluster's alarms.
//
// It never finds out anything by itself and needs no quorum. Each entry leaves a line in the
// node's log when it comes and when it goes.
//
//	list := alarm.New("n1", log)
//	list.Raise(alarm.Alarm{Kind: alarm.Certificate, Subject: "n1", Text: "ends in 5 days"})
//	list.Clear(alarm.Certificate, "n1")
//
// A part that polls a state reports all that is wrong of a kind instead, and what is missing
// from the report is cleared:
//
//	list.Report(alarm.Gateway, down...)
package alarm

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"tandem/fsm"
)

// Severity says how urgent an alarm is.
type Severity = fsm.Severity

// The severities of checks; a rule may give their findings another one.
const (
	Critical = fsm.Critical // it makes the cluster degraded
	Major    = fsm.Major    // money is being lost fast
	Minor    = fsm.Minor    // calls, records or money are lost unless somebody acts
	Warning  = fsm.Warning
)

// Alarm is something that is wrong. A part that raises one gives Kind, Subject and
// Text; what it leaves open comes from the kind.
type Alarm struct {
	Kind     Kind
	Subject  string // what it is about: the name of a node or gateway, an address
	Text     string // what is wrong with the subject: "is full: 12 MB left"
	Severity Severity
	Meaning  string    // for calls and money
	Next     string    // a command, or what to do
	Since    time.Time // when it was first raised
	Nodes    []string  // that see it

	// After is how long it has to last before it is shown: what mends itself at once
	// is no alarm. It has to be raised again meanwhile.
	After time.Duration
	// For is how long it stays when nobody raises it again; 0: until it is cleared.
	For time.Duration
}

// Bounds of a list. Alarms beyond them are not shown until others have gone. No kind can
// crowd out the others.
const (
	maxAlarms = 1000
	maxOfKind = 200 // in a report
)

type key struct {
	kind    Kind
	subject string
}

// entry is an alarm of the list.
type entry struct {
	Alarm
	last     time.Time // when it was last raised
	reported bool      // in the log
}

// List is what is wrong as one node sees it. Its methods may be called from any
// goroutine.
type List struct {
	node string
	log  *slog.Logger

	mu  sync.Mutex // guards all
	all map[key]*entry
}

// New returns the empty list of a node.
func New(node string, log *slog.Logger) *List {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &List{node: node, log: log, all: map[key]*entry{}}
}

// Raise adds an alarm, or brings it up to date if there is one of the same kind and
// subject: it keeps the time at which it began.
func (l *List) Raise(a Alarm) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.raise(time.Now(), a)
}

// Clear withdraws an alarm, if it is there.
func (l *List) Clear(kind Kind, subject string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clear(time.Now(), key{kind, subject})
}

// Report says all that is wrong of a kind: alarms of it that are not among them are
// cleared.
func (l *List) Report(kind Kind, present ...Alarm) {
	if len(present) > maxOfKind { // always the same ones, or they would come and go
		present = sorted(slices.Clone(present))[:maxOfKind]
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
	a.Severity, a.Meaning, a.Next = cmp.Or(a.Severity, about.Severity), cmp.Or(a.Meaning, about.Meaning), cmp.Or(a.Next, about.Next)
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
		l.log.Info("alarm is over", "kind", k.kind, "subject", k.subject, "after", now.Sub(e.Since))
	}
}

// sweep removes what is over and says whether there is room.
func (l *List) sweep(now time.Time) bool {
	for k, e := range l.all {
		if e.over(now) {
			l.clear(now, k)
		}
	}
	return len(l.all) < maxAlarms
}

// over says that nobody has raised it again in time.
func (e *entry) over(now time.Time) bool { return e.For > 0 && now.Sub(e.last) >= e.For }

// shown says that it has lasted long enough.
func (e *entry) shown(now time.Time) bool { return now.Sub(e.Since) >= e.After }

// All returns what is wrong, the gravest and oldest first.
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

// Merge makes one list of those of several nodes. What more than one of them sees is
// one alarm, as old as the first of them says.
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
