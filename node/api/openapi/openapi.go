// Package openapi registers the API's operations with huma and produces the OpenAPI document.
//
// It holds no handler and does not check permissions. Describe an operation with [Operation], then add it with
// [Register].
package openapi

import (
	"encoding/json"
	"net/http"
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"tandem/node/api/problem"
	"tandem/node/client"
)

// Once adds to an operation's description that it requires an Idempotency-Key, so that a retry does not execute it
// twice.
func Once(op huma.Operation) huma.Operation {
	op.Description += "Needs an Idempotency-Key: a retry with the same key gets the first answer, another request with it is refused."
	return op
}

// Tagged returns op with the given tag, which selects the operation's section in the OpenAPI document.
func Tagged(tag string, op huma.Operation) huma.Operation {
	op.Tags = []string{tag}
	return op
}

// Keys of an operation's metadata. MetaRoles lists the roles that may use the operation. MetaLocal marks an operation
// that answers from this node's own view, without asking the leader.
const (
	MetaRoles  = "roles"
	MetaLocal  = "local"
	MetaCookie = "cookie" // a session cookie is sufficient authentication
)

// Operation describes an API operation that administrators and the given roles may use. If no roles are given, any
// authenticated caller may use it.
func Operation(api huma.API, method, path, id, summary string, roles ...string) huma.Operation {
	schema := api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[client.Problem](), true, "Problem")
	return huma.Operation{
		Method: method, Path: path, OperationID: id, Summary: summary,
		Metadata: map[string]any{MetaRoles: roles},
		Security: []map[string][]string{{"token": append([]string{}, roles...)}},
		Responses: map[string]*huma.Response{"default": {
			Description: "Refused",
			Content:     map[string]*huma.MediaType{problem.MediaType: {Schema: schema}},
		}},
	}
}

// Document is the OpenAPI document, rendered once as JSON.
type Document struct{ json []byte }

// NewDocument renders the document. Call it after all operations are registered.
func NewDocument(o *huma.OpenAPI) (*Document, error) {
	// The API never sends huma's own error type, because server.finish converts it into a problem.
	schemas := o.Components.Schemas.Map()
	delete(schemas, "ErrorModel")
	delete(schemas, "ErrorDetail")
	b, err := json.MarshalIndent(o, "", "  ")
	return &Document{json: append(b, '\n')}, err
}

// Serve writes the OpenAPI document as the HTTP response.
func (d *Document) Serve(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/openapi+json")
	_, _ = w.Write(d.json) // fails only if the client has disconnected
}

// BodyOf returns the description of a required request body with the given content type and schema.
func BodyOf(contentType string, s *huma.Schema) *huma.RequestBody {
	return &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{contentType: {Schema: s}}}
}
