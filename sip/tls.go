package sip

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"
)

// handshakeTimeout limits a TLS handshake, so that a peer cannot hold a connection slot by stalling it.
const handshakeTimeout = 5 * time.Second

// errPeerRefused says that the peer's certificate was not accepted by TLSConfig.Verify.
var errPeerRefused = errors.New("peer is refused")

// TLSConfig configures SIP over TLS. The zero value disables TLS. Versions below 1.2 are never used.
type TLSConfig struct {
	Listener net.Listener // accepts TCP connections for TLS; if nil, inbound TLS is off
	// Server holds the listener's certificates and, for mutual TLS, ClientCAs and ClientAuth. It is required with
	// Listener. If it asks for client certificates without verifying them, Verify must verify them.
	Server *tls.Config
	// Client returns the configuration for an outbound connection to the trunk at dest. The configuration holds our
	// client certificate, RootCAs and ServerName. ServerName is the name that the trunk's certificate must carry (RFC
	// 5922). If Client is nil, no outbound TLS connections are opened.
	Client func(dest netip.AddrPort) (*tls.Config, error)
	// Dial, if not nil, replaces Config.Dial for TLS, so that these connections can start from another port.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Verify, if not nil, is called after the handshake of an accepted connection, for example to check that the name
	// in the certificate matches the trunk at src. An error closes the connection.
	Verify func(src netip.AddrPort, state tls.ConnectionState) error
	// Public is the host:port to put into Via and Contact. If it is empty, the host of Config.Public is used with the
	// port of Listener, or with 5061 if there is no listener.
	Public string
}

func (c *TLSConfig) validate() error {
	switch {
	case c.Listener != nil && c.Server == nil:
		return errors.New("sip: TLS.Server is missing")
	case c.Public != "" && !isHostPort(c.Public):
		return fmt.Errorf("sip: TLS.Public is %q, must be host:port", c.Public)
	}
	return nil
}

// accepted completes the handshake of an accepted connection.
func (c *TLSConfig) accepted(ctx context.Context, nc net.Conn, src netip.AddrPort) (net.Conn, error) {
	tc := tls.Server(nc, atLeast12(c.Server))
	if err := handshake(ctx, tc); err != nil {
		return nc, err
	}
	if c.Verify != nil {
		if err := c.Verify(src, tc.ConnectionState()); err != nil {
			return nc, fmt.Errorf("%w: %w", errPeerRefused, err)
		}
	}
	return tc, nil
}

// opened completes the TLS handshake of an outbound connection.
func (c *TLSConfig) opened(ctx context.Context, nc net.Conn, dest netip.AddrPort) (net.Conn, error) {
	cfg, err := c.Client(dest)
	if err != nil {
		return nc, fmt.Errorf("tls configuration for %s: %w", dest, err)
	}
	tc := tls.Client(nc, atLeast12(cfg))
	return tc, handshake(ctx, tc)
}

func handshake(ctx context.Context, tc *tls.Conn) error {
	ctx, stop := context.WithTimeout(ctx, handshakeTimeout)
	defer stop()
	if err := tc.HandshakeContext(ctx); err != nil {
		return fmt.Errorf("tls handshake: %w", err)
	}
	return nil
}

// atLeast12 returns cfg without the TLS versions that RFC 8996 forbids.
func atLeast12(cfg *tls.Config) *tls.Config {
	if cfg == nil {
		return &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if cfg.MinVersion >= tls.VersionTLS12 {
		return cfg
	}
	cfg = cfg.Clone()
	cfg.MinVersion = tls.VersionTLS12
	return cfg
}

// authentic reports whether the peer of a connection has presented a certificate. The handshake or TLSConfig.Verify has
// already closed the connection if the certificate is invalid.
func authentic(nc net.Conn) bool {
	tc, ok := nc.(*tls.Conn)
	return ok && len(tc.ConnectionState().PeerCertificates) > 0
}
