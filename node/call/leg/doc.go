// Package leg holds the SIP dialog with one party of a call: its state, its session timer, the last SDP in each
// direction, and our own re-INVITE or UPDATE.
//
// A [Leg] sends nothing, reads no clock and knows nothing of its call. Its methods return the messages to send, and the
// call decides what follows. It works directly on the [saved.Leg] that is committed, and [Restore] is the only way to
// rebuild it on another node.
//
// Session timers are stored in the leg's record. After a takeover, the new owner refreshes the session within a quarter
// of the interval. If only one party has completed a change of the session at a takeover, the new owner offers that
// party the previous session.
//
// # States
//
// A dot means that the state stays the same. An empty cell is a bug in the caller, which [Leg.Fault] reports.
//
//	                answer    ack        hangUp       deferBye        byeDue  byeLost         end
//	Early           Accepted  .          .                                    .               Closed
//	Accepted                  Confirmed  ByeAfterAck                          .               Closed
//	AckUnknown                Confirmed  ByeAfterAck                          .               Closed
//	Confirmed                 .          Closed       ByeAfterNotify          .               Closed
//	ByeAfterAck               Closed     .                                    .               Closed
//	ByeAfterNotify            .          .                            Closed  .               Closed
//	ByeUndelivered            .          .                            Closed  .               Closed
//	Closed          .         .          .                                    ByeUndelivered  .
package leg
