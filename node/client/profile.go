package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// ProfileType is the content type of a profile, which is a compressed protocol buffer.
const ProfileType = "application/vnd.google.pprof"

// The kinds of profile.
const (
	ProfileCPU       = "cpu"
	ProfileHeap      = "heap"
	ProfileGoroutine = "goroutine"
)

// Profile takes a profile of the first node that responds. A CPU profile runs for the given time, in whole seconds.
func (c *Client) Profile(ctx context.Context, kind string, length time.Duration) ([]byte, error) {
	r := request{method: http.MethodGet, path: "/pprof/" + url.PathEscape(kind), accept: ProfileType}
	r.query = url.Values{"seconds": {strconv.Itoa(int(length / time.Second))}}
	var profile []byte
	err := c.receive(ctx, r, func(res *http.Response) (err error) {
		profile, err = io.ReadAll(res.Body)
		return err
	})
	return profile, err
}
