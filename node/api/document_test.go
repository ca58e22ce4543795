package api

import (
	"bytes"
	"flag"
	"net/http"
	"os"
	"regexp"
	"testing"
)

var update = flag.Bool("update", false, "rewrite openapi.json")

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
		if name != `"user_agent"` {
			t.Errorf("the API has the name %s", name)
		}
	}
}
