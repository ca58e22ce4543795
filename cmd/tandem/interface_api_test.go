package main

import (
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// openAPI holds the parts of openapi.json that programs depend on. The tests of node/api keep that file current, and its
// examples are real responses.
type openAPI struct {
	Paths      map[string]map[string]apiOperation
	Components struct {
		Schemas   map[string]*apiSchema
		Responses map[string]apiBody
	}
}

type apiOperation struct {
	OperationID string
	Parameters  []struct {
		Name, In string
		Required bool
		Schema   *apiSchema
	}
	RequestBody apiBody
	Responses   map[string]apiBody
}

type apiBody struct {
	Description string
	Required    bool
	Headers     map[string]struct{ Schema *apiSchema }
	Content     map[string]struct {
		Schema  *apiSchema
		Example json.RawMessage
	}
}

type apiSchema struct {
	Ref                  string `json:"$ref"`
	Type                 any    // a name or a list of names
	Format, Description  string
	Enum                 []any
	Required             []string
	Properties           map[string]*apiSchema
	Items                *apiSchema
	AdditionalProperties json.RawMessage // a boolean or a schema
}

func readOpenAPI(t *testing.T) (api *openAPI) {
	if err := json.Unmarshal([]byte(readText(t, "../../node/api/openapi.json")), &api); err != nil {
		t.Fatal(err)
	}
	return api
}

// operations yields each operation with its name, such as "GET /cdrs".
func (api *openAPI) operations(yield func(string, apiOperation) bool) {
	for path, methods := range api.Paths {
		for method, op := range methods {
			if !yield(strings.ToUpper(method)+" "+path, op) {
				return
			}
		}
	}
}

// errorCode matches a code in the description of an error status.
var errorCode = regexp.MustCompile("(?m)^\\* `([a-z-]+)`")

func (l listing) addAPI(api *openAPI) {
	for name, op := range api.operations {
		l.add("operation", name, "", "id "+op.OperationID)
		for _, p := range op.Parameters {
			l.add("operation", name, p.Name, append(l.schemaFacts(api, "request", p.Schema), "sent in "+p.In, factIf(p.Required, required))...)
		}
		for mediaType, c := range op.RequestBody.Content {
			l.add("operation", name, "body", factIf(op.RequestBody.Required, required), mediaType)
			l.add("operation", name, "body", each(mediaType, l.schemaFacts(api, "request", c.Schema))...)
		}
		for status, r := range op.Responses {
			if status >= "400" {
				continue
			}
			l.add("operation", name, status)
			for header := range r.Headers {
				l.add("operation", name, status, "header "+header)
			}
			for mediaType, c := range r.Content {
				l.add("operation", name, status, append(each(mediaType, l.schemaFacts(api, "response", c.Schema)), mediaType)...)
			}
		}
	}
	for status, r := range api.Components.Responses {
		for _, m := range errorCode.FindAllStringSubmatch(r.Description, -1) {
			l.add("error code", status, m[1])
		}
		for _, c := range r.Content {
			l.schemaFacts(api, "response", c.Schema)
		}
	}
}

// schemaFacts returns the facts about a value. It adds the schemas that the value refers to as items of the given kind,
// which is "request" or "response".
func (l listing) schemaFacts(api *openAPI, kind string, s *apiSchema) []string {
	if s == nil {
		return nil
	}
	if s.Ref != "" {
		l.addSchema(api, kind, path.Base(s.Ref))
		return []string{path.Base(s.Ref)}
	}
	var facts []string
	if s.Type != nil {
		facts = append(facts, fmt.Sprint(s.Type))
	}
	if s.Format != "" {
		facts = append(facts, "format "+s.Format)
	}
	if s.Type == "integer" || s.Type == "number" {
		facts = append(facts, unitsIn(s.Description)...)
	}
	for _, v := range s.Enum {
		facts = append(facts, strings.TrimSpace(fmt.Sprint("value ", v)))
	}
	elements := s.Items
	if values := new(apiSchema); json.Unmarshal(s.AdditionalProperties, values) == nil {
		elements = values
	}
	return append(facts, each("of", l.schemaFacts(api, kind, elements))...)
}

func (l listing) addSchema(api *openAPI, kind, name string) {
	if _, added := l[item{kind, name, ""}]; added {
		return
	}
	l.add(kind, name, "")
	s, presence := api.Components.Schemas[name], map[string]string{"request": required, "response": "always present"}[kind]
	for field, value := range s.Properties {
		l.add(kind, name, field, append(l.schemaFacts(api, kind, value), factIf(slices.Contains(s.Required, field), presence))...)
	}
}
