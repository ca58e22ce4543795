package sip

import (
	"strconv"
	"strings"
)

// CauseOf returns the Q.850 cause for a SIP status (RFC 3398 section 8.2.6.1), or 0 if there is none.
func CauseOf(status int) uint8 {
	switch status {
	case 402, 403, 603:
		return 21
	case 404, 604:
		return 1
	case 405:
		return 63
	case 408, 504:
		return 102
	case 410:
		return 22
	case 415, 420:
		return 79
	case 480:
		return 19
	case 482, 483:
		return 25
	case 484:
		return 28
	case 486, 600:
		return 17
	case 488, 606:
		return 88
	case 400:
		return 127
	case 500, 503:
		return 41
	case 502:
		return 38
	}
	return 0
}

// PeerCause returns the Q.850 cause in a message's Reason headers, or 0 if there is none.
func PeerCause(headers Headers) uint8 {
	for _, value := range headers.All("Reason") {
		for reason := range strings.SplitSeq(value, ",") {
			protocol, params, _ := strings.Cut(strings.TrimSpace(reason), ";")
			if !strings.EqualFold(strings.TrimSpace(protocol), "Q.850") {
				continue
			}
			for param := range strings.SplitSeq(params, ";") {
				key, text, _ := strings.Cut(strings.TrimSpace(param), "=")
				if n, err := strconv.ParseUint(text, 10, 8); err == nil && strings.EqualFold(key, "cause") {
					return uint8(n)
				}
			}
		}
	}
	return 0
}

// ReasonHeader returns the Reason header that carries a Q.850 cause (RFC 3326).
func ReasonHeader(cause uint8) Header {
	return Header{"Reason", "Q.850;cause=" + strconv.Itoa(int(cause))}
}

// StatusOf returns the SIP status for a call that ends with a Q.850 cause before it is answered (RFC 3398 section
// 7.2.4.1). Unlike the RFC, it reports incompatible media as 488, so that other codecs can be offered.
func StatusOf(cause uint8) int {
	switch cause {
	case 1, 2, 3, 26:
		return 404
	case 17:
		return 486
	case 18:
		return 408
	case 16, 19, 20, 31:
		return 480
	case 21, 55, 57, 87:
		return 403
	case 22, 23:
		return 410
	case 27:
		return 502
	case 28:
		return 484
	case 29, 79:
		return 501
	case 34, 38, 41, 42, 44, 47, 58:
		return 503
	case 65, 70, 88:
		return 488
	case 102:
		return 504
	}
	return 500
}
