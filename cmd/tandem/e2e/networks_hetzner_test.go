//go:build e2e && networks

package e2e_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

// hetzner simulates the API of Hetzner Cloud. The ID of a server or a floating IP is the last byte of its address.
type hetzner struct {
	*site
	cutovers cutovers
	moves    sync.WaitGroup

	mu       sync.Mutex        // guards the fields below
	assigned map[string]int    // servers by floating IP
	actions  map[string]string // status by ID
}

// installHetzner installs a cluster with floating IPs.
func (s *site) installHetzner() *cutovers {
	h := &hetzner{site: s, assigned: map[string]int{}, actions: map[string]string{}}
	s.net.t.Cleanup(h.moves.Wait)
	s.serveAPI(h)
	s.net.boot = func(*installed, int) []string {
		return []string{"HCLOUD_ENDPOINT=http://10.0.0.1", "HCLOUD_TOKEN=test", "NO_PROXY=*"}
	}
	s.installed = s.net.install("--service", routedServices, "--move", "hetzner")
	return &h.cutovers
}

func (h *hetzner) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	var items []string
	switch path := r.URL.Path; {
	case path == "/servers":
		for id := 11; id <= 13; id++ {
			items = append(items, fmt.Sprintf(`{"id": %d, "public_net": {"ipv4": {"ip": "10.0.0.%[1]d"}}}`, id))
		}
	case path == "/floating_ips":
		for _, id := range []string{"21", "22", "23"} {
			items = append(items, fmt.Sprintf(`{"id": %s, "type": "ipv4", "ip": "203.0.113.%[1]s", "server": %d}`, id, h.assigned[id]))
		}
	case path == "/actions":
		items = append(items, fmt.Sprintf(`{"id": %s, "status": %q}`, r.FormValue("id"), h.actions[r.FormValue("id")]))
	case strings.HasSuffix(path, "/actions/assign"):
		var body struct{ Server int }
		json.NewDecoder(r.Body).Decode(&body)
		action := fmt.Sprint(len(h.actions) + 1)
		h.actions[action] = "running"
		h.moves.Go(func() { h.assign(action, strings.Split(path, "/")[2], body.Server) })
		fmt.Fprintf(w, `{"action": {"id": %s, "status": "running"}}`, action)
		return
	}
	fmt.Fprintf(w, `{%q: [%s]}`, r.URL.Path[1:], strings.Join(items, ","))
}

// assign routes a floating IP to a server after the cloud's delay.
func (h *hetzner) assign(action, ip string, server int) {
	time.Sleep(cloudDelay)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.net.ip("-n", h.router.name, "route", "replace", "203.0.113."+ip, "via", fmt.Sprint("10.0.0.", server))
	h.assigned[ip], h.actions[action] = server, "success"
	h.cutovers.add()
}
