package sip

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Errors for messages that a dialog receives from its peer.
var (
	// ErrOrder means that the CSeq of an in-dialog request is not above the previous one. Respond with 500 (RFC 3261
	// section 12.2.2).
	ErrOrder = errors.New("sip: cseq out of order")
	// ErrNoContact means that an INVITE has no usable Contact, so no request could be sent to its caller.
	ErrNoContact = errors.New("sip: no usable contact")
	// ErrDialogSize means that the names, tags and routes of a dialog exceed MaxDialog.
	ErrDialogSize = errors.New("sip: dialog too long to be kept")
)

// CSeqJump is the amount that [Dialog.Jump] adds to the local CSeq when another node takes over the call. The jump
// skips any CSeq numbers that the previous node used after it last stored the dialog. A node always stores the dialog
// again before it has used this many numbers.
const CSeqJump = 1000

// Role says whether we sent or received the INVITE that created a dialog.
type Role uint8

// Our possible roles in a dialog. Do not change the numeric values, because they are stored with dialogs.
const (
	UAC Role = 0 // we sent the INVITE
	UAS Role = 1 // we received the INVITE
)

// Aim says how the destination of a dialog's requests is derived from its next hop.
type Aim uint8

// The values of Aim. Do not change the numeric values, because they are stored with dialogs.
const (
	AimAuto   Aim = iota // the next hop, unless it seems to be behind NAT
	AimSource            // the source of the peer's last message
	AimPort              // that source's IP address, with the port of the next hop
	AimHop               // the next hop, even if it seems to be behind NAT
)

// Dialog is one side of a SIP dialog. It is a plain value that can be compared, copied, encoded with MarshalBinary and
// used on any node. It holds no reference to a transaction, a connection or an endpoint.
type Dialog struct {
	Role      Role
	Transport Transport
	Secure    bool // the INVITE came over TLS to a sips URI (RFC 3261 section 12.1.1)
	NAT       bool // the peer is behind NAT, so private addresses that it names are unreachable
	Flow      bool // send to the peer's source address, whatever its Contact says (RFC 5626)
	Aim       Aim

	CallID    string
	LocalTag  string
	RemoteTag string
	Local     string // From or To value of our side, with its tag
	Remote    string // From or To value of the other side, with its tag

	RemoteTarget string // URI of the peer's Contact
	Contact      string // URI of our Contact
	Routes       string // route set, as one Route header value; empty: none

	LocalSeq  uint32 // CSeq of our last request
	RemoteSeq uint32 // CSeq of the peer's last request; 0: none yet
	InviteSeq uint32 // CSeq of the last INVITE that we sent, for its ACK

	LocalAddr   netip.AddrPort // service address that the peer talks to
	Peer        netip.AddrPort // source of the peer's last message
	Conn        Conn           // connection of the peer's last message
	Listens     netip.AddrPort // address at which that connection's peer accepts connections, from its Via
	Resolved    netip.AddrPort // address of a next hop that is a host name; set and stored by call control
	Unreachable bool           // the next hop is not allowed, so requests go to Peer instead

	SDPSent     uint64 // o= version of the last SDP sent, kept by call control
	SDPReceived uint64 // hash of the last SDP received, kept by call control
}

// DialogKey identifies a dialog from our side.
type DialogKey struct{ CallID, LocalTag, RemoteTag string }

// Key returns the dialog's key.
func (d *Dialog) Key() DialogKey { return DialogKey{d.CallID, d.LocalTag, d.RemoteTag} }

// DialogKey returns the key of the dialog that a received request belongs to.
func (r *Request) DialogKey() DialogKey { return DialogKey{r.CallID, r.ToTag, r.FromTag} }

// DialogKey returns the key of the dialog that a received response belongs to.
func (r *Response) DialogKey() DialogKey { return DialogKey{r.CallID, r.FromTag, r.ToTag} }

// NewClientDialog creates the dialog from an INVITE that we sent and a 101-299 response to it (RFC 3261 section
// 12.1.2). The dialog created from the 2xx replaces any early dialog, since only the route set of the 2xx counts.
//
// If the response has no usable Contact, its source address is the remote target, because the callee has picked up and
// must be reachable. A missing To-tag is treated as an empty tag (RFC 3261 section 12.1.2). The dialog returned with
// ErrDialogSize can be used for an ACK and a BYE, but cannot be stored.
func NewClientDialog(req *Request, res *Response) (Dialog, error) {
	target, err := contactURI(res.Headers)
	if err != nil {
		target = substituteContact(req.URI, res.Source)
	}
	routes := splitList(res.Headers.All("Record-Route"))
	slices.Reverse(routes)
	contact, _ := contactURI(req.Headers)
	d := Dialog{
		Role: UAC, Transport: req.Dest.Transport,
		CallID: req.CallID, LocalTag: req.FromTag, RemoteTag: res.ToTag,
		Local: req.From, Remote: res.To,
		RemoteTarget: target, Contact: contact, Routes: strings.Join(routes, ", "),
		LocalSeq: req.CSeq, InviteSeq: req.CSeq,
		Peer: res.Source.Addr, Conn: res.Conn,
	}
	if !req.Flow.IsValid() { // otherwise the peer opened the connection
		d.Listens = req.Dest.Addr
	}
	d.own()
	if d.size() > MaxDialog || len(routes) >= maxList {
		return d, fmt.Errorf("%w: %d bytes in a %d from %s", ErrDialogSize, d.size(), res.Status, res.Source)
	}
	return d, nil
}

// substituteContact builds a substitute Contact URI for a peer whose response has no Contact header. The user part is
// copied from the called URI, and the host is the source address of the response.
func substituteContact(called string, from Peer) string {
	user := ""
	if u, err := ParseURI(called); err == nil && u.User != "" {
		user = u.User + "@"
	}
	uri := "sip:" + user + from.Addr.String()
	if from.Transport != UDP {
		uri += ";transport=" + from.Transport.Name()
	}
	return uri
}

// MaxDialog is the maximum size of an encoded dialog in bytes. Real dialogs take a few hundred. A call whose dialogs
// cannot be stored can be neither answered nor taken over.
const MaxDialog = 4000

// size returns an upper bound for the encoded size of the dialog.
func (d *Dialog) size() int {
	const numbersAndLengths = 200
	return numbersAndLengths + len(d.CallID) + len(d.LocalTag) + len(d.RemoteTag) + len(d.Local) +
		len(d.Remote) + len(d.RemoteTarget) + len(d.Contact) + len(d.Routes)
}

func (d *Dialog) own() {
	own(&d.CallID, &d.LocalTag, &d.RemoteTag, &d.Local, &d.Remote, &d.RemoteTarget, &d.Contact, &d.Routes)
}

// Accepts reports whether a request from the peer with this CSeq is in order. Gaps are legal, so a dialog can continue
// after it missed requests that went to a failed node.
func (d *Dialog) Accepts(seq uint32) bool { return d.RemoteSeq == 0 || seq > d.RemoteSeq }

// Receive updates the dialog from a peer's request: it records the CSeq and the source, and for INVITE and UPDATE
// refreshes the remote target (RFC 3261 section 12.2.2). If the CSeq is old, Receive changes nothing and returns
// ErrOrder. An ACK changes nothing.
func (d *Dialog) Receive(req *Request) error {
	if req.Method == ACK || req.Method == CANCEL {
		return nil
	}
	if !d.Accepts(req.CSeq) {
		return fmt.Errorf("%w: %d after %d", ErrOrder, req.CSeq, d.RemoteSeq)
	}
	d.RemoteSeq = req.CSeq
	d.Peer, d.Conn, d.Listens = req.Source.Addr, req.Conn, listensAt(req.sentBy, req.Source)
	if req.Method == INVITE || req.Method == UPDATE {
		d.refresh(req.Headers)
	}
	return nil
}

// Answered refreshes the remote target from the 2xx to an INVITE or UPDATE that we sent in the dialog (RFC 3261 section
// 12.2.1.2).
func (d *Dialog) Answered(res *Response) {
	if res.Status/100 != 2 || (res.CSeqMethod != INVITE && res.CSeqMethod != UPDATE) {
		return
	}
	d.refresh(res.Headers)
}

func (d *Dialog) refresh(headers Headers) {
	target, err := contactURI(headers)
	if err == nil && d.size()-len(d.RemoteTarget)+len(target) <= MaxDialog {
		d.RemoteTarget = strings.Clone(target)
	}
}

// Jump raises the local CSeq after a node failover, so that our requests have higher numbers than any that the former
// node sent (RFC 3261 section 12.2.2 allows gaps). It adds CSeqJump once for each takeover since the dialog was stored;
// epochs is the number of those takeovers.
func (d *Dialog) Jump(epochs uint32) { d.LocalSeq += epochs * CSeqJump }

// Request creates the next request in the dialog and increments the CSeq. The branch is random unless the caller sets
// one. To acknowledge a 2xx, use Ack.
func (d *Dialog) Request(method Method) *Request {
	if method == ACK {
		return d.Ack()
	}
	d.LocalSeq++
	if method == INVITE {
		d.InviteSeq = d.LocalSeq
	}
	req := d.request(method, d.LocalSeq)
	if method == INVITE || method == UPDATE {
		req.Headers.Add("Contact", "<"+d.Contact+">")
	}
	return req
}

// Ack creates the ACK for a 2xx to our last INVITE (RFC 3261 section 13.2.2.4). Send it with [Endpoint.Send].
func (d *Dialog) Ack() *Request { return d.request(ACK, d.InviteSeq) }

// AckTo creates the ACK for the given 2xx, which may belong to an INVITE earlier than our last one.
func (d *Dialog) AckTo(res *Response) *Request { return d.request(ACK, res.CSeq) }

func (d *Dialog) request(method Method, seq uint32) *Request {
	req := &Request{
		Method: method, URI: d.RemoteTarget,
		From: d.Local, FromTag: d.LocalTag, To: d.Remote, ToTag: d.RemoteTag,
		CallID: d.CallID, CSeq: seq, MaxForwards: defaultMaxForwards,
		Headers: make(Headers, 0, 4), sentBy: nameIn(d.Contact),
	}
	switch {
	case d.Routes != "":
		req.Dest = d.nextHop(d.route(req))
	case d.Flow && d.Aim == AimAuto:
		req.Dest = Peer{Transport: d.Transport, Addr: d.Peer}
	default:
		req.Dest = d.nextHop(d.RemoteTarget)
	}
	switch onPort := d.Conn.Port(UDP) != 0; {
	case onPort && req.Dest.Transport == UDP:
		req.FlowConn = d.Conn
	case !onPort && req.Dest.Transport.Stream():
		req.Flow, req.FlowConn, req.FlowLast = d.Peer, d.Conn, !d.leadsTo(req.Dest)
		if req.Dest.Addr == d.Peer && d.Listens.Addr() == d.Peer.Addr() && !req.FlowLast && !d.Flow {
			req.Dest.Addr = d.Listens // if the connection is gone, nobody listens on its source port
		}
	}
	return req
}

// route puts the route set into the request and returns the URI of the next hop
// (RFC 3261 section 12.2.1.1).
func (d *Dialog) route(req *Request) (hop string) {
	routes := splitList([]string{d.Routes})
	first, err := ParseAddress(routes[0])
	if err != nil {
		return d.RemoteTarget
	}
	if first.URI.Loose() {
		req.Headers.Add("Route", d.Routes)
		return first.URI.String()
	}
	// A strict router (RFC 2543) expects its own URI in the Request-URI, and the target as the last Route.
	req.URI = first.URI.String()
	req.Headers.Add("Route", strings.Join(append(routes[1:], "<"+d.RemoteTarget+">"), ", "))
	return req.URI
}

// nextHop returns the destination for a URI. For an unresolved host name it uses the peer's last source address.
func (d *Dialog) nextHop(uri string) Peer {
	dest := Peer{Transport: d.Transport, Addr: d.Peer}
	u, err := ParseURI(uri)
	if err != nil || d.Aim == AimSource || d.Unreachable && d.Aim != AimPort {
		return dest
	}
	if d.Aim == AimPort {
		u.Host = d.Peer.Addr().String()
	}
	addr, literal := u.AddrPort()
	if !literal {
		addr = d.Resolved
	}
	if !addr.IsValid() || d.Aim == AimAuto && d.unreachable(addr.Addr()) {
		return dest
	}
	if d.Transport == WS || d.Transport == WSS { // a browser does not accept connections
		return dest
	}
	dest.Transport = u.reachedBy(d.Transport)
	if literal && u.Port == 0 && dest.Transport == TLS {
		addr = netip.AddrPortFrom(addr.Addr(), 5061) // RFC 3261 section 19.1.2
	}
	dest.Addr = addr
	return dest
}
