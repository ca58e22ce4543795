package target

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"tandem/node/notify/webhook"
)

// Bounds of an HTTP answer.
const (
	maxAnswerHeader = 64 << 10
	maxAnswerBody   = 1 << 10
)

// poster posts to one server. It follows no redirects and uses no proxy.
type poster struct {
	transport          *http.Transport
	username, password string
}

func newPoster(c Config) poster {
	t := &http.Transport{DialContext: c.Dialer.DialContext, TLSHandshakeTimeout: dialTimeout, MaxResponseHeaderBytes: maxAnswerHeader}
	return poster{t, c.Username, c.Password}
}

// post returns the beginning of the answer, also with the error that a status beyond 2xx is.
func (p poster) post(ctx context.Context, url, contentType string, body []byte) (answer string, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", contentType)
	req.Header["Idempotency-Key"] = nil // net/http then repeats it if an idle connection was closed
	if p.username != "" {
		req.SetBasicAuth(p.username, p.password)
	} else if p.password != "" {
		req.Header.Set("Authorization", "Bearer "+p.password)
	}
	res, err := p.transport.RoundTrip(req)
	if err != nil {
		return "", fmt.Errorf("post to %s: %w", req.URL.Host, err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, maxAnswerBody))
	if res.StatusCode/100 != 2 {
		err = fmt.Errorf("post to %s: %d %s", req.URL.Host, res.StatusCode, http.StatusText(res.StatusCode))
	}
	return string(text), err
}

func (p poster) Close() error {
	p.transport.CloseIdleConnections()
	return nil
}

// Endpoint returns the target as a webhook, whose messages the password signs.
func (c Config) Endpoint() webhook.Endpoint {
	return webhook.Endpoint{URL: c.URL.String(), Secret: c.Password, Dial: c.Dialer.DialContext}
}

// hook posts records as {"cdrs": [...]}.
type hook struct{ endpoint webhook.Endpoint }

func (h hook) Write(ctx context.Context, b Batch) error {
	if len(b.Records) == 0 {
		return nil
	}
	body, err := json.Marshal(map[string]any{"cdrs": b.Records})
	if err != nil {
		return err
	}
	id := fmt.Sprintf("cdrs-%d-%d", b.Records[0].ID, b.Records[len(b.Records)-1].ID)
	return h.endpoint.Post(ctx, webhook.Message{ID: id, Attempt: b.Attempt, Body: body})
}

func (hook) Close() error { return nil }
