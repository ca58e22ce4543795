package sip

import (
	"fmt"
	"strings"
)

// defaultMaxForwards is the Max-Forwards of a request that we originate (RFC 3261 section 8.1.1.6).
const defaultMaxForwards = 70

// Allow is the value of the Allow header that a B2BUA built on this package sends.
const Allow = "INVITE, ACK, CANCEL, BYE, OPTIONS, INFO, UPDATE, PRACK"

// InviteSpec describes an outgoing INVITE. The whole message is built from these fields, so nothing from the caller's
// leg can leak by accident.
type InviteSpec struct {
	URI         string // Request-URI
	Dest        Peer   // the destination
	From        string // name-addr without tag
	To          string // name-addr
	CallID      string
	FromTag     string
	Branch      string // must begin with the magic cookie; see Branch
	CSeq        uint32 // 0 means 1
	Contact     string // URI of our Contact
	MaxForwards int    // the caller's Max-Forwards minus one

	// Pass holds the caller's headers that are forwarded, and our own further headers.
	Pass        Headers
	ContentType string
	Body        []byte
}

// NewInvite creates an outgoing INVITE. It fails if MaxForwards is below 1, which means that the call has passed too
// many hops and should be rejected with 483.
func NewInvite(s InviteSpec) (*Request, error) {
	if s.MaxForwards < 1 {
		return nil, fmt.Errorf("%w: max-forwards is used up", ErrMessage)
	}
	if s.Branch != "" && !strings.HasPrefix(s.Branch, magicCookie) {
		return nil, fmt.Errorf("%w: branch %q lacks the magic cookie", ErrMessage, s.Branch)
	}
	req := &Request{
		Method: INVITE, URI: s.URI, Dest: s.Dest,
		From: s.From + ";tag=" + s.FromTag, FromTag: s.FromTag, To: s.To,
		CallID: s.CallID, CSeq: max(s.CSeq, 1), Branch: s.Branch, MaxForwards: s.MaxForwards,
		Headers: make(Headers, 0, 4+len(s.Pass)),
	}
	req.SetContact(s.Contact)
	req.Headers.Add("Allow", Allow)
	req.Headers = append(req.Headers, s.Pass...)
	if len(s.Body) > 0 {
		req.SetBody(s.ContentType, s.Body)
	}
	return req, req.check()
}

// AtContact returns the Request-URI for a call to a gateway that has registered a Contact URI. The result has the user
// part and the parameters of uri, and the host, port and parameters of the contact. If keepUser is set, the result is
// the contact itself.
func AtContact(uri, contact string, keepUser bool) string {
	if keepUser {
		return contact
	}
	_, place, _ := strings.Cut(contact, ":")
	place, _, _ = strings.Cut(place[strings.LastIndexByte(place, '@')+1:], "?")
	user, rest, _ := strings.Cut(uri, "@")
	if _, params, ok := strings.Cut(rest, ";"); ok {
		place += ";" + params
	}
	return user + "@" + place
}
