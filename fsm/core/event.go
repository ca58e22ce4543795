package core

// EventKind says what an [Event] is about.
type EventKind uint8

// The events that nodes act on. The comment on each kind names the fields of [Event] that are set, followed by the
// meaning of the event.
const (
	EventCallEnded     EventKind = 1 + iota // sets Call, Node (owner) and Reason; the owner must hang up the remaining legs
	EventCallMoved                          // a call has a new owner; sets Call and Node (new owner)
	EventAccountFunded                      // sets ID (account); calls that ran out of funds may try to extend again
	EventConfig                             // a record changed; sets Subject and ID, or neither if any record may be affected
	EventMember                             // a cluster member changed, for example by NodeUp or NodeDown
	EventRates                              // rates were imported or activated and need an index; sets ID and Version
	// EventAddress means that a service address has a new owner. Event.ID is the address. Event.Node is the new owner,
	// or empty if the address has no owner.
	EventAddress
	EventBinding        // a phone's contacts have changed; sets ID (phone number)
	EventGrantShortened // a call lost reserved money to another call; sets Call and Node (owner)
	EventCallControlled // a call was originated, or its Control changed; sets Call and Node (owner)
)

// Event is an output of Apply that tells nodes about a change to the calls, addresses or configuration that they serve.
type Event struct {
	Kind    EventKind
	Subject SubjectKind
	Call    CallID
	Node    NodeID
	ID      string
	Reason  EndReason
	Party   Party
	Version uint64
}
