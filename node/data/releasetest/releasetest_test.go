package releasetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"tandem/node/data/releasetest"
)

func TestVerify(t *testing.T) {
	want := releasetest.Report{"/cdrs": json.RawMessage(`{"items": [{"seq": 9007199254740993, "fee": "0.60"}]}`)}
	for response, problem := range map[string]string{
		`{"items": [{"seq": 9007199254740993, "fee": "0.60", "new": 1}], "next": ""}`: "<nil>",
		`{"items": [{"seq": 9007199254740993, "fee": "0.66"}]}`:                       "/cdrs .items[0].fee is 0.66, but the release reported 0.60",
		`{"items": [{"seq": 9007199254740992, "fee": "0.60"}]}`:                       ".seq is 9007199254740992",
		`{"items": [{"seq": 9007199254740993}]}`:                                      ".fee is <nil>",
		`{"items": [{"seq": 9007199254740993, "fee": "0.60"}, {}]}`:                   "has 2 items",
		`{}`: "has 0 items",
	} {
		err := want.Verify(t.Context(), func(context.Context, string) (json.RawMessage, error) { return []byte(response), nil })
		if !strings.Contains(fmt.Sprint(err), problem) {
			t.Errorf("%s: got %v, want %s", response, err, problem)
		}
	}
}
