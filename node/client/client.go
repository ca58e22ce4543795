// Package client is the Go client for a node's HTTP API, together with the request and response types. The server
// (package api), the command line and the tests share these types, so that the command line prints exactly what the
// server sent.
//
// The client makes no decisions of its own and keeps no state between requests. It never retries a request that could
// take effect twice. A payment carries an idempotency key, and a request that is unsafe to repeat is sent to the next
// address only if it reached no node.
//
//	c, err := client.New(client.Config{Addrs: []string{"https://10.0.0.11:8443"}, Token: token})
//	account, receipt, err := c.PutAccount(ctx, "acme", client.AccountSettings{...})
//	for cdr, err := range client.Each(ctx, query, c.CDRs) { ... }
//
// If the API rejects a request, the error is a [*Problem]. If no node can be reached, it is an [*UnreachableError].
package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Prefix is the URL path prefix of all API resources.
const Prefix = "/api/v1"

// The HTTP headers that the API uses in addition to the standard ones.
const (
	HeaderIndex = "X-Tandem-Index"  // log index that the response reflects
	HeaderNode  = "X-Tandem-Node"   // name of the node that responded
	HeaderKey   = "Idempotency-Key" // makes it safe to repeat a change
	// HeaderPartial is "true" if a file lacks data that is lost.
	HeaderPartial = "X-Tandem-Partial"
	// HeaderReason gives the reason for a change, which is stored in the audit trail.
	HeaderReason = "X-Tandem-Reason"
	// HeaderBatch is the HTTP header that marks a request as part of a batch of changes. The API then waits for all
	// nodes to apply the changes only once, at the end of the batch.
	HeaderBatch = "X-Tandem-Batch"
)

// The values of [HeaderBatch].
const (
	BatchGoesOn = "more" // more changes follow; respond without waiting for all nodes
	BatchEnds   = "end"  // respond once all nodes have applied the batch's changes
)

// Config holds the addresses of the API and the client's credentials and options.
type Config struct {
	// Addrs lists the nodes as URLs or as host:port. The host:port form uses https, or http for a loopback address. The
	// addresses are tried in order until a node can be reached.
	Addrs []string
	// Token is the API token, in the form "tandem_<id>_<secret>".
	Token string
	// HTTP sends the requests and determines which certificates are trusted. If it is nil, [http.DefaultClient] is
	// used.
	HTTP *http.Client
	// Stale makes reads use the queried node's replica without consulting the leader, so results may be out of date.
	Stale bool
	// Reason is sent as the reason for each change and is stored in the audit trail.
	Reason string
	// Confirm accepts the warnings of all changes, such as the loss of the last administrator.
	Confirm bool
	// Observe, if set, receives the [HeaderOutcome] and the warnings of each successful change. It may be called concurrently.
	Observe func(outcome string, warnings []string)
	// UserAgent is sent as the User-Agent header. The default is "tandem".
	UserAgent string
}

// Client sends requests to the API. It is safe for concurrent use.
type Client struct{ conn }

// conn sends HTTP requests to the first node that answers. The methods of Client build the requests.
type conn struct {
	bases   []string
	cfg     Config
	batch   string   // value of [HeaderBatch]; empty outside a batch
	watcher *Watcher // may be nil
	plan    *Plan    // if not nil, it receives the changes in place of the nodes

	cautious bool // see [Client.Cautious]
}

// New returns a client for cfg. It returns an error if cfg has no address or an invalid address.
func New(cfg Config) (*Client, error) {
	if len(cfg.Addrs) == 0 {
		return nil, errors.New("no node address given")
	}
	if cfg.HTTP == nil {
		cfg.HTTP = http.DefaultClient
	}
	if cfg.UserAgent == "" {
		cfg.UserAgent = "tandem"
	}
	c := &Client{conn{cfg: cfg}}
	for _, a := range cfg.Addrs {
		base, err := baseURL(a)
		if err != nil {
			return nil, err
		}
		c.bases = append(c.bases, base)
	}
	return c, nil
}

// Batch speeds up a series of changes. It passes a client to the given function, which makes the changes, and returns
// that function's error. Instead of waiting after each change until all nodes have applied it, Batch waits once at the
// end.
func (c *Client) Batch(ctx context.Context, do func(*Client) error) error {
	within, last := *c, *c
	within.batch, last.batch = BatchGoesOn, BatchEnds
	err := do(&within)
	_, _, _ = last.send(ctx, request{method: http.MethodGet, path: "/session"}) // if this fails, the changes still apply, just a moment later
	return err
}

// Cautious returns a client whose changes fail with [CodeUnconfirmed] if they have any warning, whatever [Config.Confirm] says.
func (c *Client) Cautious() *Client {
	copied := *c
	copied.cautious = true
	return &copied
}

// baseURL converts an address from Config.Addrs to a URL without a trailing slash.
func baseURL(addr string) (string, error) {
	if !strings.Contains(addr, "://") {
		scheme := "https://"
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			return "", fmt.Errorf("address %q must be host:port or a URL", addr)
		}
		if ip := net.ParseIP(host); host == "localhost" || ip != nil && ip.IsLoopback() {
			scheme = "http://"
		}
		addr = scheme + addr
	}
	u, err := url.Parse(addr)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", fmt.Errorf("address %q must be host:port or a URL", addr)
	}
	return strings.TrimSuffix(u.String(), "/"), nil
}

// InDoubt reports whether a change that failed with err may nevertheless have taken effect. In that case, only
// repeating the request with the same idempotency key ensures that the change happens exactly once. InDoubt knows only
// the attempts of one method call. After an earlier call with the same key, use [Settled].
func InDoubt(err error) bool {
	var p *Problem
	var op *net.OpError
	var untrusted *tls.CertificateVerificationError
	switch {
	case errors.As(err, &p):
		return p.Code == CodeTimeout || p.Code == CodeInternal || p.afterDoubt && !Settled(p)
	case errors.As(err, &op) && op.Op == "dial", errors.As(err, &untrusted):
		return false
	}
	return err != nil
}

// Settled reports whether err proves that no request with the same idempotency key has taken effect.
func Settled(err error) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && p.Index != 0
}

// UnreachableError is returned when no node responded.
type UnreachableError struct {
	Addrs []string
	Err   error // error of the last node, or of a node that may have run the request
}

// Error returns a message with the addresses and the underlying error.
func (e *UnreachableError) Error() string {
	return fmt.Sprintf("no node answers at %s: %v", strings.Join(e.Addrs, ", "), e.Err)
}

// Unwrap returns the underlying error, e.Err.
func (e *UnreachableError) Unwrap() error { return e.Err }

// Receipt identifies the position in the Raft log that an API response reflects. After a change, this is the log index
// at which the change took effect. After a read, the response includes all changes up to this index.
type Receipt struct {
	Index   uint64 // log index
	Node    string // the node that responded
	ETag    string // set for objects with settings; pass it to [IfMatch]
	Outcome string // what a change has done, such as [OutcomeCreated]
}

// NewKey returns a fresh idempotency key.
func NewKey() string { return rand.Text() }

// pathMetrics is the only path that is not relative to Prefix, because Prometheus expects it at the root.
const pathMetrics = "/metrics"

// request is one API request.
type request struct {
	method string
	path   string // relative to Prefix, already escaped
	query  url.Values
	key    string // Idempotency-Key, or empty
	accept string // Accept header; empty means JSON
	kind   string // Content-Type of body
	body   []byte
	file   *io.SectionReader // sent instead of body
	header http.Header       // additional headers
}

// maxThrottled is the maximum number of retries of a request that was rejected with status 429.
const maxThrottled = 10

// send sends a request and returns the response body. After a network error, it tries the next address only if no
// connection was established or if the request is safe to repeat. GET, PUT and DELETE are always safe to repeat, and
// POST is safe if it has an idempotency key.
func (c *conn) send(ctx context.Context, r request) ([]byte, Receipt, error) {
	if c.plan.note(&r) {
		return nil, Receipt{}, errPlanned
	}
	repeatable := r.method != http.MethodPost || r.key != ""
	var last error
	for i, base := range c.bases {
		body, receipt, err := c.try(ctx, base, r)
		problem, rejected := errors.AsType[*Problem](err)
		if rejected {
			problem.afterDoubt = InDoubt(last)
		}
		elsewhere := rejected && problem.Code == CodeElsewhere && i+1 < len(c.bases)
		if !elsewhere && (err == nil || rejected || ctx.Err() != nil) {
			return body, receipt, err
		}
		if !elsewhere && !InDoubt(last) { // keep an error after which the change may have taken effect
			last = err
		}
		if !elsewhere && !repeatable && InDoubt(err) {
			break
		}
	}
	return nil, Receipt{}, &UnreachableError{Addrs: c.bases, Err: last}
}

// try sends a request to one node. If the node responds with status 429 and Retry-After, try waits and retries.
func (c *conn) try(ctx context.Context, base string, r request) ([]byte, Receipt, error) {
	for attempt := 0; ; attempt++ {
		res, err := c.do(ctx, base, r)
		if err != nil {
			return nil, Receipt{}, err
		}
		body, err := io.ReadAll(res.Body)
		err = errors.Join(err, res.Body.Close())
		if err != nil {
			return nil, Receipt{}, err
		}
		receipt := Receipt{Node: res.Header.Get(HeaderNode), ETag: res.Header.Get("ETag"), Outcome: res.Header.Get(HeaderOutcome)}
		receipt.Index, _ = strconv.ParseUint(res.Header.Get(HeaderIndex), 10, 64)
		if res.StatusCode < http.StatusBadRequest {
			c.observe(res.Header)
			return body, receipt, nil
		}
		wait, _ := strconv.Atoi(res.Header.Get("Retry-After"))
		if res.StatusCode != http.StatusTooManyRequests || wait == 0 || attempt == maxThrottled {
			return nil, receipt, problemOf(res, body, time.Duration(wait)*time.Second)
		}
		select {
		case <-ctx.Done():
			return nil, receipt, ctx.Err()
		case <-time.After(time.Duration(wait) * time.Second):
		}
	}
}

func (c *conn) do(ctx context.Context, base string, r request) (*http.Response, error) {
	if c.cfg.Stale && r.method == http.MethodGet {
		if r.query == nil {
			r.query = url.Values{}
		}
		r.query.Set("consistency", "stale")
	}
	target := base + Prefix + r.path
	if r.path == pathMetrics {
		target = base + pathMetrics
	}
	if len(r.query) > 0 {
		target += "?" + r.query.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, r.method, target, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("User-Agent", c.cfg.UserAgent)
	if c.cfg.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.cfg.Token)
	}
	if r.key != "" {
		req.Header.Set(HeaderKey, r.key)
	}
	if c.cfg.Reason != "" {
		req.Header.Set(HeaderReason, c.cfg.Reason)
	}
	if c.cautious {
		req.Header.Set(HeaderConfirm, "false")
	} else if c.cfg.Confirm {
		req.Header.Set(HeaderConfirm, "true")
	}
	if c.batch != "" {
		req.Header.Set(HeaderBatch, c.batch)
	}
	maps.Copy(req.Header, r.header)
	if r.kind != "" {
		req.Header.Set("Content-Type", r.kind)
	}
	if r.file != nil {
		attach(req, r.file)
	}
	if r.accept != "" {
		req.Header.Set("Accept", r.accept+", application/problem+json")
	}
	if c.watcher != nil {
		return c.watcher.do(c.cfg.HTTP, req)
	}
	return c.cfg.HTTP.Do(req)
}

// get reads a resource into out.
func (c *conn) get(ctx context.Context, path string, query url.Values, out any) (Receipt, error) {
	return c.exchange(ctx, request{method: http.MethodGet, path: path, query: query}, nil, out)
}

// put sends a PUT request with the body "in" and decodes the response into "out".
func (c *conn) put(ctx context.Context, path string, in, out any) (Receipt, error) {
	return c.exchange(ctx, request{method: http.MethodPut, path: path}, in, out)
}

// post sends a POST request with the body "in" and decodes the response into "out". The idempotency key may be empty.
func (c *conn) post(ctx context.Context, path, key string, in, out any) (Receipt, error) {
	return c.exchange(ctx, request{method: http.MethodPost, path: path, key: key}, in, out)
}

// remove deletes a resource. The request carries an idempotency key, so that a retry at another node gets the original
// response instead of a 404.
func (c *conn) remove(ctx context.Context, path string, query url.Values, out any) (Receipt, error) {
	return c.exchange(ctx, request{method: http.MethodDelete, path: path, query: query, key: NewKey()}, nil, out)
}

func (c *conn) exchange(ctx context.Context, r request, in, out any) (Receipt, error) {
	if in != nil {
		body, err := json.Marshal(in)
		if err != nil {
			return Receipt{}, err
		}
		r.body, r.kind = body, "application/json"
	}
	body, receipt, err := c.send(ctx, r)
	if err != nil || out == nil {
		return receipt, err
	}
	if err := json.Unmarshal(body, out); err != nil {
		return receipt, fmt.Errorf("response to %s %s: %w", r.method, r.path, err)
	}
	return receipt, nil
}

// Raw sends an arbitrary request to a path relative to [Prefix] and returns the response body unchanged.
func (c *Client) Raw(ctx context.Context, method, path, key string, body []byte) ([]byte, Receipt, error) {
	r := request{method: method, path: path, key: key, body: body}
	if len(body) > 0 {
		r.kind = "application/json"
	}
	return c.send(ctx, r)
}

// path escapes the segments and joins them into a URL path.
func path(segments ...string) string {
	var b strings.Builder
	for _, s := range segments {
		b.WriteByte('/')
		b.WriteString(url.PathEscape(s))
	}
	return b.String()
}
