package call

import "sync/atomic"

// Counter identifies a counter of call control. A call is counted only once as placed or rejected, and a rejected call
// is counted under only one reason.
type Counter uint8

// The counters of call processing.
const (
	Received             Counter = iota // INVITEs that open a call
	Placed                              // calls that were routed and dialled
	Answered                            // 200 sent to the caller
	Ended                               // answered calls that ended
	Canceled                            // calls cancelled by the caller
	Failed                              // calls that no gateway could complete, or that we abandoned
	Rejected                            // calls rejected by the callee's side
	NoAnswerCalls                       // calls that reached the ringing timeout
	RefusedState                        // calls rejected by the state machine
	RefusedPending                      // calls rejected because too many INVITEs were waiting for a leader
	RefusedLate                         // calls rejected because there was no leader within sip.commit_wait
	RefusedBusy                         // calls rejected because a priority class, a mailbox or the state machine was full
	RefusedServing                      // calls rejected because the node was draining, had no lease or was at max_calls
	RefusedMessage                      // INVITEs rejected for bad syntax, unusable SDP or too many hops
	Voided                              // calls not dialled because their routing result came too late
	Unanswerable                        // calls whose AnswerCall did not commit in time
	Attempts                            // INVITEs sent
	Proofs                              // requests resent with our credentials after a gateway's challenge
	SkippedFull                         // candidates skipped during route failover because they had no free line
	Extended                            // quotas of talk time granted
	ExtendRefused                       // requests for more talk time that were denied for lack of funds
	CutCredit                           // calls ended because their reserved money was used up
	CutLimit                            // calls ended at the maximum call duration
	MediaTimeouts                       // calls ended because RTP stopped
	NoPorts                             // calls refused because there were no media ports for them
	Handshakes                          // DTLS handshakes with browsers that have succeeded
	HandshakesFailed                    // calls ended because a browser's DTLS handshake has failed
	StreamsRefused                      // secondary streams that were not relayed: too many, no ports, unusable
	Unresolved                          // host names in SDP that were replaced with the sender's address
	Outboxed                            // call ends that had to wait in the outbox
	ReportsLost                         // reports about calls that were dropped because too many others were waiting in memory
	Adoptions                           // calls taken over
	Reaped                              // adopted calls that were ended because they showed no sign of life
	Vanished                            // calls ended because a side stopped responding
	Unacknowledged                      // calls ended because the caller never acknowledged our 200
	ReapSkipped                         // calls that seemed dead but were kept because the reaper is in dry-run mode
	Displaced                           // re-INVITEs for calls whose service address could not move to the new owner
	Orphaned                            // ended calls whose legs we notified because their owner had died
	Refreshes                           // session refreshes sent
	SessionTimeouts                     // calls ended because a session was not refreshed
	WrongSource                         // in-dialog requests from an address that is not the peer's
	PartyMoves                          // parties whose RTP is accepted from a new address, after a registration or a digest
	Denied                              // other rejected requests: unknown method or body, out of order, no such dialog
	Glares                              // 491 responses sent
	AckTimeouts                         // 2xx that were never acknowledged
	Unmatched                           // messages for unknown calls
	Dropped                             // messages dropped because a mailbox was full
	Announced                           // announcements, warnings and local ringback tones played
	AnnouncementsSkipped                // announcements and ringback tones not played because of a limit or unsuitable media
	Transfers                           // REFER requests that were accepted
	TransfersRefused                    // REFER requests that were rejected
	Forwarded                           // calls started because a phone forwards a call
	VoicemailLost                       // parts of voice messages that could not be stored
	MenuKeys                            // keys that callers have pressed in voice menus
	MenuKeysDropped                     // keys that were dropped because too many were waiting for their commit
	AudioConnections                    // connections that a voice agent or a receiver of copies has accepted
	AudioFailures                       // such connections that could not be opened or were lost
	AgentOverflows                      // connections on which a voice agent has sent more audio than can wait
	CopiesWithheld                      // copies that were not sent because of the receiver's settings
	RulesApplied                        // header rules that acted on a message; this and the next four are in the order of carry.Event
	RulesFailed                         // header rules whose result was invalid or too large
	RulesRejected                       // calls and routes that a header rule rejected
	NotCarried                          // headers and body parts that were too large or malformed to cross the switch
	PartsRetried                        // INVITEs that were sent again without their body parts
	Counters                            // number of counters
)

// Stats are the counters of call control since the start of the process.
type Stats struct{ counters [Counters]atomic.Uint64 }

// Get returns the value of a counter.
func (s *Stats) Get(c Counter) uint64 { return s.counters[c].Load() }

func (s *Stats) add(c Counter) { s.counters[c].Add(1) }
