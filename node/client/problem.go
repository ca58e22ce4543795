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
	Type   string       `json:"type" doc:"Stable reference of the kind of problem"`
	Title  string       `json:"title" doc:"The kind of problem in words"`
	Status int          `json:"status" doc:"HTTP status"`
	Code   string       `json:"code" doc:"The kind of problem for programs" example:"no-leader"`
	Detail string       `json:"detail" doc:"What was refused, and why"`
	Hint   string       `json:"hint,omitempty" doc:"What to do next"`
	Errors []FieldError `json:"errors,omitempty" nullable:"false" doc:"What is wrong with the request, in full"`
	Index  uint64       `json:"index,omitempty" doc:"Log index of the decision"`
	Node   string       `json:"node,omitempty" doc:"Node that answered"`

	// RetryAfter is the value of the Retry-After header, or 0 if the header is absent.
	RetryAfter time.Duration `json:"-"`
}

// FieldError describes one invalid part of a request.
type FieldError struct {
	Location string `json:"location,omitempty" doc:"Where: body.currency, query.limit, row 17 column prefix"`
	Message  string `json:"message" doc:"Why"`
	Value    string `json:"value,omitempty" doc:"What was sent"`
	Row      int    `json:"row,omitempty" doc:"Line of an imported file; the header is line 1"`
	Column   string `json:"column,omitempty" doc:"Column of an imported file"`
}

// The values of Problem.Code that programs act on. Any other value is the name of a rejection code of the state
// machine.
const (
	CodeNoLeader     = "no-leader"
	CodeTimeout      = "not-committed"
	CodeBusy         = "busy"
	CodeUnauthorized = "unauthorized"
	CodeForbidden    = "forbidden"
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
	// CodeUnconditional means that a PUT would replace an existing object but did not explicitly ask to.
	CodeUnconditional = "precondition-required"
)

// Error returns the detail.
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
		return "check the name against the list of its kind"
	case http.StatusUnauthorized, http.StatusForbidden:
		return "ask an administrator for access"
	case http.StatusConflict, http.StatusPreconditionFailed:
		return "nothing was changed; resolve that first, then ask again"
	case http.StatusRequestEntityTooLarge:
		return "send less at a time"
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return "try again in a moment"
	}
	return "correct the request and send it again"
}
