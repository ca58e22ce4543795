package client

import (
	"context"
	"net/http"
	"net/url"
)

// Condition is a precondition for changing an object. A PUT without a condition replaces all settings of an existing
// object, even if someone else has changed them.
type Condition func(*request)

// IfNew is a Condition that makes a PUT fail if the object already exists.
func IfNew(r *request) { r.header = http.Header{"If-None-Match": {"*"}} }

// Patch is a JSON merge patch (RFC 7396) that maps the names of an object's settings to new values. A nil value clears
// the setting. Settings that the patch does not name are left alone, so concurrent changes to them are preserved.
type Patch map[string]any

// IfMatch returns a Condition that makes a change fail if the object has changed since it was read with the given ETag.
func IfMatch(etag string) Condition {
	return func(r *request) { r.header = http.Header{"If-Match": {etag}} }
}

// replace creates an object or replaces all its settings, and decodes the resulting object into out.
func (c *conn) replace(ctx context.Context, path string, in, out any, conditions ...Condition) (Receipt, error) {
	r := request{method: http.MethodPut, path: path}
	if len(conditions) == 0 {
		r.query = url.Values{"replace": {"true"}}
	}
	for _, on := range conditions {
		on(&r)
	}
	return c.exchange(ctx, r, in, out)
}

// patch changes some settings of an object and decodes the resulting object into out.
func (c *conn) patch(ctx context.Context, path string, p Patch, out any, conditions ...Condition) (Receipt, error) {
	r := request{method: http.MethodPatch, path: path, key: NewKey()}
	for _, on := range conditions {
		on(&r)
	}
	return c.exchange(ctx, r, p, out)
}
