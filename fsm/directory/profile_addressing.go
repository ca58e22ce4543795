package directory

import (
	"tandem/fsm/schema"
)

// Addressing holds the settings that choose the addresses and ports of the SIP messages to a device.
type Addressing struct {
	LocalPort uint16 // our UDP port for the gateway; 0 means the usual SIP port
	ReplyTo   ReplyAddress
	RequestTo RequestAddress
}

// ReplyAddress says where responses over UDP are sent.
type ReplyAddress uint8

// The values of ReplyAddress.
const (
	ReplyAuto    ReplyAddress = iota // the source address, with the source port if Via has rport (RFC 3581)
	ReplySource                      // the source address and port
	ReplyViaPort                     // the source address, with the port in Via
	ReplyVia                         // the address and port in Via, if that address belongs to the gateway
)

// RequestAddress says where in-dialog requests are sent.
type RequestAddress uint8

// The values of RequestAddress. The next hop is the first Record-Route or, if there is none, the Contact.
const (
	RequestAuto        RequestAddress = iota // the next hop, unless it seems to be behind NAT
	RequestSource                            // the source address and port of the device's latest message
	RequestContactPort                       // that source address, with the port of the next hop
	RequestContact                           // the next hop, if it is public or belongs to the gateway
)

var (
	replyAddress = schema.Enum[ReplyAddress]("auto", "source", "via-port", "via").
			Captioned("Automatic", "Source address and port", "Source address, port in Via", "Address and port in Via")
	requestAddress = schema.Enum[RequestAddress]("auto", "source", "contact-port", "contact").
			Captioned("Automatic", "Source address and port", "Source address, port in Contact", "Address and port in Contact")
)

func (a *Addressing) describe(d *schema.Description) {
	d.Group("SIP signalling")
	schema.Add(d, 170, "local_port", &a.LocalPort, portNumber,
		"An additional UDP port on which all service addresses accept SIP. Calls, registrations and health checks to a "+
			"routing gateway are sent from this port. The port must be outside the range of media ports").
		Label("Local SIP port").Example("5080").Default("the usual SIP port").For("mapping routing").NotFor(roleH323)
	schema.Add(d, 171, "reply_to", &a.ReplyTo, replyAddress,
		"Where responses go when a request arrives over UDP from one of the gateway's IP addresses. The value \"auto\" uses the "+
			"source port if the Via header has the rport parameter, and otherwise the port in Via").
		Label("Send responses to").Default("auto").For("mapping routing").NotFor(roleH323)
	schema.Add(d, 172, "request_to", &a.RequestTo, requestAddress,
		"Where requests within a call, such as BYE, are sent. The value \"auto\" uses the Contact header, unless the device seems to be behind NAT").
		Label("Send requests to").Default("auto").For("mapping routing").NotFor(roleH323)
}
