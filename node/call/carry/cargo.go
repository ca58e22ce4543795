package carry

import (
	"cmp"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/calls"
	"tandem/fsm/headers"
	"tandem/node/call/callerid"
	"tandem/node/call/internal/isup"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// Limits on the headers and body parts that are copied from one message to the other leg.
const (
	maxItems          = 64       // headers and body parts
	maxCargo          = 8 << 10  // bytes
	maxEmergencyCargo = 28 << 10 // bytes in an emergency call
)

// Cargo holds the headers and body parts that are copied from a message to the other leg of its call.
type Cargo struct {
	Headers sip.Headers
	Parts   []sip.Part
	phrase  string // of a failure response; empty: the usual phrase
}

func (k *Cargo) empty() bool { return len(k.Headers)+len(k.Parts)+len(k.phrase) == 0 }

func (k *Cargo) wire(c *wire.Codec) {
	wireHeaders(c, &k.Headers)
	wire.Slice(c, &k.Parts, maxItems, func(c *wire.Codec, p *sip.Part) {
		wireHeaders(c, &p.Headers)
		c.Bytes(&p.Body, calls.MaxInvite)
	})
	c.String(&k.phrase, calls.MaxInvite)
}

func wireHeaders(c *wire.Codec, list *sip.Headers) {
	wire.Slice(c, (*[]sip.Header)(list), maxItems, func(c *wire.Codec, h *sip.Header) {
		c.String(&h.Name, calls.MaxInvite)
		c.String(&h.Value, calls.MaxInvite)
	})
}

// encode returns "" for an empty cargo.
func (k *Cargo) encode() string {
	if k.empty() {
		return ""
	}
	c := wire.Encoder(nil)
	k.wire(c)
	return string(c.Buffer())
}

// Repeat adds the result of [Call.Failure], or the value of [Call.Answer], to our final response for the caller. A
// Reason header from the callee replaces our own. It returns res.
func Repeat(res *sip.Response, encoded string) *sip.Response {
	if encoded == "" {
		return res
	}
	var k Cargo
	c := wire.Decoder([]byte(encoded))
	if k.wire(c); c.Finish() != nil {
		return res // the response is still valid without the cargo
	}
	res.Headers = slices.DeleteFunc(res.Headers, func(h sip.Header) bool { return isReason(h) && k.Headers.Get(h.Name) != "" })
	res.Reason, res.Headers, res.Parts = cmp.Or(k.phrase, res.Reason), append(res.Headers, k.Headers...), k.Parts
	return res
}

func isReason(h sip.Header) bool { return strings.EqualFold(h.Name, "Reason") }

// unpack leaves only the SDP in the body of a message, and returns the other parts. Unless lenient is set, it changes
// nothing if the body is malformed or has a part that the sender must not send. Call control then responds with 415.
func unpack(list *sip.Headers, body *[]byte, sender *headers.Settings, lenient bool) []sip.Part {
	if len(*body) == 0 || sipbody.IsSDP(*list, *body) {
		return nil
	}
	sdp, parts, complete := sipbody.Split(*list, *body)
	refused := func(p sip.Part) bool {
		kind := sipbody.TypeOf(p)
		_, known := headers.Body(kind)
		listed, _ := headers.Match(sender.PassBodies, kind)
		if kind == headers.ISUP {
			return sender.ISUP == headers.ISUPReject && sipbody.Required(p)
		}
		return !known && !listed && (sdp == nil || sipbody.Required(p))
	}
	if !lenient && (!complete || slices.ContainsFunc(parts, refused)) {
		return nil
	}
	if *list, *body = slices.DeleteFunc(slices.Clone(*list), sip.DescribesBody), sdp; sdp != nil {
		list.Add("Content-Type", sipbody.SDP)
	}
	return parts
}

func isISUP(p sip.Part) bool { return sipbody.TypeOf(p) == headers.ISUP }

// HasISUP reports whether the body of a request has an ISUP part.
func HasISUP(req *sip.Request) bool {
	_, parts, _ := sipbody.Split(req.Headers, req.Body)
	return slices.ContainsFunc(parts, isISUP)
}

// choose returns the items of a message that are wanted, as far as they fit within the limits. It takes the items for
// emergency services first, and the items that need a pass list last.
func (c *Call) choose(all Cargo, in headers.Message, emergency bool, wanted func(r *headers.Row, name string, part bool) bool) (k Cargo) {
	room := maxCargo
	if emergency {
		room = maxEmergencyCargo
	}
	fits := func(size int) bool {
		if size > room || len(k.Headers)+len(k.Parts) == maxItems {
			c.Engine.count(Dropped)
			return false
		}
		room -= size
		return true
	}
	type item struct {
		row   *headers.Row
		index int
		part  bool
	}
	items := make([]item, 0, 8)
	for i, h := range all.Headers {
		if row := headers.Header(h.Name, h.Value); wanted(row, h.Name, false) {
			items = append(items, item{row, i, false})
		}
	}
	for i, p := range all.Parts {
		if row, _ := headers.Body(sipbody.TypeOf(p)); wanted(row, sipbody.TypeOf(p), true) {
			items = append(items, item{row, i, true})
		}
	}
	rank := func(it item) int {
		switch crossing := it.row.In[in]; {
		case it.row.Traits&headers.Emergency != 0:
			return 0
		case crossing != headers.Named && crossing != headers.Listed:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(items, func(a, b item) int { return rank(a) - rank(b) })
	for _, it := range items {
		if !it.part {
			if h := all.Headers[it.index]; fits(len(h.Name) + len(h.Value)) {
				k.Headers = append(k.Headers, h)
			}
		} else if p := all.Parts[it.index]; fits(len(p.Body) + p.Headers.Size()) {
			k.Parts = append(k.Parts, p)
		}
	}
	return k
}

// path describes the sender and the receiver of a message with the given headers.
func (c *Call) path(from, to Leg, list sip.Headers) headers.Path {
	private := list.Get("Privacy") != "" && callerid.ReadIdentity("", "", list).Private
	return headers.Path{
		From: &from.Profile.Carry, To: &to.Profile.Carry, FromTrusted: from.Profile.Trusted, ToTrusted: to.Profile.Trusted,
		Emergency: c.Plan.Emergency, Withheld: c.withholds(to) || private && !to.Profile.Trusted,
	}
}

// cross returns the items of a message that reach the other party.
func (c *Call) cross(all Cargo, in headers.Message, from, to Leg) Cargo {
	p := c.path(from, to, all.Headers)
	k := c.choose(all, in, p.Emergency, func(r *headers.Row, name string, part bool) bool {
		switch {
		case !part:
			return r.Crosses(name, in, &p, p.To.PassHeaders) && (p.Emergency && r.Traits&headers.Emergency != 0 || !p.Blocks(name))
		case name == headers.ISUP:
			return p.From.ISUP == headers.ISUPPass && p.To.ISUP == headers.ISUPPass
		}
		return r.Crosses(name, in, &p, p.To.PassBodies)
	})
	if in != headers.Invite {
		rescuer := p.Emergency && to.Attempt != nil // an emergency service may ask for the caller's number later
		change := isup.Change{Hide: p.Withheld, Untrusted: !p.ToTrusted && !rescuer}
		if to.Attempt != nil && len(k.Parts) > 0 {
			change.Checked = c.checkedCallers(c.Plan.Caller, callerid.DigitsOf(to.Attempt.Caller))
		}
		c.adapt(&k, change)
	}
	return k
}

// adapt changes the ISUP parts for their receiver. In an emergency call, it marks all parts as optional, so that no
// gateway rejects the call because of them. It also drops the Geolocation headers that refer to a missing part.
func (c *Call) adapt(k *Cargo, change isup.Change) {
	var parts []sip.Part
	for _, p := range k.Parts {
		if isISUP(p) {
			if p.Body = change.Apply(p.Body, p.Headers.Get("Content-Type")); p.Body == nil {
				c.Engine.count(Dropped)
				continue
			}
		}
		if c.Plan.Emergency {
			p = sipbody.Optional(p)
		}
		parts = append(parts, p)
	}
	k.Parts = parts
	k.Headers = slices.DeleteFunc(k.Headers, func(h sip.Header) bool {
		return len(parts) == 0 && strings.EqualFold(h.Name, "Geolocation") && strings.Count(h.Value, "<") == strings.Count(h.Value, "<cid:")
	})
}

// Cargo returns what a received request carries to the dialog with the given Call-ID.
func (c *Call) Cargo(req *sip.Request, callID string) Cargo {
	return c.cross(Cargo{Headers: req.Headers, Parts: req.Parts}, headers.Request, c.Owner.Leg(req.CallID), c.Owner.Leg(callID))
}

// Request adds the cargo of a received request to the request that forwards it.
func (c *Call) Request(out, received *sip.Request) {
	k := c.Cargo(received, out.CallID)
	out.Headers, out.Parts = append(out.Headers, k.Headers...), k.Parts
}

func (c *Call) ofResponse(res *sip.Response, to Leg) Cargo {
	return c.cross(Cargo{Headers: res.Headers, Parts: res.Parts}, headers.Response, c.Owner.Leg(res.CallID), to)
}

// Response adds the cargo of a received response, which may be nil, to the response that forwards it. It returns out.
func (c *Call) Response(out, received *sip.Response) *sip.Response {
	if received != nil {
		k := c.ofResponse(received, c.Owner.Leg(out.CallID))
		if out.Headers, out.Parts = append(out.Headers, k.Headers...), k.Parts; out.Status >= 300 && out.Status == received.Status {
			out.Reason = cmp.Or(received.Reason, out.Reason)
		}
	}
	return out
}

func (c *Call) caller() Leg { return Leg{Profile: &c.Plan.Profile} }

// Answered sets [Call.Answer] from the callee's 2xx.
func (c *Call) Answered(res *sip.Response) {
	k := c.ofResponse(res, c.caller())
	c.Answer = k.encode()
}

// maxPhrase is the length in bytes of the longest reason phrase that is passed on.
const maxPhrase = 256

// Failure returns the encoded cargo of the callee's failure response, which may be nil, for a caller that receives the
// given status and Q.850 cause. If the switch has replaced the callee's status or cause, the Reason and the ISUP part
// would contradict it, so they are left out.
func (c *Call) Failure(res *sip.Response, status int, cause uint8) string {
	if res == nil {
		return ""
	}
	k := c.ofResponse(res, c.caller())
	replaced := status != res.Status || cause != cmp.Or(sip.PeerCause(res.Headers), sip.CauseOf(status))
	if replaced {
		k.Parts = slices.DeleteFunc(k.Parts, isISUP)
	}
	if reasons := k.Headers.All("Reason"); replaced || len(reasons) == 1 && reasons[0] == sip.ReasonHeader(cause).Value {
		k.Headers = slices.DeleteFunc(k.Headers, isReason)
	}
	if status == res.Status && res.Reason != sip.ReasonPhrase(status) && len(res.Reason) <= maxPhrase {
		k.phrase = res.Reason
	}
	return k.encode()
}

// Locates reports whether a request in an emergency call brings a new location. It must then be forwarded, even if its
// SDP has not changed.
func (c *Call) Locates(req *sip.Request) bool {
	return c.Plan.Emergency && req.Headers.Get("Geolocation") != ""
}
