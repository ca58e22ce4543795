// Package web serves HTTP on a port that anybody may reach: it bounds what slow, silent and
// numerous clients can take.
//
// It never looks at a request. The handler given to [Server.Serve] says which connections
// have authenticated, and those are kept.
package web

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"
)

// Bounds of the HTTP server against slow or silent clients.
const (
	readHeaderTimeout = 5 * time.Second
	readTimeout       = 60 * time.Second // an import of a large rate table over a slow line
	idleTimeout       = 2 * time.Minute
	maxHeaderBytes    = 32 << 10        // each of thousands of connections may take as much
	stopTimeout       = 5 * time.Second // for requests in progress when the node stops
)

// Server is the HTTP server of a node.
type Server struct{ *visitors }

// New returns a server whose bounds follow from the descriptors that the process may have.
func New() Server { return Server{newVisitors(visitorRoom(), maxSourceVisitors)} }

// Serve answers HTTP until ctx ends.
func (s Server) Serve(ctx context.Context, l net.Listener, h http.Handler, log *slog.Logger) error {
	srv := &http.Server{
		Handler:           h,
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
