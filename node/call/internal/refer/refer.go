// Package refer reads and builds the SIP messages of a call transfer (RFC 3515, RFC 3891, RFC 5589). It has no state
// and sends nothing. [Read] turns a REFER into a command for the state machine, and [Notify] reports the result.
package refer

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/call/callerid"
	"tandem/node/call/leg"
	"tandem/node/call/legid"
	"tandem/node/call/verdict"
	"tandem/sip"
)

// Read returns the transfer command that a REFER asks for. The calling code must still set the command's call, epoch
// and leg. If status is not zero, the REFER must be rejected with that status. The host in Refer-To is ignored, because
// the switch routes all calls by their number.
func Read(req *sip.Request, names legid.Names) (order *calls.ReferCall, status int) {
	values := slices.Concat(req.Headers.All("Refer-To"), req.Headers.All("r"))
	if len(values) != 1 {
		return nil, 400 // RFC 3515 section 2.4.1
	}
	target, query, _ := strings.Cut(values[0], "?")
	if _, inner, ok := strings.Cut(values[0], "<"); ok {
		inner, _, _ = strings.Cut(inner, ">")
		target, query, _ = strings.Cut(inner, "?")
	}
	order = &calls.ReferCall{CSeq: req.CSeq}
	for header := range strings.SplitSeq(query, "&") {
		if name, value, _ := strings.Cut(header, "="); strings.EqualFold(name, "Replaces") {
			value, _ = url.PathUnescape(value) // empty on error
			dialog, ok := replaced(value, names)
			if !ok {
				return nil, 603 // a 481 would mean that the dialog of the REFER is gone
			}
			order.Replaces, order.Replaced = dialog.Call, legOf(dialog)
			return order, 0
		}
	}
	uri, err := sip.ParseURI(strings.TrimSpace(target))
	if err != nil {
		return nil, 400
	}
	if order.Callee = callerid.Subscriber(uri); order.Callee == "" || len(order.Callee) > core.MaxName {
		return nil, 484
	}
	return order, 0
}

// replaced finds our own tag in a Replaces header. It checks both to-tag and from-tag, because some phones swap them.
func replaced(value string, names legid.Names) (legid.Name, bool) {
	for param := range strings.SplitSeq(value, ";") {
		key, tag, _ := strings.Cut(strings.TrimSpace(param), "=")
		if name, ok := names.Parse(tag); ok && (strings.EqualFold(key, "to-tag") || strings.EqualFold(key, "from-tag")) {
			return name, true
		}
	}
	return legid.Name{}, false
}

// Replacing parses the Replaces header of an INVITE (RFC 3891 section 3) into the StartCall command. It calls find to
// look up the call to be replaced. It returns the SIP status with which to reject the INVITE, or 0. The state machine
// decides later whether the sender may replace the dialog.
func Replacing(req *sip.Request, names legid.Names, find func(core.CallID) (calls.Call, bool), start *calls.StartCall) (status int) {
	value := req.Headers.Get("Replaces")
	dialog, ours := replaced(value, names)
	rec, live := find(dialog.Call)
	switch {
	case len(req.Headers.All("Replaces")) > 1:
		return 400
	case !ours:
		return 481
	case !live || rec.State != calls.CallAnswered: // picking up a ringing call is not supported
		return 603
	case strings.Contains(strings.ToLower(value), "early-only"):
		return 486
	}
	// The Request-URI holds our Contact, not a called number, so the CDR takes its number from the replaced call.
	start.Replaces, start.Callee = calls.CallLeg{Call: dialog.Call, Leg: legOf(dialog)}, rec.Callee
	if start.Replaces.Leg == calls.LegA {
		start.Callee = rec.RawCallee // the tech prefix identifies the mapping gateway
	}
	return 0
}

func legOf(dialog legid.Name) calls.Legs {
	return [2]calls.Legs{media.A: calls.LegA, media.B: calls.LegB}[dialog.Leg()]
}

// Status returns the SIP status with which to respond to a REFER, given the result of the transfer command.
func Status(code core.Code, err error) int {
	switch {
	case err != nil:
		return 503
	case code == core.OK:
		return 202
	case code == core.Conflict, code == core.NotFound:
		return 603
	}
	status := int(verdict.Refusal(code).Status)
	if slices.Contains([]int{404, 410, 416, 482, 483, 484, 485, 502, 604}, status) {
		return 403 // these responses would end the call as well (RFC 5057 section 5.1)
	}
	return status
}

// Notify builds the NOTIFY that reports the state of a transfer (RFC 3515 section 2.4.4).
func Notify(l *leg.Leg, r calls.Referral) *sip.Request {
	state := "terminated;reason=noresource"
	if r.Status < 200 {
		state = "active;expires=600"
	}
	req := l.Request(sip.NOTIFY)
	req.Headers.Add("Contact", "<"+l.Dialog().Contact+">")
	req.Headers.Add("Event", fmt.Sprintf("refer;id=%d", r.CSeq))
	req.Headers.Add("Subscription-State", state)
	req.SetBody("message/sipfrag;version=2.0", fmt.Appendf(nil, "SIP/2.0 %d %s\r\n", r.Status, sip.ReasonPhrase(int(r.Status))))
	return req
}

// Capabilities returns the headers that tell a phone that it can transfer the call.
func Capabilities() sip.Headers {
	return sip.Headers{{Name: "Allow", Value: "REFER"}, {Name: "Supported", Value: "replaces"}}
}
