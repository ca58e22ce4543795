package sip

// ReasonPhrase returns the usual reason phrase of a status code (RFC 3261 section 21). For an unknown code it returns a
// generic phrase for the code's class.
func ReasonPhrase(status int) string {
	switch status / 100 {
	case 1, 2, 3:
		return goodPhrase(status)
	case 4:
		return clientPhrase(status)
	default:
		return serverPhrase(status)
	}
}

// goodPhrase returns the reason phrase of a 1xx, 2xx or 3xx status.
func goodPhrase(status int) string {
	switch status {
	case 100:
		return "Trying"
	case 180:
		return "Ringing"
	case 181:
		return "Call Is Being Forwarded"
	case 182:
		return "Queued"
	case 202:
		return "Accepted"
	case 301:
		return "Moved Permanently"
	case 302:
		return "Moved Temporarily"
	}
	return [...]string{"Session Progress", "OK", "Multiple Choices"}[status/100-1]
}

// clientPhrase returns the reason phrase of a 4xx status.
func clientPhrase(status int) string {
	switch status {
	case 401:
		return "Unauthorized"
	case 402:
		return "Payment Required"
	case 403:
		return "Forbidden"
	case 404:
		return "Not Found"
	case 405:
		return "Method Not Allowed"
	case 407:
		return "Proxy Authentication Required"
	case 408:
		return "Request Timeout"
	case 406:
		return "Not Acceptable"
	case 410:
		return "Gone"
	case 413:
		return "Request Entity Too Large"
	case 414:
		return "Request-URI Too Long"
	}
	if status < 480 {
		return extensionPhrase(status)
	}
	switch status {
	case 480:
		return "Temporarily Unavailable"
	case 481:
		return "Call/Transaction Does Not Exist"
	case 482:
		return "Loop Detected"
	case 483:
		return "Too Many Hops"
	case 484:
		return "Address Incomplete"
	case 485:
		return "Ambiguous"
	case 486:
		return "Busy Here"
	case 487:
		return "Request Terminated"
	case 488:
		return "Not Acceptable Here"
	case 489:
		return "Bad Event"
	case 491:
		return "Request Pending"
	}
	return "Bad Request"
}

// extensionPhrase returns the reason phrase of a status from 415 to 479. Most of these concern SIP extensions.
func extensionPhrase(status int) string {
	switch status {
	case 415:
		return "Unsupported Media Type"
	case 416:
		return "Unsupported URI Scheme"
	case 417:
		return "Unknown Resource-Priority"
	case 420:
		return "Bad Extension"
	case 421:
		return "Extension Required"
	case 422:
		return "Session Interval Too Small"
	case 423:
		return "Interval Too Brief"
	case 428:
		return "Use Identity Header"
	case 429:
		return "Provide Referrer Identity"
	case 430:
		return "Flow Failed"
	case 433:
		return "Anonymity Disallowed"
	case 436:
		return "Bad Identity Info"
	case 437:
		return "Unsupported Credential"
	case 438:
		return "Invalid Identity Header"
	case 439:
		return "First Hop Lacks Outbound Support"
	case 469:
		return "Bad Info Package"
	case 470:
		return "Consent Needed"
	}
	return "Bad Request"
}

// serverPhrase returns the reason phrase of a 5xx or 6xx status.
func serverPhrase(status int) string {
	switch status {
	case 501:
		return "Not Implemented"
	case 502:
		return "Bad Gateway"
	case 503:
		return "Service Unavailable"
	case 504:
		return "Server Time-out"
	case 505:
		return "Version Not Supported"
	case 513:
		return "Message Too Large"
	case 580:
		return "Precondition Failure"
	case 600:
		return "Busy Everywhere"
	case 604:
		return "Does Not Exist Anywhere"
	case 606:
		return "Not Acceptable"
	case 607:
		return "Unwanted"
	case 608:
		return "Rejected"
	}
	if status >= 600 {
		return "Decline"
	}
	return "Server Internal Error"
}
