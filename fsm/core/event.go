package core

// EventKind says what an [Event] is about.
type EventKind uint8

// The events that nodes act on. Most of the comments begin with the fields of [Event] that are set for that kind of
// event.
const (
	EventCallEnded     EventKind = 1 + iota // Call, Node (owner), Reason: the owner must hang up remaining legs
	EventCallMoved                          // Call, Node (new owner)
	EventAccountFunded                      // ID (account): calls that ran out of funds may try to extend again
	EventConfig                             // gateway, account, list or parameter changed; refresh local views
	EventMember                             // a cluster member changed, for example by NodeUp or NodeDown
	EventRates                              // ID, Version: rates were imported or activated; build the index
	// EventAddress means that the service address ID has the new owner Node. Node is empty if the address has no owner.
	EventAddress
	EventBinding        // ID (phone number): the phone's contacts have changed
	EventGrantShortened // Call, Node (owner): another call took part of its reservation
	EventCallControlled // Call, Node (owner): the call was originated, or its Control changed
)

// Event is an output of Apply that tells nodes about a change to the calls, addresses or configuration that they serve.
type Event struct {
	Kind    EventKind
	Call    CallID
	Node    NodeID
	ID      string
	Reason  EndReason
	Party   Party
	Version uint64
}
