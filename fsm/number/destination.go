package number

import (
	"cmp"
	"slices"
	"strings"
)

// Destination is a called number after the dial plans and the portability lookup. Prices, taxes, packages and reports
// take a Destination instead of a string, so that they cannot mistake a steering prefix for a part of the number.
type Destination struct {
	callee, routed string // with the steering prefix
	steering       string
	emergency      bool
}

// Resolve returns the destination of a call. The routing number belongs to a ported callee (RFC 4694), and may be
// empty. Both numbers may start with the given steering prefix; see [Forms.Steer].
func Resolve(callee, routing, steering string) Destination {
	return Destination{callee: callee, routed: cmp.Or(routing, callee), steering: steering}
}

// Plain returns the destination of a number that is known to have neither a steering prefix nor a routing number.
func Plain(callee string) Destination { return Resolve(callee, "", "") }

// Marked returns the destination with or without the mark of an emergency call.
func (d Destination) Marked(emergency bool) Destination {
	d.emergency = emergency
	return d
}

// OfCall returns the destination by which a call is sold and reported. An emergency call has a routing number only after a redirect,
// and that number does not belong to the callee.
func (d Destination) OfCall(emergency bool) Destination {
	if emergency {
		d = d.Unported()
	}
	return d.Marked(emergency)
}

// Emergency reports whether the destination has the mark of an emergency call.
func (d Destination) Emergency() bool { return d.emergency }

// ShortEmergency reports whether the destination is an emergency number such as 112. Such a number is not international, so
// its first digits stand for no country.
func (d Destination) ShortEmergency() bool { return d.emergency && len(d.Routed()) <= LongestExtension }

// Callee returns the called number without the steering prefix.
func (d Destination) Callee() string { return strings.TrimPrefix(d.callee, d.steering) }

// International returns the called number in the form of the function [International], or "" for a short emergency number.
func (d Destination) International() string {
	if d.ShortEmergency() {
		return ""
	}
	return International(d.Callee())
}

// Routed returns the routing number, or else the called number, without the steering prefix.
func (d Destination) Routed() string { return strings.TrimPrefix(d.routed, d.steering) }

// Steered is like [Destination.Routed], but includes the steering prefix.
func (d Destination) Steered() string { return d.routed }

// Unported returns the destination without its routing number.
func (d Destination) Unported() Destination {
	d.routed = d.callee
	return d
}

// Names reports whether a prefix of [Destination.Steered] is meant for this destination. With the steering prefix 99
// and a number in the UK, the prefixes 99 and 9944 are, but 994 stands for Azerbaijan.
func (d Destination) Names(prefix string) bool {
	f := Forms{Number: d.Routed()}
	return prefix == d.steering || len(prefix) >= f.past(d.steering)
}

// Under reports whether the number that is routed starts with one of the sorted prefixes. A short emergency number is under no
// prefix but itself and the empty one.
func (d Destination) Under(prefixes []string) bool {
	if d.ShortEmergency() {
		return slices.Contains(prefixes, d.Routed()) || slices.Contains(prefixes, "")
	}
	if _, found := Longest(prefixes, International(d.Routed())); found {
		return true
	}
	prefix, found := Longest(prefixes, d.routed)
	return found && d.Names(prefix)
}
