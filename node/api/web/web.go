// Package web serves HTTP on a port that anybody may be able to reach. It limits the resources that slow, idle or very
// many clients can consume.
//
// It never inspects a request. The handler passed to [Server.Serve] reports which connections have authenticated, and
// those connections are kept open.
package web

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"tandem/chaos/contain"
)

// Limits that protect the HTTP server against slow or idle clients.
const (
	readHeaderTimeout = 5 * time.Second
	readTimeout       = 60 * time.Second // long enough to upload a large rate table over a slow link
	idleTimeout       = 2 * time.Minute
	maxHeaderBytes    = 32 << 10        // small, as each of thousands of connections may use this much
	stopTimeout       = 5 * time.Second // grace period for requests in progress when the node stops
)

// Server is the HTTP server of a node.
type Server struct{ *conns }

// New returns a server whose connection limits are derived from the process's file descriptor limit.
func New() Server { return Server{newVisitors(connLimit(), maxSourceVisitors)} }

// Serve serves HTTP on l until ctx ends.
func (s Server) Serve(ctx context.Context, l net.Listener, h http.Handler, log *slog.Logger) error {
	srv := &http.Server{
		Handler:           contained(h, log),
		ConnContext:       s.enter,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnState:         s.turned,
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		IdleTimeout:       idleTimeout,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	failed := make(chan error, 1)
	go func() { failed <- srv.Serve(l) }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	err := srv.Shutdown(stop)
	if err != nil {
		err = errors.Join(err, srv.Close())
	}
	if served := <-failed; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}

// contained reports the panics that a handler has not answered itself, which net/http would only write to its error log.
// The connection is then aborted, because a part of the response may have been sent.
func contained(h http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p := contain.Catch(func() { h.ServeHTTP(w, r) })
		if p == nil {
			return
		}
		if p.Value != http.ErrAbortHandler {
			report(p, log)
		}
		panic(http.ErrAbortHandler)
	})
}

// errorIDLength is the number of characters in the ID of an internal error.
const errorIDLength = 10

// ReportWithID reports the panic of a request's handler under a new ID, which it returns for the response.
func ReportWithID(p *contain.Panic, log *slog.Logger, method, operation string) (id string) {
	id = strings.ToLower(rand.Text()[:errorIDLength])
	// The report logs at most one stack trace per second, so each ID needs a line of its own.
	log.Error("request failed", "error_id", id, "method", method, "operation", operation, "err", fmt.Sprint(p.Value))
	p.Value = fmt.Sprintf("error %s: %v", id, p.Value)
	report(p, log)
	return id
}

// report reports the panic of a request's handler.
func report(p *contain.Panic, log *slog.Logger) {
	var reporting sync.WaitGroup // on the request's goroutine, net/http would hide the crash that must fail a test
	reporting.Go(func() { p.Report(log, "API request") })
	reporting.Wait()
}
