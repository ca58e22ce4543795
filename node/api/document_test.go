package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"net/http"
	"os"
	"regexp"
	"testing"
)

var update = flag.Bool("update", false, "rewrite openapi.json and the responses of the examples")

// The committed OpenAPI document must equal the document that a node serves, so that API changes are visible in code
// review.
func TestDocument(t *testing.T) {
	w := newWorld(t)
	res, got := w.request(http.MethodGet, "/api/v1/openapi.json", "", "")
	if res.StatusCode != http.StatusOK {
		t.Fatal(res.Status)
	}
	if *update {
		if err := os.WriteFile("openapi.json", []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile("openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal([]byte(got), want) {
		t.Error("openapi.json is not what the API serves: go test ./node/api -run TestDocument -update")
	}
}

// The names of paths, fields and values are those of GLOSSARY.md.
func TestVocabulary(t *testing.T) {
	document, err := os.ReadFile("openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	avoided := regexp.MustCompile(`"([^" ]*[-_/])?(client|vendor|agent|ingress|egress|recharge|price.list)e?s?([-_:][^" ]*)?"`)
	for _, name := range avoided.FindAllString(string(document), -1) {
		if name != `"user_agent"` && name != `"client_id"` && name != `"client_secret"` { // terms of HTTP and OAuth
			t.Errorf("the API has the name %s", name)
		}
	}
}

// document is the part of openapi.json that tests read.
type document struct {
	Paths      map[string]map[string]documentedOperation
	Components struct{ Schemas map[string]documentedSchema }
}

type documentedOperation struct {
	Parameters []struct {
		Name, In string
		Schema   documentedSchema
	}
	RequestBody *documentedBody
	Responses   map[string]documentedBody
}

type documentedBody struct {
	Content map[string]struct {
		Schema  documentedSchema
		Example any
	}
}

type documentedSchema struct {
	Ref         string `json:"$ref"`
	Description string
	Enum        []string
	Items       *documentedSchema
	Properties  map[string]documentedSchema
}

func readDocument(t testing.TB) (doc document) {
	t.Helper()
	text, err := os.ReadFile("openapi.json")
	if err := cmp.Or(err, json.Unmarshal(text, &doc)); err != nil {
		t.Fatal(err)
	}
	return doc
}

func TestPropertiesAreDescribed(t *testing.T) {
	for name, schema := range readDocument(t).Components.Schemas {
		for property, p := range schema.Properties {
			if p.Description == "" {
				t.Errorf("%s.%s has no description: add a doc tag to the field, and run make generate", name, property)
			}
		}
	}
}
