package vos

import (
	"fmt"
	"maps"
	"slices"
)

// Codes maps the codes of one VOS3000 field to the values of a setting. The codes are from the web interface manual.
type Codes[T comparable] map[int64]T

// Value returns the setting's value for a code. The error lists the supported codes.
func (c Codes[T]) Value(code int64) (T, error) {
	v, ok := c[code]
	if !ok {
		return v, fmt.Errorf("code %d is not supported: the supported codes are %v", code, slices.Sorted(maps.Keys(c)))
	}
	return v, nil
}

// Code returns the code for a setting's value. For any other value, such as an unset setting, it returns fallback.
func (c Codes[T]) Code(value T, fallback int64) int64 {
	for code, v := range c {
		if v == value {
			return code
		}
	}
	return fallback
}

// AccountTypes translates the type of an account. Code 1, a calling card, has no counterpart among the account types.
func AccountTypes() Codes[string] { return Codes[string]{0: "customer", 2: "carrier"} }

// Locks translates the lockType of an account or a rate to the setting "locked".
func Locks() Codes[bool] { return Codes[bool]{0: false, 1: true} }

// Lock says which calls of a gateway or a phone are rejected.
type Lock struct{ Out, In bool }

// DeviceLocks translates the lockType of a gateway or a phone.
func DeviceLocks() Codes[Lock] {
	return Codes[Lock]{0: {}, 1: {Out: true}, 2: {In: true}, 3: {Out: true, In: true}}
}

// PrefixStyles translates prefixStyle to the setting "mode" of a routing gateway.
func PrefixStyles() Codes[string] { return Codes[string]{0: "terminate", 1: "continue"} }

// Protocols translates the protocol of a gateway.
func Protocols() Codes[string] { return Codes[string]{0: "h323", 1: "sip"} }

// MediaModes translates rtpForwardType to the setting "media".
func MediaModes() Codes[string] { return Codes[string]{0: "auto", 1: "on", 2: "off", 3: "must-on"} }

// CallLevels translates callLevel to the setting "reach".
func CallLevels() Codes[string] {
	return Codes[string]{1: "internal", 2: "local", 4: "domestic", 5: "international"}
}

// The codes of registerType, which says how a gateway's address is known.
const (
	Static     = 0 // the gateway has fixed addresses
	Dynamic    = 1 // the gateway registers with the switch
	Registered = 2 // the switch registers with the gateway
)
