package sip

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"net/netip"
	"strings"
)

// What lets a message through to a phone lives at one service address: the
// connection that the phone has opened, or the hole in its NAT. A call that is
// served at another address passes that one as it would a stateless proxy at the
// edge (RFC 3261 section 16.11, RFC 5626 section 5): requests by a Route that names
// the flow, responses by a Via that does. Nothing is kept here, so that whoever has
// the address goes on.

// Relay says which messages an endpoint passes on for other endpoints of the
// cluster. The zero value passes on none.
type Relay struct {
	Key []byte // of the names of flows, the same on all nodes
	// Ours says whether an address is a service address of the cluster.
	Ours func(netip.Addr) bool
	// Cipher protects datagrams between the endpoints of the cluster. They carry the SRTP
	// keys of peers that use TLS, and their source address alone could be forged.
	// nil: they travel as plain SIP.
	Cipher Cipher
}

// Cipher encrypts and authenticates messages with a key that all nodes share.
type Cipher interface {
	Seal(purpose, message string) string
	Open(purpose, sealed string) (string, error)
}

const (
	// sealedMark begins an encrypted datagram. It occurs nowhere in UTF-8, and so in no SIP message.
	sealedMark    = "\xff"
	sealedPurpose = "sip between nodes"
)

// sibling reports whether a peer is an endpoint of the cluster to which datagrams are encrypted.
func (e *Endpoint) sibling(p Peer) bool {
	r := &e.cfg.Relay
	return r.Cipher != nil && p.Transport == UDP && r.Ours(p.Addr.Addr().Unmap()) && p.Addr.Port() == e.port()
}

// datagram returns a message as it goes on the wire.
func (e *Endpoint) datagram(out packet) []byte {
	if !e.sibling(out.dest) {
		return out.raw
	}
	return []byte(sealedMark + e.cfg.Relay.Cipher.Seal(sealedPurpose, string(out.raw)))
}

// unseal returns the message in a sibling's datagram, or false for a forgery.
func (e *Endpoint) unseal(raw []byte) ([]byte, bool) {
	sealed, ok := bytes.CutPrefix(raw, []byte(sealedMark))
	if !ok {
		return nil, false
	}
	message, err := e.cfg.Relay.Cipher.Open(sealedPurpose, string(sealed))
	return []byte(message), err == nil
}

// inside reports whether a peer is an endpoint of the cluster.
func (e *Endpoint) inside(p Peer) bool {
	if r := &e.cfg.Relay; r.Cipher == nil {
		return r.Ours(p.Addr.Addr().Unmap())
	}
	return e.sibling(p)
}

// way is where a message is passed on to.
type way struct {
	peer Peer
	conn Conn
}

const (
	wayParam = "flow" // Via parameter with the name of the way back
	wayMAC   = 8      // bytes: as many as are guessed in no time that matters
	waySize  = 1 + 16 + 2 + 8
)

// wayNames is the alphabet of names, which some peers repeat in lower case.
func wayNames() *base32.Encoding {
	return base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
}

// name writes a way so that any endpoint with the key can read it, and nobody else
// can make one.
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

// parse reads a name.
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

// Through returns the Route by which requests reach a phone's flow at the service
// address of another endpoint, and where they go first. The other endpoint listens
// at the same port as this one. Empty: this one is of no cluster.
func (e *Endpoint) Through(line netip.Addr, phone Peer, conn Conn) (route string, first Peer) {
	if len(e.cfg.Relay.Key) == 0 {
		return "", first
	}
	at := netip.AddrPortFrom(line, e.port())
	return "<sip:" + e.cfg.Relay.name(way{phone, conn}) + "@" + at.String() + ";lr>", Peer{UDP, at}
}

// port is that of our datagrams.
func (e *Endpoint) port() uint16 {
	at, err := addrPortOf(e.cfg.Packet.LocalAddr())
	if err != nil {
		return 5060
	}
	return at.Port()
}

// OnlyFlows reports that a route set has nobody in it but endpoints of ours.
func (e *Endpoint) OnlyFlows(routes string) bool {
	for _, route := range splitList([]string{routes}) {
		if _, ok := e.flowOf(route); !ok {
			return false
		}
	}
	return true
}

// flowOf reads a Route value that names a flow.
func (e *Endpoint) flowOf(route string) (w way, ok bool) {
	a, err := ParseAddress(route)
	if err != nil {
		return w, false
	}
	return e.cfg.Relay.parse(a.URI.User)
}

// relay passes a request on whose first Route names a flow: to the phone if an
// endpoint of ours sends it, and from the phone to that endpoint. It returns false
// for any other request.
func (e *Endpoint) relay(req *Request, from arrival) bool {
	routes := req.Headers.List("Route")
	if len(routes) == 0 || len(e.cfg.Relay.Key) == 0 {
		return false
	}
	flow, ok := e.flowOf(routes[0])
	if !ok {
		return false
	}
	for len(routes) > 0 { // one for each side
		if again, ok := e.flowOf(routes[0]); !ok || again != flow {
			break
		}
		routes = routes[1:]
	}
	to := flow
	if !e.inside(from.peer) {
		if to, ok = e.inwards(req.URI, routes); !ok {
			e.stats.Refused.add(403)
			e.answer(req, from, 403)
			return true
		}
	}
	if req.MaxForwards == 0 {
		e.stats.Refused.add(483)
		e.answer(req, from, 483)
		return true
	}
	out := packet{method: req.Method, dest: to.peer, flow: flowTo(to)}
	if to.conn != 0 && e.streams.byFlow(out) == nil {
		e.stats.Refused.add(430)
		e.answer(req, from, 430) // RFC 5626 section 5.3.1: the phone has gone
		return true
	}
	req.arrived(from.peer)
	back := way{from.peer, from.name()}
	if from.conn == nil {
		back.peer = req.replyTo
	}
	out.raw = e.passRequest(req, routes, flow, to.peer.Transport, back)
	e.stats.Relayed.Add(1)
	e.transmit(out)
	return true
}

// flowTo names the connection of a way, if it has one.
func flowTo(w way) flow {
	if w.conn == 0 {
		return flow{}
	}
	return flow{w.peer.Addr, w.conn}
}

// inwards is the endpoint of ours that a phone's request is for. Others are none of
// our business: this is no open relay.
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

// passRequest writes a request for its next hop (RFC 3261 section 16.6).
func (e *Endpoint) passRequest(req *Request, routes []string, flow way, over Transport, back way) []byte {
	b := make([]byte, 0, 2*fixedSize+len(req.URI)+sizeOf(req.From, req.To, req.CallID, req.Headers, req.Body))
	b = append(b, req.Method...)
	b = append(b, ' ')
	b = append(b, req.URI...)
	b = append(b, " SIP/2.0\r\n"...)
	// RFC 3261 section 16.11: the branch of a copy, of the CANCEL and of the ACK is the same.
	b = appendHeader(b, "Via", e.via(over, "", Branch(stableTag(req)))+";"+wayParam+"="+e.cfg.Relay.name(back))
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
	b = appendHeader(b, "Max-Forwards", decimal(uint32(req.MaxForwards-1)))
	b = appendEnds(b, req.From, req.To, req.CallID)
	b = appendCSeq(b, req.CSeq, req.Method)
	headers := make(Headers, 0, len(req.Headers))
	for _, h := range req.Headers {
		if h.Name != "Route" {
			headers = append(headers, h)
		}
	}
	return appendRest(b, headers, req.Body)
}

// recordRoutes keep the flow in the path of a dialog: the first one is for the
// phone, by the transport that it has, the second for us.
func (e *Endpoint) recordRoutes(flow way) [2]string {
	name := e.cfg.Relay.name(flow)
	inner, err := addrPortOf(e.cfg.Packet.LocalAddr())
	host := inner.String()
	if err != nil {
		host = e.public[UDP]
	}
	return [2]string{"<" + e.Contact(name, flow.peer.Transport) + ";lr>", "<sip:" + name + "@" + host + ";lr>"}
}

// relayBack passes a response on that came by a Via of relay's (RFC 3261 section
// 16.11). It returns false for any other.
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
	if !ok || !e.inside(from) && !e.inside(to.peer) { // one end of the way is always ours
		return false
	}
	res.vias = res.vias[1:]
	e.stats.Relayed.Add(1)
	e.transmit(packet{raw: res.encode(), status: res.Status, dest: to.peer, flow: flowTo(to)})
	return true
}
