package pdu

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"tandem/sip/h323/internal/per"
)

// RASKind is the type of a RAS message. The values are the alternatives of RasMessage.
type RASKind uint8

// The RAS messages, by the abbreviations of H.225.0 section 7.7. Each of the first seven requests is followed by its
// confirmation and its rejection.
const (
	GRQ RASKind = iota // gatekeeper discovery
	GCF
	GRJ
	RRQ // registration
	RCF
	RRJ
	URQ // unregistration
	UCF
	URJ
	ARQ // admission of a call
	ACF
	ARJ
	BRQ // change of bandwidth
	BCF
	BRJ
	DRQ // disengage, at the end of a call
	DCF
	DRJ
	LRQ // location; only the kind of these three messages is decoded
	LCF
	LRJ
	IRQ            // request for information
	IRR            // information about an endpoint and its calls
	NonStandardRAS // only the kind is decoded
	XRS            // a request was not understood
	RIP            // a request is in progress
	RAI            // resources available
	RAC            // confirms an RAI
	IACK           // confirms an IRR
)

var rasNames = strings.Fields("GRQ GCF GRJ RRQ RCF RRJ URQ UCF URJ ARQ ACF ARJ BRQ BCF BRJ DRQ DCF DRJ LRQ LCF LRJ " +
	"IRQ IRR NonStandard XRS RIP RAI RAC IACK")

// String returns the abbreviation of the message, such as "RRQ".
func (k RASKind) String() string { return nameOf(rasNames, int(k)) }

// rejectReasons holds the names of the reasons of each rejection, in the order of their alternatives.
var rejectReasons = map[RASKind][]string{
	GRJ: strings.Fields("resourceUnavailable terminalExcluded invalidRevision undefinedReason securityDenial " +
		"genericDataReason neededFeatureNotSupported securityError"),
	RRJ: strings.Fields("discoveryRequired invalidRevision invalidCallSignalAddress invalidRASAddress duplicateAlias " +
		"invalidTerminalType undefinedReason transportNotSupported transportQOSNotSupported resourceUnavailable invalidAlias " +
		"securityDenial fullRegistrationRequired additiveRegistrationNotSupported invalidTerminalAliases genericDataReason " +
		"neededFeatureNotSupported securityError registerWithAssignedGK"),
	URJ: strings.Fields("notCurrentlyRegistered callInProgress undefinedReason permissionDenied securityDenial securityError"),
	ARJ: strings.Fields("calledPartyNotRegistered invalidPermission requestDenied undefinedReason callerNotRegistered " +
		"routeCallToGatekeeper invalidEndpointIdentifier resourceUnavailable securityDenial qosControlNotSupported " +
		"incompleteAddress aliasesInconsistent routeCallToSCN exceedsCallCapacity collectDestination collectPIN " +
		"genericDataReason neededFeatureNotSupported securityErrors securityDHmismatch noRouteToDestination " +
		"unallocatedNumber registerWithAssignedGK"),
	BRJ: strings.Fields("notBound invalidConferenceID invalidPermission insufficientResources invalidRevision " +
		"undefinedReason securityDenial securityError"),
	DRJ: strings.Fields("notRegistered requestToDropOther securityDenial securityError"),
}

// MaxRASItems limits each of the lists that are decoded from a RAS message: aliases, addresses and tokens.
const MaxRASItems = 16

// maxProduct is the length of the longest description of a product, in characters.
const maxProduct = 60

// RAS is one RAS message. Encoding ignores the fields that the kind of the message does not have.
type RAS struct {
	Kind     RASKind
	Sequence uint16 // 1 to 65535; a response repeats the number of its request
	Reason   string // the name that H.225.0 gives to the reason of a rejection, such as "securityDenial"

	Gatekeeper string           // the gatekeeper identifier
	Endpoint   string           // the endpoint identifier, which the gatekeeper assigns in RCF
	Aliases    []string         // the endpoint's H.323 IDs and numbers; in ARQ, the caller's aliases
	Product    string           // the product and version in an RRQ; it is not encoded
	Address    netip.AddrPort   // the sender's RAS address
	Signalling []netip.AddrPort // the sender's call signalling addresses
	Alternates []netip.AddrPort // further RAS addresses of the gatekeeper that need no new registration, in RCF
	Lifetime   uint32           // the time to live of a registration in seconds, or 0 for none
	KeepAlive  bool             // the RRQ only renews a registration

	CallID, ConferenceID GUID
	Reference            uint16 // the call reference; an IRR describes this call unless the reference is 0
	Answering            bool   // the sender is the callee
	Called               string // the called number, in ARQ
	Source, Destination  netip.AddrPort
	Bandwidth            uint32 // in units of 100 bit/s, for both directions together
	Access               []byte // the value for [Grant.Tokens], in ACF

	Delay        uint16 // the time in milliseconds within which the response will follow, in RIP
	NeedResponse bool   // the IRR must be confirmed

	Methods []Method // the methods that a GRQ offers, or the method that a GCF selects
	Tokens  []Token  // the tokens of known methods
}

// DecodeRAS decodes a RAS datagram. The result points into payload. A message of an unknown kind is not an error, and
// has only its Kind. Every error wraps [ErrMalformed].
func DecodeRAS(payload []byte) (*RAS, error) {
	m, err := rasCodec.Decode(payload)
	if err != nil {
		return nil, malformed("RAS: %v", err)
	}
	r := &RAS{Kind: RASKind(m.Choice)}
	if r.Kind <= IACK {
		for field, v := range m.body(r.Kind).Elem().Fields() {
			if field.IsExported() {
				r.read(field.Name, v)
			}
		}
	}
	if grq := m.GatekeeperRequest; grq != nil {
		r.Methods = methodsOf(grq.AlgorithmOIDs...)
	}
	return r, nil
}

// body returns the pointer to the alternative k.
func (m *rasMessage) body(k RASKind) reflect.Value {
	if k >= RIP {
		k++ // skips the extension marker
	}
	return reflect.ValueOf(m).Elem().Field(int(k) + 1)
}

// read stores one field of a message. The standard gives a field the same name in all messages, so the name says where
// the value belongs.
func (r *RAS) read(name string, v reflect.Value) {
	if v = reflect.Indirect(v); !v.IsValid() {
		return
	}
	switch name {
	case "RejectReason":
		r.Reason = nameOf(rejectReasons[r.Kind], int(v.Field(0).Int()))
	case "DestinationInfo":
		r.Called = firstNumber(v.Interface().([]alias)).Digits
	case "EndpointAlias", "TerminalAlias", "SrcInfo":
		for _, a := range v.Interface().([]alias) {
			if text := a.text(); text != "" && len(r.Aliases) < MaxRASItems {
				r.Aliases = append(r.Aliases, text)
			}
		}
	case "EndpointVendor":
		product := v.Interface().(vendor)
		r.Product = printable(string(product.ProductID)+" "+string(product.VersionID), maxProduct)
	case "RASAddress":
		r.Address = firstAddress(v)
	case "SrcCallSignalAddress":
		r.Source = firstAddress(v)
	case "DestCallSignalAddress":
		r.Destination = firstAddress(v)
	case "CallSignalAddress":
		r.Signalling = addresses(v.Interface().([]transportAddress))
	case "AlternateGatekeeper":
		for _, a := range v.Interface().([]alternateGatekeeper) {
			if at := a.RASAddress.addrPort(); at.IsValid() && !a.NeedToRegister && len(r.Alternates) < MaxRASItems {
				r.Alternates = append(r.Alternates, at)
			}
		}
	case "CallIdentifier":
		r.CallID = v.Interface().(callIdentifier).GUID
	case "PerCallInfo":
		if calls := v.Interface().([]callInfo); len(calls) > 0 {
			r.Reference, r.CallID = calls[0].CallReferenceValue, calls[0].CallIdentifier.GUID
		}
	case "AlgorithmOID":
		r.Methods = methodsOf(v.Interface().(per.OID))
	case "Tokens", "CryptoTokens":
		r.readTokens(v.Interface())
	default:
		if flat := r.plain(name); flat.IsValid() {
			flat.Set(v.Convert(flat.Type()))
		}
	}
}

// plain returns the field of r that stores the named ASN.1 field without conversion. If r has no such field, plain
// returns the zero reflect.Value.
func (r *RAS) plain(name string) reflect.Value {
	var p any
	switch name {
	case "RequestSeqNum":
		p = &r.Sequence
	case "GatekeeperIdentifier":
		p = &r.Gatekeeper
	case "EndpointIdentifier":
		p = &r.Endpoint
	case "TimeToLive":
		p = &r.Lifetime
	case "KeepAlive":
		p = &r.KeepAlive
	case "ConferenceID":
		p = &r.ConferenceID
	case "CallReferenceValue":
		p = &r.Reference
	case "AnswerCall", "AnsweredCall":
		p = &r.Answering
	case "BandWidth":
		p = &r.Bandwidth
	case "Delay":
		p = &r.Delay
	case "NeedResponse":
		p = &r.NeedResponse
	}
	return reflect.Indirect(reflect.ValueOf(p))
}

// Encode returns the datagram. It returns an error if the kind cannot be sent, the reason does not belong to the kind,
// or a mandatory value is missing or out of range.
func (r *RAS) Encode() ([]byte, error) {
	if r.Kind > IACK {
		return nil, fmt.Errorf("encode RAS message %v: this kind of message cannot be sent", r.Kind)
	}
	var m rasMessage
	body := m.body(r.Kind)
	body.Set(reflect.New(body.Type().Elem()))
	for field, v := range body.Elem().Fields() {
		if field.Name == "RejectReason" {
			v.Field(0).SetInt(int64(slices.Index(rejectReasons[r.Kind], r.Reason)))
		} else if value := r.value(field.Name, v.Type()); value != nil {
			assign(v, reflect.ValueOf(value))
		}
	}
	data, err := rasCodec.Encode(&m)
	if err != nil {
		return nil, fmt.Errorf("encode %v: %w", r.Kind, err)
	}
	return data, nil
}

// assign sets a field of a message. An optional field stays absent if the value is zero.
func assign(field, v reflect.Value) {
	if v = reflect.Indirect(v); !v.IsValid() || v.IsZero() {
		return
	}
	switch {
	case field.Kind() == reflect.Pointer:
		field.Set(reflect.New(field.Type().Elem()))
		field = field.Elem()
	case field.Kind() == reflect.Slice && v.Kind() != reflect.Slice:
		field.Set(reflect.MakeSlice(field.Type(), 1, 1))
		field = field.Index(0)
	}
	field.Set(v.Convert(field.Type()))
}

// value returns the value for a field of a message, or nil. It is the counterpart of read.
func (r *RAS) value(name string, t reflect.Type) any {
	switch name {
	case "ProtocolIdentifier":
		return h225Version
	case "EndpointType", "TerminalType":
		return ownEndpoint()
	case "EndpointVendor":
		return ownVendor()
	case "DiscoveryComplete", "WillRespondToIRR":
		return true
	case "CallModel":
		return oneOf2{Choice: gatekeeperRouted}
	case "DisengageReason":
		return oneOf3{Choice: normalDrop}
	case "DestinationInfo":
		return newAliases("", Number{Digits: r.Called})
	case "EndpointAlias", "TerminalAlias", "SrcInfo":
		return convert(r.Aliases, newAlias)
	case "RASAddress":
		return newTransportAddress(r.Address)
	case "SrcCallSignalAddress":
		return newTransportAddress(r.Source)
	case "DestCallSignalAddress":
		return newTransportAddress(r.Destination)
	case "CallSignalAddress":
		return convert(r.Signalling, func(a netip.AddrPort) transportAddress { return orZero(newTransportAddress(a)) })
	case "AlternateGatekeeper":
		return convert(r.Alternates, func(a netip.AddrPort) alternateGatekeeper {
			return alternateGatekeeper{RASAddress: orZero(newTransportAddress(a)), GatekeeperIdentifier: orNil(per.BMP(r.Gatekeeper))}
		})
	case "CallIdentifier":
		return callIdentifier{GUID: r.CallID}
	case "PerCallInfo":
		if r.Reference == 0 {
			return nil
		}
		return callInfo{CallReferenceValue: r.Reference, ConferenceID: r.ConferenceID, CallIdentifier: callIdentifier{GUID: r.CallID}, BandWidth: r.Bandwidth}
	}
	if flat := r.plain(name); flat.IsValid() {
		return flat.Interface()
	}
	return r.securityValue(name, t)
}

// newAlias returns a number as dialledDigits, and any other text as an H.323 ID.
func newAlias(text string) alias {
	if consistsOf(text, numberAlphabet) {
		return alias{DialledDigits: new(per.Digits(text))}
	}
	return alias{H323ID: new(per.BMP(text))}
}

// text returns the alias as an H.323 ID or a number, or "" for any other kind of alias. It removes the terminating zero
// that some endpoints add to an H.323 ID.
func (a alias) text() string {
	if a.H323ID != nil {
		return strings.TrimRight(string(*a.H323ID), "\x00")
	}
	return firstNumber([]alias{a}).Digits
}

// firstAddress returns the first IP address in a field that holds one transport address or a list of them.
func firstAddress(v reflect.Value) netip.AddrPort {
	list, ok := v.Interface().([]transportAddress)
	if !ok {
		list = []transportAddress{v.Interface().(transportAddress)}
	}
	return append(addresses(list), netip.AddrPort{})[0]
}

func addresses(list []transportAddress) (all []netip.AddrPort) {
	for i := range list {
		if a := list[i].addrPort(); a.IsValid() && len(all) < MaxRASItems {
			all = append(all, a)
		}
	}
	return all
}

func convert[From, To any](list []From, f func(From) To) (all []To) {
	for _, v := range list {
		all = append(all, f(v))
	}
	return all
}
