package sip

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// NextHop returns the URI to which the dialog's requests are sent. This is the first entry of the route set or, if that
// is empty, the remote target (RFC 3261 section 12.2.1.1).
func (d *Dialog) NextHop() string {
	if d.Routes == "" {
		return d.RemoteTarget
	}
	first, err := ParseAddress(appendList(nil, d.Routes, 1)[0])
	if err != nil {
		return d.RemoteTarget
	}
	return first.URI.String()
}

// leadsTo reports whether the next hop can be reached over the connection that carried the peer's last message. For
// example, it returns false if the connection leads to a proxy that forwarded the INVITE without Record-Route. That
// proxy would not deliver later requests of the dialog.
func (d *Dialog) leadsTo(hop Peer) bool {
	return hop.Transport == d.Transport && (hop.Addr == d.Peer || hop.Addr == d.Listens)
}

// listensAt returns the address at which the sender of a request accepts connections: the sent-by of its Via or, if
// that is a host name, the source address with the Via's port.
func listensAt(sentBy string, from Peer) netip.AddrPort {
	if !from.Transport.Stream() {
		return netip.AddrPort{}
	}
	usual := from.Transport.defaultPort()
	host, port := splitHostPort(sentBy)
	if at, ok := hostPort(host, port, usual); ok {
		return at
	}
	at, _ := hostPort(from.Addr.Addr().String(), max(port, 0), usual)
	return at
}

// nameIn returns the host and port of our Contact URI if the host is a domain name, or "" if it is an IP address. The
// result is used in Via, because a peer that knows us by a domain name expects that name in both Contact and Via.
func nameIn(contact string) string {
	at := strings.TrimPrefix(contact[strings.LastIndexByte(contact, '@')+1:], "sip:")
	if end := strings.IndexAny(at, ";?>"); end >= 0 {
		at = at[:end]
	}
	host, _ := splitHostPort(at)
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return ""
	}
	return at
}

// NamedHop returns the host name and transport to use in the DNS lookup of a next hop (RFC 3263 section 4). The name
// includes the port if the URI has one, and is empty if no lookup is needed. The second argument is the transport that
// the dialog uses. For an IP literal, NamedHop does not allocate.
func NamedHop(uri string, dialog Transport) (name string, by Transport) {
	_, at, _ := strings.Cut(uri, ":")
	at, _, _ = strings.Cut(at[strings.LastIndexByte(at, '@')+1:], ";")
	if strings.HasPrefix(at, "[") || strings.Trim(at, "0123456789.:") == "" || dialog == WS || dialog == WSS {
		return "", 0
	}
	u, err := ParseURI(uri)
	if err != nil || u.Host == "" || strings.HasSuffix(u.Host, ".invalid") { // RFC 7118 appendix B.1
		return "", 0
	}
	name = strings.ToLower(u.Host)
	if u.Port != 0 {
		name += ":" + strconv.Itoa(u.Port)
	}
	return name, u.reachedBy(dialog)
}

// reachedBy returns the transport to use for sending a dialog's requests to u. A dialog over TLS or H323 keeps its
// transport, whatever the URI says.
func (u URI) reachedBy(dialog Transport) Transport {
	switch t, named := ParseTransport(u.Transport()); {
	case dialog == H323:
	case u.Scheme == "sips" || dialog == TLS:
		return TLS
	case named && t != WS && t != WSS && t != H323:
		return t
	}
	return dialog
}

// HopOf returns the URI that a received message sets as its dialog's next hop: the nearest Record-Route or, if there is
// none, the Contact.
func HopOf(headers Headers, response bool) string {
	hop := headers.Get("Contact")
	if headers.Get("Record-Route") != "" {
		routes := splitList(headers.All("Record-Route"))
		if response {
			slices.Reverse(routes)
		}
		hop = cmp.Or(routes...)
	}
	_, uri, _, _ := splitAddress(hop)
	return uri
}

// LiteralHost returns the address of a URI whose host is an IP literal. It returns false for any other URI.
func LiteralHost(uri string) (netip.AddrPort, bool) {
	u, err := ParseURI(uri)
	if err != nil {
		return netip.AddrPort{}, false
	}
	at, ok := u.AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port()), ok
}
