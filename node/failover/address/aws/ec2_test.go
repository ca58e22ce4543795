package aws

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"

	"tandem/node/host/config"
)

func TestRateLimitIsAwaited(t *testing.T) {
	for status, succeeds := range map[int]bool{http.StatusServiceUnavailable: true, http.StatusBadRequest: false} {
		var requests atomic.Int32
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) == 1 {
				w.WriteHeader(status)
			}
			io.WriteString(w, "<Response/>")
		}))
		for name, value := range map[string]string{
			"AWS_ENDPOINT_URL_EC2": api.URL, "AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_EC2_METADATA_DISABLED": "true",
		} {
			t.Setenv(name, value)
		}
		e := newEC2(config.AWS{Region: "eu-central-1"})
		err := e.call(t.Context(), "AssociateAddress", url.Values{}, &struct{}{})
		if api.Close(); (err == nil) != succeeds {
			t.Errorf("status %d: %v after %d requests", status, err, requests.Load())
		}
	}
}
