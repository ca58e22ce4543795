package panel

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"tandem/node/client"
)

// A request to the API is repeated at intervals of retryEvery while the cluster is unavailable. The time retryFor is
// enough for several elections, and is below the 30 s after which many HTTP clients give up.
const (
	retryEvery = 250 * time.Millisecond
	retryFor   = 20 * time.Second
)

// transport passes requests to the API's handler as if they came from the panel's address.
type transport struct {
	api  http.Handler
	from string
}

// RoundTrip sends a request, and repeats it while the cluster is unavailable. A panel cannot repeat a change safely,
// because the web interface has no idempotency keys. All attempts here share one key, so the change is applied once.
//
// After an attempt whose outcome is unknown, only a result of the state machine settles the outcome. Any other rejection,
// for example because the token has just been revoked, says nothing about the earlier attempt.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	ctx := r.Context()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	r = r.Clone(ctx)
	r.RemoteAddr = t.from
	changes := r.Method != http.MethodGet
	if changes {
		r.Header.Set(client.HeaderKey, cmp.Or(r.Header.Get(client.HeaderKey), client.NewKey()))
	}
	inDoubt := false
	for end := time.Now().Add(retryFor); ; {
		res, p := t.attempt(r)
		if res.StatusCode < http.StatusBadRequest || client.Settled(&p) {
			return res, nil
		}
		down := res.StatusCode == http.StatusServiceUnavailable
		inDoubt = inDoubt || changes && (down || res.StatusCode == http.StatusInternalServerError)
		if (down || res.StatusCode == http.StatusTooManyRequests) && time.Now().Before(end) && pause(ctx) {
			continue
		}
		if inDoubt {
			return nil, unconfirmed.errorf("the change may or may not have been applied (%s): check before you repeat it", p.Detail)
		}
		res.Header.Del("Retry-After") // the client would start more retries
		return res, nil
	}
}

// attempt sends a request once. It also returns the decoded body of an error response.
func (t transport) attempt(r *http.Request) (_ *http.Response, p client.Problem) {
	r.Body, _ = r.GetBody() // cannot fail, because the client's requests are in memory
	w := &recorder{header: http.Header{}, status: http.StatusOK}
	t.api.ServeHTTP(w, r)
	if w.status >= http.StatusBadRequest {
		_ = json.Unmarshal(w.Bytes(), &p) // the client reports a malformed body
	}
	return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(w)}, p
}

// pause waits for the next attempt. It returns false if ctx ends first.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(retryEvery):
		return true
	}
}

// recorder keeps a response of the API in memory.
type recorder struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header implements [http.ResponseWriter].
func (w *recorder) Header() http.Header { return w.header }

// WriteHeader implements [http.ResponseWriter].
func (w *recorder) WriteHeader(status int) { w.status = status }

// Flush implements [http.Flusher], which the API requires for searches of the history.
func (*recorder) Flush() {}
