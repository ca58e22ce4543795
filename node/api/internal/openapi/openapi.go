// Package openapi registers the API's operations with huma and produces the OpenAPI document.
//
// It holds no handler and does not check permissions. Describe an operation with [Operation], then add it with
// [Register].
package openapi

import (
	"encoding/json"
	"net/http"
	"reflect"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// Once appends a note to an operation's description. The note says that the operation requires an Idempotency-Key,
// which prevents a retry from executing it twice.
func Once(op huma.Operation) huma.Operation {
	op.Metadata[metaOnce] = true
	op.Description += "Requires an Idempotency-Key header. A retry with the same key returns the first response. A different request with the same key is rejected."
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
	metaOnce   = "once"   // the operation requires an idempotency key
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
			Description: "An unexpected error",
			Content:     map[string]*huma.MediaType{problem.MediaType: {Schema: schema}},
		}},
	}
}

// Document returns a handler that serves the OpenAPI document as JSON. Call it after all operations are registered.
// The document is rendered at the first request, because most nodes are never asked for it.
func Document(o *huma.OpenAPI, operations []*huma.Operation) http.HandlerFunc {
	// The API never sends huma's own error type, because server.finish converts it into a problem.
	schemas := o.Components.Schemas.Map()
	delete(schemas, "ErrorModel")
	delete(schemas, "ErrorDetail")
	render := sync.OnceValues(func() ([]byte, error) {
		// These additions change only documentation, which no running request reads.
		addErrors(o, operations)
		if err := addExamples(operations); err != nil {
			return nil, err
		}
		b, err := json.MarshalIndent(o, "", "  ")
		return append(b, '\n'), err
	})
	return func(w http.ResponseWriter, _ *http.Request) {
		document, err := render()
		if err != nil {
			http.Error(w, "cannot render the OpenAPI document: "+err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/openapi+json")
		_, _ = w.Write(document) // fails only if the client has disconnected
	}
}

// BodyOf returns the description of a required request body with the given content type and schema.
func BodyOf(contentType string, s *huma.Schema) *huma.RequestBody {
	return &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{contentType: {Schema: s}}}
}
