package panel

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"tandem/billing"
	"tandem/node/client"
)

// object is a JSON object in the terms of VOS3000.
type object map[string]any

// response writes a JSON object with at most one member before retCode. The web interface has no pagination, so a list
// is sent while it is read. The retCode comes last, and can thus report an error in the middle of the list.
type response struct {
	w       http.ResponseWriter
	comma   string // precedes the next item of the list
	closing string // ends the member
	err     error  // the first error in writing
}

func newResponse(w http.ResponseWriter) *response {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	// The extra minute leaves time to report a timeout. Setting the deadline fails only in tests.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(maxDuration + time.Minute))
	return &response{w: w}
}

// set writes a member that is an object.
func (r *response) set(name string, value object) {
	r.printf(`{%q:%s`, name, r.encode(value))
	r.closing = ","
}

// list begins a member that is a list.
func (r *response) list(name string) {
	r.printf(`{%q:[`, name)
	r.closing = "],"
}

// add appends an item to the list.
func (r *response) add(item any) error {
	r.printf("%s%s", r.comma, r.encode(item))
	r.comma = ","
	return r.err
}

// finish ends the response with the outcome of the request.
func (r *response) finish(err error) {
	if resultOf(err) == crashed && r.closing == "" {
		r.w.WriteHeader(http.StatusInternalServerError)
	}
	r.printf(`%s"retCode":%d`, cmp.Or(r.closing, "{"), retCodes[resultOf(err)])
	if err != nil {
		r.printf(`,"exception":%s`, r.encode(explain(err)))
	}
	r.printf("}\n")
}

func (r *response) encode(value any) []byte {
	text, err := json.Marshal(value)
	r.err = cmp.Or(r.err, err)
	return text
}

func (r *response) printf(format string, args ...any) {
	if r.err == nil {
		_, r.err = fmt.Fprintf(r.w, format, args...)
	}
}

// each calls visit for the items on all pages of a list, until visit returns an error. Unlike [client.Each], it fails if
// items are missing, because the web interface cannot mark a list as incomplete.
func each[T any, Q interface{ At(string) Q }](
	ctx context.Context, q Q, list func(context.Context, Q) (client.List[T], error), visit func(T) error,
) error {
	whole := func(ctx context.Context, q Q) (client.List[T], error) {
		page, err := list(ctx, q)
		if page.Partial {
			err = unavailable.errorf("this node lacks a part of the requested history: try again later, or choose another period")
		}
		return page, err
	}
	for item, err := range client.Each(ctx, q, whole) {
		if err != nil {
			return err
		}
		if err := visit(item); err != nil {
			return err
		}
	}
	return nil
}

func firstPage() client.Page { return client.Page{Limit: pageSize} }

// money returns an amount as a JSON number, without rounding.
func money(a billing.Amount) json.Number { return json.Number(a.String()) }

// millis returns the milliseconds since 1970, or 0 for the zero time.
func millis(t client.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}
