package directory

import (
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Protocol is the signalling protocol of a gateway, or of one side of a call.
type Protocol uint8

// The signalling protocols.
const (
	SIP Protocol = iota
	H323
	WebSocket // the callee is a voice agent; see [Stream]. No gateway has this value as its setting.
)

// ViaH323 is the transport name of H.323 calls. It takes the place of a SIP transport such as "udp".
const ViaH323 = "h323"

// H323Port is the default TCP port for H.323 call signalling (H.225.0 appendix IV).
const H323Port = 1720

// ProtocolOf returns the protocol to which a transport name belongs.
func ProtocolOf(via string) Protocol {
	switch via {
	case ViaH323:
		return H323
	case ViaWebSocket:
		return WebSocket
	}
	return SIP
}

// String returns "sip", "h323" or "websocket".
func (p Protocol) String() string { return core.EnumName([]string{"sip", "h323", "websocket"}, int(p)) }

// Port returns the protocol's default port.
func (p Protocol) Port() uint16 {
	if p == H323 {
		return H323Port
	}
	return core.SIPPort
}

// Via returns the name of the protocol's default transport.
func (p Protocol) Via() string {
	if p == H323 {
		return ViaH323
	}
	return "udp"
}

// Unreachable returns the status text for a gateway of this protocol that fails its health checks.
func (p Protocol) Unreachable() string {
	if p == H323 {
		return "does not accept H.323 connections"
	}
	return "does not answer OPTIONS"
}

// WireProtocol encodes or decodes a protocol.
func WireProtocol(c *wire.Codec, p *Protocol) { wire.Enum(c, p, WebSocket) }

// H323Options holds the settings that only H.323 gateways have. The zero value suits most gateways.
type H323Options struct {
	SlowStart    bool // open the media channels by H.245 instead of Fast Connect (H.323 section 8.1.7)
	NoTunnelling bool // use a separate TCP connection for H.245 (H.323 section 8.2.1)
	G729         G729Names
}

// G729Names says under which H.245 capability names G.729 is offered. G.729 and its Annex A have the same bit stream,
// but some gateways accept only one of the two names.
type G729Names uint8

// The values of G729Names.
const (
	G729Both G729Names = iota
	G729Plain
	G729AnnexA
)

// roleH323 is the role of gateways whose protocol is H.323.
const roleH323 = "h323"

var (
	protocolName = schema.Enum[Protocol]("sip", "h323").Captioned("SIP", "H.323")
	g729Names    = schema.Enum[G729Names]("both", "g729", "g729a").Captioned("G.729 and G.729A", "Only G.729", "Only G.729A")
)

// gatewayRoles returns the roles of a mapping or routing gateway.
func gatewayRoles(name string) []schema.Role {
	return []schema.Role{{Name: name}, {Name: roleH323, Setting: "protocol", Prefix: "h323"}}
}

func (o *H323Options) describe(d *schema.Description) {
	d.Group("H.323 signalling")
	schema.Add(d, 115, "no_fast_connect", &o.SlowStart, schema.Bool,
		"Negotiate the audio by H.245 (slow start) instead of Fast Connect. Use this if calls with this gateway connect without audio").
		Label("Disable Fast Connect").For(roleH323)
	schema.Add(d, 116, "no_tunnelling", &o.NoTunnelling, schema.Bool,
		"Send H.245 messages on a separate TCP connection instead of inside the call signalling messages").
		Label("Disable H.245 tunnelling").For(roleH323)
	schema.Add(d, 117, "g729_names", &o.G729, g729Names,
		"The names under which G.729 is offered to this gateway. The audio is the same, but some gateways accept only one of the names").
		Label("Offer G.729 as").Default("both").For(roleH323)
}

// checkProtocol rejects the settings of a gateway or phone that cannot work with its protocol.
func checkProtocol(r schema.Record, p Protocol, profile *Profile) core.Outcome {
	if p == SIP {
		if profile.DTMF >= DTMFSignal {
			return core.Invalidf("profile.dtmf", "this method needs H.323; for SIP, choose auto, rtp, info or inband")
		}
		return core.Outcome{}
	}
	for _, f := range schema.Of(r) {
		if f.Except == roleH323 && f.IsSet() && !f.Secret { // a password has no effect without its user name
			return core.Invalidf(f.Path(), "works only with SIP; clear this setting, or set the protocol to sip")
		}
	}
	return core.Outcome{}
}

// over returns the profile adjusted for a leg of the given protocol. The switch handles an H.323 leg as a SIP dialog
// without SRTP. In that dialog, INFO requests represent the DTMF digits of H.245 and Q.931 messages.
func (p Profile) over(protocol Protocol) Profile {
	if protocol == H323 {
		p.SRTP = SRTPOff
		if p.DTMF == DTMFAuto || p.DTMF >= DTMFSignal { // all H.323 devices support H.245; only some support RFC 4733
			p.DTMF = DTMFInfo
		}
	}
	return p
}

// LegProfile returns the profile for calls from this gateway, adjusted for the gateway's protocol.
func (g *MappingGateway) LegProfile() Profile { return g.Profile.over(g.Protocol) }

// Transport returns the name of the transport over which calls are sent to the gateway: "udp", "tcp", "tls",
// [ViaH323] or [ViaWebSocket].
func (g *RoutingGateway) Transport() string {
	if g.Stream.URL != "" {
		return ViaWebSocket
	}
	if g.Via == "" || g.Protocol == H323 {
		return g.Protocol.Via()
	}
	return g.Via
}

// movePorts changes the ports in the gateway's addresses from the default port of the given protocol to the default
// port of the gateway's protocol. This is needed because addresses are parsed before the protocol is known, so an
// address without a port first gets the SIP port.
func (g *RoutingGateway) movePorts(from Protocol) {
	move := func(a core.Addr) core.Addr {
		if a.Port == from.Port() {
			a.Port = g.Protocol.Port()
		}
		return a
	}
	var addrs []core.Addr // a snapshot may share the old slice
	for _, a := range g.Addrs {
		addrs = append(addrs, move(a))
	}
	g.Addrs, g.Check = addrs, move(g.Check)
}
