package sip

import (
	"fmt"
	"strings"
)

// InviteState holds the data that any node needs to answer or reject a received INVITE: the path for responses, both
// parties' addresses and our To-tag. It does not hold the body. It can be encoded with MarshalBinary.
type InviteState struct {
	URI          string   // Request-URI
	Vias         []string // Via values, top first, with received and rport filled in
	From, To     string   // as received; To has our tag only in a re-INVITE
	FromTag      string
	ToTag        string // our tag
	InDialog     bool   // the INVITE is a re-INVITE, so it already carried ToTag
	CallID       string
	CSeq         uint32
	Branch       string
	SentBy       string // host:port of the top Via; part of the transaction's key
	Contact      string // URI of the caller's Contact; "" if there is no usable one
	RecordRoutes []string
	MaxForwards  int
	Source       Peer // where the INVITE came from
	Conn         Conn // the connection on which the INVITE arrived
	ReplyTo      Peer // where the responses go
}

// Invite returns the InviteState of a received INVITE. tag is our To-tag for all responses except 100.
func (r *Request) Invite(tag string) InviteState {
	contact, _ := contactURI(r.Headers)
	s := InviteState{
		URI: r.URI, Vias: r.vias, From: r.From, To: r.To, FromTag: r.FromTag, ToTag: tag,
		CallID: r.CallID, CSeq: r.CSeq, Branch: r.Branch, SentBy: r.sentBy, Contact: contact,
		RecordRoutes: r.Headers.All("Record-Route"), MaxForwards: r.MaxForwards,
		Source: r.Source, Conn: r.Conn, ReplyTo: r.replyTo,
	}
	if r.ToTag != "" {
		s.ToTag, s.InDialog = r.ToTag, true
	}
	return s
}

// request rebuilds as much of the INVITE as its transaction needs.
func (s *InviteState) request() Request {
	req := Request{
		Method: INVITE, URI: s.URI, From: s.From, FromTag: s.FromTag, To: s.To,
		CallID: s.CallID, CSeq: s.CSeq, Branch: s.Branch, MaxForwards: s.MaxForwards,
		Source: s.Source, Conn: s.Conn, vias: s.Vias, sentBy: s.SentBy, replyTo: s.ReplyTo,
	}
	if s.InDialog {
		req.ToTag = s.ToTag
	}
	for _, value := range s.RecordRoutes {
		req.Headers.Add("Record-Route", value)
	}
	return req
}

// Response makes a response to the INVITE, with our To-tag.
func (s *InviteState) Response(status int) *Response {
	tag := s.ToTag
	if status == 100 {
		tag = "" // RFC 3261 section 8.2.6.2: a 100 needs no tag; it creates no dialog
	}
	req := s.request()
	return req.Response(status, tag)
}

// Dialog returns the dialog that our 101-299 response to the INVITE creates (RFC 3261 section 12.1.1). The argument
// contact is the URI of our Contact.
func (s *InviteState) Dialog(contact string) (Dialog, error) {
	if s.Contact == "" || s.ToTag == "" {
		return Dialog{}, fmt.Errorf("%w in an INVITE from %s", ErrNoContact, s.Source)
	}
	local := s.To
	if !s.InDialog {
		local = tagged(local, s.ToTag)
	}
	d := Dialog{
		Role: UAS, Transport: s.Source.Transport,
		Secure: strings.HasPrefix(strings.ToLower(s.URI), "sips:"),
		CallID: s.CallID, LocalTag: s.ToTag, RemoteTag: s.FromTag,
		Local: local, Remote: s.From,
		RemoteTarget: s.Contact, Contact: contact,
		Routes:    strings.Join(splitList(s.RecordRoutes), ", "),
		RemoteSeq: s.CSeq,
		Peer:      s.Source.Addr,
		Conn:      s.Conn,
		NAT:       s.behindNAT(),
		Listens:   listensAt(s.SentBy, s.Source),
	}
	if d.size() > MaxDialog || strings.Count(d.Routes, ", ") >= maxList-1 {
		return Dialog{}, fmt.Errorf("%w: %d bytes in an INVITE from %s", ErrDialogSize, d.size(), s.Source)
	}
	d.own()
	return d, nil
}
