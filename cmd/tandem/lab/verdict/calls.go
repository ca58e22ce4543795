package verdict

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"tandem/chaos"
)

// Counts sums up what callers and callees have observed. It keeps no calls, so a run of any length can add each call as it
// ends. The zero value is empty, and its methods may be called from any goroutine.
type Counts struct {
	mu                                          sync.Mutex // guards all fields
	failed, dropped, silent, orphans, unblocked findings
	longest                                     time.Duration
}

// findings counts the things that one check has examined, and the violations among them.
type findings struct {
	examined, violations int
	kinds                []violationKind // in order of first occurrence
}

// violationKind counts the violations that were reported with the same format.
type violationKind struct {
	format string
	first  string // the text of the first violation
	count  int
}

func (f *findings) report(format string, args ...any) {
	f.violations++
	if i := slices.IndexFunc(f.kinds, func(k violationKind) bool { return k.format == format }); i >= 0 {
		f.kinds[i].count++
		return
	}
	f.kinds = append(f.kinds, violationKind{format, fmt.Sprintf(format, args...), 1})
}

// examples describes the first violation of each kind, so that a harmless kind cannot hide a serious one.
func (f *findings) examples() string {
	var b strings.Builder
	for i, k := range f.kinds {
		if i > 0 {
			fmt.Fprintf(&b, "; %d of another kind", k.count)
		}
		fmt.Fprintf(&b, "; the first: %s", k.first)
	}
	return b.String()
}

// add appends the findings as one check. The format takes the number of examined things and the number of violations.
func (v *Verdict) add(name string, f findings, allowed int, format string) {
	v.Add(name, f.examined, f.violations <= allowed, format+"%s", f.examined, f.violations, f.examples())
}

// Count returns the counts of a whole run.
func Count(h chaos.History) *Counts {
	t := new(Counts)
	t.Add(h)
	return t
}

// Add counts the calls and legs of a history.
func (t *Counts) Add(h chaos.History) {
	t.AddVoice(h)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed.examined += len(h.Calls)
	t.orphans.examined += len(h.Legs)
	for _, c := range h.Calls {
		if c.Answered != 0 {
			t.dropped.examined++
		}
		if slices.ContainsFunc(h.Terms, func(term chaos.Term) bool { return term.Number == c.Caller }) {
			t.unblocked.examined++
		}
	}
	h.Run("liveness", t.failed.report)
	h.Run("survival", t.dropped.report)
	h.Run("orphan legs", t.orphans.report)
	h.Run("blocks and registrations", t.unblocked.report)
}

// AddVoice is like Add, but counts only the silences.
func (t *Counts) AddVoice(h chaos.History) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, gap := range h.Gaps() {
		t.silent.examined++
		t.longest = max(t.longest, gap)
	}
	h.Run("media gap", t.silent.report)
}

// Failures returns the number of calls that failed, were dropped or lost their voice.
func (t *Counts) Failures() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return min(t.failed.violations+t.dropped.violations+t.silent.violations, t.failed.examined)
}

// Allowed holds the numbers of calls that may go wrong in a run.
type Allowed struct {
	Failed  int // calls that are not answered, although no fault explains it
	Dropped int // answered calls that the switch ends, or whose BYE it does not answer
}

// Calls appends the checks of what callers and callees have observed. The checks of the carriers' legs and of the
// blacklist appear only if the run has watched the carriers or has blocked a caller.
func (v *Verdict) Calls(t *Counts, allowed Allowed) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failed.examined > 0 && t.dropped.examined == 0 && t.failed.violations <= allowed.Failed {
		v.Add("new calls", t.failed.examined, false, "%d placed, none answered", t.failed.examined)
	} else {
		v.add("new calls", t.failed, allowed.Failed, "%d placed, %d failed")
	}
	v.add("answered calls", t.dropped, allowed.Dropped, "%d answered, %d dropped")
	v.Add("voice", t.silent.examined, t.silent.violations == 0, "longest silence %v, %d too long%s",
		t.longest.Round(time.Millisecond), t.silent.violations, t.silent.examples())
	if t.orphans.examined > 0 {
		v.add("carrier legs", t.orphans, 0, "%d legs, %d left behind or duplicated")
	}
	if t.unblocked.examined+t.unblocked.violations > 0 {
		v.add("blacklist", t.unblocked, 0, "%d calls from a blocked number, %d wrong decisions")
	}
}
