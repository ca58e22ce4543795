package outbound

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"tandem/node/host/retry"
)

// ErrTooLarge means that the body of a response exceeds [Patient.MaxBody].
var ErrTooLarge = errors.New("the response is too large")

// errBusy marks an attempt whose response has a temporary status.
var errBusy = errors.New("the server is busy")

// Patient is an [http.RoundTripper] that repeats a request after a temporary failure. It reads each response completely, so
// that a body that breaks off is such a failure too. A request with a body needs GetBody, which [http.NewRequest] sets.
type Patient struct {
	Next    http.RoundTripper
	Plan    retry.Plan
	MaxBody int64 // in bytes
	// Once is for a request that must not take effect twice. Such a request is repeated only if no connection was made, or if
	// the server has declined it with 429 or 503.
	Once bool
}

// RoundTrip returns the response or the error of the last attempt.
func (p Patient) RoundTrip(req *http.Request) (res *http.Response, _ error) {
	if req.Body != nil {
		defer req.Body.Close()
	}
	err := p.Plan.Do(req.Context(), p.repeats, func() (err error) {
		if res, err = p.attempt(req); err != nil {
			return err
		}
		declined := res.StatusCode == http.StatusTooManyRequests || res.StatusCode == http.StatusServiceUnavailable
		if !Busy(res.StatusCode) || p.Once && !declined {
			return nil
		}
		if pause := askedPause(res.Header); pause > 0 {
			return retry.After(pause, errBusy)
		}
		return errBusy
	})
	if errors.Is(err, errBusy) {
		err = nil
	}
	return res, err
}

func (p Patient) attempt(req *http.Request) (_ *http.Response, err error) {
	if req.GetBody != nil {
		req = req.Clone(req.Context())
		if req.Body, err = req.GetBody(); err != nil {
			return nil, err
		}
	}
	res, err := p.Next.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, p.MaxBody+1))
	if err != nil {
		return nil, err
	}
	if int64(len(body)) > p.MaxBody {
		if res.StatusCode/100 == 2 {
			return nil, ErrTooLarge
		}
		body = body[:p.MaxBody] // the status of an error page still counts
	}
	res.Body = io.NopCloser(bytes.NewReader(body))
	return res, nil
}

func (p Patient) repeats(err error) bool {
	failed, _ := errors.AsType[*net.OpError](err)
	return errors.Is(err, errBusy) || Broken(err) && (!p.Once || failed != nil && failed.Op == "dial")
}

// Busy reports whether an HTTP status says that the same request may succeed later.
func Busy(status int) bool {
	return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status >= 500 && status != http.StatusNotImplemented
}

// Broken reports whether a request has failed in the network, so that it may succeed later. A forbidden address, a name that
// does not exist and an untrusted certificate are no such failures.
func Broken(err error) bool {
	if name, ok := errors.AsType[*net.DNSError](err); ok && name.IsNotFound || errors.Is(err, ErrForbidden) {
		return false
	}
	_, network := errors.AsType[net.Error](err)
	return network || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// askedPause returns the pause in the header Retry-After (RFC 9110 section 10.2.3), or 0.
func askedPause(h http.Header) time.Duration {
	if seconds, err := strconv.ParseUint(h.Get("Retry-After"), 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(h.Get("Retry-After")); err == nil {
		return time.Until(at)
	}
	return 0
}
