package panel

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"tandem/node/client"
)

// result is the outcome of a request, as it appears in the metric.
type result string

const (
	succeeded   result = "ok"
	notFound    result = "not-found"
	missing     result = "missing-parameter"
	invalid     result = "invalid"
	tooLarge    result = "too-large"
	tooLong     result = "period-too-long"
	unsupported result = "unsupported"
	unlisted    result = "unlisted-source"
	browser     result = "browser"
	forbidden   result = "forbidden"
	conflict    result = "conflict"
	busy        result = "busy"
	timedOut    result = "timeout"
	unavailable result = "unavailable"
	unconfirmed result = "unconfirmed" // the change may or may not have taken effect
	crashed     result = "internal"    // a contained panic, after which a change may also have taken effect
)

// retCodes holds the retCode of each result. The codes from -90001 down are our own, because VOS3000's codes for these
// cases are not published.
var retCodes = map[result]int{
	succeeded:   0,
	notFound:    -10007,
	tooLong:     -10033,
	invalid:     -10124,
	tooLarge:    -10124,
	missing:     -12103,
	unsupported: -90001,
	unlisted:    -90002,
	browser:     -90002,
	forbidden:   -90002,
	conflict:    -90003,
	busy:        -90004,
	timedOut:    -90004,
	unavailable: -90004,
	unconfirmed: -90005,
	crashed:     -90005,
}

// failure is an error that the listener has detected itself.
type failure struct {
	result result
	text   string
}

// Error returns the message for the panel.
func (f *failure) Error() string { return f.text }

func (r result) errorf(format string, args ...any) error {
	return &failure{r, fmt.Sprintf(format, args...)}
}

// resultOf classifies an error, which may be nil.
func resultOf(err error) result {
	if f, ok := errors.AsType[*failure](err); ok {
		return f.result
	}
	switch p, ok := errors.AsType[*client.Problem](err); {
	case err == nil:
		return succeeded
	case errors.Is(err, context.DeadlineExceeded):
		return timedOut
	case ok:
		return resultOfStatus(p.Status)
	}
	return unavailable
}

func resultOfStatus(status int) result {
	switch status {
	case http.StatusNotFound:
		return notFound
	case http.StatusBadRequest, http.StatusUnprocessableEntity:
		return invalid
	case http.StatusRequestEntityTooLarge, http.StatusInsufficientStorage:
		return tooLarge
	case http.StatusUnauthorized, http.StatusForbidden:
		return forbidden
	case http.StatusConflict, http.StatusPreconditionFailed:
		return conflict
	case http.StatusTooManyRequests:
		return busy
	}
	return unavailable
}

// explain returns the message that the panel gets for an error. The API's hints are replaced, because they name commands
// and headers that the user of a panel cannot use.
func explain(err error) string {
	if f, ok := errors.AsType[*failure](err); ok {
		return f.text
	}
	if p, ok := errors.AsType[*client.Problem](err); ok {
		return p.Detail + "; " + client.GeneralHint(p.Status)
	}
	if resultOf(err) == timedOut {
		return fmt.Sprintf("the request took longer than %v: ask for less data", maxDuration)
	}
	return err.Error()
}
