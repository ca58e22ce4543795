package client

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"
)

const (
	// HeaderProgress, with any value, allows the node to answer a long request with frames.
	HeaderProgress = "X-Tandem-Progress"
	// FramesType is the content type of a response that consists of frames.
	FramesType = "application/vnd.tandem.frames"
)

// Frame is a line of JSON in the response to a long request. The frames carry the actual response, and a progress
// report every second. A response without the final frame has been cut.
type Frame struct {
	Done    uint64      `json:"done,omitempty"`
	Total   uint64      `json:"total,omitempty"`  // 0 if the amount of work is unknown
	Status  int         `json:"status,omitempty"` // the actual response begins
	Header  http.Header `json:"header,omitempty"`
	Bytes   int         `json:"bytes,omitempty"`   // this many bytes of the body follow the line
	Problem *Problem    `json:"problem,omitempty"` // why the rest of the body cannot be sent
	End     bool        `json:"end,omitempty"`
}

// Watcher follows the long requests of a client.
type Watcher struct {
	Timeout  time.Duration            // a request fails if the node is silent for this long
	Progress func(done, total uint64) // total is 0 if it is unknown
}

// Watched returns a client whose requests report their progress, and may take any time while the node is working.
func (c *Client) Watched(w Watcher) *Client {
	watched := *c
	watched.watcher = &w
	return &watched
}

// do sends a request, and unpacks the response if it consists of frames.
func (w *Watcher) do(via *http.Client, req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	silence := time.AfterFunc(w.Timeout, func() { cancel(context.DeadlineExceeded) })
	req = req.WithContext(ctx)
	req.Header.Set(HeaderProgress, "1")
	if file := req.Body; req.ContentLength > 0 {
		req.Body = stream{close: file.Close, read: func(p []byte) (int, error) {
			silence.Reset(w.Timeout)
			return file.Read(p)
		}}
	}
	res, err := via.Do(req)
	if silence.Stop(); err != nil {
		defer cancel(nil)
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	body := res.Body
	res.Body = stream{
		read: func(p []byte) (int, error) { // the time between two reads is not the node's fault
			silence.Reset(w.Timeout)
			defer silence.Stop()
			n, err := body.Read(p)
			if errors.Is(err, context.Canceled) {
				err = context.Cause(ctx)
			}
			return n, err
		},
		close: func() error {
			defer cancel(nil)
			return body.Close()
		},
	}
	if res.Header.Get("Content-Type") != FramesType {
		return res, nil
	}
	f := &frames{Closer: res.Body, in: bufio.NewReader(res.Body), progress: w.Progress}
	for f.current.Status == 0 {
		if err := f.next(); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	res.StatusCode, res.Header, res.Body = f.current.Status, f.current.Header, f
	return res, nil
}

type stream struct {
	read  func([]byte) (int, error)
	close func() error
}

func (s stream) Read(p []byte) (int, error) { return s.read(p) }
func (s stream) Close() error               { return s.close() }

// frames reads the body that a series of frames carries.
type frames struct {
	io.Closer
	in       *bufio.Reader
	progress func(done, total uint64)
	current  Frame // Bytes counts the unread bytes
}

func (f *frames) next() error {
	line, err := f.in.ReadBytes('\n')
	if err != nil {
		return unexpected(err)
	}
	f.current = Frame{}
	switch err := json.Unmarshal(line, &f.current); {
	case err != nil:
		return err
	case f.current.Problem != nil:
		return f.current.Problem
	case f.current.End:
		_, _ = f.in.Peek(1) // reaching the end of the response lets the connection be reused
	case f.current.Status == 0 && f.current.Bytes == 0:
		f.progress(f.current.Done, f.current.Total)
	}
	return nil
}

func (f *frames) Read(p []byte) (int, error) {
	for f.current.Bytes <= 0 {
		if f.current.End {
			return 0, io.EOF
		}
		if err := f.next(); err != nil {
			return 0, err
		}
	}
	n, err := f.in.Read(p[:min(len(p), f.current.Bytes)])
	f.current.Bytes -= n
	return n, unexpected(err)
}

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
