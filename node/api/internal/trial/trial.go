// Package trial shows how a SIP message would cross the switch with the current settings and header rules. It runs the
// same code as a call, but sends nothing and changes nothing.
//
// Call [Run] with a pasted message, or with the result of [InviteOf] for a past call.
package trial

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/headers"
	"tandem/node/api/internal/callsearch"
	"tandem/node/api/internal/problem"
	"tandem/node/call/callerid"
	"tandem/node/call/carry"
	"tandem/node/call/rewrite"
	"tandem/node/call/sipbody"
	"tandem/node/call/verdict"
	"tandem/node/client"
	"tandem/node/data/trace"
	"tandem/sip"
)

// Placeholders for the values that differ in each call.
const (
	ourHost   = "switch.invalid"
	ourVia    = "SIP/2.0/UDP " + ourHost + ";branch=z9hG4bK1"
	ourCallID = "new-call-id"
)

// trial is a made-up call between two gateways.
type trial struct {
	st        *fsm.State
	at        core.Time
	start     calls.StartCall
	plan      calls.Plan
	candidate calls.Candidate
	call      carry.Call
	reverse   bool // the message comes from the routing gateway
	out       client.Trial
}

// Run tries the message of a request at the given log time. The error is a [*problem.Error].
func Run(st *fsm.State, in client.TrialRequest, at core.Time) (client.Trial, error) {
	req, res, err := sip.Parse(complete(in.Message))
	switch {
	case err != nil:
		return client.Trial{}, problem.BadField("body.message", "", "%v: paste a whole SIP message, starting with its first line", err)
	case in.MappingGateway == "":
		return client.Trial{}, problem.BadField("body.mapping_gateway", "", "enter the mapping gateway of the call")
	}
	t := &trial{st: st, at: at, reverse: in.FromRoutingGateway || res != nil && res.CSeqMethod == sip.INVITE}
	t.call = carry.Call{Engine: &carry.Engine{Trace: t.step}, Owner: t, Plan: &t.plan}
	if err := callsearch.SimulatedSource(st, &client.SimulateRequest{MappingGateway: in.MappingGateway}, &t.start); err != nil {
		return client.Trial{}, err
	}
	t.plan, t.out = t.Sender(&t.start), client.Trial{MappingGateway: in.MappingGateway, RoutingGateway: in.RoutingGateway, Steps: []client.TrialStep{}}
	first := req != nil && req.Method == sip.INVITE && req.ToTag == "" && !t.reverse
	switch egress := st.Directory.RouteDataOf(in.RoutingGateway).Egress; {
	case t.plan.MappingGateway == "":
		return client.Trial{}, problem.NotFound("%s", in.MappingGateway)
	case egress != nil:
		t.candidate.Egress = st.Directory.PinnedEgress(egress)
	case in.RoutingGateway != "":
		return client.Trial{}, problem.Missing(core.Subject{Kind: core.SubjectRouting, ID: in.RoutingGateway})
	case !first:
		return client.Trial{}, problem.BadField("body.routing_gateway", "", "enter the routing gateway, because only a first INVITE can be routed")
	}
	switch {
	case first:
		t.invite(req)
	case req != nil:
		t.request(req)
	default:
		t.response(res)
	}
	t.out.Stored, t.out.Message = t.call.Stored.Map(), strings.ToValidUTF8(t.out.Message, "?")
	return t.out, nil
}

func (t *trial) step(r *headers.Rule, outcome rewrite.Outcome) {
	direction := "outgoing"
	if r.Direction == headers.Incoming {
		direction = "incoming"
	}
	names := [...]string{rewrite.Skipped: "skipped", rewrite.Unneeded: "no-match", rewrite.Applied: "applied", rewrite.Failed: "failed", rewrite.Exempt: "exempt"}
	t.out.Steps = append(t.out.Steps, client.TrialStep{Rule: r.ID, Direction: direction, Outcome: names[outcome]})
}

// Sender implements [carry.Directory].
func (t *trial) Sender(start *calls.StartCall) calls.Plan { return t.st.Calls.Sender(start) }

// Emergency implements [carry.Directory].
func (t *trial) Emergency(start *calls.StartCall) bool { return t.st.Calls.Emergency(start, t.at) }

// AnyPassList implements [carry.Directory].
func (t *trial) AnyPassList() bool { return t.st.Directory.AnyPassList() }

// Addresses implements [carry.Owner].
func (t *trial) Addresses() (source, host string) {
	return netip.AddrFrom16(t.start.Source.IP).Unmap().String(), ourHost
}

// Leg implements [carry.Owner].
func (t *trial) Leg(callID string) carry.Leg {
	if (callID == ourCallID) == t.reverse {
		return carry.Leg{Profile: &t.plan.Profile}
	}
	k := &t.candidate
	return carry.Leg{Profile: &k.Profile, Attempt: &calls.Attempt{Gateway: k.Gateway, Caller: k.Caller, Callee: k.Callee}}
}

// invite tries the INVITE that starts a call.
func (t *trial) invite(req *sip.Request) {
	received := req.Invite("")
	t.start.Caller, t.start.Callee = callerid.CallerOf(req), callerid.CalleeOf(req)
	req, rejection := t.call.Admit(req, &t.start, t, t.st.Params().MinSE)
	switch {
	case rejection != nil:
		t.out.Rejected = fmt.Sprintf("%v with status %d", rejection, rejection.Status)
		return
	case len(req.Body) > 0 && !sipbody.IsSDP(req.Headers, req.Body):
		t.out.Rejected = "rejected with status 415, because the switch cannot read the body or a required part of it"
		return
	}
	who, kept := callerid.ReadIdentity(req.From, req.To, req.Headers), callerid.KeptHeaders(req.Headers)
	t.start.Identity, t.call.Private = who.Choices(), who.Private
	if !t.route() {
		return
	}
	k, dest := &t.candidate, netip.MustParseAddrPort("192.0.2.1:5060") // a gateway that has not registered has no address
	if len(k.Addrs) > 0 {
		dest = netip.AddrPortFrom(netip.AddrFrom16(k.Addrs[0].IP).Unmap(), k.Addrs[0].Port)
	}
	caller := callerid.Caller{From: req.From, To: req.To, Kept: kept, Number: t.plan.Caller, Profile: &t.plan.Profile}
	host := cmp.Or(k.Profile.OurName, ourHost)
	from, identity := caller.Present(k, host, k.Contact != "")
	uri := rewrite.ParseURI("sip:" + callerid.UserPart(k.Callee) + "@" + cmp.Or(k.Host, dest.String()))
	to := uri
	to.Remove(headers.Port, "")
	out, err := sip.NewInvite(sip.InviteSpec{
		URI: cmp.Or(k.Contact, uri.String()), Dest: sip.Peer{Addr: dest}, From: from, To: "<" + to.String() + ">", CallID: ourCallID, FromTag: "1",
		Contact: "sip:call@" + host, MaxForwards: max(req.MaxForwards-1, 1), Pass: identity, ContentType: sipbody.SDP, Body: req.Body,
	})
	if err == nil {
		err = t.call.Invite(out, t.Leg(ourCallID), &received, kept)
	}
	if err != nil {
		t.out.Rejected = fmt.Sprintf("gateway %s is skipped: %v", k.Gateway, err)
		return
	}
	t.out.Message = out.Text(ourVia)
}

// route finds the numbers of the call and its routing gateway. It returns false if there is no gateway to try.
func (t *trial) route() bool {
	x := t.st.Calls.Simulate(t.start, "", t.at)
	t.plan.Caller, t.plan.Callee, t.plan.Emergency = x.Caller, x.Callee, x.Emergency
	i := slices.IndexFunc(x.Candidates, func(k calls.Candidate) bool {
		return k.Service == "" && k.Forward == "" && (k.Gateway == t.out.RoutingGateway || t.out.RoutingGateway == "")
	})
	why := cmp.Or(x.Detail, "the call does not take this route")
	switch {
	case i >= 0:
		t.candidate, t.out.RoutingGateway = x.Candidates[i], x.Candidates[i].Gateway
	case t.out.RoutingGateway == "" || x.Callee == "":
		t.out.Rejected = cmp.Or(x.Detail, "the switch answers or forwards this call itself")
		return false
	default:
		g := t.st.Directory.FindRoutingGateway(t.out.RoutingGateway)
		t.candidate.Caller, t.candidate.Callee = t.st.Directory.SentTo(g, t.start.Call, x.Caller, x.Callee)
	}
	if i < 0 || x.Code != core.OK {
		t.out.Notes = append(t.out.Notes, "A real call would not reach this gateway: "+why)
	}
	return true
}

// request tries a request in a dialog.
func (t *trial) request(req *sip.Request) {
	out := &sip.Request{Method: req.Method, URI: "sip:peer.invalid", From: req.From, To: req.To, CallID: ourCallID, CSeq: req.CSeq, MaxForwards: 70}
	t.call.ReceiveRequest(req)
	if t.call.Request(out, req); len(req.Body) > 0 && req.Method != sip.BYE {
		out.SetBody(req.Headers.Get("Content-Type"), req.Body)
	}
	t.out.Message = t.call.SendRequest(out).Text(ourVia)
}

func (t *trial) response(res *sip.Response) {
	asked := sip.InviteState{From: res.From, To: res.To, CallID: ourCallID, CSeq: res.CSeq, Vias: []string{ourVia}, InDialog: true, ToTag: "1"}
	t.call.ReceiveResponse(res)
	var out *sip.Response
	if res.Status >= 300 && res.CSeqMethod == sip.INVITE {
		status, cause := verdict.FailureOf(&t.candidate.Profile, res).ForCaller()
		status, cause = verdict.Mapped(&t.plan.Profile, status, cause)
		cause = cmp.Or(cause, sip.CauseOf(status))
		out = carry.Repeat(verdict.Response(&asked, status, cause, 0), t.call.Failure(res, status, cause))
	} else if out = t.call.Response(asked.Response(res.Status), res); len(res.Body) > 0 {
		out.SetBody(sipbody.SDP, res.Body)
	}
	out.CSeqMethod = res.CSeqMethod
	t.out.Message = t.call.SendResponse(out).Text()
}

var lengthHeader = regexp.MustCompile(`(?im)^(content-length|l) *:.*\n`)

// complete repairs a pasted message: it restores the line breaks, and ignores Content-Length. It also adds the
// mandatory headers that do not matter in a trial.
func complete(text string) []byte {
	text = strings.TrimLeft(text, " \t\r\n")
	if !strings.Contains(text, "\r\n") {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	head, body, _ := strings.Cut(text, "\r\n\r\n")
	head = lengthHeader.ReplaceAllString(strings.TrimSuffix(head, "\r\n")+"\r\n", "")
	method, _, _ := strings.Cut(head, " ")
	if strings.HasPrefix(method, "SIP/") {
		method = "INVITE"
	}
	for _, h := range [][2]string{{"via|v", "Via: SIP/2.0/UDP peer.invalid"}, {"call-id|i", "Call-ID: 1"}, {"cseq", "CSeq: 1 " + method}} {
		if !regexp.MustCompile(`(?im)^(` + h[0] + `) *:`).MatchString(head) {
			head += h[1] + "\r\n"
		}
	}
	return []byte(head + "\r\n" + body)
}

// InviteOf returns the caller's INVITE of a past or live call, given its CDR and the messages that the nodes still
// have. If the INVITE is not among them, InviteOf builds one from the numbers and returns a note that says so.
func InviteOf(r *calls.CDR, messages []trace.Message) (invite string, notes []string) {
	for _, m := range messages {
		if m.Direction == trace.In && m.CallID() == r.SIPCallIDA && strings.HasPrefix(string(m.Raw), "INVITE ") {
			if req, _, err := sip.Parse(m.Raw); err == nil && req.ToTag == "" {
				return string(m.Raw), nil
			}
		}
	}
	uri := "sip:" + r.RawCallee + "@" + ourHost
	if strings.HasPrefix(r.RawCallee, "urn:") {
		uri = r.RawCallee
	}
	invite = fmt.Sprintf("INVITE %s SIP/2.0\nFrom: %s\nTo: <%[1]s>\n", uri, callerid.From("", r.RawCaller, "peer.invalid"))
	return invite, []string{"The nodes no longer have this call's INVITE, so the trial uses only its numbers"}
}
