package client

import "net/http"

// The HTTP headers with which the API reports the effect of a change, and asks for a confirmation.
const (
	// HeaderOutcome says what a successful request has done to the cluster's state. Its values are the Outcome constants.
	HeaderOutcome = "X-Tandem-Outcome"
	// HeaderChanged lists the settings that have changed, separated by commas. It comes only with [OutcomeChanged].
	HeaderChanged = "X-Tandem-Changed"
	// HeaderWarning describes a harmful effect of a change that has been made. The header can repeat.
	HeaderWarning = "X-Tandem-Warning"
	// HeaderConfirm says which warnings stop a change with [CodeUnconfirmed]: none if it is "true", and all if it is "false".
	// Without the header, only the loss of a login stops a change.
	HeaderConfirm = "X-Tandem-Confirm"
)

// The values of [HeaderOutcome].
const (
	OutcomeCreated   = "created"
	OutcomeChanged   = "changed" // the settings of one object
	OutcomeDeleted   = "deleted"
	OutcomeApplied   = "applied"   // any other change, which the response's body describes
	OutcomeUnchanged = "unchanged" // everything was already as the request asks
)

// CodeUnconfirmed means that a change was not made, because it has a warning. Repeat the request with [HeaderConfirm].
const CodeUnconfirmed = "needs-confirmation"

// observe passes the outcome of a successful change to Config.Observe.
func (c *conn) observe(h http.Header) {
	if outcome := h.Get(HeaderOutcome); outcome != "" && c.cfg.Observe != nil {
		c.cfg.Observe(outcome, h.Values(HeaderWarning))
	}
}
