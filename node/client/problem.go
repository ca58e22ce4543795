package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// Problem is an error response of the API (RFC 9457). Detail says what was rejected and why, and Hint says what to do
// next.
type Problem struct {
	Type    string       `json:"type" doc:"Stable URI reference that identifies the kind of error"`
	Title   string       `json:"title" doc:"Short description of the kind of error"`
	Status  int          `json:"status" doc:"HTTP status"`
	Code    string       `json:"code" doc:"Machine-readable error code" example:"no-leader"`
	Detail  string       `json:"detail" doc:"What failed, and why"`
	Hint    string       `json:"hint,omitempty" doc:"What to do next"`
	Errors  []FieldError `json:"errors,omitempty" nullable:"false" doc:"All invalid fields of the request"`
	Index   uint64       `json:"index,omitempty" doc:"Log index at which the request was rejected. If it is absent, an earlier attempt with the same idempotency key may have succeeded"`
	Node    string       `json:"node,omitempty" doc:"Node that sent this response"`
	ErrorID string       `json:"error_id,omitempty" doc:"After an internal error: the ID under which the node has logged it"`
	// Reading describes how a rejected rate deck was interpreted. It lets the user check the file and answer the
	// importer's questions about its format.
	Reading *DeckReading `json:"reading,omitempty" doc:"How a rejected rate deck was interpreted"`
	Preview *Import      `json:"preview,omitempty" doc:"What the import of a rate deck would have changed, if its dry run has failed"`

	// RetryAfter is the value of the Retry-After header, or 0 if the header is absent.
	RetryAfter time.Duration `json:"-"`

	Gaps []Gap `json:"gaps,omitempty" nullable:"false" doc:"The prerequisites of the request that are missing"`

	Warnings []string `json:"warnings,omitempty" nullable:"false" doc:"With the code needs-confirmation: all harmful effects that the change would have"`

	afterDoubt bool // another node may have received the same request before, and has not responded
}

// FieldError describes one invalid part of a request.
type FieldError struct {
	Location string `json:"location,omitempty" doc:"Location of the invalid value, such as body.currency, query.limit or row 17 column prefix"`
	Message  string `json:"message" doc:"Why the value is invalid"`
	Value    string `json:"value,omitempty" doc:"The invalid value"`
	Row      int    `json:"row,omitempty" doc:"Line of an imported file; the header is line 1"`
	Column   string `json:"column,omitempty" doc:"Column of an imported file"`
}

// These are the values of Problem.Code that API clients are expected to handle. The field can also hold the name of any
// reason for which the state machine rejects a command.
const (
	CodeNoLeader     = "no-leader"
	CodeTimeout      = "not-committed"
	CodeBusy         = "busy"
	CodeUnauthorized = "unauthorized"
	CodeForbidden    = "forbidden"
	CodeUnanswered   = "open-questions"
	CodeNotFound     = "not-found"
	CodeConflict     = "conflict"
	CodeInvalid      = "invalid"
	CodeKeyReused    = "key-reused"
	CodeKeyMissing   = "key-missing"
	CodeFull         = "full"
	CodeUnsupported  = "unsupported"
	CodeRateLimited  = "rate-limited"
	CodeTooLarge     = "too-large"
	CodeInternal     = "internal"
	CodeExpired      = "expired"
	CodeElsewhere    = "ask-another-node" // the node is a witness and did not run the request
	CodeExists       = "exists"           // the object to be created already exists
	CodeOutdated     = "outdated"         // the object has changed since it was read
	// CodeUnconditional means that a PUT was rejected because the object already exists and the request did not
	// explicitly ask to replace it.
	CodeUnconditional = "precondition-required"
)

// Error implements the error interface by returning p.Detail.
func (p *Problem) Error() string { return p.Detail }

// GetStatus returns the HTTP status.
func (p *Problem) GetStatus() int { return p.Status }

// ContentType returns the media type of a problem in JSON.
func (p *Problem) ContentType(string) string { return "application/problem+json" }

// problemOf decodes an error response. A body that is not a Problem comes from an intermediary such as a proxy, so the
// start of the body is used as the detail.
func problemOf(res *http.Response, body []byte, wait time.Duration) *Problem {
	p := &Problem{}
	if err := json.Unmarshal(body, p); err != nil || p.Code == "" {
		text, _, _ := strings.Cut(strings.TrimSpace(string(body[:min(len(body), 200)])), "\n")
		*p = Problem{Code: CodeInternal, Detail: fmt.Sprintf("HTTP %s: %s", res.Status, text)}
	}
	p.Status, p.RetryAfter = res.StatusCode, wait
	return p
}

// GeneralHint returns generic advice for an HTTP status, for use when no more specific hint is available.
func GeneralHint(status int) string {
	switch status {
	case http.StatusNotFound, http.StatusGone:
		return "check the spelling, or look the name up in the list"
	case http.StatusUnauthorized, http.StatusForbidden:
		return "ask an administrator for access"
	case http.StatusConflict, http.StatusPreconditionFailed:
		return "nothing was changed; resolve the conflict and try again"
	case http.StatusRequestEntityTooLarge:
		return "split the request into smaller parts"
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return "try again in a moment"
	}
	return "correct the request and send it again"
}
