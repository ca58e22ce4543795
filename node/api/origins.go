package api

import (
	"net"
	"net/http"
	"slices"
	"strings"

	"tandem/node/api/problem"
	"tandem/node/client"
)

// origins returns where a browser finds the cluster's nodes: at their cluster addresses,
// with the scheme and port at which it has found this one, as "tandem init" sets them up.
func (s *server) origins(r *http.Request) []string {
	scheme, port := "http://", ""
	if r.TLS != nil {
		scheme = "https://"
	}
	if _, p, err := net.SplitHostPort(r.Host); err == nil {
		port = p
	}
	origins := []string{}
	for _, peer := range s.cfg.Cluster.Status().Peers {
		if host, _, err := net.SplitHostPort(peer.Addr); err == nil {
			origins = append(origins, scheme+strings.TrimSuffix(net.JoinHostPort(host, port), ":"))
		}
	}
	return origins
}

// crossOrigin lets in the console that another node has served, so that it goes on here
// when that node dies. Cookies are not allowed along. Pages of any other origin can read
// nothing, and their writes are refused.
func (s *server) crossOrigin(next http.Handler) http.Handler {
	var protection http.CrossOriginProtection
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h, origin := w.Header(), r.Header.Get("Origin")
		if origin == "" || !slices.Contains(s.origins(r), origin) {
			if err := protection.Check(r); err != nil {
				s.fail(w, problem.New(http.StatusForbidden, client.CodeForbidden, "%v", err).WithHint("open the console at a node's own address"))
				return
			}
			next.ServeHTTP(w, r)
			return
		}
		h.Set("Access-Control-Allow-Origin", origin)
		h.Set("Access-Control-Expose-Headers", "*")
		if r.Method != http.MethodOptions {
			next.ServeHTTP(w, r)
			return
		}
		h.Set("Access-Control-Allow-Methods", "*")
		h.Set("Access-Control-Allow-Headers", "Authorization, *")
		h.Set("Access-Control-Max-Age", "600")
		w.WriteHeader(http.StatusNoContent)
	})
}
