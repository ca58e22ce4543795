package core

import (
	"fmt"
)

// Tx collects the events and notices of the log entry that is being applied. Every exported method that changes
// replicated records requires a Tx, and only package fsm has a Tx. Other packages therefore cannot change the records.
// The documentation of fsm.State says which methods are safe for concurrent readers.
type Tx struct {
	Events  []Event  // for the nodes to act on
	Notices []Notice // for external subscribers
	env     *Env
}

// NewTx returns the transaction that Apply reuses for every entry.
func NewTx(env *Env) *Tx { return &Tx{env: env} }

// Emit reports an event to the nodes.
func (tx *Tx) Emit(e Event) {
	tx.Events = append(tx.Events, e)
	if e.Kind == EventConfig || e.Kind == EventRates {
		tx.env.ConfigChanges++
	}
}

// Changed reports to the nodes that the configuration of one record has changed.
func (tx *Tx) Changed(about Subject) {
	tx.Emit(Event{Kind: EventConfig, Subject: about.Kind, ID: about.ID})
}

// Notify queues an event for delivery to external subscribers.
func (tx *Tx) Notify(n Notice) { tx.Notices = append(tx.Notices, n) }

// Outcome is the result of a command that does not concern a call. The zero value means success.
type Outcome struct {
	Code   Code
	Detail string // human-readable reason for a rejection
	Count  uint64 // a number whose meaning each command documents
}

// Reject returns the outcome of a command that was rejected. A long detail is truncated.
func Reject(c Code, detail string) Outcome { return Outcome{Code: c, Detail: ClipDetail(detail)} }

// Invalidf rejects a command with [Invalid] because of the named field.
func Invalidf(field, format string, args ...any) Outcome {
	return Reject(Invalid, field+": "+fmt.Sprintf(format, args...))
}

// Missing rejects a command with [NotFound] because a record does not exist.
func Missing(about Subject) Outcome { return Reject(NotFound, fmt.Sprintf("%s not found", about)) }
