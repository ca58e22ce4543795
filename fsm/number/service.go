package number

import "strings"

// ServicePrefix is the start of a service URN (RFC 5031).
const ServicePrefix = "urn:service:"

// Service reports whether a Request-URI is urn:service:sos or one of its sub-services, and returns the service in
// lower case, such as "sos.fire".
func Service(uri string) (service string, ok bool) {
	if len(uri) < len(ServicePrefix) || !strings.EqualFold(uri[:len(ServicePrefix)], ServicePrefix) {
		return "", false
	}
	service = strings.ToLower(uri[len(ServicePrefix):])
	return service, strings.HasPrefix(service+".", "sos.") && strings.Trim(service, "abcdefghijklmnopqrstuvwxyz0123456789-.") == ""
}

// Dialled returns the text by which the mapping gateway of a call is found: the URN of an emergency service, or else
// the digits of the Request-URI's user part. It returns "" if the user part is not a number.
func Dialled(callee string) string {
	if _, sos := Service(callee); sos {
		return callee
	}
	n, _ := Normalise(callee)
	return n.Digits
}
