// Package problem builds the errors of the API, which are sent as problem details (RFC 9457).
//
// It never writes a response. A handler returns an [Error] from [New], [NotFound], [BadField] or [FromResult].
package problem

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/client"
)

// BadField returns a 422 problem for one invalid field of a request.
func BadField(location, value, format string, args ...any) *Error {
	var f Fields
	f.Add(location, value, format, args...)
	return f.refusal()
}

// BadCursor returns the 422 problem for a page cursor that does not belong to the requested list.
func BadCursor() *Error {
	return BadField("query.cursor", "", "is invalid: use the cursor from the previous page of this list, in the same sort order")
}

// Fields collects the validation errors of a request's fields.
type Fields struct{ errs []client.FieldError }

// Add records that the field at location has an invalid value.
func (f *Fields) Add(location, value, format string, args ...any) {
	f.errs = append(f.errs, client.FieldError{Location: location, Message: fmt.Sprintf(format, args...), Value: value})
}

// refusal returns a 422 problem that lists all invalid fields, or nil if there are none.
func (f *Fields) refusal() *Error {
	if len(f.errs) == 0 {
		return nil
	}
	first := f.errs[0]
	p := New(http.StatusUnprocessableEntity, client.CodeInvalid, "%s: %s", first.Location, first.Message)
	if first.Value != "" {
		p.Detail = fmt.Sprintf("%s %q: %s", first.Location, first.Value, first.Message)
	}
	p.Errors = f.errs
	return p
}

// Err returns a 422 problem that lists all invalid fields, or nil if no field is invalid.
func (f *Fields) Err() error {
	if p := f.refusal(); p != nil {
		return p
	}
	return nil
}

// Error is the error that API handlers return. Its methods give huma the status, content type and headers of the
// response.
type Error struct{ client.Problem }

// Error implements error.
func (r *Error) Error() string { return r.Detail }

// GetStatus implements huma.StatusError.
func (r *Error) GetStatus() int { return r.Status }

// ContentType implements huma.ContentTypeFilter.
func (r *Error) ContentType(string) string { return MediaType }

// GetHeaders implements huma.HeadersError.
func (r *Error) GetHeaders() http.Header {
	h := http.Header{}
	if r.RetryAfter > 0 || r.Status == http.StatusTooManyRequests || r.Status == http.StatusServiceUnavailable {
		h.Set("Retry-After", strconv.Itoa(max(int(r.RetryAfter.Seconds()), 1)))
	}
	return h
}

// WithHint sets the advice on what to do next and returns r.
func (r *Error) WithHint(format string, args ...any) *Error {
	r.Hint = fmt.Sprintf(format, args...)
	return r
}

const (
	// MediaType is the content type of a problem response.
	MediaType = "application/problem+json"
	// problemBase is the prefix of a problem's "type" field, and is followed by the problem code. The type is a stable
	// URI reference (RFC 9457 section 3.1.1).
	problemBase = "/problems/"
)

// New returns a problem with an HTTP status, one of the codes in package client, and a message.
func New(status int, code, format string, args ...any) *Error {
	return &Error{client.Problem{
		Type: problemBase + code, Title: http.StatusText(status), Status: status, Code: code,
		Detail: fmt.Sprintf(format, args...), Hint: client.GeneralHint(status),
	}}
}

// NotFound returns a 404 problem for the object that format and args describe.
func NotFound(format string, args ...any) *Error {
	return New(http.StatusNotFound, client.CodeNotFound, "%s not found", fmt.Sprintf(format, args...))
}

// FromResult converts the result of a command that the state machine rejected into a problem.
func FromResult(r fsm.Result) *Error {
	status := http.StatusConflict
	switch r.Code {
	case core.NotFound, core.UnknownCall, core.UnknownAccount:
		status = http.StatusNotFound
	case core.Invalid, core.KeyReused, core.BadNumber:
		status = http.StatusUnprocessableEntity
	case core.Forbidden:
		status = http.StatusForbidden
	case core.Full:
		status = http.StatusInsufficientStorage
	case core.Exists, core.Outdated:
		status = http.StatusPreconditionFailed
	case core.Internal:
		status = http.StatusInternalServerError
	case core.CallEnded:
		status = http.StatusGone
	}
	detail := r.Detail
	if detail == "" {
		detail = strings.ReplaceAll(r.Code.String(), "-", " ")
	}
	p := New(status, r.Code.String(), "%s", detail)
	if r.Code.Final() { // clients take an index as proof that no attempt has succeeded
		p.Index = r.Index
	}
	if strings.HasSuffix(detail, billing.ErrFunds.Error()) {
		p.WithHint("a balance cannot go below its credit limit; book a payment or allow more credit, or lock the account to stop its calls")
	}
	switch r.Code {
	case core.Outdated:
		p.WithHint("reload the object to see its current settings, and repeat your change if it is still needed")
	case core.KeyReused:
		p.WithHint("an earlier request with this %s may have succeeded: check its result before you send a new request", client.HeaderKey)
	case core.Internal:
		p.WithHint("an alarm tells the operator about this error; repeating the request will probably fail again")
	case core.Unsupported:
		p.WithHint("upgrade all nodes first; the upgrade also activates the new features: tandem cluster upgrade run")
	case core.Full:
		p.Detail = "limit reached: " + detail
		p.WithHint("this is a fixed limit, so more disk space does not help: add fewer entries, or remove entries that you no longer need")
	case core.Invalid:
		// The state machine reports an invalid field in the form "field: reason".
		if field, reason, ok := strings.Cut(detail, ": "); ok && !strings.ContainsAny(field, " \"") {
			p.Errors = []client.FieldError{{Location: "body." + field, Message: reason}}
		}
	}
	return p
}

// Missing returns the error for an object that does not exist, with a hint that lists the existing objects.
func Missing(about core.Subject) error {
	command, flags := fsm.EntityOf(about.Kind).Command()
	return NotFound("%s", about).WithHint("tandem %s list%s", command, flags)
}
