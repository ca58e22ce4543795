//go:build e2e

package address_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/vishvananda/netlink"

	"tandem/node/failover/address"
	"tandem/node/failover/address/hetzner"
	"tandem/node/host/config"
)

// hetznerAPI imitates a project in which this host is server 2. All floating IPs share one assignment.
type hetznerAPI struct{ assigned, pending atomic.Int64 }

func (h *hetznerAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch token := r.Header.Get("Authorization"); {
	case token == "Bearer revoked":
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(w, `{"error": {"code": "unauthorized", "message": "unable to authenticate"}}`)
	case token != "Bearer write" && r.Method != http.MethodGet:
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, `{"error": {"code": "token_readonly", "message": "read-only"}}`)
	case r.URL.Path == "/servers":
		fmt.Fprint(w, `{"servers": [{"id": 1, "public_net": {"ipv4": {"ip": "192.0.2.1"}}},
			{"id": 2, "public_net": {"ipv4": {"ip": "127.0.0.1"}}, "location": {"network_zone": "eu-central"}}]}`)
	case r.URL.Path == "/floating_ips":
		fmt.Fprintf(w, `{"floating_ips": [
			{"id": 4, "type": "ipv4", "ip": "203.0.113.21", "server": %[1]d, "home_location": {"network_zone": "eu-central"}},
			{"id": 5, "type": "ipv4", "ip": "203.0.113.22", "home_location": {"network_zone": "us-east"}},
			{"id": 6, "type": "ipv6", "ip": "2001:db8::/64", "server": %[1]d, "home_location": {"network_zone": "eu-central"}}]}`, h.assigned.Load())
	case strings.HasSuffix(r.URL.Path, "/actions/assign"):
		var body struct{ Server int64 }
		json.NewDecoder(r.Body).Decode(&body)
		h.pending.Store(body.Server)
		fmt.Fprint(w, `{"action": {"id": 9, "status": "running"}}`)
	case r.URL.Path == "/actions":
		h.assigned.Store(h.pending.Load())
		fmt.Fprint(w, `{"actions": [{"id": 9, "status": "success"}]}`)
	default:
		fmt.Fprint(w, `{}`)
	}
}

func TestHetzner(t *testing.T) {
	if !inside(t) {
		return
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}))
	api, ctx, file := new(hetznerAPI), t.Context(), filepath.Join(t.TempDir(), "token")
	server := httptest.NewServer(api)
	defer server.Close()
	t.Setenv("HCLOUD_ENDPOINT", server.URL)
	t.Setenv("HCLOUD_TOKEN", "")
	d := hetzner.New(config.Hetzner{TokenFile: file})
	for _, tt := range []struct{ token, ip, want string }{
		{"revoked", "203.0.113.21", "rejected the token"}, {"read", "203.0.113.21", "Read & Write"},
		{"write", "203.0.113.22", "network zone us-east"}, {"write", "203.0.113.23", "not a floating IP"},
	} {
		must(os.WriteFile(file, []byte(tt.token+"\n"), 0o600))
		if err := d.Check(ctx, address.Claim{IP: netip.MustParseAddr(tt.ip)}); !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
	for _, ip := range []string{"203.0.113.21", "2001:db8::1"} {
		c := address.Claim{IP: netip.MustParseAddr(ip)}
		expect := func(step string, onHost, arrives bool) {
			t.Helper()
			if got, err := d.Verify(ctx, c); err != nil || got != arrives || has(t, "lo", c.IP) != onHost {
				t.Errorf("%s after %s: verified %v, %v, on the host: %v", ip, step, got, err, has(t, "lo", c.IP))
			}
		}
		must(d.Check(ctx, c))
		expect("Check", false, false)
		must(errors.Join(d.Add(ctx, c), d.Add(ctx, c)))
		expect("Add", true, true)
		api.assigned.Store(1)
		expect("a move to another server", true, false)
		must(errors.Join(d.Remove(ctx, c.IP), d.Remove(ctx, c.IP)))
		expect("Remove", false, false)
	}
}
