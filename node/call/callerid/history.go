package callerid

import (
	"net/url"
	"slices"
	"strings"

	"tandem/sip"
)

// fromHistory extracts call forwardings from History-Info (RFC 7044), which some networks use instead of Diversion. The
// latest forwarding comes first, as in Diversion (RFC 7544).
func fromHistory(headers sip.Headers) (list []diversion) {
	seen, last, moved := map[string]diversion{}, diversion{}, ""
	for _, value := range headers.List("History-Info") {
		a, err := sip.ParseAddress(value)
		if err != nil {
			continue
		}
		if cause, forwarded := a.URI.Param("cause"); forwarded { // RFC 4458: the call was forwarded to this entry
			by := last
			if mapped, ok := a.Param("mp"); ok {
				by = seen[mapped]
			}
			if by.reason = forwardedFor(cause); by.user != "" {
				list = slices.Insert(list, 0, by)
			}
		} else if moved != "" && last.user != "" && DigitsOf(last.user) != DigitsOf(Subscriber(a.URI)) {
			last.reason = forwardedFor(moved)
			list = slices.Insert(list, 0, last)
		}
		last = diversion{user: bounded(Subscriber(a.URI))}
		var private bool
		if moved, private = historyOf(a.URI); private {
			last.privacy = "full"
		}
		index, _ := a.Param("index")
		seen[index] = last
	}
	return list[:min(len(list), maxDiversions)]
}

// historyOf parses the headers embedded in the URI of a History-Info entry (RFC 7044 section 5). It returns the SIP
// status that caused the call to be forwarded from this entry, and whether the entry must stay private.
func historyOf(u sip.URI) (status string, private bool) {
	_, headers, _ := strings.Cut(u.String(), "?")
	for header := range strings.SplitSeq(headers, "&") {
		name, value, _ := strings.Cut(header, "=")
		value, err := url.PathUnescape(value)
		switch {
		case err != nil:
		case strings.EqualFold(name, "Privacy"):
			private = private || strings.Contains(strings.ToLower(value), "history")
		case strings.EqualFold(name, "Reason"):
			protocol, parameters, _ := strings.Cut(strings.ReplaceAll(value, " ", ""), ";")
			for p := range strings.SplitSeq(parameters, ";") {
				if cause, ok := strings.CutPrefix(p, "cause="); ok && strings.EqualFold(protocol, "SIP") {
					status = cause
				}
			}
		}
	}
	return status, private
}

// forwardedFor converts an RFC 4458 cause to the reason parameter of Diversion.
func forwardedFor(cause string) string {
	switch cause {
	case "302":
		return "unconditional"
	case "408":
		return "no-answer"
	case "480", "487":
		return "deflection"
	case "486":
		return "user-busy"
	case "503":
		return "unavailable"
	}
	return "unknown"
}
