package listener

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"tandem/cluster/pace"
	"tandem/sip/h323"
)

// H323Config holds the H.323 settings that all listeners share. The zero value keeps the port closed.
type H323Config struct {
	Port      uint16               // the TCP port for call signalling
	Enabled   func() bool          // reports whether an H.323 gateway exists; if not, the port is closed
	LeaseHeld func() time.Duration // returns how long the node has held its lease without a break
	// The following fields are passed on to [h323.Config].
	Options func(peer netip.AddrPort, incoming bool) h323.Options
	Admit   func(ctx context.Context, c h323.Admission) (to netip.AddrPort, done func(), err error)
	Limited func(peer netip.Addr)
	Trace   func(local, peer netip.AddrPort, sent bool, callID string, control bool, packet []byte)
}

func (c *H323Config) enabled() bool { return c.Enabled != nil && c.Enabled() }

// newAdapter creates the interworking function of the listener's address.
func (l *Listener) newAdapter(fixed bool) (*h323.Adapter, error) {
	cfg, media := &l.cfg.H323, &l.cfg.Media
	return h323.New(h323.Config{
		Local: netip.AddrPortFrom(l.IP, cfg.Port), Advertised: l.Advertised, Network: movableNetwork{l.cfg.Network, l.IP}, Fixed: fixed,
		Options: cfg.Options, Admit: cfg.Admit, Limited: cfg.Limited, Trace: cfg.Trace, Denied: media.Denied, Logger: l.cfg.Logger,
		ServedFor: func() time.Duration {
			if !l.CanSend() {
				return 0
			}
			return cfg.LeaseHeld()
		},
	})
}

// listenH323 keeps the H.323 port open while an H.323 gateway exists, until ctx is done.
func (l *Listener) listenH323(ctx context.Context) {
	at, failing := netip.AddrPortFrom(l.IP, l.cfg.H323.Port), time.Duration(0)
	for l.awaitH323(ctx, true) {
		port, err := l.cfg.Network.Listen(at)
		if err != nil { // the previous owner of the address may still have the port
			if failing += listenerPoll; failing == busyAfter {
				l.cfg.Logger.Error("alarm", "kind", "port", "text", fmt.Sprintf("cannot listen on %s: %v", at, err))
			}
			pause(ctx)
			continue
		}
		served := make(chan struct{})
		go func() {
			defer close(served)
			l.h323.Serve(movableListener{port, l.cfg.Network})
		}()
		l.awaitH323(ctx, false)
		port.Close()
		<-served
	}
}

// awaitH323 waits until H323Config.Enabled returns the given value. It returns false if ctx is done first.
func (l *Listener) awaitH323(ctx context.Context, enabled bool) bool {
	for ctx.Err() == nil && l.cfg.H323.enabled() != enabled {
		pause(ctx)
	}
	return ctx.Err() == nil
}

func pause(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-pace.After(listenerPoll):
	}
}

// Resuming reports whether H.323 calls are still recovering from the move of the address to this node.
func (l *Listener) Resuming() bool { return l.h323.Resuming() }

// H323Stats returns the counters of all H.323 adapters.
func (s *Set) H323Stats() (all []*h323.Stats) {
	for _, l := range s.All() {
		all = append(all, l.h323.Stats())
	}
	return all
}

// movableNetwork opens TCP connections on one service address. The connections can move to another node. It implements
// [h323.Network].
type movableNetwork struct {
	Network
	ip netip.Addr
}

// Dial implements h323.Network.
func (n movableNetwork) Dial(ctx context.Context, port uint16, to netip.AddrPort) (net.Conn, error) {
	if d, ok := n.Network.(portDialer); ok && port != 0 {
		first, cancel := context.WithTimeout(ctx, ownPortWait)
		defer cancel()
		if nc, err := d.DialFromPort(first, netip.AddrPortFrom(n.ip, port), to.String()); err == nil {
			return n.Movable(nc), nil
		}
	}
	nc, err := n.Network.Dial(ctx, n.ip, "tcp", to.String())
	if err != nil {
		return nil, err
	}
	return n.Movable(nc), nil
}

// Listen implements h323.Network.
func (n movableNetwork) Listen() (net.Listener, error) {
	l, err := n.Network.Listen(netip.AddrPortFrom(n.ip, 0))
	return movableListener{l, n.Network}, err
}

// movableListener accepts TCP connections that can move to another node.
type movableListener struct {
	net.Listener
	network Network
}

// Accept implements net.Listener.
func (l movableListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.network.Movable(nc), nil
}
