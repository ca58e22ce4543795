// Package hetzner moves floating IPs between the servers of a Hetzner Cloud project. It never creates, deletes or
// unassigns a floating IP. The driver puts the address on the loopback interface and assigns it to this server, which it
// recognises by its public address. Register the driver with package address:
//
//	cfg.Drivers[members.MoveHetzner] = hetzner.New(file.Hetzner)
package hetzner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"tandem/node/failover/address"
	"tandem/node/failover/address/loopback"
	"tandem/node/host/config"
	"tandem/node/host/outbound"
	"tandem/node/host/retry"
)

// pollEvery is how often a running assignment is checked. A project may send only 3,600 requests per hour.
const pollEvery = 500 * time.Millisecond

// Driver is the [address.Driver] for move = "hetzner". It is safe for concurrent use.
type Driver struct {
	cfg      config.Hetzner
	http     *http.Client
	server   atomic.Pointer[hcloud.Server] // this host; nil until it has been found
	writable atomic.Value                  // the last token that has been seen to have write permission
}

// client is a client of the API, with the token that it uses.
type client struct {
	*hcloud.Client
	token string
}

// New returns a driver. It does not contact Hetzner.
func New(cfg config.Hetzner) *Driver {
	return &Driver{cfg: cfg, http: &http.Client{Transport: outbound.Transport(outbound.Config{Proxy: true, Idle: 2})}}
}

// Check tests that the floating IP can be assigned to this server, and that the token may write.
func (d *Driver) Check(ctx context.Context, c address.Claim) error {
	return d.with(ctx, c.IP, func(api *client, ip *hcloud.FloatingIP, server *hcloud.Server) error {
		if ip.Blocked {
			return fmt.Errorf("the floating IP %s is blocked: contact Hetzner's support", c.IP)
		}
		if home, here := ip.HomeLocation, server.Location; home != nil && here != nil && home.NetworkZone != here.NetworkZone {
			return fmt.Errorf("the floating IP %s is in the network zone %s, but this server is in %s: use one zone",
				c.IP, home.NetworkZone, here.NetworkZone)
		}
		if d.writable.Load() == api.token { // a token's permission never changes
			return nil
		}
		// The API has no dry run. An empty update changes nothing, but is rejected if the token is read-only.
		_, _, err := api.FloatingIP.Update(ctx, ip, hcloud.FloatingIPUpdateOpts{})
		if err == nil {
			d.writable.Store(api.token)
		}
		return err
	})
}

// Add adds the address to this host, assigns the floating IP to this server, and waits for the assignment.
func (d *Driver) Add(ctx context.Context, c address.Claim) error {
	if err := loopback.Add(c.IP); err != nil {
		return err
	}
	return d.with(ctx, c.IP, func(api *client, ip *hcloud.FloatingIP, server *hcloud.Server) error {
		if assigned(ip, server) {
			return nil
		}
		action, _, err := api.FloatingIP.Assign(ctx, ip, server)
		if err != nil {
			return err
		}
		if failed, ok := errors.AsType[hcloud.ActionError](api.Action.WaitFor(ctx, action)); ok {
			return failed
		}
		return nil // a failed poll does not stop the assignment
	})
}

// Verify reports whether the floating IP is assigned to this server.
func (d *Driver) Verify(ctx context.Context, c address.Claim) (ok bool, err error) {
	if here, err := address.Here(c.IP); !here {
		return false, err
	}
	err = d.with(ctx, c.IP, func(_ *client, ip *hcloud.FloatingIP, server *hcloud.Server) error {
		ok = assigned(ip, server)
		return nil
	})
	return ok, err
}

// Remove removes the address from this host. It does not contact Hetzner.
func (d *Driver) Remove(_ context.Context, ip netip.Addr) error { return loopback.Remove(ip) }

func assigned(ip *hcloud.FloatingIP, server *hcloud.Server) bool {
	return ip.Server != nil && ip.Server.ID == server.ID
}

// with looks up this server and the floating IP of an address, and passes them to do. It adds advice to errors.
func (d *Driver) with(ctx context.Context, ip netip.Addr, do func(*client, *hcloud.FloatingIP, *hcloud.Server) error) (err error) {
	defer func() {
		if hcloud.IsError(err, hcloud.ErrorCodeUnauthorized, hcloud.ErrorCodeForbidden, "token_readonly") {
			err = fmt.Errorf("the Hetzner API rejected the token: %w: use a valid token with the permission Read & Write", err)
		} else if err != nil {
			err = fmt.Errorf("hetzner: %w", err)
		}
	}()
	api, err := d.client()
	if err != nil {
		return err
	}
	return retry.Within(address.DriverPatience).Do(ctx, temporary, func() error { return d.attempt(ctx, api, ip, do) })
}

// temporary reports whether a request may succeed in a moment. A floating IP is locked while another action runs on it.
func temporary(err error) bool {
	_, broken := errors.AsType[net.Error](err)
	return broken || errors.Is(err, hcloud.ErrStatusCode) || hcloud.IsError(err, hcloud.ErrorCodeLocked, hcloud.ErrorCodeConflict,
		hcloud.ErrorCodeRateLimitExceeded, hcloud.ErrorCodeTimeout, hcloud.ErrorCodeBadGateway, hcloud.ErrorCodeServerError)
}

func (d *Driver) attempt(ctx context.Context, api *client, ip netip.Addr, do func(*client, *hcloud.FloatingIP, *hcloud.Server) error) error {
	server, err := d.self(ctx, api)
	if err != nil {
		return err
	}
	all, err := api.FloatingIP.All(ctx)
	if err != nil {
		return err
	}
	for _, floating := range all {
		// A floating IP of version 6 is a whole /64 network.
		if floating.IP.Equal(ip.AsSlice()) || floating.Network != nil && floating.Network.Contains(ip.AsSlice()) {
			return do(api, floating, server)
		}
	}
	return fmt.Errorf("%s is not a floating IP of the token's project: check the address and the token", ip)
}

// client returns a client that leaves retries to [Driver.with]. It reads the token each time, so that a new token needs no restart.
func (d *Driver) client() (*client, error) {
	token := os.Getenv("HCLOUD_TOKEN")
	if token == "" {
		text, err := os.ReadFile(d.cfg.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("no API token: %w: write the token to this file, or set HCLOUD_TOKEN", err)
		}
		token = strings.TrimSpace(string(text))
	}
	return &client{token: token, Client: hcloud.NewClient(
		hcloud.WithToken(token), hcloud.WithApplication("tandem", ""), hcloud.WithHTTPClient(d.http),
		hcloud.WithEndpoint(cmp.Or(os.Getenv("HCLOUD_ENDPOINT"), hcloud.Endpoint)),
		hcloud.WithRetryOpts(hcloud.RetryOpts{MaxRetries: 0}),
		hcloud.WithPollOpts(hcloud.PollOpts{BackoffFunc: hcloud.ConstantBackoff(pollEvery)}),
	)}, nil
}

// self returns the server whose primary public address is configured on this host. Hetzner assigns floating IPs only to
// servers that have such an address.
func (d *Driver) self(ctx context.Context, api *client) (*hcloud.Server, error) {
	if server := d.server.Load(); server != nil {
		return server, nil
	}
	interfaces, err := address.Interfaces()
	if err != nil {
		return nil, err
	}
	servers, err := api.Server.All(ctx)
	if err != nil {
		return nil, err
	}
	for _, server := range servers {
		v4, v6 := server.PublicNet.IPv4.IP, server.PublicNet.IPv6.Network
		for _, i := range interfaces {
			for _, own := range i.Addrs {
				if ip := own.Addr().AsSlice(); v4.Equal(ip) || v6 != nil && v6.Contains(ip) {
					d.server.Store(server)
					return server, nil
				}
			}
		}
	}
	return nil, fmt.Errorf("no server of the token's project has a public address of this host (%s): check the token",
		address.Describe(interfaces))
}
