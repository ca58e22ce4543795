package state

// Control is the state of the H.245 control channel (H.323 sections 8.2 and 8.5).
type Control uint8

// The states of [Control].
const (
	ControlDefault  Control = iota // H.245 is tunnelled or not needed yet
	ControlSeparate                // we have dialled or listened for a separate connection
	ControlEnded                   // the device has ended the H.245 session
)

// ControlEvent is an input of [Control].
type ControlEvent uint8

// The events of [Control].
const (
	ControlConnect ControlEvent = iota // we dial or listen
	ControlEnd                         // endSessionCommand arrives, or the connection closes
)

// On applies an event.
func (s *Control) On(e ControlEvent) { *s = s.next(e) }

func (s Control) next(e ControlEvent) Control {
	switch {
	case e == ControlConnect && s == ControlDefault:
		return ControlSeparate
	case e == ControlEnd:
		return ControlEnded
	}
	return s
}

// Master is the state of the master-slave determination (H.245 Annex C.2).
type Master uint8

// The states of [Master].
const (
	MasterIdle       Master = iota // the procedure has not started
	MasterPending                  // we await the result
	MasterDetermined               // the master is known
)

// MasterEvent is an input of [Master].
type MasterEvent uint8

// The events of [Master].
const (
	MasterStart  MasterEvent = iota // either side starts the procedure
	MasterDecide                    // we compute or receive the result
	MasterFail                      // our request is rejected or times out
	MasterReset                     // the negotiation starts again
)

// On applies an event.
func (s *Master) On(e MasterEvent) { *s = s.next(e) }

func (s Master) next(e MasterEvent) Master {
	switch {
	case e == MasterStart && s == MasterIdle:
		return MasterPending
	case e == MasterDecide:
		return MasterDetermined
	case e == MasterFail && s == MasterPending:
		return MasterIdle
	case e == MasterReset:
		return MasterIdle
	}
	return s
}

// LocalCaps is the state of our capability set (H.245 Annex C.3, outgoing side).
type LocalCaps uint8

// The states of [LocalCaps].
const (
	LocalCapsDue      LocalCaps = iota // we must send the set
	LocalCapsDeferred                  // we wait for the device's set first
	LocalCapsOverdue                   // that wait has timed out
	LocalCapsSent                      // the device has our current set
)

// LocalCapsEvent is an input of [LocalCaps].
type LocalCapsEvent uint8

// The events of [LocalCaps].
const (
	LocalCapsDefer   LocalCapsEvent = iota // we start to wait for the device's set
	LocalCapsTimeout                       // the wait times out
	LocalCapsSend                          // we send the set
	LocalCapsReset                         // the device needs a new set
)

// On applies an event.
func (s *LocalCaps) On(e LocalCapsEvent) { *s = s.next(e) }

func (s LocalCaps) next(e LocalCapsEvent) LocalCaps {
	switch {
	case e == LocalCapsDefer && s == LocalCapsDue:
		return LocalCapsDeferred
	case e == LocalCapsTimeout && s == LocalCapsDeferred:
		return LocalCapsOverdue
	case e == LocalCapsSend:
		return LocalCapsSent
	case e == LocalCapsReset && s == LocalCapsSent:
		return LocalCapsDue
	}
	return s
}

// RemoteCaps is the state of the device's capability set (H.245 Annex C.3, incoming side, and H.323 section 8.4.6).
type RemoteCaps uint8

// The states of [RemoteCaps].
const (
	RemoteCapsAwaited RemoteCaps = iota // no set has arrived
	RemoteCapsLost                      // the previous node may have received a set
	RemoteCapsKnown                     // we have the current set
	RemoteCapsEmpty                     // the device holds the call
)

// RemoteCapsEvent is an input of [RemoteCaps].
type RemoteCapsEvent uint8

// The events of [RemoteCaps].
const (
	RemoteCapsReceive  RemoteCapsEvent = iota // a set with capabilities arrives
	RemoteCapsPause                           // an empty set arrives
	RemoteCapsFailover                        // a node failover interrupts the negotiation
	RemoteCapsRequest                         // we ask the device for its set
)

// On applies an event.
func (s *RemoteCaps) On(e RemoteCapsEvent) { *s = s.next(e) }

func (s RemoteCaps) next(e RemoteCapsEvent) RemoteCaps {
	switch {
	case e == RemoteCapsReceive:
		return RemoteCapsKnown
	case e == RemoteCapsPause:
		return RemoteCapsEmpty
	case e == RemoteCapsFailover && (s == RemoteCapsAwaited || s == RemoteCapsKnown):
		return RemoteCapsLost
	case e == RemoteCapsRequest && s == RemoteCapsLost:
		return RemoteCapsAwaited
	}
	return s
}
