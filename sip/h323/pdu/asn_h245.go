package pdu

import "tandem/sip/h323/internal/per"

// This file holds the messages of H.245 Annex A.

// h245Version is the protocol identifier of H.245 version 7, which belongs to H.323 version 4.
const h245Version per.OID = "0.0.8.245.0.7"

var (
	controlCodec = per.Compile[controlMessage]()
	channelCodec = per.Compile[openChannel]()
)

type controlMessage struct {
	per.Choice
	Request    *request
	Response   *response
	Command    *command
	Indication *indication
	_          per.Ellipsis
}

type request struct {
	per.Choice
	_                        per.Rest
	MasterSlaveDetermination *masterSlave
	TerminalCapabilitySet    *capabilitySet
	OpenLogicalChannel       *openChannel
	CloseLogicalChannel      *closeChannel
	RequestChannelClose      *requestClose
	_                        [2]per.Rest
	RequestMode              *requestMode
	RoundTripDelayRequest    *sequenced
	_                        per.Rest
	_                        per.Ellipsis
}

type response struct {
	per.Choice
	_                              per.Rest
	MasterSlaveDeterminationAck    *masterSlaveAck
	MasterSlaveDeterminationReject *masterSlaveReject
	TerminalCapabilitySetAck       *sequenced
	TerminalCapabilitySetReject    *capabilitiesReject
	OpenLogicalChannelAck          *openChannelAck
	OpenLogicalChannelReject       *openChannelReject
	CloseLogicalChannelAck         *numbered
	RequestChannelCloseAck         *numbered
	_                              [5]per.Rest
	RequestModeAck                 *requestModeAck
	RequestModeReject              *requestModeReject
	RoundTripDelayResponse         *sequenced
	_                              [2]per.Rest
	_                              per.Ellipsis
}

type command struct {
	per.Choice
	_                         [2]per.Rest
	SendTerminalCapabilitySet *sendCapabilities
	_                         [2]per.Rest
	EndSessionCommand         *endSession
	_                         per.Rest
	_                         per.Ellipsis
}

type indication struct {
	per.Choice
	_                     per.Rest
	FunctionNotUnderstood *per.Rest
	_                     [11]per.Rest
	UserInput             *userInput
	_                     per.Ellipsis
	_                     [4]per.Skipped
	FunctionNotSupported  *notSupported
}

// sequenced is a message whose root holds only a sequence number.
type sequenced struct {
	SequenceNumber uint8
	_              per.Ellipsis
}

// numbered is a message whose root holds only a channel number.
type numbered struct {
	ForwardLogicalChannelNumber uint16 `per:"1..65535"`
	_                           per.Ellipsis
}

type masterSlave struct {
	TerminalType              uint8
	StatusDeterminationNumber uint32 `per:"0..16777215"`
	_                         per.Ellipsis
}

type masterSlaveAck struct {
	Decision struct {
		per.Choice
		Master, Slave *per.Null
	}
	_ per.Ellipsis
}

type masterSlaveReject struct {
	Cause struct {
		per.Choice
		_ per.Null
		_ per.Ellipsis
	}
	_ per.Ellipsis
}

type capabilitiesReject struct {
	SequenceNumber uint8
	Cause          struct {
		per.Choice
		_ [3]per.Null
		_ per.Rest
		_ per.Ellipsis
	}
	_ per.Ellipsis
}

type sendCapabilities struct {
	per.Choice
	_              per.Rest
	GenericRequest *per.Null
	_              per.Ellipsis
}

type endSession struct {
	per.Choice
	_          per.Rest
	Disconnect *per.Null
	_          per.Rest
	_          per.Ellipsis
}

type notSupported struct {
	Cause            oneOf3
	ReturnedFunction []byte `per:"optional"`
	_                per.Ellipsis
}

// unknownFunction is an alternative of the cause in FunctionNotSupported.
const unknownFunction = 2

type userInput struct {
	per.Choice
	_                    per.Rest
	Alphanumeric         *[]byte
	_                    per.Ellipsis
	_                    per.Skipped
	Signal               *userSignal
	_                    per.Skipped
	ExtendedAlphanumeric *struct {
		Alphanumeric         []byte
		RTPPayloadIndication *per.Null
		_                    per.Ellipsis
	}
}

type userSignal struct {
	SignalType string  `per:"1..1"`
	Duration   *uint16 `per:"1..65535"`
	RTP        *struct {
		Timestamp, ExpirationTime *uint32
		LogicalChannelNumber      uint16 `per:"1..65535"`
		_                         per.Ellipsis
	}
	_ per.Ellipsis
}

type openChannel struct {
	ForwardLogicalChannelNumber     uint16 `per:"1..65535"`
	ForwardLogicalChannelParameters forwardParameters
	ReverseLogicalChannelParameters *reverseParameters
	_                               per.Ellipsis
}

// forwardParameters omits the multiplex parameters of H.222, H.223 and V.76. We never accept a channel that uses them,
// so the rest of such a message does not need to be decoded.
type forwardParameters struct {
	PortNumber          *uint16
	DataType            dataType
	MultiplexParameters struct {
		per.Choice
		_                             [3]per.Rest
		_                             per.Ellipsis
		H2250LogicalChannelParameters *channelParameters
		None                          *per.Null
	}
	_ per.Ellipsis
}

type reverseParameters struct {
	DataType            dataType
	MultiplexParameters *reverseMultiplex
	_                   per.Ellipsis
}

type reverseMultiplex struct {
	per.Choice
	_                             [2]per.Rest
	_                             per.Ellipsis
	H2250LogicalChannelParameters *channelParameters
}

type dataType struct {
	per.Choice
	NonStandard    *controlNonStandard
	NullData       *per.Null
	VideoData      *videoCapability
	AudioData      *audioCapability
	Data           *dataCapability
	EncryptionData *encryptionMode
	_              per.Ellipsis
}

type encryptionMode struct {
	per.Choice
	NonStandard *controlNonStandard
	_           per.Null
	_           per.Ellipsis
}

type channelParameters struct {
	NonStandard                    []controlNonStandard `per:"optional"`
	SessionID                      uint8
	AssociatedSessionID            *uint8 `per:"1..255"`
	MediaChannel                   *mediaAddress
	MediaGuaranteedDelivery        *bool
	MediaControlChannel            *mediaAddress
	MediaControlGuaranteedDelivery *bool
	SilenceSuppression             *bool
	Destination                    *struct {
		MCUNumber, TerminalNumber uint8 `per:"0..192"`
		_                         per.Ellipsis
	}
	DynamicRTPPayloadType *uint8 `per:"96..127"`
	MediaPacketization    *struct {
		per.Choice
		_ per.Null
		_ per.Ellipsis
	}
	_ per.Ellipsis
}

type openChannelAck struct {
	ForwardLogicalChannelNumber     uint16 `per:"1..65535"`
	ReverseLogicalChannelParameters *struct {
		ReverseLogicalChannelNumber uint16 `per:"1..65535"`
		PortNumber                  *uint16
		MultiplexParameters         *struct {
			per.Choice
			_ per.Rest
			_ per.Ellipsis
		}
		_ per.Ellipsis
	}
	_                             per.Ellipsis
	_                             per.Skipped
	ForwardMultiplexAckParameters *ackMultiplex
}

type ackMultiplex struct {
	per.Choice
	H2250LogicalChannelAckParameters *ackParameters
	_                                per.Ellipsis
}

type ackParameters struct {
	NonStandard                       []controlNonStandard `per:"optional"`
	SessionID                         *uint8               `per:"1..255"`
	MediaChannel, MediaControlChannel *mediaAddress
	DynamicRTPPayloadType             *uint8 `per:"96..127"`
	_                                 per.Ellipsis
	FlowControlToZero                 bool
}

type openChannelReject struct {
	ForwardLogicalChannelNumber uint16 `per:"1..65535"`
	Cause                       oneOf6
	_                           per.Ellipsis
}

// Alternatives of the cause in OpenLogicalChannelReject.
const (
	dataTypeNotSupported = 2
	masterSlaveConflict  = 10
)

type closeChannel struct {
	ForwardLogicalChannelNumber uint16 `per:"1..65535"`
	Source                      struct {
		per.Choice
		_ [2]per.Null
	}
	_      per.Ellipsis
	Reason oneOf3
}

type requestClose struct {
	ForwardLogicalChannelNumber uint16 `per:"1..65535"`
	_                           per.Ellipsis
	_                           per.Skipped
	Reason                      oneOf4
}

// mediaAddress is the TransportAddress of H.245, which differs from the type with the same name in H.225.0.
type mediaAddress struct {
	per.Choice
	UnicastAddress   *unicastAddress
	MulticastAddress *struct {
		per.Choice
		IPAddress  *mediaIP4
		IP6Address *mediaIP6
		_          per.Ellipsis
	}
	_ per.Ellipsis
}

type unicastAddress struct {
	per.Choice
	IPAddress  *mediaIP4
	IPXAddress *struct {
		Node           [6]byte
		Netnum         [4]byte
		TSAPIdentifier [2]byte
		_              per.Ellipsis
	}
	IP6Address           *mediaIP6
	NetBios              *[16]byte
	IPSourceRouteAddress *struct {
		Routing struct {
			per.Choice
			_ [2]per.Null
		}
		Network        [4]byte
		TSAPIdentifier uint16
		Route          [][4]byte
		_              per.Ellipsis
	}
	_ per.Ellipsis
}

type mediaIP4 struct {
	Network        [4]byte
	TSAPIdentifier uint16
	_              per.Ellipsis
}

type mediaIP6 struct {
	Network        [16]byte
	TSAPIdentifier uint16
	_              per.Ellipsis
}

// controlNonStandard is the NonStandardParameter of H.245. Unlike the H.225.0 type, it has no extension markers.
type controlNonStandard struct {
	NonStandardIdentifier struct {
		per.Choice
		Object          *per.OID
		H221NonStandard *struct {
			T35CountryCode, T35Extension uint8
			ManufacturerCode             uint16
		}
	}
	Data []byte
}
