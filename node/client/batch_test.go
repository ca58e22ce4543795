package client

import (
	"net/http"
	"testing"
)

// The caller takes all requests before the failed one as done, so those that the node has skipped are sent again.
func TestBatchFinishesWhatPrecedesAFailure(t *testing.T) {
	c := newClient(t, func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodPut {
			return answer(http.StatusOK, `{}`, "ETag", `"7"`), nil
		}
		return answer(http.StatusOK, `{"responses": [{"status": 200, "etag": "\"5\""}, {"status": 424}, {"status": 422}, {"status": 424}]}`), nil
	})
	var requests []ObjectRequest
	for _, id := range []string{"a", "b", "c", "d"} {
		requests = append(requests, ObjectRequest{Method: http.MethodPut, ID: id, Settings: []byte(`{}`)})
	}
	results, failed, err := c.EachObject(t.Context(), "/accounts", requests)
	if err == nil || failed != 2 || results[1].ETag != `"7"` || results[3].ETag != "" {
		t.Errorf("request %d has failed (%v): %+v", failed, err, results)
	}
}
