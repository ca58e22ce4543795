package sip

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// NextHop returns the URI that decides where requests of the dialog go: the first of
// the route set, else the remote target (RFC 3261 section 12.2.1.1).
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

// leadsTo reports that the connection which the peer's last message came on ends at a
// next hop: it need not be dialled. A proxy that has only brought the INVITE ends at
// another one, and what we sent there would be lost.
func (d *Dialog) leadsTo(hop Peer) bool {
	return hop.Transport == d.Transport && (hop.Addr == d.Peer || hop.Addr == d.Listens)
}

// listensAt is where the sender of a request takes connections: what its Via says, or
// the port of it at the address that it came from, where that is a name.
func listensAt(sentBy string, from Peer) netip.AddrPort {
	if !from.Transport.Stream() {
		return netip.AddrPort{}
	}
	usual := 5060
	if from.Transport == TLS {
		usual = 5061 // RFC 3261 section 18.1.1
	}
	host, port := splitHostPort(sentBy)
	if at, ok := hostPort(host, port, usual); ok {
		return at
	}
	at, _ := hostPort(from.Addr.Addr().String(), max(port, 0), usual)
	return at
}

// nameIn returns host and port of a Contact of ours if the host is a name, for the Via beside
// it: a peer that knows us by a name wants to see it in both.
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

// NamedHop returns the host name of a next hop, with its port if it has one, and the
// transport that it is reached by in a dialog over another: what RFC 3263 section 4 looks
// up. The name is empty where there is nothing to look up, and for an address that
// costs no allocation.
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
	if name = strings.ToLower(u.Host); u.Port != 0 {
		name += ":" + strconv.Itoa(u.Port)
	}
	return name, u.reachedBy(dialog)
}

// reachedBy is the transport to a next hop of a dialog. What came encrypted goes on so,
// whatever the URI says.
func (u URI) reachedBy(dialog Transport) Transport {
	switch t, named := ParseTransport(u.Transport()); {
	case u.Scheme == "sips" || dialog == TLS:
		return TLS
	case named && t != WS && t != WSS:
		return t
	}
	return dialog
}

// HopOf returns the URI that becomes the next hop of a dialog that a received message
// makes or refreshes: the nearest Record-Route, else the Contact.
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
