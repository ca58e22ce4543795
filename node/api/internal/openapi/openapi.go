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
	"time"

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
	metaOutput = "output" // a func(huma.Registry) that adds the schemas of the output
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
func Document(served *huma.OpenAPI, operations []*huma.Operation) http.HandlerFunc {
	render := sync.OnceValues(func() ([]byte, error) {
		// These additions change only documentation, which no running request reads.
		o := withOutputs(*served, operations)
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

const schemaPrefix = "#/components/schemas/"

// NewRegistry returns an empty registry of schemas that knows the API's formats for times and durations.
func NewRegistry() huma.Registry {
	schemas := huma.NewMapRegistry(schemaPrefix, huma.DefaultSchemaNamer)
	schemas.RegisterTypeAlias(reflect.TypeFor[client.Time](), reflect.TypeFor[time.Time]())
	schemas.RegisterTypeAlias(reflect.TypeFor[client.Seconds](), reflect.TypeFor[float64]())
	return schemas
}

// withOutputs adds the schemas of their outputs to the operations, and returns the complete document. It derives a new
// registry from the Go types, because running requests read the API's registry without a lock. Like huma, it panics if
// two types have the same name.
func withOutputs(o huma.OpenAPI, operations []*huma.Operation) *huma.OpenAPI {
	schemas := NewRegistry()
	for name := range o.Components.Schemas.Map() {
		schemas.Schema(o.Components.Schemas.TypeFromRef(schemaPrefix+name), true, name)
	}
	for _, op := range operations {
		if addSchemas, ok := op.Metadata[metaOutput].(func(huma.Registry)); ok {
			addSchemas(schemas)
		}
	}
	// The API never sends huma's own error type, because server.finish converts it into a problem.
	delete(schemas.Map(), "ErrorModel")
	delete(schemas.Map(), "ErrorDetail")
	o.Components = new(*o.Components)
	o.Components.Schemas = schemas
	return &o
}

// BodyOf returns the description of a required request body with the given content type and schema.
func BodyOf(contentType string, s *huma.Schema) *huma.RequestBody {
	return &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{contentType: {Schema: s}}}
}
