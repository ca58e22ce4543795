package client

import (
	"context"
	"net/http"
	"net/url"
)

// Condition is what has to be true of an object for a PUT. Without one a PUT replaces
// all settings of what is there, whoever changed them.
type Condition func(*request)

// IfNew has a PUT refused when the object is there already.
func IfNew(r *request) { r.header = http.Header{"If-None-Match": {"*"}} }

// Patch is what changes in an object, by the names of its settings; nil: back to nothing
// (RFC 7396). What it does not name stays as it is, even when somebody else changes that
// at the same time.
type Patch map[string]any

// IfMatch has a change refused when the object has changed since it was read.
func IfMatch(etag string) Condition {
	return func(r *request) { r.header = http.Header{"If-Match": {etag}} }
}

// replace creates an object, or replaces all its settings, and reads it back into out.
func (c *Client) replace(ctx context.Context, path string, in, out any, conditions ...Condition) (Receipt, error) {
	r := request{method: http.MethodPut, path: path}
	if len(conditions) == 0 {
		r.query = url.Values{"replace": {"true"}}
	}
	for _, on := range conditions {
		on(&r)
	}
	return c.exchange(ctx, r, in, out)
}

// patch changes some settings of an object and reads it back into out.
func (c *Client) patch(ctx context.Context, path string, p Patch, out any, conditions ...Condition) (Receipt, error) {
	r := request{method: http.MethodPatch, path: path, key: NewKey()}
	for _, on := range conditions {
		on(&r)
	}
	return c.exchange(ctx, r, p, out)
}
