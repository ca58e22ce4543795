package callerid

import (
	"strings"

	"tandem/fsm/number"
	"tandem/sip"
)

// CallerOf returns the calling number as received. It is the user part of From or, if From identifies no caller, the
// user part of P-Asserted-Identity.
func CallerOf(req *sip.Request) string {
	from, err := sip.ParseAddress(req.From)
	if err == nil && from.URI.User != "" && !strings.EqualFold(from.URI.User, "anonymous") {
		return Subscriber(from.URI)
	}
	if pai := People(req.Headers, "P-Asserted-Identity"); len(pai) > 0 {
		return pai[0].User
	}
	if err != nil {
		return ""
	}
	return Subscriber(from.URI)
}

// CalleeOf returns the called number as received, or the URN of an emergency service.
func CalleeOf(req *sip.Request) string {
	if _, sos := number.Service(req.URI); sos {
		return req.URI
	}
	uri, err := sip.ParseURI(req.URI)
	if err != nil {
		return ""
	}
	return Subscriber(uri)
}
