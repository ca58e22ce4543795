package target

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"

	"tandem/node/host/outbound"
	"tandem/node/notify/webhook"
)

// maxAnswerBody is the number of bytes that are read of a response.
const maxAnswerBody = 1 << 10

// poster sends POST requests to one server. It does not follow redirects or use a proxy.
type poster struct {
	transport          *http.Transport
	username, password string
}

func newPoster(c Config) poster {
	t := outbound.Transport(outbound.Config{Dial: c.dialHTTP, Idle: 1, Timeout: dialTimeout})
	return poster{t, c.Username, c.Password}
}

// post sends a POST request and returns up to maxAnswerBody bytes of the response body. If the status is not 2xx, it
// returns an error together with the body.
func (p poster) post(ctx context.Context, url, contentType string, body []byte) (answer string, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", contentType)
	req.Header["Idempotency-Key"] = nil // makes net/http retry if an idle connection was closed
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

// Endpoint returns the target as a webhook endpoint, with the password as the signing secret.
func (c Config) Endpoint() webhook.Endpoint {
	return webhook.Endpoint{URL: c.URL.String(), Secret: c.Password, Dial: c.dialHTTP}
}

// hook is a Target that posts records to a webhook as {"cdrs": [...]}.
type hook struct{ endpoint webhook.Endpoint }

func (h hook) Write(ctx context.Context, b Batch) error {
	if len(b.Records) == 0 {
		return nil
	}
	body, err := json.Marshal(map[string]any{"cdrs": b.Records})
	if err != nil {
		return err
	}
	id := fmt.Sprintf("cdrs-%d-%d", b.Records[0].id(), b.Records[len(b.Records)-1].id())
	return h.endpoint.Post(ctx, webhook.Message{ID: id, Attempt: b.Attempt, Body: body})
}

func (hook) Close() error { return nil }

func (c Config) dialHTTP(ctx context.Context, network, address string) (net.Conn, error) {
	if c.Dial != nil {
		return c.Dial(ctx, network, address)
	}
	return c.Dialer.DialContext(ctx, network, address)
}
