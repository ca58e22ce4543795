package acme

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/netutil"

	"tandem/fsm/certificates"
)

// Limits of the port for challenges, which is open to the internet.
const (
	maxConnections = 256
	maxRequest     = 4 << 10 // bytes of headers
	requestTimeout = 3 * time.Second
)

// challengePath matches the path of a challenge. The token is in base64url (RFC 8555 section 8.3).
var challengePath = regexp.MustCompile(`^/\.well-known/acme-challenge/([A-Za-z0-9_-]{22,128})$`)

// Serve answers HTTP-01 challenges on l until ctx ends, and then closes l. It serves nothing else.
func (s *Service) Serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{
		Handler: s, ReadTimeout: requestTimeout, WriteTimeout: requestTimeout, MaxHeaderBytes: maxRequest,
		ErrorLog: slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug),
	}
	server.SetKeepAlivesEnabled(false)
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(netutil.LimitListener(l, maxConnections)); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// ServeHTTP answers a challenge for a name of one of the cluster's certificates. It responds to any other request with
// 404. The answer is useful only to the holder of the account key.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	host, _, _ := strings.Cut(strings.ToLower(r.Host), ":")
	match := challengePath.FindStringSubmatch(r.URL.Path)
	if match == nil || !slices.ContainsFunc(s.all(), func(c certificates.Certificate) bool { return slices.Contains(c.Names, host) }) {
		http.NotFound(w, r)
		return
	}
	_, thumbprint, err := s.account()
	if err != nil {
		http.Error(w, "the account key is not available", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	fmt.Fprintf(w, "%s.%s", match[1], thumbprint)
}
