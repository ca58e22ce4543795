package number

import (
	"cmp"
	"strings"
)

// Destination is a called number after the dial plans and the portability lookup. Prices, taxes, packages and reports
// take a Destination instead of a string, so that they cannot mistake a steering prefix for a part of the number.
type Destination struct {
	callee, routed string // with the steering prefix
	steering       string
}

// Resolve returns the destination of a call. The routing number belongs to a ported callee (RFC 4694), and may be
// empty. Both numbers may start with the given steering prefix; see [Forms.Steer].
func Resolve(callee, routing, steering string) Destination {
	return Destination{callee, cmp.Or(routing, callee), steering}
}

// Plain returns the destination of a number that is known to have neither a steering prefix nor a routing number.
func Plain(callee string) Destination { return Resolve(callee, "", "") }

// Callee returns the called number without the steering prefix.
func (d Destination) Callee() string { return strings.TrimPrefix(d.callee, d.steering) }

// International returns the called number in the form of the function [International].
func (d Destination) International() string { return International(d.Callee()) }

// Routed returns the routing number, or else the called number, without the steering prefix.
func (d Destination) Routed() string { return strings.TrimPrefix(d.routed, d.steering) }

// Steered is like [Destination.Routed], but includes the steering prefix.
func (d Destination) Steered() string { return d.routed }

// Unported returns the destination without its routing number.
func (d Destination) Unported() Destination { return Destination{d.callee, d.callee, d.steering} }

// Names reports whether a prefix of [Destination.Steered] is meant for this destination. With the steering prefix 99
// and a number in the UK, the prefixes 99 and 9944 are, but 994 stands for Azerbaijan.
func (d Destination) Names(prefix string) bool {
	f := Forms{Number: d.Routed()}
	return prefix == d.steering || len(prefix) >= f.past(d.steering)
}

// Under reports whether the number that is routed starts with one of the sorted prefixes.
func (d Destination) Under(prefixes []string) bool {
	if _, found := Longest(prefixes, International(d.Routed())); found {
		return true
	}
	prefix, found := Longest(prefixes, d.routed)
	return found && d.Names(prefix)
}
