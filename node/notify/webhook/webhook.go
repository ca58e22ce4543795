// Package webhook posts signed messages to HTTP endpoints. Headers and signature are those of
// Standard Webhooks (standardwebhooks.com), so receivers can use a ready library.
//
// It makes one attempt and never queues: the caller knows how to repeat a message
// after a crash, and this package does not.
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
	"strconv"
	"strings"
	"time"
)

// The headers of a message.
const (
	HeaderID        = "Webhook-Id"
	HeaderTimestamp = "Webhook-Timestamp"
	HeaderSignature = "Webhook-Signature"
	HeaderAttempt   = "Webhook-Attempt" // our addition: above 1, the message may have arrived before
)

const (
	timeout        = 15 * time.Second // of one attempt
	tolerance      = 5 * time.Minute  // of a timestamp, against replays
	maxHeaderBytes = 64 << 10         // of an answer
)

// Endpoint is where messages go.
type Endpoint struct {
	URL string // errors show only its host, since chat systems keep a token in the path
	// Secret is the key of the signature: any text, or whsec_ and the key in base64. Empty: no signature.
	Secret string
	CA     *x509.CertPool // nil: the system's
	// Dial connects; nil: the kernel's network, through the environment's proxy.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Message is one request.
type Message struct {
	ID          string // the same in each attempt: the receiver's key against duplicates
	Attempt     int    // 0: the first
	ContentType string // empty: application/json
	Body        []byte
}

// Post returns nil if the endpoint has answered 2xx. A redirect is a failure, and the body of
// an answer is not read: whoever sets a URL cannot read pages that only the node reaches.
func (e Endpoint) Post(ctx context.Context, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.URL, bytes.NewReader(m.Body))
	if bad, ok := errors.AsType[*url.Error](err); ok {
		err = bad.Err // without the URL
	}
	if err != nil {
		return fmt.Errorf("url: %w", err)
	}
	h := req.Header
	h.Set("Content-Type", cmp.Or(m.ContentType, "application/json"))
	h.Set("User-Agent", "tandem")
	h.Set(HeaderID, m.ID)
	h.Set(HeaderTimestamp, strconv.FormatInt(time.Now().Unix(), 10))
	h.Set(HeaderAttempt, strconv.Itoa(max(m.Attempt, 1)))
	if e.Secret != "" {
		h.Set(HeaderSignature, signature(e.Secret, h, m.Body))
	}
	transport := &http.Transport{
		DialContext: e.Dial, DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeaderBytes,
		TLSClientConfig: &tls.Config{RootCAs: e.CA, MinVersion: tls.VersionTLS12}, TLSHandshakeTimeout: timeout,
	}
	if e.Dial == nil {
		transport.Proxy = http.ProxyFromEnvironment
	}
	defer transport.CloseIdleConnections() // also ends a dial that is still under way
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("post to %s: %w", req.URL.Host, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("post to %s: %d %s", req.URL.Host, resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	return nil
}

// Verify checks a message as its receiver should.
func Verify(secret string, h http.Header, body []byte, now time.Time) error {
	if !hmac.Equal([]byte(h.Get(HeaderSignature)), []byte(signature(secret, h, body))) {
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
