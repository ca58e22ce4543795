// Package carry copies headers, body parts and URI parameters from one leg of a call to the other, as the table in
// fsm/headers allows. It also applies a gateway's URI settings, fixed headers and header rules. It sends nothing.
//
// Each call has one [Call]. Pass the caller's INVITE to [Call.Admit] and each outgoing INVITE to [Call.Invite]. Every
// later message takes up to three steps: [Call.ReceiveRequest] when it arrives, [Call.Request] when it is forwarded,
// and [Call.SendRequest] just before it is sent. Responses have the same three methods.
//
// A new owner sends the same messages after a node failover. An outgoing INVITE depends only on what StartCall has
// committed: the caller's INVITE after the incoming rules, and the call's own copy of the header rules. AnswerCall
// commits the headers and body parts that are passed on from the 200, and EndCall does the same for a failure response.
package carry

import (
	"encoding/hex"
	"slices"
	"strings"

	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/fsm/headers"
	"tandem/node/call/rewrite"
	"tandem/sip"
)

// Call is the state of one call. Set Engine, Owner and Plan before its first use.
type Call struct {
	Engine *Engine
	Owner  Owner
	Plan   *calls.Plan

	Stored  headers.Values // what header rules have stored so far
	Answer  string         // the encoded cargo of the callee's 2xx
	Private bool           // the caller withholds its identity

	invite    *invite // nil if the INVITE had nothing to carry, and after the answer
	emergency bool    // set before the call has a plan, and only if Admit had a reason to ask
	bare      string  // a gateway that has rejected an INVITE with body parts
}

// Owner is the call control that owns a [Call].
type Owner interface {
	// Leg returns the party of the dialog with the given Call-ID.
	Leg(callID string) Leg
	// Addresses returns the caller's IP address, and the host in our own URIs.
	Addresses() (source, ourHost string)
}

// Leg describes one party of a call.
type Leg struct {
	Profile *directory.Profile
	Attempt *calls.Attempt // the INVITE that we sent to the party; nil for the caller
}

// Engine holds what the calls of one goroutine share. Its zero value is ready for use.
type Engine struct {
	// Count, if not nil, is called for each event.
	Count func(Event)
	// Trace, if not nil, is called for each rule that is run on a message.
	Trace func(*headers.Rule, rewrite.Outcome)

	programs map[string]rewrite.Program // by pinned rules
}

// Event is something that an operator can see in the metrics.
type Event uint8

// The events.
const (
	RuleApplied  Event = iota
	RuleFailed         // the result of a rule was invalid or too large
	RuleRejected       // a rule rejected a call or a route
	Dropped            // a header or body part could not cross, because it was too large or malformed
	Retried            // an INVITE was sent again without its body parts
)

// maxPrograms limits the compiled lists of rules that an Engine keeps.
const maxPrograms = 1024

func (e *Engine) count(ev Event) {
	if e.Count != nil {
		e.Count(ev)
	}
}

// run applies the pinned rules of a gateway to a message. It returns the rule that rejects the call, or nil.
func (e *Engine) run(pinned string, direction headers.Direction, m *rewrite.Message, f *rewrite.Facts) *headers.Rule {
	program, known := e.programs[pinned]
	if !known {
		var err error
		if program, err = rewrite.Compile(pinned); err != nil { // the rules were validated when they were saved
			e.count(RuleFailed)
		}
		if e.programs == nil || len(e.programs) == maxPrograms {
			e.programs = map[string]rewrite.Program{}
		}
		e.programs[pinned] = program
	}
	return program.Run(direction, m, f, func(r *headers.Rule, outcome rewrite.Outcome) {
		if e.Trace != nil {
			e.Trace(r, outcome)
		}
		switch outcome {
		case rewrite.Applied:
			e.count(RuleApplied)
		case rewrite.Failed:
			e.count(RuleFailed)
		}
	})
}

// Rejection is the error for a call that is rejected because of header rules.
type Rejection struct {
	Status int
	detail string
}

// Error returns the explanation for the CDR.
func (r *Rejection) Error() string { return r.detail }

func (c *Call) reject(r *headers.Rule) *Rejection {
	c.Engine.count(RuleRejected)
	return &Rejection{r.Rejection(), "rejected by header rule " + r.ID}
}

// withholds reports whether the caller's identity must be hidden from a party.
func (c *Call) withholds(to Leg) bool {
	p := to.Profile
	return to.Attempt != nil && !p.Trusted && (p.Privacy == directory.PrivacyID || c.Private && p.Privacy == directory.PrivacyHonour)
}

// facts returns the values that the rules of a party can use.
func (c *Call) facts(plan *calls.Plan, leg Leg) rewrite.Facts {
	f := rewrite.Facts{
		Call: hex.EncodeToString(plan.Call[:]), Account: plan.Account, Mapping: plan.MappingGateway,
		Caller: plan.Caller, Callee: plan.Callee, Emergency: plan.Emergency, Stored: c.Stored,
	}
	f.Source, f.OurHost = c.Owner.Addresses()
	if t := leg.Attempt; t != nil {
		f.Routing, f.Caller, f.Callee = t.Gateway, strings.TrimPrefix(t.Caller, "+"), strings.TrimPrefix(t.Callee, "+")
	}
	if c.withholds(leg) && !plan.Emergency {
		f.Caller = ""
	}
	return f
}

// rewrite applies a party's rules to a message other than the first INVITE. An outgoing message first gets the party's
// fixed headers.
func (c *Call) rewrite(leg Leg, direction headers.Direction, m rewrite.Message) (line string, _ sip.Headers) {
	s := &leg.Profile.Carry
	if direction == headers.Outgoing {
		m.Headers = c.withFixed(m.Headers, s)
	}
	if s.Pinned != "" {
		f := c.facts(c.Plan, leg)
		c.Engine.run(s.Pinned, direction, &m, &f)
		c.Stored = f.Stored
	}
	return m.Line, m.Headers
}

// withFixed returns a list of headers in which a gateway's fixed headers replace the headers of the same names.
func (c *Call) withFixed(list sip.Headers, s *headers.Settings) sip.Headers {
	if s.AddHeaders == "" {
		return list
	}
	var fixed sip.Headers
	for line := range strings.SplitSeq(s.AddHeaders, "\n") {
		name, value, _ := strings.Cut(line, ": ")
		fixed.Add(name, value)
	}
	changed := append(slices.DeleteFunc(slices.Clone(list), func(h sip.Header) bool { return fixed.Get(h.Name) != "" }), fixed...)
	if c.Plan.Emergency {
		return restoreNeeded(changed, list)
	}
	return changed
}

// needed reports whether an emergency service needs a header.
func needed(h sip.Header) bool { return headers.Header(h.Name, h.Value).Traits&headers.Emergency != 0 }

// restoreNeeded returns the changed headers of a message, in which the headers that an emergency service needs have
// their original values again.
func restoreNeeded(changed, original sip.Headers) sip.Headers {
	kept := slices.DeleteFunc(slices.Clone(original), func(h sip.Header) bool { return !needed(h) })
	return append(slices.DeleteFunc(slices.Clone(changed), func(h sip.Header) bool { return needed(h) && len(kept.All(h.Name)) > 0 }), kept...)
}

func ofRequest(req *sip.Request) rewrite.Message {
	return rewrite.Message{Method: req.Method, CallID: req.CallID, Line: req.URI, From: req.From, To: req.To, Headers: req.Headers}
}

func ofResponse(res *sip.Response) rewrite.Message {
	return rewrite.Message{
		Method: res.CSeqMethod, Status: res.Status, CallID: res.CallID, Line: res.Reason, From: res.From, To: res.To, Headers: res.Headers,
	}
}

// ReceiveRequest separates the parts of a received request's body, and applies the sender's incoming rules. It changes
// the request in place.
func (c *Call) ReceiveRequest(req *sip.Request) {
	leg := c.Owner.Leg(req.CallID)
	if req.Method != sip.INFO || HasISUP(req) { // any other body of an INFO is forwarded unchanged
		req.Parts = unpack(&req.Headers, &req.Body, &leg.Profile.Carry, c.Plan.Emergency)
	}
	if leg.Profile.Carry.Pinned != "" {
		_, req.Headers = c.rewrite(leg, headers.Incoming, ofRequest(req))
	}
}

// ReceiveResponse is like [Call.ReceiveRequest] for a response, which may be nil.
func (c *Call) ReceiveResponse(res *sip.Response) {
	if res == nil {
		return
	}
	leg := c.Owner.Leg(res.CallID)
	res.Parts = unpack(&res.Headers, &res.Body, &leg.Profile.Carry, true) // a response cannot be rejected
	if leg.Profile.Carry.Pinned != "" {
		res.Reason, res.Headers = c.rewrite(leg, headers.Incoming, ofResponse(res))
	}
}

// rewrites reports whether the messages to a party get fixed headers or pass through rules.
func (l Leg) rewrites() bool { return l.Profile.Carry.Pinned != "" || l.Profile.Carry.AddHeaders != "" }

// SendRequest returns a request in a dialog as it must be sent, with the receiver's fixed headers and outgoing rules.
// It does not change req, so req can be sent again.
func (c *Call) SendRequest(req *sip.Request) *sip.Request {
	if leg := c.Owner.Leg(req.CallID); leg.rewrites() {
		req = new(*req)
		_, req.Headers = c.rewrite(leg, headers.Outgoing, ofRequest(req))
	}
	return req
}

// SendResponse is like [Call.SendRequest] for a response.
func (c *Call) SendResponse(res *sip.Response) *sip.Response {
	if leg := c.Owner.Leg(res.CallID); leg.rewrites() {
		res = new(*res)
		res.Reason, res.Headers = c.rewrite(leg, headers.Outgoing, ofResponse(res))
	}
	return res
}

// Cancel returns the headers of the CANCEL for an INVITE that we have sent. The list holds the headers of the other
// party's CANCEL, or our own Reason. The argument from is the Call-ID of that party's dialog.
func (c *Call) Cancel(invite *sip.Request, from string, list sip.Headers) sip.Headers {
	cancel := *invite
	cancel.Method, cancel.Headers = sip.CANCEL, c.cross(Cargo{Headers: list}, headers.Request, c.Owner.Leg(from), c.Owner.Leg(invite.CallID)).Headers
	return c.SendRequest(&cancel).Headers
}
