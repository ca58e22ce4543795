// Package webhook posts signed messages to HTTP endpoints. The headers and signature follow Standard Webhooks
// (standardwebhooks.com), so receivers can use an existing library.
//
// It makes one attempt and never queues a message. Retries are left to the caller, because only the caller knows how to
// resend a message after a crash.
//
//	endpoint := webhook.Endpoint{URL: "https://example.com/hook", Secret: secret}
//	err := endpoint.Post(ctx, webhook.Message{ID: "alarm-7", Attempt: 1, Body: body})
package webhook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/node/host/outbound"
)

// The headers of a message.
const (
	HeaderID        = "Webhook-Id"
	HeaderTimestamp = "Webhook-Timestamp"
	HeaderSignature = "Webhook-Signature"
	HeaderAttempt   = "Webhook-Attempt" // not in the standard; above 1, the message may be a duplicate
)

const (
	timeout         = 15 * time.Second // timeout of one attempt
	tolerance       = 5 * time.Minute  // maximum timestamp skew, to prevent replay attacks
	maxCheckedBytes = 64 << 10         // how much of the response's body Message.Check gets
)

// Endpoint is the destination of webhook messages.
type Endpoint struct {
	URL string // errors omit the path, which may contain a secret token
	// Secret is the signing key: either any text, or "whsec_" followed by the key in base64. If Secret is empty,
	// messages are not signed.
	Secret string
	CA     *x509.CertPool // trusted root CAs; nil means the system's roots
	// Dial opens connections. If it is nil, the host's network and the proxy set in the environment are used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Message is the content of one webhook request.
type Message struct {
	ID          string // the same in every attempt, so the receiver can detect duplicates
	Attempt     int    // attempt number, starting at 1; 0 is treated as 1
	ContentType string // defaults to application/json
	Body        []byte
	// Check, if not nil, examines the start of a 2xx response's body. Its error must not quote that body.
	Check func(response []byte) error
}

// Post sends a message and returns nil if the endpoint responds with a 2xx status. A redirect is a failure, and the
// response body is never shown, so that a user who sets the URL cannot read pages that only the node can reach.
func (e Endpoint) Post(ctx context.Context, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.URL, bytes.NewReader(m.Body))
	if bad, ok := errors.AsType[*url.Error](err); ok {
		err = bad.Err // omit the URL, which may contain a token
	}
	if err != nil {
		return fmt.Errorf("url: %w", err)
	}
	h := req.Header
	h.Set("Content-Type", cmp.Or(m.ContentType, "application/json"))
	h.Set("User-Agent", "tandem")
	h.Set(HeaderAttempt, strconv.Itoa(max(m.Attempt, 1)))
	Sign(h, e.Secret, m.ID, m.Body)
	transport := outbound.Transport(outbound.Config{Dial: e.Dial, Proxy: true, TLS: &tls.Config{RootCAs: e.CA}})
	defer transport.CloseIdleConnections() // also cancels a dial that is still in progress
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("post to %s: %w", req.URL.Host, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("post to %s: %d %s", req.URL.Host, resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	if m.Check == nil {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxCheckedBytes))
	if err = cmp.Or(err, m.Check(body)); err != nil {
		return fmt.Errorf("post to %s: %w", req.URL.Host, err)
	}
	return nil
}

// Sign sets the headers with a message's ID and the current time. Unless the secret is empty, it also adds the signature.
func Sign(h http.Header, secret, id string, body []byte) {
	h.Set(HeaderID, id)
	h.Set(HeaderTimestamp, strconv.FormatInt(time.Now().Unix(), 10))
	if secret != "" {
		h.Set(HeaderSignature, signature(secret, h, body))
	}
}

// Verify checks the signature and timestamp of a message, as a receiver should. A sender that is replacing its secret
// sends several signatures, separated by spaces.
func Verify(secret string, h http.Header, body []byte, now time.Time) error {
	want := []byte(signature(secret, h, body))
	if !slices.ContainsFunc(strings.Fields(h.Get(HeaderSignature)), func(given string) bool { return hmac.Equal([]byte(given), want) }) {
		return errors.New("wrong signature")
	}
	sent, err := strconv.ParseInt(h.Get(HeaderTimestamp), 10, 64)
	if err != nil || now.Sub(time.Unix(sent, 0)).Abs() > tolerance {
		return fmt.Errorf("timestamp is more than %s off", tolerance)
	}
	return nil
}

func signature(secret string, h http.Header, body []byte) string {
	key := []byte(secret)
	if encoded, ok := strings.CutPrefix(secret, "whsec_"); ok {
		if decoded, err := base64.StdEncoding.DecodeString(encoded); err == nil {
			key = decoded
		}
	}
	mac := hmac.New(sha256.New, key)
	io.WriteString(mac, h.Get(HeaderID)+"."+h.Get(HeaderTimestamp)+".")
	mac.Write(body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}
