package openapi

import (
	"bytes"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestNamedOperationsExist(t *testing.T) {
	document, err := os.ReadFile("../../openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	lists := append(slices.Collect(maps.Values(extraErrors)), withoutCommit)
	for id := range strings.FieldsSeq(strings.Join(lists, " ")) {
		if !bytes.Contains(document, []byte(`"operationId": "`+id+`"`)) {
			t.Errorf("operation %s not found", id)
		}
	}
}
