package sip

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// A phone can be reached only from the service address that holds its flow. The flow is the connection that the phone
// opened, or its NAT binding. If a call is handled at another service address, the endpoint with the flow acts as a
// stateless edge proxy for it (RFC 3261 section 16.11, RFC 5626 section 5). Requests name the flow in a Route header,
// and responses name it in a Via. The proxy keeps no state, so any node that takes over the address can continue.

// Relay configures how an endpoint forwards messages for other endpoints of the cluster. With the zero value it
// forwards nothing.
type Relay struct {
	Key []byte // authenticates flow tokens; the same on all nodes
	// Ours reports whether an address is a service address of the cluster.
	Ours func(netip.Addr) bool
	// Cipher encrypts and authenticates the SIP datagrams that the nodes send to each other. They need protection
	// because they can contain SRTP keys and because a UDP source address can be forged. If Cipher is nil, the
	// datagrams are sent as plain SIP.
	Cipher Cipher
}

// Cipher encrypts and authenticates messages with a key that all nodes share.
type Cipher interface {
	Seal(purpose, message string) string
	Open(purpose, sealed string) (string, error)
}

const (
	// sealedMark is the first byte of an encrypted datagram. It is invalid in UTF-8, so no SIP message starts with it.
	sealedMark    = "\xff"
	sealedPurpose = "sip between nodes"
)

// sibling reports whether messages to a peer must be encrypted. They must be if a cipher is configured and the peer is
// a UDP SIP endpoint of this cluster.
func (e *Endpoint) sibling(p Peer) bool {
	r := &e.cfg.Relay
	return r.Cipher != nil && p.Transport == UDP && r.Ours(p.Addr.Addr().Unmap()) && p.Addr.Port() == e.port()
}

// datagram returns the bytes to send for a message. They are encrypted if the destination is an endpoint of the cluster
// and a cipher is configured.
func (e *Endpoint) datagram(out packet) []byte {
	if !e.sibling(out.dest) {
		return out.raw
	}
	return []byte(sealedMark + e.cfg.Relay.Cipher.Seal(sealedPurpose, string(out.raw)))
}

// unseal decrypts a datagram from another endpoint of the cluster. It returns false if the datagram is forged.
func (e *Endpoint) unseal(raw []byte) ([]byte, bool) {
	sealed, ok := bytes.CutPrefix(raw, []byte(sealedMark))
	if !ok {
		return nil, false
	}
	message, err := e.cfg.Relay.Cipher.Open(sealedPurpose, string(sealed))
	return []byte(message), err == nil
}

// inside reports whether a SIP peer is one of this cluster's own nodes.
func (e *Endpoint) inside(p Peer) bool {
	if r := &e.cfg.Relay; r.Cipher == nil {
		return r.Ours(p.Addr.Addr().Unmap())
	}
	return e.sibling(p)
}

// way is the destination of a forwarded SIP message: a peer and the connection to that peer or, over UDP, our port.
type way struct {
	peer Peer
	conn Conn
}

const (
	wayParam = "flow" // Via parameter that holds the flow token for routing the response
	wayMAC   = 8      // bytes of the MAC; too many to guess over the network
	waySize  = 1 + 16 + 2 + 8
)

// wayNames returns the encoding of flow tokens. It is lower case, because some peers change the case of tokens that
// they echo.
func wayNames() *base32.Encoding {
	return base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
}

// name encodes a forwarding destination as a flow token that is signed with the relay's key. Only endpoints that have
// this key can create or verify such a token.
func (r *Relay) name(w way) string {
	b := make([]byte, 0, waySize+wayMAC)
	ip := w.peer.Addr.Addr().As16()
	b = append(append(b, byte(w.peer.Transport)), ip[:]...)
	b = binary.BigEndian.AppendUint16(b, w.peer.Addr.Port())
	b = binary.BigEndian.AppendUint64(b, uint64(w.conn))
	return wayNames().EncodeToString(append(b, r.mac(b)...))
}

func (r *Relay) mac(b []byte) []byte {
	mac := hmac.New(sha256.New, r.Key)
	mac.Write(b)
	return mac.Sum(nil)[:wayMAC]
}

// parse verifies and decodes a flow token.
func (r *Relay) parse(name string) (w way, ok bool) {
	if len(r.Key) == 0 || len(name) != wayNames().EncodedLen(waySize+wayMAC) {
		return w, false
	}
	b, err := wayNames().DecodeString(strings.ToLower(name))
	if err != nil || !hmac.Equal(r.mac(b[:waySize]), b[waySize:]) || b[0] > byte(lastTransport) {
		return w, false
	}
	w.peer.Transport = Transport(b[0])
	w.peer.Addr = netip.AddrPortFrom(netip.AddrFrom16([16]byte(b[1:17])).Unmap(), binary.BigEndian.Uint16(b[17:19]))
	w.conn = Conn(binary.BigEndian.Uint64(b[19:27]))
	return w, true
}

// Through returns the Route header and the first hop for reaching a phone that is connected to another service address
// of the cluster. The argument "line" is that service address. The SIP endpoints at both addresses must listen on the
// same port. The route is empty if this endpoint is not part of a cluster.
func (e *Endpoint) Through(line netip.Addr, phone Peer, conn Conn) (route string, first Peer) {
	if len(e.cfg.Relay.Key) == 0 {
		return "", first
	}
	at := netip.AddrPortFrom(line, e.port())
	return "<sip:" + e.cfg.Relay.name(way{phone, conn}) + "@" + at.String() + ";lr>", Peer{UDP, at}
}

// Bypass directs a request straight to the peer of its flow, instead of through the service address that has the flow. It
// does nothing if the request's first Route is not a flow token.
func (e *Endpoint) Bypass(req *Request) {
	routes := req.Headers.List("Route")
	for len(routes) > 0 {
		flow, ok := e.flowOf(routes[0])
		if !ok {
			break
		}
		req.Dest, routes = flow.peer, routes[1:]
	}
	req.Headers = slices.DeleteFunc(req.Headers, func(h Header) bool { return h.Name == "Route" })
	for _, route := range routes {
		req.Headers.Add("Route", route)
	}
}

// Self returns the UDP address of the endpoint at the service address ip, for requests that we send to ourselves.
func (e *Endpoint) Self(ip netip.Addr) Peer { return Peer{UDP, netip.AddrPortFrom(ip, e.port())} }

// port returns our UDP port.
func (e *Endpoint) port() uint16 {
	at, err := addrPortOf(e.cfg.Packet.LocalAddr())
	if err != nil {
		return 5060
	}
	return at.Port()
}

// OnlyFlows reports whether every entry in a SIP route set is a flow token that this cluster generated.
func (e *Endpoint) OnlyFlows(routes string) bool {
	for _, route := range splitList([]string{routes}) {
		if _, ok := e.flowOf(route); !ok {
			return false
		}
	}
	return true
}

// flowOf decodes the flow token in a Route value.
func (e *Endpoint) flowOf(route string) (w way, ok bool) {
	a, err := ParseAddress(route)
	if err != nil {
		return w, false
	}
	return e.cfg.Relay.parse(Unescaped(a.URI.User))
}

// routedFlow returns the flow that a request's first Route header identifies, if there is one. A flow is a phone's
// connection to this node.
func (e *Endpoint) routedFlow(req *Request) (flow way, ok bool) {
	routes := req.Headers.List("Route")
	if len(routes) == 0 || len(e.cfg.Relay.Key) == 0 {
		return flow, false
	}
	return e.flowOf(routes[0])
}

// relay proxies a request that is routed to a flow. Requests from our own endpoints go to the phone, and requests from
// the phone go to one of our endpoints.
func (e *Endpoint) relay(req *Request, from arrival, flow way) {
	routes := req.Headers.List("Route")
	for len(routes) > 0 { // recordRoutes adds the flow twice, once for each side
		if again, ok := e.flowOf(routes[0]); !ok || again != flow {
			break
		}
		routes = routes[1:]
	}
	to := flow
	if !e.inside(from.peer) {
		var ok bool
		if to, ok = e.inwards(req.URI, routes); !ok {
			e.stats.Refused.add(403)
			e.answer(req, from, 403)
			return
		}
	}
	if req.MaxForwards == 0 {
		e.stats.Refused.add(483)
		e.answer(req, from, 483)
		return
	}
	out := packet{method: req.Method, dest: to.peer, flow: flowTo(to)}
	if to.conn != 0 && to.peer.Transport != UDP && e.streams.byFlow(out) == nil {
		e.stats.Refused.add(430)
		e.answer(req, from, 430) // RFC 5626 section 5.3.1: the phone's connection is gone
		return
	}
	e.arrived(req, from)
	back := way{from.peer, from.name()}
	if from.conn == nil {
		back.peer = req.replyTo
	}
	out.raw = e.passRequest(req, routes, flow, to, back)
	e.stats.Relayed.Add(1)
	e.transmit(out)
}

// flowTo returns the connection of a forwarding destination, or the zero value if it has none.
func flowTo(w way) flow {
	if w.conn == 0 {
		return flow{}
	}
	return flow{w.peer.Addr, w.conn}
}

// inwards returns the endpoint of our cluster that a phone's request is addressed to. It returns false for any other
// destination, so that we are not an open relay.
func (e *Endpoint) inwards(uri string, routes []string) (to way, ok bool) {
	if len(routes) > 0 {
		a, err := ParseAddress(routes[0])
		if err != nil {
			return to, false
		}
		uri = a.URI.String()
	}
	u, err := ParseURI(uri)
	if err != nil {
		return to, false
	}
	at, ok := u.AddrPort()
	return way{peer: Peer{UDP, at}}, ok && e.inside(Peer{UDP, at})
}

// passRequest encodes a request that we forward as a proxy, in the form in which it is sent to the next hop (RFC 3261
// section 16.6).
func (e *Endpoint) passRequest(req *Request, routes []string, flow, to, back way) []byte {
	b := make([]byte, 0, 2*fixedSize+len(req.URI)+sizeOf(req.From, req.To, req.CallID, req.Headers, req.Body))
	b = append(b, req.Method...)
	b = append(b, ' ')
	b = append(b, req.URI...)
	b = append(b, " SIP/2.0\r\n"...)
	// RFC 3261 section 16.11: retransmissions, the CANCEL and the ACK must get the same branch.
	over := to.peer.Transport
	b = appendHeader(b, "Via", e.via(to.peer, atPort(e.hostPort(to.peer), e.openPort(to.conn, over)), Branch(stableTag(req)))+";"+wayParam+"="+e.cfg.Relay.name(back))
	for _, via := range req.vias {
		b = appendHeader(b, "Via", via)
	}
	for _, route := range routes {
		b = appendHeader(b, "Route", route)
	}
	if req.Method == INVITE && req.ToTag == "" {
		for _, route := range e.recordRoutes(flow) {
			b = appendHeader(b, "Record-Route", route)
		}
	}
	b = appendHeader(b, "Max-Forwards", strconv.Itoa(req.MaxForwards-1))
	b = appendEnds(b, req.From, req.To, req.CallID)
	b = appendCSeq(b, req.CSeq, req.Method)
	headers := make(Headers, 0, len(req.Headers))
	for _, h := range req.Headers {
		if h.Name != "Route" {
			headers = append(headers, h)
		}
	}
	return appendRest(b, headers, req.Body, nil, Peer{})
}

// recordRoutes returns two Record-Route values that make a dialog's later requests use the phone's existing connection
// or NAT mapping (its flow). The first value is used by the phone and names the phone's transport. The second is used
// by our own SIP endpoints.
func (e *Endpoint) recordRoutes(flow way) [2]string {
	name := e.cfg.Relay.name(flow)
	inner, err := addrPortOf(e.cfg.Packet.LocalAddr())
	host := inner.String()
	if err != nil {
		host = e.public[UDP]
	}
	return [2]string{"<" + e.ContactAt("", name, flow.peer, flow.conn) + ";lr>", "<sip:" + name + "@" + host + ";lr>"}
}

// relayBack forwards the response to a request that this endpoint has relayed, which it recognises by the top Via (RFC
// 3261 section 16.11). It returns false for any other response.
func (e *Endpoint) relayBack(res *Response, from Peer) bool {
	if len(res.vias) < 2 {
		return false
	}
	top, ok := parseVia(res.vias[0])
	if !ok {
		return false
	}
	name, _ := param(top.params, wayParam)
	to, ok := e.cfg.Relay.parse(name)
	if !ok || !e.inside(from) && !e.inside(to.peer) { // either the sender or the destination must be our endpoint
		return false
	}
	res.vias = res.vias[1:]
	e.stats.Relayed.Add(1)
	out := packet{raw: res.encode(), status: res.Status, dest: to.peer, flow: flowTo(to)}
	if next, ok := parseVia(res.vias[0]); ok && to.peer.Transport.Stream() { // in case the connection is gone
		out.dest.Addr = netip.AddrPortFrom(to.peer.Addr.Addr(), listensAt(next.sentBy, to.peer).Port())
	}
	e.transmit(out)
	return true
}
