package sip

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/gobwas/ws"
)

// WebSocketConfig configures SIP over WebSocket (RFC 7118) for browsers. Connections are only accepted, never opened.
// The zero value disables WebSocket.
type WebSocketConfig struct {
	Listener net.Listener // accepts TCP connections for WebSocket; if nil, WebSocket is off
	// Dial connects from the port of Listener, only so that [Endpoint.Reconnect] can reset a dead connection. It may be nil.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Server holds the certificates for wss. If it is nil, the listener uses unencrypted ws.
	Server *tls.Config
	// Origins lists the allowed values of the Origin header, such as "https://phone.example.com". "*" allows every
	// client. A client that sends no Origin is not a browser and is allowed only by "*".
	Origins []string
	// Public is the host:port to put into Contact. If it is empty, the host of Config.Public is used with the port of
	// Listener.
	Public string
}

func (c *WebSocketConfig) validate() error {
	switch {
	case c.Listener != nil && len(c.Origins) == 0:
		return errors.New("sip: WebSocket.Origins is empty, nobody could connect")
	case c.Public != "" && !isHostPort(c.Public):
		return fmt.Errorf("sip: WebSocket.Public is %q, must be host:port", c.Public)
	}
	return nil
}

// transport returns the transport of the listener's connections, WS or WSS.
func (c *WebSocketConfig) transport() Transport {
	if c.Server != nil {
		return WSS
	}
	return WS
}

// resets reports whether Dial applies to a transport.
func (c *WebSocketConfig) resets(t Transport) bool { return c.Dial != nil && t == c.transport() }

// allows reports whether a web page with this origin may connect.
func (c *WebSocketConfig) allows(origin string) bool {
	for _, o := range c.Origins {
		if o == "*" || origin != "" && asOrigin(o) == asOrigin(origin) {
			return true
		}
	}
	return false
}

// asOrigin writes the address of a web site as a browser does in the Origin header (RFC 6454 section 6.2). A host without a
// scheme means HTTPS.
func asOrigin(site string) string {
	scheme, host, found := strings.Cut(strings.ToLower(strings.TrimSuffix(site, "/")), "://")
	if !found {
		scheme, host = "https", scheme
	}
	return scheme + "://" + strings.TrimSuffix(host, map[string]string{"http": ":80", "https": ":443"}[scheme])
}

const (
	maxUpgrade     = 8 << 10         // bytes of the HTTP request
	upgradeTimeout = 5 * time.Second // for the whole handshake
)

// upgrade performs the WebSocket opening handshake (RFC 6455 section 4.2) and returns the framer for the connection. It
// accepts no extension, so nothing is ever decompressed.
func (c *WebSocketConfig) upgrade(ctx context.Context, nc net.Conn) (messages, error) {
	stop := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if err := nc.SetDeadline(time.Now().Add(upgradeTimeout)); err != nil {
		return nil, err
	}
	var origin string
	var speaksSIP bool
	upgrader := ws.Upgrader{
		Protocol: func(name []byte) bool {
			speaksSIP = strings.EqualFold(string(name), "sip")
			return speaksSIP
		},
		OnHeader: func(name, value []byte) error {
			if origin == "" && string(name) == "Origin" {
				origin = string(value)
			}
			return nil
		},
		OnBeforeUpgrade: func() (ws.HandshakeHeader, error) {
			switch {
			case !c.allows(origin):
				return nil, rejectUpgrade(http.StatusForbidden, "origin is not allowed")
			case !speaksSIP: // RFC 7118 section 4.1
				return nil, rejectUpgrade(http.StatusBadRequest, "subprotocol sip is required")
			}
			return nil, nil
		},
	}
	// The upgrader discards bytes that follow the request. A client may not send any before it has our response
	// (RFC 6455 section 4.1).
	limited := struct {
		io.Reader
		io.Writer
	}{io.LimitReader(nc, maxUpgrade), nc}
	if _, err := upgrader.Upgrade(limited); err != nil {
		return nil, fmt.Errorf("upgrade to websocket: %w", err)
	}
	return &webFramer{}, nc.SetDeadline(time.Time{})
}

func rejectUpgrade(status int, reason string) error {
	return ws.RejectConnectionError(ws.RejectionStatus(status), ws.RejectionReason(reason))
}
