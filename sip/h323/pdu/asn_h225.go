package pdu

import "tandem/sip/h323/internal/per"

// The files asn_*.go declare the ASN.1 types in the notation of package per. A field has the name that the standard
// gives it, so that tests can compare it with an independent decoder. An array named Unread stands for several fields
// whose values are never used. Extension additions are declared up to the last one that is used.
//
// This file holds the call signalling messages of H.225.0 Annex H.

// h225Version is the protocol identifier of H.225.0 version 4.
const h225Version per.OID = "0.0.8.2250.0.4"

var userInformationCodec = per.Compile[userInformation]()

// oneOf2 is an extensible CHOICE whose root has two NULL alternatives. The other oneOf types differ only in the number
// of alternatives.
type oneOf2 struct {
	per.Choice
	_ [2]per.Null
	_ per.Ellipsis
}

type oneOf3 struct {
	per.Choice
	_ [3]per.Null
	_ per.Ellipsis
}

type oneOf4 struct {
	per.Choice
	_ [4]per.Null
	_ per.Ellipsis
}

type oneOf6 struct {
	per.Choice
	_ [6]per.Null
	_ per.Ellipsis
}

type userInformation struct {
	H323UUPDU uuPDU
	UserData  *struct {
		ProtocolDiscriminator uint8
		UserInformation       []byte `per:"1..131"`
		_                     per.Ellipsis
	}
	_ per.Ellipsis
}

type uuPDU struct {
	H323MessageBody                 messageBody
	NonStandardData                 *nonStandard
	_                               per.Ellipsis
	_                               per.Skipped
	H245Tunnelling                  bool
	H245Control                     [][]byte `per:"optional"`
	_                               [3]per.Skipped
	ProvisionalRespToH245Tunnelling *per.Null
}

type messageBody struct {
	per.Choice
	Setup            *setupBody
	CallProceeding   *proceedingBody
	Connect          *connectBody
	Alerting         *alertingBody
	Information      *informationBody
	ReleaseComplete  *releaseBody
	Facility         *facilityBody
	_                per.Ellipsis
	Progress         *progressBody
	Empty            *per.Null
	Status           *statusBody
	StatusInquiry    *statusBody
	SetupAcknowledge *statusBody
	Notify           *statusBody
}

type setupBody struct {
	ProtocolIdentifier      per.OID
	H245Address             *transportAddress
	SourceAddress           []alias `per:"optional"`
	SourceInfo              endpointType
	DestinationAddress      []alias `per:"optional"`
	DestCallSignalAddress   *transportAddress
	DestExtraCallInfo       []alias  `per:"optional"`
	DestExtraCRV            []uint16 `per:"optional"`
	ActiveMC                bool
	ConferenceID            GUID
	ConferenceGoal          oneOf3
	CallServices            *qSeriesOptions
	CallType                oneOf4
	_                       per.Ellipsis
	SourceCallSignalAddress *transportAddress
	_                       per.Skipped
	CallIdentifier          callIdentifier
	_                       per.Skipped
	Tokens                  per.Raw
	_                       per.Skipped
	FastStart               [][]byte `per:"optional"`
	MediaWaitForConnect     bool
	CanOverlapSend          bool
	EndpointIdentifier      *per.BMP `per:"1..128"`
	MultipleCalls           bool
	MaintainConnection      bool
	_                       [2]per.Skipped
	PresentationIndicator   *oneOf3
	_                       [9]per.Skipped
	ParallelH245Control     [][]byte `per:"optional"`
	_                       per.Skipped
	HopCount                *uint8 `per:"1..31"`
}

// presentationRestricted is an alternative of PresentationIndicator.
const presentationRestricted = 1

type proceedingBody struct {
	ProtocolIdentifier per.OID
	DestinationInfo    endpointType
	H245Address        *transportAddress
	_                  per.Ellipsis
	CallIdentifier     callIdentifier
	_                  [3]per.Skipped
	FastStart          [][]byte `per:"optional"`
	MultipleCalls      bool
	MaintainConnection bool
	FastConnectRefused *per.Null
}

type alertingBody struct {
	ProtocolIdentifier per.OID
	DestinationInfo    endpointType
	H245Address        *transportAddress
	_                  per.Ellipsis
	CallIdentifier     callIdentifier
	_                  [3]per.Skipped
	FastStart          [][]byte `per:"optional"`
	MultipleCalls      bool
	MaintainConnection bool
	_                  [3]per.Skipped
	FastConnectRefused *per.Null
}

type connectBody struct {
	ProtocolIdentifier per.OID
	H245Address        *transportAddress
	DestinationInfo    endpointType
	ConferenceID       GUID
	_                  per.Ellipsis
	CallIdentifier     callIdentifier
	_                  [3]per.Skipped
	FastStart          [][]byte `per:"optional"`
	MultipleCalls      bool
	MaintainConnection bool
	_                  [4]per.Skipped
	FastConnectRefused *per.Null
}

type progressBody struct {
	ProtocolIdentifier per.OID
	DestinationInfo    endpointType
	H245Address        *transportAddress
	CallIdentifier     callIdentifier
	H245SecurityMode   *h245Security
	Tokens             []clearToken  `per:"optional"`
	CryptoTokens       []cryptoToken `per:"optional"`
	FastStart          [][]byte      `per:"optional"`
	_                  per.Ellipsis
	MultipleCalls      bool
	MaintainConnection bool
	FastConnectRefused *per.Null
}

type informationBody struct {
	ProtocolIdentifier per.OID
	_                  per.Ellipsis
	CallIdentifier     callIdentifier
}

type releaseBody struct {
	ProtocolIdentifier per.OID
	Reason             *struct {
		per.Choice
		_ [12]per.Null
		_ per.Ellipsis
	}
	_              per.Ellipsis
	CallIdentifier callIdentifier
}

type facilityBody struct {
	ProtocolIdentifier      per.OID
	AlternativeAddress      *transportAddress
	AlternativeAliasAddress []alias `per:"optional"`
	ConferenceID            *GUID
	Reason                  oneOf4
	_                       per.Ellipsis
	CallIdentifier          callIdentifier
	_                       [5]per.Skipped
	H245Address             *transportAddress
	FastStart               [][]byte `per:"optional"`
	MultipleCalls           bool
	MaintainConnection      bool
	FastConnectRefused      *per.Null
}

// Alternatives of FacilityReason. All alternatives before facilityUndefined redirect the call.
const (
	facilityForwarded = 1
	facilityUndefined = 3
	facilityStartH245 = 5
)

// statusBody is the body of Status, Status Enquiry, Setup Acknowledge and Notify.
type statusBody struct {
	ProtocolIdentifier per.OID
	CallIdentifier     callIdentifier
	Tokens             []clearToken  `per:"optional"`
	CryptoTokens       []cryptoToken `per:"optional"`
	_                  per.Ellipsis
}

type callIdentifier struct {
	GUID GUID
	_    per.Ellipsis
}

type transportAddress struct {
	per.Choice
	IPAddress     *ip4Address
	IPSourceRoute *struct {
		IP      [4]byte
		Port    uint16
		Route   [][4]byte
		Routing oneOf2
		_       per.Ellipsis
	}
	IPXAddress *struct {
		Node   [6]byte
		Netnum [4]byte
		Port   [2]byte
	}
	IP6Address         *ip6Address
	NetBios            *[16]byte
	NSAP               *[]byte `per:"1..20"`
	NonStandardAddress *nonStandard
	_                  per.Ellipsis
}

type ip4Address struct {
	IP   [4]byte
	Port uint16
}

type ip6Address struct {
	IP   [16]byte
	Port uint16
	_    per.Ellipsis
}

type alias struct {
	per.Choice
	DialledDigits *per.Digits `per:"1..128"`
	H323ID        *per.BMP    `per:"1..256"`
	_             per.Ellipsis
	_             [3]per.Skipped
	PartyNumber   *partyNumber
}

type partyNumber struct {
	per.Choice
	E164Number *struct {
		PublicTypeOfNumber oneOf6
		PublicNumberDigits per.Digits `per:"1..128"`
	}
	DataPartyNumber  *per.Digits `per:"1..128"`
	TelexPartyNumber *per.Digits `per:"1..128"`
	PrivateNumber    *struct {
		PrivateTypeOfNumber oneOf6
		PrivateNumberDigits per.Digits `per:"1..128"`
	}
	NationalStandardPartyNumber *per.Digits `per:"1..128"`
	_                           per.Ellipsis
}

// internationalNumber is an alternative of PublicTypeOfNumber.
const internationalNumber = 1

type endpointType struct {
	NonStandardData *nonStandard
	Vendor          *vendor
	Gatekeeper      *nodeInfo
	Gateway         *gatewayInfo
	MCU             *nodeInfo
	Terminal        *nodeInfo
	MC              bool
	UndefinedNode   bool
	_               per.Ellipsis
}

// nodeInfo is GatekeeperInfo, McuInfo or TerminalInfo, or the root of a protocol's capabilities, such as H320Caps.
type nodeInfo struct {
	NonStandardData *nonStandard
	_               per.Ellipsis
}

type gatewayInfo struct {
	Protocol        []supportedProtocol `per:"optional"`
	NonStandardData *nonStandard
	_               per.Ellipsis
}

type supportedProtocol struct {
	per.Choice
	NonStandardData                    *nonStandard
	H310, H320, H321, H322, H323, H324 *nodeInfo
	Voice                              *voiceCaps
	T120Only                           *nodeInfo
	_                                  per.Ellipsis
}

type voiceCaps struct {
	NonStandardData   *nonStandard
	_                 per.Ellipsis
	_                 per.Skipped
	SupportedPrefixes []struct {
		NonStandardData *nonStandard
		Prefix          alias
		_               per.Ellipsis
	}
}

type vendor struct {
	Vendor    manufacturer
	ProductID []byte `per:"1..256,optional"`
	VersionID []byte `per:"1..256,optional"`
	_         per.Ellipsis
}

type manufacturer struct {
	T35CountryCode, T35Extension uint8
	ManufacturerCode             uint16
	_                            per.Ellipsis
}

type nonStandard struct {
	NonStandardIdentifier struct {
		per.Choice
		Object          *per.OID
		H221NonStandard *manufacturer
		_               per.Ellipsis
	}
	Data []byte
}

type qSeriesOptions struct {
	Unread   [7]bool
	Q954Info struct {
		Unread [2]bool
		_      per.Ellipsis
	}
	_ per.Ellipsis
}

type h245Security struct {
	per.Choice
	NonStandard *nonStandard
	_           per.Null
	TLS, IPsec  *struct {
		NonStandard *nonStandard
		Unread      [3]struct {
			per.Choice
			NonStandard *nonStandard
			_           [2]per.Null
			_           per.Ellipsis
		}
		_ per.Ellipsis
	}
	_ per.Ellipsis
}
