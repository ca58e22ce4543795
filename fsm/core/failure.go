package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/table"
)

// Undoing a panic pauses the whole cluster, so work that has panicked is suspended: for firstSuspension at first, and
// four times as long after each further failure (RULES.md, rule 25).
const (
	firstSuspension = time.Second
	maxSuspension   = time.Hour
	// failureLifetime is how long a failure is remembered after its suspension has ended.
	failureLifetime = time.Hour
	// toleratedFailures is how many pieces of work of one source may fail before the source itself is suspended.
	toleratedFailures = 2
	// maxFailures limits the records of failures. The record whose suspension ends first makes room for a new record.
	maxFailures = 1000
)

// Failure records a piece of work that has panicked on all replicas, or the source of such work.
type Failure struct {
	Work   string // such as "EndCall 5f3a..." or "calls from 192.0.2.1"
	Source bool   // Work names a sender of commands or a whole scheduled job
	Count  uint32
	Index  uint64 // log index of the latest failure
	Until  Time   // the work is not attempted before this time
}

// Fields implements [Encodable].
func (f *Failure) Fields(c *wire.Codec) {
	WireMemo(c, &f.Work)
	c.Bool(&f.Source)
	c.U32(&f.Count)
	c.Uint(&f.Index)
	wire.Int(c, &f.Until)
	c.Extra().End()
}

func addFailures(tables *table.Set) table.Table[string, Failure] {
	return table.Add(tables, table.Shape[string, Failure]{
		Kind: RecordFailure, Value: (*Failure).Fields, Order: strings.Compare, Paged: true,
		Key: func(k *string, c *wire.Codec) { WireMemo(c, k) },
	})
}

// Failures returns the recent failures, sorted by name.
func (s *Env) Failures() []Failure {
	return s.failures.Page(nil, maxFailures, func(f *Failure) bool { return s.Now < f.Until.Add(failureLifetime) })
}

// Fail suspends a piece of work, and counts its first failure against the work's source unless source is empty. If
// retries counted too, one bad record would soon suspend its whole job for good.
func (s *Env) Fail(_ *Tx, work, source string) {
	if first := s.fail(work, 0); first && source != "" {
		s.fail(source, toleratedFailures)
	}
}

func (s *Env) fail(work string, tolerated uint32) (first bool) {
	f := Failure{Work: wire.Clip(work, MaxMemo), Source: tolerated > 0, Count: 1, Index: s.Index, Until: s.Now}
	if old := s.failures.Get(f.Work); old != nil && s.Now < old.Until.Add(failureLifetime) {
		f.Count += old.Count
	} else if old == nil && s.failures.Len() >= maxFailures {
		s.failures.Remove(slices.MinFunc(s.failures.Page(nil, maxFailures, nil), func(a, b Failure) int { return cmp.Compare(a.Until, b.Until) }).Work)
	}
	if f.Count > tolerated {
		f.Until = s.Now.Add(min(firstSuspension<<(2*min(f.Count-tolerated-1, 8)), maxSuspension))
	}
	s.failures.Put(f.Work, f)
	s.suspendedUntil = max(s.suspendedUntil, f.Until)
	return f.Count == 1
}

// Suspending reports whether any work may be suspended. It is much cheaper than naming a piece of work.
func (s *Env) Suspending() bool { return s.Now < s.suspendedUntil }

// Suspended reports whether the named work or source must not be attempted now.
func (s *Env) Suspended(work string) bool {
	f := s.failures.Get(wire.Clip(work, MaxMemo))
	return f != nil && s.Now < f.Until
}

// Step says what Apply is doing, so that a panic can be attributed to one command or one due record.
type Step struct {
	Job  string       // the name of a scheduled job; empty during a command
	Item fmt.Stringer // the record that the job is handling, or nil
	// Command is the position of the command in its entry, starting at 1. It is negative while the effects of
	// skipping that command are applied.
	Command int
}

// String returns the name by which a step is skipped: "3", "-3", "ledger" or "ledger/account acme".
func (s Step) String() string {
	switch {
	case s.Job == "":
		return fmt.Sprint(s.Command)
	case s.Item == nil:
		return s.Job
	}
	return wire.Clip(s.Job+"/"+s.Item.String(), MaxMemo)
}

// Attempt calls handle as the current job's step for one record. It returns false instead if that step is suspended.
func (s *Env) Attempt(item fmt.Stringer, handle func()) bool {
	s.Step.Item = item
	ok := !s.Suspending() || !s.Suspended(s.Step.String())
	if ok {
		handle()
	}
	s.Step.Item = nil // not deferred, because a panic must leave the item in place
	return ok
}

// Optional calls handle as a step of the named job, in the middle of a command or of another job. The surrounding work
// therefore succeeds even if handle panics. Optional returns false if the step or the whole job is suspended.
func (s *Env) Optional(job string, item fmt.Stringer, handle func()) bool {
	outer := s.Step
	s.Step = Step{Job: job}
	ok := !(s.Suspending() && s.Suspended(job)) && s.Attempt(item, handle)
	s.Step = outer
	return ok
}
