package openapi

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// problemCode explains one code of an error status.
type problemCode struct {
	status        int
	code, meaning string
}

var problemCodes = []problemCode{
	{http.StatusBadRequest, client.CodeInvalid, "The body is missing or cannot be parsed."},
	{http.StatusBadRequest, client.CodeKeyMissing, "The operation requires an Idempotency-Key header, and the request has none."},
	{http.StatusUnauthorized, client.CodeUnauthorized, "The token, session, password or signature is missing, wrong or expired."},
	{http.StatusForbidden, client.CodeForbidden, "The sender's role, scopes or address do not allow this request."},
	{http.StatusNotFound, client.CodeNotFound, "An object that the request names does not exist, or the sender may not see it."},
	{http.StatusNotFound, "unknown-account", "The account that should pay for a call does not exist."},
	{http.StatusNotFound, "unknown-call", "The call never existed, or ended long ago."},
	{http.StatusRequestTimeout, client.CodeInvalid, "The body did not arrive in time."},
	{http.StatusConflict, client.CodeConflict, "The current state does not allow the request, for example because the object is in use."},
	{http.StatusConflict, client.CodeUnconfirmed, "The change has a harmful effect, such as the loss of the last administrator. Repeat it with X-Tandem-Confirm: true."},
	{http.StatusConflict, client.CodeUnsupported, "The request needs a higher feature level than the cluster has."},
	{http.StatusConflict, client.CodeElsewhere, "This node does not handle SIP."},
	{http.StatusConflict, "no-money", "The account cannot pay. Other codes, such as `locked` or `no-route`, also say why a call or a charge was rejected."},
	{http.StatusGone, client.CodeExpired, "The CDR or recording has expired, was purged, or is lost."},
	{http.StatusGone, "call-ended", "The call has ended."},
	{http.StatusPreconditionFailed, client.CodeOutdated, "The object has changed since it was read."},
	{http.StatusPreconditionFailed, client.CodeExists, "The object to be created already exists."},
	{http.StatusRequestEntityTooLarge, client.CodeTooLarge, "The body or the requested result exceeds a size limit."},
	{http.StatusUnsupportedMediaType, client.CodeInvalid, "The Content-Type of the body is not supported."},
	{http.StatusMisdirectedRequest, client.CodeElsewhere, "This node is a witness or lacks a part of the history. Send the request to another node."},
	{http.StatusUnprocessableEntity, client.CodeInvalid, "A parameter, cursor or field is invalid or unknown. The property errors says which."},
	{http.StatusUnprocessableEntity, client.CodeKeyReused, "The Idempotency-Key was already used for a different request."},
	{http.StatusUnprocessableEntity, client.CodeUnanswered, "The layout of an uploaded file is ambiguous. Repeat the request with the answers."},
	{http.StatusUnprocessableEntity, "bad-number", "A telephone number contains letters or has no digits."},
	{http.StatusPreconditionRequired, client.CodeUnconditional, "The object exists. Send If-Match or replace=true to replace it."},
	{http.StatusTooManyRequests, client.CodeRateLimited, "A rate limit was reached. Retry after the time in Retry-After."},
	{http.StatusInternalServerError, client.CodeInternal, "An unexpected error occurred. The node's log has the details."},
	{http.StatusNotImplemented, client.CodeUnsupported, "This node has no key files."},
	{http.StatusBadGateway, client.CodeInternal, "The payment provider or identity provider failed. Nothing was charged or changed."},
	{http.StatusServiceUnavailable, client.CodeNoLeader, "The cluster has no leader, or this node is not ready. Retry, or use another node."},
	{http.StatusServiceUnavailable, client.CodeTimeout, "The request timed out, and a change may still be applied. Retry with the same Idempotency-Key."},
	{http.StatusServiceUnavailable, client.CodeBusy, "The cluster is overloaded or still starting. Retry after the time in Retry-After."},
	{http.StatusInsufficientStorage, client.CodeFull, "A fixed limit on the number of objects was reached."},
	{http.StatusInsufficientStorage, client.CodeTooLarge, "The node has no disk space to process the file."},
}

// withoutCommit lists the operations that commit no command, although their method is not GET.
const withoutCommit = `test-dial-plan simulate-route try-message dry-run-blacklist make-rate-deck reconcile-calls
	test-channel ping-routing-gateway offer-totp rebuild-statistics transfer-leadership put-node-keys request-password-reset
	begin-dry-run end-dry-run run-batch invite-user preview-routes preview-fraud-rule preview-rates
	preview-import-routes preview-number-group preview-number-list`

// extraErrors lists, for each status, the operations that can return it for a reason that [canFail] cannot derive.
var extraErrors = map[int]string{
	http.StatusUnauthorized: `sign-in receive-payment-notice finish-single-sign-on`,
	http.StatusForbidden:    `reset-password`,
	http.StatusNotFound:     `search-cdrs export-cdrs list-payments list-quality follow-events simulate-route try-message get-readiness`,
	http.StatusConflict: `verify-changes ledger-sums diff-rates preview-invoice listen-to-call get-node-keys put-node-keys
		simulate-route try-message ping-routing-gateway offer-totp transfer-leadership list-branch-bookings export-numbers export-networks
		get-profile invite-user preview-import-routes`,
	http.StatusGone: `get-cdr get-recording download-recording trace-call try-message
		end-call transfer-call play-sound stop-playback`,
	http.StatusPreconditionFailed: `put-sound undo-change lock-account unlock-account change-password enrol-totp reset-password
		import-rates import-numbers roll-back-numbers import-phones import-areas import-exchange-rates import-networks`,
	http.StatusRequestEntityTooLarge: `get-report export-report list-traffic`,
	http.StatusMisdirectedRequest: `search-cdrs follow-cdrs get-cdr trace-back trace-call get-recording download-recording
		list-changes verify-changes get-report export-report list-traffic`,
	http.StatusNotImplemented:      `get-node-keys put-node-keys`,
	http.StatusBadGateway:          `start-checkout begin-single-sign-on finish-single-sign-on`,
	http.StatusInsufficientStorage: `reconcile-calls preview-import-routes`,
}

// canFail reports whether an operation can respond with an error status.
func canFail(op *huma.Operation, status int) bool {
	among := func(ids string) bool { return slices.Contains(strings.Fields(ids), op.OperationID) }
	takes := func(header string) bool {
		return slices.ContainsFunc(op.Parameters, func(p *huma.Param) bool { return p.Name == header })
	}
	secured := op.Security != nil
	writes := op.Method != http.MethodGet && op.Metadata[MetaLocal] != true
	commits := writes && !among(withoutCommit)
	needsBody := op.RequestBody != nil && op.RequestBody.Required
	return among(extraErrors[status]) || map[int]bool{
		http.StatusBadRequest:            needsBody || op.Metadata[metaOnce] == true,
		http.StatusUnauthorized:          secured,
		http.StatusForbidden:             secured,
		http.StatusNotFound:              commits || strings.Contains(op.Path, "{"),
		http.StatusRequestTimeout:        needsBody,
		http.StatusConflict:              commits,
		http.StatusPreconditionFailed:    takes("If-Match"),
		http.StatusRequestEntityTooLarge: op.RequestBody != nil,
		http.StatusUnsupportedMediaType:  needsBody,
		http.StatusMisdirectedRequest:    writes,
		http.StatusUnprocessableEntity:   true, // every operation rejects unknown query parameters
		http.StatusPreconditionRequired:  takes("replace"),
		http.StatusTooManyRequests:       secured || writes,
		http.StatusInternalServerError:   true,
		http.StatusServiceUnavailable:    secured || writes,
		http.StatusInsufficientStorage:   commits,
	}[status]
}

// Lists reports whether the OpenAPI document lists a problem's status and code for an operation. Status 409 allows any
// code, because it passes on all the reasons for which the state machine rejects a call.
func Lists(op *huma.Operation, p *client.Problem) bool {
	return canFail(op, p.Status) && slices.ContainsFunc(problemCodes, func(c problemCode) bool {
		return c.status == p.Status && (c.code == p.Code || c.status == http.StatusConflict)
	})
}

// addErrors adds a shared response for each error status, and refers to it from the operations that can return it.
func addErrors(o *huma.OpenAPI, operations []*huma.Operation) {
	o.Components.Responses = map[string]*huma.Response{}
	for _, c := range problemCodes {
		name := strings.ReplaceAll(http.StatusText(c.status), " ", "")
		if o.Components.Responses[name] == nil {
			o.Components.Responses[name] = errorResponse(c.status)
			for _, op := range operations {
				if canFail(op, c.status) {
					op.Responses[strconv.Itoa(c.status)] = &huma.Response{Ref: "#/components/responses/" + name}
				}
			}
		}
		o.Components.Responses[name].Description += "\n* `" + c.code + "`: " + c.meaning
	}
}

func errorResponse(status int) *huma.Response {
	r := &huma.Response{
		Description: http.StatusText(status) + ". The problem's code gives the reason:\n",
		Content:     map[string]*huma.MediaType{problem.MediaType: {Schema: &huma.Schema{Ref: schemaPrefix + "Problem"}}},
	}
	if status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable {
		r.Headers = map[string]*huma.Header{
			"Retry-After": {Description: "Seconds to wait before a retry", Schema: &huma.Schema{Type: huma.TypeInteger}},
		}
	}
	return r
}
