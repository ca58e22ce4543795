package pdu

import "tandem/sip/h323/internal/per"

// This file holds the RAS messages of H.225.0 Annex H.

var (
	rasCodec   = per.Compile[rasMessage]()
	tokenCodec = per.Compile[clearToken]()
)

type rasMessage struct {
	per.Choice
	GatekeeperRequest                                *gatekeeperRequest
	GatekeeperConfirm                                *gatekeeperConfirm
	GatekeeperReject                                 *gatekeeperReject
	RegistrationRequest                              *registrationRequest
	RegistrationConfirm                              *registrationConfirm
	RegistrationReject                               *registrationReject
	UnregistrationRequest                            *unregistrationRequest
	UnregistrationConfirm                            *plainConfirm
	UnregistrationReject                             *plainReject[oneOf3]
	AdmissionRequest                                 *admissionRequest
	AdmissionConfirm                                 *admissionConfirm
	AdmissionReject                                  *plainReject[oneOf8]
	BandwidthRequest                                 *bandwidthRequest
	BandwidthConfirm                                 *bandwidthConfirm
	BandwidthReject                                  *bandwidthReject
	DisengageRequest                                 *disengageRequest
	DisengageConfirm                                 *plainConfirm
	DisengageReject                                  *plainReject[oneOf2]
	LocationRequest, LocationConfirm, LocationReject *per.Rest
	InfoRequest                                      *infoRequest
	InfoRequestResponse                              *infoResponse
	NonStandardMessage                               *per.Rest
	UnknownMessageResponse                           *struct {
		RequestSeqNum uint16 `per:"1..65535"`
		_             per.Ellipsis
	}
	_                          per.Ellipsis
	RequestInProgress          *requestInProgress
	ResourcesAvailableIndicate *resourcesIndicate
	ResourcesAvailableConfirm  *resourcesConfirm
	InfoRequestAck             *infoAck
}

type oneOf8 struct {
	per.Choice
	_ [8]per.Null
	_ per.Ellipsis
}

type gatekeeperRequest struct {
	RequestSeqNum            uint16 `per:"1..65535"`
	ProtocolIdentifier       per.OID
	NonStandardData          *nonStandard
	RASAddress               transportAddress
	EndpointType             endpointType
	GatekeeperIdentifier     *per.BMP `per:"1..128"`
	CallServices             *qSeriesOptions
	EndpointAlias            []alias `per:"optional"`
	_                        per.Ellipsis
	_                        [3]per.Skipped
	AuthenticationCapability []mechanism `per:"optional"`
	AlgorithmOIDs            []per.OID   `per:"optional"`
}

type gatekeeperConfirm struct {
	RequestSeqNum        uint16 `per:"1..65535"`
	ProtocolIdentifier   per.OID
	NonStandardData      *nonStandard
	GatekeeperIdentifier *per.BMP `per:"1..128"`
	RASAddress           transportAddress
	_                    per.Ellipsis
	_                    per.Skipped
	AuthenticationMode   *mechanism
	_                    [2]per.Skipped
	AlgorithmOID         *per.OID
}

type gatekeeperReject struct {
	RequestSeqNum        uint16 `per:"1..65535"`
	ProtocolIdentifier   per.OID
	NonStandardData      *nonStandard
	GatekeeperIdentifier *per.BMP `per:"1..128"`
	RejectReason         oneOf4
	_                    per.Ellipsis
}

// mechanism is the AuthenticationMechanism of H.235.0.
type mechanism struct {
	per.Choice
	_                 [2]per.Null
	PwdHash           *per.Null
	_                 [3]per.Null
	NonStandard       *tokenNonStandard
	_                 per.Ellipsis
	AuthenticationBES *oneOf2
}

// backEndRadius is an alternative of AuthenticationBES.
const backEndRadius = 1

type registrationRequest struct {
	RequestSeqNum        uint16 `per:"1..65535"`
	ProtocolIdentifier   per.OID
	NonStandardData      *nonStandard
	DiscoveryComplete    bool
	CallSignalAddress    []transportAddress
	RASAddress           []transportAddress
	TerminalType         endpointType
	TerminalAlias        []alias  `per:"optional"`
	GatekeeperIdentifier *per.BMP `per:"1..128"`
	EndpointVendor       vendor
	_                    per.Ellipsis
	_                    per.Skipped
	TimeToLive           *uint32       `per:"1..4294967295"`
	Tokens               []clearToken  `per:"optional"`
	CryptoTokens         []cryptoToken `per:"optional"`
	_                    per.Skipped
	KeepAlive            bool
	EndpointIdentifier   *per.BMP `per:"1..128"`
	WillSupplyUUIEs      bool
	MaintainConnection   bool
}

type registrationConfirm struct {
	RequestSeqNum        uint16 `per:"1..65535"`
	ProtocolIdentifier   per.OID
	NonStandardData      *nonStandard
	CallSignalAddress    []transportAddress
	TerminalAlias        []alias  `per:"optional"`
	GatekeeperIdentifier *per.BMP `per:"1..128"`
	EndpointIdentifier   per.BMP  `per:"1..128"`
	_                    per.Ellipsis
	AlternateGatekeeper  []alternateGatekeeper `per:"optional"`
	TimeToLive           *uint32               `per:"1..4294967295"`
	Tokens               []clearToken          `per:"optional"`
	CryptoTokens         []cryptoToken         `per:"optional"`
	_                    per.Skipped
	WillRespondToIRR     bool
	_                    per.Skipped
	MaintainConnection   bool
}

type alternateGatekeeper struct {
	RASAddress           transportAddress
	GatekeeperIdentifier *per.BMP `per:"1..128"`
	NeedToRegister       bool
	Priority             uint8 `per:"0..127"`
	_                    per.Ellipsis
}

type registrationReject struct {
	RequestSeqNum      uint16 `per:"1..65535"`
	ProtocolIdentifier per.OID
	NonStandardData    *nonStandard
	RejectReason       struct {
		per.Choice
		_              [4]per.Null
		DuplicateAlias *[]alias
		_              [3]per.Null
		_              per.Ellipsis
	}
	GatekeeperIdentifier *per.BMP `per:"1..128"`
	_                    per.Ellipsis
	_                    per.Skipped
	Tokens               []clearToken  `per:"optional"`
	CryptoTokens         []cryptoToken `per:"optional"`
}

type unregistrationRequest struct {
	RequestSeqNum        uint16 `per:"1..65535"`
	CallSignalAddress    []transportAddress
	EndpointAlias        []alias `per:"optional"`
	NonStandardData      *nonStandard
	EndpointIdentifier   *per.BMP `per:"1..128"`
	_                    per.Ellipsis
	_                    per.Skipped
	GatekeeperIdentifier *per.BMP      `per:"1..128"`
	Tokens               []clearToken  `per:"optional"`
	CryptoTokens         []cryptoToken `per:"optional"`
}

// plainConfirm is UnregistrationConfirm or DisengageConfirm.
type plainConfirm struct {
	RequestSeqNum   uint16 `per:"1..65535"`
	NonStandardData *nonStandard
	_               per.Ellipsis
	Tokens          []clearToken  `per:"optional"`
	CryptoTokens    []cryptoToken `per:"optional"`
}

// plainReject is UnregistrationReject, AdmissionReject or DisengageReject.
type plainReject[Reason any] struct {
	RequestSeqNum   uint16 `per:"1..65535"`
	RejectReason    Reason
	NonStandardData *nonStandard
	_               per.Ellipsis
	_               per.Skipped
	Tokens          []clearToken  `per:"optional"`
	CryptoTokens    []cryptoToken `per:"optional"`
}

type admissionRequest struct {
	RequestSeqNum         uint16 `per:"1..65535"`
	CallType              oneOf4
	CallModel             *oneOf2
	EndpointIdentifier    per.BMP `per:"1..128"`
	DestinationInfo       []alias `per:"optional"`
	DestCallSignalAddress *transportAddress
	DestExtraCallInfo     []alias `per:"optional"`
	SrcInfo               []alias
	SrcCallSignalAddress  *transportAddress
	BandWidth             uint32
	CallReferenceValue    uint16
	NonStandardData       *nonStandard
	CallServices          *qSeriesOptions
	ConferenceID          GUID
	ActiveMC              bool
	AnswerCall            bool
	_                     per.Ellipsis
	CanMapAlias           bool
	CallIdentifier        callIdentifier
	_                     [2]per.Skipped
	GatekeeperIdentifier  *per.BMP      `per:"1..128"`
	Tokens                []clearToken  `per:"optional"`
	CryptoTokens          []cryptoToken `per:"optional"`
	_                     [2]per.Skipped
	WillSupplyUUIEs       bool
}

type admissionConfirm struct {
	RequestSeqNum         uint16 `per:"1..65535"`
	BandWidth             uint32
	CallModel             oneOf2
	DestCallSignalAddress transportAddress
	IRRFrequency          *uint16 `per:"1..65535"`
	NonStandardData       *nonStandard
	_                     per.Ellipsis
	_                     [5]per.Skipped
	Tokens                per.Raw
	CryptoTokens          []cryptoToken `per:"optional"`
	_                     [2]per.Skipped
	WillRespondToIRR      bool
	UUIEsRequested        struct {
		Unread [9]bool
		_      per.Ellipsis
	}
}

// gatekeeperRouted is an alternative of CallModel.
const gatekeeperRouted = 1

type bandwidthRequest struct {
	RequestSeqNum        uint16  `per:"1..65535"`
	EndpointIdentifier   per.BMP `per:"1..128"`
	ConferenceID         GUID
	CallReferenceValue   uint16
	CallType             *oneOf4
	BandWidth            uint32
	NonStandardData      *nonStandard
	_                    per.Ellipsis
	CallIdentifier       callIdentifier
	GatekeeperIdentifier *per.BMP      `per:"1..128"`
	Tokens               []clearToken  `per:"optional"`
	CryptoTokens         []cryptoToken `per:"optional"`
	_                    per.Skipped
	AnsweredCall         bool
}

type bandwidthConfirm struct {
	RequestSeqNum   uint16 `per:"1..65535"`
	BandWidth       uint32
	NonStandardData *nonStandard
	_               per.Ellipsis
	Tokens          []clearToken  `per:"optional"`
	CryptoTokens    []cryptoToken `per:"optional"`
}

type bandwidthReject struct {
	RequestSeqNum    uint16 `per:"1..65535"`
	RejectReason     oneOf6
	AllowedBandWidth uint32
	NonStandardData  *nonStandard
	_                per.Ellipsis
	_                per.Skipped
	Tokens           []clearToken  `per:"optional"`
	CryptoTokens     []cryptoToken `per:"optional"`
}

type disengageRequest struct {
	RequestSeqNum        uint16  `per:"1..65535"`
	EndpointIdentifier   per.BMP `per:"1..128"`
	ConferenceID         GUID
	CallReferenceValue   uint16
	DisengageReason      oneOf3
	NonStandardData      *nonStandard
	_                    per.Ellipsis
	CallIdentifier       callIdentifier
	GatekeeperIdentifier *per.BMP      `per:"1..128"`
	Tokens               []clearToken  `per:"optional"`
	CryptoTokens         []cryptoToken `per:"optional"`
	_                    per.Skipped
	AnsweredCall         bool
}

// normalDrop is an alternative of DisengageReason.
const normalDrop = 1

type infoRequest struct {
	RequestSeqNum      uint16 `per:"1..65535"`
	CallReferenceValue uint16
	NonStandardData    *nonStandard
	ReplyAddress       *transportAddress
	_                  per.Ellipsis
	CallIdentifier     callIdentifier
	Tokens             []clearToken  `per:"optional"`
	CryptoTokens       []cryptoToken `per:"optional"`
}

type infoResponse struct {
	NonStandardData    *nonStandard
	RequestSeqNum      uint16 `per:"1..65535"`
	EndpointType       endpointType
	EndpointIdentifier per.BMP `per:"1..128"`
	RASAddress         transportAddress
	CallSignalAddress  []transportAddress
	EndpointAlias      []alias    `per:"optional"`
	PerCallInfo        []callInfo `per:"optional"`
	_                  per.Ellipsis
	Tokens             []clearToken  `per:"optional"`
	CryptoTokens       []cryptoToken `per:"optional"`
	_                  per.Skipped
	NeedResponse       bool
	_                  [2]per.Skipped
	Unsolicited        bool
}

type callInfo struct {
	NonStandardData      *nonStandard
	CallReferenceValue   uint16
	ConferenceID         GUID
	Originator           *bool
	Audio, Video         []rtpSession  `per:"optional"`
	Data                 []channelInfo `per:"optional"`
	H245, CallSignalling channelInfo
	CallType             oneOf4
	BandWidth            uint32
	CallModel            oneOf2
	_                    per.Ellipsis
	CallIdentifier       callIdentifier
	_                    [2]per.Skipped
	SubstituteConfIDs    []GUID
}

type rtpSession struct {
	RTPAddress, RTCPAddress channelInfo
	CName                   []byte
	SSRC                    uint32   `per:"1..4294967295"`
	SessionID               uint8    `per:"1..255"`
	AssociatedSessionIDs    []uint16 `per:"0..0,1..255"`
	_                       per.Ellipsis
}

type channelInfo struct {
	SendAddress, RecvAddress *transportAddress
	_                        per.Ellipsis
}

type infoAck struct {
	RequestSeqNum       uint16 `per:"1..65535"`
	NonStandardData     *nonStandard
	Tokens              []clearToken  `per:"optional"`
	CryptoTokens        []cryptoToken `per:"optional"`
	IntegrityCheckValue *checkValue
	_                   per.Ellipsis
}

type requestInProgress struct {
	RequestSeqNum       uint16 `per:"1..65535"`
	NonStandardData     *nonStandard
	Tokens              []clearToken  `per:"optional"`
	CryptoTokens        []cryptoToken `per:"optional"`
	IntegrityCheckValue *checkValue
	Delay               uint16 `per:"1..65535"`
	_                   per.Ellipsis
}

type resourcesIndicate struct {
	RequestSeqNum        uint16 `per:"1..65535"`
	ProtocolIdentifier   per.OID
	NonStandardData      *nonStandard
	EndpointIdentifier   per.BMP `per:"1..128"`
	Protocols            []supportedProtocol
	AlmostOutOfResources bool
	Tokens               []clearToken  `per:"optional"`
	CryptoTokens         []cryptoToken `per:"optional"`
	IntegrityCheckValue  *checkValue
	_                    per.Ellipsis
}

type resourcesConfirm struct {
	RequestSeqNum       uint16 `per:"1..65535"`
	ProtocolIdentifier  per.OID
	NonStandardData     *nonStandard
	Tokens              []clearToken  `per:"optional"`
	CryptoTokens        []cryptoToken `per:"optional"`
	IntegrityCheckValue *checkValue
	_                   per.Ellipsis
}

type checkValue struct {
	AlgorithmOID per.OID
	ICV          per.Bits
}
