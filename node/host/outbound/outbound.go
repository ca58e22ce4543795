// Package outbound opens the connections to outside services. It owns the address policies, the one constructor of HTTP
// transports, and the rule that says which failures of HTTP are temporary.
//
// It never follows a redirect, which could carry a password to another server. Only an [http.Client] around a transport does.
//
//	transport := outbound.Transport(outbound.Config{Proxy: true})
//	res, err := outbound.Patient{Next: transport, Plan: retry.ForPerson(), MaxBody: 1 << 20}.RoundTrip(req)
package outbound

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"syscall"
	"time"
)

const (
	defaultTimeout = 15 * time.Second
	maxHeaderBytes = 64 << 10
)

// Config describes the connections to one service. The zero value connects directly, under the policy [Usual].
type Config struct {
	Policy Policy
	// Dial replaces the host's network, together with the policy and the proxy. It may be nil.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Proxy uses the proxy that the environment names. The policy then covers the proxy's address and an IP address in a
	// URL. It cannot cover a host name that the proxy resolves.
	Proxy bool
	TLS   *tls.Config // nil trusts the system's roots
	// Idle is the number of connections to each server that stay open for a minute. With 0, each request has its own connection.
	Idle int
	// Timeout limits the time to connect, and the TLS handshake. The default is 15 s.
	Timeout time.Duration
}

// Dialer returns a dialer for the host's network. It checks each address after name resolution, so that DNS cannot be used to
// bypass the policy.
func (c Config) Dialer() *net.Dialer {
	return &net.Dialer{Timeout: cmp.Or(c.Timeout, defaultTimeout), Control: func(_, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return fmt.Errorf("%w: it is not an IP address", ErrForbidden)
		}
		return c.check(to.Addr())
	}}
}

// Connect opens a connection through c.Dial, or else through [Config.Dialer].
func (c Config) Connect(ctx context.Context, network, address string) (net.Conn, error) {
	if c.Dial != nil {
		return c.Dial(ctx, network, address)
	}
	return c.Dialer().DialContext(ctx, network, address)
}

func (c Config) check(ip netip.Addr) error {
	if c.Policy == nil {
		c.Policy = Usual
	}
	return c.Policy(ip.Unmap().WithZone(""))
}

// Transport returns a new HTTP/1.1 transport. If c.Idle is not 0, its owner must call CloseIdleConnections in the end.
func Transport(c Config) *http.Transport {
	t := &http.Transport{
		DialContext: c.Connect, TLSClientConfig: c.TLS, TLSHandshakeTimeout: cmp.Or(c.Timeout, defaultTimeout),
		DisableKeepAlives: c.Idle == 0, MaxIdleConnsPerHost: c.Idle, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: maxHeaderBytes,
	}
	if c.Proxy && c.Dial == nil {
		t.Proxy = func(req *http.Request) (*url.URL, error) {
			if ip, err := netip.ParseAddr(req.URL.Hostname()); err == nil && c.check(ip) != nil {
				return nil, c.check(ip)
			}
			return http.ProxyFromEnvironment(req)
		}
	}
	return t
}
