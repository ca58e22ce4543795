package webhook_test

import (
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/node/notify/webhook"
)

// The example comes from the tests of the Standard Webhooks reference libraries.
func TestSignatureIsTheStandards(t *testing.T) {
	const secret, body = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", `{"test": 2432232314}`
	h := http.Header{
		webhook.HeaderID: {"msg_p5jXN8AQM9LWM0D4loKWxJek"}, webhook.HeaderTimestamp: {"1614265330"},
		webhook.HeaderSignature: {"v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="},
	}
	sent := time.Unix(1614265330, 0)
	if err := webhook.Verify(secret, h, []byte(body), sent); err != nil {
		t.Error(err)
	}
	if webhook.Verify(secret, h, []byte(body+" "), sent) == nil {
		t.Error("a changed body passes")
	}
	if webhook.Verify(secret, h, []byte(body), sent.Add(6*time.Minute)) == nil {
		t.Error("a replay passes")
	}
}

func TestPost(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch {
		case r.URL.Path == "/token/moved":
			http.Redirect(w, r, "/token", http.StatusTemporaryRedirect)
		case webhook.Verify("key", r.Header, body, time.Now()) != nil || r.Header.Get(webhook.HeaderAttempt) != "2":
			http.Error(w, "token", http.StatusUnauthorized)
		}
	}))
	defer server.Close()
	ca := x509.NewCertPool()
	ca.AddCert(server.Certificate())
	for want, e := range map[string]webhook.Endpoint{
		"":            {URL: server.URL + "/token", Secret: "key", CA: ca},
		"401":         {URL: server.URL + "/token", Secret: "other", CA: ca},
		"307":         {URL: server.URL + "/token/moved", Secret: "key", CA: ca},
		"certificate": {URL: server.URL + "/token", Secret: "key", CA: x509.NewCertPool()},
		"url":         {URL: server.URL + "/token%"},
	} {
		err := e.Post(t.Context(), webhook.Message{ID: "m1", Attempt: 2, Body: []byte("{}")})
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "token")) {
			t.Errorf("got %v, want %q without the URL's path or the answer's body", err, want)
		}
	}
}
