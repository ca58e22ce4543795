// Package state defines the state machines of an H.323 call. "We" means the adapter of package h323, and "the device"
// is its H.323 peer. The package sends nothing and reads no clock.
//
// Each machine is an enumeration whose zero value is the initial state. Its method next is the transition function, and
// its method On is the only code that assigns the state. A device can send any message at any time, so every event is
// valid in every state. The numeric values are part of the saved state of a call.
//
// The tables have a column for each state and a row for each event. A dot means that the state does not change.
//
// [Call] is the state of call signalling:
//
//	Call        Null        Initiated   Proceeding  Active      Releasing   Released
//	Setup       Initiated   .           .           .           .           .
//	Proceed     .           Proceeding  .           .           .           .
//	Connect     .           Active      Active      .           .           .
//	Release     .           Releasing   Releasing   Releasing   .           .
//	End         Released    Released    Released    Released    Released    .
//
// [Progress] is the state of ringing or of early media, which we pass from the callee to the caller:
//
//	Progress    None        Due         Sent
//	Receive     Due         .           .
//	Send        Sent        Sent        .
//	Repeat      .           .           Due
//
// [Fast] is the state of the Fast Connect procedure:
//
//	Fast        Unused      Proposed    Answered    Refused
//	Propose     Proposed    .           .           .
//	Answer      .           Answered    .           .
//	Refuse      .           Refused     .           .
//
// [Control] is the state of the H.245 control channel:
//
//	Control     Default     Separate    Ended
//	Connect     Separate    .           .
//	End         Ended       Ended       .
//
// [Master] is the state of the master-slave determination:
//
//	Master      Idle        Pending     Determined
//	Start       Pending     .           .
//	Decide      Determined  Determined  .
//	Fail        .           Idle        .
//	Reset       .           Idle        Idle
//
// [LocalCaps] is the state of our capability set:
//
//	LocalCaps   Due         Deferred    Overdue     Sent
//	Defer       Deferred    .           .           .
//	Timeout     .           Overdue     .           .
//	Send        Sent        Sent        Sent        .
//	Reset       .           .           .           Due
//
// [RemoteCaps] is the state of the device's capability set:
//
//	RemoteCaps  Awaited     Lost        Known       Empty
//	Receive     Known       Known       .           Known
//	Pause       Empty       Empty       Empty       .
//	Failover    Lost        .           Lost        .
//	Request     .           Awaited     .           .
//
// [Send] is the state of our logical channel to the device:
//
//	Send        Closed      Opening     Open        Suspended   Unknown
//	Request     Opening     .           .           .           .
//	Accept      Open        Open        .           .           .
//	Close       .           Closed      Closed      .           Closed
//	Suspend     Suspended   .           .           .           .
//	Resume      .           .           .           Closed      .
//	Failover    Unknown     Unknown     Unknown     Unknown     .
//
// [Receive] is the state of the device's logical channel to us:
//
//	Receive     Closed      Expected    Open
//	Accept      Open        Open        .
//	Close       .           .           Closed
//	Expect      Expected    .           Expected
//	Reset       .           Closed      Closed
//
// [Mode] is the state of our mode request:
//
//	Mode        Idle        Pending
//	Request     Pending     .
//	Finish      .           Idle
//
// [Dialog] is the state of the SIP dialog:
//
//	Dialog      None        Early       Accepted    Confirmed   Terminated
//	Progress    Early       .           .           .           .
//	Answer      Confirmed   Confirmed   .           .           .
//	Accept      Accepted    .           .           Accepted    .
//	Ack         .           .           Confirmed   .           .
//	End         Terminated  Terminated  Terminated  Terminated  .
//
// [Request] is the state of our own re-INVITE or UPDATE, of which a dialog has one at a time:
//
//	Request     Idle        Pending     Backoff
//	Send        Pending     .           .
//	Finish      .           Idle        .
//	Retry       .           Backoff     .
//	Timeout     .           .           Idle
//
// [Save] is the state of the delay before an UPDATE saves the call for a node failover:
//
//	Save        Idle        Delayed     Due
//	Delay       Delayed     .           .
//	Force       Due         Due         .
//	Finish      .           .           Idle
package state
