// Package negotiate owns the media streams of one call: their ports, codecs and SRTP keys. It applies each party's SDP to
// the relay, and builds the SDP that each party is sent (RFC 3264).
//
// The package knows neither SIP transactions nor the cluster, and never reads a clock. The call passes the current [Terms]
// to each method, sends the SDP that it gets back, and decides what follows from an error. The latest SDP of a dialog stays
// in its [leg.Leg], because it is committed with the dialog.
//
//	m.Reserve(terms, media.A, offer)
//	err := m.Open(terms, config)
//	err = m.Apply(terms, negotiate.SDP{From: media.A, Body: offer}, negotiate.AsOffer)
//	toCallee, err := m.Forward(terms, negotiate.SDP{From: media.A, Body: offer}, negotiate.AsFirstOffer)
//	toCaller, err := m.Forward(terms, negotiate.SDP{From: media.B, Body: answer}, negotiate.AsAnswer)
//
// All results follow from the terms and from the committed state of the streams. A node that takes over a call therefore
// builds the same SDP as the former owner.
package negotiate

import (
	"net/netip"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/leg"
	"tandem/node/call/legid"
	"tandem/node/host/topology"
	"tandem/sip"
)

// Media is the media of one call. The zero value has no streams. Only one goroutine may use it.
type Media struct {
	stream                // the main audio or fax stream
	secondary   []*stream // video, text and further audio
	codec       string
	callerCodec string
	rtp         [2]netip.AddrPort
	heard       [2]time.Time
	refusals    []Refusal
	parsed      *[2]sdp.Description // see parse
}

// Status is what the parties have negotiated so far. The arrays are indexed by side.
type Status struct {
	Codec       string
	CallerCodec string            // set only if the call is transcoded; Codec is then the callee's
	RTP         [2]netip.AddrPort // the signalled media addresses, also with direct media
	Remote      [2]media.Remote   // the parties of the main stream, if it has a session
	Ports       [2]uint16         // the main stream's ports while they are reserved but not open
	Secondary   int               // the number of further streams
	Heard       [2]time.Time      // when the last packet arrived in any further stream that has been closed
}

// Status returns what has been negotiated.
func (m *Media) Status() Status {
	return Status{
		Codec: m.codec, CallerCodec: m.callerCodec, RTP: m.rtp, Remote: m.remote, Ports: m.ports, Secondary: len(m.secondary), Heard: m.heard,
	}
}

// Session returns the session of the main stream, or nil if none is open.
func (m *Media) Session() *media.Session { return m.session }

// Terms holds the facts about a call on which a negotiation depends. Build it anew for each use.
type Terms struct {
	Parties [2]Party // indexed by side

	Call  core.CallID
	Names *legid.Names
	Salt  [16]byte // random input for our SRTP keys

	Relay   *media.Relay
	Group   topology.Group // the service addresses that the call can use; the first is its own
	Timeout media.Timeout  // the RTP timeouts of the main stream
	Relayed bool           // RTP goes through the relay; otherwise the SDP keeps the parties' addresses
	WebRTC  bool           // the feature level allows browsers

	Hunting    bool   // no callee has answered yet
	Talking    bool   // the call is connected
	FirstOffer []byte // the caller's first SDP offer, if any
	Voice      []byte // the offer that stands for the party of a steered call, if any

	Spoke     bool // the caller of an unanswered call has heard a sound from the switch
	MayRecord bool
	Recording bool
	Menu      media.MenuMode

	repeats bool // the SDP that is being built is an offer with the purpose Repeat
}

// Party holds the facts about one side of a call.
type Party struct {
	Leg      *leg.Leg
	Profile  *directory.Profile
	Vacant   bool              // the side has no party
	Encrypts bool              // the signalling is encrypted, so it may carry an SRTP key
	Browser  bool              // the party is offered WebRTC until it has sent an SDP
	Peer     sip.Peer          // the source of the caller's INVITE, or the address at which the callee is called
	Local    *topology.Address // the service address that faces the party; needed only with a session
	Source   media.Source      // the rule for RTP source validation
	Attempt  [2]uint8          // the candidate and attempt number of a callee
}

// SDP is a session description that a party has sent.
type SDP struct {
	From    media.Side
	Body    []byte
	Source  netip.Addr // the IP address of the party's signalling
	Refused bool       // the other party has already rejected the codecs of this offer
}

// round is one step of a negotiation: the media together with the terms that apply to the step.
type round struct {
	*Media
	Terms
}

// host returns the call's own service address.
func (r *round) host() netip.Addr { return r.Group[0].IP }

// canDecode reports whether the call's audio passes through the relay.
func (r *round) canDecode() bool { return r.Relayed && r.session != nil }
