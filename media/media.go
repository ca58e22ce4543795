// Package media owns the voice path: RTP and RTCP relay sessions, their ports, and RTP source validation.
//
// It never parses SIP (bodies are passed as bytes), and never decides what a call may do or cost. It changes packets only
// if the formats of the two sides differ (see plan.go).
//
// A node creates one [Relay] for each service address. Each stream of a call is one [Session] with two sides, A (the
// caller) and B (the callee), each with a local pair of ports. A call uses the package like this:
//
//	s, err := relay.Open(media.SessionConfig{ID: id})
//	offer, err := sdp.Parse(body) // what A sent
//	audio, err := offer.Audio()
//	err = s.SetRemote(media.A, media.RemoteOf(audio, signalling))
//	body, err = offer.Rewrite(sdp.Rewriting{Local: s.Local(media.B), SessionID: id, Version: 1})
//	...                             // the same for B's answer
//	state := s.State()              // replicate it
//	stats := s.Stats()              // the CDR's statistics
//	err = s.Close()
//
// With [Config.Kernel], the Linux kernel forwards the packets that need no processing (see offload.go).
//
// After a node failover, [Relay.Reopen] recreates the session on the same ports on another node.
//
// # Media across a takeover
//
// The ports for both sides are chosen before StartCall and committed with it, so an answered call never lacks a port.
// The new owner knows the validated RTP sources, and the SRTP counters of the 8 most recent SSRCs in each direction.
// Packet statistics start again at zero.
//
// The relay remembers which SRTP indexes it has encrypted, and drops a packet that would repeat one. If an audio source
// restarts its sequence numbers, or if the relay adds packets, the leg changes to an SSRC of the relay's own. Each
// owner picks a new one, so a phone that accepts only a few SSRCs for each key survives only that many takeovers in one
// call. One case is not detected: a source that restarts during a takeover, just above its last committed sequence
// number.
//
// Where the relay numbers the packets, a new owner skips the numbers that the old owner may have used. After a crash it
// skips about 100 more than the outage and any recent silence would have used. After a planned move it skips only a
// few.
//
// A DTMF key that is converted to another form is delivered once if any one of its packets arrives, even if packets are
// duplicated or reordered. A key is lost if it is pressed and released while the voice pauses for a takeover, or if it
// is still queued on the old owner.
package media

import "errors"

// Side names one of the two parties of a session.
type Side uint8

// The two sides of a session.
const (
	A Side = 0 // the calling side
	B Side = 1 // the called side
)

// Other returns the opposite side.
func (s Side) Other() Side { return s ^ 1 }

// String returns "A" or "B".
func (s Side) String() string {
	if s == A {
		return "A"
	}
	return "B"
}

// Errors of this package. Test for them with errors.Is.
var (
	// ErrNoPorts means that every port pair is in use or was freed too recently to be reused.
	ErrNoPorts = errors.New("no free media ports")
	// ErrPortTaken says that a port to be reopened is held by another session
	// or lies outside the relay's range.
	ErrPortTaken = errors.New("media port is not available")
	// ErrClosed says that the relay or session has been closed.
	ErrClosed = errors.New("media session closed")
	// ErrDestination says that media must not be sent to an address (SIP 488).
	ErrDestination = errors.New("media destination not allowed")
	// ErrState says that a stored session state cannot be decoded.
	ErrState = errors.New("malformed media state")
)
