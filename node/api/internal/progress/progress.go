// Package progress keeps long API requests alive, and tells their clients how far the work is.
//
// It does not know what a request does. Wrap the API in [Handler]. A request becomes a long request when its handler
// first calls [Begin] or reports to [cdr.Progress], which it must do on its own goroutine and after reading the body.
// The request then has no time limit, as long as the client keeps reading. If the client has sent
// [client.HeaderProgress], the response is a series of [client.Frame].
package progress

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

const (
	// every is the time between two reports to the client.
	every = time.Second
	// stallTime is how long one write may take. A client that reads more slowly is disconnected.
	stallTime = time.Minute
)

// writer is the response of a request that may become a long request.
type writer struct {
	http.ResponseWriter
	wanted   bool        // the client understands frames
	header   http.Header // the header inside the frames; nil while the response is not framed
	answered bool        // the handler has set the status

	done, total atomic.Uint64
	turn        chan struct{} // holds an element during a write; nil unless this is a long request
	stopReports func()
}

// Handler lets the requests of next become long requests.
func Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(plain http.ResponseWriter, r *http.Request) {
		w := &writer{ResponseWriter: plain, wanted: r.Header.Get(client.HeaderProgress) != "", stopReports: func() {}}
		func() {
			defer func() { w.stopReports() }()
			next.ServeHTTP(w, r.WithContext(cdr.WithProgress(r.Context(), w.report)))
		}()
		if w.header != nil {
			_ = w.send(client.Frame{End: true}, nil) // fails only if the client has left
		}
	})
}

// Begin makes a request a long request before the amount of its work is known.
func Begin(ctx context.Context) { _ = cdr.Progress(ctx)(0, 0) } // the caller notices the end of ctx by itself

// Answered reports whether the handler of a request has set the status of its response.
func Answered(response http.ResponseWriter) bool {
	w, ok := response.(*writer)
	return ok && w.answered
}

// Abort ends a response whose body has begun, so that no client can mistake it for a complete one. It does not return.
func Abort(response http.ResponseWriter, why *client.Problem) {
	if w, ok := response.(*writer); ok && w.header != nil {
		_ = w.send(client.Frame{Problem: why}, nil) // fails only if the client has left
	} else {
		fmt.Fprintf(response, "error: this file is incomplete: %s; %s\n", why.Detail, why.Hint)
	}
	panic(http.ErrAbortHandler)
}

func (w *writer) report(done, total uint64) {
	w.done.Store(done)
	w.total.Store(total)
	if w.turn != nil {
		return
	}
	w.turn = make(chan struct{}, 1)
	if w.wanted && !w.answered {
		outer := w.Header()
		w.header = outer.Clone()
		outer.Set("Content-Type", client.FramesType)
		outer.Set("X-Accel-Buffering", "no") // otherwise nginx holds back the frames
		w.ResponseWriter.WriteHeader(http.StatusOK)
	}
	var reporter contain.Group
	stop := make(chan struct{})
	w.stopReports = func() {
		close(stop)
		reporter.Wait()
	}
	reporter.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(every):
				_ = w.send(client.Frame{Done: w.done.Load(), Total: w.total.Load()}, nil) // an error also ends the request's context
			}
		}
	})
}

// send extends the deadline of the response, and writes a frame and its data. Without frames, it writes only the data.
func (w *writer) send(f client.Frame, data []byte) error {
	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	control := http.NewResponseController(w.ResponseWriter)
	_ = control.SetWriteDeadline(time.Now().Add(stallTime)) // fails only for a test's recorder
	if w.header != nil {
		if err := json.NewEncoder(w.ResponseWriter).Encode(f); err != nil {
			return err
		}
	} else if len(data) == 0 {
		return nil
	}
	_, err := w.ResponseWriter.Write(data)
	return cmp.Or(err, control.Flush())
}

func (w *writer) Header() http.Header {
	if w.header != nil {
		return w.header
	}
	return w.ResponseWriter.Header()
}

func (w *writer) WriteHeader(status int) {
	if w.header == nil {
		w.ResponseWriter.WriteHeader(status)
	} else if !w.answered {
		_ = w.send(client.Frame{Status: status, Header: w.header}, nil) // the next write returns the error
	}
	w.answered = true
}

func (w *writer) Write(data []byte) (int, error) {
	if w.turn == nil {
		w.answered = true
		return w.ResponseWriter.Write(data)
	}
	if !w.answered {
		w.WriteHeader(http.StatusOK)
	}
	if err := w.send(client.Frame{Bytes: len(data)}, data); err != nil {
		return 0, err
	}
	return len(data), nil
}

// Unwrap returns the underlying writer for [http.ResponseController].
func (w *writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }
