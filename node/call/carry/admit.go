package carry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/headers"
	"tandem/node/call/callerid"
	"tandem/node/call/internal/isup"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// Directory answers questions from this node's replica of the state. Its methods must not block.
type Directory interface {
	// Sender returns the settings of the mapping gateway or phone that a call comes from. See [calls.State.Sender].
	Sender(*calls.StartCall) calls.Plan
	// Emergency reports whether a call would be an emergency call.
	Emergency(*calls.StartCall) bool
	// AnyPassList reports whether any routing gateway or phone has a pass list.
	AnyPassList() bool
}

const (
	// maxSaved limits the saved form of an ordinary call's INVITE in bytes, without its cargo.
	maxSaved = 8 << 10
	// smallInvite is a size in bytes below which an INVITE cannot reach maxSaved.
	smallInvite = 4 << 10
)

// invite is what a call keeps of the caller's INVITE in order to build the outgoing INVITEs.
type invite struct {
	Cargo
	uri, from, to string         // after the incoming rules; empty: as received
	stored        headers.Values // after the incoming rules
}

// Admit prepares the caller's INVITE. It separates the parts of the body, applies the sender's incoming rules, and
// keeps what an outgoing INVITE may carry. It updates start, which must describe the INVITE as it was received.
//
// The switch must read the returned request instead of req, but must base its responses on req. An emergency call is
// never rejected, and Admit removes from it whatever would make the switch reject it later. The argument minSE is the
// shortest session interval that the switch accepts.
func (c *Call) Admit(req *sip.Request, start *calls.StartCall, dir Directory, minSE time.Duration) (*sip.Request, *Rejection) {
	var sender calls.Plan
	if start.Forwarded == (core.CallID{}) { // a forwarded call comes from the switch itself
		sender = dir.Sender(start)
	}
	interval, _ := sip.SessionExpires(req.Headers)
	hurried := interval > 0 && interval < minSE
	c.emergency = (hurried || sender.Profile.Carry.Pinned != "" || unusual(req)) && isEmergency(req, start, dir)
	var in invite
	if pinned := sender.Profile.Carry.Pinned; pinned != "" {
		sender.Call, sender.Caller, sender.Callee = start.Call, callerid.DigitsOf(start.Caller), callerid.DigitsOf(start.Callee)
		sender.Emergency = c.emergency
		received, dialled := req.Headers, start.Callee
		m, f := ofRequest(req), c.facts(&sender, Leg{Profile: &sender.Profile})
		m.First = true
		rejecting := c.Engine.run(pinned, headers.Incoming, &m, &f)
		req = new(*req)
		req.URI, req.From, req.To, req.Headers, c.Stored = m.Line, m.From, m.To, m.Headers, f.Stored
		in = invite{uri: m.Line, from: m.From, to: m.To, stored: f.Stored}
		start.Caller, start.Callee, start.Stored = callerid.CallerOf(req), callerid.CalleeOf(req), f.Stored
		switch {
		case c.emergency:
		case isEmergency(req, start, dir): // the rules have treated the call as an ordinary call
			c.emergency, req.Headers = true, restoreNeeded(req.Headers, received)
		case rejecting != nil:
			return req, c.reject(rejecting)
		case start.Callee != dialled && dir.Sender(start).MappingGateway != sender.MappingGateway: // the other gateway's rules have not run
			c.Engine.count(RuleRejected)
			return req, &Rejection{403, "the header rules of gateway " + sender.MappingGateway + " have changed the tech prefix"}
		}
	}
	req.Parts = unpack(&req.Headers, &req.Body, &sender.Profile.Carry, c.emergency)
	in.Cargo = c.keep(req, sender.Profile.Trusted, sender.Profile.Carry.ISUP, dir)
	if c.emergency {
		req.Headers = essential(req.Headers, hurried)
	}
	if slices.ContainsFunc(req.Parts, func(p sip.Part) bool { return isISUP(p) && isup.Withheld(p.Body, p.Headers.Get("Content-Type")) }) {
		others := slices.DeleteFunc(req.Headers, func(h sip.Header) bool { return strings.EqualFold(h.Name, "Privacy") })
		req.Headers = slices.Insert(others, 0, sip.Header{Name: "Privacy", Value: "id"}) // Q.1912.5: the IAM restricts the number
	}
	if !in.empty() || in.uri != "" {
		c.invite = new(in)
	}
	return req, nil
}

// unusual reports whether an INVITE would be treated differently if it were an emergency call.
func unusual(req *sip.Request) bool {
	return req.Size > smallInvite || len(req.Body) > 0 && !sipbody.IsSDP(req.Headers, req.Body) ||
		slices.ContainsFunc(req.Headers, needed)
}

func isEmergency(req *sip.Request, start *calls.StartCall, dir Directory) bool {
	asked, who := *start, callerid.ReadIdentity(req.From, req.To, req.Headers)
	asked.Identity = who.Choices()
	return dir.Emergency(&asked)
}

// keep returns the items of the caller's INVITE that could reach some gateway. The routes are not known yet.
func (c *Call) keep(req *sip.Request, trusted bool, mode headers.ISUPMode, dir Directory) Cargo {
	var asked, listing bool
	return c.choose(Cargo{Headers: req.Headers, Parts: req.Parts}, headers.Invite, c.emergency, func(r *headers.Row, name string, part bool) bool {
		switch crossing := r.In[headers.Invite]; {
		case crossing <= headers.Rebuilt:
			return part && name == headers.ISUP && mode == headers.ISUPPass
		case crossing == headers.Always, crossing == headers.Trusted && trusted, c.emergency && r.Traits&headers.Emergency != 0:
			return true
		case !asked:
			asked, listing = true, dir.AnyPassList()
		}
		return listing
	})
}

// essential returns as many headers of an emergency call as the call's record can hold. If hurried is set, it also
// leaves out the session timer, whose interval the switch would reject.
func essential(list sip.Headers, hurried bool) sip.Headers {
	room := maxSaved
	return slices.DeleteFunc(slices.Clone(list), func(h sip.Header) bool {
		size := len(h.Name) + len(h.Value)
		tooLong := size > min(room, maxSaved/4) // one long header must not take the room of the caller's identity
		if tooLong && !sip.DescribesBody(h) || hurried && strings.EqualFold(h.Name, "Session-Expires") {
			return true
		}
		room -= size
		return false
	})
}

// TooLarge reports whether the saved form of the caller's INVITE is too large for the call to be accepted. The
// argument is the length of that form, including the result of [Call.Save].
func (c *Call) TooLarge(size int) bool {
	return size > calls.MaxInvite || size > maxSaved && !c.emergency && size-len(c.Save()) > maxSaved
}

// Seen returns the caller's INVITE with the changes that the incoming rules have made to its Request-URI, From and To.
func (c *Call) Seen(received *sip.InviteState) (uri, from, to string) {
	if in := c.invite; in != nil {
		return cmp.Or(in.uri, received.URI), cmp.Or(in.from, received.From), cmp.Or(in.to, received.To)
	}
	return received.URI, received.From, received.To
}

// Forget frees the data that is needed only until the call is answered.
func (c *Call) Forget() { c.invite = nil }

func (c *Call) wire(x *wire.Codec, in *invite) {
	in.wire(x)
	x.String(&in.uri, calls.MaxInvite)
	x.String(&in.from, calls.MaxInvite)
	x.String(&in.to, calls.MaxInvite)
	in.stored.Fields(x)
	x.Bool(&c.Private)
}

// Save encodes what a new owner of the call needs in order to send the same INVITEs. It returns "" for most calls.
func (c *Call) Save() string {
	if c.invite == nil && !c.Private {
		return ""
	}
	x := wire.Encoder(nil)
	c.wire(x, cmp.Or(c.invite, &invite{}))
	return string(x.Buffer())
}

// Restore decodes the result of [Call.Save].
func (c *Call) Restore(saved string) error {
	if saved == "" {
		return nil
	}
	x := wire.Decoder([]byte(saved))
	c.invite = new(invite)
	c.wire(x, c.invite)
	if err := x.Finish(); err != nil {
		return fmt.Errorf("carried headers: %w", err)
	}
	return nil
}
