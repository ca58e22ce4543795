// Package view converts the records of the state machine into the objects that the API returns.
//
// It never changes the state and does not know who made the request; package redact removes the data that the user must
// not see. Call a function that takes an [fsm.State] only while holding a read view of the state.
package view

import (
	"strconv"

	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/client/cdrfield"
)

// nameOf returns names[i], or i in decimal if it is out of range.
func nameOf(names []string, i int) string {
	if i >= 0 && i < len(names) {
		return names[i]
	}
	return strconv.Itoa(i)
}

// Time converts a time on the cluster's clock to the API's time type. The value 0 becomes the zero time.
func Time(t core.Time) client.Time {
	if t == 0 {
		return client.Time{}
	}
	return client.Time{Time: t.Std()}
}

// CallID formats a call ID in hexadecimal. It returns "" for the zero ID.
func CallID(id core.CallID) string { return cdrfield.CallID(id) }
