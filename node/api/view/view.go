// Package view converts the records of the state machine into the objects that the API returns.
//
// It never changes the state and does not know who is asking; package redact removes what the caller must not see.
// Call a function that takes an [fsm.State] only inside a view of the state.
package view

import (
	"encoding/hex"
	"strconv"

	"tandem/fsm/core"
	"tandem/node/client"
)

// nameOf returns the name of a value, or its number.
func nameOf(names []string, i int) string {
	if i >= 0 && i < len(names) {
		return names[i]
	}
	return strconv.Itoa(i)
}

// Time converts log time; 0 stays zero.
func Time(t core.Time) client.Time {
	if t == 0 {
		return client.Time{}
	}
	return client.Time{Time: t.Std()}
}

// CallID prints a call's id; the zero id is empty.
func CallID(id core.CallID) string {
	if id == (core.CallID{}) {
		return ""
	}
	return hex.EncodeToString(id[:])
}
