package api

import (
	"net"
	"net/http"
	"slices"
	"strings"

	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// origins returns the web origins of all nodes in the cluster. It combines each node's cluster address with the scheme
// and port of the current request, which matches how "tandem init" configures nodes.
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

// crossOrigin allows requests from a console that another node served, so that the console can switch to this node
// when the other node fails. Cookies are not allowed. Pages from any other origin cannot read responses, and their
// writes are rejected.
func (s *server) crossOrigin(next http.Handler) http.Handler {
	var protection http.CrossOriginProtection
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h, origin := w.Header(), r.Header.Get("Origin")
		if origin == "" || !slices.Contains(s.origins(r), origin) {
			if err := protection.Check(r); err != nil {
				s.fail(w, problem.New(http.StatusForbidden, client.CodeForbidden, "%v", err).WithHint("open the console directly "+
					"at the address of one of the nodes, because requests from other websites are rejected"))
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
