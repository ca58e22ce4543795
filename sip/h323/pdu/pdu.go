// Package pdu encodes and decodes the protocol data units of H.323: call signalling (Q.931 with H.225.0), media control
// (H.245) and RAS. It presents each unit as a flat struct that holds only the values that a trunk needs, so that its
// users never see the nested ASN.1 types. It keeps no state and performs no I/O.
package pdu

import "net/netip"

// Type is a Q.931 message type (Q.931 section 4.4).
type Type uint8

// The message types that H.225.0 uses (H.225.0 section 7.3).
const (
	Alerting           Type = 0x01
	CallProceeding     Type = 0x02
	Progress           Type = 0x03
	Setup              Type = 0x05
	Connect            Type = 0x07
	SetupAcknowledge   Type = 0x0d
	ConnectAcknowledge Type = 0x0f
	ReleaseComplete    Type = 0x5a
	Facility           Type = 0x62
	Notify             Type = 0x6e
	StatusEnquiry      Type = 0x75
	Information        Type = 0x7b
	Status             Type = 0x7d
)

// GUID is a call identifier or a conference identifier (H.225.0 section 7.5).
type GUID [16]byte

// Number is a calling or called party number (Q.931 sections 4.5.8 and 4.5.10).
type Number struct {
	Digits        string // consists of 0-9, * and #; empty if the message has no number
	International bool   // the type of number is "international", which SIP writes as a leading plus
	Restricted    bool   // the caller has asked not to present the number
}

// Message is one call signalling message: a Q.931 message and the H.225.0 data in its User-user element.
type Message struct {
	Type       Type
	Reference  uint16 // the call reference value, 0 to 32767
	FromCallee bool   // the call reference flag, which is set in messages from the side that received the Setup

	CallID       GUID
	ConferenceID GUID // in Setup and Connect

	// Called and Calling come from the Q.931 elements of a Setup or, if those are missing, from its aliases.
	Called, Calling Number
	Name            string         // the Display element
	Source          netip.AddrPort // the caller's call signalling address, in Setup
	Destination     netip.AddrPort // the callee's call signalling address, in Setup
	Alias           string         // the caller's first H.323 ID, in Setup
	// Hops is the hopCount of a Setup: the number of switches that the call may still pass through. Zero means
	// unlimited. Encode reduces a value above 31 to 31.
	Hops uint8

	// Cause is a Q.850 cause value, or 0 for none. If a Release Complete has no Cause element, its H.225.0 reason is
	// converted to a cause (H.225.0 section 7.2.2.8).
	Cause    uint8
	Progress uint8  // the description in the Progress indicator, or 0 for none (Q.931 section 4.5.23)
	State    uint8  // the Call state element of a Status, where 10 means active (Q.931 section 4.5.7)
	Keypad   string // the Keypad facility element, which carries DTMF digits

	FastStart           []Channel // Fast Connect proposals in Setup, and the accepted proposals in a later message
	FastStartRefused    bool
	MediaWaitForConnect bool // the caller accepts no media before Connect

	Tunnelling     bool           // the sender allows H.245 inside call signalling messages (H.323 section 8.2.1)
	Control        []Control      // the tunnelled H.245 messages, including those in parallelH245Control
	ControlAddress netip.AddrPort // the sender's address for a separate H.245 connection; in a Facility, implies startH245
	Forwarded      bool           // a Facility asks the caller to place the call elsewhere

	// Grant is sent in a Setup that a gatekeeper has admitted. It is not decoded.
	Grant Grant

	// TunnellingUnknown is set in a received message whose Tunnelling flag must be ignored. Either the message has no
	// H.225.0 data, or a gatekeeper has sent it on behalf of the callee (provisionalRespToH245Tunnelling).
	TunnellingUnknown bool
}

// Grant holds the values with which a caller shows that its gatekeeper has admitted the call.
type Grant struct {
	Endpoint string // the caller's endpoint identifier
	Tokens   []byte // the encoded access tokens from the Admission Confirm (H.323 section 7.4), or nil
}

// Codec identifies an H.245 audio or data capability.
type Codec uint8

// The codecs that can be negotiated. Any other capability is decoded as UnknownCodec. The values are stored with calls.
const (
	UnknownCodec Codec = iota
	PCMU
	PCMA
	G722
	G723
	G729
	G729A  // g729AnnexA
	G729B  // g729wAnnexB
	G729AB // g729AnnexAwAnnexB
	GSM
	T38 // T.38 fax over UDPTL
)

// Format is a codec with its parameters.
type Format struct {
	Codec Codec
	// Milliseconds is the largest amount of audio in one packet. H.245 counts frames, whose length depends on the
	// codec.
	Milliseconds uint16
	// SilenceSuppression is Annex A of G.723.1.
	SilenceSuppression bool
	// Fax holds the parameters of T38.
	Fax Fax
}

// Fax holds the parameters of a T.38 stream (T.38 Annex B).
type Fax struct {
	Version     uint8
	MaxBitRate  uint32 // in bits per second
	MaxBuffer   uint32 // in bytes; 0 if not stated
	MaxDatagram uint32 // in bytes; 0 if not stated
	LocalTCF    bool   // the rate management is localTCF instead of transferredTCF
	FEC         bool   // errors are corrected by t38UDPFEC instead of t38UDPRedundancy
}

// Channel describes a one-way logical channel in an OpenLogicalChannel, in its acknowledgement or in a Fast Connect
// element.
type Channel struct {
	Number  uint16
	Session uint8 // 1 for audio and 3 for data
	// Reverse is true for a Fast Connect channel that carries media from the callee to the caller. Such a channel is
	// described by the reverse parameters, and its forward data type is nullData (H.323 section 8.1.7.1).
	Reverse   bool
	Format    Format
	RTP, RTCP netip.AddrPort // mediaChannel and mediaControlChannel; either may be missing
}

// Kind is the type of an H.245 message.
type Kind uint8

// The H.245 messages that are understood. The comments name the fields of [Control] that each kind uses.
const (
	UnknownRequest         Kind = iota // Raw; must be answered with NotSupported
	UnknownOther                       // Raw; a response, command or indication that needs no answer
	NotSupported                       // Raw holds the request that was not understood
	MasterSlave                        // TerminalType, Random
	MasterSlaveAck                     // Master
	MasterSlaveReject                  // none; the random numbers were identical
	Capabilities                       // Sequence, Formats, Events, UserInput, Empty
	CapabilitiesAck                    // Sequence
	CapabilitiesReject                 // Sequence
	SendCapabilities                   // none
	OpenChannel                        // Channel
	OpenChannelAck                     // Channel without its Format
	OpenChannelReject                  // Channel.Number, Conflict
	CloseChannel                       // Channel.Number
	CloseChannelAck                    // Channel.Number
	RequestCloseChannel                // Channel.Number
	RequestCloseChannelAck             // Channel.Number
	RequestMode                        // Sequence, Formats
	RequestModeAck                     // Sequence
	RequestModeReject                  // Sequence
	RoundTrip                          // Sequence
	RoundTripResponse                  // Sequence
	UserInput                          // Digits, Milliseconds
	EndSession                         // none
)

// Control is one H.245 message.
type Control struct {
	Kind     Kind
	Sequence uint8

	TerminalType uint8
	Random       uint32 // the statusDeterminationNumber, below 1<<24
	Master       bool   // the receiver of the acknowledgement is the master

	Formats   []Format // the known formats that the sender can receive, in its order of preference
	Events    uint8    // the sender's payload type for RFC 4733 telephone events, or 0 for none
	UserInput bool     // the sender accepts DTMF as a userInput signal, and not only as an alphanumeric string
	Empty     bool     // the capability set is empty, which puts the call on hold (H.323 section 8.4.6)

	Channel  Channel
	Conflict bool // the channel is rejected with masterSlaveConflict instead of dataTypeNotSupported

	Digits       string
	Milliseconds uint16 // the duration of a userInput signal; 0 selects the alphanumeric form

	Raw []byte
}
