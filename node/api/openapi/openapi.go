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

// Once says of an operation that it must not happen twice by a retry.
func Once(op huma.Operation) huma.Operation {
	op.Description += "Needs an Idempotency-Key: a retry with the same key gets the first answer, another request with it is refused."
	return op
}

// Tagged puts an operation into a section of the document.
func Tagged(tag string, op huma.Operation) huma.Operation {
	op.Tags = []string{tag}
	return op
}

// What an operation's metadata says: the roles that may use it, and that its
// answer is this node's own view, for which the leader need not be asked.
const (
	MetaRoles  = "roles"
	MetaLocal  = "local"
	MetaCookie = "cookie" // the cookie of a session is proof enough
)

// Operation describes one operation: any of the roles may use it, and the
// administrator; without roles everybody with a token may.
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

// Document is the OpenAPI document, made once.
type Document struct{ json []byte }

// NewDocument renders the document. Call it after all operations are registered.
func NewDocument(o *huma.OpenAPI) (*Document, error) {
	// huma's own error type is never sent: server.finish translates it.
	schemas := o.Components.Schemas.Map()
	delete(schemas, "ErrorModel")
	delete(schemas, "ErrorDetail")
	b, err := json.MarshalIndent(o, "", "  ")
	return &Document{json: append(b, '\n')}, err
}

// Serve sends the document.
func (d *Document) Serve(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/openapi+json")
	_, _ = w.Write(d.json) // the client went away: nobody to tell
}

// BodyOf describes a required request body.
func BodyOf(contentType string, s *huma.Schema) *huma.RequestBody {
	return &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{contentType: {Schema: s}}}
}
