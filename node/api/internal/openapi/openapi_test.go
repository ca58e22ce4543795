package openapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
)

func TestOnlyTheDocumentHasOutputSchemas(t *testing.T) {
	type Balance struct{ Amount string }
	type output struct{ Body Balance }
	api := humago.New(http.NewServeMux(), huma.DefaultConfig("Test", "1"))
	Register(api, Operation(api, http.MethodGet, "/balance", "get-balance", "Show the balance"),
		func(context.Context, *struct{}) (*output, error) { return new(output), nil })
	document := httptest.NewRecorder()
	Document(api.OpenAPI(), []*huma.Operation{api.OpenAPI().Paths["/balance"].Get})(document, nil)
	if text := document.Body.String(); !strings.Contains(text, schemaPrefix+"Balance") || !strings.Contains(text, `"Amount"`) {
		t.Errorf("the document lacks the schema of the output:\n%s", text)
	}
	if api.OpenAPI().Components.Schemas.Map()["Balance"] != nil {
		t.Error("the schema of the output is in the registry that requests read")
	}
}
