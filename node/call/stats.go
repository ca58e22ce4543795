package call

import "sync/atomic"

// Counter names one of the counters of call control. Each call counts once
// among Placed, Refused and so on, and each refusal under one reason.
type Counter uint8

// The counters.
const (
	Received        Counter = iota // INVITEs that open a call
	Placed                         // plans that were dialled
	Answered                       // 200 sent to the caller
	Ended                          // answered calls that ended
	Canceled                       // given up by the caller
	Failed                         // no candidate could deliver, or we have given up
	Rejected                       // the callee's side said no
	NoAnswerCalls                  // rang too long
	RefusedState                   // refused by the state machine
	RefusedPending                 // too many INVITEs wait for a leader
	RefusedLate                    // no leader within sip.commit_wait
	RefusedBusy                    // priority class, mailbox or machine full
	RefusedServing                 // draining, no lease, at max_calls
	RefusedMessage                 // malformed, unusable SDP, too many hops
	Voided                         // plans that came too late
	Unanswerable                   // AnswerCall did not commit in time
	Attempts                       // INVITEs sent
	Proofs                         // requests sent again with our credentials, as a gateway asked
	SkippedFull                    // candidates that had no room when a call hunted on to them
	Extended                       // quotas granted
	ExtendRefused                  // no funds left
	CutCredit                      // ended because the reservation was used up
	CutLimit                       // ended at the longest call
	MediaTimeouts                  // ended because RTP stopped
	NoPorts                        // calls refused because there were no media ports for them
	StreamsRefused                 // secondary streams that were not relayed: too many, no ports, unusable
	Unresolved                     // host names in SDP for which the sender's address stood in
	Outboxed                       // ends that had to wait in the outbox
	Adoptions                      // calls taken over
	Reaped                         // adopted calls without any proof of life
	Vanished                       // ended because a side was there no more
	Unacknowledged                 // ended because the caller never confirmed the answer
	ReapSkipped                    // the same, not ended because a parameter says so
	Displaced                      // re-INVITEs of calls whose address could not move
	Orphaned                       // calls whose legs were notified of an end in place of a dead owner
	Refreshes                      // session refreshes sent
	SessionTimeouts                // ended because a session was not refreshed
	WrongSource                    // in-dialog requests from where the peer is not
	Denied                         // requests refused that open no call: unknown method or body, out of order, no such dialog
	Glares                         // 491 answered
	AckTimeouts                    // 2xx that were never acknowledged
	Unmatched                      // messages for calls that nobody knows
	Dropped                        // messages dropped because a mailbox was full
	Counters                       // number of counters
)

// Stats are the counters of call control since the start of the process.
type Stats struct{ counters [Counters]atomic.Uint64 }

// Get returns the value of a counter.
func (s *Stats) Get(c Counter) uint64 { return s.counters[c].Load() }

func (s *Stats) add(c Counter) { s.counters[c].Add(1) }
